/** Encodes a version's value or tombstone, author and expiry time, which are the same in every kind of record. */
import { AUTHOR_LENGTH_MAX } from '../../core/model/records/author.ts'
import { Malformed, type ByteReader, type ByteWriter } from './bytes.ts'
import { mayBeState } from '../../core/model/datatypes/state-bytes.ts'

/** Sizes above which a record is refused when it is read. */
export interface RecordLimits {
  readonly valueBytesMax: number
  /** The most actors and single dots in a context, and siblings in a record. */
  readonly entriesMax: number
}

/** The flags in a version's mark. A version without a value is a tombstone. */
const HAS_VALUE = 1
const HAS_AUTHOR = 2
/** Only values can expire. */
const EXPIRES = 4

/** The fields of a version other than its timestamp and operation. */
interface Content {
  readonly by?: string | undefined
  readonly value: Uint8Array | null
  readonly expires?: number | undefined
}

/** Writes the mark (a byte of flags), the author, the expiry time and the value. */
export function writeContent(writer: ByteWriter, { by, value, expires }: Content): void {
  const ends = value !== null && expires !== undefined
  writer.uint8((value === null ? 0 : HAS_VALUE) | (by === undefined ? 0 : HAS_AUTHOR) | (ends ? EXPIRES : 0))
  if (by !== undefined) writer.name(by)
  if (ends) writer.float64(expires)
  if (value !== null) writer.bytes(value)
}

/** Reads the first field of `writeContent`. The author, the expiry time and the value follow, in this order. */
export function readMark(reader: ByteReader): number {
  const mark = reader.uint8()
  const isKnown = mark <= (HAS_VALUE | HAS_AUTHOR | EXPIRES)
  if (!isKnown || (mark & EXPIRES && !(mark & HAS_VALUE))) {
    throw new Malformed('unknown flags in a version')
  }
  return mark
}

/** Whether this is the mark of a value. */
export function isValueMark(mark: number): boolean {
  return (mark | HAS_AUTHOR | EXPIRES) === (HAS_VALUE | HAS_AUTHOR | EXPIRES)
}

export function hasExpiry(mark: number): boolean {
  return (mark & EXPIRES) !== 0
}

export function hasAuthor(mark: number): boolean {
  return (mark & HAS_AUTHOR) !== 0
}

export function readAuthor(reader: ByteReader, mark: number): string | undefined {
  return mark & HAS_AUTHOR ? reader.name(AUTHOR_LENGTH_MAX) : undefined
}

export function readExpiry(reader: ByteReader, mark: number): number | undefined {
  return mark & EXPIRES ? reader.whole() : undefined
}

/** The bytes of a value, or `null` for a tombstone. */
export function readValue(reader: ByteReader, mark: number, limits: RecordLimits): Uint8Array | null {
  return mark & HAS_VALUE ? reader.bytes(limits.valueBytesMax) : null
}

/** The state of a set or map can merge beyond the size limit of a value, and must be replicated in order to shrink. */
export function readSiblingValue(reader: ByteReader, mark: number, limits: RecordLimits): Uint8Array | null {
  const value = mark & HAS_VALUE ? reader.bytes(Infinity) : null
  if (value === null || value.length <= limits.valueBytesMax || mayBeState(value)) return value
  throw new Malformed(`${value.length} bytes are over the limit of ${limits.valueBytesMax}`)
}
