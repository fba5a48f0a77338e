/**
 * Gets and puts of the application, each one object from the call to what becomes of its result: an entry or a put, and what
 * its session has seen.
 *
 * Literals would do as well, but of many calls that begin at once all are alive at the next collection. V8 then allocates
 * such literals among old objects, where each keeps its young result alive for long: some processes took three times as
 * long for a get as others. Instances of classes always begin young.
 */
import type { GetResult } from '../../core/ap/get.ts'
import type { PutResult } from '../../core/ap/put.ts'
import type { CausalContext } from '../../core/model/records/causal-context.ts'
import { contextOf } from '../../core/model/records/merge.ts'
import type { Repair } from '../../core/model/options/options.ts'
import type { Level } from '../../core/model/quorum/level.ts'
import type { GetCall, PutCall } from '../../core/requests/coordinator-calls.ts'
import type { Keyspace } from '../../core/requests/keyspace.ts'
import type { OperationId } from '../../core/requests/operation-name.ts'
import { Entry, Put } from './entry.ts'
import type { Session } from './session.ts'
import { Finisher } from '../calls/tickets.ts'

/** Without what the session tells. */
type AskedGet = Omit<GetCall, 'kind' | 'tag' | 'atLeast' | 'throughHome'>
type AskedPut = Omit<PutCall, 'kind' | 'tag' | 'session' | 'replaces' | 'placement'>

export class ApGet<V> extends Finisher<Entry<V>> implements GetCall {
  readonly kind = 'get'
  /** An own field, as all of the call: it is copied when the options of the keyspace change meanwhile. */
  readonly tag: ApGet<V> = this
  readonly keyspace: Keyspace
  readonly key: string
  readonly timeoutMs: number | undefined
  readonly level: Level | undefined
  readonly repair: Repair | undefined
  readonly atLeast: CausalContext | undefined
  readonly #session: Session | undefined
  readonly #resolve: ((siblings: V[]) => V) | undefined

  constructor(asked: AskedGet, session: Session | undefined, resolve: ((siblings: V[]) => V) | undefined) {
    super()
    this.keyspace = asked.keyspace
    this.key = asked.key
    this.timeoutMs = asked.timeoutMs
    this.level = asked.level
    this.repair = asked.repair
    this.atLeast = session?.seen(asked.keyspace.name, asked.key)
    this.#session = session
    this.#resolve = resolve
  }

  override finish({ record, receipt }: GetResult): Entry<V> {
    const place = { keyspace: this.keyspace.name, key: this.key }
    this.#session?.see(place.keyspace, place.key, contextOf(record))
    return new Entry<V>(record, { place, resolve: this.#resolve, receipt })
  }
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
    const place = { keyspace: this.keyspace.name, key: this.key }
    this.#session?.see(place.keyspace, place.key, result.context)
    return new Put(result, place)
  }
}
