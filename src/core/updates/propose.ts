/** The second phase of a round, when anything is out of the ordinary: a refusal, a lost link or an overdue answer (acceptance.ts). */
import { StoredWrite, type PutPlan } from '../ap/put-plan.ts'
import type { Outcome } from '../base/errors.ts'
import { firstPositions, type Quorum, type PositionSet } from '../model/quorum/quorum.ts'
import { resultOf } from '../model/records/proposal.ts'
import type { UpdateProposal } from '../model/records/record.ts'
import { STORE_MS } from '../peers/link-estimate.ts'
import type { RefusalCode } from '../protocol/refusal.ts'
import { Operation, type OperationAnswer } from '../requests/operation.ts'
import { NOBODY, Receipt } from '../requests/receipt.ts'
import type { Turn } from '../requests/turn.ts'
import type { Acceptance } from './acceptance.ts'
import { INTERPOSED } from '../requests/update-round.ts'

export interface ProposePlan extends Pick<PutPlan, 'keyspace' | 'key' | 'list' | 'write' | 'times'> {
  /** False if the promises of the round no longer count, or if it has no proposal. */
  readonly mayPropose: boolean
}

export class ProposeOperation extends Operation {
  readonly kind = 'put'
  readonly #plan: ProposePlan
  readonly #acceptance: Acceptance
  /** Those of `failed` that have only promised a higher ballot, and would serve another round. */
  #declined = 0

  constructor(plan: ProposePlan, acceptance: Acceptance) {
    super(plan.list, plan.times)
    this.#plan = plan
    this.#acceptance = acceptance
    this.asked = acceptance.asked
    this.answered = acceptance.committed
  }

  override get keyspaceName(): string {
    return this.#plan.keyspace.name
  }

  override get keyspaceFingerprint(): number {
    return this.#plan.keyspace.fingerprint
  }

  override get quorum(): Quorum {
    return this.#acceptance.quorum
  }

  override begin(turn: Turn): void {
    if (!this.#plan.mayPropose) return this.fail(INTERPOSED, turn)
    if (!this.couldBegin(turn.view)) return this.unavailable(turn)
    this.#send(this.#acceptance.first(turn.view), turn)
  }

  override receive(position: number, answer: OperationAnswer, turn: Turn): void {
    const acceptance = this.#acceptance
    const bit = 1 << position
    if (answer.kind === 'update-accepted') {
      acceptance.answered(position, answer)
      this.answered = acceptance.committed
      this.failed &= ~bit
    } else if (answer.kind === 'update-declined') {
      turn.declined(answer)
      acceptance.rejected(position, { takesCommit: true })
      if (!acceptance.round.mayBeAccepted) return this.fail(INTERPOSED, turn)
      if (!acceptance.round.isChosen) this.failed |= bit
      this.#declined |= bit
    } else return
    this.#proceed(turn)
  }

  override refused(position: number, _code: RefusalCode, turn: Turn): void {
    this.#acceptance.rejected(position, { takesCommit: false })
    this.lost(position, turn)
  }

  override lost(position: number, turn: Turn): void {
    this.#acceptance.lost(position)
    this.failed |= 1 << position
    this.#declined &= ~(1 << position)
    const left = this.#declined | (firstPositions(this.list.replicas.length) & ~this.failed)
    if (this.quorum.met(this.answered | left)) this.#proceed(turn)
    else this.outOfReach('too few replicas accepted the write', turn)
  }

  override again(position: number, turn: Turn): void {
    this.#acceptance.lost(position)
    this.#send(1 << position, turn)
  }

  override hedge(turn: Turn): void {
    const { round, accepted } = this.#acceptance
    if (!round.isChosen && this.#declined !== 0) return this.fail(INTERPOSED, turn)
    const done = round.isChosen ? this.answered : accepted
    this.#send(turn.view.usable & ~done & ~turn.underWay, turn)
  }

  #proceed(turn: Turn): void {
    const acceptance = this.#acceptance
    const { usable } = turn.view
    this.#send(acceptance.next(usable), turn)
    if (acceptance.isDone) return this.#succeed(turn)
    const mayBeChosen = acceptance.round.isChosen || this.quorum.met(acceptance.accepted | (usable & ~this.failed))
    if (!mayBeChosen) this.fail(INTERPOSED, turn)
  }

  #send(positions: PositionSet, turn: Turn): void {
    if (positions === 0 || this.isOutdated) return
    const { id, keyspaceFingerprint: keyspace } = this
    this.asked |= positions
    for (let position = 0; positions >> position !== 0; position++) {
      if (!(positions & (1 << position))) continue
      const head = { id, keyspace, key: this.#plan.key, asOf: turn.clockAt(position) }
      turn.sendTo(position, this.#acceptance.request(position, head))
    }
    turn.restartHedgeTimer()
  }

  #succeed(turn: Turn): void {
    const { keyspace, list, write } = this.#plan
    const proposal = this.#acceptance.round.proposal as UpdateProposal
    const { answered: current, asked, tookMs } = this
    const receipt = new Receipt({
      list,
      names: turn.view.names,
      level: write.level,
      quorum: write.quorum,
      strict: write.strict && keyspace.debtOn(list) === undefined,
      sloppy: false,
      standIns: NOBODY,
      asked,
      current,
      counted: current,
      stale: 0,
      repaired: 0,
      tookMs,
      ms: turn.view.nowMs - this.startedAtMs,
      settled: true,
    })
    turn.end(new StoredWrite(proposal.record.context, resultOf(proposal), { write, receipt }))
  }

  protected override get counted(): PositionSet {
    return this.#acceptance.round.isChosen ? this.answered : this.#acceptance.accepted
  }

  override get hedgeMsMin(): number {
    return this.failed === 0 ? STORE_MS : 0
  }

  override outcome(): Outcome {
    return this.#acceptance.round.mayBeAccepted ? 'unknown' : 'none'
  }

  override waitingFor(): string {
    return 'too few replicas stored the write'
  }
}
