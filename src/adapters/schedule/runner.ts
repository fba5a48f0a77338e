/**
 * One job in one process: waits for its due times, and runs those that this process gets.
 *
 * A register holds the latest due time that is settled: no process begins it, or an earlier one, any more. Jobs run under a
 * lock, so that two of them do not overlap, and what is written when decides the promise. At most once: the due time is settled
 * before the job begins, with a compare-and-set that one process wins whatever locks and clocks do. At least once: it is
 * settled after the job has ended, so the next holder of the lock runs it again if this one dies.
 *
 * Clocks only decide when a process begins to ask. What surrounds the job is given, time included, so that tests can
 * simulate it.
 */
import { randomUUID } from 'node:crypto'
import { QuorateError, type ErrorCode } from '../../core/base/errors.ts'
import type { CpKeyspace } from '../../api/keyspaces/cp-keyspace.ts'
import type { Lock, LockOptions } from '../../api/leadership/lock.ts'
import { latestDue, type Timetable } from './timetable.ts'

/** What is stored for each job. */
export interface Settled {
  /** No due time up to this one begins any more. */
  readonly due: number
  /** The attempt that settled it. */
  readonly by: string
  /** The due time that follows by the schedule of that attempt. Release 0.2.0 does not store it. */
  readonly next?: number
}

export interface Surroundings {
  readonly nowMs: () => number
  /** Resolves early if the signal is aborted. */
  readonly sleep: (ms: number, signal: AbortSignal) => Promise<void>
  readonly registers: Pick<CpKeyspace<Settled>, 'get' | 'put'>
  readonly withLock: (work: (lock: Lock) => Promise<void>, options: LockOptions) => Promise<void>
}

export interface Plan {
  readonly name: string
  readonly next: Timetable
  readonly lateMs: number
  readonly atLeastOnce: boolean
  readonly leaseMs: number | undefined
  /** Whether the job has ended, and was not only interrupted. Never rejects: what the job throws is told. */
  readonly job: (due: number, lock: Lock) => Promise<boolean>
  readonly failed: (error: unknown) => void
}

/** A process that sleeps looks at its clock again after this time: the clock can be set, and the machine suspended. */
const SLEEP_MS_MAX = 60_000
const RETRY_MS = 1_000
const LOCK_WAIT_MS = 10_000
/** How long a job without due times is remembered. Clocks must not differ by as much. */
const KEPT_MS = 2_592_000_000
/** Settled times this far ahead are those of a clock that was wrong. */
const AHEAD_MS = 3_600_000
/** What a moment later is still the same. */
const LASTING: ReadonlySet<unknown> = new Set<ErrorCode>([
  'QUORATE_INVALID_OPTION',
  'QUORATE_KEYSPACE_MISMATCH',
  'QUORATE_LIMIT',
  'QUORATE_UNAUTHORIZED',
  'QUORATE_FORBIDDEN',
])
/** What is told only if it goes on for half a minute: replicas may be starting. */
const PASSING: ReadonlySet<unknown> = new Set<ErrorCode>([
  'QUORATE_KEYSPACE_DROPPED',
  'QUORATE_OVERLOADED',
  'QUORATE_PREEMPTED',
  'QUORATE_UNAVAILABLE',
])
const PASSING_TIMES = 30
/** Another process was quicker, or has the lock. */
const USUAL: ReadonlySet<unknown> = new Set<ErrorCode>(['QUORATE_CONDITION_FAILED', 'QUORATE_TIMEOUT'])

export class Runner {
  readonly #plan: Plan
  readonly #around: Surroundings
  readonly #stop: AbortSignal
  readonly #startedAtMs: number
  /** What the register had at the last look. */
  #seen: Settled | undefined
  /** The last attempt of this process to settle a due time before its job, until it is known what became of it. */
  #attempt: string | undefined
  /** What fails, and how many times in a row: it is told once. */
  #failing: string | undefined
  #failures = 0

  constructor(plan: Plan, around: Surroundings, stop: AbortSignal) {
    this.#plan = plan
    this.#around = around
    this.#stop = stop
    this.#startedAtMs = around.nowMs()
  }

  /** Resolves after the signal is aborted, and a job that is under way has ended. */
  async run(): Promise<void> {
    while (!this.#stop.aborted) {
      try {
        await this.#turn()
        this.#failing = undefined
      } catch (error) {
        const code = codeOf(error)
        if (this.#stop.aborted || code === 'QUORATE_CLOSED') return
        this.#tell(error)
        await this.#around.sleep(LASTING.has(code) ? SLEEP_MS_MAX : RETRY_MS, this.#stop)
      }
    }
  }

  async #turn(): Promise<void> {
    const { nowMs, sleep, withLock } = this.#around
    if (this.#seen === undefined || this.#dueNow(this.#seen) !== undefined) await this.#look()
    const seen = this.#seen
    if (seen === undefined) return
    if (this.#dueNow(seen) === undefined) {
      const waitMs = this.#plan.next(Math.max(seen.due, nowMs())) - nowMs()
      return sleep(Math.min(Math.max(waitMs, 1), SLEEP_MS_MAX), this.#stop)
    }
    const { leaseMs } = this.#plan
    const options = { timeoutMs: LOCK_WAIT_MS, signal: this.#stop, ...(leaseMs !== undefined && { leaseMs }) }
    await withLock((lock) => this.#hold(lock), options)
  }

  /** The due time that is to begin now, as far as this process can tell. */
  #dueNow(settled: Settled): number | undefined {
    const now = this.#around.nowMs()
    const { next, lateMs } = this.#plan
    // An attempt whose answer was lost has settled this due time for this process.
    if (settled.by === this.#attempt && now - settled.due <= lateMs) return settled.due
    // A schedule that was changed has no past: nobody has missed its earlier due times.
    const isChanged = settled.next !== undefined && settled.next !== next(settled.due)
    const due = latestDue(next, isChanged ? Math.max(settled.due, this.#startedAtMs) : settled.due, now)
    return due === undefined || now - due > lateMs ? undefined : due
  }

  /** Reads the register. A job that is new to the cluster begins with its next due time. */
  async #look(): Promise<{ readonly settled: Settled | undefined; readonly revision: number }> {
    const { registers, nowMs } = this.#around
    const { value: settled, revision } = await registers.get(this.#plan.name)
    this.#seen = settled
    if (settled === undefined) await this.#settle({ due: nowMs(), by: '' }, revision)
    else if (settled.due > nowMs() + AHEAD_MS) {
      this.#seen = undefined
      throw aheadOf(this.#plan.name, settled.due)
    }
    return { settled, revision }
  }

  async #settle(settled: Settled, revision: number): Promise<void> {
    const { registers, nowMs } = this.#around
    const next = this.#plan.next(settled.due)
    const ttlMs = KEPT_MS + Math.max(0, (next === Infinity ? settled.due : next) - nowMs())
    await registers.put(this.#plan.name, { ...settled, next }, { ifRevision: revision, ttlMs })
    this.#seen = { ...settled, next }
  }

  async #hold(lock: Lock): Promise<void> {
    const { settled, revision } = await this.#look()
    const due = settled && this.#dueNow(settled)
    if (settled === undefined || due === undefined) return
    if (this.#plan.atLeastOnce) {
      if (await this.#plan.job(due, lock)) await this.#finish(due, lock)
      return
    }
    if (due !== settled.due) {
      const by = randomUUID()
      this.#attempt = by
      await this.#settle({ due, by }, revision)
    }
    // From here on the due time is spent, whatever becomes of this process.
    this.#attempt = undefined
    await this.#plan.job(due, lock)
  }

  /** Tells the others that the job has ended. While that fails, the lock keeps them from running it again. */
  async #finish(due: number, lock: Lock): Promise<void> {
    do {
      try {
        const { settled, revision } = await this.#look()
        if (settled === undefined || settled.due >= due) return
        return await this.#settle({ due, by: '' }, revision)
      } catch (error) {
        this.#tell(error)
        await this.#around.sleep(RETRY_MS, lock.signal)
      }
    } while (!lock.signal.aborted)
  }

  #tell(error: unknown): void {
    const code = codeOf(error)
    this.#failures = code === this.#failing ? this.#failures + 1 : 1
    this.#failing = code
    if (USUAL.has(code) || this.#failures !== (PASSING.has(code) ? PASSING_TIMES : 1)) return
    this.#plan.failed(error)
  }
}

function codeOf(error: unknown): string {
  return error instanceof QuorateError ? error.code : String(error)
}

function aheadOf(name: string, due: number): QuorateError {
  const until = new Date(due).toISOString()
  const message = `job ${name}: has run up to ${until} by the clock of another process, which is more than an hour ahead`
  return new QuorateError('QUORATE_LIMIT', message)
}
