/**
 * A plain put in a keyspace with siblings: one replica of the key assigns its dot and stores it, and then the others get
 * the record.
 */
import { withAllUpTo, withDot, type CausalContext } from '../model/records/causal-context.ts'
import { deltaOf, type Dot } from '../model/records/dotted-record.ts'
import type { Life, Mint, Minted } from '../protocol/message.ts'
import type { DottedRecord } from '../model/records/record.ts'
import type { PutCall } from '../requests/coordinator-calls.ts'
import type { PlainTimes } from './call-ring.ts'
import { PlainPut, type PlainCallFacts } from './fast-put.ts'
import type { Put } from '../ap/put.ts'

export class PlainSiblingPut extends PlainPut {
  /** The position of the coordinating replica. */
  readonly coordinating: number
  /** What it was asked. Nothing once the call has ended. */
  #mint: Mint | undefined
  #dot: Dot | undefined
  readonly #to: number[] = []
  #ageMs = 0

  constructor(call: PutCall, mint: Mint, coordinating: number, about: PlainCallFacts) {
    super(call, mint, undefined, about)
    this.coordinating = coordinating
    this.#mint = mint
    const { replicas } = about.list
    for (let i = 0; i < replicas.length; i++) if (i !== coordinating) this.#to.push(replicas[i] as number)
  }

  /** Whether the replica at this position is the one that is asked for the dot, and has not told it. */
  isAsked(position: number): boolean {
    return position === this.coordinating && this.#dot === undefined
  }

  /** The write has its dot, and goes to the other replicas, whose answers have another time. */
  minted({ actor, counter, floor, record: told }: Minted, times: PlainTimes, nowMs: number): void {
    const { keyspace, key, context, op, at, by, value, replaces } = this.#mint as Mint
    const dot = (this.#dot = { actor, counter })
    const seen = withAllUpTo(context, { actor, counter: floor })
    this.seen = told === undefined ? seen : (told as DottedRecord).context
    const record = told ?? deltaOf({ op, at, by, value, context: seen }, dot)
    const { id } = this
    const asksBeside = replaces === 'held'
    this.message = { kind: 'write', id, round: 0, keyspace, key, record, asOf: 0, repairs: false, asksBeside }
    this.times = times
    this.#ageMs = nowMs - times.startedAtMs
  }

  override get ageMs(): number {
    return this.#ageMs
  }

  override get to(): readonly number[] {
    return this.#to
  }

  override get asked(): number {
    return this.#dot === undefined ? 1 << this.coordinating : super.asked
  }

  override end(): unknown {
    this.#mint = undefined
    return super.end()
  }

  override leave(): Put {
    const { incarnation, run, by } = this.#mint as Mint
    const life: Life = { incarnation, run }
    const put = this.goOn(by)
    put.resumeMint({ position: this.coordinating, life, dot: this.#dot, seen: this.seen, record: this.message?.record })
    return put
  }

  override get context(): CausalContext {
    return withDot(this.seen, this.#dot as Dot)
  }
}
