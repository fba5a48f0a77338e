/** Changes of typed keys, as HTTP requests and commands express them: `add` and `remove` for every type. */
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import { DATATYPES, type Datatype } from '../../core/model/datatypes/datatype.ts'
import type { Receipt } from '../../core/requests/receipt.ts'
import type { CallOptions } from '../../api/calls/call-options.ts'
import type { Store } from '../../api/node/store.ts'
import type { MergeOptions } from '../../api/maps/typed-calls.ts'
import { CounterKeyspace, SetKeyspace, type MapKeyspace } from '../../api/maps/typed-keyspace.ts'

export type AnyTyped = CounterKeyspace | SetKeyspace | MapKeyspace

export interface TypedChange {
  readonly kind: 'add' | 'remove'
  readonly key: string
  /**
   * A number for a counter, or a value for a set. For a map, an object with the field to write, or the name of the field to
   * remove.
   */
  readonly value: unknown
}

export function changeTyped(
  keyspace: AnyTyped,
  { kind, key, value }: TypedChange,
  options: MergeOptions,
): Promise<Receipt> {
  if (keyspace instanceof CounterKeyspace) {
    if (kind === 'add') return keyspace.add(key, value as number, options)
    throw invalid('nothing can be removed from a counter: add a negative number, or delete the key')
  }
  if (keyspace instanceof SetKeyspace) return keyspace[kind](key, value, options)
  if (kind === 'remove') return keyspace.remove(key, value as string, options)
  const fields = typeof value === 'object' && value !== null ? Object.entries(value) : []
  const [field] = fields
  if (field !== undefined && fields.length === 1 && !Array.isArray(value)) {
    return keyspace.set(key, field[0], field[1], options)
  }
  throw invalid(`${shown(value)} is not a field of a map: give an object with one field, such as {"age":30}`)
}

/**
 * Opens the keyspace for a change: as registered, or a new one if the caller names its type. Rejects with
 * `QUORATE_KEYSPACE_MISMATCH` if it has another type or none.
 */
export async function typedFor(
  store: Store,
  name: string,
  type: Datatype | undefined,
  call: CallOptions = {},
): Promise<AnyTyped | undefined> {
  const definition = await store.registeredFor(name, call)
  const known = definition && store.typedAs(definition)
  if (known !== undefined && (type === undefined || type === known.type)) return known
  if (type !== undefined && definition === undefined) await store.createAsHeld(name, call)
  if (type !== undefined) return store.forRequests.map(name, { type } as { readonly type: 'counter' })
  if (definition === undefined) return undefined
  const message = `the values of keyspace ${name} have no type: write them whole`
  throw new QuorateError('QUORATE_KEYSPACE_MISMATCH', message)
}

export function datatypeOf(text: string | undefined): Datatype | undefined {
  const type = DATATYPES.find((known) => known === text)
  if (type !== undefined || text === undefined) return type
  throw invalid(`type is ${shown(text)}: use ${DATATYPES.join(', ')}`)
}
