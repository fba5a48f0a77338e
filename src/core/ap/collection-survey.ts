/**
 * Asks the members how far they have come in collecting the tombstones of a keyspace, for a backup or a restore.
 *
 * Every replica of a key agrees to the collection of its tombstone, so a read quorum of each key knows of all
 * collections. Further members get a moment to answer, because a restore compares each member's answer with the one
 * that it gave to the backup.
 */
import type { Outcome } from '../base/errors.ts'
import { NO_MEMBERS, type MemberQuorum, type MemberSet } from '../model/membership/member-set.ts'
import type { CollectionProgress } from '../protocol/message.ts'
import { CoverQuorum } from '../requests/cover-quorum.ts'
import type { OperationAnswer } from '../requests/operation.ts'
import type { Turn } from '../requests/turn.ts'
import { WideOperation } from '../requests/wide-operation.ts'
import type { ScanPlan } from './covering-scan.ts'

export interface CollectionsResult {
  readonly kind: 'collections'
  readonly members: readonly CollectionProgress[]
}

const MOMENT_MS = 500

export class CollectionSurvey extends WideOperation {
  readonly kind = 'scan'
  readonly keyspaceName: string
  readonly keyspaceFingerprint: number
  protected readonly needs: MemberQuorum
  readonly #answers = new Map<number, CollectionProgress>()
  #hasWaited = false

  constructor({ keyspace, list, times }: Pick<ScanPlan, 'keyspace' | 'list' | 'times'>) {
    super(list, times)
    this.keyspaceName = keyspace.name
    this.keyspaceFingerprint = keyspace.fingerprint
    this.needs = new CoverQuorum(keyspace, { level: undefined })
  }

  override get hedgeMsMin(): number {
    return Math.min(MOMENT_MS, this.timeoutMs / 4)
  }

  override begin(turn: Turn): void {
    if (this.couldBegin(turn.view)) this.#askAll(turn)
    else this.unavailable(turn)
  }

  override receive(position: number, answer: OperationAnswer, turn: Turn): void {
    if (answer.kind !== 'collections-known') return
    this.members.answered |= this.at(position)
    this.#answers.set(position, answer)
    this.#endIfComplete(turn)
  }

  override lost(position: number, turn: Turn): void {
    this.members.failed |= this.at(position)
    if (this.needs.met(this.members.answered | this.#awaited(turn))) this.#endIfComplete(turn)
    else this.outOfReach('too few replicas can be reached', turn)
  }

  override again(position: number, turn: Turn): void {
    this.#ask(position, turn)
  }

  override hedge(turn: Turn): void {
    // A member that has connected since the last round gets its moment too.
    this.#hasWaited = (this.usableIn(turn.view) & ~this.members.asked) === NO_MEMBERS
    this.#askAll(turn)
  }

  override outcome(): Outcome {
    return 'none'
  }

  override waitingFor(): string {
    return 'too few replicas answered'
  }

  #askAll(turn: Turn): void {
    for (const position of turn.view.order) if (!this.hasAnswered(position)) this.#ask(position, turn)
    this.#endIfComplete(turn)
  }

  #ask(position: number, turn: Turn): void {
    const { id, round, keyspaceFingerprint: keyspace, members } = this
    members.asked |= this.at(position)
    members.failed &= ~this.at(position)
    turn.sendTo(position, { kind: 'collections', id, round, keyspace })
  }

  /** The members that may still answer. */
  #awaited(turn: Turn): MemberSet {
    const coming = this.usableIn(turn.view) | this.where((position) => turn.expects(position))
    return coming & ~this.members.answered & ~this.members.failed
  }

  #endIfComplete(turn: Turn): void {
    if (!this.needs.met(this.members.answered) || (!this.#hasWaited && this.#awaited(turn) !== NO_MEMBERS)) return
    turn.end({ kind: 'collections', members: [...this.#answers.values()] } satisfies CollectionsResult)
  }
}
