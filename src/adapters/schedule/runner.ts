/**
 * Runs one job in one process: waits for its due times, and runs those that this process wins.
 *
 * A register holds the latest *settled* due time: no process starts it, or an earlier one, any more. Jobs run under a
 * lock, so two runs do not overlap. The guarantee depends on when the register is written:
 *
 * - At most once: the due time is settled before the job starts, with a compare-and-set that one process wins whatever
 *   locks and clocks do.
 * - At least once: it is settled after the job has ended, so the next holder of the lock runs it again if this one
 *   dies.
 *
 * Clocks only decide when a process starts to ask. All dependencies are injected, including time, so that tests can
 * simulate them.
 */
import { randomUUID } from 'node:crypto'
import { QuorateError, type ErrorCode } from '../../core/base/errors.ts'
import type { CpKeyspace } from '../../api/keyspaces/cp-keyspace.ts'
import type { Lock, LockOptions } from '../../api/leadership/lock.ts'
import { latestDue, type Timetable } from './timetable.ts'

/** The stored state of a job. */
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
  /** A clock that nobody sets. */
  readonly monoMs: () => number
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
  /** Resolves to whether the job has ended, and was not only interrupted. Never rejects: exceptions go to `failed`. */
  readonly job: (due: number, lock: Lock) => Promise<boolean>
  readonly failed: (error: unknown) => void
}

/** The longest sleep between clock checks, since the clock can be set and the machine suspended. */
const SLEEP_MS_MAX = 60_000
const RETRY_MS = 1_000
const LOCK_WAIT_MS = 10_000
/** The time for which a job without further due times is remembered. Clock skew must stay below it. */
const KEPT_MS = 2_592_000_000
/** A settled time this far ahead comes from a wrong clock. */
const AHEAD_MS = 3_600_000
/** A settled time this far ahead is reported if due times are skipped for it. */
const SKEW_MS = 60_000
/** Errors that a prompt retry cannot fix. */
const PERMANENT: ReadonlySet<unknown> = new Set<ErrorCode>([
  'QUORATE_INVALID_OPTION',
  'QUORATE_KEYSPACE_MISMATCH',
  'QUORATE_LIMIT',
  'QUORATE_UNAUTHORIZED',
  'QUORATE_FORBIDDEN',
])
/** Errors that are reported only if they last for `TRANSIENT_MS`, in any mix, since replicas may be starting. */
const TRANSIENT: ReadonlySet<unknown> = new Set<ErrorCode>([
  'QUORATE_KEYSPACE_DROPPED',
  'QUORATE_OVERLOADED',
  'QUORATE_PREEMPTED',
  'QUORATE_TIMEOUT',
  'QUORATE_UNAVAILABLE',
])
const TRANSIENT_MS = 30_000
/** The kind of all transient errors. Any other error is a kind of its own. */
const OUTAGE = 'outage'

/** Errors of one kind in a row, which are reported once. */
interface Failing {
  readonly kind: string
  readonly sinceMs: number
  isReported: boolean
}

export class Runner {
  readonly #plan: Plan
  readonly #host: Surroundings
  readonly #stop: AbortSignal
  readonly #startedAtMs: number
  /** The value of the last register read. */
  #seen: Settled | undefined
  /** This process's last attempt to settle a due time before its job, while its outcome is in doubt. */
  #attempt: string | undefined
  #failing: Failing | undefined
  /** The settled time that was last reported as lying ahead. */
  #reportedDue: number | undefined

  constructor(plan: Plan, host: Surroundings, stop: AbortSignal) {
    this.#plan = plan
    this.#host = host
    this.#stop = stop
    this.#startedAtMs = host.nowMs()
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
        this.#report(error)
        await this.#host.sleep(PERMANENT.has(code) ? SLEEP_MS_MAX : RETRY_MS, this.#stop)
      }
    }
  }

  async #turn(): Promise<void> {
    const { nowMs, sleep, withLock } = this.#host
    // Only an answer ends an outage, also if the due time has passed by more than `lateMs` meanwhile.
    const isInDoubt = this.#failing?.kind === OUTAGE
    if (isInDoubt || this.#seen === undefined || this.#dueNow(this.#seen) !== undefined) await this.#readRegister()
    const seen = this.#seen
    if (seen === undefined) return
    if (this.#dueNow(seen) === undefined) {
      this.#reportSkipped(seen)
      const waitMs = this.#plan.next(Math.max(seen.due, nowMs())) - nowMs()
      return sleep(Math.min(Math.max(waitMs, 1), SLEEP_MS_MAX), this.#stop)
    }
    const { leaseMs } = this.#plan
    const options = { timeoutMs: LOCK_WAIT_MS, signal: this.#stop, ...(leaseMs !== undefined && { leaseMs }) }
    let isAcquired = false
    await withLock((lock) => {
      isAcquired = true
      return this.#hold(lock)
    }, options).catch((error: unknown) => {
      // A wait that times out is no failure, since a run in another process can take any time.
      if (isAcquired || codeOf(error) !== 'QUORATE_TIMEOUT') throw error
      return sleep(RETRY_MS, this.#stop)
    })
  }

  /** A run that a wrong clock started early has spent all due times before its own. */
  #reportSkipped({ due }: Settled): void {
    const { name, next, failed } = this.#plan
    const now = this.#host.nowMs()
    if (due <= now + SKEW_MS || due <= next(now) || due === this.#reportedDue) return
    this.#reportedDue = due
    const message = `job ${name}: has run up to ${new Date(due).toISOString()}, so this process skips all runs until then. A clock is or was wrong`
    failed(new QuorateError('QUORATE_LIMIT', message))
  }

  /** The due time to start now, as far as this process knows. */
  #dueNow(settled: Settled): number | undefined {
    const now = this.#host.nowMs()
    const { next, lateMs } = this.#plan
    // An attempt whose answer was lost has settled this due time for this process.
    if (settled.by === this.#attempt && now - settled.due <= lateMs) return settled.due
    // A changed schedule has no past, so its earlier due times were not missed.
    const isChanged = settled.next !== undefined && settled.next !== next(settled.due)
    const due = latestDue(next, isChanged ? Math.max(settled.due, this.#startedAtMs) : settled.due, now)
    return due === undefined || now - due > lateMs ? undefined : due
  }

  /** Reads the register. A job that is new to the cluster begins with its next due time. */
  async #readRegister(): Promise<{ readonly settled: Settled | undefined; readonly revision: number }> {
    const { registers, nowMs } = this.#host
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
    const { registers, nowMs } = this.#host
    const next = this.#plan.next(settled.due)
    const ttlMs = KEPT_MS + Math.max(0, (next === Infinity ? settled.due : next) - nowMs())
    await registers.put(this.#plan.name, { ...settled, next }, { ifRevision: revision, ttlMs })
    this.#seen = { ...settled, next }
  }

  async #hold(lock: Lock): Promise<void> {
    const { settled, revision } = await this.#readRegister()
    this.#checkHeld(lock)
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
      this.#checkHeld(lock)
    }
    // From here on the due time is spent, whatever becomes of this process.
    this.#attempt = undefined
    await this.#plan.job(due, lock)
  }

  /** A run does not begin under a lock that is lost. The next turn takes the lock again. */
  #checkHeld({ remainingMs }: Lock): void {
    if (remainingMs() > 0) return
    const message = `job ${this.#plan.name}: its lock was lost before the run began; use a longer leaseMs`
    throw new QuorateError('QUORATE_PREEMPTED', message, { retry: 'safe' })
  }

  /** Records that the job has ended. While that fails, the lock keeps other processes from running it again. */
  async #finish(due: number, lock: Lock): Promise<void> {
    // The job could begin, so an outage before it is over.
    if (this.#failing?.kind === OUTAGE) this.#failing = undefined
    do {
      try {
        const { settled, revision } = await this.#readRegister()
        if (settled === undefined || settled.due >= due) return
        return await this.#settle({ due, by: '' }, revision)
      } catch (error) {
        this.#report(error)
        await this.#host.sleep(RETRY_MS, lock.signal)
      }
    } while (!lock.signal.aborted)
  }

  #report(error: unknown): void {
    const code = codeOf(error)
    const now = this.#host.monoMs()
    const kind = TRANSIENT.has(code) ? OUTAGE : code
    if (this.#failing?.kind !== kind) this.#failing = { kind, sinceMs: now, isReported: false }
    // A failed condition says only that another process was quicker.
    if (this.#failing.isReported || code === 'QUORATE_CONDITION_FAILED') return
    if (kind === OUTAGE && now - this.#failing.sinceMs < TRANSIENT_MS) return
    this.#failing.isReported = true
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
