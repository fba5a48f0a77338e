/**
 * Admission control: backpressure for a process that makes more calls than the replicas can serve.
 *
 * Beyond the window (call-window.ts) calls queue here in order, where they can still be refused with certainty. Pings measure
 * the window, so this also sends the heartbeats.
 */
import { QuorateError } from '../base/errors.ts'
import { isPresent } from '../model/membership/layout.ts'
import type { Membership } from '../model/membership/membership.ts'
import type { ResolvedCore } from '../model/options/options.ts'
import type { Peers } from '../peers/peers.ts'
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

export class Admission {
  readonly #config: AdmissionConfig
  readonly #window: CallWindow
  readonly #queue = new Set<Operation>()
  #isStarting = false
  /** How long the last call that left the queue had waited; 0 if it is empty. */
  #waitedMs = 0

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
    return new QuorateError('QUORATE_OVERLOADED', message, { retry: 'safe', retryAfterMs: this.#retryAfterMs })
  }

  /**
   * Queues a new operation unless it can begin now, and returns whether it did. It waits as long as its time leaves two
   * heartbeats for the replicas, or half of it if it is short. One that would fail anyway does not wait for its error.
   */
  queues(operation: Operation, now: Now, step: Step): boolean {
    const { inFlight, peers, options } = this.#config
    if (inFlight.size <= UNLIMITED_CALLS) return false
    if (this.#queue.size === 0 && this.#window.hasRoom(this.#sent - 1, now.monoMs)) return false
    if (!operation.couldBegin(peers.view(operation.list, now.monoMs))) return false
    if (this.#queue.size === 0) {
      this.#window.needed(now.monoMs)
      this.#pingAll(now, step, false)
    }
    this.#queue.add(operation)
    const leftMs = operation.deadlineMs - now.monoMs
    operation.hedgeAtMs = operation.deadlineMs - Math.min(leftMs / 2, 2 * options.heartbeatMs)
    step.wakeAt = Math.min(step.wakeAt, operation.hedgeAtMs)
    return true
  }

  has(operation: Operation): boolean {
    return this.#queue.has(operation)
  }

  remove(operation: Operation): void {
    this.#queue.delete(operation)
  }

  /** Starts queued calls for which there is room. */
  admit(now: Now, step: Step): void {
    // A call that ends at once is followed by the next one in this loop, and not from within its end.
    if (this.#queue.size === 0 || this.#isStarting) return
    const { inFlight, begin } = this.#config
    this.#isStarting = true
    for (const operation of this.#queue) {
      if (inFlight.size > UNLIMITED_CALLS && !this.#window.hasRoom(this.#sent, now.monoMs)) break
      // A tick rejects only so many. One that was sent this late would time out, and make room for the next such call.
      if (now.monoMs >= operation.hedgeAtMs) {
        this.expire(operation, now, step)
        continue
      }
      this.#dequeue(operation, now)
      this.#window.admitted()
      begin(operation, now, step)
    }
    if (this.#queue.size === 0) this.#waitedMs = 0
    this.#isStarting = false
  }

  /** Rejects a queued call that has waited too long. If it could not begin now either, its own error says why. */
  expire(operation: Operation, now: Now, step: Step): void {
    const { peers, begin, fail } = this.#config
    this.#dequeue(operation, now)
    if (!operation.couldBegin(peers.view(operation.list, now.monoMs))) return begin(operation, now, step)
    const why = `the replicas are busy, and ${this.#sent - 1} calls were made before; nothing was sent: call again later`
    fail(operation, { code: 'QUORATE_OVERLOADED', why, retryAfterMs: this.#retryAfterMs }, now, step)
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
    this.#queue.delete(operation)
    operation.waitedMs = this.#waitedMs = now.monoMs - operation.startedAtMs
    operation.hedgeAtMs = Infinity
  }

  /** A call that came now would have waited so long. */
  get #retryAfterMs(): number {
    return Math.ceil(Math.max(this.#waitedMs, this.#config.peers.responseMs, HEDGE_MS_MIN))
  }

  /** Calls that have requests at replicas. */
  get #sent(): number {
    const { inFlight, waiting } = this.#config
    return inFlight.size - waiting.size - this.#queue.size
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
