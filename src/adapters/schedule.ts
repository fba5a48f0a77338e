/** Jobs that run once in a fleet, although every process schedules them. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { setTimeout as sleepFor } from 'node:timers/promises'
import { invalid } from '../core/base/errors.ts'
import { errorFrom, shown } from '../core/base/shape.ts'
import { checkFields, checkName } from '../core/model/options/options.ts'
import type { Lock } from '../api/leadership/lock.ts'
import { checkLease } from '../api/leadership/seat.ts'
import type { Store } from '../api/node/store.ts'
import { performance } from '../runtime/system/timers.ts'
import { reportUncaught } from '../runtime/system/uncaught-errors.ts'
import { Runner, type Plan, type Settled } from './schedule/runner.ts'
import { at, every, type DueTimes } from './schedule/timetable.ts'
import type { CpKeyspace } from '../api/keyspaces/cp-keyspace.ts'
import { emitWarning } from '../runtime/system/log-output.ts'

export type { DueTimes } from './schedule/timetable.ts'

export interface ScheduleOptions {
  /** The interval in milliseconds. Due times are its multiples since 1970, in UTC, so they do not depend on when a process starts. */
  readonly every?: number | undefined
  /** Due times by the wall clock: a `Cron` of the package croner, with a time zone. Instead of `every`. */
  readonly at?: DueTimes | undefined
  /**
   * The maximum delay of a run, in milliseconds. `Infinity` by default: after an outage the job runs once, for the
   * latest due time that was missed. Otherwise 1,000 or more, and due times that are missed by more are skipped.
   */
  readonly lateMs?: number | undefined
  /**
   * Runs the job again for a due time during which its process died or lost the lock. False by default: then a due time
   * can be without a run, and never has two.
   */
  readonly atLeastOnce?: boolean | undefined
  /**
   * The lease of the job's lock: how long an unresponsive process blocks other runs. Three heartbeats by default, 50 ms
   * to `leaseMsMax`.
   */
  readonly leaseMs?: number | undefined
  /**
   * Receives the job's exceptions, and errors that keep it from running for half a minute. If runs follow each other without a
   * pause and keep losing their lock, that is reported once. Process warnings by default.
   */
  readonly onError?: ((error: unknown) => void) | undefined
}

/** The argument of a job. */
export interface ScheduledRun extends Lock {
  /** The due time that this run is for. It is the same in a run that is repeated. */
  readonly due: Date
}

/** A job in this process. */
export interface ScheduledJob extends AsyncDisposable {
  /**
   * Aborts the signal of a run that is under way, and resolves when it has ended; at once if the job itself calls it.
   * Other processes keep running the job.
   */
  readonly close: () => Promise<void>
}

const FIELDS = ['every', 'at', 'lateMs', 'atLeastOnce', 'leaseMs', 'onError']
const LATE_MS_MIN = 1_000
const JOBS = Symbol.for('quorate.jobs')

/**
 * Runs a job at its due times in one process of the fleet. Call it in every process, with the same name and due times.
 *
 * - At most one run begins for each due time, whatever clocks show and processes do. With `atLeastOnce` the job runs
 *   until it has ended once, and late writes of an earlier run are recognised by its lower `token`.
 * - Runs of one job do not overlap, as long as its lock holds: `signal` aborts before another process can begin. A due
 *   time that comes while the job runs begins afterwards, and of several the latest.
 * - A run needs a majority of the replicas. Without one it waits, up to `lateMs`.
 * - The first clock that shows the due time decides when it begins.
 * - A job of the same name on the same store is closed, so that hot reload leaves only the latest code.
 *
 * A job that throws has ended: the next due time is the next attempt. Throws `QUORATE_INVALID_OPTION`.
 */
export function once(
  store: Store,
  name: string,
  options: ScheduleOptions,
  job: (run: ScheduledRun) => unknown,
): ScheduledJob {
  const running = new AsyncLocalStorage<true>()
  const plan = withinRun(planOf(name, options, job), running)
  const lock = checkName(`schedule.${name}`, 'a lock name')
  const stop = new AbortController()
  const jobs = jobsOf(store)
  jobs.get(name)?.abort()
  jobs.set(name, stop)
  // Opened for each call, since a handle ends when its keyspace is dropped.
  const registers = (): CpKeyspace<Settled> => store.keyspace<Settled>('quorate-schedule', { mode: 'cp' })
  const runner = new Runner(
    plan,
    {
      registers: { get: (key) => registers().get(key), put: (key, value, how) => registers().put(key, value, how) },
      nowMs: Date.now,
      monoMs: () => performance.now(),
      sleep,
      withLock: (work, held) => store.withLock(lock, work, held),
    },
    stop.signal,
  )
  const ended = runner.run()
  const close = (): Promise<void> => {
    stop.abort()
    if (jobs.get(name) === stop) jobs.delete(name)
    return running.getStore() === true ? Promise.resolve() : ended
  }
  return { close, [Symbol.asyncDispose]: close }
}

/**
 * The abort controllers of a store's jobs, by name. They are kept on the store, because hot reload can evaluate this
 * module again.
 */
function jobsOf(store: Store): Map<string, AbortController> {
  return ((store as { [JOBS]?: Map<string, AbortController> })[JOBS] ??= new Map())
}

/** Lets `close` know that the job itself calls it. The context is tracked only during a run, since that slows all promises. */
function withinRun(plan: Plan, running: AsyncLocalStorage<true>): Plan {
  return { ...plan, job: (due, lock) => running.run(true, () => plan.job(due, lock)).finally(() => running.disable()) }
}

function planOf(name: string, options: ScheduleOptions, job: (run: ScheduledRun) => unknown): Plan {
  checkName(name, 'a job name')
  checkFields(options, FIELDS, 'a job')
  if (typeof job !== 'function') throw invalid(`the job is ${shown(job)}: use a function`)
  if ((options.every === undefined) === (options.at === undefined)) throw invalid('use either every or at')
  const { lateMs = Infinity, atLeastOnce = false, leaseMs, onError = warn } = options
  if (typeof lateMs !== 'number' || !(lateMs >= LATE_MS_MIN)) {
    throw invalid(`lateMs is ${shown(lateMs)}: use ${LATE_MS_MIN} milliseconds or more, or Infinity`)
  }
  checkLease(leaseMs, { leaseMsMax: Infinity })
  if (typeof atLeastOnce !== 'boolean') throw invalid(`atLeastOnce is ${shown(atLeastOnce)}: use true or false`)
  if (typeof onError !== 'function') throw invalid(`onError is ${shown(onError)}: use a function`)
  const failed = (error: unknown): void => {
    try {
      onError(error)
    } catch (thrown) {
      reportUncaught(thrown)
    }
  }
  const next = options.at === undefined ? every(options.every) : at(options.at)
  return { name, next, lateMs, atLeastOnce, leaseMs, failed, job: (due, lock) => run(job, { due, lock, failed }) }
}

interface Run {
  readonly due: number
  readonly lock: Lock
  readonly failed: (error: unknown) => void
}

/** Whether the job has ended. One that throws because it was aborted has not. */
async function run(job: (run: ScheduledRun) => unknown, { due, lock, failed }: Run): Promise<boolean> {
  try {
    await job({ ...lock, due: new Date(due) })
    return true
  } catch (error) {
    const { aborted, reason } = lock.signal as { aborted: boolean; reason: unknown }
    if (!aborted || (error !== reason && errorFrom(error).name !== 'AbortError')) failed(error)
    return !aborted
  }
}

function warn(error: unknown): void {
  emitWarning(errorFrom(error), 'QuorateWarning')
}

/** Does not keep the process running: links of the store do. */
async function sleep(ms: number, signal: AbortSignal): Promise<void> {
  await sleepFor(ms, undefined, { signal, ref: false }).catch(() => {})
}
