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
 * What has become of this call's requests, which says whether a dot may exist.
 *
 * | state | the replica | a refusal means | a close with unread requests means |
 * | --- | --- | --- | --- |
 * | `not-asked` | has got no request that can have an effect | | |
 * | `asked` | has got one request | no dot | no dot |
 * | `repeated` | has got several over one link | nothing | no dot |
 * | `in-doubt` | has lost its link or has restarted since | nothing | nothing |
 * | `searching` | no longer has the key, so the others are asked if they hold the write | the next one is asked | nothing |
 * | `condition-failed` | has refused an update, and accepts no other copy of its request | | |
 *
 * Where there is no dot, the state returns to `not-asked`, and another replica may assign one. A retry is in doubt in every state but
 * the last, by its earlier attempt.
 */
type DotRequestState = 'not-asked' | 'asked' | 'repeated' | 'in-doubt' | 'searching' | 'condition-failed'

/** The state after one more request. */
const ASKED_AGAIN: Readonly<Record<DotRequestState, DotRequestState>> = {
  'not-asked': 'asked',
  asked: 'repeated',
  repeated: 'repeated',
  'in-doubt': 'in-doubt',
  searching: 'in-doubt',
  'condition-failed': 'condition-failed',
}

/** `renewed`: all earlier attempts were this same call, which the coordinator has restarted. `retried`: one was another call. */
type DotAttempt = 'first' | 'renewed' | 'retried'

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
  readonly #attempt: DotAttempt
  /** The replica that was asked last: its position or -1, and the process that the request names. */
  #position = -1
  #boot: Boot | undefined
  /** The incarnation of the only replica that may assign the dot; 0 while any may. */
  #incarnation: number
  #state: DotRequestState = 'not-asked'
  /** When that replica was asked first. */
  #askedAtMs = Infinity
  #isLocalBatch = false

  constructor(write: DotlessWrite, { isRenewed }: { readonly isRenewed: boolean }) {
    this.#write = write
    const { coordinatingIncarnation } = write.plan
    this.#attempt = coordinatingIncarnation === undefined ? 'first' : isRenewed ? 'renewed' : 'retried'
    this.#incarnation = coordinatingIncarnation ?? 0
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

  /** Whether the write has the identity of an earlier attempt: its caller's, or its own before it was restarted. */
  get isRetry(): boolean {
    return this.#attempt !== 'first'
  }

  /** Whether an earlier attempt of the caller can have had an effect. */
  get followsAttemptInDoubt(): boolean {
    return this.isRetry && this.#state !== 'condition-failed'
  }

  /** Whether a request over an earlier link, or from an earlier attempt, can have got the dot. */
  get followsLostRequest(): boolean {
    return this.isRetry || this.#state === 'in-doubt'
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
    if (boot === undefined || !(view.usable & (1 << position))) return this.#onNoReplica(position, turn)
    this.#position = position
    this.#incarnation = boot.incarnation
    this.#boot = boot
    this.#enter(ASKED_AGAIN[this.#state], turn)
    write.willAsk(1 << position)
    this.#sendTo(position, turn)
  }

  /**
   * The replica at this position cannot be reached. -1: none may assign the dot, or the one that has to is not known. That one is
   * *gone* if all replicas of the key are known, and none is it. The first row that fits applies.
   *
   * | the write | then |
   * | --- | --- |
   * | is a retry whose replica is gone | searches the others for its earlier attempt |
   * | has asked a replica that is not gone | waits for it, since a dot may exist |
   * | has asked none, and one is about to connect | waits for that connection |
   * | is any other | fails |
   */
  #onNoReplica(position: number, turn: Turn): void {
    const write = this.#write
    const { view } = turn
    const isGone = position < 0 && write.plan.list.replicas.every((replica) => view.boots[replica] !== undefined)
    if (isGone && this.isRetry) return this.#search(turn)
    if (this.#state !== 'not-asked' && !isGone) return
    if (write.asked === 0 && !isGone && this.#isExpected(position, view)) turn.wait()
    else write.fail({ code: 'QUORATE_UNAVAILABLE', why: this.#whyNoDot(isGone) }, turn)
  }

  /** Repeats the request to a replica that may have read it before. */
  repeat(position: number, turn: Turn): void {
    if (this.#state !== 'searching') this.#state = ASKED_AGAIN[this.#state]
    this.#sendTo(position, turn)
  }

  /** Sends a request in the place of one that the replica has refused unread. That leaves no more doubt than before. */
  replaceRefused(position: number, turn: Turn): void {
    this.#sendTo(position, turn)
  }

  onLinkLost(position: number): void {
    const isOpen = this.#state === 'asked' || this.#state === 'repeated'
    if (isOpen && position === this.#position) this.#state = 'in-doubt'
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
   * The first row that fits applies.
   *
   * | the refusal | can a dot exist? | the write |
   * | --- | --- | --- |
   * | comes in a search | yes | asks the next replica |
   * | comes from a later run of the replica | yes, from the earlier run | waits, and is sent to the new run |
   * | leaves an update to a stand-in | no | asks the stand-in |
   * | says that an update's condition has failed | no, unless another call has made an attempt | fails |
   * | follows an earlier request, or says that the replica has forgotten | yes | fails in doubt |
   * | would come from every replica | no | fails |
   * | is any other | no | asks another replica |
   */
  onRefused(position: number, code: RefusalCode, turn: Turn): void {
    if (position !== this.#position) return
    this.#write.failed |= 1 << position
    const failsCondition = code === 'not-current' || code === 'abstains'
    if (this.#state === 'searching') {
      this.#ignoreEarlierRefusals()
      this.#search(turn)
    } else if (code === 'other-life') this.#state = 'in-doubt'
    else if (code === 'abstains' && this.#hasStandIn(position, turn)) this.#askAnother(position, turn)
    else if (failsCondition && this.#attempt !== 'retried') this.#onFailedCondition(position, turn)
    else if (this.#mayHaveEarlierDot || code === 'too-late') this.#onRefusedInDoubt(position, code, turn)
    else if (this.#isSameElsewhere(code)) this.#failWithoutDot(position, failureOf(code), turn)
    else this.#askAnother(position, turn)
  }

  /** The replica then accepts no other copy of the request (dot-assigner.ts), as long as it is the same call. */
  #onFailedCondition(position: number, turn: Turn): void {
    this.#state = 'condition-failed'
    this.#failWithoutDot(position, NOT_CURRENT, turn)
  }

  #onRefusedInDoubt(position: number, code: RefusalCode, turn: Turn): void {
    // The value can shrink before another copy of the change arrives.
    if (this.#outgrows(code)) this.#write.refusedForGood &= ~(1 << position)
    this.#write.fail(failureOf(code), turn)
  }

  #failWithoutDot(position: number, failure: Failure, turn: Turn): void {
    this.#write.refusedForGood |= 1 << position
    this.#write.fail(failure, turn)
  }

  /** Whether a change of a typed value is refused for the size of its result. */
  #outgrows(code: RefusalCode): boolean {
    return code === 'too-large' && this.#write.plan.replaces === 'merges'
  }

  /** Whether the other replicas would refuse the write too. */
  #isSameElsewhere(code: RefusalCode): boolean {
    return code === 'too-many-siblings' || this.#outgrows(code)
  }

  /** Whether a request before the latest one may have given the write its dot. */
  get #mayHaveEarlierDot(): boolean {
    return this.followsLostRequest || this.#state === 'repeated'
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
    const what = { op, at, by, context, value, expires, again: this.#mayHaveEarlierDot, replaces }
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
      return 'the key is no longer on the replica that coordinated the write, so whether it happened cannot be determined'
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
    const why =
      'the coordinating replica can no longer tell whether the first attempt happened; a repetition could apply it twice'
    return { code: 'QUORATE_UNAVAILABLE', why, isFinal: true }
  }
  return { code: 'QUORATE_UNAVAILABLE', why: 'the coordinating replica refused the write' }
}
