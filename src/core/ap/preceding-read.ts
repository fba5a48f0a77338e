/**
 * The read before a write that has to succeed with its write quorum alone (overwrite.ts).
 *
 * It is an ordinary read while a read quorum answers. Otherwise it returns the merged records of the replicas that do
 * answer, and says that the result is partial. Its deadline has the same effect, so it gets only a part of the write's
 * time.
 */
import { QuorateError } from '../base/errors.ts'
import { covers } from '../model/records/causal-context.ts'
import { ABSENT, contextOf, mergeRecords } from '../model/records/merge.ts'
import type { StoredRecord } from '../model/records/record.ts'
import type { Names, View } from '../peers/peers.ts'
import type { Now, Step } from '../protocol/step.ts'
import type { GetCall } from '../requests/coordinator-calls.ts'
import type { OperationAnswer } from '../requests/operation.ts'
import { NOBODY, Receipt } from '../requests/receipt.ts'
import type { Turn } from '../requests/turn.ts'
import type { GetPlan, GetResult } from './get-plan.ts'
import { Get } from './get.ts'
import type { Copy } from './read-copies.ts'

/** The time that a read has. One that precedes a write leaves it half. */
export function timeoutOfRead({ timeoutMs, keyspace, mayBePartial }: GetCall): number {
  return (timeoutMs ?? keyspace.timeoutMs) / (mayBePartial === true ? 2 : 1)
}

export class PrecedingRead extends Get {
  readonly #names: Names
  #found: StoredRecord | undefined
  /** Positions whose record, or its absence, is part of `#found`. */
  #heard = 0
  /** Why no quorum answers, once that is known. */
  #shortage: string | undefined

  constructor(plan: GetPlan, names: Names) {
    super(plan)
    this.#names = names
  }

  override begin(turn: Turn): void {
    if (this.#mayReachQuorum(turn.view)) super.begin(turn)
    else this.outOfReach(TOO_FEW, turn)
  }

  override receive(position: number, answer: OperationAnswer, turn: Turn): void {
    if (this.#shortage === undefined) return super.receive(position, answer, turn)
    if (answer.kind === 'read-answer') this.#hear(position, answer)
    this.#endIfAllHeard(this.#shortage, turn)
  }

  override keep(position: number, copy: Copy): void {
    this.#hear(position, copy)
    super.keep(position, copy)
  }

  #hear(position: number, { record, digest }: Copy): void {
    if (record === undefined && digest !== ABSENT) return
    this.#found = mergeRecords(this.#found, record)
    this.#heard |= 1 << position
  }

  override lost(position: number, turn: Turn): void {
    if (this.#shortage === undefined) return super.lost(position, turn)
    this.failed |= 1 << position
    this.#endIfAllHeard(this.#shortage, turn)
  }

  override hedge(turn: Turn): void {
    if (this.#shortage === undefined && this.#mayReachQuorum(turn.view)) super.hedge(turn)
    else this.outOfReach(this.#shortage ?? TOO_FEW, turn)
  }

  /** Asks all replicas that can answer for their records. */
  override outOfReach(why: string, turn: Turn): void {
    const { id, round, keyspaceFingerprint: keyspace } = this
    const unheard = this.#unheard(turn.view)
    this.#shortage = why
    this.asked |= unheard
    if (unheard === 0) super.outOfReach(why, turn)
    else turn.send(unheard, { kind: 'read', id, round, keyspace, key: this.plan.key, digest: false })
  }

  /** The error stays if the answers lack what a session has seen. */
  override ended(result: unknown, now: Now, step: Step): void {
    const { atLeast } = this.plan
    const code = result instanceof QuorateError ? result.code : undefined
    const isShort = code === 'QUORATE_UNAVAILABLE' || code === 'QUORATE_TIMEOUT'
    const goesOn = isShort && (atLeast === undefined || covers(contextOf(this.#found), atLeast))
    super.ended(goesOn ? this.#partialResult(now) : result, now, step)
  }

  /** Only the first link to a replica is worth waiting for: one that is down is dialed again and again. */
  #mayReachQuorum({ usable, stalled, expected, boots }: View): boolean {
    const isNew = (replica: number): boolean => boots[replica] === undefined && this.absences[replica] === undefined
    const unmet = this.list.replicas.reduce((mask, replica, at) => (isNew(replica) ? mask | (1 << at) : mask), 0)
    return this.quorum.met(this.#heard | (usable & ~stalled) | (expected & unmet))
  }

  #unheard({ usable, stalled }: View): number {
    return usable & ~stalled & ~this.failed & ~this.#heard
  }

  #endIfAllHeard(why: string, turn: Turn): void {
    if (this.#unheard(turn.view) === 0) super.outOfReach(why, turn)
  }

  #partialResult({ monoMs }: Now): GetResult {
    const receipt = new Receipt({
      list: this.list,
      names: this.#names,
      level: this.plan.read.level,
      quorum: this.plan.read.quorum,
      strict: false,
      sloppy: false,
      standIns: NOBODY,
      asked: this.asked,
      current: this.#heard,
      counted: this.#heard,
      stale: 0,
      repaired: 0,
      tookMs: this.tookMs,
      ms: monoMs - this.startedAtMs,
      settled: false,
    })
    return { kind: 'get', record: this.#found, receipt, isPartial: true }
  }
}

const TOO_FEW = 'too few replicas can answer'
