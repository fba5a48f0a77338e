/**
 * An operation that changes a register, or resolves an operation in doubt. It sends nothing itself, but waits for a
 * round of its key.
 */
import { QuorateError, type ErrorDetail } from '../base/errors.ts'
import { errorFrom } from '../base/shape.ts'
import type { Attempt, RegisterChange, ProposedAs, Verdict, Visible } from '../model/paxos/change.ts'
import { ComputedValues, type Stored } from '../model/paxos/computed-values.ts'
import { withRound } from '../model/paxos/register-state.ts'
import type { Call } from '../requests/coordinator-calls.ts'
import { operationName } from '../requests/operation-name.ts'
import type { Names, View } from '../peers/peers.ts'
import type { Failure, OperationAnswer } from '../requests/operation.ts'
import type { Turn } from '../requests/turn.ts'
import { RegisterOperation, WAITING, type RegisterPlan, type Round, type Rounds } from './register-operation.ts'
import type { Receipt } from '../requests/receipt.ts'

export interface RegisterResult {
  readonly kind: 'register'
  /** `null` if the key has no value. `undefined` after a retry of which only the revision is known. */
  readonly value: Uint8Array | null | undefined
  readonly revision: number
  /** When the value expires, in Unix milliseconds. */
  readonly expires?: number | undefined
  readonly receipt: Receipt
  /** True if a restore has left the register as it was. */
  readonly isKept?: boolean
}

/**
 * The final outcome of an operation that was in doubt.
 *
 * - `landed`: it was applied, with this revision.
 * - `cannot-land`: it was not applied and never will be.
 * - `superseded`: so many changes followed that it is unknown whether it was applied. It will not be applied any more.
 */
export interface SettleResult {
  readonly kind: 'settled'
  readonly outcome: 'landed' | 'superseded' | 'cannot-land'
  readonly revision: number | undefined
}

export interface RegisterWritePlan extends RegisterPlan {
  readonly change: RegisterChange
  /** The other keys of a transaction. Only with a leader. */
  readonly others?: readonly string[] | undefined
  readonly op: number
  readonly at: number
  /** The fencing token, if any. */
  readonly token?: number | undefined
  /** Whether an earlier call may have proposed the operation. */
  readonly isRetry: boolean
  readonly computed?: ComputedValues | undefined
}

export class RegisterWrite extends RegisterOperation {
  readonly kind: 'get' | 'put' | 'delete' | 'update' | 'settle' | 'restore'
  readonly #attempt: Omit<Attempt, 'proposed'>
  #proposed: Attempt['proposed']
  /** Whether a round could not tell if the operation was applied. */
  #isForgotten = false
  #value: Stored | null = 'foreign'
  /** Only for an update. */
  protected readonly computed: ComputedValues | undefined

  constructor(plan: RegisterWritePlan, rounds: Rounds) {
    super(plan, rounds)
    this.#attempt = plan
    this.kind = kindOf(plan.change)
    this.computed = plan.change.kind === 'update' ? (plan.computed ?? new ComputedValues(plan.isRetry)) : undefined
  }

  override get renewal(): Call | undefined {
    const call = super.renewal
    return call?.kind === 'change' ? { ...call, computed: this.computed } : call
  }

  /** Whether an earlier attempt went to a leader, and has no answer. */
  protected get isUnanswered(): boolean {
    return false
  }

  override get attempt(): Attempt {
    const { change, op, at, isRetry, token } = this.#attempt
    return { change, op, at, isRetry: isRetry || this.#isForgotten, token, proposed: this.#proposed }
  }

  override get hedgeMsMin(): number {
    return Infinity
  }

  override waitingFor(names: Names): string {
    return this.proposal?.waitingFor(names) ?? WAITING
  }

  override begin(turn: Turn): void {
    if (this.couldBegin(turn.view)) turn.queue()
    else this.unavailable(turn)
  }

  override couldBegin({ usable }: View): boolean {
    return this.phases.both.met(usable)
  }

  /** The round asks the replicas, and gets their answers. */
  override receive(_position: number, _answer: OperationAnswer, _turn: Turn): void {}
  override lost(_position: number, _turn: Turn): void {}
  override again(_position: number, _turn: Turn): void {}
  override hedge(_turn: Turn): void {}
  override displaced(_turn: Turn): void {}

  override proposed(verdict: Verdict, as: ProposedAs | undefined): void {
    super.proposed(verdict, as)
    if (verdict.kind === 'applied') this.#value = verdict.now.value
    else if (verdict.kind === 'repeated' && this.computed)
      this.#value = this.computed.stored(verdict.revision, { builtOn: as?.builtOn, isUnanswered: this.isUnanswered })
    if (as === undefined) return
    if (verdict.kind === 'forgotten') this.#isForgotten = true
    if (verdict.kind !== 'applied' && verdict.kind !== 'repeated') return
    const { revision } = verdict.kind === 'applied' ? verdict.now : verdict
    this.#proposed = withRound(as.ballot, verdict.kind === 'applied' ? as.revision : revision, this.#proposed)
    if (this.#value !== null) this.computed?.add({ from: revision - 1, counter: as.ballot.counter, value: this.#value })
  }

  override conclude(verdict: Verdict, round: Round, turn: Turn): void {
    if (this.#attempt.change.kind === 'cancel') return turn.end(settled(verdict))
    const { view } = turn
    switch (verdict.kind) {
      case 'applied':
        return turn.end(this.#result(verdict.now, round, view))
      case 'read': {
        const result = this.#result(verdict.now, round, view)
        return turn.end(this.kind === 'restore' ? { ...result, isKept: true } : result)
      }
      case 'repeated': {
        if (this.#value === 'ambiguous') return this.fail(VALUE_UNKNOWN, turn)
        const { change } = this.#attempt
        const isDelete = change.kind === 'set' && change.value === null
        const now = {
          value: this.#value === 'foreign' ? undefined : this.#value,
          revision: isDelete ? 0 : verdict.revision,
        }
        return turn.end(this.#result(now, round, view))
      }
      case 'condition-failed':
        return turn.end(this.#conditionFailed(verdict.now))
      case 'threw':
        return turn.end(errorFrom(verdict.error))
      case 'cancelled': {
        const message = `${this.#label}: this operation has failed before, or settle() cancelled it; nothing was changed`
        return turn.end(new QuorateError('QUORATE_FENCED', message, this.identity()))
      }
      case 'stale-token':
        return turn.end(this.#staleToken(verdict.highest))
      case 'too-large': {
        const why = `the values of all keys take ${verdict.sizeBytes} bytes, more than valueBytesMax; nothing was changed`
        return this.fail({ code: 'QUORATE_LIMIT', why }, turn)
      }
      case 'forgotten':
        return this.fail(OUTCOME_UNKNOWN, turn)
    }
  }

  protected override identity(): Pick<ErrorDetail, 'operation' | 'leader'> {
    const { op, at } = this.#attempt
    return {
      operation: operationName({ op, at, coordinatingIncarnation: 0, drops: this.plan.keyspace.definition.drops }),
    }
  }

  get #label(): string {
    return `${this.kind} in ${this.keyspaceName}`
  }

  #result(now: Omit<Visible, 'value'> & Pick<RegisterResult, 'value'>, round: Round, view: View): RegisterResult {
    const { value, revision, expires } = now
    return { kind: 'register', value, revision, expires, receipt: round.receipt(this, view) }
  }

  #staleToken(highest: number): QuorateError {
    const { token = 0 } = this.#attempt
    const isAhead = token > highest
    const relation = isAhead ? 'too far above' : 'lower than'
    const why = `fencing token ${token} is ${relation} ${highest}, the highest that has changed the key`
    const code = isAhead ? 'QUORATE_LIMIT' : 'QUORATE_FENCED'
    return new QuorateError(code, `${this.#label}: ${why}; nothing was changed`, this.identity())
  }

  #conditionFailed(current: Visible): QuorateError {
    const { change } = this.#attempt
    const ifRevision = change.kind === 'set' ? change.ifRevision : undefined
    const expected = ifRevision === 0 ? 'no value' : `revision ${ifRevision}`
    const found = current.revision === 0 ? 'the key does not exist' : `the key has revision ${current.revision}`
    const message = `${this.#label}: ${found}, expected ${expected}; nothing was changed`
    return new QuorateError('QUORATE_CONDITION_FAILED', message, { current, ...this.identity() })
  }
}

const OUTCOME_UNKNOWN: Failure = {
  code: 'QUORATE_UNAVAILABLE',
  why: 'so many changes followed the first attempt that its outcome is unknown; a repetition could apply it twice',
  isFinal: true,
}

const VALUE_UNKNOWN: Failure = {
  code: 'QUORATE_UNAVAILABLE',
  why: 'one of its attempts was applied, but it is unknown with which result of the function; read the key',
}

function kindOf(change: RegisterChange): RegisterWrite['kind'] {
  if (change.kind === 'cancel') return 'settle'
  if (change.kind === 'read') return change.isFresh === true ? 'settle' : 'get'
  if (change.kind === 'restore') return 'restore'
  if (change.kind === 'set') return change.value === null ? 'delete' : 'put'
  return change.deletes === true ? 'delete' : 'update'
}

function settled(verdict: Verdict): SettleResult {
  if (verdict.kind === 'repeated') return { kind: 'settled', outcome: 'landed', revision: verdict.revision }
  const outcome = verdict.kind === 'forgotten' ? 'superseded' : 'cannot-land'
  return { kind: 'settled', outcome, revision: undefined }
}
