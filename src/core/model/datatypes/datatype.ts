/**
 * Mergeable types (CRDTs): applies changes to values in keyspaces with a type, and reads them.
 *
 * A value is a state that can be merged with any other state of the key. The coordinating replica merges the states of
 * its siblings, applies the change, and stores the result in their place. So a key usually has one sibling, and at most
 * one for each replica. Each write has one dot however often it is retried (dots/dot-assigner.ts), so each change counts
 * once. The other replicas only store and merge records.
 *
 * Invariant: a write's context includes a dot only if the write's state includes that dot's effect. A change that has
 * to see more than the coordinating replica may hold, such as a delete, carries the states and context of a read.
 */
import { renamedPairs, withAllUpTo } from '../records/causal-context.ts'
import { byDot, deltaOf, nextDot, type Dot, type UnassignedWrite } from '../records/dotted-record.ts'
import type { DottedRecord, Version } from '../records/record.ts'
import {
  addTo,
  decodeCounter,
  encodeCounter,
  isSmall,
  joinCounters,
  resetCounter,
  totalOf,
  type CounterState,
} from './counter-state.ts'
import {
  bytesOf,
  replaceAll,
  textOf,
  decodeFields,
  encodeFields,
  joinFields,
  NO_FIELDS,
  replaceFields,
  type NamedPart,
  type TypedField,
  type FieldState,
} from './field-state.ts'
import { damaged, fieldBytes, NUMBER_BYTES, StateReader, StateWriter } from './state-bytes.ts'
import { QuorateError } from '../../base/errors.ts'

/** The type of the values in a keyspace. */
export type Datatype = 'counter' | 'set' | 'map'
export const DATATYPES: readonly Datatype[] = ['counter', 'set', 'map']

/** A change of one key. Counters have `add` and `clear`, sets and maps the others. */
export type Change =
  | { readonly kind: 'add'; readonly amount: number }
  /** Replaces all fields of the same name. In a set, `content` is empty. */
  | { readonly kind: 'put'; readonly name: Uint8Array; readonly content: Uint8Array }
  | { readonly kind: 'remove'; readonly name: Uint8Array }
  | { readonly kind: 'clear' }
  /** Several values of a set. Each gets a dot, and the write has the last one. */
  | { readonly kind: 'put-all'; readonly names: readonly Uint8Array[] }
  /** These two are like `put-all`, and need the capability `gathered-changes`. */
  | { readonly kind: 'remove-all'; readonly names: readonly Uint8Array[] }
  | { readonly kind: 'put-fields'; readonly names: readonly Uint8Array[]; readonly contents: readonly Uint8Array[] }

const KINDS = ['add', 'put', 'remove', 'clear', 'put-all', 'remove-all', 'put-fields'] as const
/** A flag in the kind byte: without it, a replica of 0.3.0 refuses to shrink a state that is beyond `valueBytesMax`. */
const TAKES_LARGE = 0x80

/**
 * The expiry time of a state without a value: the first millisecond, so it is a tombstone by every clock. It keeps its
 * bytes, since concurrent writes are merged with it.
 */
const LONG_AGO = 1
const NO_CONTENT = new Uint8Array(0)

/** Encodes a change for the coordinating replica, with the versions that the writer has read. */
export function encodeChange(change: Change, read: readonly Version[]): Uint8Array {
  const parts = [...partsOf(change), ...statesOf(read)]
  const sizeBytes = parts.reduce((sum, part) => sum + fieldBytes(part), 1 + NUMBER_BYTES)
  const writer = new StateWriter(sizeBytes)
  writer.uint8(KINDS.indexOf(change.kind) | TAKES_LARGE)
  writer.number(change.kind === 'add' ? change.amount : 'names' in change ? change.names.length : 0)
  for (const part of parts) writer.field(part)
  return writer.bytes
}

function partsOf(change: Change): readonly Uint8Array[] {
  if ('names' in change) return 'contents' in change ? [...change.names, ...change.contents] : change.names
  return 'name' in change ? [change.name, ...('content' in change ? [change.content] : [])] : []
}

interface ChangeRequestParts {
  readonly change: Change
  readonly states: readonly Uint8Array[]
}

function decodeChange(bytes: Uint8Array): ChangeRequestParts {
  const reader = new StateReader(bytes)
  const head = reader.uint8()
  const amount = reader.number()
  const change = changeOf(KINDS[head & ~TAKES_LARGE], amount, reader)
  const states: Uint8Array[] = []
  while (!reader.done) states.push(reader.field())
  return { change, states }
}

function changeOf(kind: Change['kind'] | undefined, amount: number, reader: StateReader): Change {
  switch (kind) {
    case 'add':
      return { kind, amount }
    case 'put':
      return { kind, name: reader.field(), content: reader.field() }
    case 'remove':
      return { kind, name: reader.field() }
    case 'clear':
      return { kind }
    case 'put-all':
    case 'remove-all':
      return { kind, names: readParts(reader, amount) }
    case 'put-fields':
      return { kind, names: readParts(reader, amount), contents: readParts(reader, amount) }
    case undefined:
      throw damaged()
  }
}

function readParts(reader: StateReader, count: number): Uint8Array[] {
  const parts = [reader.field()]
  while (parts.length < count) parts.push(reader.field())
  return parts
}

function namedPartsOf(change: Extract<Change, { readonly names: unknown }>): readonly NamedPart[] {
  if (change.kind === 'remove-all') return change.names.map((name) => ({ name }))
  const contents = change.kind === 'put-fields' ? change.contents : []
  return change.names.map((name, index) => ({ name, content: contents[index] ?? NO_CONTENT }))
}

/**
 * Like `assign` (records/dotted-record.ts), for a write whose value is a change. Its context has to include that of the
 * record. Returns `undefined` if a counter would leave the safe integers, or a state would grow beyond `bytesMax`; one
 * that merges took beyond it can shrink. Throws `QUORATE_STORAGE` for bytes that are no change of this type.
 */
export function assignChange(
  type: Datatype,
  record: DottedRecord,
  actor: number,
  write: UnassignedWrite & { readonly value: Uint8Array; readonly bytesMax?: number },
): DottedRecord | undefined {
  const first = nextDot(record, actor, write.context)
  const { change, states } = decodeChange(write.value)
  const held = [...statesOf(record.siblings), ...states]
  const after =
    type === 'counter' ? countedOn(held, change, first) : withFields(held, change, { ...first, at: write.at })
  if (after === undefined) return undefined
  const { value, isEmpty, hasGrown } = after
  if (value.length > (write.bytesMax ?? Infinity) && hasGrown) return undefined
  const dot = 'names' in change ? { actor, counter: first.counter + change.names.length - 1 } : first
  const context = dot === first ? write.context : withAllUpTo(write.context, dot)
  return deltaOf(
    { op: write.op, at: write.at, by: write.by, context, value, expires: isEmpty ? LONG_AGO : undefined },
    dot,
  )
}

interface After {
  readonly hasGrown: boolean
  readonly value: Uint8Array
  readonly isEmpty: boolean
}

function countedOn(held: readonly Uint8Array[], change: Change, dot: Dot): After | undefined {
  if (change.kind !== 'add' && change.kind !== 'clear') throw damaged()
  const before = counterOf(held)
  const state = change.kind === 'add' ? addTo(before, dot, change.amount) : resetCounter(before)
  if (isSmall(state)) return { value: encodeCounter(state), isEmpty: false, hasGrown: change.kind === 'add' }
  if (!state.every(({ sum }) => Number.isSafeInteger(sum))) return undefined
  const total = totalOf(state)
  // A counter that merges took beyond the range may move back towards it.
  const isAllowed = Number.isSafeInteger(Number(total ?? 0n)) || (total ?? 0n) ** 2n < (totalOf(before) ?? 0n) ** 2n
  return isAllowed
    ? { value: encodeCounter(state), isEmpty: total === undefined, hasGrown: change.kind === 'add' }
    : undefined
}

function withFields(held: readonly Uint8Array[], change: Change, write: Dot & { readonly at: number }): After {
  if (change.kind === 'add') throw damaged()
  const before = fieldsOf(held)
  const state =
    'names' in change
      ? replaceAll(before, write, namedPartsOf(change))
      : replaceFields(before, write, change.kind === 'clear' ? {} : change)
  const hasGrown = bytesOf(state.fields) > bytesOf(before.fields)
  return { value: encodeFields(state), isEmpty: state.fields.length === 0, hasGrown }
}

/** The value of a counter, or `undefined` if there is none. Throws `QUORATE_LIMIT` if it is no safe integer. */
export function readCounter(versions: readonly Version[]): number | undefined {
  const total = totalOf(counterOf(statesOf(versions)))
  if (total === undefined) return undefined
  if (Number.isSafeInteger(Number(total))) return Number(total)
  const message = `concurrent additions have brought the counter to ${total}, which is not a safe integer: subtract from it, or delete it`
  throw new QuorateError('QUORATE_LIMIT', message)
}

export function hasValue(type: Datatype, versions: readonly Version[]): boolean {
  const states = statesOf(versions)
  return type === 'counter' ? totalOf(counterOf(states)) !== undefined : fieldsOf(states).fields.length > 0
}

/** The fields of a set or map, the earliest write first. Of concurrent contents of a field the latest wins. */
export function readFields(versions: readonly Version[]): readonly TypedField[] {
  const latest = new Map<string, TypedField>()
  for (const field of fieldsOf(statesOf(versions)).fields.toSorted(byTime)) latest.set(textOf(field.name), field)
  return [...latest.values()]
}

export function renameActors(type: Datatype, state: Uint8Array, rename: (actor: number) => number): Uint8Array {
  const renamed = <Part extends Dot>(parts: readonly Part[]): Part[] =>
    parts.map((part) => ({ ...part, actor: rename(part.actor) })).toSorted(byDot)
  if (type === 'counter') return encodeCounter(renamed(decodeCounter(state)))
  const { seen, fields } = decodeFields(state)
  return encodeFields({ seen: { ...seen, vector: renamedPairs(seen.vector, rename) }, fields: renamed(fields) })
}

function statesOf(versions: readonly Version[]): Uint8Array[] {
  const states: Uint8Array[] = []
  for (const { value } of versions) if (value !== null) states.push(value)
  return states
}

function counterOf(states: readonly Uint8Array[]): CounterState {
  return joined(states, decodeCounter, joinCounters) ?? []
}

function fieldsOf(states: readonly Uint8Array[]): FieldState {
  return joined(states, decodeFields, joinFields) ?? NO_FIELDS
}

/** Joins by halves, since adding one state after the other would copy the result for each of them. */
function joined<State>(
  states: readonly Uint8Array[],
  decode: (bytes: Uint8Array) => State,
  join: (a: State, b: State) => State,
): State | undefined {
  if (states.length <= 1) return states[0] && decode(states[0])
  const half = states.length >> 1
  return join(joined(states.slice(0, half), decode, join) as State, joined(states.slice(half), decode, join) as State)
}

function byTime(a: TypedField, b: TypedField): number {
  return a.at - b.at || a.actor - b.actor || a.counter - b.counter
}
