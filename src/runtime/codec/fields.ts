/**
 * Field codecs, which write, read and validate the fields of messages.
 *
 * A table lists a message's fields in wire order, so one description serves both directions. Messages of gets and puts
 * are packed by hand instead (message-codec.ts), because that is faster.
 */
import { Malformed, type ByteReader, type ByteWriter } from './bytes.ts'
import type { RecordLimits } from './value-bytes.ts'

export interface MessageLimits extends RecordLimits {
  readonly keyBytesMax: number
  /** The most records in one page of a scan. */
  readonly pageEntriesMax: number
}

/** The fields of a message that were read so far. */
type Earlier = Readonly<Record<string, unknown>>

export interface Field<Of> {
  write(writer: ByteWriter, value: Of): void
  /** Throws `Malformed` for anything that `write` would not have written within the limits. */
  read(reader: ByteReader, limits: MessageLimits, earlier: Earlier): Of
}

/** The fields of an object in wire order. Its `kind` is known from elsewhere. */
export type Table<Of> = { readonly [Name in Exclude<keyof Of, 'kind'>]-?: Field<Of[Name]> }

/** A table for each kind of a union. */
export type Tables<Of extends { readonly kind: string }> = {
  readonly [Kind in Of['kind']]: Table<Extract<Of, { readonly kind: Kind }>>
}

export const uint8: Field<number> = {
  write: (writer, value) => writer.uint8(value),
  read: (reader) => reader.uint8(),
}

export const uint16: Field<number> = {
  write: (writer, value) => writer.uint16(value),
  read: (reader) => reader.uint16(),
}

export const uint32: Field<number> = {
  write: (writer, value) => writer.uint32(value),
  read: (reader) => reader.uint32(),
}

export const float64: Field<number> = {
  write: (writer, value) => writer.float64(value),
  read: (reader) => reader.float64(),
}

/** From 0 to 2^53 - 1. */
export const whole: Field<number> = {
  write: (writer, value) => writer.float64(value),
  read: (reader) => reader.whole(),
}

export const flag: Field<boolean> = {
  write: (writer, value) => writer.uint8(value ? 1 : 0),
  read: (reader) => reader.flag(),
}

export function text(sizeBytesMax: number): Field<string> {
  return { write: (writer, value) => writer.text(value), read: (reader) => reader.text(sizeBytesMax) }
}

/** At most `countMax` whole numbers, in groups of this size. */
export function numbers(countMax: number, group: number): Field<readonly number[]> {
  return { write: (writer, value) => writer.numbers(value), read: (reader) => reader.numbers(countMax, group) }
}

/** The field, but only with values that pass the test. */
export function only<Of>(
  field: Field<Of>,
  isAllowed: (value: Of, limits: MessageLimits) => boolean,
  flaw: (value: Of) => string,
): Field<Of> {
  return {
    write: (writer, value) => field.write(writer, value),
    read: (reader, limits, earlier) => {
      const value = field.read(reader, limits, earlier)
      if (!isAllowed(value, limits)) throw new Malformed(flaw(value))
      return value
    },
  }
}

/** A finite number that is not negative. */
export const amount: Field<number> = only(
  float64,
  (value) => Number.isFinite(value) && value >= 0,
  (value) => `${value} is no amount`,
)

/** A flag, and the value if it is set. */
export function optional<Of>(field: Field<Of>): Field<Of | undefined> {
  return {
    write: (writer, value) => {
      flag.write(writer, value !== undefined)
      if (value !== undefined) field.write(writer, value)
    },
    read: (reader, limits, earlier) => (reader.flag() ? field.read(reader, limits, earlier) : undefined),
  }
}

/** A count and that many items. A count that is too high ends in `Malformed` at the end of the bytes. */
export function list<Of>(count: Field<number>, item: Field<Of>): Field<readonly Of[]> {
  return {
    write: (writer, items) => {
      count.write(writer, items.length)
      for (const one of items) item.write(writer, one)
    },
    read: (reader, limits, earlier) => {
      const items: Of[] = []
      for (let left = count.read(reader, limits, earlier); left > 0; left--) {
        items.push(item.read(reader, limits, earlier))
      }
      return items
    },
  }
}

/** The fields of a table one after the other, with nothing between them. */
export function fields<Of extends object>(table: Table<Of>, kind?: string): Field<Of> {
  const columns = Object.entries(table) as [keyof Of & string, Field<unknown>][]
  return {
    write: (writer, value) => {
      for (const [name, field] of columns) field.write(writer, value[name])
    },
    read: (reader, limits) => {
      const read: Record<string, unknown> = kind === undefined ? {} : { kind }
      for (const [name, field] of columns) read[name] = field.read(reader, limits, read)
      return read as Of
    },
  }
}

/** One of these, encoded as its index. */
export function oneOf<const Of>(choices: readonly Of[], flaw: (index: number) => string): Field<Of> {
  return {
    write: (writer, value) => writer.uint8(choices.indexOf(value)),
    read: (reader) => {
      const index = reader.uint8()
      if (index >= choices.length) throw new Malformed(flaw(index))
      return choices[index] as Of
    },
  }
}

/** A union: the index of its kind among the tables, then the fields of that kind. */
export function union<Of extends { readonly kind: string }>(name: string, tables: Tables<Of>): Field<Of> {
  const kinds = Object.keys(tables) as Of['kind'][]
  const kindOf = oneOf(kinds, (index) => `unknown value ${index} for \`${name}\``)
  const variants = new Map(kinds.map((kind) => [kind, fields<Of>(tables[kind] as unknown as Table<Of>, kind)]))
  return {
    write: (writer, value) => {
      kindOf.write(writer, value.kind)
      variants.get(value.kind)?.write(writer, value)
    },
    read: (reader, limits, earlier) => {
      const kind = kindOf.read(reader, limits, earlier)
      return (variants.get(kind) as Field<Of>).read(reader, limits, earlier)
    },
  }
}
