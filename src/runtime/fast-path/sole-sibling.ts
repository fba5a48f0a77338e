/**
 * A dotted record where it stands in memory, read without an object for each part of it: the record of nearly every key in
 * a keyspace with siblings. It has one version, a value, and its context has no single dots.
 */
import { Digest } from '../../core/base/hash.ts'
import { AUTHOR_LENGTH_MAX } from '../../core/model/records/author.ts'
import type { ByteWriter } from '../codec/bytes.ts'
import { isPrintable } from '../codec/names.ts'
import { DOTTED_KINDS } from '../codec/record-codec.ts'
import { hasAuthor, hasExpiry, isValueMark, type RecordLimits } from '../codec/value-bytes.ts'
import { AHEAD_MARK } from '../../core/model/records/rank.ts'

const COUNT_BYTES = 2
const NUMBER_BYTES = 8
/** Of the vector. */
const PAIR_BYTES = 2 * NUMBER_BYTES
const VALUE_LENGTH_BYTES = 4
/** No single dots, and one sibling: two numbers of 16 bits, read as one of 32. */
const SOLE = 0x0001_0000

const AHEAD = AHEAD_MARK.codePointAt(0)
const NO_BYTES = new Uint8Array(0)

export class SoleSibling {
  bytes: Uint8Array = NO_BYTES
  view: DataView = new DataView(NO_BYTES.buffer)
  /** Where the record begins, and where it ends without the writes that it replaced. */
  start = 0
  end = 0
  /** The vector's pairs of an actor and a counter. */
  vectorAt = 0
  vectorEnd = 0
  /** Where actor, counter, operation and time of the version stand. */
  dotAt = 0
  markAt = 0
  isKept = false

  /** Looks at the record that begins here. Returns false if it is another one, or does not end by `end`. */
  read(bytes: Uint8Array, view: DataView, start: number, end: number): boolean {
    const kind = bytes[start]
    this.isKept = kind === DOTTED_KINDS.kept
    const vectorAt = start + 1 + COUNT_BYTES
    if ((kind !== DOTTED_KINDS.travelling && !this.isKept) || vectorAt > end) return false
    const count = view.getUint16(start + 1, true)
    const vectorEnd = vectorAt + NUMBER_BYTES * count
    const dotAt = vectorEnd + 2 * COUNT_BYTES
    const markAt = dotAt + 4 * NUMBER_BYTES
    if (count % 2 !== 0 || markAt >= end || view.getUint32(vectorEnd, true) !== SOLE) return false
    const contentEnd = endOfValue(bytes, view, markAt, end)
    if (contentEnd < 0) return false
    // A frame is younger than this object, so each store of it goes through the collector's write barrier.
    if (this.view !== view) {
      this.bytes = bytes
      this.view = view
    }
    this.start = start
    this.vectorAt = vectorAt
    this.vectorEnd = vectorEnd
    this.dotAt = dotAt
    this.markAt = markAt
    this.end = contentEnd
    return true
  }

  get actor(): number {
    return this.view.getFloat64(this.dotAt, true)
  }

  get counter(): number {
    return this.view.getFloat64(this.dotAt + NUMBER_BYTES, true)
  }

  get op(): number {
    return this.view.getFloat64(this.dotAt + 2 * NUMBER_BYTES, true)
  }

  get at(): number {
    return this.view.getFloat64(this.dotAt + 3 * NUMBER_BYTES, true)
  }

  get expires(): number {
    return expiryIn(this.bytes, this.view, this.markAt)
  }

  /** Whether a write with this timestamp certainly ranks above the version (core/model/records/rank.ts). */
  isBelow(at: number): boolean {
    const { bytes, markAt } = this
    const lastOfAuthor = hasAuthor(bytes[markAt] as number) ? bytes[markAt + 1 + (bytes[markAt + 1] as number)] : 0
    return this.at < at && lastOfAuthor !== AHEAD
  }

  /** Whether this is what `writeRecord` writes, within the limits: `read` has only found out where everything stands. */
  isSound(limits: RecordLimits): boolean {
    const { bytes, view, vectorAt, vectorEnd, markAt, actor, counter, op, at } = this
    const isCovered = counter > 0 && seenIn(view, vectorAt, vectorEnd, actor) >= counter
    const isWhole = isWholeNumber(counter) && isWholeNumber(op) && isWholeNumber(at)
    return isCovered && isWhole && isVector(view, vectorAt, vectorEnd, limits) && isContent(bytes, view, markAt, limits)
  }

  /** Whether the context includes the other one. */
  covers(other: SoleSibling): boolean {
    return coversVector(this, other)
  }

  /** Up to which counter of an actor the context includes all dots. */
  seenUpTo(actor: number): number {
    return seenIn(this.view, this.vectorAt, this.vectorEnd, actor)
  }

  /** As `digestDotted`. */
  digest(): number {
    const digest = new Digest()
    const { view, vectorAt, vectorEnd, dotAt } = this
    // One loop takes the vector, the number of single dots, and the dot. V8 then keeps the digest in registers.
    for (let at = vectorAt; at < dotAt + PAIR_BYTES; at = at === vectorEnd ? dotAt : at + NUMBER_BYTES) {
      digest.add(at === vectorEnd ? 0 : view.getFloat64(at, true))
    }
    return digest.value()
  }
}

/** A version vector that stands in memory. */
export interface VectorIn {
  readonly view: DataView
  readonly vectorAt: number
  readonly vectorEnd: number
}

/** Whether `a` includes all dots of `b`. Both are sorted by actor. */
export function coversVector(a: VectorIn, b: VectorIn): boolean {
  let at = a.vectorAt
  for (let i = b.vectorAt; i < b.vectorEnd; i += PAIR_BYTES) {
    const actor = b.view.getFloat64(i, true)
    while (at < a.vectorEnd && a.view.getFloat64(at, true) < actor) at += PAIR_BYTES
    if (at >= a.vectorEnd || a.view.getFloat64(at, true) !== actor) return false
    if (a.view.getFloat64(at + NUMBER_BYTES, true) < b.view.getFloat64(i + NUMBER_BYTES, true)) return false
  }
  return true
}

/** Whether these are pairs as a context has them: by actor, each once, with counters from 1. */
export function isVector(view: DataView, start: number, end: number, { entriesMax }: RecordLimits): boolean {
  if (end - start > PAIR_BYTES * entriesMax || (end - start) % PAIR_BYTES !== 0) return false
  let last = -1
  for (let at = start; at < end; at += PAIR_BYTES) {
    const actor = view.getFloat64(at, true)
    const counter = view.getFloat64(at + NUMBER_BYTES, true)
    if (!(actor > last) || !isWholeNumber(actor) || !isWholeNumber(counter) || counter === 0) return false
    last = actor
  }
  return true
}

/** The counter of an actor in a vector; 0 if it has none. */
export function seenIn(view: DataView, start: number, end: number, actor: number): number {
  for (let at = start; at < end; at += PAIR_BYTES) {
    if (view.getFloat64(at, true) === actor) return view.getFloat64(at + NUMBER_BYTES, true)
  }
  return 0
}

/** Where a value ends, if one with this mark does so by `end`; else -1. */
export function endOfValue(bytes: Uint8Array, view: DataView, markAt: number, end: number): number {
  const mark = bytes[markAt] as number
  if (!isValueMark(mark)) return -1
  const valueAt = endOfAuthor(bytes, markAt) + (hasExpiry(mark) ? NUMBER_BYTES : 0)
  if (valueAt + VALUE_LENGTH_BYTES > end) return -1
  const valueEnd = valueAt + VALUE_LENGTH_BYTES + view.getUint32(valueAt, true)
  return valueEnd <= end ? valueEnd : -1
}

function endOfAuthor(bytes: Uint8Array, markAt: number): number {
  return markAt + 1 + (hasAuthor(bytes[markAt] as number) ? 1 + (bytes[markAt + 1] ?? 0) : 0)
}

/** When the value expires, or `Infinity`. To be asked once `endOfValue` has found the end. */
export function expiryIn(bytes: Uint8Array, view: DataView, markAt: number): number {
  return hasExpiry(bytes[markAt] as number) ? view.getFloat64(endOfAuthor(bytes, markAt), true) : Infinity
}

/** Whether author, expiry and value are allowed. To be asked once `endOfValue` has found the end. */
export function isContent(bytes: Uint8Array, view: DataView, markAt: number, { valueBytesMax }: RecordLimits): boolean {
  let valueAt = markAt + 1
  if (hasAuthor(bytes[markAt] as number)) {
    const size = bytes[valueAt] as number
    if (size < 1 || size > AUTHOR_LENGTH_MAX || !isPrintable(view, valueAt + 1, valueAt + 1 + size)) return false
    valueAt += 1 + size
  }
  if (hasExpiry(bytes[markAt] as number)) {
    if (!isWholeNumber(view.getFloat64(valueAt, true))) return false
    valueAt += NUMBER_BYTES
  }
  return view.getUint32(valueAt, true) <= valueBytesMax
}

/** A record after a dot was assigned: the same vector with a higher counter of its actor, and the new version. */
export interface AssignedSibling {
  readonly vector: VectorIn
  readonly actor: number
  readonly counter: number
  readonly op: number
  readonly at: number
  /** Mark, author and value, where they stand in the request. */
  readonly content: {
    readonly bytes: Uint8Array
    readonly view: DataView
    readonly start: number
    readonly end: number
  }
}

/** Writes a record as `writeRecord` does. */
export function writeAssigned(writer: ByteWriter, { vector, actor, counter, op, at, content }: AssignedSibling): void {
  const { view, vectorAt, vectorEnd } = vector
  writer.uint8(DOTTED_KINDS.travelling)
  let after = vectorAt
  while (after < vectorEnd && view.getFloat64(after, true) < actor) after += PAIR_BYTES
  const before = after
  if (after < vectorEnd && view.getFloat64(after, true) === actor) after += PAIR_BYTES
  writer.uint16((before - vectorAt + PAIR_BYTES + vectorEnd - after) / NUMBER_BYTES)
  for (let i = vectorAt; i < before; i += NUMBER_BYTES) writer.float64(view.getFloat64(i, true))
  writer.float64(actor)
  writer.float64(counter)
  for (let i = after; i < vectorEnd; i += NUMBER_BYTES) writer.float64(view.getFloat64(i, true))
  writer.uint32(SOLE)
  writer.float64(actor)
  writer.float64(counter)
  writer.float64(op)
  writer.float64(at)
  writer.rawFrom(content.bytes, content.view, content)
}

/** From 0 to 2^53 - 1. */
export function isWholeNumber(number: number): boolean {
  return number >= 0 && Number.isSafeInteger(number)
}
