/**
 * One page of the keys of a CP keyspace, without the registers that are deleted on every replica.
 *
 * A read quorum is not enough to leave a key out. A delete that only one acceptor has may never be chosen, while the other member of
 * the quorum has missed the value. So all replicas list their keys, and the page has each key that any of them lists. Expired values
 * are listed too, since only a round can end them. The caller reads every key.
 *
 * This scan is a shortcut. If a replica is missing or late, the page ends where it began, and the caller takes one of scan.ts.
 */
import { isIn, setOf } from '../model/membership/member-set.ts'
import type { OperationAnswer } from '../requests/operation.ts'
import type { Turn } from '../requests/turn.ts'
import { CoveringScan, type ScanPlan } from './covering-scan.ts'
import { mergePages, type Page, type ScanResult } from './scan.ts'

/** A replica that has yet to learn where its deleted keys lie reads for 20 ms, and then finishes the part that it has begun. */
const LISTING_MS = 50
/** By this wall clock no value has expired. */
const BEFORE_ANY_EXPIRY = 0

export class RegisterScan extends CoveringScan {
  readonly #roundTripMsMax: number
  readonly #pages = new Map<number, Page>()

  constructor(plan: ScanPlan, roundTripMsMax: number) {
    super({ ...plan, level: 'all' })
    this.#roundTripMsMax = Math.min(roundTripMsMax, plan.times.timeoutMs / 4)
  }

  override begin(turn: Turn): void {
    const members = setOf(this.plan.keyspace.coveringLists().flatMap(({ replicas }) => replicas))
    const positions = turn.view.order.filter((position) => isIn(members, this.memberAt(position)))
    const isFar = positions.some((position) => turn.distanceMs(position) > this.#roundTripMsMax)
    if (isFar || !this.couldBegin(turn.view) || this.plan.keyspace.debtOn() !== undefined) return this.#giveUp(turn)
    for (const position of positions) this.ask(position, turn)
  }

  override get hedgeMsMin(): number {
    return Math.min(this.#roundTripMsMax + LISTING_MS, this.timeoutMs / 2)
  }

  protected override ask(position: number, turn: Turn): void {
    const { id, round, keyspaceFingerprint: keyspace } = this
    const { prefix, after, limit } = this.plan
    const where = { id, round, keyspace, prefix, after, limit }
    this.requestPage(position, { kind: 'scan-live', ...where, wallMs: BEFORE_ANY_EXPIRY }, turn)
    turn.hedgeAt(this.startedAtMs + this.hedgeMsMin)
  }

  override receive(position: number, answer: OperationAnswer, turn: Turn): void {
    if (answer.kind !== 'live-page') return
    this.members.answered |= this.at(position)
    this.#pages.set(this.memberAt(position), { entries: answer.entries, through: answer.through || undefined })
    if (this.members.answered === this.members.asked) turn.end(mergePages(this.#pages, this.plan))
  }

  override lost(position: number, turn: Turn): void {
    if (this.wasAsked(position) && !this.hasAnswered(position)) this.#giveUp(turn)
  }

  override hedge(turn: Turn): void {
    this.#giveUp(turn)
  }

  #giveUp(turn: Turn): void {
    turn.end({ kind: 'scan', entries: [], next: this.plan.after } satisfies ScanResult)
  }
}
