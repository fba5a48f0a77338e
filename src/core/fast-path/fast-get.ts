/**
 * A get as nearly all are: one replica sends the record, at most one other the same digest, and nothing has to be
 * repaired. Whatever else happens is left to a `Get` that takes its place (fast-calls.ts).
 *
 * It repeats some lines of fast-put.ts: with a common base class, clients took 3 to 18 % more processor time.
 */
import { ABSENT } from '../model/records/merge.ts'
import type { Names } from '../peers/peers.ts'
import type { PreferenceList } from '../model/membership/placement.ts'
import type { ReadAnswer } from '../protocol/message.ts'
import type { Repair } from '../model/options/options.ts'
import type { StoredRecord } from '../model/records/record.ts'
import { count, type ListQuorum } from '../model/quorum/quorum.ts'
import type { GetCall } from '../requests/coordinator-calls.ts'
import type { Choice } from '../requests/keyspace.ts'
import { unknownFor } from '../requests/operation.ts'
import { NOBODY, Receipt, type ReceiptFacts } from '../requests/receipt.ts'
import { Get, type GetResult } from '../ap/get.ts'
import type { PlainTimes } from './call-ring.ts'

/** The call, its result, and the facts of its receipt in one object. */
export class PlainGet implements GetResult, ReceiptFacts {
  readonly kind = 'get'
  readonly id: number
  readonly list: PreferenceList
  /** The positions that are asked: one or two. */
  readonly asked: number
  readonly names: Names
  readonly times: PlainTimes
  record: StoredRecord | undefined = undefined
  readonly tookMs: number[]
  /** Whether the record is known to be on a write quorum. */
  settled = true
  /** What took its place. */
  operation: Get | undefined = undefined
  readonly #choice: Choice
  /** Nothing once it has ended. */
  #call: GetCall | undefined
  #first: ReadAnswer | undefined = undefined
  #firstPosition = -1

  constructor(
    id: number,
    call: GetCall,
    about: {
      readonly list: PreferenceList
      readonly choice: Choice
      readonly asked: number
      readonly names: Names
      readonly times: PlainTimes
    },
  ) {
    this.id = id
    this.list = about.list
    this.asked = about.asked
    this.names = about.names
    this.times = about.times
    this.tookMs = unknownFor(about.list)
    this.#choice = about.choice
    this.#call = call
  }

  /** Whether this answer is one more copy of the first. */
  hasTold(position: number): boolean {
    return this.#firstPosition === position
  }

  /**
   * A replica has answered. Returns whether the get is done, so that `end` follows; `undefined` if this is no plain case
   * any more.
   */
  told(position: number, answer: ReadAnswer, nowMs: number): boolean | undefined {
    const isFirst = this.#first === undefined && count(this.asked) > 1
    if (!isFirst && !this.#agree(answer, this.#first)) return undefined
    this.tookMs[position] = nowMs - this.times.startedAtMs
    if (!isFirst) return true
    this.#first = answer
    this.#firstPosition = position
    return false
  }

  /** Whether all copies are the same, and no replica has to be written to before the record is returned. */
  #agree(answer: ReadAnswer, first: ReadAnswer | undefined): boolean {
    const record = answer.record ?? first?.record
    if (first !== undefined && first.digest !== answer.digest) return false
    if (record === undefined && answer.digest !== ABSENT) return false
    const { keyspace } = this.#call as GetCall
    this.settled = record === undefined || keyspace.writeChoice(this.list, undefined).quorum.met(this.asked)
    this.record = record
    return this.settled || this.#repair !== 'blocking'
  }

  get #repair(): Repair {
    const { keyspace, repair } = this.#call as GetCall
    return repair ?? keyspace.repairFor(this.#choice)
  }

  /** For notices. */
  get place(): { readonly keyspace: string; readonly key: string } {
    const { keyspace, key } = this.#call as GetCall
    return { keyspace: keyspace.name, key }
  }

  /** Gives the tag of the call, which is forgotten. */
  end(): unknown {
    const { tag } = this.#call as GetCall
    this.#call = undefined
    this.#first = undefined
    return tag
  }

  /** The operation that goes on from here. */
  leave(): Get {
    const { keyspace, key, tag } = this.#call as GetCall
    const { startedAtMs: nowMs, deadlineMs } = this.times
    const get = new Get({
      keyspace,
      key,
      list: this.list,
      read: this.#choice,
      repair: this.#repair,
      preferred: 0,
      atLeast: undefined,
      times: { nowMs, timeoutMs: deadlineMs - nowMs },
    })
    get.tag = tag
    get.call = this.#call
    get.resume(this)
    if (this.#first !== undefined) get.keep(this.#firstPosition, this.#first)
    this.operation = get
    return get
  }

  get receipt(): Receipt {
    return new Receipt(this)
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

  get current(): number {
    return this.asked
  }

  get counted(): number {
    return this.asked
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
}
