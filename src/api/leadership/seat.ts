/** The application's handles on a group: a *seat*, which is this process's campaign for the lead, and an observer. */
import { createHash } from 'node:crypto'
import { EventEmitter } from 'node:events'
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { checkObject, errorFrom, shown } from '../../core/base/shape.ts'
import type { LostReason, CampaignEvent } from '../../core/model/leases/candidate.ts'
import { groupName, type GroupKind, type Leader } from '../../core/model/leases/group.ts'
import type { LeaderChange } from '../../core/model/leases/observer.ts'
import type { Refusal } from '../../core/protocol/refusal.ts'
import type { Seat as CoreSeat, TurnedDown, Watch } from '../../core/elections/campaigns.ts'
import { checkFields, checkName, checkTimeout, type ResolvedCore } from '../../core/model/options/options.ts'
import type { CallGate, Ticket } from '../../runtime/calls/call-gate.ts'
import { checkSignal, onAbort } from '../../runtime/system/abort-signals.ts'
import { bound, inBackground } from '../../runtime/async-context.ts'
import { bindListeners } from './bound-listeners.ts'
import { ownText } from '../../core/base/own-text.ts'
import { clearTimeout, queueMicrotask, setTimeout } from '../../runtime/system/timers.ts'

export interface CampaignOptions {
  /**
   * The lease: how long this process can lead without hearing from a majority. Three heartbeats by default, 50 ms to
   * `leaseMsMax`. If six round trips to a majority take longer than three heartbeats, the default is six round trips.
   *
   * A longer lease survives longer pauses, and a shorter lease lets another process take over sooner.
   */
  readonly leaseMs?: number | undefined
  /**
   * Makes sure that the previous leader cannot act any more (STONITH), for example by cutting its power. None by
   * default: resources then rely on fencing tokens. This process leads only after the function has resolved. If it
   * rejects, or takes longer than `fenceMs`, the seat emits `failed` and campaigns again.
   */
  readonly onFence?: ((old: Leader) => unknown) | undefined
  /** The timeout of `onFence`. 30,000 ms by default, 1 ms to an hour. */
  readonly fenceMs?: number | undefined
  /** Closes the seat. */
  readonly signal?: AbortSignal | undefined
}

/** The argument of the `elected` event. */
export interface Elected {
  /** The number of this term, higher than that of every earlier leader: the fencing token. */
  readonly generation: number
  /** Aborts before another process can become the leader. Its reason is an error with the code `QUORATE_NOT_LEADER`. */
  readonly signal: AbortSignal
}

/** The argument of the `lost` event. */
export interface Lost {
  readonly generation: number
  readonly reason: LostReason
}

/** The events that a `Seat` emits. */
export interface SeatEvents {
  /** This process leads from now on, for as long as `isLeader` is true. */
  elected: [Elected]
  /** This process does not lead any more. The seat campaigns again until it is closed. */
  lost: [Lost]
  /** Another process leads, or no leader is known. */
  leader: [LeaderChange]
  /** `onFence` did not succeed. */
  failed: [QuorateError]
}

export interface SeatSetting {
  readonly gate: CallGate
  readonly limits: ResolvedCore
  /** The id of this process. */
  readonly id: string
  /** Terms begin above this one. */
  readonly above?: number
  /** For a lock that is not waited for. */
  readonly isTrying?: boolean
}

const FENCE_MS = 30_000
const LEASE_MS_MIN = 50
const FIELDS = ['leaseMs', 'onFence', 'fenceMs', 'signal']

/** Messages have room for 300 bytes of a group's name. */
const LOCK_BYTES_MAX = 256
const KEPT_CHARS = 50

/** @internal A name that messages and logs cannot carry keeps its beginning, by which rights match it, and gets a hash. */
export function lockGroup(name: string): string {
  if (name !== '*' && Buffer.byteLength(name) <= LOCK_BYTES_MAX && !/\p{Cc}/u.test(name)) return groupName('lock', name)
  const kept = Array.from(name.replaceAll(/\p{Cc}/gu, ' '))
    .slice(0, KEPT_CHARS)
    .join('')
  return groupName('lock', `${kept}#${createHash('sha256').update(name).digest('base64url')}`)
}

/**
 * This process's campaign to lead a group. `store.campaign(group)` returns it. Only one process leads at a time, provided that no
 * clock drifts by more than `clockDriftMax`.
 */
export class Seat extends EventEmitter<SeatEvents> {
  static {
    bindListeners(this.prototype)
  }

  /** The group's name, as it was given. */
  readonly group: string
  /** @internal */
  onTurnedDown: ((event: TurnedDown) => void) | undefined
  readonly #setting: SeatSetting
  readonly #options: CampaignOptions
  readonly #seat: CoreSeat
  readonly #removeAbortListener: (() => void) | undefined
  #term: AbortController | undefined
  #isClosed = false

  /** Use `campaign`. */
  constructor(setting: SeatSetting, kind: GroupKind, name: string, options: CampaignOptions) {
    super()
    const { gate, limits, id: holder, above, isTrying } = setting
    this.group = kind === 'lock' ? name : checkName(name, `a ${kind} name`)
    this.#setting = setting
    this.#options = checkCampaign(options, limits)
    const { onFence, leaseMs, signal } = this.#options
    const plan = {
      tag: this.#ticket,
      group: ownText(kind === 'lock' ? lockGroup(name) : groupName(kind, name)),
      holder,
      fences: onFence !== undefined,
      above,
      isTrying,
    }
    if (signal?.aborted) throw new QuorateError('QUORATE_ABORTED', 'the signal was aborted before the call')
    gate.granted.checkLead(kind, name)
    this.#seat = gate.seats((seats, now, step) =>
      seats.open({ ...plan, leaseMs: Math.min(leaseMs ?? seats.defaultLeaseMs, limits.leaseMsMax) }, now, step),
    )
    this.#removeAbortListener = signal && onAbort(signal, () => this.close())
    // Listeners end with the seat, so they cannot leak.
    this.setMaxListeners(0)
  }

  /** Whether this process leads, checked against the clock now. While it is true, no other process leads. */
  get isLeader(): boolean {
    return this.#seat.candidate.leads(this.#setting.gate.system.monotonicMs())
  }

  /** The generation in which this process leads; `undefined` while it does not. */
  get generation(): number | undefined {
    return this.isLeader ? this.#seat.candidate.generation : undefined
  }

  /** The last known leader, which may no longer be the leader. */
  get leader(): Leader | undefined {
    return this.#seat.candidate.leader(this.#setting.gate.system.monotonicMs())
  }

  /** The time for which this process leads without a further renewal; 0 if it does not lead. */
  get leaseLeftMs(): number {
    return this.#seat.candidate.leftMs(this.#setting.gate.system.monotonicMs())
  }

  /**
   * The latest reason for which a voter has refused this campaign. A refusal is a problem that waiting does not solve.
   */
  get refusal(): string | undefined {
    const { refusal } = this.#seat
    return refusal && `${refusal.code} ${refusal.detail}`.trim()
  }

  /** @internal */
  get refused(): Refusal | undefined {
    return this.#seat.refusal
  }

  /**
   * Gives up the leadership, so that another process can take over at once. This process campaigns again after the length of one
   * lease.
   */
  resign(): void {
    if (this.#isClosed) return
    this.#setting.gate.seats((seats, now, step) => seats.resign(this.#seat, now, step))
  }

  /** Gives up the lead and stops campaigning. Idempotent. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#removeAbortListener?.()
    this.#setting.gate.leave(this.#seat)
  }

  [Symbol.dispose](): void {
    this.close()
  }

  readonly #ticket: Ticket = {
    done: (result) => inBackground(() => this.#handle(result as CampaignEvent | LeaderChange | TurnedDown)),
  }

  #handle(event: CampaignEvent | LeaderChange | TurnedDown): void {
    switch (event.kind) {
      case 'fence':
        void this.#fence(event.generation, event.before)
        return
      case 'elected': {
        const { generation } = event
        this.#term = new AbortController()
        const { signal } = this.#term
        return this.#defer(() => this.emit('elected', { generation, signal }))
      }
      case 'lost': {
        const { generation, reason } = event
        this.#term?.abort(notLeader(this.group, reason))
        this.#term = undefined
        return this.#defer(() => this.emit('lost', { generation, reason }))
      }
      case 'taken':
      case 'limit':
        return this.#defer(() => this.onTurnedDown?.(event))
      case 'leader':
        return this.#defer(() => this.emit('leader', event))
    }
  }

  async #fence(generation: number, before: Leader): Promise<void> {
    const { onFence, fenceMs = FENCE_MS } = this.#options
    let timer: NodeJS.Timeout | undefined
    try {
      const late = new Promise<never>((_, reject) => {
        timer = setTimeout(() => reject(new Error(`it took longer than ${fenceMs} ms`)), fenceMs)
      })
      await Promise.race([onFence?.(before), late])
    } catch (cause) {
      this.#fenceFailed(generation, before, cause)
      return
    } finally {
      clearTimeout(timer)
    }
    if (!this.#isClosed) this.#seats('fenced', generation)
  }

  #fenceFailed(generation: number, before: Leader, cause: unknown): void {
    if (this.#isClosed) return
    this.#seats('resign', generation)
    const why = errorFrom(cause).message
    const message = `${this.group}: onFence failed for the previous leader, ${before.id}: ${why}`
    const error = new QuorateError('QUORATE_FENCED', message, { retry: 'safe', cause })
    this.#defer(() => this.emit('failed', error))
  }

  /** After a slow fence the generation may be over. */
  #seats(what: 'fenced' | 'resign', generation: number): void {
    const { candidate } = this.#seat
    if (candidate.role !== 'elect' || candidate.generation !== generation) return
    this.#setting.gate.seats((seats, now, step) => {
      if (what === 'fenced') seats.fenced(this.#seat, generation, now, step)
      else seats.resign(this.#seat, now, step)
    })
  }

  /** Deferred, so that a listener that throws cannot interrupt the state machines. */
  #defer(emit: () => void): void {
    queueMicrotask(emit)
  }
}

/** An observer reports which process leads a group, without taking part in the election. `store.observe(group)` returns it. */
export class GroupObserver extends EventEmitter<{ leader: [LeaderChange] }> {
  static {
    bindListeners(this.prototype)
  }

  readonly group: string
  readonly #gate: CallGate
  readonly #watch: Watch
  #isClosed = false

  /** Use `observe`. */
  constructor({ gate }: SeatSetting, name: string) {
    super()
    this.setMaxListeners(0)
    this.group = checkName(name, 'a group name')
    this.#gate = gate
    gate.granted.checkLead('group', name)
    const tag: Ticket = { done: (change) => queueMicrotask(() => this.emit('leader', change as LeaderChange)) }
    this.#watch = gate.seats((seats, now, step) => seats.watch({ tag, group: groupName('group', name) }, now, step))
  }

  /** The last known leader, which may no longer be the leader. */
  get leader(): Leader | undefined {
    return this.#watch.observer.leader(this.#gate.system.monotonicMs())
  }

  /** Stops observing. Idempotent. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#gate.leave(this.#watch)
  }

  [Symbol.dispose](): void {
    this.close()
  }
}

function notLeader(group: string, reason: LostReason): QuorateError {
  const message = `${group}: this process no longer leads (${reason})`
  return new QuorateError('QUORATE_NOT_LEADER', message)
}

function checkCampaign(options: CampaignOptions, limits: ResolvedCore): CampaignOptions {
  checkObject(options, 'the argument with the options of a campaign')
  checkFields(options, FIELDS, 'a campaign')
  const { leaseMs, onFence, fenceMs, signal } = options
  checkLease(leaseMs, limits)
  if (onFence !== undefined && typeof onFence !== 'function') {
    throw invalid(`onFence is ${shown(onFence)}: give a function`)
  }
  if (fenceMs !== undefined) checkTimeout(fenceMs)
  checkSignal(signal)
  // Copied, since `onFence` is read again at every election.
  return {
    ...(leaseMs !== undefined && { leaseMs }),
    ...(onFence && { onFence: bound(onFence) }),
    ...(fenceMs !== undefined && { fenceMs }),
    ...(signal && { signal }),
  }
}

export function checkLease(leaseMs: unknown, { leaseMsMax }: Pick<ResolvedCore, 'leaseMsMax'>): void {
  if (leaseMs === undefined) return
  if (typeof leaseMs === 'number' && leaseMs >= LEASE_MS_MIN && leaseMs <= leaseMsMax) return
  throw invalid(`leaseMs is ${shown(leaseMs)}: use ${LEASE_MS_MIN} to ${leaseMsMax} milliseconds`)
}
