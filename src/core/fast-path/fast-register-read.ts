/**
 * A read of a register as nearly all are: two acceptors have accepted the same proposal and promised no other, so its
 * state is chosen and nothing is under way. Whatever else they tell is left to a `RegisterRead` that takes its place
 * (core/fast-path/fast-calls.ts). Why that is enough stands in register-read.ts.
 */
import { compareBallots, isSameBallot, NO_BALLOT } from '../base/ballot.ts'
import type { PlainTimes } from './call-ring.ts'
import type { Births } from '../model/membership/recovery-epochs.ts'
import type { Names } from '../peers/peers.ts'
import type { PreferenceList } from '../model/membership/placement.ts'
import type { Told } from '../protocol/message.ts'
import type { RegisterState } from '../model/records/record.ts'
import { count, type ListQuorum } from '../model/quorum/quorum.ts'
import type { LookCall } from '../requests/coordinator-calls.ts'
import { unknownFor } from '../requests/operation.ts'
import { NOBODY, Receipt, type ReceiptFacts } from '../requests/receipt.ts'
import type { Rounds } from '../registers/register-operation.ts'
import { RegisterRead } from '../registers/register-read.ts'
import { isExpired, UNWRITTEN, visibleRevision } from '../model/paxos/register-state.ts'
import type { RegisterResult } from '../registers/register-write.ts'

/** The call, its result, and the facts of its receipt in one object. */
export class PlainLook implements RegisterResult, ReceiptFacts {
  readonly kind = 'register'
  readonly id: number
  readonly list: PreferenceList
  /** The positions that are asked: one or two, which are a quorum of each phase. */
  readonly asked: number
  readonly quorum: ListQuorum
  readonly names: Names
  readonly times: PlainTimes
  readonly tookMs: number[]
  /** What took its place. */
  operation: RegisterRead | undefined = undefined
  /** For the operation (`RegisterReadPlan`). */
  readonly #patience: number
  /** The recovery epochs that were known when it asked. */
  readonly #births: Births
  /** Nothing once it has ended. */
  #call: LookCall | undefined
  #state: RegisterState = UNWRITTEN
  #first: Told | undefined = undefined
  #firstPosition = -1

  constructor(
    id: number,
    call: LookCall,
    about: {
      readonly list: PreferenceList
      readonly asked: number
      readonly quorum: ListQuorum
      readonly births: Births
      readonly patience: number
      readonly names: Names
      readonly times: PlainTimes
    },
  ) {
    this.id = id
    this.list = about.list
    this.asked = about.asked
    this.quorum = about.quorum
    this.names = about.names
    this.times = about.times
    this.tookMs = unknownFor(about.list)
    this.#births = about.births
    this.#patience = about.patience
    this.#call = call
  }

  /** Whether this answer is one more copy of the first. */
  hasTold(position: number): boolean {
    return this.#firstPosition === position
  }

  /**
   * An acceptor has answered. Returns whether the read is done, so that `end` follows; `undefined` if this is no plain
   * case any more.
   */
  told(position: number, answer: Told, at: { readonly monoMs: number; readonly wallMs: number }): boolean | undefined {
    const isFirst = this.#first === undefined && count(this.asked) > 1
    if (!isFirst && !this.#agree(answer, this.#first ?? answer, at.wallMs)) return undefined
    this.tookMs[position] = at.monoMs - this.times.startedAtMs
    if (!isFirst) return true
    this.#first = answer
    this.#firstPosition = position
    return false
  }

  /** Whether both have accepted the same and promised nothing above it, and its value has not expired. */
  #agree(answer: Told, first: Told, wallMs: number): boolean {
    const { accepted } = answer
    if (!isSameBallot(accepted, first.accepted)) return false
    if (compareBallots(answer.promised, accepted) > 0 || compareBallots(first.promised, accepted) > 0) return false
    const state = answer.state ?? first.state ?? (isSameBallot(accepted, NO_BALLOT) ? UNWRITTEN : undefined)
    if (state === undefined || isExpired(state, wallMs)) return false
    this.#state = state
    return true
  }

  /** Gives the tag of the call, which is forgotten. */
  end(): unknown {
    const { tag } = this.#call as LookCall
    this.#call = undefined
    this.#first = undefined
    return tag
  }

  /** The operation that goes on from here. */
  leave(rounds: Rounds): RegisterRead {
    const { keyspace, key, tag, isReader = false } = this.#call as LookCall
    const { startedAtMs: nowMs, deadlineMs } = this.times
    const times = { nowMs, timeoutMs: deadlineMs - nowMs }
    const read = new RegisterRead(
      { keyspace, key, list: this.list, times, isStale: false, isReader, patience: this.#patience },
      rounds,
    )
    read.tag = tag
    read.call = this.#call
    read.resume(this)
    read.goesOn(
      this.#births,
      this.#first === undefined ? undefined : { position: this.#firstPosition, fact: this.#first },
    )
    this.operation = read
    return read
  }

  get value(): Uint8Array | null {
    return this.#state.value
  }

  get revision(): number {
    return visibleRevision(this.#state)
  }

  get expires(): number | undefined {
    return this.#state.expires
  }

  get receipt(): Receipt {
    return new Receipt(this)
  }

  get level(): string {
    return 'linearizable'
  }

  get strict(): true {
    return true
  }

  get settled(): true {
    return true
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
