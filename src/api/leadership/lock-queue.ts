/**
 * The calls of one process that wait for one lock.
 *
 * Candidates belong to the queue, and each term goes to the call that is first at that moment. A call that gives up therefore
 * does not cost its process the place, and every holder has a term of its own. A few calls that come one by one each bring a
 * candidate, which keeps their order among those of other processes. After a burst or a long queue there is one candidate at a time,
 * until no call waits any more. The next one lines up behind those of other processes, so processes take turns.
 */
import { QuorateError } from '../../core/base/errors.ts'
import { errorFrom } from '../../core/base/shape.ts'
import type { TurnedDown } from '../../core/elections/campaigns.ts'
import { BURST_GAP_MS } from '../../core/model/leases/timing.ts'
import { majorityOf } from '../../core/model/quorum/quorum.ts'
import { listed } from '../../core/requests/operation.ts'
import { inBackground } from '../../runtime/async-context.ts'
import { onAbort } from '../../runtime/system/abort-signals.ts'
import { Seat, type Elected, type SeatSetting } from './seat.ts'
import { clearImmediate, clearTimeout, setImmediate, setTimeout } from '../../runtime/system/timers.ts'

/**
 * The number of voters, of reachable ones and of those that refuse this process, and why the others are unreachable.
 */
export interface Reach {
  readonly voters: number
  readonly reached: number
  readonly refusing: number
  readonly reasons: Readonly<Record<string, string>>
}

export interface LockSetting extends SeatSetting {
  /** The queues of this store, by the name of their lock. */
  readonly queues: Map<string, LockQueue>
  readonly reach: () => Reach
  /** Aborts once the store has closed, which ends its seats without an event. */
  readonly closed: AbortSignal
  /** Calls back when a replica refuses this process, until the returned function is called. */
  readonly watch: (refused: () => void) => () => void
}

export interface LockRequest {
  readonly leaseMs: number | undefined
  readonly wait: boolean
  readonly timeoutMs: number
  readonly signal: AbortSignal | undefined
}

/** A lock that is held until its seat is closed. */
interface Acquired extends Elected {
  readonly seat: Seat
}

interface Waiter extends LockRequest {
  readonly setting: LockSetting
  readonly end: (result: Acquired | Error) => void
}

const CANDIDATES_MAX = 4

/** Rejects as `withLock` does before its work has started. */
export function acquire(setting: LockSetting, name: string, request: LockRequest): Promise<Acquired> {
  if (request.signal?.aborted) throw aborted(name)
  const { queues, gate } = setting
  // A call that does not wait, or that the store refuses, gets its answer at once.
  if (!request.wait || !gate.isCallable) return new LockQueue(name, () => {}).add(setting, request)
  let queue = queues.get(name)
  if (queue === undefined) queues.set(name, (queue = new LockQueue(name, () => queues.delete(name))))
  return queue.add(setting, request)
}

export class LockQueue {
  readonly #name: string
  readonly #onEmpty: () => void
  readonly #waiters = new Set<Waiter>()
  /** Oldest first, each with the function that ends its checks. */
  readonly #seats = new Map<Seat, () => void>()
  /** The lease that all of them ask for. */
  #leaseMs: number | undefined
  #addedAtMs = -Infinity
  /** Whether a call has come without a candidate. Further candidates would then overtake such calls of other processes. */
  #isCrowded = false

  constructor(name: string, onEmpty: () => void) {
    this.#name = name
    this.#onEmpty = onEmpty
  }

  add(setting: LockSetting, request: LockRequest): Promise<Acquired> {
    const { seatsMax } = setting.limits
    if (this.#waiters.size >= seatsMax) {
      const message = `lock ${this.#name}: ${seatsMax} calls of this process wait for it already: try later, or raise seatsMax`
      throw new QuorateError('QUORATE_OVERLOADED', message, { retry: 'safe' })
    }
    return new Promise((resolve, reject) => {
      const { signal, timeoutMs } = request
      const timer = setTimeout(() => this.#end(waiter, this.#late(waiter)), timeoutMs)
      const removeAbortListener = signal && onAbort(signal, () => this.#end(waiter, aborted(this.#name)))
      const removeCloseListener = onAbort(setting.closed, () => this.#end(waiter, closed(this.#name)))
      const end = (result: Acquired | Error): void => {
        this.#waiters.delete(waiter)
        clearTimeout(timer)
        removeAbortListener?.()
        removeCloseListener()
        if (result instanceof Error) reject(result)
        else resolve(result)
      }
      const waiter: Waiter = { ...request, setting, end }
      const { size } = this.#waiters.add(waiter)
      const nowMs = setting.gate.system.monotonicMs()
      this.#isCrowded ||= size > CANDIDATES_MAX || nowMs - this.#addedAtMs <= BURST_GAP_MS
      this.#addedAtMs = nowMs
      this.#advance(this.#isCrowded ? 1 : this.#seats.size + 1)
    })
  }

  get #first(): Waiter {
    return this.#waiters.values().next().value as Waiter
  }

  #end(waiter: Waiter, result: Acquired | Error): void {
    waiter.end(result)
    this.#advance()
  }

  /** Makes sure that so many candidates ask for the lease of the first call, and that none is left without a call. */
  #advance(wanted = 1): void {
    const { size } = this.#waiters
    const kept = size > 0 && this.#first.leaseMs === this.#leaseMs ? size : 0
    for (const seat of [...this.#seats.keys()].slice(kept)) this.#take(seat).close()
    while (this.#seats.size < wanted && this.#waiters.size > 0) {
      try {
        inBackground(() => this.#campaignFor(this.#first))
      } catch (error) {
        if (this.#seats.size > 0) break
        this.#first.end(errorFrom(error))
      }
    }
    if (this.#waiters.size === 0) this.#onEmpty()
  }

  #take(seat: Seat): Seat {
    this.#seats.get(seat)?.()
    this.#seats.delete(seat)
    return seat
  }

  #campaignFor({ setting, wait, leaseMs }: Waiter): void {
    const seat = new Seat({ ...setting, isTrying: !wait }, 'lock', this.#name, { leaseMs })
    const isCurrent = (): boolean => this.#seats.has(seat)
    seat.onTurnedDown = (event) => {
      if (!isCurrent() || (event.kind !== 'limit' && wait)) return
      this.#take(seat).close()
      this.#end(this.#first, turnedDown(this.#name, event))
    }
    seat.once('elected', (elected) => {
      if (isCurrent()) this.#end(this.#first, { ...elected, seat: this.#take(seat) })
    })
    // Replicas that refuse this process will not vote for it, however long it waits.
    const checkRefusals = (): void => {
      const { voters, refusing } = setting.reach()
      if (!isCurrent() || voters - refusing >= majorityOf(voters)) return
      for (const waiter of this.#waiters) waiter.end(this.#late(waiter))
      this.#advance()
    }
    // Deferred, so that a tight retry loop lets the process read its sockets.
    const firstCheck = setImmediate(checkRefusals)
    const endChecks = setting.watch(checkRefusals)
    const unwatch = (): void => {
      clearImmediate(firstCheck)
      endChecks()
    }
    this.#seats.set(seat, unwatch)
    this.#leaseMs = leaseMs
  }

  #late({ setting, timeoutMs }: Waiter): QuorateError {
    return notAcquired(this.#seats.keys().next().value as Seat, setting.reach(), timeoutMs)
  }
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

function turnedDown(name: string, event: TurnedDown): QuorateError {
  if (event.kind === 'limit') return new QuorateError('QUORATE_LIMIT', `lock ${name}: ${event.refusal.detail}`)
  const { leader } = event
  const message = `lock ${name}: held by ${leader.id} (token ${leader.generation})`
  return new QuorateError('QUORATE_CONDITION_FAILED', message, { retry: 'safe', leader })
}

function closed(name: string): QuorateError {
  return new QuorateError('QUORATE_CLOSED', `lock ${name}: this store was closed before the lock was acquired`)
}

function aborted(name: string): QuorateError {
  return new QuorateError('QUORATE_ABORTED', `lock ${name}: the signal was aborted before the lock was acquired`)
}
