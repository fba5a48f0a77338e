/**
 * Admission control: backpressure for a process that makes more calls than the replicas can serve.
 *
 * Beyond the window (call-window.ts) calls queue here in order, where they can still be refused with certainty. Pings measure
 * the window, so this also sends the heartbeats. A call is refused:
 *
 * - in the queue, once it has too little time left for the replicas;
 * - on arrival, if calls have run out of time in this queue, and it would too. Until then the queue takes every call, since a burst
 *   may be served faster than its beginning suggests.
 *
 * A caller that tries again at once turns each refusal into another call. So refusals on arrival are limited to a share of the calls
 * that are sent, and the others are spread over the time that their calls have left.
 */
import { QuorateError, withoutStack } from '../base/errors.ts'
import { isPresent } from '../model/membership/layout.ts'
import type { Membership } from '../model/membership/membership.ts'
import type { ResolvedCore } from '../model/options/options.ts'
import type { Peers, View } from '../peers/peers.ts'
import type { Now, Step } from '../protocol/step.ts'
import type { Failure, Operation } from '../requests/operation.ts'
import { CallWindow } from './call-window.ts'
import { HEDGE_MS_MIN } from '../peers/link-estimate.ts'

export interface AdmissionConfig {
  readonly membership: Membership
  readonly options: ResolvedCore
  readonly peers: Peers
  /** All calls, queued ones included. */
  readonly inFlight: { readonly size: number }
  /** Calls that wait for links, and so have sent nothing either. */
  readonly waiting: { readonly size: number }
  readonly begin: (operation: Operation, now: Now, step: Step) => void
  readonly fail: (operation: Operation, failure: Failure, now: Now, step: Step) => void
}

/** A process that has no more calls than this in flight sends all of them at once. */
const UNLIMITED_CALLS = 1_024
/** Waiting calls are looked at so seldom, since that takes a walk over all of them. */
const BEAT_MS = 50
/** So many calls get their errors in a beat, and more only if their deadlines need it. */
const REFUSALS_MIN = 32
/** The most in one tick. Their callers call again in the same turn, and in a long one those calls would run out of time too. */
const REFUSALS_MAX = 1_024
/** Each call that is sent from the queue allows so many refusals on arrival, of which only some can be saved up. */
const BUDGET_PER_CALL = 1 / 2
const BUDGET_MAX = 256

/** How fast the queue has moved for the last call that left it. */
interface Pace {
  readonly waitedMs: number
  /** The calls that were sent meanwhile. */
  readonly sent: number
}

const NO_WAIT: Pace = { waitedMs: 0, sent: 0 }

export class Admission {
  readonly #config: AdmissionConfig
  readonly #window: CallWindow
  /** The calls that wait, oldest first, each with the value of `#admitted` at its arrival. Their `hedgeAtMs` ends the wait. */
  readonly #queue = new Map<Operation, number>()
  /** Calls that will never be sent, and wait for their errors. */
  readonly #refused = new Set<Operation>()
  /** The calls that were sent from the queue. */
  #admitted = 0
  #pace = NO_WAIT
  /** Whether a call has run out of time since the queue was last empty. */
  #isOverloaded = false
  /** The refusals on arrival that are allowed now. */
  #refusalBudget = 0
  #walkAtMs = Infinity
  #refuseAtMs = -Infinity
  #isStarting = false

  constructor(config: AdmissionConfig) {
    const { options, peers, membership } = config
    this.#config = config
    this.#window = new CallWindow({ ...options, peers, replicas: membership.members.length })
  }

  /** Whether any call can begin at once. */
  hasRoom({ monoMs }: Now): boolean {
    const { inFlight, options } = this.#config
    const { size } = inFlight
    if (this.#queue.size > 0 || size >= options.inFlightMax) return false
    return size < UNLIMITED_CALLS || this.#window.hasRoom(this.#sent, monoMs)
  }

  /** The error of a call beyond `inFlightMax`. */
  tooMany(): QuorateError {
    const message = `${this.#config.options.inFlightMax} calls are in flight already: wait for some to end, or raise inFlightMax`
    const detail = { retry: 'safe', retryAfterMs: this.#retryAfterMs } as const
    return withoutStack(() => new QuorateError('QUORATE_OVERLOADED', message, detail))
  }

  /**
   * Queues or refuses a new operation unless it can begin now, and returns whether it did. It waits as long as its time leaves two
   * heartbeats for the replicas, or half of it if it is short. One that would fail anyway does not wait for its error.
   */
  queues(operation: Operation, now: Now, step: Step): boolean {
    const { inFlight, peers, options } = this.#config
    if (this.#queue.size === 0 && inFlight.size <= UNLIMITED_CALLS) return false
    if (this.#queue.size === 0 && this.#window.hasRoom(this.#sent - 1, now.monoMs)) return false
    if (!operation.couldBegin(peers.view(operation.list, now.monoMs))) return false
    const leftMs = operation.deadlineMs - now.monoMs
    const waitMsMax = leftMs - Math.min(leftMs / 2, 2 * options.heartbeatMs)
    if (this.#refusalBudget >= 1 && this.#wouldWaitLonger(waitMsMax)) {
      this.#refusalBudget--
      this.#refuse(operation, now, step)
      return true
    }
    if (this.#queue.size === 0) {
      this.#pace = NO_WAIT
      this.#isOverloaded = false
      this.#window.needed(now.monoMs)
      this.#pingAll(now, step, false)
    }
    this.#queue.set(operation, this.#admitted)
    operation.hedgeAtMs = now.monoMs + waitMsMax
    this.#walkAtMs = Math.min(this.#walkAtMs, operation.hedgeAtMs)
    step.wakeAt = Math.min(step.wakeAt, this.#walkAtMs)
    return true
  }

  /** Whether a new call would wait longer than this, at the pace of a wait that was long enough to judge by. */
  #wouldWaitLonger(waitMs: number): boolean {
    const { waitedMs, sent } = this.#pace
    return this.#isOverloaded && 2 * waitedMs >= waitMs && this.#queue.size * waitedMs > sent * waitMs
  }

  /** Whether the operation has sent nothing, and `tick` watches its time. */
  has(operation: Operation): boolean {
    return this.#queue.has(operation) || this.#refused.has(operation)
  }

  remove(operation: Operation): void {
    this.#queue.delete(operation)
    this.#refused.delete(operation)
  }

  /** Starts queued calls for which there is room. */
  admit(now: Now, step: Step): void {
    // A call that ends at once is followed by the next one in this loop, and not from within its end.
    if (this.#queue.size === 0 || this.#isStarting || this.#isFull(now)) return
    this.#isStarting = true
    for (const operation of this.#queue.keys()) {
      if (this.#hasTime(operation, now)) this.#send(operation, now, step)
      else this.#giveUp(operation, now, step)
      if (this.#isFull(now)) break
    }
    this.#isStarting = false
  }

  /** Refuses the queued calls that have waited too long. */
  tick(now: Now, step: Step): void {
    if (now.monoMs >= this.#walkAtMs) this.#walk(now, step)
    if (this.#refused.size > 0 && now.monoMs >= this.#refuseAtMs) this.#refuseShare(now, step)
    step.wakeAt = Math.min(step.wakeAt, this.#walkAtMs, this.#refused.size > 0 ? this.#refuseAtMs : Infinity)
  }

  /** Refuses as many as it takes, at an even rate, for each call to have its error by its deadline. */
  #refuseShare(now: Now, step: Step): void {
    let share = REFUSALS_MIN
    let position = 0
    for (const { deadlineMs } of this.#refused) {
      const beatsLeft = Math.max(1, Math.floor((deadlineMs - now.monoMs) / BEAT_MS))
      share = Math.max(share, ++position / beatsLeft)
    }
    let left = Math.min(share, REFUSALS_MAX)
    for (const operation of this.#refused) {
      if (left-- <= 0) break
      this.#refuse(operation, now, step)
    }
    this.#refuseAtMs = share > REFUSALS_MAX ? now.monoMs : now.monoMs + BEAT_MS
  }

  #walk(now: Now, step: Step): void {
    this.#walkAtMs = Infinity
    for (const operation of this.#queue.keys()) {
      const { hedgeAtMs, deadlineMs } = operation
      const dueAtMs = Math.min(Math.max(hedgeAtMs, now.monoMs + BEAT_MS), deadlineMs)
      if (now.monoMs >= hedgeAtMs) this.#giveUp(operation, now, step)
      else this.#walkAtMs = Math.min(this.#walkAtMs, dueAtMs)
    }
  }

  #isFull({ monoMs }: Now): boolean {
    return this.#config.inFlight.size > UNLIMITED_CALLS && !this.#window.hasRoom(this.#sent, monoMs)
  }

  /** A call that was sent later would time out, and make room only for the next such call. */
  #hasTime(operation: Operation, { monoMs }: Now): boolean {
    if (monoMs >= operation.hedgeAtMs) return false
    const view = this.#config.peers.view(operation.list, monoMs)
    const roundTrips = operation.kind === 'get' ? 1 : 2
    return operation.deadlineMs - monoMs > roundTrips * this.#quorumLatencyMs(operation, view)
  }

  /** How long the fastest replicas take that could be a quorum of the operation. */
  #quorumLatencyMs({ list, quorum }: Operation, { order }: View): number {
    const position = order[quorum.required - 1]
    return position === undefined ? 0 : this.#config.peers.latencyMs(list.replicas[position] as number)
  }

  #send(operation: Operation, now: Now, step: Step): void {
    this.#dequeue(operation, now)
    this.#admitted++
    this.#refusalBudget = Math.min(BUDGET_MAX, this.#refusalBudget + BUDGET_PER_CALL)
    this.#window.admitted()
    this.#config.begin(operation, now, step)
  }

  /** A queued call has run out of time. If it could not begin now either, its own error says why. */
  #giveUp(operation: Operation, now: Now, step: Step): void {
    const { peers, begin } = this.#config
    this.#dequeue(operation, now)
    if (!operation.couldBegin(peers.view(operation.list, now.monoMs))) return begin(operation, now, step)
    this.#isOverloaded = true
    this.#refused.add(operation)
    this.#refuseAtMs = Math.min(this.#refuseAtMs, operation.deadlineMs)
    step.wakeAt = Math.min(step.wakeAt, Math.max(now.monoMs, this.#refuseAtMs))
  }

  #refuse(operation: Operation, now: Now, step: Step): void {
    const why = `the replicas are busy, and ${this.#sent} calls were made before; nothing was sent: call again later`
    this.#config.fail(operation, { code: 'QUORATE_OVERLOADED', why, retryAfterMs: this.#retryAfterMs }, now, step)
  }

  /** An operation is about to fail at its deadline. Others than gets and puts can wait for more than busy replicas. */
  timedOut({ kind, startedAtMs, waitedMs }: Operation, { monoMs }: Now): void {
    const isOverloaded = this.#isOverloaded && this.#queue.size + this.#refused.size > 0
    if (isOverloaded && (kind === 'get' || kind === 'put')) this.#window.timedOut(startedAtMs + waitedMs, monoMs)
  }

  /** No queued call starts any more. */
  close(): void {
    this.#isStarting = true
  }

  memberAdded(): void {
    this.#window.add()
  }

  /** Sends the pings that are due. */
  heartbeat(now: Now, step: Step): void {
    if (this.#config.peers.pingDue(now.monoMs, step)) this.#pingAll(now, step, this.#queue.size === 0)
  }

  /** While calls are queued, each replica is pinged again as soon as it has answered. */
  ponged(replica: number, sentAtMs: number, now: Now, step: Step): void {
    const isLast = this.#config.peers.linkTo(replica).isLastPing(sentAtMs)
    const isNeeded = this.#queue.size > 0
    this.#window.ponged(replica, { sentAtMs, nowMs: now.monoMs, isNeeded, responseMs: this.#config.peers.responseMs })
    this.admit(now, step)
    if (isNeeded && isLast) this.#ping(replica, now, step)
  }

  #dequeue(operation: Operation, now: Now): void {
    operation.waitedMs = now.monoMs - operation.startedAtMs
    operation.hedgeAtMs = Infinity
    this.#pace = { waitedMs: operation.waitedMs, sent: this.#admitted - (this.#queue.get(operation) as number) }
    this.#queue.delete(operation)
  }

  /** A call that came now would have waited so long. */
  get #retryAfterMs(): number {
    return Math.ceil(Math.max(this.#pace.waitedMs, this.#config.peers.responseMs, HEDGE_MS_MIN))
  }

  /** Calls that have requests at replicas. */
  get #sent(): number {
    const { inFlight, waiting } = this.#config
    return inFlight.size - waiting.size - this.#queue.size - this.#refused.size
  }

  #pingAll(now: Now, step: Step, skipsResting: boolean): void {
    const { membership, peers } = this.#config
    for (let replica = 0; replica < membership.members.length; replica++) {
      if (replica === peers.local || !isPresent(membership, replica)) continue
      if (!skipsResting || !peers.isResting(replica, now.monoMs)) this.#ping(replica, now, step)
    }
  }

  #ping(replica: number, now: Now, step: Step): void {
    this.#config.peers.linkTo(replica).pinged(now.monoMs)
    step.send(replica, { kind: 'ping', sentAt: now.monoMs })
  }
}
