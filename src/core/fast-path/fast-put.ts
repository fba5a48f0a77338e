/**
 * A put as nearly all are: a value with `lww` that goes to all replicas of its key at once, which store it.
 *
 * It knows who has answered and little else, so it takes half the work of a `Put`. Whatever else happens is left to one
 * that takes its place (fast-calls.ts).
 */
import { clockContext, EMPTY_CONTEXT, joinContexts, type CausalContext } from '../model/records/causal-context.ts'
import type { Names } from '../peers/peers.ts'
import type { PreferenceList } from '../model/membership/placement.ts'
import type { Write } from '../protocol/message.ts'
import type { LwwRecord } from '../model/records/record.ts'
import type { Broadcast } from '../protocol/step.ts'
import { firstPositions, type ListQuorum } from '../model/quorum/quorum.ts'
import type { PutCall } from '../requests/coordinator-calls.ts'
import type { Choice } from '../requests/keyspace.ts'
import { unknownFor } from '../requests/operation.ts'
import { NOBODY, Receipt, type ReceiptFacts } from '../requests/receipt.ts'
import type { PlainTimes } from './call-ring.ts'
import { Put, type PutResult } from '../ap/put.ts'

/** The write for each replica of the key. */
export type PlainWrite = Omit<Write, 'asOf'> & { asOf: number }

/** What the calls of one turn mostly have in common. */
export interface PlainCallFacts {
  readonly list: PreferenceList
  readonly choice: Choice
  readonly names: Names
  readonly times: PlainTimes
  /** By replica: its clock, at least. */
  readonly clocks: readonly number[]
}

/** The call, its result, and the facts of its receipt in one object. */
export class PlainPut implements Broadcast, PutResult, ReceiptFacts {
  readonly kind = 'put'
  readonly id: number
  readonly list: PreferenceList
  readonly names: Names
  times: PlainTimes
  /** Positions that have stored it. */
  current = 0
  readonly tookMs: number[]
  /** What took its place. */
  operation: Put | undefined = undefined
  readonly #choice: Choice
  readonly #clocks: readonly number[]
  protected seen: CausalContext
  /** Nothing once it has ended: the value would be kept for as long as the result. */
  protected message: PlainWrite | undefined
  readonly #at: number
  readonly #op: number
  #call: PutCall | undefined

  /** @param write its identity, and that of the requests for it */
  constructor(
    call: PutCall,
    { id, op, at }: { readonly id: number; readonly op: number; readonly at: number },
    message: PlainWrite | undefined,
    { list, names, times, choice, clocks }: PlainCallFacts,
  ) {
    this.id = id
    this.list = list
    this.names = names
    this.times = times
    this.tookMs = unknownFor(list)
    this.#choice = choice
    this.#clocks = clocks
    this.seen = call.context ?? EMPTY_CONTEXT
    this.message = message
    this.#at = at
    this.#op = op
    this.#call = call
  }

  get ageMs(): number {
    return 0
  }

  get to(): readonly number[] {
    return this.list.replicas
  }

  messageTo(receiver: number): Write {
    const message = this.message as PlainWrite
    const clock = this.#clocks[receiver] as number
    const { ageMs } = this
    message.asOf = ageMs === 0 ? clock : Math.max(0, Math.floor(clock - ageMs))
    return message
  }

  /** One more replica has the write on disk. Returns whether that completes the quorum: then `end` follows. */
  stored(position: number, nowMs: number): boolean {
    this.tookMs[position] = nowMs - this.times.startedAtMs
    this.current |= 1 << position
    return this.#choice.quorum.met(this.current)
  }

  /** Gives the tag of the call, which is forgotten. */
  end(): unknown {
    const { tag } = this.#call as PutCall
    this.#call = undefined
    this.message = undefined
    return tag
  }

  /** The operation that goes on from here. */
  leave(): Put {
    return this.goOn(((this.message as PlainWrite).record as LwwRecord).by)
  }

  protected goOn(by: string | undefined): Put {
    const call = this.#call as PutCall
    const { keyspace, key, value, replaces, tag, context } = call
    const { startedAtMs: nowMs, deadlineMs } = this.times
    const put = new Put({
      keyspace,
      key,
      list: this.list,
      reach: undefined,
      write: this.#choice,
      op: this.#op,
      at: this.#at,
      after: 0,
      by: by as string,
      home: undefined,
      value,
      expires: undefined,
      seen: context ?? EMPTY_CONTEXT,
      replaces,
      times: { nowMs, timeoutMs: deadlineMs - nowMs },
    })
    put.tag = tag
    put.call = call
    put.resume(this)
    put.answered = this.current
    this.operation = put
    return put
  }

  /** What the writer has seen, and this write. */
  get context(): CausalContext {
    return joinContexts(this.seen, clockContext({ at: this.#at, op: this.#op }))
  }

  get receipt(): Receipt {
    return new Receipt(this)
  }

  get beside(): undefined {
    return undefined
  }

  get isTold(): true {
    return true
  }

  get level(): string {
    return this.#choice.level
  }

  get quorum(): ListQuorum {
    return this.#choice.quorum
  }

  get strict(): boolean {
    return this.#choice.strict
  }

  get sloppy(): false {
    return false
  }

  get standIns(): Readonly<Record<string, never>> {
    return NOBODY
  }

  get asked(): number {
    return firstPositions(this.list.replicas.length)
  }

  get counted(): number {
    return this.current
  }

  get stale(): 0 {
    return 0
  }

  get repaired(): 0 {
    return 0
  }

  /** It ended with the last answer that it took. */
  get ms(): number {
    return Math.max(...this.tookMs)
  }

  /** Its quorum is that of all writes without a level. */
  get settled(): true {
    return true
  }
}
