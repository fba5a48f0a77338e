/** Finds the watchers that changed keys may concern, at a cost that does not depend on the number of other watchers. */
import { hashOfKey, type ChangeLog, type KeyRange } from '../base/change-log.ts'

/** A power of two, by which a hash becomes a small integer. */
const BUCKETS = 2 ** 24
const EVERY_KEY = new Uint8Array()

interface Ranged {
  readonly range: KeyRange
  /** The bytes of the range as text. */
  readonly request: { readonly prefix: string }
}

/** Prefixes by their length, so that a key takes one lookup for each length. */
type Prefixes<T> = Map<number, Map<string, Set<T>>>

export class RangeIndex<T extends Ranged> {
  /** Watchers of single keys, by the bucket of the key's hash. */
  readonly #keys = new Map<number, Set<T>>()
  /** Buckets with watchers in which a key has changed since `takeChanged`. */
  readonly #touched = new Set<number>()
  /** Watchers of prefixes, by keyspace. */
  readonly #prefixes = new Map<number, Prefixes<T>>()

  get hasPrefixes(): boolean {
    return this.#prefixes.size > 0
  }

  add(watcher: T): void {
    const { range, request } = watcher
    if (range.isKey) {
      ensure(this.#keys, bucketOf(range), () => new Set()).add(watcher)
      return
    }
    const lengths = ensure(this.#prefixes, range.keyspace, () => new Map())
    const prefixes = ensure(lengths, request.prefix.length, () => new Map())
    ensure(prefixes, request.prefix, () => new Set()).add(watcher)
  }

  delete(watcher: T): void {
    const { range, request } = watcher
    if (range.isKey) return prune(this.#keys, bucketOf(range), (watchers) => watchers.delete(watcher))
    prune(this.#prefixes, range.keyspace, (lengths) =>
      prune(lengths, request.prefix.length, (prefixes) =>
        prune(prefixes, request.prefix, (watchers) => watchers.delete(watcher)),
      ),
    )
  }

  /** Notes the hash of a changed key. Returns whether the change may concern a watcher. */
  touch(hash: number): boolean {
    const bucket = hash & (BUCKETS - 1)
    if (!this.#keys.has(bucket)) return this.hasPrefixes
    this.#touched.add(bucket)
    return true
  }

  /** The watchers of the keys that were touched, and of the prefixes under which a key has changed after `since`. */
  takeChanged(log: ChangeLog, since: number): readonly T[] {
    const groups = new Set<Set<T> | undefined>()
    for (const bucket of this.#touched) groups.add(this.#keys.get(bucket))
    this.#touched.clear()
    for (const [keyspace, lengths] of this.#prefixes) {
      const unchanged = new Map(lengths)
      log.each(since, { keyspace, bytes: EVERY_KEY, isKey: false }, (key) => {
        for (const [length, prefixes] of unchanged) {
          const watchers = prefixes.get(key.slice(0, length))
          groups.add(watchers)
          if (watchers !== undefined && prefixes.size === 1) unchanged.delete(length)
        }
        return unchanged.size > 0
      })
    }
    return [...groups].flatMap((watchers) => [...(watchers ?? [])])
  }
}

function bucketOf({ bytes }: KeyRange): number {
  return hashOfKey(bytes, 0, bytes.length) & (BUCKETS - 1)
}

function ensure<Key, Value>(map: Map<Key, Value>, key: Key, create: () => NoInfer<Value>): Value {
  const value = map.get(key) ?? create()
  map.set(key, value)
  return value
}

/** Removes something from an inner collection, and then the collection if it is empty. */
function prune<Key, Inner extends { readonly size: number }>(
  map: Map<Key, Inner>,
  key: Key,
  remove: (inner: Inner) => unknown,
): void {
  const inner = map.get(key)
  if (inner === undefined) return
  remove(inner)
  if (inner.size === 0) map.delete(key)
}
