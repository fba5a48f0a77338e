/**
 * The rules of a round's second phase: whom to send what, and when the proposal is chosen. The operation (propose.ts) and the batches
 * (fast-path/propose-batch.ts) both follow them.
 *
 * A caller with a copy of the key accepts first, if one further acceptor then completes the quorum. That one commits at once, so the
 * update takes two round trips. Any other takes three. Sets of replicas are bit masks over their positions.
 */
import type { PutPlan } from '../ap/put-plan.ts'
import type { Quorum, PositionSet } from '../model/quorum/quorum.ts'
import { withAllUpTo } from '../model/records/causal-context.ts'
import { deltaOf } from '../model/records/dotted-record.ts'
import { committedBallotIn } from '../model/records/proposal.ts'
import type { UpdateProposal } from '../model/records/record.ts'
import type { View } from '../peers/peers.ts'
import type { AcceptUpdate, UpdateAccepted } from '../protocol/update-message.ts'
import type { Proposing, UpdateRound } from '../requests/update-round.ts'

/** The proposal of a put. `undefined` if its session has seen a ballot that is not below that of the round. */
export function proposalOf(plan: PutPlan, { round, base, readOp }: Proposing): UpdateProposal | undefined {
  const dot = { actor: round.actor, counter: round.ballot }
  if (committedBallotIn(plan.context) >= dot.counter) return undefined
  const { op, at, by, value, expires } = plan
  return { record: deltaOf({ op, at, by, value, expires, context: withAllUpTo(plan.context, dot) }, dot), base, readOp }
}

/** The fields of a request that the round does not know. */
type Head = Pick<AcceptUpdate, 'id' | 'keyspace' | 'key' | 'asOf'>

export class Acceptance {
  readonly round: UpdateRound
  readonly quorum: Quorum
  asked: PositionSet = 0
  accepted = 0
  committed = 0
  readonly #ifCurrent: boolean
  /** Whether requests of this round have left before a restart. */
  readonly #isRenewed: boolean
  /** The positions whose answer to `complete` is outstanding, and those that were sent the commit. */
  #completing = 0
  #told = 0
  /** The positions that were asked more than once, and those that have not taken their only request. */
  #repeated = 0
  #untouched = 0
  /** The positions that may lack the proposal, although they were sent it. */
  #lacking = 0

  constructor({ round, ifCurrent }: Pick<Proposing, 'round' | 'ifCurrent'>, quorum: Quorum) {
    this.round = round
    this.quorum = quorum
    this.#ifCurrent = ifCurrent
    this.#isRenewed = round.mayBeAccepted
  }

  get isDone(): boolean {
    return this.quorum.met(this.committed)
  }

  /** The positions that are asked first. */
  first({ usable, stalled, local, order }: View): number {
    if (!this.round.hasOwnPromise || this.#isRenewed || local < 0 || stalled & (1 << local)) return usable
    return order.some((other) => this.quorum.met((1 << local) | (1 << other))) ? 1 << local : usable
  }

  /** The positions that are asked after an answer. */
  next(usable: PositionSet): number {
    if (this.round.isChosen) return usable & ~this.committed & ~this.#told & ~this.#completing
    return usable & ~this.asked
  }

  /** The request for a position, which counts as sent. */
  request(position: number, { id, keyspace, key, asOf }: Head): AcceptUpdate {
    const { round } = this
    const { ballot, recoveryEpochs, layoutNumber, isChosen } = round
    const bit = 1 << position
    const completes = this.quorum.met(this.accepted | bit)
    const hasProposal = isChosen && (this.asked & ~this.#lacking & ~this.#told & bit) !== 0
    this.#repeated |= this.asked & bit
    this.#untouched &= ~bit
    this.asked |= bit
    round.mayBeAccepted = true
    if (isChosen) this.#told |= bit
    else if (completes) this.#completing |= bit
    return {
      kind: 'accept-update',
      id,
      round: 0,
      keyspace,
      key,
      bidder: round.bid.bidder,
      recoveryEpochs,
      ballot,
      stage: isChosen ? 'commit' : completes ? 'complete' : 'accept',
      layoutNumber,
      asOf,
      ifCurrent: this.#ifCurrent && this.accepted === 0,
      proposal: hasProposal ? undefined : round.proposal,
    }
  }

  answered(position: number, { isCommitted }: UpdateAccepted): void {
    const bit = 1 << position
    this.accepted |= bit
    if (isCommitted) this.committed |= bit
    this.#completing &= ~bit
    this.round.isChosen ||= this.quorum.met(this.accepted)
  }

  /** The replica has not taken a request. One that has only declined it still takes the commit. */
  rejected(position: number, { takesCommit }: { readonly takesCommit: boolean }): void {
    const bit = 1 << position
    this.lost(position)
    this.#told = takesCommit ? this.#told & ~bit : this.#told | bit
    this.#untouched |= bit & ~this.#repeated
    if (!this.#isRenewed && this.#untouched === this.asked) this.round.mayBeAccepted = false
  }

  /** The replica may not have got its request. */
  lost(position: number): void {
    this.#completing &= ~(1 << position)
    this.#lacking |= 1 << position
  }
}
