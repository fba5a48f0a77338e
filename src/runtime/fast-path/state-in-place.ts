/**
 * The state of a register where it stands in memory, read without an object for each part of it: a value that does not
 * expire, as `writeState` wrote it.
 */
import type { Ballot } from '../../core/base/ballot.ts'
import { GENERATION_MAX } from '../../core/model/leases/group.ts'
import { PROPOSERS_MAX, REMEMBERED_MAX } from '../../core/model/paxos/register-state.ts'
import type { ByteWriter } from '../codec/bytes.ts'
import { KIND_ACCEPTOR, REGISTER_LAYOUT } from '../codec/record-codec.ts'
import { endOfValue, isContent, isWholeNumber } from './sole-sibling.ts'
import { hasAuthor, hasExpiry, type RecordLimits } from '../codec/value-bytes.ts'

const COUNT_BYTES = 2
const NUMBER_BYTES = 8
/** Identity, time and revision. */
const OPERATION_BYTES = 3 * NUMBER_BYTES
/** A state begins with its revision. */
const TOKEN_AT = 16
const COUNT_AT = 24
const OPERATIONS_AT = COUNT_AT + COUNT_BYTES

export const BALLOT_BYTES = 24

const NO_BYTES = new Uint8Array(0)

export function ballotAt(view: DataView, at: number): Ballot {
  const counter = view.getFloat64(at, true)
  return {
    counter,
    proposer: view.getFloat64(at + NUMBER_BYTES, true),
    step: view.getFloat64(at + 2 * NUMBER_BYTES, true),
  }
}

export class StateInPlace {
  end = 0
  #bytes: Uint8Array = NO_BYTES
  #view: DataView = new DataView(NO_BYTES.buffer)
  #start = 0
  #operationsEnd = 0
  #markAt = 0
  #promisedAt = 0

  /** Looks at the state that begins here. Returns false if it is another one, or does not end by `end`. */
  readState(bytes: Uint8Array, view: DataView, start: number, end: number): boolean {
    if (start + OPERATIONS_AT > end) return false
    const operationsEnd = start + OPERATIONS_AT + NUMBER_BYTES * view.getUint16(start + COUNT_AT, true)
    if (operationsEnd + COUNT_BYTES > end) return false
    const markAt = operationsEnd + COUNT_BYTES + NUMBER_BYTES * view.getUint16(operationsEnd, true)
    if (markAt >= end || hasAuthor(bytes[markAt] as number) || hasExpiry(bytes[markAt] as number)) return false
    this.#bytes = bytes
    this.#view = view
    this.#start = start
    this.#operationsEnd = operationsEnd
    this.#markAt = markAt
    this.end = endOfValue(bytes, view, markAt, end)
    return this.end >= 0
  }

  /** Reads the state in the stored record of a register. */
  read(bytes: Uint8Array, view: DataView, start: number, end: number): boolean {
    const { kindAt, kind, acceptedAt, stateAt } = REGISTER_LAYOUT
    this.#promisedAt = start + acceptedAt
    if (bytes[start + kindAt] === KIND_ACCEPTOR) return this.readState(bytes, view, start + stateAt + BALLOT_BYTES, end)
    return bytes[start + kindAt] === kind && this.readState(bytes, view, start + stateAt, end)
  }

  /** The first ballot of such a record. It is the accepted one unless a higher one was promised. */
  get promised(): Ballot {
    return ballotAt(this.#view, this.#promisedAt)
  }

  /** The accepted ballot of such a record. */
  get accepted(): Ballot {
    return ballotAt(this.#view, this.#start - BALLOT_BYTES)
  }

  get #revision(): number {
    return this.#view.getFloat64(this.#start, true)
  }

  get #operations(): number {
    return (this.#operationsEnd - this.#start - OPERATIONS_AT) / OPERATION_BYTES
  }

  /** Whether this is what `writeState` writes, within the limits: reading has only found out where everything stands. */
  isSound(limits: RecordLimits): boolean {
    const view = this.#view
    const start = this.#start
    const operationsEnd = this.#operationsEnd
    const proposers = view.getUint16(operationsEnd, true) / 2
    if (!Number.isInteger(this.#operations) || !Number.isInteger(proposers) || proposers > PROPOSERS_MAX) return false
    if (!this.#areWhole(start, start + COUNT_AT) || view.getFloat64(start + TOKEN_AT, true) > GENERATION_MAX)
      return false
    for (let at = start + OPERATIONS_AT; at < operationsEnd; at += OPERATION_BYTES) {
      const isPast = view.getFloat64(at + 2 * NUMBER_BYTES, true) <= this.#revision
      if (!isPast || !this.#areWhole(at, at + OPERATION_BYTES)) return false
    }
    return (
      this.#areWhole(operationsEnd + COUNT_BYTES, this.#markAt) && isContent(this.#bytes, view, this.#markAt, limits)
    )
  }

  /** As `canKeep` of the core. */
  canKeep(before: StateInPlace, kept: number): boolean {
    const fits = this.#operations + kept <= REMEMBERED_MAX
    return fits && before.#operations >= kept && this.#revision >= before.#revision
  }

  /** Writes what `withKept` of the core makes. */
  writeWithKept(writer: ByteWriter, before: StateInPlace, kept: number): void {
    const countAt = writer.length + COUNT_AT
    const keptAt = before.#start + OPERATIONS_AT
    writer.rawFrom(this.#bytes, this.#view, { start: this.#start, end: this.#operationsEnd })
    writer.uint16At(countAt, 3 * (this.#operations + kept))
    writer.rawFrom(before.#bytes, before.#view, { start: keptAt, end: keptAt + OPERATION_BYTES * kept })
    writer.rawFrom(this.#bytes, this.#view, { start: this.#operationsEnd, end: this.end })
  }

  #areWhole(start: number, end: number): boolean {
    for (let at = start; at < end; at += NUMBER_BYTES) if (!isWholeNumber(this.#view.getFloat64(at, true))) return false
    return true
  }
}
