/**
 * The state of a set or a map: its fields, each with the dot of the write that put it there, and the context of all writes
 * that the state includes.
 *
 * A field that one copy has and the other lacks was removed if the other copy's context includes its dot, and is new
 * otherwise. So a removal needs no tombstone, and an addition that it has not seen stays: an observed-remove set like
 * Riak's `riak_dt_orswot`. A set keeps its values as fields without content.
 */
import { isSameBytes } from '../../base/same-bytes.ts'
import { EMPTY_CONTEXT, joinContexts, seenUpTo, withAllUpTo, type CausalContext } from '../records/causal-context.ts'
import { byDot, type Dot } from '../records/dotted-record.ts'
import { damaged, fieldBytes, NUMBER_BYTES, StateReader, StateWriter } from './state-bytes.ts'

export interface TypedField extends Dot {
  /** The hybrid logical time of the write. Of contents that were written concurrently the latest is shown. */
  readonly at: number
  readonly name: Uint8Array
  readonly content: Uint8Array
}

export interface FieldState {
  /** Without gaps: a write includes all that its coordinating replica wrote before. */
  readonly seen: CausalContext
  /** Sorted by dot. Dots are unique. */
  readonly fields: readonly TypedField[]
}

/** A field to put, or without a content to remove. */
export interface NamedPart {
  readonly name: Uint8Array
  readonly content?: Uint8Array
}

export const NO_FIELDS: FieldState = { seen: EMPTY_CONTEXT, fields: [] }

export function joinFields(a: FieldState, b: FieldState): FieldState {
  const fields: TypedField[] = []
  let [i, j] = [0, 0]
  while (i < a.fields.length || j < b.fields.length) {
    const [one, other] = [a.fields[i], b.fields[j]]
    const order = one === undefined ? 1 : other === undefined ? -1 : byDot(one, other)
    if (order === 0) fields.push(one as TypedField)
    else if (order < 0 && !includes(b.seen, one as TypedField)) fields.push(one as TypedField)
    else if (order > 0 && !includes(a.seen, other as TypedField)) fields.push(other as TypedField)
    if (order <= 0) i++
    if (order >= 0) j++
  }
  return { seen: joinContexts(a.seen, b.seen), fields }
}

/** The state after a write, which replaces all fields of the same name, or all fields if it has none. */
export function replaceFields(
  state: FieldState,
  { actor, counter, at }: Pick<TypedField, 'actor' | 'counter' | 'at'>,
  { name, content }: Partial<Pick<TypedField, 'name' | 'content'>>,
): FieldState {
  const seen = withAllUpTo(state.seen, { actor, counter })
  const fields = name === undefined ? [] : state.fields.filter((field) => !isSameBytes(field.name, name))
  if (name === undefined || content === undefined) return { seen, fields }
  const put = { actor, counter, at, name, content }
  const offset = fields.findIndex((field) => byDot(field, put) > 0)
  return { seen, fields: fields.toSpliced(offset < 0 ? fields.length : offset, 0, put) }
}

/** The state after a write that puts these fields, or removes those without a content. Their dots begin with the given one. */
export function replaceAll(
  state: FieldState,
  { actor, counter, at }: Pick<TypedField, 'actor' | 'counter' | 'at'>,
  parts: readonly NamedPart[],
): FieldState {
  const changed = new Map(
    parts.map(({ name, content }, index) => [
      textOf(name),
      content && { actor, counter: counter + index, at, name, content },
    ]),
  )
  const sums = new Set(parts.map(({ name }) => sumOf(name)))
  const others = state.fields.filter(({ name }) => !sums.has(sumOf(name)) || !changed.has(textOf(name)))
  const seen = withAllUpTo(state.seen, { actor, counter: counter + parts.length - 1 })
  return { seen, fields: [...others, ...changed.values().filter((field) => field !== undefined)].toSorted(byDot) }
}

/** A hash that rules most names out, at a fraction of the cost of their text. */
function sumOf(name: Uint8Array): number {
  let sum = 0
  for (let at = 0; at < name.length; at++) sum = (31 * sum + (name[at] as number)) & 0xff_ffff
  return sum
}

const latin1 = new TextDecoder('latin1')

/** Maps different bytes to different strings, which UTF-8 decoding does not. */
export function textOf(name: Uint8Array): string {
  return latin1.decode(name)
}

export function bytesOf(fields: readonly TypedField[]): number {
  return fields.reduce((sum, { name, content }) => sum + 3 * NUMBER_BYTES + fieldBytes(name) + fieldBytes(content), 0)
}

export function encodeFields({ seen: { vector }, fields }: FieldState): Uint8Array {
  const writer = new StateWriter(4 + vector.length * NUMBER_BYTES + bytesOf(fields))
  writer.uint32(vector.length)
  for (const number of vector) writer.number(number)
  for (const { actor, counter, at, name, content } of fields) {
    writer.number(actor)
    writer.number(counter)
    writer.number(at)
    writer.field(name)
    writer.field(content)
  }
  return writer.bytes
}

export function decodeFields(bytes: Uint8Array): FieldState {
  const reader = new StateReader(bytes)
  const vector: number[] = []
  for (let left = reader.uint32(); left > 0; left--) vector.push(reader.number())
  const fields: TypedField[] = []
  while (!reader.done) {
    const field = {
      actor: reader.number(),
      counter: reader.number(),
      at: reader.number(),
      name: reader.field(),
      content: reader.field(),
    }
    const last = fields.at(-1)
    if (last !== undefined && byDot(last, field) >= 0) throw damaged()
    fields.push(field)
  }
  return { seen: { vector, cloud: [] }, fields }
}

function includes(seen: CausalContext, { actor, counter }: Dot): boolean {
  return counter <= seenUpTo(seen, actor)
}
