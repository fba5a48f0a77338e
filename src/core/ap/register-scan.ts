/**
 * One page of the keys of a CP keyspace, without the registers that were deleted on every replica at one instant.
 *
 * A replica cannot tell a chosen delete from one that has failed and will be discarded. So it is not enough that a read
 * quorum has a key as deleted, nor that each replica has at some time: they may have held different failed deletes in
 * turn. All replicas take three steps, each after all have finished the one before:
 *
 * 1. A replica tells its position in its log of changes.
 * 2. It lists the keys that have a value or an open round. Expired values are listed too, since only a round can end
 *    them.
 * 3. It names the keys that have changed since its position.
 *
 * The page has each key that any replica lists or names, and the caller reads them all. No replica had a value for any
 * other key between the first two steps. A proposal that was under way then cannot bring an earlier value back: the
 * acceptors of its phase 1 have accepted a later delete, and every further phase 1 meets one of them. That needs read
 * quorums that intersect each other.
 *
 * This scan is a shortcut. If a replica is missing or late, the page ends where it began, and the caller takes one of
 * scan.ts.
 */
import { isAhead, orderOf } from '../base/key-order.ts'
import { isIn, NO_MEMBERS, setOf } from '../model/membership/member-set.ts'
import { EMPTY_REGISTER } from '../model/paxos/acceptor.ts'
import type { Watched } from '../protocol/message.ts'
import type { OperationAnswer } from '../requests/operation.ts'
import type { Turn } from '../requests/turn.ts'
import { CHANGED_KEYS_MAX } from '../watch/watched-keyspaces.ts'
import { CoveringScan, type ScanPlan } from './covering-scan.ts'
import { mergePages, type Page, type ScanResult } from './scan.ts'

/**
 * A replica that has yet to learn where its deleted keys lie reads for 20 ms, and then finishes the part that it has
 * begun.
 */
const LISTING_MS = 50
/** By this wall clock no value has expired. */
const BEFORE_ANY_EXPIRY = 0
const STEPS = ['position', 'list', 'changes'] as const
/** A replica answers a position of no run with its present one. */
const NO_POSITION = { run: 0, position: 0 } as const

export class RegisterScan extends CoveringScan {
  readonly #withinMs: number
  #step: (typeof STEPS)[number] = 'position'
  readonly #positions = new Map<number, Pick<Watched, 'run' | 'position'>>()
  readonly #pages: Page[] = []

  /** @param withinMs how long the round trips of all steps may take */
  constructor(plan: ScanPlan, withinMs: number) {
    super({ ...plan, level: 'all' })
    this.#withinMs = Math.min(withinMs, plan.times.timeoutMs / 4)
  }

  override begin(turn: Turn): void {
    const { keyspace } = this.plan
    const lists = keyspace.coveringLists()
    const members = setOf(lists.flatMap(({ replicas }) => replicas))
    const positions = turn.view.order.filter((position) => isIn(members, this.memberAt(position)))
    const isFar = positions.some((position) => STEPS.length * turn.distanceMs(position) > this.#withinMs)
    // Read quorums that each contain a write quorum intersect each other.
    const isSafe = lists.every((list) => keyspace.readChoice(list, undefined).containsWriteQuorum) && !keyspace.debtOn()
    if (isFar || !isSafe || !this.couldBegin(turn.view)) return this.#giveUp(turn)
    for (const position of positions) this.ask(position, turn)
  }

  override get hedgeMsMin(): number {
    return Math.min(this.#withinMs + LISTING_MS, this.timeoutMs / 2)
  }

  protected override ask(position: number, turn: Turn): void {
    const { id, round, keyspaceFingerprint: keyspace } = this
    const { prefix, after, limit } = this.plan
    const range = { id, round, keyspace, prefix }
    if (this.#step === 'list') {
      this.requestPage(position, { kind: 'scan-live', ...range, after, limit, wallMs: BEFORE_ANY_EXPIRY }, turn)
    } else {
      const { run, position: since } = this.#positions.get(position) ?? NO_POSITION
      this.send(this.at(position), { kind: 'watch', ...range, isKey: false, run, since, waits: false }, turn)
    }
    turn.hedgeAt(this.startedAtMs + this.hedgeMsMin)
  }

  override receive(position: number, answer: OperationAnswer, turn: Turn): void {
    if (this.hasAnswered(position)) return
    const member = this.memberAt(position)
    if (this.#step === 'list') {
      if (answer.kind !== 'live-page') return
      this.#pages.push({ member, entries: answer.entries, through: answer.through || undefined })
    } else if (answer.kind !== 'watched') return
    else if (this.#step === 'position') this.#positions.set(position, answer)
    else if (answer.isGap || answer.changes.length >= CHANGED_KEYS_MAX) return this.#giveUp(turn)
    else this.#pages.push({ member, entries: this.#entriesOf(answer), through: undefined })
    this.members.answered |= this.at(position)
    if (this.members.answered === this.members.asked) this.#takeNextStep(turn)
  }

  #entriesOf({ changes }: Watched): Page['entries'] {
    const keys = changes.map(({ key }) => key).filter((key) => isAhead(key, this.plan))
    return keys
      .toSorted(orderOf(this.plan))
      .map((key) => ({ keyspace: this.keyspaceFingerprint, key, record: EMPTY_REGISTER }))
  }

  #takeNextStep(turn: Turn): void {
    const step = STEPS[STEPS.indexOf(this.#step) + 1]
    if (step === undefined) return turn.end(mergePages(this.#pages, this.plan))
    this.#step = step
    this.members.answered = NO_MEMBERS
    for (const position of this.#positions.keys()) this.ask(position, turn)
  }

  override lost(position: number, turn: Turn): void {
    if (this.wasAsked(position)) this.#giveUp(turn)
  }

  override hedge(turn: Turn): void {
    this.#giveUp(turn)
  }

  #giveUp(turn: Turn): void {
    turn.end({ kind: 'scan', entries: [], next: this.plan.after } satisfies ScanResult)
  }
}
