/**
 * A call on a keyspace with a leader, in the process that made it.
 *
 * It waits for a leader, is sent to it, or is served here if this process leads. Without an answer it is sent again
 * with the same identity, to the successor if there is one, and is applied at most once. An attempt without an answer
 * can still take effect. If the leader answers that it did not apply an attempt, that attempt never takes effect.
 *
 * | `stage`   | the call                        | leaves the stage                                                  |
 * | --------- | ------------------------------- | ----------------------------------------------------------------- |
 * | `waiting` | knows no leader that it reaches | when leaders.ts finds one, by `submit` or as a round of its own   |
 * | `sent`    | waits for the leader's answer   | with that answer, or is queued again if the link or the term ends |
 * | `local`   | is served by this process       | with its round, or by `awaitLeader` if this process stops leading |
 *
 * An update takes several requests, and update-attempt.ts has their state.
 */
import type { ErrorDetail, Outcome, QuorateError } from '../base/errors.ts'
import {
  type Attempt,
  type RegisterChange,
  type OperationHistory,
  type ProposedAs,
  type Verdict,
  type Visible,
} from '../model/paxos/change.ts'
import { invariant, Violation } from '../base/invariant.ts'
import type { Leader } from '../model/leases/group.ts'
import type { Now, Step } from '../protocol/step.ts'
import type { RefusalCode } from '../protocol/refusal.ts'
import type { SubmitResult, LeaderVerdict, LeaderOperation } from '../protocol/submit-message.ts'
import { operationName } from '../requests/operation-name.ts'
import type { Names } from '../peers/peers.ts'
import type { Failure, OperationAnswer } from '../requests/operation.ts'
import type { Turn } from '../requests/turn.ts'
import type { Round, Rounds } from '../registers/register-operation.ts'
import { RegisterWrite, type RegisterWritePlan } from '../registers/register-write.ts'
import { LEADER_POLL_MS, LEADER_RETRY_MS, UPDATE_WAIT_MS_MAX } from '../registers/retry.ts'
import { LeaderRound } from './leader-round.ts'
import type { OwnChanges } from './own-changes.ts'
import { UpdateAttempt } from './update-attempt.ts'
import type { UpdateChains } from './update-chains.ts'
import { VALUE_BYTES } from '../protocol/lanes.ts'

const ROUNDS = 256
/** In units of hybrid time. */
const STAMPS_PER_MS = 4_096

/**
 * A read that first asks whether the operation was applied already. No key has this revision, so the leader answers `repeated`,
 * or `condition-failed` with the current value. An update sends it while an attempt is in doubt, since its function must not see
 * its own effect. It also replaces a predicted `set` (update-attempt.ts) that may not be sent.
 */
const PROBE = { kind: 'set', value: null, ifRevision: Number.MAX_SAFE_INTEGER, isUpdate: true } as const

/** Finds the leader, and sends it the operations that are enqueued. */
export interface LeaderSearch extends Rounds {
  /** @internal */
  readonly chains: UpdateChains
  /** @internal */
  readonly changes: OwnChanges<ForwardedOperation>
  /** The process to which the operation was sent has answered. */
  answered(operation: ForwardedOperation, result: SubmitResult): void
}

export class ForwardedOperation extends RegisterWrite {
  /** `waiting`: for a leader. `sent`: to a leader in another process. `local`: served by this process. */
  stage: 'waiting' | 'sent' | 'local' = 'waiting'
  /** The term of the leader that it was sent to last. */
  sentIn = 0
  /** The number of the request that waits for the leader's answer; 0 if none does. */
  serial = 0
  /** It is not sent again before this time. */
  notBeforeMs = 0
  /** The last known leader. */
  leader: Leader | undefined = undefined
  /** Whether this process reaches enough replicas for a leader to be elected. */
  reaches = true
  /** Its neighbours in `OwnChanges`. */
  earlier: ForwardedOperation | undefined = undefined
  later: ForwardedOperation | undefined = undefined
  declare readonly plan: RegisterWritePlan
  readonly #leaders: LeaderSearch
  readonly #isRead: boolean
  /**
   * The identity by which the leader recognises a repetition. Its time `at` moves forward only while no attempt is in doubt, so
   * all attempts that can take effect have the same one.
   */
  readonly #attempt: { -readonly [Field in keyof Attempt]: Attempt[Field] }
  readonly #change: RegisterChange
  readonly #firstAt: number
  readonly #wasRetry: boolean
  /** The positions of the voter that it was sent to, and of the leader. */
  #position = -1
  #leaderPosition = -1
  /**
   * Attempts that can still take effect. `submit` adds one, and only the leader's word takes it back. While there is any, requests
   * carry `isRetry`, and a failure has the outcome `unknown`.
   */
  #unanswered = 0
  /** Whether the last request is one of them. Updates also send reads. */
  #isAttempt = false
  /** Whether this process, as the leader, has proposed the change in a round that has not ended. */
  #mayLandHere = false
  /** Only for an update. */
  readonly #update: UpdateAttempt | undefined

  constructor(plan: RegisterWritePlan, leaders: LeaderSearch) {
    super(plan, leaders)
    this.#leaders = leaders
    const { change, op, at, isRetry, token } = plan
    this.#change = change
    this.#firstAt = at
    this.#wasRetry = isRetry
    this.#attempt = { change, op, at, isRetry, token, proposed: undefined }
    this.#isRead = change.kind === 'read'
    this.#update = change.kind === 'update' ? new UpdateAttempt(change, plan, leaders.chains) : undefined
  }

  get key(): string {
    return this.plan.key
  }

  override get attempt(): Attempt & { history?: OperationHistory | undefined } {
    return this.#attempt
  }

  /** True if the last request went through another voter. */
  get isRelayed(): boolean {
    return this.#position !== this.#leaderPosition
  }

  get isRetry(): boolean {
    return this.#attempt.isRetry
  }

  set isRetry(isRetry: boolean) {
    this.#attempt.isRetry = isRetry
  }

  override get hedgeMsMin(): number {
    return LEADER_RETRY_MS
  }

  override outcome(): Outcome {
    if (this.#isRead) return 'none'
    return this.#unanswered > 0 || this.#mayLandHere || this.#wasRetry ? 'unknown' : 'none'
  }

  protected override get isUnanswered(): boolean {
    const current = this.stage === 'sent' && this.#isAttempt ? 1 : 0
    return this.#unanswered > current || this.#mayLandHere
  }

  override waitingFor(names: Names): string {
    if (this.stage === 'waiting') return 'no leader was found'
    return this.stage === 'sent' ? 'the leader did not respond' : super.waitingFor(names)
  }

  override begin(turn: Turn): void {
    if (!this.#isRead) this.#leaders.changes.add(this)
    turn.queue()
  }

  override ended(result: unknown, now: Now, step: Step): void {
    super.ended(result, now, step)
    for (const update of this.#leaders.changes.waitingFor(this)) update.enqueue(now, step)
  }

  override receive(_position: number, answer: OperationAnswer, turn: Turn): void {
    if (answer.kind !== 'submitted' || answer.round !== this.round || this.stage !== 'sent') return
    const { result } = answer
    this.#leaders.answered(this, result)
    this.#update?.leaveChain({ hasLost: result.kind !== 'verdict' || result.verdict.kind !== 'applied' })
    switch (result.kind) {
      case 'verdict':
        return this.#receiveResult(result.verdict, result.by, turn)
      case 'not-leader':
        if (!result.mayLand) this.#notApplied()
        this.notBeforeMs = result.isOver && !this.isRelayed ? 0 : turn.view.nowMs + LEADER_POLL_MS
        return turn.queue()
      case 'unavailable':
        if (!result.mayLand) this.#notApplied()
        return this.fail(UNAVAILABLE, turn)
      case 'overloaded':
        this.#notApplied()
        return this.fail(OVERLOADED, turn)
    }
  }

  /** The replicas answer the leader, not this process. */
  protected override get countsAnswers(): boolean {
    return false
  }

  /** Another leader would refuse as well if this process lacks a right. */
  override refused(position: number, code: RefusalCode, turn: Turn): void {
    if (code !== 'forbidden') return super.refused(position, code, turn)
    this.#notApplied()
    this.fail(UNAVAILABLE, turn)
  }

  /** The link to the leader is gone. */
  override lost(position: number, turn: Turn): void {
    if (this.stage === 'sent' && position === this.#position) turn.queue()
  }

  override again(position: number, turn: Turn): void {
    this.lost(position, turn)
  }

  /** Only the leader's rounds count replicas. */
  override displaced(): void {}

  /** Takes the current list of voters. Returns whether the call was sent to one that has left, and will get no answer. */
  refreshVoters(): boolean {
    const before = this.list.replicas[this.#position]
    this.list = this.plan.keyspace.listOf(this.key)
    return this.stage === 'sent' && this.list.replicas[this.#position] !== before
  }

  override hedge(turn: Turn): void {
    if (this.stage === 'sent' && !this.#mayBeAnswered(turn)) turn.queue()
    if (this.stage !== 'waiting') return
    // No voter campaigns for a keyspace that the replicas have forgotten, or that was dropped.
    const { definition, name } = this.plan.keyspace
    turn.send(turn.view.usable, { kind: 'open', id: 0, round: 0, name, definition, confirmed: true })
  }

  /**
   * The leader passes a large value on over links that this process cannot see, so that gets most of the timeout. So does the attempt
   * of an update, which may wait for the turns of others (key-turns.ts), and as a retry could be chained no more.
   */
  #mayBeAnswered(turn: Turn): boolean {
    const change = this.#change
    const isOfUpdate = change.kind === 'update' || (change.kind === 'set' && change.isUpdate === true)
    const mayWait =
      isOfUpdate && !this.isRelayed && turn.monoMs < (this.sentAtMs[this.#position] ?? 0) + UPDATE_WAIT_MS_MAX
    const isSlow = this.#isAttempt && (mayWait || (this.#value?.length ?? 0) >= VALUE_BYTES)
    const hasTime = isSlow && turn.monoMs < this.deadlineMs - this.timeoutMs / 4
    return (turn.view.usable & (1 << this.#position)) !== 0 && (hasTime || turn.isUnderWay(this.#position))
  }

  override get outlastsLostLinks(): boolean {
    return true
  }

  override proposed(verdict: Verdict, as: ProposedAs | undefined): void {
    super.proposed(verdict, as)
    this.#mayLandHere ||= verdict.kind === 'applied' || verdict.kind === 'repeated' || verdict.kind === 'forgotten'
  }

  /**
   * Sends the operation to the leader.
   *
   * @param to the index of the leader's replica
   * @param via the index of the voter that gets the request: the leader, or one that passes it on
   * @param serial a number that this process has not given to any other request
   */
  submit(
    { leader, to, via, serial }: { readonly leader: Leader } & Readonly<Record<'to' | 'via' | 'serial', number>>,
    step: Step,
  ): void {
    const { generation } = leader
    if (generation !== this.sentIn || via !== to) this.#update?.dropPrediction()
    this.stage = 'sent'
    this.round = (this.round + 1) % ROUNDS
    this.#position = this.list.replicas.indexOf(via)
    this.#leaderPosition = this.list.replicas.indexOf(to)
    this.asked |= 1 << this.#position
    this.sentIn = generation
    this.serial = serial
    const { others } = this.plan
    const asked = this.#nextRequest()
    const operation = others === undefined ? asked : { others, ...asked }
    this.#isAttempt = asked.kind !== 'read' && asked !== PROBE
    if (this.#isAttempt) this.#unanswered++
    const { id, round, key, keyspaceFingerprint: keyspace } = this
    const { op, at, isRetry, token = 0 } = this.#attempt
    step.send(via, { kind: 'submit', id, round, keyspace, key, generation, serial, op, at, isRetry, token, operation })
  }

  /** The call has ended. Without an answer, its last attempt counts as lost. */
  leaveChain(): void {
    this.#update?.leaveChain({ hasLost: true })
  }

  /** The leader did not apply the last request, and never will. Earlier attempts can still take effect. */
  #notApplied(): void {
    if (this.#isAttempt) this.#unanswered--
    invariant(this.#unanswered >= 0, 'each attempt is answered at most once')
    this.#isAttempt = false
    this.awaitLeader()
  }

  /** Waits for a leader. The last attempt has no answer. */
  awaitLeader(): void {
    if (this.#mayLandHere) this.#unanswered++
    this.#mayLandHere = false
    this.stage = 'waiting'
    this.isRetry = this.#wasRetry || this.#unanswered > 0
  }

  /** The leader's answer. It is final: no earlier attempt can take effect afterwards. */
  #receiveResult(reported: LeaderVerdict, by: number, turn: Turn): void {
    this.#mayLandHere = false
    const update = this.#update
    if (update !== undefined && (reported.kind === 'read' || reported.kind === 'condition-failed')) {
      if (reported.kind === 'condition-failed') this.#notApplied()
      this.#computeValue(update, reported.now, by, turn)
      return
    }
    const verdict: Verdict =
      reported.kind === 'applied'
        ? { kind: 'applied', now: { value: this.#value, revision: reported.now.revision } }
        : reported
    // These two say that an attempt took effect, or may have. If the call fails, it is in doubt.
    if (reported.kind !== 'forgotten' && reported.kind !== 'repeated') this.#unanswered = 0
    if (update !== undefined && reported.kind === 'repeated') super.proposed(reported, undefined)
    this.conclude(verdict, new LeaderRound(this, by, this.#leaderPosition), turn)
  }

  override conclude(verdict: Verdict, round: Round, turn: Turn): void {
    super.conclude(verdict.kind === 'cancelled' ? (this.#update?.thrown ?? verdict) : verdict, round, turn)
  }

  override error(failure: Failure, names: Names): QuorateError {
    const isLeaderless = failure.code === 'QUORATE_TIMEOUT' && this.stage === 'waiting'
    const code = this.reaches ? 'QUORATE_NOT_LEADER' : 'QUORATE_UNAVAILABLE'
    // The leader did answer, even though it could not serve the call.
    if (failure.code === 'QUORATE_UNAVAILABLE' && this.stage === 'sent') this.answered |= 1 << this.#position
    return super.error(isLeaderless ? { ...failure, code } : failure, names)
  }

  protected override identity(): Pick<ErrorDetail, 'operation' | 'leader'> {
    if (this.#isRead) return { leader: this.leader }
    const { op, at } = this.#attempt
    return {
      operation: operationName({ op, at, coordinatingIncarnation: 0, drops: this.plan.keyspace.definition.drops }),
      leader: this.leader,
    }
  }

  get #value(): Uint8Array | null {
    const change = this.#change
    return change.kind === 'set' || change.kind === 'restore' ? change.value : (this.#update?.value ?? null)
  }

  get #maySendPrediction(): boolean {
    return !this.isRetry && !this.isRelayed
  }

  /**
   * The update reads again when an earlier change of this process has ended, or when the hedge timer expires. It counts as `sent`
   * meanwhile, in a round that gets no answer, so that the same timer and the same loss of a link wake it.
   */
  #awaitEarlier(update: UpdateAttempt): void {
    this.stage = 'sent'
    this.round = (this.round + 1) % ROUNDS
    update.readAgain()
  }

  #nextRequest(): LeaderOperation {
    const change = this.#change
    switch (change.kind) {
      case 'read':
        return { kind: 'read', isFresh: change.isFresh === true }
      case 'cancel':
        return { kind: 'cancel' }
      case 'set': {
        const { value, ifRevision, expires, isUpdate = false, renews, ifContent } = change
        // Only a predicted value has `ifContent`.
        if (ifContent !== undefined && !this.#maySendPrediction) return PROBE
        this.#expect(value)
        return {
          kind: 'set',
          value,
          ifRevision,
          expires,
          isUpdate,
          ...(ifContent && { ifContent }),
          ...(renews && { renews }),
        }
      }
      case 'restore':
        this.#expect(change.value)
        return change
      case 'update':
        return this.#requestOf(this.#update as UpdateAttempt)
    }
  }

  #requestOf(update: UpdateAttempt): LeaderOperation {
    if (update.thrown !== undefined) return { kind: 'cancel' }
    const request = update.takeRequest()
    if (request === undefined) return this.isRetry ? PROBE : { kind: 'read', isFresh: false }
    this.#expect(this.#value)
    return request
  }

  /** Notes the value of the call's result, which the leader's answer leaves out. The override of `proposed` is only for local rounds. */
  #expect(value: Uint8Array | null): void {
    super.proposed({ kind: 'applied', now: { value, revision: 0 } }, undefined)
  }

  /** Computes the new value of an update from what the leader has returned. `by` are the replicas that have served that. */
  #computeValue(update: UpdateAttempt, read: Visible, by: number, turn: Turn): void {
    const isNew = this.#unanswered === 0 && !this.#wasRetry
    if (isNew && this.#leaders.changes.waitsInLine(this)) return this.#awaitEarlier(update)
    const wasPredicted = update.isPredicted
    try {
      const { from, value } = update.compute(read, { isNew, isRelayed: this.isRelayed })
      // `computed` keeps the values that an attempt in doubt may yet write. A key can return to revision 0, by a delete. The revision
      // of a transaction never recurs, so its earlier values are void.
      if (this.plan.others !== undefined) this.computed?.clear()
      else if (isNew && wasPredicted) this.computed?.dropLast()
      this.computed?.add({ from: from.revision, counter: undefined, value })
      // `at` moves forward, because under many changes an operation that began long ago would count as forgotten.
      if (isNew) this.#attempt.at = this.#firstAt + Math.floor((turn.view.nowMs - this.startedAtMs) * STAMPS_PER_MS)
      turn.restartHedgeTimer()
      turn.queue()
    } catch (error) {
      if (error instanceof Violation) throw error
      if (isNew && this.#leaders.changes.waits(this)) return this.#awaitEarlier(update)
      const thrown = update.threw(error)
      if (!update.mayCreate || this.#unanswered === 0)
        return this.conclude(thrown, new LeaderRound(this, by, this.#leaderPosition), turn)
      // An attempt without an answer could still create the key. A caller that has named the operation may use it again, so that
      // one is not cancelled.
      if (this.#wasRetry) return this.fail({ ...MAY_CREATE, cause: error }, turn)
      this.#attempt.change = { kind: 'cancel' }
      turn.queue()
    }
  }
}

export const UNAVAILABLE: Failure = { code: 'QUORATE_UNAVAILABLE', why: 'the leader reaches too few replicas' }
const MAY_CREATE: Failure = {
  code: 'QUORATE_UNAVAILABLE',
  why: 'the function has thrown, but its earlier result for the absent key has no answer, and may still be written; call settle()',
}
const OVERLOADED: Failure = { code: 'QUORATE_OVERLOADED', why: 'the leader has too many calls in flight' }
