/**
 * Distributed locks: one holder at a time in the whole cluster, and a fencing token that exposes a stale holder.
 *
 * A lock is a group that is led for as long as the work takes. No lock service can stop a holder that sleeps through
 * the end of its lease from acting when it wakes. So each holder has a *token*, higher than all before it, and the
 * protected resource has to refuse a lower one than it has seen, as `FenceGate` does (Kleppmann, "How to do distributed
 * locking", 2016).
 */
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import type { ResolvedCore } from '../../core/model/options/options.ts'
import { outsideSpan } from '../../runtime/telemetry/telemetry.ts'
import { withCallersStack } from '../calls/call-errors.ts'
import { checked, optionsOf } from '../calls/call-options.ts'
import { onAbort } from '../../runtime/system/abort-signals.ts'
import { checkText } from '../calls/key-text.ts'
import { acquire, type LockRequest, type LockSetting } from './lock-queue.ts'
import { checkLease } from './seat.ts'
import { bound } from '../../runtime/async-context.ts'

export interface LockOptions {
  /**
   * The lease: how long the holder keeps the lock without hearing from a majority. Three heartbeats by default, 50 ms
   * to `leaseMsMax`. If six round trips to a majority take longer than three heartbeats, the default is six round
   * trips.
   */
  readonly leaseMs?: number | undefined
  /** The timeout for acquiring the lock, in milliseconds. The store's `timeoutMs` by default, 1 to 3,600,000. */
  readonly timeoutMs?: number | undefined
  /**
   * Whether to wait for a lock that is taken. With `false`, the call fails at once with `QUORATE_CONDITION_FAILED`. True by
   * default.
   */
  readonly wait?: boolean | undefined
  /**
   * Cancels the wait for the lock. If the lock is already held, it aborts `lock.signal`, and the lock stays held until the
   * function ends.
   */
  readonly signal?: AbortSignal | undefined
}

/**
 * The lock that `store.withLock` passes to your function. Only one process holds it at a time, provided that no clock drifts by
 * more than `clockDriftMax`.
 */
export interface Lock {
  /** The fencing token, which rises with every holder. Pass it to the resource that the lock protects. */
  readonly token: number
  /** Aborts before another process can hold the lock. The work must then stop. */
  readonly signal: AbortSignal
  /** How many more milliseconds the lock is held if it is not renewed. 0 once the lock is lost. */
  readonly remainingMs: () => number
}

const FIELDS = ['leaseMs', 'timeoutMs', 'wait', 'signal']

/**
 * Runs the work while this process holds the lock, and returns its result. Rejects with:
 *
 * - `QUORATE_TIMEOUT` or `QUORATE_UNAVAILABLE` if the lock was not acquired in time, and `QUORATE_ABORTED` if the
 *   signal aborted first, or `QUORATE_CLOSED` if the store closed. The work has not started then.
 * - `QUORATE_CONDITION_FAILED` if it is taken and `wait` is false, and `QUORATE_LIMIT` if the voters can take no further lock.
 * - `QUORATE_OVERLOADED` if `seatsMax` calls of this process wait for it already.
 * - `QUORATE_FENCED`, outcome `unknown`, if the lock was lost before the work finished. Another process may have run
 *   concurrently from then on.
 * - Any error that the work throws.
 * @internal
 */
export async function withLock<T>(
  setting: LockSetting,
  name: string,
  work: (lock: Lock) => T | PromiseLike<T>,
  options: LockOptions,
): Promise<T> {
  const request = checked(() => {
    checkLockName(name, setting.limits)
    if (typeof work !== 'function') throw invalid(`the work is ${shown(work)}: give a function`)
    return optionsOfLock(options, setting.limits)
  })
  const { signal } = request
  const { seat, generation, signal: held } = await acquire(setting, name, request).catch(withCallersStack)
  const stop = new AbortController()
  let removeAbortListener: (() => void) | undefined
  try {
    // The work's listeners to its signal belong to this call as well.
    const abort = bound((reason: unknown) => stop.abort(reason))
    removeAbortListener = signal && onAbort(signal, () => abort(signal.reason))
    held.addEventListener('abort', () => abort(held.reason), { once: true })
    const remainingMs = (): number => (held.aborted ? 0 : seat.leaseLeftMs)
    const result = await outsideSpan(work, { token: generation, signal: stop.signal, remainingMs })
    if (held.aborted || !seat.isLeader) throw lost(name)
    return result
  } finally {
    // Release only after the work has ended, even if it was aborted.
    removeAbortListener?.()
    seat.close()
  }
}

/** @internal */
export function checkLockName(name: string, limits: Pick<ResolvedCore, 'keyBytesMax'>): void {
  if (typeof name !== 'string' || name === '')
    throw invalid(`${shown(name)} is not a lock name: use a text, as for a key`)
  checkText('the name of a lock', name, limits)
}

function optionsOfLock(options: LockOptions, limits: ResolvedCore): LockRequest {
  const { leaseMs, timeoutMs = limits.timeoutMs, wait = true, signal } = optionsOf(options, FIELDS, 'a lock')
  checkLease(leaseMs, limits)
  if (typeof wait !== 'boolean') throw invalid(`wait is ${shown(wait)}: use true or false`)
  return { leaseMs, timeoutMs, wait, signal }
}

function lost(name: string): QuorateError {
  const message = `lock ${name}: lost before the function finished; another process may hold it now`
  return new QuorateError('QUORATE_FENCED', message, { outcome: 'unknown' })
}
