/**
 * A lock on a data directory that excludes other processes and other users of it in the same process.
 *
 * LevelDB's own lock is a POSIX record lock on its file `LOCK`. It belongs to the process, so it does not stop a second
 * open under another spelling of the path, and the kernel drops it as soon as the process closes any descriptor of that
 * file: after a second attempt to open the directory, or after a copy of it. This lock is taken before LevelDB opens
 * anything, and the kernel releases it when the process ends, however it ends. No file is left behind.
 *
 * - Linux: a socket in the abstract namespace, named after device and inode of the directory. Binding a name twice fails,
 *   in any thread or process. Containers with separate network namespaces do not see each other's names: between
 *   those only LevelDB's own lock holds.
 * - macOS and the BSDs: the directory itself, opened with `O_EXLOCK`, which takes a lock as flock(2) does.
 * - Windows: none is needed. LevelDB opens `LOCK` there without sharing, which no second open passes.
 */
import { closeSync, constants, fstatSync, openSync } from 'node:fs'
import { createConnection, createServer } from 'node:net'
import { canLockByOpening, lockAddress, O_EXLOCK } from '../../system/file-lock.ts'
import { emitWarning } from '../../system/log-output.ts'
import { performance, sleep } from '../../system/timers.ts'

export interface DirectoryLock {
  /** Call it once the database is closed. */
  release(): Promise<void>
}

const ANSWER = 'in use'

/**
 * The time for which a lock whose holder does not answer is retried. A process spawned by another thread holds a copy
 * of every descriptor until it execs, and so can hold a lock that was released meanwhile.
 */
const ORPHAN_MS = 1_000
const RETRY_MS = 20

/** Locks the directory, which has to exist. Returns `undefined` if it is locked already. */
export async function lockDirectory(directory: string): Promise<DirectoryLock | undefined> {
  if (process.platform === 'win32') return { release: () => Promise.resolve() }
  const attempt = canLockByOpening() ? lockByOpening : lockByName
  for (const deadline = performance.now() + ORPHAN_MS; ;) {
    const lock = await attempt(directory)
    if (typeof lock === 'object') return lock
    if (lock === 'in use' || performance.now() >= deadline) return undefined
    await sleep(RETRY_MS)
  }
}

async function lockByName(directory: string): Promise<DirectoryLock | 'in use' | 'locked'> {
  // The descriptor keeps the inode, and with it the name, from being given to another directory.
  const descriptor = openSync(directory, constants.O_RDONLY | constants.O_DIRECTORY)
  const { dev, ino } = fstatSync(descriptor, { bigint: true })
  const path = lockAddress(`quorate/data/${dev}:${ino}`)
  const server = createServer((socket) => socket.on('error', () => {}).end(ANSWER))
  const failure = await new Promise<NodeJS.ErrnoException | undefined>((resolve) => {
    server.once('error', resolve)
    // Otherwise the workers of node:cluster would share it.
    server.listen({ path, exclusive: true }, () => resolve(undefined))
  })
  if (failure?.code === 'EADDRINUSE') {
    closeSync(descriptor)
    return (await isAnswered(path)) ? 'in use' : 'locked'
  }
  if (failure !== undefined) warn(directory, failure)
  server.on('error', () => {})
  server.unref()
  return {
    release: async () => {
      if (failure === undefined) await new Promise((resolve) => server.close(resolve))
      closeSync(descriptor)
    },
  }
}

/** Whether the holder of the name is running, rather than a copied descriptor that is about to be closed. */
function isAnswered(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createConnection({ path, timeout: RETRY_MS })
    const answered = (isThere: boolean) => (): void => {
      socket.destroy()
      resolve(isThere)
    }
    socket.once('data', answered(true))
    for (const event of ['timeout', 'error', 'close']) socket.once(event, answered(false))
  })
}

async function lockByOpening(directory: string): Promise<DirectoryLock | 'locked'> {
  try {
    const descriptor = openSync(directory, constants.O_RDONLY | constants.O_NONBLOCK | O_EXLOCK)
    return { release: async () => closeSync(descriptor) }
  } catch (error) {
    const failure = error as NodeJS.ErrnoException
    if (failure.code === 'EAGAIN' || failure.code === 'EWOULDBLOCK') return 'locked'
    warn(directory, failure)
    return { release: () => Promise.resolve() }
  }
}

/** A sandbox may forbid such sockets, and a file system such locks. The directory can still be opened then. */
function warn(directory: string, { message }: Error): void {
  emitWarning(
    `The data directory ${directory} is guarded by LevelDB's lock alone (${message}). ` +
      'Do not open or copy it from this process while a node uses it.',
  )
}
