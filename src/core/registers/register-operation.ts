/**
 * The base class of reads and writes of registers: their quorums, and waiting for a round of the key.
 *
 * Operations on one key share rounds. Each ends by itself when its time is up or its caller cancels it. After that no
 * round proposes it any more, so the outcome that was reported stays true.
 */
import type { Ballot } from '../base/ballot.ts'
import { QuorateError, type Outcome } from '../base/errors.ts'
import type { Attempt, ProposedAs, Verdict } from '../model/paxos/change.ts'
import type { PreferenceList } from '../model/membership/placement.ts'
import { BothQuorums } from '../model/quorum/both-quorums.ts'
import type { ListQuorum, Quorum } from '../model/quorum/quorum.ts'
import { choose } from '../model/quorum/tally.ts'
import type { Keyspace } from '../requests/keyspace.ts'
import type { Names, View } from '../peers/peers.ts'
import { Operation, type Failure } from '../requests/operation.ts'
import type { Receipt } from '../requests/receipt.ts'
import type { Turn } from '../requests/turn.ts'
import type { Now, Step } from '../protocol/step.ts'
import { ROUND_MS_MAX } from './retry.ts'

export interface RegisterPlan {
  readonly keyspace: Keyspace
  readonly key: string
  readonly list: PreferenceList
  readonly times: { readonly nowMs: number; readonly timeoutMs: number }
}

/** The quorums of both Paxos phases, for all registers with the same replicas. */
export interface Phases {
  readonly phase1: ListQuorum
  readonly phase2: ListQuorum
  /** Met by sets that contain a quorum of each phase. */
  readonly both: ListQuorum
}

/** By preference list. Each list belongs to one keyspace. */
const KNOWN = new WeakMap<PreferenceList, Phases>()

export function phasesOf(keyspace: Keyspace, list: PreferenceList): Phases {
  let phases = KNOWN.get(list)
  if (phases === undefined) {
    const phase1 = keyspace.readChoice(list, undefined).quorum
    const phase2 = keyspace.writeChoice(list, undefined).quorum
    phases = { phase1, phase2, both: phase1.text === phase2.text ? phase1 : new BothQuorums(phase1, phase2) }
    KNOWN.set(list, phases)
  }
  return phases
}

/** After a change of the members, a local level may find no replica in the zone of this process. */
export function findPhasesProblem(keyspace: Keyspace, list: PreferenceList): Failure | undefined {
  try {
    phasesOf(keyspace, list)
    return undefined
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error
    return { code: error.code, why: error.message }
  }
}

/**
 * The fewest further replicas that complete the quorum, together with those that answered or still may: 0 if none is
 * missing, `undefined` if the reachable replicas cannot complete it.
 */
export function missingReplicas(
  { quorum, answered, possible, failed }: Pick<Operation, 'quorum' | 'answered' | 'possible' | 'failed'>,
  { order }: Pick<View, 'order'>,
): number | undefined {
  const expected = answered | possible
  if (quorum.met(expected)) return 0
  const others = order.filter((position) => !((expected | failed) & (1 << position)))
  return choose(quorum, others, expected)
}

/** Whether the quorum is there once the connections that have just broken are replaced. */
export function mayReconnect({ quorum, answered, failed }: Operation, { view, interrupted }: Turn): boolean {
  return interrupted !== 0 && quorum.met(answered | (view.usable & ~failed) | interrupted)
}

/** An operation's view of the round that serves it. */
export interface Round extends Pick<Operation, 'quorum' | 'asked' | 'answered' | 'failed' | 'refusals' | 'waitingFor'> {
  /** The receipt of an operation that this round served. */
  receipt(operation: { readonly startedAtMs: number }, view: View): Receipt
}

/** Runs the rounds for which operations wait: the proposer of this process, or the leader of the keyspace. */
export interface Rounds {
  /** Lets the operation take part in the next round of its key. */
  enqueue(operation: RegisterOperation, now: Now, step: Step): void
  /** The operation has ended. Returns whether a caller waits for the result. */
  left(operation: RegisterOperation): boolean
  /** Whether these are the ballots of a reservation that this process has not used yet. */
  hasReserved?(
    plan: Pick<RegisterPlan, 'keyspace' | 'key'>,
    ballots: { readonly promised: Ballot; readonly accepted: Ballot },
  ): boolean
}

export abstract class RegisterOperation extends Operation {
  readonly plan: RegisterPlan
  readonly phases: Phases
  /** The round that serves it. */
  proposal: Round | undefined = undefined
  /** Whether a timeout is due to other writers of the key, and not to the replicas. */
  isPreempted = false
  isOver = false
  /** Whether it has ever waited for a round. Most reads never do. */
  isQueued = false
  #mayLand = false
  protected readonly rounds: Rounds

  constructor(plan: RegisterPlan, rounds: Rounds) {
    super(plan.list, plan.times)
    this.plan = plan
    this.rounds = rounds
    this.phases = phasesOf(plan.keyspace, plan.list)
  }

  /** The change that the round applies. */
  abstract readonly attempt: Attempt

  /** The round has succeeded, with this result for the operation. */
  abstract conclude(verdict: Verdict, round: Round, turn: Turn): void

  /** This round serves it from now on. If the round has time enough, races that were lost before do not explain a timeout. */
  joined(round: Round, { monoMs }: Now): void {
    this.proposal = round
    if (this.deadlineMs - monoMs >= ROUND_MS_MAX) this.isPreempted = false
  }

  override enqueue(now: Now, step: Step): void {
    this.rounds.enqueue(this, now, step)
  }

  override leave(): boolean {
    return this.rounds.left(this)
  }

  override ended(result: unknown, now: Now, step: Step): void {
    if (this.rounds.left(this)) super.ended(result, now, step)
  }

  override get keyspaceName(): string {
    return this.plan.keyspace.name
  }

  override get keyspaceFingerprint(): number {
    return this.plan.keyspace.fingerprint
  }

  override get quorum(): Quorum {
    return this.proposal?.quorum ?? this.phases.phase1
  }

  override outcome(): Outcome {
    return this.#mayLand || this.attempt.isRetry ? 'unknown' : 'none'
  }

  /**
   * A round applied the operation to a state that it is about to propose. From now on the operation can take effect:
   * even if this round fails, another proposer may find the state and propose it again.
   */
  proposed(verdict: Verdict, _as: ProposedAs | undefined): void {
    this.#mayLand ||= verdict.kind === 'applied' || verdict.kind === 'repeated' || verdict.kind === 'forgotten'
  }

  override error(failure: Failure, names: Names): QuorateError {
    this.#copyProgress()
    const lostRace = failure.code === 'QUORATE_TIMEOUT' && this.isPreempted
    return super.error(lostRace ? PREEMPTED : failure, names)
  }

  override outOfReach(why: string, turn: Turn): void {
    this.#copyProgress()
    super.outOfReach(why, turn)
  }

  /** Copies the round's progress, for the details of an error. */
  #copyProgress(): void {
    if (this.proposal === undefined) return
    const { asked, answered, failed, refusals } = this.proposal
    Object.assign(this, { asked, answered, failed, refusals })
  }
}

/** The reason for a timeout while the key's queue has no round. */
export const WAITING = 'earlier operations on the same key did not finish'

export const PREEMPTED: Failure = {
  code: 'QUORATE_PREEMPTED',
  why: 'other processes kept changing the same key until the call timed out',
}
