/**
 * The first phase of a write with siblings: it asks one replica of the key, the coordinating replica, for its dot.
 *
 * A *dot* is the pair of a replica and a counter that names a version (records/dotted-record.ts). A write must never
 * get two, or a retry would be a second sibling. So a request cannot be taken back: once a replica may have received
 * it, only that replica is asked, and the write is in doubt for as long as it is silent. Another replica is chosen only
 * if the first has certainly not assigned a dot. The replica's side is dots/dot-assigner.ts.
 */
import type { PositionSet } from '../model/quorum/quorum.ts'
import type { Names, View } from '../peers/peers.ts'
import type { Boot, Replaces } from '../protocol/message.ts'
import type { RefusalCode } from '../protocol/refusal.ts'
import { UNFLUSHED } from '../requests/operation-name.ts'
import type { Failure, Operation } from '../requests/operation.ts'
import type { Turn } from '../requests/turn.ts'
import { chooseCoordinating, commonCoordinating, hasOrdererChanged, positionOf } from './coordinating-replica.ts'
import { silenceOf } from './orderer-wait.ts'
import type { PutPlan } from './put-plan.ts'

/**
 * How far the request has come, which says whether a dot may exist.
 *
 * | state | requests of this call | a refusal means |
 * | --- | --- | --- |
 * | `not-asked` | none can have had an effect | |
 * | `asked` | one, to one replica | that it has assigned no dot, so another replica may |
 * | `in-doubt` | several to that replica, or one to an earlier run of it | nothing, since an earlier one may have got the dot, unless an update's condition has failed, which holds for all |
 * | `searching` | the replica of the first attempt no longer has the key, so the others are asked if they hold the write | that the next one is asked |
 *
 * A caller's retry is in doubt in every state, by its earlier attempt.
 */
type DotRequestState = 'not-asked' | 'asked' | 'in-doubt' | 'searching'

/** The write that needs the dot. */
export interface DotlessWrite extends Operation {
  readonly plan: PutPlan
  /** Requests are about to go to these positions. */
  willAsk(positions: PositionSet): void
}

/** The request that a batch has sent for a write (fast-path/put-batch.ts). */
export interface BatchedRequest {
  readonly position: number
  readonly boot: Boot
  readonly askedAtMs: number
  /** Whether the replica is in this process, and so may report the dot before it is on disk. */
  readonly isLocal: boolean
}

export class DotRequest {
  readonly #write: DotlessWrite
  /** Whether all earlier attempts of a retry were this same call, which the coordinator has restarted. */
  readonly #isRenewed: boolean
  /** The replica that was asked last: its position or -1, and the process that the request names. */
  #position = -1
  #boot: Boot | undefined
  /** The incarnation of the only replica that may assign the dot; 0 while any may. */
  #incarnation: number
  #state: DotRequestState = 'not-asked'
  /** When that replica was asked first. */
  #askedAtMs = Infinity
  #isLocalBatch = false
  /** Whether a link to it broke meanwhile, so that it may have assigned the dot and the answer was lost. */
  #mayBeUnanswered = false
  /** Whether the orderer has refused an update in a way that holds for all its attempts. */
  #hasFailedCondition = false

  constructor(write: DotlessWrite, { isRenewed }: { readonly isRenewed: boolean }) {
    this.#write = write
    this.#isRenewed = isRenewed
    this.#incarnation = write.plan.coordinatingIncarnation ?? 0
  }

  resume({ position, boot, askedAtMs, isLocal }: BatchedRequest): void {
    this.#position = position
    this.#boot = boot
    this.#incarnation = boot.incarnation
    this.#state = 'asked'
    this.#askedAtMs = askedAtMs
    this.#isLocalBatch = isLocal
  }

  get position(): number {
    return this.#position
  }

  get incarnation(): number {
    return this.#incarnation
  }

  get askedAtMs(): number {
    return this.#askedAtMs
  }

  /** Whether the caller has passed the identity of an earlier attempt. */
  get isRetry(): boolean {
    return this.#write.plan.coordinatingIncarnation !== undefined
  }

  /** Whether an earlier attempt of the caller can have had an effect. */
  get followsAttemptInDoubt(): boolean {
    return this.isRetry && !this.#hasFailedCondition
  }

  /** Whether a request over an earlier link, or from an earlier attempt, can have got the dot. */
  get followsLostRequest(): boolean {
    return this.isRetry || this.#mayBeUnanswered
  }

  /** Whether the replica in this process has yet to serve the batch. It will report the dot before its flush. */
  get isInLocalQueue(): boolean {
    return this.#isLocalBatch && (this.#write.tookMs[this.#position] as number) < 0
  }

  /** Whether an update has read under another orderer than the present one, and so has to read again. */
  get hasOtherOrderer(): boolean {
    const { plan } = this.#write
    return hasOrdererChanged(plan, plan.list) && !this.isRetry
  }

  waitingFor(names: Names): string {
    return silenceOf(this.#write.plan, this.#position, names)
  }

  /** Asks the coordinating replica. If one was asked before and cannot be reached now, the write waits for it. */
  send(turn: Turn): void {
    const write = this.#write
    if (write.isOutdated) return
    const { view } = turn
    const { list } = write.plan
    const position = this.#incarnation === 0 ? this.#choose(turn) : positionOf(this.#incarnation, list, view)
    const boot = position < 0 ? undefined : view.boots[list.replicas[position] as number]
    if (boot === undefined || !(view.usable & (1 << position))) {
      const isGone = position < 0 && list.replicas.every((replica) => view.boots[replica] !== undefined)
      if (isGone && this.isRetry) return this.#search(turn)
      if (this.#state !== 'not-asked' && !isGone) return
      if (write.asked === 0 && !isGone && this.#isExpected(position, view)) turn.wait()
      else write.fail({ code: 'QUORATE_UNAVAILABLE', why: this.#whyNoDot(isGone) }, turn)
      return
    }
    this.#position = position
    this.#incarnation = boot.incarnation
    this.#boot = boot
    this.#enter(this.#state === 'not-asked' ? 'asked' : 'in-doubt', turn)
    write.willAsk(1 << position)
    this.#sendTo(position, turn)
  }

  /** Repeats the request to a replica that may have read it before. */
  repeat(position: number, turn: Turn): void {
    if (this.#state !== 'searching') this.#state = this.#state === 'not-asked' ? 'asked' : 'in-doubt'
    this.#sendTo(position, turn)
  }

  /** Sends a request in the place of one that the replica has refused unread. That leaves no more doubt than before. */
  replaceRefused(position: number, turn: Turn): void {
    this.#sendTo(position, turn)
  }

  onLinkLost(position: number): void {
    if (position === this.#position) this.#mayBeUnanswered = true
  }

  /**
   * The replica has stopped without reading the request, so another can assign the dot. If there is none, the write
   * waits like a new one for a replica that passes to another process.
   */
  onClosedUnread(position: number, turn: Turn): void {
    if (position !== this.#position || this.followsLostRequest) return
    const bit = 1 << position
    if ((turn.view.usable & ~bit) !== 0 || (turn.interrupted & bit) === 0) return this.#askAnother(position, turn)
    this.#write.asked &= ~bit
    this.#position = -1
    this.#releaseReplica()
  }

  onReplicaDown(position: number, turn: Turn): void {
    if (position === this.#position) this.#write.fail(STOPPED, turn)
  }

  /**
   * A refusal of a new write that was sent once means that it did not happen, so another replica may coordinate it.
   * This is not certain if the replica was restarted since, or cannot tell: an earlier copy of the request may have
   * been applied.
   */
  onRefused(position: number, code: RefusalCode, turn: Turn): void {
    if (position !== this.#position) return
    const write = this.#write
    write.failed |= 1 << position
    if (this.#state === 'searching') {
      this.#ignoreEarlierRefusals()
      return this.#search(turn)
    }
    if (code === 'other-life') {
      this.#mayBeUnanswered = true
      this.#state = 'in-doubt'
      return
    }
    if (code === 'abstains' && this.#hasStandIn(position, turn)) {
      this.#hasFailedCondition = false
      return this.#askAnother(position, turn)
    }
    // The replica then accepts no other copy of the request (dot-assigner.ts), as long as it is the same call.
    this.#hasFailedCondition = (code === 'not-current' || code === 'abstains') && (!this.isRetry || this.#isRenewed)
    const isCertain = this.#hasFailedCondition || (!this.#isRepeated && code !== 'too-late')
    const outgrows = code === 'too-large' && write.plan.replaces === 'merges'
    if (isCertain) write.refusedForGood |= 1 << position
    // The value can shrink before another copy of the change arrives.
    else if (outgrows) write.refusedForGood &= ~(1 << position)
    const isSameElsewhere = code === 'too-many-siblings' || outgrows || this.#hasFailedCondition
    if (isCertain && !isSameElsewhere) this.#askAnother(position, turn)
    else write.fail(failureOf(code), turn)
  }

  /** Whether an earlier request may have given the write its dot. */
  get #isRepeated(): boolean {
    return this.isRetry || this.#state === 'in-doubt'
  }

  #enter(state: DotRequestState, turn: Turn): void {
    if (this.#state === 'not-asked') this.#askedAtMs = turn.monoMs
    this.#state = state
  }

  /** The replica that was asked has certainly assigned no dot, so any may. */
  #releaseReplica(): void {
    this.#state = 'not-asked'
    this.#incarnation = 0
  }

  /** Updates of a key all go to one replica, whichever process they come from. Other writes prefer the nearest. */
  #choose({ view }: Turn): number {
    const { plan, call, quorum, refusedForGood: refused } = this.#write
    if (plan.replaces === 'current') return commonCoordinating(plan.list, view, { refused, zone: plan.ordererZone })
    const affinity = call?.kind === 'put' ? call.affinity : undefined
    const position = chooseCoordinating(plan.list, view, { refused, quorum, earlier: affinity?.replica })
    if (affinity !== undefined && position >= 0) affinity.replica = plan.list.replicas[position] as number
    return position
  }

  /** The write has certainly not happened at this position. */
  #askAnother(position: number, turn: Turn): void {
    this.#write.failed |= 1 << position
    this.#write.refusedForGood |= 1 << position
    this.#ignoreEarlierRefusals()
    this.#releaseReplica()
    this.send(turn)
  }

  /** The replica that was asked may refuse copies of the request too. That must not count for the record that it gets later. */
  #ignoreEarlierRefusals(): void {
    this.#write.round++
  }

  #hasStandIn(position: number, turn: Turn): boolean {
    const { plan, refusedForGood } = this.#write
    return commonCoordinating(plan.list, turn.view, { refused: refusedForGood | (1 << position) }) >= 0
  }

  /**
   * No other replica may assign the dot, but each can tell if it holds the write. They are asked one after the other.
   */
  #search(turn: Turn): void {
    const write = this.#write
    const { list } = write.plan
    const position = chooseCoordinating(list, turn.view, { refused: write.failed })
    if (position < 0) {
      const isFinal = list.replicas.every((_, at) => write.refusals?.get(at)?.code === 'too-late')
      return write.fail({ code: 'QUORATE_UNAVAILABLE', why: this.#whyNoDot(true), isFinal }, turn)
    }
    this.#enter('searching', turn)
    this.#position = position
    this.#boot = turn.view.boots[list.replicas[position] as number]
    write.willAsk(1 << position)
    this.#sendTo(position, turn)
  }

  #sendTo(position: number, turn: Turn): void {
    if (this.#boot === undefined) return
    const { id, round, keyspaceFingerprint: keyspace, plan } = this.#write
    const { key, at, by, context, value, expires } = plan
    const { incarnation, run } = this.#boot
    // A replica assigns no dot to a write with this mark.
    const op = this.#state === 'searching' && plan.op < UNFLUSHED ? plan.op + UNFLUSHED : plan.op
    const replaces = this.#replacesAt(position)
    const what = { op, at, by, context, value, expires, again: this.#isRepeated, replaces }
    turn.send(1 << position, { kind: 'assign', id, round, keyspace, key, incarnation, run, ...what })
  }

  /** An update that is ordered for all zones says whether it takes this replica for the orderer or for its stand-in. */
  #replacesAt(position: number): Replaces | undefined {
    const { list, orderer, ordererZone, replaces } = this.#write.plan
    if (orderer === undefined || ordererZone !== undefined) return replaces
    return list.replicas[position] === orderer ? 'ordered' : 'stands-in'
  }

  /** Whether a replica that may assign the dot is expected to connect soon. */
  #isExpected(position: number, { expected }: View): boolean {
    return (position < 0 || this.#incarnation === 0 ? expected : expected & (1 << position)) !== 0
  }

  #whyNoDot(isGone: boolean): string {
    if (this.#incarnation !== 0 && isGone) {
      return 'the key is no longer on the replica that coordinated the write, so whether it happened cannot be determined; read the key'
    }
    return this.isRetry
      ? 'the coordinating replica of the first attempt cannot be reached, and only it knows whether the write happened'
      : 'no replica of the key can accept the write'
  }
}

export const NOT_CURRENT: Failure = { code: 'QUORATE_CONDITION_FAILED', why: 'the key was changed since it was read' }

const STOPPED: Failure = {
  code: 'QUORATE_UNAVAILABLE',
  why: 'the coordinating replica has stopped, and only it knows whether the write happened',
}

function failureOf(code: RefusalCode): Failure {
  if (code === 'too-many-siblings') {
    const why =
      'the key has reached siblingsMax or siblingBytesMax, and this write has not seen its siblings; nothing ' +
      'was written: read the key, and write with its context'
    return { code: 'QUORATE_LIMIT', why }
  }
  if (code === 'too-large') {
    const why = 'the value of the key would become larger than is allowed; `replicas` has the limit'
    return { code: 'QUORATE_LIMIT', why }
  }
  if (code === 'not-current' || code === 'abstains') return NOT_CURRENT
  if (code === 'too-late') {
    const why = 'the coordinating replica can no longer tell whether the first attempt happened; read the key'
    return { code: 'QUORATE_UNAVAILABLE', why, isFinal: true }
  }
  return { code: 'QUORATE_UNAVAILABLE', why: 'the coordinating replica refused the write' }
}
