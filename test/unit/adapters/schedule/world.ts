/**
 * Processes that schedule one job, in simulated time: with clocks that differ, answers that are lost, locks that end early,
 * and deaths. One seed decides everything.
 */
import { QuorateError, type ErrorCode } from '../../../../src/core/base/errors.ts'
import { Random } from '../../../../src/core/base/random.ts'
import { Runner, type Plan, type Settled, type Surroundings } from '../../../../src/adapters/schedule/runner.ts'
import type { Lock, LockOptions } from '../../../../src/api/leadership/lock.ts'
import type { Register } from '../../../../src/api/keyspaces/register.ts'
import { onAbort } from '../../../../src/runtime/system/abort-signals.ts'

export interface WorldOptions {
  readonly seed: number
  readonly processes: number
  readonly plan: Pick<Plan, 'next' | 'lateMs' | 'atLeastOnce'>
  /** The share of calls that go wrong. */
  readonly faults: number
  /** Whether a lock has one holder at a time. */
  readonly locks: boolean
  /** Whether writes compare revisions. */
  readonly compares: boolean
  /** The longest run of the job, and the greatest difference of a clock. */
  readonly jobMs: number
  readonly skewMs: number
}

export interface Run {
  readonly process: number
  readonly due: number
  readonly startedAt: number
  readonly beganLost: boolean
  endedAt: number | undefined
}

interface Timer {
  readonly at: number
  readonly wake: () => void
}

type Doubtful = () => void

export const START = 1_700_000_000_000
const LEASE_MS = 3_000

export class World {
  readonly runs: Run[] = []
  readonly told: unknown[] = []
  nowMs = START
  /** How far all wall clocks have been set. */
  stepMs = 0
  /** How long each run takes, instead of a drawn time. */
  lastsMs: number | undefined
  /** Whether a run that is interrupted returns as if it had ended. */
  jobsIgnoreLoss = false
  /** After how long each of the next locks is lost. */
  readonly locksEndMs: number[] = []
  /** While it has codes, the calls on the register fail with them in turn, each after five seconds. */
  outage: readonly ErrorCode[] = []
  #refused = 0
  readonly #random: Random
  readonly #options: WorldOptions
  readonly #stops: AbortController[] = []
  readonly #dead = new Set<number>()
  #faults: number
  #timers: Timer[] = []
  #stored: { value: Settled | undefined; revision: number } = { value: undefined, revision: 0 }
  /** A write without an answer: it takes effect before the next call, or never. */
  #doubtful: Doubtful | undefined
  #holder: { readonly process: number } | undefined
  #token = 0

  constructor(options: WorldOptions) {
    this.#options = options
    this.#faults = options.faults
    this.#random = new Random(options.seed)
    for (let process = 0; process < options.processes; process++) this.#start(process)
  }

  /** Goes on until this time, with every turn of the event loop that it takes. */
  async until(endMs: number): Promise<void> {
    for (;;) {
      await new Promise(setImmediate)
      const next = this.#timers.reduce<Timer | undefined>(
        (first, one) => (first && first.at <= one.at ? first : one),
        undefined,
      )
      if (next === undefined || next.at > endMs) break
      this.#timers = this.#timers.filter((timer) => timer !== next)
      this.nowMs = next.at
      next.wake()
    }
    this.nowMs = endMs
  }

  /** From now on nothing goes wrong. */
  heal(): void {
    this.#faults = 0
  }

  /** Ends a process at once: no call of it comes back, and its lock is free after the lease. */
  kill(process: number): void {
    this.#dead.add(process)
    const held = this.#holder
    if (held?.process === process) void this.#after(LEASE_MS).then(() => this.#release(held))
  }

  /** Replaces what is stored. */
  store(value: Settled | undefined): void {
    this.#stored = { value, revision: value === undefined ? 0 : this.#stored.revision + 1 }
  }

  close(process: number): void {
    this.#stops[process]?.abort()
  }

  #release(held: object): void {
    if (this.#holder === held) this.#holder = undefined
  }

  #start(process: number): void {
    const stop = new AbortController()
    this.#stops.push(stop)
    const skew = this.#random.below(2 * this.#options.skewMs + 1) - this.#options.skewMs
    const around: Surroundings = {
      nowMs: () => this.nowMs + skew + this.stepMs,
      monoMs: () => this.nowMs,
      sleep: (ms, signal) => this.#alive(process, this.#sleep(ms, signal)),
      registers: {
        get: () => this.#call(process, () => ({ ...this.#stored, found: true }) as Register<Settled>),
        put: (_, value, options) => {
          return this.#call(process, () => this.#write(value, options?.ifRevision as number)) as ReturnType<
            Surroundings['registers']['put']
          >
        },
      },
      withLock: (work, options) => this.#withLock(process, work, options),
    }
    const plan: Plan = {
      ...this.#options.plan,
      name: 'job',
      leaseMs: undefined,
      failed: (error) => this.told.push(error),
      job: (due, lock) => this.#job(process, due, lock),
    }
    void new Runner(plan, around, stop.signal).run()
  }

  async #job(process: number, due: number, lock: Lock): Promise<boolean> {
    const run: Run = { process, due, startedAt: this.nowMs, beganLost: lock.remainingMs() === 0, endedAt: undefined }
    this.runs.push(run)
    await this.#alive(process, this.#sleep(this.lastsMs ?? this.#random.below(this.#options.jobMs), lock.signal))
    if (!lock.signal.aborted) run.endedAt = this.nowMs
    return this.jobsIgnoreLoss || !lock.signal.aborted
  }

  #write(value: Settled, ifRevision: number): { revision: number } {
    if (this.#options.compares && this.#stored.revision !== ifRevision) {
      throw new QuorateError('QUORATE_CONDITION_FAILED', 'changed')
    }
    this.#stored = { value, revision: this.#stored.revision + 1 }
    return { revision: this.#stored.revision }
  }

  async #call<T>(process: number, apply: () => T): Promise<T> {
    await this.#alive(process, this.#after(1 + this.#random.below(30)))
    const code = this.outage[this.#refused % this.outage.length]
    if (code !== undefined) {
      this.#refused++
      await this.#alive(process, this.#after(5_000))
      throw new QuorateError(code, 'outage')
    }
    const doubtful = this.#doubtful
    this.#doubtful = undefined
    if (doubtful !== undefined && this.#random.below(2) === 0) doubtful()
    if (this.#fails()) {
      this.#doubtful = () => {
        try {
          apply()
        } catch {
          // Another write came before.
        }
      }
      await this.#alive(process, this.#after(1_000))
      throw new QuorateError('QUORATE_TIMEOUT', 'no answer', { outcome: 'unknown' })
    }
    const result = apply()
    await this.#alive(process, this.#after(1 + this.#random.below(30)))
    return result
  }

  async #withLock(
    process: number,
    work: (lock: Lock) => Promise<void>,
    { timeoutMs = 0, signal }: LockOptions,
  ): Promise<void> {
    const deadline = this.nowMs + timeoutMs
    while (this.#options.locks && this.#holder !== undefined) {
      await this.#alive(process, this.#after(300 + this.#random.below(300)))
      if (signal?.aborted === true) throw new QuorateError('QUORATE_ABORTED', 'aborted')
      if (this.nowMs > deadline) throw new QuorateError('QUORATE_TIMEOUT', 'the lock is taken')
    }
    const held = { process }
    this.#holder = held
    const lost = new AbortController()
    const deaf = signal && onAbort(signal, () => lost.abort())
    let remainingMs = LEASE_MS
    const heldMs = this.locksEndMs.shift() ?? (this.#fails() ? this.#random.below(this.#options.jobMs) : undefined)
    if (heldMs !== undefined) {
      const wake = (): void => {
        remainingMs = 0
        lost.abort()
        this.#release(held)
      }
      this.#timers.push({ at: this.nowMs + heldMs, wake })
    }
    try {
      await work({ token: ++this.#token, signal: lost.signal, remainingMs: () => remainingMs })
      if (remainingMs === 0) throw new QuorateError('QUORATE_FENCED', 'the lock was lost', { outcome: 'unknown' })
    } finally {
      deaf?.()
      this.#release(held)
    }
  }

  #fails(): boolean {
    return this.#random.chance(this.#faults)
  }

  #after(ms: number): Promise<void> {
    return new Promise((resolve) => this.#timers.push({ at: this.nowMs + ms, wake: resolve }))
  }

  #sleep(ms: number, signal: AbortSignal): Promise<void> {
    if (signal.aborted) return this.#after(0)
    return new Promise((resolve) => {
      const deaf = onAbort(signal, resolve)
      const wake = (): void => {
        deaf()
        resolve()
      }
      this.#timers.push({ at: this.nowMs + ms, wake })
    })
  }

  /** For a process that is dead it never comes back. */
  async #alive<T>(process: number, waiting: Promise<T>): Promise<T> {
    const result = await waiting
    return this.#dead.has(process) ? new Promise<T>(() => {}) : result
  }
}
