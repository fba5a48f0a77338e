/**
 * The keys whose latest change is in one commit log, and not yet in LevelDB.
 *
 * A key that is changed again once a later log has begun is listed there as well, and counts only there.
 */
import { compareKeys } from '../../../core/base/key-order.ts'
import type { DiskChange } from './level-save.ts'
import type { Known, KnownKeys, RecordSnapshot } from './record-cache.ts'
import { startOf } from '../scan-start.ts'
import { SortedKeys } from '../memory/sorted-keys.ts'
import type { ScanRange } from '../storage.ts'

/** A snapshot of a change. */
export interface DirtyRecord {
  readonly key: string
  /** `undefined` where the key is erased. */
  readonly record: RecordSnapshot | undefined
  /** The record's size as `scan` counts it; 0 if there is no record. */
  readonly sizeBytes: number
}

interface Listed {
  readonly keys: Known[]
  /** Their indices by the order of the keys. */
  readonly sorted: SortedKeys
}

const PART_KEYS = 2_048

export class DirtyKeys {
  /** The number of the log. */
  readonly log: number
  /** The log's size. */
  logBytes = 0
  /** The memory of these keys when they were added. */
  sizeBytes = 0
  readonly #keyspaces = new Map<KnownKeys, Listed>()

  constructor(log: number) {
    this.log = log
  }

  /** The latest change of this key is in this log. */
  add(known: Known): void {
    if (known.log === this.log) return
    known.log = this.log
    this.sizeBytes += known.sizeBytes
    const { keys, sorted } = this.#keyspaces.get(known.among) ?? this.#list(known.among)
    sorted.add(keys.push(known) - 1)
  }

  /** The keys whose latest change is in this log, a few at a time. Keys may be written between two parts. */
  *parts(): Generator<readonly Known[], void> {
    for (const { keys } of this.#keyspaces.values()) {
      for (let at = 0; at < keys.length; at += PART_KEYS)
        yield keys.slice(at, at + PART_KEYS).filter(({ log }) => log === this.log)
    }
  }

  /** The changes to write to LevelDB. */
  *changes(): Generator<DiskChange, void> {
    for (const [{ prefix }, { keys }] of this.#keyspaces) {
      for (const known of keys) {
        if (known.log === this.log) yield { prefix, key: known.key, record: known.hasRecord ? known : undefined }
      }
    }
  }

  /** The keys of a keyspace that have a record, in no order. */
  in(keyspace: KnownKeys): string[] {
    const keys: string[] = []
    for (const known of this.#keyspaces.get(keyspace)?.keys ?? []) {
      if (known.log === this.log && known.hasRecord) keys.push(known.key)
    }
    return keys
  }

  /** Sorts at most `keysMax` new keys of a keyspace. Returns whether all are sorted. */
  settle(keyspace: KnownKeys, keysMax: number): boolean {
    return this.#keyspaces.get(keyspace)?.sorted.settle(keysMax) ?? true
  }

  /** The changes in a range, in order, as many as a page can take. Call `settle` first. */
  page(keyspace: KnownKeys, range: ScanRange): DirtyRecord[] {
    const { prefix, limit, sizeBytesMax } = range
    const page: DirtyRecord[] = []
    const listed = this.#keyspaces.get(keyspace)
    if (listed === undefined) return page
    const keyAt = (index: number): string => (listed.keys[index] as Known).key
    const start = startOf(range)
    let count = 0
    let sizeBytes = 0
    listed.sorted.walk(
      (index) => compareKeys(keyAt(index), start) < 0,
      (index) => {
        const known = listed.keys[index] as Known
        if (known.log !== this.log) return true
        if (!known.key.startsWith(prefix)) return false
        page.push(recordOf(known))
        if (!known.hasRecord) return true
        // One more than fits, to show that more follow.
        const isFull = count >= limit || sizeBytes > sizeBytesMax
        count++
        sizeBytes += known.diskBytes
        return !isFull
      },
    )
    return page
  }

  #list(keyspace: KnownKeys): Listed {
    const keys: Known[] = []
    const compare = (a: number, b: number): number => compareKeys((keys[a] as Known).key, (keys[b] as Known).key)
    const listed = { keys, sorted: new SortedKeys(compare) }
    this.#keyspaces.set(keyspace, listed)
    return listed
  }
}

function recordOf(known: Known): DirtyRecord {
  const { key, diskBytes } = known
  const record = known.snapshot()
  return { key, record, sizeBytes: record === undefined ? 0 : diskBytes }
}
