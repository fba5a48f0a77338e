/**
 * Assigns dots to writes in keyspaces with siblings, on the coordinating replica. The plain writes of a batch get
 * theirs by the same rules in runtime/fast-path/fast-siblings.ts.
 *
 * No dot is assigned twice, and no write gets two, however often and late its request arrives. Duplicates are
 * recognised by the stored record, by the last requests of each sender, and by the floor of removed records.
 *
 * Only the first request of an update can get a dot. A repeated one learns that dot or is refused, because the refusal
 * of any copy makes the caller run its function again.
 *
 * Every dot lies above the counters of all records that have left the replica (dots/erased-dots.ts). A write's
 * context includes the counters that it skips, so the record's context has no gap.
 *
 * Data that no peer has confirmed may be an older copy, whose next dots the cluster has used already. So a write that
 * accepts such data (by a waiver) gets its dot under an actor that only this run of the process uses.
 */
import {
  hasDot,
  highestSeen,
  joinContexts,
  seenUpTo,
  withRun,
  type CausalContext,
} from '../model/records/causal-context.ts'
import {
  checkCounter,
  deltaOf,
  dotOf,
  EMPTY_RECORD,
  isPlausible,
  mayHaveForgotten,
  mergeAt,
  nextDot,
  type Dot,
  type UnassignedWrite,
} from '../model/records/dotted-record.ts'
import { assignChange, type Datatype } from '../model/datatypes/datatype.ts'
import { isConditional, SMALL_VALUE_BYTES, type Boot, type Assign } from '../protocol/message.ts'
import type { ResolvedCore } from '../model/options/options.ts'
import type { DottedRecord, RecordChange, RecordWrite, StoredRecord } from '../model/records/record.ts'
import type { Refusal } from '../protocol/refusal.ts'
import { RecentChanges, ReplayGuard, Retried } from '../requests/replay-guard.ts'
import type { ErasedDots } from './erased-dots.ts'
import { mayBeErased, type ErasedFloor } from '../tombstones/erased-floor.ts'
import { whyOverBudget } from './sibling-budget.ts'
import type { Address, Now, Step } from '../protocol/step.ts'
import { highestRank, placed, rankOf, rankOfAbsent, withRank } from '../model/records/rank.ts'
import { withoutProposal } from '../model/records/proposal.ts'
import { isRevoked } from '../model/records/revocation.ts'
import { actorOfRun } from '../model/records/actor.ts'
import { numbersIn, numbersRecord, writeOwn } from '../model/records/own-records.ts'
import { UNFLUSHED } from '../requests/operation-name.ts'
import type { DotReservation } from './dot-reservation.ts'
import { UpdatePriority } from './update-priority.ts'

export interface DotAssignerConfig {
  readonly boot: Boot
  readonly reservation: DotReservation
  readonly options: ResolvedCore
  readonly floor: ErasedFloor
  readonly dots: ErasedDots
  readonly read: (keyspace: number, key: string) => StoredRecord | undefined
  readonly isFull: () => boolean
  /** No ballot of an update that this replica has met is higher. */
  readonly highestBallot: () => number
  readonly change: (change: RecordChange, before: StoredRecord | undefined, step: Step) => void
}

/** The replica's state for the keyspace. */
export interface AssignState {
  /** False while the replica is recovering, and so does not know what a write has to replace. */
  readonly isServing: boolean
  readonly type: Datatype | undefined
  /** How many keyspaces of its name were dropped before; none if omitted. */
  readonly drops?: number | undefined
  /** Whether other replicas may hold live dots of this one for the key that it lacks, since the key was away. */
  readonly mayLackDots?: boolean
  /** The same for the dots that its inherited actor has assigned on other replicas (actor-heir.ts). */
  readonly mayLackInherited?: boolean
  /** True if the replica is going, and has given up its actor (actor-giver.ts). */
  readonly isRetired?: boolean
  /** True if another replica orders this update, or may do so until a handover has ended (coordinating-replica.ts). */
  readonly isOrderedElsewhere?: boolean
  /** Set for an update that was sent to the orderer, while the cluster agrees on updates (upgrade/update-transition.ts). */
  readonly refusalOfOrder?: Refusal | undefined
  /** True if this replica leaves the update to the next one, since it has just stalled (upgrade/orderer-handover.ts). */
  readonly abstains?: boolean
  /** The newest timestamp that was collected in the keyspace; 0 if omitted. */
  readonly collectedUpTo?: number
  /** Whether the request is from a batch of this process, which can use a dot before it is on disk. */
  readonly isLocalBatch?: boolean
  /** True if the request accepts unconfirmed data. All its earlier copies went over the same link. */
  readonly isWaived?: boolean
}

/** A write with its new dot. */
interface Assignment extends Dot {
  /** A record with only this write and all that it replaces. */
  readonly delta: DottedRecord
  /** The write replaces all counters of the actor up to this one, beside the context of its request. 0 for none. */
  readonly skipped: number
  /** Whether the coordinator needs `delta`, since it cannot build that from its request and the dot. */
  readonly differsFromRequest: boolean
  /** False for a change of a typed value, whose `delta` has the resulting state. */
  readonly hasValueOfRequest: boolean
}

interface Storing {
  readonly assignment: Assignment
  readonly before: StoredRecord | undefined
  readonly state: AssignState
}

const WAIVED_KEY = '/waived'
const ECHO = { isEcho: true } as const

/** A keyspace's dots lie above those of dropped keyspaces of its name, so old contexts replace nothing. */
export const DOTS_PER_KEYSPACE: number = 2 ** 32

export class DotAssigner {
  /** @internal */
  readonly priority: UpdatePriority = new UpdatePriority()
  readonly #config: DotAssignerConfig
  readonly #guard = new ReplayGuard()
  /** A request with a waiver has been refused without one, so it is known to `#guard`. */
  readonly #waivedGuard = new ReplayGuard()
  /** The newest timestamp of a write with a waiver. Records do not remember such writes once they are replaced. */
  #waivedAt = -1
  readonly #retried = new Retried()
  readonly #changes = new RecentChanges()

  constructor(config: DotAssignerConfig) {
    this.#config = config
  }

  /** Loads one of the replica's own records at start. Returns false if it is about something else. */
  load({ key, record }: RecordWrite): boolean {
    if (key === WAIVED_KEY && record.kind === 'lww') this.#waivedAt = numbersIn(record)[0] ?? 0
    return key === WAIVED_KEY
  }

  /** Records a request that the replica refused at an earlier stage, so that its duplicates are refused as well. */
  pass({ id }: Assign, from: Address): void {
    this.#guard.note(from, id)
  }

  /** A connection was closed. Its address is not used again. */
  forget(from: Address): void {
    this.#guard.forget(from)
    this.#waivedGuard.forget(from)
  }

  /** Whether neither this request nor a retry of it was seen before. Records it as seen. */
  isNew(request: Pick<Assign, 'id' | 'op' | 'at'>, from: Address): boolean {
    return !this.#retried.has(request) && this.#guard.note(from, request.id) === 'new'
  }

  /** Answers with a new dot, or with the one that the write has already. Returns the reason if it is refused. */
  assign(request: Assign, state: AssignState, from: Address, now: Now, step: Step): Refusal | undefined {
    const { boot, read, reservation } = this.#config
    const { incarnation, run } = boot
    if (request.incarnation !== incarnation || request.run !== run) {
      const detail = request.incarnation === incarnation ? 'the replica was restarted' : 'the replica has lost its data'
      return { code: 'other-life', detail }
    }
    const before = read(request.keyspace, request.key)
    // A dot is reported before its flush only if no earlier write that is still unflushed would leave the process with
    // it. After a crash, the caller of that earlier write assumes that it was not sent.
    const mayLeaveEarly = state.isLocalBatch === true && state.isWaived !== true && !reservation.hasReadStaged
    const current = dottedOr(before)
    const known = this.#dotOf(request, current)
    if (known !== undefined) {
      const [{ id, round }, { actor, counter }] = [request, known]
      step.send(from, { kind: 'assigned', id, round, actor, counter, floor: 0, record: withoutProposal(current) })
      return undefined
    }
    const reason = this.#whyNot(request, { from, now }, current, state) ?? whyNotYet(request, state)
    // The answer to an earlier copy may wait for the disk. It tells what happened, so this one must not overtake it.
    if (reason?.code === 'too-late') step.dependsOnAll = true
    if (reason !== undefined) return reason
    const assignment = this.#assignmentOf(request, current, state)
    if (assignment === undefined) return TOO_LARGE
    const isUnflushed = mayLeaveEarly && reservation.use(now, step)
    this.#store(request, { assignment, before, state }, step)
    answer(request, assignment, { from, isUnflushed }, step)
    return undefined
  }

  /** Chooses the dot of a write, and what the write replaces. `undefined` if the result of a change is too large. */
  #assignmentOf(request: Assign, current: DottedRecord, state: AssignState): Assignment | undefined {
    const { boot, reservation } = this.#config
    const actor = state.isWaived === true ? actorOfRun(boot) : reservation.actor
    // A write of a map also replaces the versions that the replica holds and its writer has not seen.
    const replacesHeld = replacesUnseen(request, current)
    const seen = replacesHeld ? joinContexts(request.context, current.context) : request.context
    // The dot lies above the floor. The counters between the key's last one and the floor belong to no live version, so the
    // context includes them and has no gap. A replica that may lack dots of its actor cannot know that, and includes none.
    const floor = this.floorIn(request.keyspace, state)
    const mayLackDots =
      state.mayLackDots === true || state.mayLackInherited === true || (reservation.isHeir && !state.isServing)
    const above = mayLackDots ? floor : lastUsedIn(current, { actor, counter: floor })
    const context = withRun(seen, { actor, above, upTo: floor })
    const by = state.type === undefined ? rankedAuthor(request, current, state) : request.by
    const { op, at, value, expires } = request
    const delta = this.#deltaOf({ op, at, by, value, expires, context }, current, { type: state.type, floor, actor })
    const counter = delta?.siblings[0]?.counter as number
    if (delta === undefined || !Number.isSafeInteger(counter)) return undefined
    checkCounter(counter, Math.max(floor, highestSeen(current.context, actor)))
    // The coordinator can add the skipped counters itself, unless they leave a gap in its context.
    const skipped = above < floor && seenUpTo(context, actor) >= floor ? floor : 0
    const differsFromRequest = replacesHeld || by !== request.by || (above < floor && skipped === 0)
    const hasValueOfRequest = state.type === undefined
    return { actor, counter, delta, skipped, differsFromRequest, hasValueOfRequest }
  }

  /** Stores the write, and what recognises its repetitions. */
  #store(request: Assign, { assignment, before, state }: Storing, step: Step): void {
    const { boot, change, reservation } = this.#config
    const { keyspace, key, at } = request
    const { delta, counter } = assignment
    reservation.highest = Math.max(reservation.highest, counter - (state.drops ?? 0) * DOTS_PER_KEYSPACE)
    if (request.again) this.#retried.note(request)
    const record =
      before === undefined ? delta : mergeAt(boot.incarnation, dottedOr(before), delta, reservation.inherited)
    change({ keyspace, key, record }, before, step)
    if (state.isWaived === true) this.#noteWaived(at, step)
    else if (state.type !== undefined) this.#changes.note(request, assignment)
  }

  #noteWaived(at: number, step: Step): void {
    this.#waivedAt = Math.max(this.#waivedAt, at)
    writeOwn(WAIVED_KEY, numbersRecord(1, [this.#waivedAt]), step)
  }

  /** Every further dot of this replica in the keyspace lies above this counter. */
  floorIn(keyspace: number, { drops = 0 }: Pick<AssignState, 'drops'>): number {
    const { reservation, dots } = this.#config
    return Math.max(drops * DOTS_PER_KEYSPACE + reservation.floor, dots.counterOf(keyspace))
  }

  /** The dot that was assigned to an earlier request for this write. */
  #dotOf({ op: given, key, replaces }: Assign, current: DottedRecord): Dot | undefined {
    const { boot, reservation } = this.#config
    const op = given < UNFLUSHED ? given : given - UNFLUSHED
    const dot = dotOf(current, { op, actor: boot.incarnation, inherited: reservation.inherited })
    return dot === undefined && replaces === 'merges' ? this.#changes.dotOf({ op, key }) : dot
  }

  /** The write with its dot. `undefined` if the result of a change is too large. */
  #deltaOf(
    write: UnassignedWrite,
    current: DottedRecord,
    { type, floor, actor }: { readonly type: Datatype | undefined; readonly floor: number; readonly actor: number },
  ): DottedRecord | undefined {
    const { options } = this.#config
    const { op, at, by, value, context } = write
    if (type === undefined || value === null) {
      const { counter } = nextDot(current, actor, context)
      return deltaOf(write, { actor, counter: Math.max(counter, floor + 1) })
    }
    return assignChange(type, current, actor, {
      op,
      at,
      by,
      value,
      context,
      bytesMax: options.valueBytesMax,
    })
  }

  /** The refusal of a write without a dot, if any. A request that was refused once is never accepted later. */
  #whyNot(
    request: Assign,
    { from, now: { wallMs, monoMs: nowMs } }: { readonly from: Address; readonly now: Now },
    current: DottedRecord,
    state: AssignState,
  ): Refusal | undefined {
    const isWaived = state.isWaived === true
    const isNew = (isWaived ? this.#waivedGuard : this.#guard).note(from, request.id) === 'new'
    const { at } = request
    const again = request.again && !isWaived
    if (request.op >= UNFLUSHED) {
      return { code: 'too-late', detail: 'the first attempt may have reached other replicas, and is not known here' }
    }
    if (
      again &&
      (mayBeErased({ at, newest: this.#config.floor.newestOf('dotted'), wallMs }, this.#config.options) ||
        this.#config.dots.mayHaveMoved(request))
    ) {
      return {
        code: 'too-late',
        detail: 'records that would tell whether the first attempt happened were collected or moved',
      }
    }
    const isLost = again ? at <= this.#waivedAt || mayHaveForgotten(current, at) : this.#retried.has(request)
    if (!isNew || isLost) {
      return { code: 'too-late', detail: 'too many writes followed the first attempt to tell whether it happened' }
    }
    if (isRevoked(current.context, request.op)) return { code: 'too-late', detail: 'a repetition has taken its place' }
    if (this.#config.isFull()) return { code: 'storage-full', detail: '' }
    const floor = Math.max(this.floorIn(request.keyspace, state), this.#config.highestBallot())
    if (!isPlausible(current, request.context, floor)) {
      return { code: 'bad-context', detail: 'the context names writes that this key never had' }
    }
    if (request.replaces === 'held' || request.replaces === 'merges') return undefined
    if (isConditional(request.replaces)) {
      const isCurrent = !hasUnseen(current, request.context)
      // The first request may still be under way on an earlier link, and nothing else would refuse it.
      if (again && isCurrent) this.#retried.note(request)
      if (again) return whyNotYet(request, state) ?? NOT_CURRENT
      if (state.refusalOfOrder !== undefined) return state.refusalOfOrder
      if (state.isOrderedElsewhere === true || !this.priority.admits(request, { from, isCurrent, nowMs }))
        return NOT_CURRENT
      if (state.abstains === true) return ABSTAINS
    }
    const over = whyOverBudget(current, request, this.#config.options)
    return over === undefined ? undefined : { code: 'too-many-siblings', detail: `${over}; read the key first` }
  }
}

const NOT_CURRENT: Refusal = { code: 'not-current', detail: '' }
const ABSTAINS: Refusal = { code: 'abstains', detail: '' }
const TOO_LARGE: Refusal = {
  code: 'too-large',
  detail: 'the value would exceed valueBytesMax, or the range of exact numbers',
}

function dottedOr(record: StoredRecord | undefined): DottedRecord {
  return record?.kind === 'dotted' ? record : EMPTY_RECORD
}

/** A dot that leaves before its flush is followed by `written`, which the host holds back until the flush has ended. */
function answer(
  { id, round, value }: Assign,
  { actor, counter, delta, skipped, differsFromRequest, hasValueOfRequest }: Assignment,
  { from, isUnflushed }: { readonly from: Address; readonly isUnflushed: boolean },
  step: Step,
): void {
  const record = differsFromRequest ? delta : undefined
  const echo = differsFromRequest && hasValueOfRequest && (value?.length ?? 0) >= SMALL_VALUE_BYTES && ECHO
  if (!isUnflushed) step.send(from, { kind: 'assigned', id, round, actor, counter, floor: skipped, record, ...echo })
  else {
    step.send(from, { kind: 'assigned', id, round, actor, counter, floor: skipped, record, isUnflushed })
    step.send(from, { kind: 'written', id, round })
  }
}

/**
 * The `by` of a map's write, with its rank. A write ranks above the versions that it replaces, regardless of clock
 * skew. Only the replicas know the rank of an absent key, so an update that has found none gets its place here.
 */
function rankedAuthor(
  request: Assign,
  { siblings }: DottedRecord,
  { collectedUpTo = 0 }: AssignState,
): string | undefined {
  const { replaces, by } = request
  if (siblings.length > 0) {
    if (replaces !== 'held') return by
    // The writer may have read a version that ranks above those here.
    const rank = highestRank(siblings)
    return rankOf(request).at > Math.max(request.at, rank.at) ? by : placed(request, { kind: 'above', rank })
  }
  if (collectedUpTo === 0 || replaces === undefined) return by
  const absent = rankOfAbsent(collectedUpTo)
  const { at, step } = rankOf(request)
  if (isConditional(replaces)) return at === 0 ? withRank(request, { ...absent, step }) : by
  return at > absent.at ? by : placed(request, { kind: 'above', rank: absent })
}

/**
 * A replica that may lack dots of its own still orders updates, which no other one may do. They bring what a quorum
 * has.
 */
function whyNotYet({ replaces, again }: Assign, state: AssignState): Refusal | undefined {
  const { isServing, mayLackDots = false, mayLackInherited = false, isRetired = false } = state
  // A new write can turn to another replica, and so add no actor. A repeated one cannot.
  if (isRetired && !again) return { code: 'catching-up', detail: 'the replica is leaving' }
  if ((mayLackDots && !isConditional(replaces)) || (mayLackInherited && replaces === 'merges'))
    return { code: 'catching-up', detail: 'the key was on other replicas meanwhile' }
  return isServing || replaces === undefined
    ? undefined
    : { code: 'catching-up', detail: 'the replica is recovering, and cannot tell yet what the write replaces' }
}

/** Whether the write may also replace versions that are not in its context. */
function replacesUnseen({ replaces, context }: Assign, current: DottedRecord): boolean {
  return replaces === 'merges' || (replaces === 'held' && hasUnseen(current, context))
}

function hasUnseen({ siblings }: DottedRecord, context: CausalContext): boolean {
  for (const sibling of siblings) if (!hasDot(context, sibling)) return true
  return false
}

/** The actor's counter from which on, up to the floor, no dot can be live: the record would have it. */
function lastUsedIn({ context, siblings }: DottedRecord, floor: Dot): number {
  let last = seenUpTo(context, floor.actor)
  for (const { actor, counter } of siblings)
    if (actor === floor.actor && counter <= floor.counter) last = Math.max(last, counter)
  return last
}
