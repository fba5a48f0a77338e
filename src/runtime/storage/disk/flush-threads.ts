/**
 * Threads for the system calls that a write waits for.
 *
 * Node.js has one pool of four threads for files, password hashes, compression and DNS, with one queue. A flush there waits for all
 * work that the application has queued before it. These threads take nothing else.
 *
 * A thread costs about 10 MB, so the storages of a process share them, and another one starts only when all are busy. They keep the
 * process alive only during a call.
 */
import { readFileSync } from 'node:fs'
import { Worker } from 'node:worker_threads'

/** As many as the pool of Node.js has. */
const THREADS_MAX = 4
/** The most bytes of one write. The memory is resident only as far as it was used. */
const SHARED_BYTES = 4 * 1024 * 1024

/** The program is a text, which bundlers and test runners leave alone. Its first message says that it runs. */
const PROGRAM = `
const fs = require('node:fs')
const { parentPort, workerData: shared } = require('node:worker_threads')
parentPort.on('message', ([name, file, ...rest]) => {
  try {
    parentPort.postMessage(name === 'write' ? fs.writeSync(file, shared, 0, ...rest) : (fs[name + 'Sync'](file, ...rest) ?? 0))
  } catch ({ message, code, errno, syscall }) {
    parentPort.postMessage({ message, code, errno, syscall })
  }
})
parentPort.postMessage(0)
`

/** A function of `node:fs` with its arguments. A write may take only the first bytes, and returns their number. */
export type FileCall =
  | readonly ['open', path: string, flags: number]
  | readonly ['write', descriptor: number, buffers: readonly Buffer[], position: number]
  | readonly ['fsync' | 'fdatasync' | 'close', descriptor: number]

interface Job {
  readonly call: FileCall
  /** Set if no other thread may make the call. */
  readonly only: Thread | undefined
  readonly resolve: (result: number) => void
  readonly reject: (error: Error) => void
}

interface Thread {
  readonly worker: Worker
  readonly shared: Uint8Array
  job: Job | undefined
}

export class FlushThreads {
  static #current: FlushThreads | undefined
  readonly #threads = new Set<Thread>()
  readonly #idle: Thread[] = []
  readonly #waiting: Job[] = []
  /**
   * By descriptor. A worker that ends closes all that it has opened and not closed itself, even if the number has another file by then.
   * `trackUnmanagedFds: false` does not prevent that if the store itself runs in a worker, whose setting is inherited.
   */
  readonly #openers = new Map<unknown, Thread>()
  #failure: Error | undefined
  readonly #hasStarted = this.#start()
  /** False while a further thread starts, and for good once one could not. */
  #mayGrow = true
  #users = 0

  /** Resolves to `undefined` where the process can have no such threads. Otherwise the caller has to `release` them. */
  static async acquire(): Promise<FlushThreads | undefined> {
    // Only Node.js promises that a descriptor is valid in all threads.
    if ('bun' in process.versions || 'deno' in process.versions) return undefined
    // Each thread reserves hundreds of megabytes, and V8 ends the process if it cannot.
    if (hasAddressLimit()) return undefined
    const threads = (FlushThreads.#current ??= new FlushThreads())
    threads.#users++
    if ((await threads.#hasStarted) && threads.#failure === undefined) return threads
    await threads.release()
    return undefined
  }

  /** The threads end with their last user, before this resolves. */
  async release(): Promise<void> {
    if (--this.#users > 0) return
    FlushThreads.#current = undefined
    await Promise.all([...this.#threads].map(({ worker }) => worker.terminate()))
  }

  /** The buffers of a write must not change until it has ended. */
  run(call: FileCall): Promise<number> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== undefined) return reject(this.#failure)
      const job = { call, resolve, reject, only: call[0] === 'close' ? this.#openers.get(call[1]) : undefined }
      const at = job.only === undefined ? this.#idle.length - 1 : this.#idle.indexOf(job.only)
      if (at >= 0) return give(this.#idle.splice(at, 1)[0] as Thread, job)
      this.#waiting.push(job)
      void this.#grow()
    })
  }

  async #grow(): Promise<void> {
    while (this.#mayGrow && this.#waiting.some(({ only }) => only === undefined) && this.#threads.size < THREADS_MAX) {
      this.#mayGrow = false
      this.#mayGrow = await this.#start()
    }
  }

  /** Resolves to false if the permission model or a limit of the system refuses the thread. */
  #start(): Promise<boolean> {
    return new Promise<boolean>((resolve) => {
      const shared = new Uint8Array(new SharedArrayBuffer(SHARED_BYTES))
      const worker = new Worker(PROGRAM, {
        eval: true,
        workerData: shared,
        // The thread must not load what the application preloads.
        execArgv: [],
        env: {},
        // Otherwise they are piped into those of the process, which then ends if its reader has gone.
        stdout: true,
        stderr: true,
        resourceLimits: { maxYoungGenerationSizeMb: 1 },
      })
      const thread: Thread = { worker, shared, job: undefined }
      let cause: unknown
      this.#threads.add(thread)
      worker.once('message', () => resolve(true))
      worker.on('message', (result: number | Error) => this.#answered(thread, result))
      worker.on('error', (error) => (cause = error))
      worker.on('exit', () => {
        this.#ended(thread, new Error('the thread for flushes has ended', { cause }))
        resolve(false)
      })
    }).catch(() => false)
  }

  #answered(thread: Thread, result: number | Error): void {
    if (typeof result === 'number' && thread.job?.call[0] === 'open') this.#openers.set(result, thread)
    if (typeof result === 'number') thread.job?.resolve(result)
    else thread.job?.reject(Object.assign(new Error(result.message), result))
    const at = this.#waiting.findIndex(({ only = thread }) => only === thread)
    if (at >= 0) return give(thread, this.#waiting.splice(at, 1)[0] as Job)
    thread.job = undefined
    if (this.#users > 0) thread.worker.unref()
    this.#idle.push(thread)
  }

  /** The files of a thread end with it, so all further calls fail, unless it never ran. */
  #ended(thread: Thread, error: Error): void {
    this.#threads.delete(thread)
    if (thread.job === undefined && !this.#idle.includes(thread)) return
    this.#failure = error
    thread.job?.reject(error)
    for (const job of this.#waiting.splice(0)) job.reject(error)
  }
}

function give(thread: Thread, job: Job): void {
  const { call } = job
  thread.job = job
  thread.worker.ref()
  if (call[0] !== 'write') return thread.worker.postMessage(call, [])
  const [name, descriptor, buffers, position] = call
  let sizeBytes = 0
  for (const buffer of buffers) sizeBytes += buffer.copy(thread.shared, sizeBytes)
  thread.worker.postMessage([name, descriptor, sizeBytes, position], [])
}

/** Whether Linux limits the address space of the process, as `ulimit -v` does. */
function hasAddressLimit(): boolean {
  try {
    return /^Max address space +\d/m.test(readFileSync('/proc/self/limits', 'latin1'))
  } catch {
    return false
  }
}
