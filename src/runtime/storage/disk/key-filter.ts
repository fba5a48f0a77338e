/**
 * A Bloom filter of the keys that LevelDB has, so that the first write of a key need not read the disk.
 *
 * LevelDB has filters of its own, but it opens a table to consult one, and it compacts a table after some hundred reads that have
 * missed it. A stream of new keys would keep it compacting.
 *
 * Invariant: every key with a record is in the cache, or in a complete filter. A filter takes each record that the cache evicts from
 * the moment of its creation, and is complete once a later walk has added all keys of LevelDB. Erased keys stay in it until the next walk.
 */
import { positionHash } from '../../../core/model/hash-tree/hash-tree.ts'
import { ALL_RECORDS, keyOf, keyspaceOf, type Database } from './level-format.ts'

/** 8 MiB. With three bits for each key, about one new key in 20 passes for a stored one at ten million keys. */
const WORD_BITS = 21
/** A walk begins after so many reads have found nothing, or as many as the last walk had keys. So it costs less than those reads did. */
const MISSES_MIN = 4_096
const PAGE_KEYS = 512

export class KeyFilter {
  readonly #database: Database
  #complete: Int32Array | undefined
  /** The filter of the walk that is under way. */
  #next: Int32Array | undefined
  #missesLeft = MISSES_MIN

  constructor(database: Database) {
    this.#database = database
  }

  /** For a key that is not in the cache: true if it certainly has no record. `hash` is its `positionHash`. */
  excludes(hash: number): boolean {
    if (this.#complete === undefined) return false
    const bits = bitsOf(hash)
    return ((this.#complete[wordOf(hash)] as number) & bits) !== bits
  }

  /** The record of this key leaves the cache. */
  evicted(hash: number): void {
    if (this.#complete !== undefined) add(this.#complete, hash)
    if (this.#next !== undefined) add(this.#next, hash)
  }

  /** LevelDB was asked for a key that it does not have. */
  missed(): void {
    if (this.#next === undefined && --this.#missesLeft <= 0) void this.#rebuild()
  }

  async #rebuild(): Promise<void> {
    const filter = (this.#next = new Int32Array(2 ** WORD_BITS))
    let count = 0
    try {
      const keys = this.#database.keys(ALL_RECORDS)
      try {
        for (let page = await keys.nextv(PAGE_KEYS); page.length > 0; page = await keys.nextv(PAGE_KEYS)) {
          for (const key of page) add(filter, positionHash(keyspaceOf(key), keyOf(key)))
          count += page.length
        }
      } finally {
        await keys.close()
      }
      this.#complete = filter
    } catch {
      // The storage has closed, or a table is damaged. The filter may lack keys, so it is not used.
    }
    this.#next = undefined
    this.#missesLeft = Math.max(MISSES_MIN, count)
  }
}

function add(filter: Int32Array, hash: number): void {
  filter[wordOf(hash)] = (filter[wordOf(hash)] as number) | bitsOf(hash)
}

/** The high bits of a hash are its partition, of which a replica may hold only some. */
function wordOf(hash: number): number {
  return hash & (2 ** WORD_BITS - 1)
}

/** All bits of a key lie in one word. The product mixes the whole hash into its high bits. */
function bitsOf(hash: number): number {
  const mixed = Math.imul(hash, 0x9e3779b1)
  return (1 << (mixed >>> 27)) | (1 << ((mixed >>> 22) & 31)) | (1 << ((mixed >>> 17) & 31))
}
