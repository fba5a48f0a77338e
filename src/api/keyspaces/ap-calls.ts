/**
 * The application's gets and puts. One object is the call, its ticket, and the conversion of its result.
 *
 * They are classes instead of literals. Calls that begin together are all alive at the next garbage collection, and V8
 * then pretenures such literals. Each keeps its young result alive, and a get can take three times as long.
 */
import type { GetResult } from '../../core/ap/get-plan.ts'
import type { PutResult } from '../../core/ap/put-plan.ts'
import type { CausalContext } from '../../core/model/records/causal-context.ts'
import type { Repair } from '../../core/model/options/options.ts'
import type { Level } from '../../core/model/quorum/level.ts'
import type { Exposure, GetCall, PutCall } from '../../core/requests/coordinator-calls.ts'
import type { Keyspace } from '../../core/requests/keyspace.ts'
import type { OperationId } from '../../core/requests/operation-name.ts'
import { Put, liveValueOf, readEntry, type Entry, type SiblingRules } from './entry.ts'
import type { Session } from './session.ts'
import { Finisher } from '../calls/tickets.ts'
import { decodeValue } from '../values/value-codec.ts'

/** Without the fields that come from the session. */
type AskedGet = Omit<GetCall, 'kind' | 'tag' | 'atLeast' | 'exposedIn' | 'viaCoordinatingReplica'>
interface Reader<V> extends SiblingRules<V> {
  readonly session: Session | undefined
}
type AskedPut = Omit<
  PutCall,
  'kind' | 'tag' | 'session' | 'replaces' | 'placement' | 'isRenewed' | 'wasSent' | 'isBulk'
>

/** Converts the result of a read. */
export type Reading<V, Out> = (result: GetResult, call: EntryMaker<V>) => Out

interface EntryMaker<V> {
  entryOf(result: GetResult): Entry<V>
}

export class ApGet<V, Out> extends Finisher<Out> implements GetCall {
  readonly kind = 'get'
  /** An own property, like all fields of the call, which is copied if the keyspace's options change meanwhile. */
  readonly tag: ApGet<V, Out> = this
  readonly keyspace: Keyspace
  readonly key: string
  readonly timeoutMs: number | undefined
  readonly level: Level | undefined
  readonly repair: Repair | undefined
  readonly maxStaleMs: number | undefined
  readonly omitsValues: boolean
  readonly atLeast: CausalContext | undefined
  readonly exposedIn: Exposure | undefined
  readonly #reader: Reader<V>
  readonly #reading: Reading<V, Out>

  constructor(asked: AskedGet, reader: Reader<V>, reading: Reading<V, Out>) {
    super()
    const { session } = reader
    this.keyspace = asked.keyspace
    this.key = asked.key
    this.timeoutMs = asked.timeoutMs
    this.level = asked.level
    this.repair = asked.repair
    this.maxStaleMs = asked.maxStaleMs
    this.omitsValues = (reading as unknown) === asPresenceAlone && asked.maxStaleMs === undefined
    this.atLeast = session?.seen(asked.keyspace.name, asked.key)
    this.exposedIn = session?.exposedIn(asked.keyspace.name, asked.key)
    this.#reader = reader
    this.#reading = reading
  }

  override finish(result: GetResult): Out {
    if (result.needsValues !== true) this.#reader.session?.read(this.keyspace.name, this.key, result, this.atLeast)
    return this.#reading(result, this)
  }

  entryOf(result: GetResult): Entry<V> {
    return readEntry(result, { keyspace: this.keyspace.name, key: this.key }, this.#reader)
  }
}

export function asEntry<V>(result: GetResult, call: EntryMaker<V>): Entry<V> {
  return call.entryOf(result)
}

/** Whether a map has the key. */
export function asPresence<V>(result: GetResult, call: EntryMaker<V>): boolean {
  return call.entryOf(result).hasNewest
}

/** The same from a read that fetches no values; `undefined` if one with values has to repair the key. */
export function asPresenceAlone<V>(result: GetResult, call: EntryMaker<V>): boolean | undefined {
  return result.needsValues === true ? undefined : asPresence(result, call)
}

/** The encoded value where that says all, and otherwise the entry. */
export function asBytesOrEntry<V>(result: GetResult, call: EntryMaker<V>): Uint8Array | Entry<V> {
  return liveValueOf(result.record) ?? call.entryOf(result)
}

/** `Entry.newest`, usually without building an entry. Not for a keyspace with `resolve`: this runs in the engine's turn. */
export function asNewest<V>(result: GetResult, call: EntryMaker<V>): V | undefined {
  if (result.record === undefined) return undefined
  const value = liveValueOf(result.record)
  return value === undefined ? call.entryOf(result).newest : (decodeValue(value) as V)
}

export class ApPut extends Finisher<Put> implements PutCall {
  readonly kind = 'put'
  readonly tag: ApPut = this
  readonly keyspace: Keyspace
  readonly key: string
  readonly timeoutMs: number | undefined
  readonly level: Level | undefined
  readonly value: Uint8Array | null
  readonly context: CausalContext | undefined
  readonly ttlMs: number | undefined
  readonly expires: number | undefined
  readonly operation: OperationId | undefined
  readonly session: string | undefined
  readonly #session: Session | undefined

  /** Without a context it replaces what the session has seen. */
  constructor(asked: AskedPut, session: Session | undefined) {
    super()
    this.keyspace = asked.keyspace
    this.key = asked.key
    this.timeoutMs = asked.timeoutMs
    this.level = asked.level
    this.value = asked.value
    this.context = asked.context ?? session?.seen(asked.keyspace.name, asked.key)
    this.ttlMs = asked.ttlMs
    this.expires = asked.expires
    this.operation = asked.operation
    this.session = session?.id
    this.#session = session
  }

  override finish(result: PutResult): Put {
    this.#session?.wrote(this, result)
    return new Put(result, { keyspace: this.keyspace.name, key: this.key })
  }
}
