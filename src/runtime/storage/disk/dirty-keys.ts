/**
 * The keys whose latest change is in one commit log, and not yet in LevelDB. They are pinned in the table until `release`.
 *
 * A key that is changed again once a later log has begun is listed there as well, and counts only there.
 */
import { compareKeys } from '../../../core/base/key-order.ts'
import type { ByteWriter } from '../../codec/bytes.ts'
import type { DiskChange } from './level-save.ts'
import type { KnownKeys, RecordTable } from './record-cache.ts'
import { belowStartOf } from '../../../core/model/records/scan-start.ts'
import { TEXT_LENGTH_BYTES } from '../memory/record-arena.ts'
import { SortedKeys } from '../memory/sorted-keys.ts'
import type { ScanRange } from '../storage.ts'

/** A snapshot of a change. */
export interface DirtyRecord {
  readonly key: string
  /** In the disk format; `undefined` where the key is erased. */
  readonly record: Buffer | undefined
  /** The record's size as `scan` counts it; 0 if there is no record. */
  readonly sizeBytes: number
}

interface Listed {
  readonly entries: number[]
  /** The keys of the first entries, as far as scans have needed them. */
  readonly keys: string[]
  /** The indices of those, by the order of the keys. */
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
  readonly #table: RecordTable
  readonly #keyspaces = new Map<KnownKeys, Listed>()
  #isReleased = false

  constructor(log: number, table: RecordTable) {
    this.log = log
    this.#table = table
  }

  /** The latest change of this entry is in this log. */
  add(entry: number): void {
    if (this.#counts(entry)) return
    this.#table.pin(entry, this)
    this.sizeBytes += this.#table.sizeOf(entry)
    const among = this.#table.amongOf(entry)
    const { entries } = this.#keyspaces.get(among) ?? this.#list(among)
    entries.push(entry)
  }

  #counts(entry: number): boolean {
    return this.#table.logOf(entry) === this.log
  }

  /** LevelDB has all changes. Lists none from the first step on, and unpins a few in each. */
  *release(): Generator<void, void> {
    const lists = [...this.#keyspaces.values()]
    this.#keyspaces.clear()
    this.#isReleased = true
    for (const { entries } of lists) {
      for (let at = 0; at < entries.length; at += PART_KEYS) yield this.#table.unpin(entries.slice(at, at + PART_KEYS))
    }
  }

  /** The changes to write to LevelDB. Each has to be written in the turn in which it is taken. */
  *changes(): Generator<DiskChange, void> {
    const { arena } = this.#table
    for (const [{ prefix }, { entries }] of this.#keyspaces) {
      for (const entry of entries) {
        if (!this.#counts(entry)) continue
        const writeTo = (writer: ByteWriter): void => arena.copyRest(entry, arena.textBytes(entry), writer)
        yield { prefix, key: arena.text(entry), record: this.#table.hasRecord(entry) ? { writeTo } : undefined }
      }
    }
  }

  /** The keys of a keyspace that have a record, in no order. Returns false if some may be missing, since they were released. */
  *in(keyspace: KnownKeys): Generator<string, boolean> {
    for (const entry of this.#keyspaces.get(keyspace)?.entries.slice() ?? []) {
      if (this.#isReleased) break
      if (this.#table.hasRecord(entry)) yield this.#table.arena.text(entry)
    }
    return !this.#isReleased
  }

  /** Sorts at most `keysMax` new keys of a keyspace. Returns whether all are sorted. */
  settle(keyspace: KnownKeys, keysMax: number): boolean {
    const listed = this.#keyspaces.get(keyspace)
    if (listed === undefined) return true
    const { entries, keys, sorted } = listed
    for (const entry of entries.slice(keys.length, keys.length + keysMax))
      sorted.add(keys.push(this.#table.arena.text(entry)) - 1)
    return sorted.settle(keysMax) && keys.length === entries.length
  }

  /** The changes in a range, in order, as many as a page can take. Call `settle` first. */
  page(keyspace: KnownKeys, range: ScanRange): DirtyRecord[] {
    const { prefix, limit, sizeBytesMax } = range
    const page: DirtyRecord[] = []
    const listed = this.#keyspaces.get(keyspace)
    if (listed === undefined) return page
    const isBelow = belowStartOf(range)
    let count = 0
    let sizeBytes = 0
    listed.sorted.walk(
      (index) => isBelow(listed.keys[index] as string),
      (index) => {
        const key = listed.keys[index] as string
        const entry = listed.entries[index] as number
        if (!key.startsWith(prefix)) return false
        if (!this.#counts(entry)) return true
        const change = this.#snapshotOf(entry, key)
        page.push(change)
        if (change.record === undefined) return true
        // One more than fits, to show that more follow.
        const isFull = count >= limit || sizeBytes > sizeBytesMax
        count++
        sizeBytes += change.sizeBytes
        return !isFull
      },
      range.isReverse,
    )
    return page
  }

  #snapshotOf(entry: number, key: string): DirtyRecord {
    const { arena } = this.#table
    if (!this.#table.hasRecord(entry)) return { key, record: undefined, sizeBytes: 0 }
    const record = arena.view(entry, arena.textBytes(entry))
    return { key, record, sizeBytes: arena.sizeBytes(entry) - TEXT_LENGTH_BYTES }
  }

  #list(keyspace: KnownKeys): Listed {
    const keys: string[] = []
    const sorted = new SortedKeys((a, b) => compareKeys(keys[a] as string, keys[b] as string))
    const listed = { entries: [], keys, sorted }
    this.#keyspaces.set(keyspace, listed)
    return listed
  }
}
