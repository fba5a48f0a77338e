/**
 * Work under a lock: one holder at a time in the whole cluster, and a token that tells a late one.
 *
 * A lock is a group that is led for as long as the work takes. No lock service can stop a holder that sleeps through
 * the end of its lease from acting when it wakes; so each holder has a *token*, higher than all before it, and what the
 * lock protects has to refuse a lower one than it has seen: `FenceGate` does (Kleppmann, "How to do distributed
 * locking", 2016).
 */
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import { listed } from '../../core/requests/operation.ts'
import { majorityOf } from '../../core/model/quorum/quorum.ts'
import { checkName, type ResolvedCore } from '../../core/model/options/options.ts'
import { checked, optionsOf } from '../calls/call-options.ts'
import { onAbort } from '../../runtime/system/abort-signals.ts'
import { checkLease, Seat, type Elected, type SeatSetting } from './seat.ts'

export interface LockOptions {
  /**
   * How long the holder keeps the lock without hearing from a majority. Three heartbeats by default, 50 ms to
   * `leaseMsMax`.
   */
  readonly leaseMs?: number
  /** How long to wait for the lock, in milliseconds. The store's `timeoutMs` by default, 1 to 3,600,000. */
  readonly timeoutMs?: number
  /**
   * Stops waiting. Once the lock is held, it aborts the function's own signal, and the lock is held until the function
   * ends.
   */
  readonly signal?: AbortSignal
}

/** What the function under a lock is given. */
export interface Lock {
  /** The fencing token, which rises with every holder. Pass it to the resource that the lock protects. */
  readonly token: number
  /** Aborts before another process can hold the lock. Then stop. */
  readonly signal: AbortSignal
  /** How long the lock is held if no renewal succeeds any more; 0 once it is lost. */
  readonly remainingMs: () => number
}

/** How far this process reaches: how many replicas vote, can be reached, and refuse this side, and why others are away. */
export interface Reach {
  readonly voters: number
  readonly reached: number
  readonly refusing: number
  readonly reasons: Readonly<Record<string, string>>
}

export interface LockSetting extends SeatSetting {
  readonly reach: () => Reach
  /** Calls back when a replica has refused this side, until the function that it gives is called. */
  readonly watch: (refused: () => void) => () => void
}

interface Waiting extends Pick<LockSetting, 'reach' | 'watch'> {
  readonly timeoutMs: number
  readonly signal: AbortSignal | undefined
}

const FIELDS = ['leaseMs', 'timeoutMs', 'signal']

/**
 * Runs the work while this process holds the lock, and gives what it gives.
 *
 * Rejects with `QUORATE_TIMEOUT` or `QUORATE_UNAVAILABLE` when the lock was not to be had in time, `QUORATE_ABORTED` when
 * the signal said so before; the work has not begun then. With `QUORATE_FENCED`, outcome `unknown`, when the lock was
 * lost before the work was done: what it did after that, another may have done as well. And with whatever the work
 * throws.
 */
export async function withLock<T>(
  setting: LockSetting,
  name: string,
  work: (lock: Lock) => T | PromiseLike<T>,
  options: LockOptions,
): Promise<T> {
  const { leaseMs, timeoutMs, signal } = checked(() => {
    checkName(name, 'a lock name')
    if (typeof work !== 'function') throw invalid(`the work is ${shown(work)}: give a function`)
    return optionsOfLock(options, setting.limits)
  })
  if (signal?.aborted) throw aborted(name)
  const seat = new Seat(setting, 'lock', name, leaseMs === undefined ? {} : { leaseMs })
  const stop = new AbortController()
  let deaf: (() => void) | undefined
  try {
    const { generation, signal: held } = await acquired(seat, { timeoutMs, signal, ...setting })
    deaf = signal && onAbort(signal, () => stop.abort(signal.reason))
    held.addEventListener('abort', () => stop.abort(held.reason), { once: true })
    const remainingMs = (): number => (held.aborted ? 0 : seat.leaseLeftMs)
    const result = await work({ token: generation, signal: stop.signal, remainingMs })
    if (held.aborted || !seat.isLeader) throw lost(name)
    return result
  } finally {
    // Not before the work is over, even where it was told to stop.
    deaf?.()
    seat.close()
  }
}

function optionsOfLock(
  options: LockOptions,
  limits: ResolvedCore,
): { readonly leaseMs: number | undefined; readonly timeoutMs: number; readonly signal: AbortSignal | undefined } {
  const { leaseMs, timeoutMs = limits.timeoutMs, signal } = optionsOf(options, FIELDS, 'a lock')
  checkLease(leaseMs, limits)
  return { leaseMs, timeoutMs, signal }
}

function acquired(seat: Seat, { timeoutMs, signal, reach, watch }: Waiting): Promise<Elected> {
  return new Promise((resolve, reject) => {
    const late = (): QuorateError => notAcquired(seat, reach(), timeoutMs)
    const timer = setTimeout(() => end(() => reject(late())), timeoutMs)
    const deaf = signal && onAbort(signal, () => end(() => reject(aborted(seat.group))))
    // Replicas that refuse this side will not vote for it, however long it waits.
    const look = (): void => {
      const { voters, refusing } = reach()
      if (voters - refusing < majorityOf(voters)) end(() => reject(late()))
    }
    const unwatch = watch(look)
    const end = (settle: () => void): void => {
      clearTimeout(timer)
      clearImmediate(first)
      unwatch()
      deaf?.()
      settle()
    }
    seat.once('elected', (elected) => end(() => resolve(elected)))
    // In a turn of its own: a loop that tries again at once must let the process read its sockets.
    const first = setImmediate(look)
  })
}

function notAcquired(
  { group, leader, refusal }: Seat,
  { voters, reached, reasons }: Reach,
  timeoutMs: number,
): QuorateError {
  const required = majorityOf(voters)
  if (reached < required) {
    const has = `needs a majority of ${voters}, has ${reached}`
    const message = `lock ${group}: too few replicas can be reached (${has})${listed(reasons)}`
    return new QuorateError('QUORATE_UNAVAILABLE', message, { retry: 'safe', required, received: reached, reasons })
  }
  const by = leader === undefined ? '' : `; held by ${leader.id} (token ${leader.generation})`
  const why = refusal === undefined ? '' : `; a replica refused: ${refusal}`
  const message = `lock ${group}: timed out after ${timeoutMs} ms${by}${why}`
  return new QuorateError('QUORATE_TIMEOUT', message, { retry: 'safe' })
}

function aborted(name: string): QuorateError {
  return new QuorateError('QUORATE_ABORTED', `lock ${name}: the signal was aborted before the lock was acquired`)
}

function lost(name: string): QuorateError {
  const message = `lock ${name}: lost before the function finished; another process may hold it now`
  return new QuorateError('QUORATE_FENCED', message, { outcome: 'unknown' })
}
