/**
 * Maps over HTTP: plain values under `/map/:name/:key`, without causal contexts.
 *
 * `GET` answers 200 with the value as JSON, or 404. `PUT` replaces the value with the body, and `DELETE` deletes it; both answer
 * with the receipt. Only a PUT registers a new name: with the defaults, or with `?mode=cp` as registers. A PUT with `?mode=cp` to
 * a map with mode `ap` answers 409. `GET /map/:name` lists entries in pages.
 *
 * `POST` changes typed keys: the body is `{"add":…}` or `{"remove":…}`. With `?type=` it registers the map.
 */
import type { GetOptions } from '../../api/calls/call-options.ts'
import type { MapEntry, MapSetOptions, ReplicatedMap, RetryOptions } from '../../api/maps/map.ts'
import { TypedKeyspace } from '../../api/maps/typed-keyspace.ts'
import type { Store } from '../../api/node/store.ts'
import { invalid } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import { entryText } from '../json/json-text.ts'
import { changeTyped, datatypeOf, typedFor, type AnyTyped, type TypedChange } from '../json/typed-change.ts'
import { jsonAnswer, valueAnswer, pageAnswer, type Answer } from '../request/answer.ts'
import type { HttpLimits } from '../request/http-limits.ts'
import {
  callOptionsOf,
  GET_QUERY,
  KEY_QUERY,
  modeOf,
  OPERATION_HEADER,
  rangeOf,
  SCAN_QUERY,
  waitOf,
  ttlIn,
  type KeyRequest,
  type KvRequest,
} from '../request/kv-request.ts'

const SET_QUERY = ['mode', 'ttlMs', ...KEY_QUERY]

export class MapRoutes {
  readonly #store: Store
  readonly #limits: HttpLimits
  /** Maps that are known to be registered. */
  readonly #registered = new Map<string, ReplicatedMap | AnyTyped>()
  /** The registered maps that are known to have mode `cp`. */
  readonly #registers = new Map<string, ReplicatedMap>()

  constructor(store: Store, limits: HttpLimits) {
    this.#store = store
    this.#limits = limits
  }

  /** A keyspace was dropped. */
  forget(name: string): void {
    this.#registered.delete(name)
    this.#registers.delete(name)
  }

  async get(request: KeyRequest): Promise<Answer> {
    const options = callOptionsOf(request, GET_QUERY, this.#limits)
    const map = await this.#existing(request)
    const value =
      map instanceof TypedKeyspace ? await valueIn(map, request.key, options) : await map?.get(request.key, options)
    if (value !== undefined) return valueAnswer(200, value)
    return jsonAnswer(404, { reason: map === undefined ? 'no-such-map' : 'no-such-key' })
  }

  async put(request: KeyRequest): Promise<Answer> {
    const { keyspace: name } = request
    const isCp = modeOf(request) === 'cp'
    const options = this.#setOptions(request)
    const value = await request.body()
    if ((await this.#existing(request)) === undefined) await this.#store.createAsHeld(name, options)
    const map = isCp
      ? (this.#registers.get(name) ?? this.#store.forRequests.map(name, { mode: 'cp' }))
      : ((await this.#existing(request)) ?? this.#store.forRequests.map(name))
    if (map instanceof TypedKeyspace) {
      throw invalid(
        `the values of ${name} have the type ${map.type}: change them with POST and {"add":…} or {"remove":…}`,
      )
    }
    const receipt = await map.set(request.key, value, { ...options, ...(await this.#retryOf(request)) })
    this.#registered.set(name, map)
    if (isCp) this.#registers.set(name, map)
    return jsonAnswer(200, { receipt })
  }

  /** Changes a typed key. */
  async post(request: KeyRequest): Promise<Answer> {
    const { keyspace: name, key, headers, query } = request
    const options = callOptionsOf(request, ['type', ...KEY_QUERY], this.#limits)
    const operation = headers[OPERATION_HEADER]
    const type = datatypeOf(query.get('type'))
    const change = changeIn(await request.body())
    const map = await typedFor(this.#store, name, type, options)
    if (map === undefined) return jsonAnswer(404, { reason: 'no-such-map', message: 'name its type: ?type=counter' })
    const identity = operation === undefined ? {} : { operation: String(operation) }
    const receipt = await changeTyped(map, { ...change, key }, { ...options, ...identity })
    return jsonAnswer(200, { receipt })
  }

  async delete(request: KeyRequest): Promise<Answer> {
    const options = this.#setOptions(request)
    const map = await this.#existing(request)
    if (map === undefined) return jsonAnswer(404, { reason: 'no-such-map' })
    return jsonAnswer(200, {
      receipt: await map.delete(request.key, { ...options, ...(await this.#retryOf(request)) }),
    })
  }

  /** A page of entries in key order. `next` is the `after` of the following page, or in reverse its `before`. */
  async scan(request: KvRequest): Promise<Answer> {
    const options = callOptionsOf(request, SCAN_QUERY, this.#limits)
    const { limit, ...range } = rangeOf(request)
    const map = await this.#existing(request)
    if (map === undefined) return jsonAnswer(404, { reason: 'no-such-map' })
    const all = { ...options, ...range, limit: limit + 1 }
    const entries = map instanceof TypedKeyspace ? walk(map.entries(all)) : map.walk(all)
    return pageAnswer(textsOf(entries), { limit, charsMax: this.#limits.answerBytesMax })
  }

  async #existing(request: KvRequest): Promise<ReplicatedMap | AnyTyped | undefined> {
    const { keyspace: name } = request
    const known = this.#registered.get(name)
    if (known !== undefined) return known
    const definition = await this.#store.registeredFor(name, waitOf(request, this.#limits))
    if (definition === undefined) return undefined
    const map = this.#store.typedAs(definition) ?? this.#store.forRequests.map(name)
    this.#registered.set(name, map)
    return map
  }

  /** The writes of an AP map without a type are repeated as they are, so they ignore the header. */
  async #retryOf(request: KeyRequest): Promise<RetryOptions> {
    const operation = request.headers[OPERATION_HEADER]
    if (operation === undefined) return {}
    const definition = await this.#store.registeredFor(request.keyspace, waitOf(request, this.#limits))
    return definition?.mode === 'cp' || definition?.type !== undefined ? { operation: String(operation) } : {}
  }

  #setOptions(request: KeyRequest): MapSetOptions {
    const ttlMs = ttlIn(request.query)
    return { ...callOptionsOf(request, SET_QUERY, this.#limits), ...(ttlMs !== undefined && { ttlMs }) }
  }
}

function changeIn(body: unknown): Omit<TypedChange, 'key'> {
  const parts = typeof body === 'object' && body !== null ? Object.entries(body) : []
  const [kind, value] = parts[0] ?? []
  if (parts.length === 1 && (kind === 'add' || kind === 'remove')) return { kind, value }
  throw invalid(`${shown(body)} is not a change: use {"add":…} or {"remove":…}`)
}

async function valueIn(map: AnyTyped, key: string, options: GetOptions): Promise<unknown> {
  const { found, value } = await map.details(key, options)
  return found ? value : undefined
}

async function* walk(entries: AsyncIterable<readonly [string, unknown]>): AsyncGenerator<MapEntry<unknown>> {
  for await (const [key, value] of entries) yield { key, read: () => value }
}

async function* textsOf(
  entries: AsyncIterable<MapEntry<unknown>>,
): AsyncGenerator<{ readonly key: string; readonly text: string }> {
  for await (const { key, read } of entries) yield { key, text: entryText(key, () => ({ value: read() })) }
}
