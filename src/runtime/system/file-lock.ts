/**
 * A lock around short synchronous work on a file, against other processes, other threads and other callers in this thread.
 *
 * The operating system releases it when the process ends, and nothing is left on the disk. On Linux it is an abstract socket and
 * on Windows a named pipe, each named after the file: binding a name twice fails. Containers with separate network namespaces do
 * not see each other's locks. On macOS and the BSDs the file itself is opened with `O_EXLOCK`.
 */
import { createHash, randomUUID } from 'node:crypto'
import { closeSync, constants, fstatSync, openSync, statSync } from 'node:fs'
import { createServer, type Server } from 'node:net'
import path from 'node:path'
import { performance } from './timers.ts'

/** Node has no constant for it; it is the same on macOS, FreeBSD, NetBSD and OpenBSD. */
export const O_EXLOCK = 0x20
const WITH_EXLOCK: ReadonlySet<NodeJS.Platform> = new Set(['darwin', 'freebsd', 'netbsd', 'openbsd'])
/**
 * Versions of Node differ in whether they pad a shorter name, so it has the full length of a socket's address. Bun refuses
 * that length: its processes see only each other's locks.
 */
const NAME_LENGTH = 'bun' in process.versions ? 106 : 107

const WAIT_MS_MAX = 5_000
const RETRY_MS = 2

/** Whether opening with `O_EXLOCK` locks. */
export function canLockByOpening(): boolean {
  return WITH_EXLOCK.has(process.platform)
}

/** The address of a socket that serves as a lock. It is not a file, and disappears with the process that listens on it. */
export function lockAddress(name: string): string {
  return process.platform === 'win32' ? `\\\\.\\pipe\\${name}` : `\0${name.padEnd(NAME_LENGTH, '/')}`
}

/**
 * Runs `work` while nothing else runs under the lock of the same file, which has to exist. It blocks the thread while it
 * waits, and throws after 5 seconds.
 */
export function withFileLock<T>(file: string, work: () => T): T {
  const attempt = canLockByOpening() ? byOpening(file) : byName(file)
  const deadline = performance.now() + WAIT_MS_MAX
  let release = attempt()
  while (release === undefined) {
    if (performance.now() >= deadline) throw new Error('another process or thread holds its lock')
    sleep(RETRY_MS)
    release = attempt()
  }
  try {
    return work()
  } finally {
    release()
  }
}

type Attempt = () => (() => void) | undefined

function byName(file: string): Attempt {
  const { dev, ino } = statSync(path.dirname(file), { bigint: true })
  const hash = createHash('sha256')
    .update(`${dev}:${ino}/${path.basename(file)}`)
    .digest('hex')
  let canListen: boolean | undefined
  return () => {
    const server = tryListening(`quorate/file/${hash}`)
    if (server !== undefined) return () => void server.close()
    // Binding a unique name distinguishes a held lock from a sandbox that forbids such sockets.
    if (canListen === undefined) {
      const probe = tryListening(`quorate/probe/${randomUUID()}`)
      canListen = probe !== undefined
      probe?.close()
    }
    return canListen ? undefined : () => {}
  }
}

/** Binding to such an address is synchronous; only the events come later. */
function tryListening(name: string): Server | undefined {
  const server = createServer((socket) => socket.destroy())
  server.on('error', () => {})
  // Without `exclusive` the workers of node:cluster would share it.
  server.listen({ path: lockAddress(name), exclusive: true })
  return server.listening ? server : undefined
}

function byOpening(file: string): Attempt {
  return () => {
    let descriptor: number
    try {
      descriptor = openSync(file, constants.O_RDONLY | constants.O_NONBLOCK | O_EXLOCK)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EAGAIN') return undefined
      throw error
    }
    // The file may have been replaced meanwhile.
    if (fstatSync(descriptor).ino === statSync(file).ino) return () => closeSync(descriptor)
    closeSync(descriptor)
    return undefined
  }
}

function sleep(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
}
