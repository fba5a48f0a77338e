/**
 * The coordinator's half of updates: it begins their rounds, and finishes the proposals that the replica in this process reports
 * as open. Otherwise the result of a failed update could stay invisible until the next one, however much later that comes.
 */
import { getPlanOf, type GetPlan } from '../ap/get-plan.ts'
import type { PutPlan } from '../ap/put-plan.ts'
import { QuorateError } from '../base/errors.ts'
import type { Random } from '../base/random.ts'
import type { Membership } from '../model/membership/membership.ts'
import type { PreferenceList } from '../model/membership/placement.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { ResolvedCore } from '../model/options/options.ts'
import { committedBallotIn, updateActorOf } from '../model/records/proposal.ts'
import type { Peers } from '../peers/peers.ts'
import type { Stuck } from '../protocol/message.ts'
import type { Now, Step } from '../protocol/step.ts'
import { RegisterRepairs } from '../registers/register-repairs.ts'
import { REPAIR_LOSSES_MAX } from '../registers/retry.ts'
import type { GetCall, PutCall } from '../requests/coordinator-calls.ts'
import type { Keyspace } from '../requests/keyspace.ts'
import type { Operation } from '../requests/operation.ts'
import { ageMsMaxOf } from '../tombstones/message-age.ts'
import { Acceptance, proposalOf } from './acceptance.ts'
import { type Proposing, Bid, INTERPOSED, UpdateRound } from '../requests/update-round.ts'
import { finishingOf, type PreparedRead } from './agreement.ts'
import type { UpdateBallots } from '../model/paxos/update-ballots.ts'
import { PrepareOperation } from './prepare.ts'
import { ProposeOperation, type ProposePlan } from './propose.ts'
import { readOfRound, writeOfRound } from './round-quorum.ts'

export interface UpdateProposerHost {
  readonly membership: Membership
  readonly options: ResolvedCore
  readonly random: Random
  readonly peers: Peers
  readonly ballots: UpdateBallots
  readonly keyspaceOf: (definition: KeyspaceDefinition) => Keyspace
  readonly run: (operation: Operation, now: Now, step: Step) => void
}

/** A key of a keyspace. */
type Target = Pick<GetCall, 'keyspace' | 'key'>

const DEFAULT_LEVELS = { readLevel: undefined, level: undefined }

export class UpdateProposer {
  /** How long the last second phase has taken, which includes the flushes of the replicas. The caller of a round sets it. */
  writeMs = 0
  readonly #host: UpdateProposerHost
  #actor = { cluster: -1, drops: 0, actor: 0 }
  readonly #repairs = new RegisterRepairs()

  constructor(host: UpdateProposerHost) {
    this.#host = host
  }

  /** Begins the next round of a call. */
  roundOf({ keyspace, key }: Target, bid: Bid, now: Now): UpdateRound {
    const { membership, random, peers, ballots } = this.#host
    const ballot = ballots.next(key, now.wallMs)
    bid.writeMs = this.writeMs
    if (bid.rounds++ === 0) {
      bid.ticket = ballot
      bid.bidder = random.identity()
    }
    const actor = this.#actorIn(keyspace)
    const layoutNumber = membership.layout.number
    return new UpdateRound({
      bid,
      ballot,
      actor,
      layoutNumber,
      recoveryEpochs: peers.recoveryEpochs,
      nowMs: now.monoMs,
    })
  }

  /** Clusters whose first members have the same ids differ in the time of a fleet's start, or else in the data of their first holder. */
  #actorIn({ definition: { drops = 0 } }: Keyspace): number {
    const { membership, peers } = this.#host
    const { fleet, now } = membership.layout
    const cluster = fleet?.createdAt ?? peers.incarnationOf(now.holders[0] ?? 0)
    if (cluster !== this.#actor.cluster || drops !== this.#actor.drops)
      this.#actor = { cluster, drops, actor: updateActorOf([membership.epoch, cluster, drops]) }
    return this.#actor.actor
  }

  prepare(call: GetCall, bid: Bid, now: Now): PrepareOperation {
    const times = { nowMs: now.monoMs, timeoutMs: call.timeoutMs ?? call.keyspace.timeoutMs }
    const plan = preparePlanOf(call, bid, times, call.keyspace.listOf(call.key))
    return new PrepareOperation(plan, this.roundOf(call, bid, now))
  }

  propose(call: PutCall, proposing: Proposing, planOf: () => PutPlan, now: Now): ProposeOperation {
    const mayPropose = this.mayPropose(proposing, planOf, now)
    const plan = proposePlanOf(call, { bid: proposing.round.bid, mayPropose, now })
    return new ProposeOperation(plan, new Acceptance(proposing, plan.write.quorum))
  }

  /**
   * Gives the round its proposal, and returns whether it may send that. Its promises hold within one layout. And a round that has
   * read long ago could bring back a key whose tombstone was collected since.
   */
  mayPropose(proposing: Proposing, planOf: () => PutPlan, now: Now): boolean {
    const { membership, options, ballots } = this.#host
    const { round } = proposing
    if (round.isChosen) return true
    if (round.layoutNumber !== membership.layout.number) return false
    if (now.monoMs - round.startedAtMs > ageMsMaxOf(options) / 2) return false
    if (round.proposal !== undefined) return true
    const plan = planOf()
    round.proposal = proposalOf(plan, proposing)
    if (round.proposal === undefined) ballots.observe(committedBallotIn(plan.context), now.wallMs)
    return round.proposal !== undefined
  }

  /** Lets the next call have the key. */
  withdraw({ keyspace, key }: Target, { bidder }: Bid, now: Now, step: Step): void {
    if (bidder === 0) return
    const message = { kind: 'withdraw-update', id: 0, round: 0, keyspace: keyspace.fingerprint, key, bidder } as const
    for (const replica of keyspace.listOf(key).replicas)
      if (this.#host.peers.usable(replica, now.monoMs)) step.send(replica, message)
  }

  /** The replica reports the proposal again for as long as it stays open. */
  finishOpen({ definition, key }: Stuck, now: Now, step: Step): void {
    if (this.#repairs.isFull) return
    const call = { kind: 'get', tag: undefined, keyspace: this.#host.keyspaceOf(definition), key } as const
    this.#finish(call, new Bid(DEFAULT_LEVELS), now, step)
  }

  /** Several replicas can report a proposal at once. A round that is preempted keeps its ticket, so one of theirs gets through. */
  #finish(call: GetCall, bid: Bid, now: Now, step: Step): void {
    this.#repair(this.prepare(call, bid, now), now, step, (found, later, itsStep) => {
      const isPreempted = found instanceof QuorateError && found.code === INTERPOSED.code
      if (isPreempted && bid.rounds <= REPAIR_LOSSES_MAX) return this.#finish(call, bid, later, itsStep)
      const finishing = found instanceof Error ? undefined : finishingOf(found as PreparedRead)
      const mayPropose = finishing?.round.layoutNumber === this.#host.membership.layout.number
      if (finishing === undefined || !mayPropose) return this.withdraw(call, bid, later, itsStep)
      const plan = proposePlanOf(call, { bid, mayPropose, now: later })
      this.#repair(new ProposeOperation(plan, new Acceptance(finishing, plan.write.quorum)), later, itsStep, () => {})
    })
  }

  /** Runs an operation for which no caller waits. */
  #repair(operation: Operation, now: Now, step: Step, ended: Operation['ended']): void {
    operation.ended = (result, later, itsStep) => {
      this.#repairs.ended(operation)
      ended(result, later, itsStep)
    }
    this.#repairs.run(operation, () => this.#host.run(operation, now, step))
  }
}

export function preparePlanOf(call: GetCall, bid: Bid, times: GetPlan['times'], list: PreferenceList): GetPlan {
  const { keyspace } = call
  const read = readOfRound(keyspace, list, bid)
  const needsLayout = read.isReplaceable && keyspace.needsLayout(list, bid.readLevel)
  const plan = getPlanOf(call, { list, read, preferred: 0, needsLayout, times })
  return { ...plan, repair: 'blocking', precedesWrite: true }
}

function proposePlanOf(
  { keyspace, key, timeoutMs = keyspace.timeoutMs }: Target & Pick<GetCall, 'timeoutMs'>,
  { bid, mayPropose, now }: { readonly bid: Bid; readonly mayPropose: boolean; readonly now: Now },
): ProposePlan {
  const list = keyspace.listOf(key)
  const times = { nowMs: now.monoMs, timeoutMs }
  return { keyspace, key, list, write: writeOfRound(keyspace, list, bid), times, mayPropose }
}
