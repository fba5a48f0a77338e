/**
 * Child processes of the benchmark and the simulator: started, asked, stopped, and never left behind.
 *
 * Each runs a module that answers questions over IPC. A process that exits by itself fails the next question to it, and
 * with that the run.
 */
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { canFreeze, checkFreezing } from './freezing.ts'

interface Question {
  readonly number: number
  readonly ask: unknown
}

/** A fatal error, which a process reports without being asked. */
interface Fatal {
  readonly fatal: string
}

interface ChildAnswer {
  readonly number: number
  readonly answer?: unknown
  readonly error?: string
}

const STOP_MS = 5_000
const running = new Set<Child>()
let failed: (error: Error) => void = () => {}

/**
 * Rejects when a process ends unexpectedly from now on, since later figures would be of another cluster.
 * Each call replaces the promise of the one before.
 */
export function childFailure(): Promise<never> {
  const failure = new Promise<never>((_resolve, reject) => {
    failed = reject
  })
  failure.catch(() => {})
  return failure
}

/** Ends all at once: for a benchmark that is interrupted. */
export function killChildren(): void {
  for (const child of running) child.abandon()
}

/** The module that a process runs. */
export interface ChildModule {
  /** The file without its ending; it calls `answerQuestions`. */
  readonly module: string
  /** The `import.meta.url` of a file in its folder. */
  readonly beside: string
  /** Its name in errors. */
  readonly name: string
  /** Further options of Node.js. */
  readonly nodeOptions?: readonly string[]
}

export class Child {
  readonly #process: ChildProcess
  readonly #name: string
  readonly #waiting = new Map<number, { resolve: (answer: unknown) => void; reject: (error: Error) => void }>()
  #asked = 0
  #ended: string | undefined
  #dismissed = false

  constructor({ module, beside, name, nodeOptions = [] }: ChildModule) {
    this.#name = name
    // Profiling this process profiles its children: node --cpu-prof .bench/bench/main.js.
    const profiling = process.execArgv.filter((option) => /^--(?:cpu|heap)-prof/.test(option))
    const isSource = beside.endsWith('.ts')
    const execArgv = [...(isSource ? ['--import', import.meta.resolve('tsx')] : []), ...profiling, ...nodeOptions]
    const file = new URL(`${module}${isSource ? '.ts' : '.js'}`, beside)
    this.#process = fork(fileURLToPath(file), { execArgv, stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
    running.add(this)
    this.#process.on('message', (message: ChildAnswer | Fatal) => {
      if ('fatal' in message) this.#failed(message.fatal)
      else this.#replied(message)
    })
    this.#process.on('exit', (code, signal) => this.#exited(`${name} ended by ${signal ?? `code ${code}`}`))
    this.#process.on('error', (error) => this.#exited(`${name} could not be started: ${error.message}`))
  }

  get pid(): number | undefined {
    return this.#process.pid
  }

  get hasEnded(): boolean {
    return this.#ended !== undefined
  }

  /** Sends a question and waits for its answer; an error over there is an error here. */
  ask(ask: unknown): Promise<unknown> {
    if (this.#ended !== undefined) return Promise.reject(new Error(this.#ended))
    const number = ++this.#asked
    return new Promise((resolve, reject) => {
      this.#waiting.set(number, { resolve, reject })
      this.#process.send({ number, ask } satisfies Question)
    })
  }

  signal(name: 'SIGSTOP' | 'SIGCONT' | 'SIGKILL'): void {
    if (name === 'SIGKILL') this.#dismissed = true
    else checkFreezing()
    this.#process.kill(name)
  }

  /** Ends it without waiting for that. */
  abandon(): void {
    this.#dismissed = true
    this.#process.kill('SIGKILL')
  }

  /** Asks it to end, and makes it end when it does not. */
  async stop(): Promise<void> {
    if (this.#ended !== undefined) return
    this.#dismissed = true
    if (canFreeze()) this.#process.kill('SIGCONT')
    this.#process.disconnect()
    const impatience = setTimeout(() => this.#process.kill('SIGKILL'), STOP_MS)
    await once(this.#process, 'exit')
    clearTimeout(impatience)
  }

  #replied({ number, answer, error }: ChildAnswer): void {
    const waiting = this.#waiting.get(number)
    this.#waiting.delete(number)
    if (error === undefined) waiting?.resolve(answer)
    else waiting?.reject(new Error(`${this.#name}: ${error}`))
  }

  #failed(why: string): void {
    failed(new Error(`${this.#name}: ${why}`))
  }

  #exited(why: string): void {
    this.#ended = why
    running.delete(this)
    if (!this.#dismissed) failed(new Error(why))
    for (const { reject } of this.#waiting.values()) reject(new Error(why))
    this.#waiting.clear()
  }
}

/** The child's side: fails whatever the parent measures. */
export function reportFailure(error: Error): void {
  process.send?.({ fatal: error.message } satisfies Fatal)
}

/** The child's side: answers until the parent is gone, then cleans up and ends. */
export function answerQuestions(answer: (ask: unknown) => Promise<unknown>, close?: () => Promise<void>): void {
  // The callback takes the error of a reply to a parent that has gone meanwhile.
  const reply = (message: ChildAnswer): void => void process.send?.(message, () => {})
  process.on('message', (message) => {
    const { number, ask } = message as Question
    answer(ask).then(
      (given) => reply({ number, answer: given }),
      (error: unknown) => reply({ number, error: String(error) }),
    )
  })
  process.on('disconnect', () => {
    Promise.resolve(close?.()).then(
      () => process.exit(0),
      () => process.exit(1),
    )
  })
  // An interrupt at the terminal reaches the whole group. A process that has to clean up waits for its parent to go.
  if (close !== undefined) process.on('SIGINT', () => {})
}
