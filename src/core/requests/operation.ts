/**
 * The base of a coordinator's operations: it tracks requests, answers and the deadline, and builds errors.
 *
 * An operation is a state machine. The coordinator passes it a `Turn` with each event, through which it sends messages
 * and ends. So one file holds the whole protocol of one kind of call.
 */
import { blankNumbers } from '../base/number-list.ts'
import {
  QuorateError,
  withoutStack,
  type ErrorCode,
  type ErrorDetail,
  type Outcome,
  type ReplicaSaid,
} from '../base/errors.ts'
import { errorFrom } from '../base/shape.ts'
import type { Absence, Names, View } from '../peers/peers.ts'
import { NO_MEMBERS, type MemberSet } from '../model/membership/member-set.ts'
import type { PreferenceList } from '../model/membership/placement.ts'
import type { Answer } from '../protocol/message.ts'
import { refusalText, type Refusal, type RefusalCode } from '../protocol/refusal.ts'
import { Reply, type Now, type Step } from '../protocol/step.ts'
import { count, type Quorum, type PositionSet } from '../model/quorum/quorum.ts'
import type { Call } from './coordinator-calls.ts'
import { parseOperationName } from './operation-name.ts'
import type { Turn } from './turn.ts'

/** A replica's answer to an operation, other than a refusal. */
export type OperationAnswer = Exclude<Answer, { kind: 'pong' | 'refused' | 'voter-response' }>

export interface Failure {
  readonly code: ErrorCode
  /** Continues the message "put in carts: …". */
  readonly why: string
  readonly retryAfterMs?: number
  /** Set if no retry of the operation can learn its outcome. */
  readonly isFinal?: boolean
  /** What the caller's function has thrown. */
  readonly cause?: unknown
}

/** The number of replicas that an error reports, and the part of its message about the quorum. */
export interface Tallied {
  readonly received: number
  readonly shortfall: string
}

/** A number for each position of the list, negative until it is known. */
export function unknownFor(list: PreferenceList): number[] {
  return blankNumbers(list.replicas.length)
}

const ALL_PRESENT: readonly undefined[] = []

const FORBIDDEN: Failure = { code: 'QUORATE_FORBIDDEN', why: 'this client lacks a right' }

/** The codes of calls that end because too few replicas accept them. */
const REFUSED: ReadonlySet<ErrorCode> = new Set(['QUORATE_UNAVAILABLE', 'QUORATE_LIMIT', 'QUORATE_INVALID_OPTION'])

/** Repeating the call cannot help. */
const PERMANENT: ReadonlySet<ErrorCode> = new Set(['QUORATE_LIMIT', 'QUORATE_INVALID_OPTION', 'QUORATE_FORBIDDEN'])

/** The failure of calls to a dropped keyspace. A retry cannot help, even if they are in doubt. */
export const DROPPED = {
  code: 'QUORATE_KEYSPACE_DROPPED',
  why: 'the keyspace was dropped. Open it again to create a new one',
} as const

/** The error of a call that never began. */
export function droppedError(what: string): QuorateError {
  return new QuorateError(DROPPED.code, `${what}: ${DROPPED.why}`)
}

/** The most times that an operation sends the keyspace's definition to one replica. */
const DEFINITION_SENDS_MAX = 3

export abstract class Operation {
  /** The request id; 0 until the coordinator has accepted the operation. */
  id = 0
  /** The id of the call that it has taken over from a batch (fast-path/batcher.ts), or 0. */
  batchId = 0
  /** Returned with the reply. */
  tag: unknown = undefined
  /** Omitted for the coordinator's internal operations. */
  call: Call | undefined = undefined
  readonly startedAtMs: number
  readonly deadlineMs: number
  /** When answers are overdue, and `hedge` is called. */
  hedgeAtMs: number = Infinity
  /** Set once its quorum no longer holds. It then sends nothing more, and restarts after a turn (coordinator/restarts.ts). */
  isOutdated = false
  /** Positions that were asked anything; that answered as needed; that cannot answer any more. */
  asked: PositionSet = 0
  answered: PositionSet = 0
  failed: PositionSet = 0
  /** Positions that have refused and certainly did not apply the request. */
  refusedForGood: PositionSet = 0
  /** Numbers the requests of this operation, so that late answers to earlier ones are recognised. */
  round = 0
  /** Milliseconds until each position's first answer. */
  readonly tookMs: number[]
  /** By position: when the request was sent that the replica has yet to answer. */
  readonly sentAtMs: (number | undefined)[] = []
  /** By position, if a request was repeated: when its first copy was sent. An answer may be that of any copy. */
  firstSentAtMs: (number | undefined)[] | undefined = undefined
  list: PreferenceList
  /** Why positions refused. Created with the first refusal. */
  refusals: Map<number, Refusal> | undefined = undefined
  /** By index of the replica: why there is no link to it. The coordinator updates the array in place. */
  absences: readonly (Absence | undefined)[] = ALL_PRESENT
  /** How long it waited for links before it sent anything. */
  waitedMs = 0
  /** The members whose unconfirmed data it has to use (coordinator/waivers.ts). */
  waived: MemberSet = NO_MEMBERS

  /** A `proposal` is a Paxos round that the coordinator runs for other operations; no caller waits for it. */
  abstract readonly kind:
    | 'get'
    | 'restore'
    | 'put'
    | 'delete'
    | 'update'
    | 'scan'
    | 'open'
    | 'drop'
    | 'alter'
    | 'enumerate'
    | 'settle'
    | 'proposal'
  abstract readonly keyspaceName: string
  abstract readonly keyspaceFingerprint: number
  abstract get quorum(): Quorum

  constructor(list: PreferenceList, times: { readonly nowMs: number; readonly timeoutMs: number }) {
    this.list = list
    this.startedAtMs = times.nowMs
    this.deadlineMs = times.nowMs + times.timeoutMs
    this.tookMs = unknownFor(list)
  }

  #definitionSends: Map<number, number> | undefined = undefined
  /** If it failed because too few replicas can be reached: the positions that can. */
  #reached: number | undefined = undefined

  /** Takes over a call from a batch, with the response times so far and the time of its last requests. */
  resume(tookMs: readonly number[], sentAtMs: number): void {
    for (let position = 0; position < tookMs.length; position++) {
      this.tookMs[position] = tookMs[position] as number
      if (this.round === 0 && this.wasAsked(position) && !this.hasAnswered(position)) this.sentAtMs[position] = sentAtMs
    }
  }

  get timeoutMs(): number {
    return Math.round(this.deadlineMs - this.startedAtMs)
  }

  /** The shortest hedge timeout. */
  get hedgeMsMin(): number {
    return 0
  }

  /** The longest pause between two hedges. */
  get hedgeMsMax(): number {
    return Infinity
  }

  /** Whether replicas can hold their answers back, so that a late one does not make them slow. */
  get mayWaitItsTurn(): boolean {
    return false
  }

  /** Whether its round trips are samples for predictions. */
  get isSampled(): boolean {
    return false
  }

  /** True if it has to hear of a lost link at once, and then waits by itself (coordinator/interruptions.ts). */
  get outlastsLostLinks(): boolean {
    return false
  }

  /** True if its level promises nothing that an older copy of a replica's data could break. */
  get acceptsUnconfirmed(): boolean {
    return false
  }

  /** Positions that answered as the quorum counts them. */
  protected get counted(): PositionSet {
    return this.answered
  }

  /** Positions that were asked and may still answer. */
  get possible(): PositionSet {
    return this.asked & ~this.failed
  }

  wasAsked(position: number): boolean {
    return (this.asked & (1 << position)) !== 0
  }

  hasAnswered(position: number): boolean {
    return (this.answered & (1 << position)) !== 0
  }

  hasFailed(position: number): boolean {
    return (this.failed & (1 << position)) !== 0
  }

  /** The replica has refused, and certainly did not apply the request. `refused` follows. */
  refusesForGood(position: number): void {
    this.refusedForGood |= 1 << position
  }

  /** Sends the first requests, or fails. */
  abstract begin(turn: Turn): void
  abstract receive(position: number, answer: OperationAnswer, turn: Turn): void
  refused(position: number, _code: RefusalCode, turn: Turn): void {
    this.lost(position, turn)
  }

  /** The link to a replica is gone, so it cannot answer any more. */
  abstract lost(position: number, turn: Turn): void
  /** Repeats the request to a replica, which may have read it before. */
  abstract again(position: number, turn: Turn): void

  /** The replica has refused the request because it did not know the keyspace, and has now been sent the definition. */
  onDefinitionSent(position: number, turn: Turn): void {
    this.again(position, turn)
  }

  /** Answers are overdue: asks further replicas, or repeats requests. */
  abstract hedge(turn: Turn): void
  /** A replica refuses connections from this process, or the other way round. */
  barred(_turn: Turn): void {}

  /** A replica has closed the link without reading the outstanding request. `lost` follows. */
  onClosedUnread(_position: number, _turn: Turn): void {}

  /** A replica with an outstanding request is down: reconnecting has failed. */
  onReplicaDown(_position: number, _turn: Turn): void {}

  /** The key's replicas have changed, or one has another incarnation. Earlier answers cannot count with later ones. */
  displaced(turn: Turn): void {
    this.fail(
      { code: 'QUORATE_UNAVAILABLE', why: 'the members have changed meanwhile, and the key has other replicas now' },
      turn,
    )
  }

  /** Whether a request is under way whose answer the restarted call could not get again. */
  awaitsAnswerBeforeRestart(_turn: Turn): boolean {
    return false
  }

  /** Another operation replaces this one. Returns false if no caller waits for it. */
  leave(): boolean {
    return true
  }

  /** The call with which another operation continues: a retry, if this one may have had an effect. */
  get renewal(): Call | undefined {
    const { call } = this
    const { operation } = this.identity()
    const isRetry = operation !== undefined && this.outcome() !== 'none'
    if (!isRetry || (call?.kind !== 'put' && call?.kind !== 'change')) return call
    const isRenewed = call.kind === 'put' && call.operation === undefined
    return { ...call, operation: parseOperationName(operation), wasSent: true, ...(isRenewed && { isRenewed }) }
  }

  /** The outcome of the call if it failed now. */
  abstract outcome(): Outcome
  /** The reason if it timed out now. The error appends the time: "… within 5000 ms". */
  abstract waitingFor(names: Names): string

  /** Enters the queue that serves it, after a turn with `Turn.queue`. */
  enqueue(_now: Now, _step: Step): void {}

  /** Replies to the caller, after the coordinator has removed the operation. */
  ended(result: unknown, _now: Now, step: Step): void {
    step.replies.push(new Reply(this.tag, result))
    if (!(result instanceof QuorateError)) return
    step.notices.push({ kind: 'failed', operation: this.kind, code: result.code, keyspace: this.keyspaceName })
  }

  /**
   * Whether to send the keyspace's definition to a replica that does not know it, and ask again. Duplicates that were
   * sent before the definition are refused as well, so more than one refusal is allowed.
   */
  maySendDefinition(position: number): boolean {
    this.#definitionSends ??= new Map()
    const before = this.#definitionSends.get(position) ?? 0
    this.#definitionSends.set(position, before + 1)
    return before < DEFINITION_SENDS_MAX
  }

  fail(failure: Failure, turn: Turn): void {
    turn.end(this.error(failure, turn.view.names))
  }

  error(failure: Failure, names: Names): QuorateError {
    const { code, why, retryAfterMs }: Failure = this.#isForbidden(failure) ? FORBIDDEN : failure
    const { required } = this.quorum
    const { received, shortfall } = this.tallied(code, names)
    const outcome = this.outcome()
    const isPermanent = PERMANENT.has(code)
    const inDoubt = code === DROPPED.code || failure.isFinal === true ? 'no' : 'same-operation'
    const retry = outcome !== 'none' ? inDoubt : isPermanent ? 'no' : 'safe'
    const reasons = this.#reasons(names)
    const details = listed({ ...reasons, ...this.#refusalsBy(names) })
    const message = `${this.kind} in ${this.keyspaceName}: ${why}${code === DROPPED.code ? '' : shortfall}${details}`
    const replicas = this.said(names)
    const facts: ErrorDetail = {
      outcome,
      retry,
      required,
      received,
      replicas,
      reasons,
      retryAfterMs,
      cause: failure.cause,
      ...this.identity(),
    }
    const create = (): QuorateError => new QuorateError(code, message, facts)
    return code === 'QUORATE_OVERLOADED' ? withoutStack(create) : create()
  }

  /** Whether it fails because replicas refuse, and one does so because this process lacks a right. */
  #isForbidden({ code }: Failure): boolean {
    if (this.refusals === undefined || !REFUSED.has(code)) return false
    return [...this.refusals.values()].some((refusal) => refusal.code === 'forbidden')
  }

  /** The error after an unexpected exception. Earlier requests can still take effect, and the outcome says so. */
  resultOfException(thrown: unknown, names: Names): unknown {
    const cause = errorFrom(thrown)
    const error = this.error({ code: 'QUORATE_PROTOCOL', why: `unexpected error: ${cause.message}` }, names)
    error.cause = cause
    return error
  }

  /**
   * The replicas that can be reached hold no quorum. Before the first request the operation waits if replicas that are
   * expected soon would complete one; otherwise it fails.
   */
  protected unavailable(turn: Turn): void {
    if (this.couldBeginSoon(turn)) return turn.wait()
    this.giveUpUnusable(turn.view)
    this.outOfReach('too few replicas can be reached; nothing was sent', turn)
  }

  /**
   * Lets a read wait or fail that has to be strict, although its replicas may have been replaced
   * (`Keyspace.needsLayout`).
   */
  protected awaitLayout(turn: Turn): void {
    if (turn.mayLearnLayout) return turn.wait()
    const why =
      'most of the fleet cannot be reached, and may have replaced the replicas that can; pass a `level` to accept an old value'
    this.fail({ code: 'QUORATE_UNAVAILABLE', why }, turn)
  }

  protected couldBeginSoon({ view }: Turn): boolean {
    return this.asked === 0 && view.expected !== 0 && this.couldBegin({ ...view, usable: view.usable | view.expected })
  }

  protected giveUpUnusable({ usable }: View): void {
    this.failed = ~usable
  }

  /** Whether the usable replicas are enough to begin. */
  couldBegin({ usable }: View): boolean {
    return this.quorum.met(usable)
  }

  /** Fails because the reachable replicas hold no quorum. The error counts these instead of answers. */
  outOfReach(why: string, turn: Turn): void {
    this.#reached = this.counted | (turn.view.usable & ~this.failed)
    this.fail({ code: 'QUORATE_UNAVAILABLE', why }, turn)
  }

  /** The deadline passed while it waited for links, so nothing was sent. */
  neverBegan(turn: Turn): void {
    this.giveUpUnusable(turn.view)
    this.outOfReach(`too few replicas could be reached within ${this.timeoutMs} ms; nothing was sent`, turn)
  }

  /** By id: each replica's response so far. */
  said(names: Names): Record<string, ReplicaSaid> {
    const said: Record<string, ReplicaSaid> = {}
    this.list.replicas.forEach((replica, position) => {
      said[names[replica] as string] = this.#saidBy(position)
    })
    return said
  }

  /** The fields of the error that a retry needs. */
  protected identity(): Pick<ErrorDetail, 'operation' | 'leader'> {
    return {}
  }

  /** Whether the error says how many replicas answered. It does not if another process asked them. */
  protected get countsAnswers(): boolean {
    return this.asked !== 0
  }

  protected tallied(code: ErrorCode, names: Names): Tallied {
    const received = this.#received(code)
    return { received, shortfall: this.#shortfall(received, names) }
  }

  get #had(): number {
    return this.#reached ?? this.counted
  }

  /**
   * How many replicas answered, or can be reached. If they hold no quorum, this is less than the quorum requires, also
   * where their number would be enough but their zones are not.
   */
  #received(code: ErrorCode): number {
    const { quorum } = this
    const received = count(this.#had & (quorum.members ?? -1))
    const isShort = code === 'QUORATE_UNAVAILABLE' || !quorum.met(this.#had)
    return isShort ? Math.min(received, Math.max(0, quorum.required - 1)) : received
  }

  /** What the quorum needs and what it had, if that is why the operation failed. */
  #shortfall(received: number, names: Names): string {
    const { quorum } = this
    if (quorum.met(this.#had) || (this.#reached === undefined && !this.countsAnswers)) return ''
    const had = this.list.replicas.filter((_, position) => this.#had & (1 << position))
    const isNamed = quorum.names === true && had.length > 0
    const has = isNamed ? had.map((replica) => names[replica] as string).join(', ') : received
    return ` (needs ${quorum.text}, has ${has})`
  }

  /** By id: why replicas without an answer cannot be reached. */
  #reasons(names: Names): Record<string, string> {
    const reasons: Record<string, string> = {}
    this.list.replicas.forEach((replica, position) => {
      const reason = this.hasAnswered(position) ? undefined : this.absences[replica]?.reason
      if (reason !== undefined) reasons[names[replica] as string] = reason
    })
    return reasons
  }

  /** By id: why replicas refused. */
  #refusalsBy(names: Names): Record<string, string> {
    const refusals: Record<string, string> = {}
    for (const [position, refusal] of this.refusals ?? []) {
      refusals[names[this.list.replicas[position] as number] as string] = `refused, ${refusalText(refusal)}`
    }
    return refusals
  }

  #saidBy(position: number): ReplicaSaid {
    const refusal = this.refusals?.get(position)
    if (refusal !== undefined) return `refused: ${refusalText(refusal)}`
    if (this.hasAnswered(position)) return 'answered'
    const absence = this.absences[this.list.replicas[position] as number]
    if (absence?.isRefusal === true) return `refused: ${absence.reason}`
    if (this.hasFailed(position) || absence !== undefined) return 'unreachable'
    return this.wasAsked(position) ? 'silent' : 'not asked'
  }
}

/** Reasons by replica as the end of a message; replicas with the same reason together. */
export function listed(reasons: Readonly<Record<string, string>>): string {
  const ids = new Map<string, string[]>()
  for (const [id, reason] of Object.entries(reasons)) ids.set(reason, [...(ids.get(reason) ?? []), id])
  return [...ids].map(([reason, of]) => `. ${of.join(', ')}: ${reason}`).join('')
}
