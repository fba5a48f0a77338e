/**
 * A replicated map as the storage of Keyv, `new Keyv({ store: new KeyvQuorate(store.map('cache')) })`.
 *
 * For Keyv 5 and 6, which give the time to live in milliseconds.
 */
import type { ReplicatedMap } from '../api/maps/map.ts'
import { invalid } from '../core/base/errors.ts'
import { ttlOf, setItems } from './set-items.ts'
import { throwRepeatable } from '../api/calls/call-errors.ts'
import { emitWarning } from '../runtime/system/log-output.ts'

export interface KeyvItem {
  readonly key: string
  readonly value: unknown
  readonly ttl?: number | undefined
}

/** For each store, by the name of the map: the namespace whose keys have no prefix there. */
const UNPREFIXED = new WeakMap<object, Map<string, string | undefined>>()
const OWN_MAP =
  "leave out Keyv's useKeyPrefix: false, or set keyv.namespace = undefined and give that Keyv a map of its own"

export class KeyvQuorate {
  /** Keyv 5 identifies the kind of storage here, and iterates only over kinds that it knows. */
  readonly opts: Record<string, unknown> = { url: 'quorate:' }
  /**
   * Set by Keyv 5, whose keys begin with it. Only declared: if the field existed from the start, Keyv 6 would assume
   * that the adapter prefixes keys itself.
   */
  declare namespace?: string | undefined
  readonly #map: ReplicatedMap
  readonly #earlierNamespaces = new Set<string>()
  #hasUnprefixedKeys = false
  #isUnderKeyv = false

  constructor(map: ReplicatedMap) {
    this.#map = map
  }

  /** Each Keyv subscribes to errors, and then sets its namespace. This adapter emits none: errors reject the call. */
  on(): this {
    this.#isUnderKeyv = true
    if (this.namespace !== undefined) this.#earlierNamespaces.add(this.namespace)
    return this
  }

  async get(key: string): Promise<unknown> {
    return this.#map.get(this.#checked(key))
  }

  async getMany(keys: readonly string[]): Promise<unknown[]> {
    const values = await this.#map.getMany([...new Set(keys.map(this.#checked))])
    return keys.map((key) => values.get(key))
  }

  /** @param ttl The time to live in milliseconds. No expiry by default. */
  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    await this.#map.set(this.#checked(key), value, ttlOf(ttl)).catch(throwRepeatable)
    return true
  }

  async setMany(items: readonly KeyvItem[]): Promise<boolean[]> {
    await setItems(
      this.#map,
      items.map(({ key, value, ttl }) => ({ key: this.#checked(key), value, ttlMs: ttl })),
    )
    return items.map(() => true)
  }

  async has(key: string): Promise<boolean> {
    return this.#map.has(this.#checked(key))
  }

  async hasMany(keys: readonly string[]): Promise<boolean[]> {
    return (await this.getMany(keys)).map((value) => value !== undefined)
  }

  /** Returns whether the key existed. It is read before the delete, so two concurrent deletes can both return true. */
  async delete(key: string): Promise<boolean> {
    const present = await this.#map.present([this.#checked(key)])
    // A read at a weak level can miss the value, so it does not decide whether to delete.
    await this.#map.delete(key).catch(throwRepeatable)
    return present.size > 0
  }

  /** Whether any of the keys was there. Keyv 6, which sets no namespace, gets an answer for each key instead. */
  async deleteMany(keys: readonly string[]): Promise<boolean> {
    const unique = [...new Set(keys.map(this.#checked))]
    const present = await this.#map.present(unique)
    await this.#map.deleteMany(unique)
    if (!this.#isUnderKeyv || 'namespace' in this) return present.size > 0
    // As with single deletes, a key that is listed twice is there only the first time.
    return keys.map((key) => present.delete(key)) as unknown as boolean
  }

  /** Deletes all keys, or with Keyv 5 those of its namespace. */
  async clear(): Promise<void> {
    this.#checkOneNamespace('clear')
    await this.#map.clear({ prefix: prefixOf(this.namespace) })
  }

  /** Keys in order. */
  async *iterator(namespace?: string): AsyncGenerator<[key: string, value: unknown]> {
    this.#checkOneNamespace('iterate over')
    yield* this.#map.entries({ prefix: prefixOf(namespace) })
  }

  /** With `useKeyPrefix: false`, a map serves one namespace, since two would share their keys. */
  readonly #checked = (key: string): string => {
    if ([this.namespace, ...this.#earlierNamespaces].some((namespace) => key.startsWith(prefixOf(namespace))))
      return key
    const { owner, name } = this.#map
    const namespaces = UNPREFIXED.get(owner) ?? new Map<string, string | undefined>()
    const all = new Set([namespaces.get(name) ?? this.namespace, ...this.#earlierNamespaces, this.namespace])
    if (all.size > 1)
      throw invalid(`the namespaces ${[...all].join(' and ')} would share the keys of ${name}: ${OWN_MAP}`)
    if (!namespaces.has(name))
      emitWarning(
        `Keyv cannot clear ${name}, whose keys lack the prefix of their namespace: ${OWN_MAP}`,
        'QuorateWarning',
      )
    UNPREFIXED.set(owner, namespaces.set(name, this.namespace))
    this.#hasUnprefixedKeys = true
    return key
  }

  /** Keyv does not say which of its instances is calling. */
  #checkOneNamespace(action: string): void {
    if (this.#hasUnprefixedKeys && prefixOf(this.namespace) !== '')
      throw invalid(
        `keys lack the prefix of the namespace ${this.namespace}, so the adapter does not know which to ${action}: ${OWN_MAP}`,
      )
    const all = new Set([...this.#earlierNamespaces, this.namespace])
    if (all.size === 1) return
    throw invalid(
      `the namespaces ${[...all].join(' and ')} share one KeyvQuorate, so it does not know which to ${action}: ` +
        'give each Keyv an adapter of its own, which can be over the same map',
    )
  }
}

/** Keyv 5 puts one colon after the namespace, and Keyv 6 two. */
function prefixOf(namespace: string | undefined): string {
  return namespace === undefined || namespace === '' ? '' : `${namespace}:`
}
