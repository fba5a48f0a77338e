/**
 * Changing the options of a keyspace, the coordinator's half.
 *
 * All replicas take each step of the change (options/revision.ts) before the next one begins, so all of them have to
 * answer. The call ends when the options are as wanted, or when the keys have to be copied first. Then the caller
 * copies them and calls again (`isCopied`).
 *
 * If it stops half-way, calls go on with the quorums of the last step, and a later call finishes the change, whichever process
 * makes it. Of two that run at once, one has the higher number of attempts: replicas refuse the other, which then asks again
 * and goes on from where the first has come to.
 */
import { QuorateError, type Outcome } from '../base/errors.ts'
import type { PreferenceList } from '../model/membership/placement.ts'
import { NO_MEMBERS, setOf, type MemberQuorum, type MemberSet } from '../model/membership/member-set.ts'
import { FEATURES } from '../protocol/features.ts'
import { definitionFingerprint, definitionText, type KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import { isLater } from '../model/options/revision.ts'
import { DROPPED, type OperationAnswer } from '../requests/operation.ts'
import type { Turn } from '../requests/turn.ts'
import { WideOperation } from '../requests/wide-operation.ts'
import { stepAfter } from './revision-steps.ts'

export interface AlterResult {
  readonly kind: 'alter'
  /** What all replicas have registered. */
  readonly definition: KeyspaceDefinition
  /** Whether all keys have to be copied before the change can go on. */
  readonly needsCopy: boolean
}

export interface AlterPlan {
  /** What is registered, as far as this process has heard. */
  readonly present: KeyspaceDefinition
  /** The same keyspace with the options that it is to have. */
  readonly wanted: KeyspaceDefinition
  /** Whether all keys were copied since all replicas had registered `present`. */
  readonly isCopied: boolean
  /** A whole number below 2^32 that only this call has. */
  readonly nonce: number
  /** All members as one preference list. */
  readonly list: PreferenceList
  readonly times: { readonly nowMs: number; readonly timeoutMs: number }
}

/** An attempt has a count, and behind it the number of its call, so that no two calls make the same. */
const NONCES = 2 ** 32
const PAUSE_MS = 5
const PAUSE_MS_MAX = 500
/** Multiples of it are spread evenly. */
const GOLDEN = 0.618
/** Questions are numbered with a byte, and each step takes one or two. */
const ROUNDS_MAX = 200

export class AlterKeyspace extends WideOperation {
  readonly kind = 'alter'
  readonly plan: AlterPlan
  protected readonly needs: MemberQuorum
  #attempt: number
  /** What all replicas are to register; nothing while they are only asked. */
  #next: KeyspaceDefinition | undefined
  #latest: KeyspaceDefinition
  /** Whether any replica may have registered anything new. */
  #hasChanged = false
  readonly #told = new Map<number, string>()
  /** How often another process was ahead. */
  #losses = 0
  #isPausing = false

  constructor(plan: AlterPlan) {
    super(plan.list, plan.times)
    const { length } = plan.list.replicas
    const all = setOf(plan.list.replicas)
    this.plan = plan
    this.#latest = plan.present
    this.#attempt = plan.nonce
    this.needs = { required: length, text: `${length} of ${length}`, met: (members) => (members & all) === all }
  }

  override get keyspaceName(): string {
    return this.plan.present.name
  }

  override get keyspaceFingerprint(): number {
    return 0
  }

  override begin(turn: Turn): void {
    if (!this.couldBegin(turn.view)) return this.unavailable(turn)
    const older = this.lacking(FEATURES.revisions, turn)
    if (older.length > 0) turn.end(this.#tooOld(older))
    else this.#askAll(undefined, turn)
  }

  #tooOld(names: readonly string[]): QuorateError {
    const why = `these replicas run a release without it, and nothing was sent: ${names.join(', ')}. Upgrade them first.`
    return new QuorateError('QUORATE_UNAVAILABLE', `alter ${this.keyspaceName}: ${why}`, { retry: 'safe' })
  }

  override receive(position: number, answer: OperationAnswer, turn: Turn): void {
    if (answer.round !== this.round) return
    if (answer.kind === 'dropped') return this.fail(DROPPED, turn)
    if (answer.kind !== 'revised') return
    if (answer.attempt > this.#attempt) {
      this.#attempt = (Math.floor(answer.attempt / NONCES) + 1) * NONCES + this.plan.nonce
      return this.#lose(turn)
    }
    this.#learn(position, answer.definition)
    this.members.answered |= this.at(position)
    if (this.needs.met(this.members.answered)) this.#advance(turn)
  }

  /**
   * Another process changes the options, or did so before. With the next attempt it is refused. Two that run at once would go on
   * like this, so each waits for another time, and longer after each loss.
   */
  #lose(turn: Turn): void {
    if (this.#losses++ === 0) return this.#askAll(undefined, turn)
    const share = ((this.plan.nonce % 997) / 997 + this.#losses * GOLDEN) % 1
    this.round++
    this.#isPausing = true
    turn.hedgeAt(turn.view.nowMs + share * Math.min(PAUSE_MS_MAX, PAUSE_MS * 2 ** this.#losses))
  }

  #learn(position: number, definition: KeyspaceDefinition | undefined): void {
    this.#told.set(position, definition === undefined ? '' : definitionText(definition))
    if (definition === undefined || definitionFingerprint(definition) !== definitionFingerprint(this.#latest)) return
    if (isLater(definition, this.#latest)) this.#latest = definition
  }

  /** All replicas have answered: has them take the next step, or those that are behind the present one. */
  #advance(turn: Turn): void {
    const latest = this.#latest
    const text = definitionText(latest)
    if ([...this.#told.values()].some((told) => told !== text)) return this.#askAll(latest, turn)
    const { present, wanted, isCopied } = this.plan
    const next = stepAfter(latest, wanted, isCopied && text === definitionText(present))
    if (next !== undefined && next !== 'copy') return this.#askAll(next, turn)
    turn.end({ kind: 'alter', definition: latest, needsCopy: next === 'copy' } satisfies AlterResult)
  }

  #askAll(next: KeyspaceDefinition | undefined, turn: Turn): void {
    if (this.round >= ROUNDS_MAX) {
      return this.fail({ code: 'QUORATE_UNAVAILABLE', why: 'other processes keep changing the options' }, turn)
    }
    this.#next = next
    this.#isPausing = false
    this.#hasChanged ||= next !== undefined
    this.#told.clear()
    this.members.answered = NO_MEMBERS
    this.round++
    this.hedge(turn)
    turn.restartHedgeTimer()
  }

  override lost(position: number, turn: Turn): void {
    this.members.failed |= this.at(position)
    this.fail({ code: 'QUORATE_UNAVAILABLE', why: 'all replicas have to take it' }, turn)
  }

  override again(position: number, turn: Turn): void {
    this.#ask(this.at(position), turn)
  }

  override hedge(turn: Turn): void {
    if (this.#isPausing) return this.#askAll(undefined, turn)
    this.#ask(this.usableIn(turn.view) & ~this.members.answered, turn)
  }

  #ask(members: MemberSet, turn: Turn): void {
    const { id, round, keyspaceName: name } = this
    this.send(members, { kind: 'revise', id, round, name, attempt: this.#attempt, definition: this.#next }, turn)
  }

  override outcome(): Outcome {
    return this.#hasChanged ? 'unknown' : 'none'
  }

  override waitingFor(): string {
    return 'not all replicas answered'
  }
}
