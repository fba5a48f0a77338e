/**
 * One Paxos round for one register: CASPaxos (Rystsov, 2018) with flexible quorums (Howard, Malkhi, Spiegelman, 2016).
 *
 * 1. A phase-1 quorum promises the round's ballot. Each acceptor returns the last state that it accepted.
 * 2. The operations that wait for the key are applied, one after the other, to the newest of these states.
 * 3. A phase-2 quorum accepts the new state. It is chosen, and all operations of the round end.
 *
 * A preempted round is over. The next one has a higher ballot and looks up every operation again.
 *
 * The leader of a keyspace runs both phases only for its first round of a key. After that no other proposer can use a
 * lower ballot, so the leader knows the state and omits phase 1.
 */
import { compareBallots, higherBallot, isSameBallot, NO_BALLOT, type Ballot } from '../base/ballot.ts'
import { decide, isRefusedForGood, type Attempt, type ProposedAs, type Verdict } from '../model/paxos/change.ts'
import {
  keptFrom,
  mergeErased,
  newestOf,
  proposedBy,
  UNWRITTEN,
  withoutExpired,
  withoutKept,
} from '../model/paxos/register-state.ts'
import { NO_BIRTHS, type Births } from '../model/membership/recovery-epochs.ts'
import type { Outcome } from '../base/errors.ts'
import { firstPositions, type ListQuorum } from '../model/quorum/quorum.ts'
import { FEATURES } from '../protocol/features.ts'
import type { Amend } from '../protocol/message.ts'
import type { RegisterState } from '../model/records/record.ts'
import type { RefusalCode } from '../protocol/refusal.ts'
import type { Now, Step } from '../protocol/step.ts'
import type { View } from '../peers/peers.ts'
import { Operation, type OperationAnswer } from '../requests/operation.ts'
import { NOBODY, Receipt } from '../requests/receipt.ts'
import type { Turn } from '../requests/turn.ts'
import { missingReplicas, phasesOf, type Phases, type RegisterPlan } from './register-operation.ts'
import { ACCEPT_RETRY_MS, PREEMPTED_MS_MIN, PREPARE_HEDGE_MS } from './retry.ts'
import { isSameList } from '../model/membership/placement.ts'

/** An operation that a round can serve. */
export interface Proposable {
  readonly attempt: Attempt
  /** The operation was applied to a state that is about to be proposed with this ballot. */
  proposed(verdict: Verdict, as: ProposedAs): void
}

/** What a leader's round has beside others. */
interface LedPlan {
  /** The chosen state, or `undefined` if the leader has not read the key in its term. */
  readonly known: RegisterState | undefined
  /** The ballot with which it was chosen, if the registers hold it so. */
  readonly accepted: Ballot | undefined
  /**
   * Adds what transactions have changed and the register may lack. If there is anything, the round writes the state even if
   * it changes nothing.
   */
  readonly rebuild?: ((found: RegisterState, accepted: Ballot) => RegisterState) | undefined
}

export interface ProposalPlan extends RegisterPlan {
  /** Used for this round only. */
  readonly ballot: Ballot
  /** The operations to apply. Called when the state is known. */
  readonly waiting: () => readonly Proposable[]
  readonly led?: LedPlan | undefined
  readonly runner: RoundRunner
}

/** Runs rounds: the proposer of this process, or the leader of the keyspace. */
export interface RoundRunner {
  ended(round: Proposal, end: ProposalEnd, now: Now, step: Step): void
}

/** The result of an operation if the round succeeds. */
export interface Decided {
  /** One of the waiting operations. */
  readonly operation: Proposable
  readonly verdict: Verdict
}

/**
 * - `won`: the new state is chosen.
 * - `preempted`: an acceptor has promised a higher ballot.
 * - `outdated`: an acceptor knows a newer recovery epoch than the round.
 * - `unreachable`: the reachable acceptors hold no quorum.
 */
export interface ProposalEnd {
  readonly kind: 'proposal'
  readonly end: 'won' | 'preempted' | 'outdated' | 'unreachable'
}

/** The last proposal that an acceptor accepted, as it returns it with its promise. */
export interface Promised {
  readonly accepted: Ballot
  readonly state: RegisterState
}

export class Proposal extends Operation {
  readonly kind = 'proposal'
  readonly plan: ProposalPlan
  readonly ballot: Ballot
  /** The proposed state, from phase 2 on. */
  state: RegisterState = UNWRITTEN
  /** The operations that this round serves, from phase 2 on. */
  decided: readonly Decided[] = []
  /** The state that it found, and each that an operation made of it. */
  passed: readonly RegisterState[] = []
  /** The highest ballot that preempted this round. */
  preemptedBy: Ballot = NO_BALLOT
  /** The recovery epochs that were known when the round began. Answers count only under these. */
  #births: Births = NO_BIRTHS
  readonly #phases: Phases
  #isAccepting = false
  #found: Promised = { accepted: NO_BALLOT, state: UNWRITTEN }
  /** What the proposed state adds to the one that most acceptors hold. */
  #addition: Pick<Amend, 'after' | 'keeps' | 'state'> | undefined
  /** Positions of acceptors that hold another one, and get the whole state. */
  #others = 0
  /** Positions of acceptors that refuse this ballot. */
  #preemptors = 0

  constructor(plan: ProposalPlan) {
    super(plan.list, plan.times)
    this.plan = plan
    this.ballot = plan.ballot
    this.#phases = phasesOf(plan.keyspace, plan.list)
  }

  override get keyspaceName(): string {
    return this.plan.keyspace.name
  }

  override get keyspaceFingerprint(): number {
    return this.plan.keyspace.fingerprint
  }

  override get quorum(): ListQuorum {
    return this.#isAccepting ? this.#phases.phase2 : this.#phases.phase1
  }

  /** The outcome of the round. Each operation derives its own. */
  override outcome(): Outcome {
    return this.#isAccepting ? 'unknown' : 'none'
  }

  override get hedgeMsMin(): number {
    return this.#isAccepting ? ACCEPT_RETRY_MS : PREPARE_HEDGE_MS
  }

  override waitingFor(): string {
    return this.#isAccepting ? 'too few replicas stored the change' : 'too few replicas answered'
  }

  override begin(turn: Turn): void {
    this.#births = turn.view.births
    const known = this.plan.led?.known
    if (known === undefined) this.#advance(turn)
    else {
      this.#found = { accepted: this.plan.led?.accepted ?? NO_BALLOT, state: known }
      this.#decide(known, turn)
    }
  }

  override receive(position: number, answer: OperationAnswer, turn: Turn): void {
    if (answer.kind === 'promised') turn.observe(newestOf(answer.state))
    if (answer.round !== this.round) return
    if (answer.kind === 'promised') this.#promised(position, answer, turn)
    else if (answer.kind === 'accepted') this.#accepted(position, turn)
    else if (answer.kind === 'preempted') this.#preempted(position, answer.promised, turn)
    else if (answer.kind === 'outdated') this.#outdated(position, answer.births, turn)
  }

  override ended(result: unknown, now: Now, step: Step): void {
    this.plan.runner.ended(this, result as ProposalEnd, now, step)
  }

  override resultOfException(): ProposalEnd {
    return { kind: 'proposal', end: 'unreachable' }
  }

  /** Whether phase 2 has begun. From then on the state can be chosen, however this round ends. */
  get isAccepting(): boolean {
    return this.#isAccepting
  }

  /** The next round asks the present replicas. Those of a keyspace with a leader mostly stay. */
  override displaced(turn: Turn): void {
    const { led, keyspace, key } = this.plan
    if (led === undefined || !isSameList(keyspace.listOf(key), this.list)) this.#end('outdated', turn)
  }

  #promised(position: number, { accepted, state }: Promised, turn: Turn): void {
    if (this.#isAccepting) return
    this.answered |= 1 << position
    this.failed &= ~(1 << position)
    const order = compareBallots(accepted, this.#found.accepted)
    if (order > 0) this.#found = { accepted, state }
    else if (order === 0 && isSameBallot(accepted, NO_BALLOT)) {
      this.#found = { accepted, state: mergeErased(this.#found.state, state) }
    }
    this.#advance(turn)
  }

  #accepted(position: number, turn: Turn): void {
    if (!this.#isAccepting) return
    this.answered |= 1 << position
    this.failed &= ~(1 << position)
    this.#advance(turn)
  }

  #preempted(position: number, by: Ballot, turn: Turn): void {
    const { nowMs } = turn.view
    this.#preemptors |= 1 << position
    this.preemptedBy = higherBallot(this.preemptedBy, by)
    const tookMs = Math.max(PREEMPTED_MS_MIN, nowMs - this.startedAtMs)
    turn.hedgeAt(Math.min(this.hedgeAtMs, nowMs + tookMs))
    this.lost(position, turn)
  }

  /**
   * An acceptor refuses because it knows a recovery epoch that this round does not use. If the coordinator has learned
   * it by now, the next round can succeed.
   */
  #outdated(position: number, births: Births, turn: Turn): void {
    turn.learn(births)
    if (turn.view.births !== this.#births) this.#preemptors |= 1 << position
    this.lost(position, turn)
  }

  override lost(position: number, turn: Turn): void {
    this.failed |= 1 << position
    this.#advance(turn)
  }

  override refused(position: number, code: RefusalCode, turn: Turn): void {
    if (code !== 'other-state') return super.refused(position, code, turn)
    this.#others |= 1 << position
    this.#send(1 << position, turn)
  }

  override again(position: number, turn: Turn): void {
    this.#send(1 << position, turn)
  }

  /**
   * Asks all acceptors that can still agree, and repeats requests without an answer, which is idempotent. A preempted
   * round ends instead: it may need an acceptor that has stopped for good.
   */
  override hedge(turn: Turn): void {
    if (this.#preemptors !== 0) this.#giveUp(turn)
    else this.#ask(turn.view.usable & ~this.answered, turn)
  }

  /** The receipt of an operation that this round served. */
  receipt(operation: { readonly startedAtMs: number }, view: View): Receipt {
    return new Receipt({
      list: this.list,
      names: view.names,
      level: 'linearizable',
      quorum: this.#phases.phase2,
      strict: true,
      sloppy: false,
      standIns: NOBODY,
      asked: this.asked,
      current: this.answered,
      counted: this.answered,
      stale: 0,
      repaired: 0,
      tookMs: this.tookMs,
      ms: view.nowMs - operation.startedAtMs,
      settled: true,
    })
  }

  /**
   * Goes on to the next phase if a quorum has answered, ends the round if none can, and asks more acceptors otherwise.
   */
  #advance(turn: Turn): void {
    if (this.quorum.met(this.answered)) {
      if (this.#isAccepting) this.#end('won', turn)
      else this.#decide(this.#rebuilt(this.#found), turn)
      return
    }
    const more = missingReplicas(this, turn.view)
    if (more === undefined) this.#giveUp(turn)
    else if (more !== 0) this.#ask(more, turn)
  }

  #giveUp(turn: Turn): void {
    if (this.#preemptors === 0) this.#end('unreachable', turn)
    else this.#end(isSameBallot(this.preemptedBy, NO_BALLOT) ? 'outdated' : 'preempted', turn)
  }

  #ask(positions: number, turn: Turn): void {
    this.asked |= positions
    this.failed &= ~positions
    this.#send(positions, turn)
  }

  /** Sends the request of the current phase. */
  #send(positions: number, turn: Turn): void {
    const { id, round, ballot, state, keyspaceFingerprint: keyspace } = this
    const { key } = this.plan
    const births = this.#births
    if (!this.#isAccepting) return turn.send(positions, { kind: 'prepare', id, round, keyspace, key, births, ballot })
    const addition = this.#addition
    const whole = addition === undefined ? positions : positions & this.#others
    if (whole !== 0) turn.send(whole, { kind: 'accept', id, round, keyspace, key, births, ballot, state })
    if (addition !== undefined && whole !== positions) {
      const { after, keeps, state: added } = addition
      const amend: Amend = { kind: 'amend', id, round, keyspace, key, births, ballot, after, keeps, state: added }
      turn.send(positions & ~whole, amend)
    }
  }

  /** Most acceptors hold what was found. Within the process the whole state costs nothing. */
  #findAddition({ view, lacking }: Turn): void {
    const { accepted, state: before } = this.#found
    if (!(view.features & FEATURES.amends) || isSameBallot(accepted, NO_BALLOT)) return
    const keeps = keptFrom(before, this.state)
    if (keeps === undefined) return
    this.#addition = { after: accepted, keeps, state: withoutKept(this.state, keeps) }
    this.#others = view.local < 0 ? lacking : lacking | (1 << view.local)
  }

  #rebuilt({ state, accepted }: Promised): RegisterState {
    return this.plan.led?.rebuild?.(state, accepted) ?? state
  }

  #decide(found: RegisterState, turn: Turn): void {
    const { led } = this.plan
    let state = withoutExpired(found, turn.wallMs)
    const passed = [state]
    this.passed = passed
    let refused: Map<number, Verdict> | undefined
    this.decided = this.plan.waiting().map((operation) => {
      const { attempt } = operation
      // Where a leader is awaited, several attempts of one operation come together. If one has failed for good, so have all.
      const known = attempt.change.kind === 'set' ? refused?.get(attempt.op) : undefined
      if (known !== undefined) return { operation, verdict: known }
      const decision = decide(state, attempt, passed)
      if (isRefusedForGood(attempt, decision.verdict)) (refused ??= new Map()).set(attempt.op, decision.verdict)
      if (decision.state !== state) passed.push(decision.state)
      state = decision.state
      operation.proposed(decision.verdict, { ballot: this.ballot, revision: state.revision })
      return { operation, verdict: decision.verdict }
    })
    // Only the leader proposes in its term, so it does not need to look up its own proposals later.
    this.state = led === undefined ? proposedBy(state, this.ballot) : state
    // An unchanged state is proposed as well, even if a quorum has accepted it. Promises alone prevent older proposals
    // from being chosen, but a later round could still find one that an acceptor accepted late.
    if (this.decided.length === 0 || (state === led?.known && led.rebuild === undefined)) {
      this.#end('won', turn)
      return
    }
    this.#isAccepting = true
    this.#findAddition(turn)
    // If phase 1 was omitted, these are the first requests, and their answers measure the round-trip time.
    if (led?.known === undefined) this.round = 1
    this.asked = this.answered = this.failed = this.#preemptors = 0
    this.#ask(turn.view.usable & firstPositions(this.list.replicas.length), turn)
    if (this.asked !== 0) turn.restartHedgeTimer()
  }

  #end(end: ProposalEnd['end'], turn: Turn): void {
    turn.end({ kind: 'proposal', end } satisfies ProposalEnd)
  }
}
