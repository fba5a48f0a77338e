/** The base of all kinds of scan: it asks members until a read quorum of every key's replicas has answered. */
import type { Outcome } from '../base/errors.ts'
import type { ScanStart } from '../base/key-order.ts'
import type { View } from '../peers/peers.ts'
import type { PreferenceList } from '../model/membership/placement.ts'
import { isIn, NO_MEMBERS, only, setOf, type MemberQuorum, type MemberSet } from '../model/membership/member-set.ts'
import type { Level } from '../model/quorum/level.ts'
import type { Scan, ScanLive } from '../protocol/message.ts'
import { CoverQuorum } from '../requests/cover-quorum.ts'
import type { Keyspace } from '../requests/keyspace.ts'
import type { Failure } from '../requests/operation.ts'
import type { Turn } from '../requests/turn.ts'
import { WideOperation } from '../requests/wide-operation.ts'
import { whyUnreadable } from '../model/membership/owed-writes.ts'

export interface ScanPlan extends ScanStart {
  readonly keyspace: Keyspace
  /** All members with keys, as if they were one preference list. */
  readonly list: PreferenceList
  readonly level: Level | undefined
  readonly limit: number
  readonly omitsValues?: boolean | undefined
  /** Whether a member understands this scan. One of the previous release cannot go in reverse. */
  readonly isUnderstoodBy: (member: number) => boolean
  readonly times: { readonly nowMs: number; readonly timeoutMs: number }
}

/** A page of this many keys is answered about as soon as a read. */
const SHORT_PAGE = 128
/** The time that a busy replica may take for each further key, and the most of the timeout to wait for it. */
const PAGE_MS_PER_KEY = 0.5
const PAGE_TIMEOUTS = 0.25
const TOO_OLD = 'replicas of 0.8.0 cannot scan in reverse, so upgrade them'

export abstract class CoveringScan extends WideOperation {
  readonly kind = 'scan'
  readonly plan: ScanPlan
  protected readonly needs: CoverQuorum

  constructor(plan: ScanPlan) {
    super(plan.list, plan.times)
    this.plan = plan
    this.needs = new CoverQuorum(plan.keyspace, { level: plan.level })
  }

  protected abstract ask(position: number, turn: Turn): void

  /** These members are about to be asked first, and together have a quorum of every key. */
  protected divide(_members: MemberSet): void {}

  protected requestPage(position: number, request: Scan | ScanLive, turn: Turn): void {
    const { omitsValues, isReverse, isUnderstoodBy } = this.plan
    this.members.asked |= this.at(position)
    turn.restartHedgeTimer()
    if (!isUnderstoodBy(this.memberAt(position))) return
    turn.sendTo(position, { ...request, ...(omitsValues && { omitsValues }), ...(isReverse && { isReverse }) })
  }

  protected override usableIn({ order }: View): MemberSet {
    return setOf(order.map((position) => this.memberAt(position)).filter(this.plan.isUnderstoodBy))
  }

  /** A long page takes longer than the reads that measure round trips, and a repeated request reads it again. */
  override get hedgeMsMin(): number {
    const further = Math.max(0, this.plan.limit - SHORT_PAGE)
    return Math.min(further * PAGE_MS_PER_KEY, this.timeoutMs * PAGE_TIMEOUTS)
  }

  override get keyspaceName(): string {
    return this.plan.keyspace.name
  }

  override get keyspaceFingerprint(): number {
    return this.plan.keyspace.fingerprint
  }

  override get acceptsUnconfirmed(): boolean {
    return !this.needs.isStrict
  }

  override begin(turn: Turn): void {
    const { keyspace, level } = this.plan
    const owed = this.#owed
    if (owed !== undefined) return this.fail(owed, turn)
    if (!this.couldBegin(turn.view))
      return this.needs.met(super.usableIn(turn.view)) ? this.outOfReach(TOO_OLD, turn) : this.unavailable(turn)
    const isAp = keyspace.definition.mode === 'ap'
    if (isAp && !turn.knowsLayout && keyspace.coveringLists().some((list) => keyspace.needsLayout(list, level)))
      this.awaitLayout(turn)
    else this.#askFurther(turn)
  }

  /** A member can have been replaced since the scan began, so that its successor has answered. */
  protected succeed(result: unknown, turn: Turn): void {
    const owed = this.#owed
    if (owed === undefined) turn.end(result)
    else this.fail(owed, turn)
  }

  /** The failure of a strict scan while a replaced member may have the only copy of a write. */
  get #owed(): Failure | undefined {
    const { keyspace, level } = this.plan
    const debt = keyspace.debtOn()
    if (debt === undefined || !keyspace.coveringLists().some((list) => keyspace.readChoice(list, level).strict))
      return undefined
    return { code: 'QUORATE_UNAVAILABLE', why: whyUnreadable(debt) }
  }

  override lost(position: number, turn: Turn): void {
    this.members.failed |= this.at(position)
    if (!this.hasAnswered(position)) this.#askFurther(turn)
  }

  override again(position: number, turn: Turn): void {
    this.ask(position, turn)
  }

  override hedge(turn: Turn): void {
    const members = this.usableIn(turn.view) & ~this.members.answered
    this.members.failed &= ~members
    this.#askEach(members, turn)
  }

  override outcome(): Outcome {
    return 'none'
  }

  override waitingFor(): string {
    return 'too few replicas answered'
  }

  /** A replica reads only so many pages at a time. If the scan needs it, it is asked again when answers are overdue. */
  get #overloaded(): MemberSet {
    return this.where((position) => this.refusals?.get(position)?.code === 'overloaded')
  }

  #askEach(members: MemberSet, turn: Turn): void {
    for (const [position, member] of this.list.replicas.entries()) if (isIn(members, member)) this.ask(position, turn)
  }

  /** Asks as many more members as the quorum needs. */
  #askFurther(turn: Turn): void {
    const { asked, answered, failed } = this.members
    const sure = answered | (asked & ~failed)
    const usable = turn.view.order.map((position) => this.memberAt(position)).filter(this.plan.isUnderstoodBy)
    const more = chooseMembers(
      this.needs,
      usable.filter((member) => !isIn(sure | failed, member)),
      sure,
    )
    if (more === undefined && this.needs.met(sure | (setOf(usable) & (~failed | this.#overloaded)))) return
    if (more === undefined) return this.outOfReach('too few replicas can be reached', turn)
    if (asked === NO_MEMBERS && this.round === 0) this.divide(more)
    this.#askEach(more, turn)
  }
}

/** `choose` (quorum/tally.ts) for sets of members. */
function chooseMembers(quorum: MemberQuorum, order: readonly number[], have: MemberSet): MemberSet | undefined {
  let chosen = NO_MEMBERS
  let taken = 0
  while (!quorum.met(have | chosen)) {
    if (taken === order.length) return undefined
    chosen |= only(order[taken++] as number)
  }
  for (let i = taken - 2; i >= 0; i--) {
    const without = chosen & ~only(order[i] as number)
    if (quorum.met(have | without)) chosen = without
  }
  return chosen
}
