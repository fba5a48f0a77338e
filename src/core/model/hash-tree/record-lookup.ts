/**
 * Storage lookups by hash position, for anti-entropy sessions.
 *
 * A lookup is data, like a `ScanEffect`, since disk storage answers asynchronously. A storage indexed by hash position
 * answers at once with `lookUpIn`. A storage in key order first collects the matching names with `NameCollector`, and
 * then builds an index over their records with `indexOver`. Each lookup has a limit, and its result says how far it
 * got.
 *
 * The host makes sure that a lookup sees all writes of earlier steps and of its own.
 */
import { digestOf } from '../records/merge.ts'
import type { RecordWrite, StoredRecord } from '../records/record.ts'
import { type KeyName, type PositionRange, addHashes, shortHash, itemOf, hashPositionOf } from './hash-tree.ts'
import { type RangeList, recordSizeBytes } from './session-message.ts'
import { append } from '../../base/append.ts'
import { compareKeys } from '../../base/key-order.ts'

/** Lists ranges in order, until `entriesMax` positions have been found. */
export interface HashLookup {
  readonly kind: 'digests'
  readonly copies: number
  readonly ranges: readonly PositionRange[]
  readonly entriesMax: number
  /** The id of the request, for `shortHash`. */
  readonly salt: number
}

/**
 * Reads the records at these hash positions in order, until `sizeBytesMax` is exceeded. Records of one position are
 * ordered by keyspace and key.
 */
export interface RecordLookup {
  readonly kind: 'records'
  readonly copies: number
  /** Pairs `partition, position`. */
  readonly places: readonly number[]
  /** The number of records to skip at the first position. */
  readonly skip: number
  readonly sizeBytesMax: number
}

export type Lookup = HashLookup | RecordLookup

/** Reads the records with these names, until `sizeBytesMax` is exceeded. */
export interface NamedLookup {
  readonly kind: 'named'
  readonly names: readonly KeyName[]
  readonly sizeBytesMax: number
}

export interface FoundHashes {
  readonly kind: 'digests'
  /** One list for each range that was begun. The last one may end before its range. */
  readonly lists: readonly RangeList[]
}

export interface FoundRecords {
  readonly kind: 'records'
  readonly records: readonly RecordWrite[]
  /** The number of complete positions. */
  readonly done: number
  /** The number of records found or skipped at the next position. */
  readonly skip: number
}

export type Found = FoundHashes | FoundRecords

/** A storage that finds records by hash position synchronously. */
export interface RecordIndex {
  /** Visits the records of a range ordered by position, keyspace and key, until `visit` returns false. */
  walk(copies: number, range: PositionRange, visit: (position: number, record: RecordWrite) => boolean): void
}

export function lookUpIn(index: RecordIndex, lookup: Lookup): Found {
  return lookup.kind === 'digests' ? lookUpHashes(index, lookup) : lookUpRecords(index, lookup)
}

/** Takes the records of the names (`undefined` where missing) up to the size limit of the lookup. */
export function takeNamed(
  { names, sizeBytesMax }: NamedLookup,
  records: readonly (StoredRecord | undefined)[],
): FoundRecords {
  const taken: RecordWrite[] = []
  let sizeBytes = 0
  for (const [i, record] of records.entries()) {
    if (record === undefined) continue
    const write = { ...(names[i] as KeyName), record }
    sizeBytes += recordSizeBytes(write)
    if (taken.length > 0 && sizeBytes > sizeBytesMax) return { kind: 'records', records: taken, done: i, skip: 0 }
    taken.push(write)
  }
  return { kind: 'records', records: taken, done: records.length, skip: 0 }
}

function lookUpHashes(index: RecordIndex, { copies, ranges, entriesMax, salt }: HashLookup): FoundHashes {
  const lists: RangeList[] = []
  let left = entriesMax
  for (const range of ranges) {
    if (left <= 0) break
    const entries: number[] = []
    let to = range.to
    index.walk(copies, range, (position, { keyspace, key, record }) => {
      const item = itemOf({ keyspace, key }, digestOf(record))
      if (entries.at(-2) === position) {
        entries.push(addHashes(entries.pop() as number, item))
        return true
      }
      if (left === 0) {
        to = position
        return false
      }
      left--
      entries.push(position, item)
      return true
    })
    for (let i = 1; i < entries.length; i += 2) entries[i] = shortHash(entries[i] as number, salt)
    lists.push({ partition: range.partition, from: range.from, to, entries })
  }
  return { kind: 'digests', lists }
}

function lookUpRecords(index: RecordIndex, lookup: RecordLookup): FoundRecords {
  const { copies, places, sizeBytesMax } = lookup
  const records: RecordWrite[] = []
  let sizeBytes = 0
  for (let i = 0; i < places.length; i += 2) {
    const from = places[i + 1] as number
    const range = { partition: places[i] as number, from, to: from + 1 }
    const skip = i === 0 ? lookup.skip : 0
    let seen = 0
    let cut = false
    index.walk(copies, range, (_, write) => {
      if (seen++ < skip) return true
      const size = recordSizeBytes(write)
      cut = records.length > 0 && sizeBytes + size > sizeBytesMax
      if (cut) return false
      sizeBytes += size
      records.push(write)
      return true
    })
    if (cut) return { kind: 'records', records, done: i / 2, skip: seen - 1 }
  }
  return { kind: 'records', records, done: places.length / 2, skip: 0 }
}

interface FoundName extends KeyName {
  /** The index of the first range that contains the record. */
  readonly rank: number
  readonly position: number
}

interface HashPosition {
  readonly partition: number
  readonly position: number
}

interface Ranked extends PositionRange {
  readonly rank: number
}

/** Collects matching names in any order, and keeps no more than the lookup can return. */
export class NameCollector {
  readonly #ranges = new Map<number, Ranked[]>()
  readonly #positionsMax: number
  #found: FoundName[] = []
  /** The last name that fits. Later ones are dropped. */
  #last: FoundName | undefined

  constructor(lookup: Lookup) {
    this.#positionsMax = lookup.kind === 'digests' ? lookup.entriesMax + 1 : Infinity
    for (const [rank, range] of rangesOf(lookup).entries()) {
      append(this.#ranges, range.partition, { ...range, rank })
    }
  }

  /** Adds a name if it matches. Duplicates are removed. */
  offer({ keyspace, key }: KeyName, { partition, position }: HashPosition): void {
    const range = this.#ranges.get(partition)?.find(({ from, to }) => position >= from && position < to)
    if (range === undefined) return
    const name = { keyspace, key, rank: range.rank, position }
    if (this.#last !== undefined && byHashPosition(name, this.#last) > 0) return
    this.#found.push(name)
    if (this.#found.length > 4 * this.#positionsMax) this.#cut()
  }

  /** The collected names in the order of the lookup. */
  names(): readonly KeyName[] {
    this.#cut()
    return this.#found
  }

  /**
   * Ends the result where the names were cut. Records deleted since then would otherwise make the lists look complete
   * beyond it.
   */
  bound(found: Found): Found {
    const last = this.#last
    if (found.kind !== 'digests' || last === undefined) return found
    const lists = found.lists.slice(0, last.rank + 1).map((list, rank) => {
      if (rank < last.rank || list.to <= last.position) return list
      const entries = list.entries.filter((_, i) => (list.entries[i - (i % 2)] as number) < last.position)
      return { ...list, to: last.position, entries }
    })
    return { kind: 'digests', lists: lists.filter(({ from, to }) => from < to) }
  }

  /** Keeps one position more than the limit, so that `lookUpIn` notices the cut. */
  #cut(): void {
    this.#found.sort(byName)
    this.#found = this.#found.filter((name, i) => i === 0 || byName(this.#found[i - 1] as FoundName, name) !== 0)
    let positions = 0
    for (const [i, name] of this.#found.entries()) {
      const before = this.#found[i - 1]
      if (before !== undefined && byHashPosition(before, name) === 0) continue
      if (++positions <= this.#positionsMax) continue
      this.#found = this.#found.slice(0, i)
      this.#last = this.#found.at(-1)
      return
    }
  }
}

/** The ranges of a lookup, in order. */
export function rangesOf(lookup: Lookup): readonly PositionRange[] {
  if (lookup.kind === 'digests') return lookup.ranges
  const ranges: PositionRange[] = []
  for (let i = 0; i < lookup.places.length; i += 2) {
    const from = lookup.places[i + 1] as number
    ranges.push({ partition: lookup.places[i] as number, from, to: from + 1 })
  }
  return ranges
}

function byHashPosition(a: FoundName, b: FoundName): number {
  return a.rank - b.rank || a.position - b.position
}

function byName(a: FoundName, b: FoundName): number {
  return byHashPosition(a, b) || a.keyspace - b.keyspace || compareKeys(a.key, b.key)
}

interface Positioned {
  readonly position: number
  readonly write: RecordWrite
}

/** An index over these records. All of them belong to keyspaces of the lookup. */
export function indexOver(records: Iterable<RecordWrite>): RecordIndex {
  const partitions = new Map<number, Positioned[]>()
  for (const write of records) {
    const { partition, position } = hashPositionOf(write)
    append(partitions, partition, { position, write })
  }
  for (const positioned of partitions.values()) positioned.sort(byPosition)
  return {
    walk(_copies, { partition, from, to }, visit): void {
      for (const { position, write } of partitions.get(partition) ?? []) {
        if (position >= from && position < to && !visit(position, write)) return
      }
    },
  }
}

function byPosition(a: Positioned, b: Positioned): number {
  const { write } = a
  return a.position - b.position || write.keyspace - b.write.keyspace || compareKeys(write.key, b.write.key)
}
