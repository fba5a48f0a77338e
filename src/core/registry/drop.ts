/**
 * Dropping a keyspace, the coordinator's half.
 *
 * It first asks what is registered under the name: a majority knows the keyspace, and how many were dropped before. Then it
 * tells all members that this one is dropped as well. The call ends once all that can be reached have stored that, or a
 * majority if others take long. Nothing is told before a majority has answered, so a process that is cut off drops nothing.
 *
 * The number in `drop` names this keyspace, so a late or repeated message does nothing to one that was created since.
 */
import { QuorateError, type Outcome } from '../base/errors.ts'
import type { PreferenceList } from '../model/membership/placement.ts'
import { isIn, NO_MEMBERS, type MemberQuorum, type MemberSet } from '../model/membership/member-set.ts'
import { FEATURES } from '../protocol/features.ts'
import { isDrops } from '../model/options/keyspace-definition.ts'
import type { OperationAnswer } from '../requests/operation.ts'
import type { Turn } from '../requests/turn.ts'
import { WideOperation } from '../requests/wide-operation.ts'
import type { Call } from '../requests/coordinator-calls.ts'

/** How long a drop waits for all that can be reached. A replica that is only the slowest is not to be reported as away. */
const STRAGGLER_MS = 1_000

export interface DropResult {
  readonly kind: 'drop'
  /** Whether there was a keyspace. */
  readonly isDropped: boolean
  /** The indexes of members that have not stored it yet. */
  readonly waiting: readonly number[]
}

export interface DropPlan {
  readonly name: string
  /** What an earlier attempt has begun to tell. */
  readonly drops?: number | undefined
  /** All members as one preference list. */
  readonly list: PreferenceList
  /** Majorities of the voters among them. */
  readonly majority: MemberQuorum
  readonly times: { readonly nowMs: number; readonly timeoutMs: number }
}

export class DropKeyspace extends WideOperation {
  readonly kind = 'drop'
  readonly plan: DropPlan
  protected readonly needs: MemberQuorum
  /** How many keyspaces of the name are dropped, as far as the answers tell. */
  #drops: number
  /** Whether a replica has told of a keyspace that is not dropped there. */
  #isThere = false
  /** Whether replicas are told to drop it. Before that they are asked. */
  #isTold: boolean

  constructor(plan: DropPlan) {
    super(plan.list, plan.times)
    this.plan = plan
    this.needs = plan.majority
    this.#drops = plan.drops ?? 0
    this.#isTold = plan.drops !== undefined
  }

  override get keyspaceName(): string {
    return this.plan.name
  }

  override get keyspaceFingerprint(): number {
    return 0
  }

  override begin(turn: Turn): void {
    if (!this.couldBegin(turn.view)) return this.unavailable(turn)
    const older = this.lacking(FEATURES.drops, turn)
    if (older.length > 0) return turn.end(this.#tooOld(older))
    this.hedge(turn)
  }

  #tooOld(names: readonly string[]): QuorateError {
    const message = `drop of ${this.plan.name}: these replicas run a release without it, and nothing was sent: ${names.join(', ')}`
    return new QuorateError('QUORATE_UNAVAILABLE', `${message}. Upgrade them first.`, { retry: 'safe' })
  }

  override receive(position: number, answer: OperationAnswer, turn: Turn): void {
    if (answer.round !== this.round) return
    if (answer.kind === 'opened') this.#learn(answer.definition?.drops ?? 0, answer.definition !== undefined)
    else if (answer.kind === 'dropped') this.#learn(answer.drops, false)
    else return
    this.members.answered |= this.at(position)
    if (this.#isTold) return this.#endIfStored(turn, this.usableIn(turn.view))
    if (!this.needs.met(this.members.answered)) return
    if (!this.#isThere) return turn.end({ kind: 'drop', isDropped: false, waiting: [] } satisfies DropResult)
    if (!isDrops(this.#drops)) {
      return this.fail({ code: 'QUORATE_LIMIT', why: 'the name was dropped too often. Use another one' }, turn)
    }
    this.#isTold = true
    this.members.answered = NO_MEMBERS
    this.round++
    this.hedge(turn)
  }

  /** One that has not heard of the last drop has a keyspace that the others have dropped: it is told again. */
  #learn(drops: number, isThere: boolean): void {
    if (this.#isTold) return
    if (isThere) this.#isThere = true
    this.#drops = Math.max(this.#drops, isThere ? drops + 1 : drops)
  }

  #endIfStored(turn: Turn, needed: MemberSet): void {
    const { answered, failed } = this.members
    if (!this.needs.met(answered) || (needed & ~answered & ~failed) !== NO_MEMBERS) return
    const waiting = this.list.replicas.filter((member) => !isIn(answered, member))
    turn.end({ kind: 'drop', isDropped: true, waiting } satisfies DropResult)
  }

  override lost(position: number, turn: Turn): void {
    this.members.failed |= this.at(position)
    if (!this.needs.met(~this.members.refusedForGood)) {
      this.fail({ code: 'QUORATE_UNAVAILABLE', why: 'too few replicas accept it' }, turn)
    } else if (this.#isTold) this.#endIfStored(turn, this.usableIn(turn.view))
  }

  override again(position: number, turn: Turn): void {
    this.#ask(this.at(position), turn)
  }

  /** A majority is enough if the others take long. */
  override hedge(turn: Turn): void {
    const hasWaited = turn.monoMs - this.startedAtMs >= Math.min(STRAGGLER_MS, this.timeoutMs / 4)
    if (this.#isTold && hasWaited) this.#endIfStored(turn, NO_MEMBERS)
    if (turn.result !== undefined) return
    const members = this.usableIn(turn.view) & ~this.members.answered
    this.members.failed &= ~members
    this.#ask(members, turn)
  }

  #ask(members: MemberSet, turn: Turn): void {
    const { id, round, plan } = this
    const { name } = plan
    if (this.#isTold) this.send(members, { kind: 'drop', id, round, name, drops: this.#drops }, turn)
    else this.send(members, { kind: 'open', id, round, name, definition: undefined, confirmed: false }, turn)
  }

  /** Another attempt would find nothing once replicas were told, and say that there was no keyspace. */
  override get renewal(): Call | undefined {
    const { call } = this
    return this.#isTold && call?.kind === 'drop' ? { ...call, drops: this.#drops } : call
  }

  override outcome(): Outcome {
    return this.#isTold ? 'unknown' : 'none'
  }

  override waitingFor(): string {
    return 'too few replicas answered'
  }
}
