/**
 * An index of the keys on disk by hash position, for anti-entropy sessions.
 *
 * Records are stored by key, and a session asks for them by hash position. Its first lookup walks all keys, which takes
 * a second or two per million, and fills this index at about 45 bytes per key, so that later lookups need no walk. The
 * index is dropped a minute after the last lookup.
 *
 * With more than `KEYS_MAX` keys it covers only some partitions: those that the session, which visits them in order,
 * needs next. A lookup beyond them walks again.
 *
 * A deleted key may still be listed here; the storage knows that it has no record.
 */
import { NameCollector, rangesOf, type Lookup } from '../../../core/model/hash-tree/record-lookup.ts'
import { partitionOf, PARTITIONS } from '../../../core/model/membership/placement.ts'
import type { RecordChange } from '../../../core/model/records/record.ts'
import { ByteWriter } from '../../codec/bytes.ts'
import { KeyTable, merged } from '../memory/key-table.ts'
import { RecordArena } from '../memory/record-arena.ts'
import type { LookupRange } from '../storage.ts'
import { clearTimeout, setTimeout } from '../../system/timers.ts'

const KEYS_MAX = 2 ** 21
/** Above that of the record cache, which often has the same keys, so that the two tables do not double in one turn. */
const LOAD_MAX = 0.65
const IDLE_MS = 60_000
const POSITIONS = 2 ** 32

export class PositionIndex {
  readonly #keysMax: number
  readonly #writer = new ByteWriter()
  #arena = new RecordArena(() => {})
  /** One for each keyspace that was or is being walked. */
  readonly #tables = new Map<number, KeyTable>()
  #count = 0
  /** The index covers `#reach` partitions from `#first` on, in the direction of the session. */
  #first = 0
  #step = 1
  #reach = 0
  #walk: Promise<unknown> | undefined
  #idle: NodeJS.Timeout | undefined

  constructor(keysMax: number = KEYS_MAX) {
    this.#keysMax = keysMax
  }

  /** The names for this lookup; `undefined` if the index does not cover it. */
  async collect(range: LookupRange): Promise<NameCollector | undefined> {
    // A walk that is under way may have them.
    await this.#walk
    const { lookup, keyspaces } = range
    const ranges = rangesOf(lookup)
    if (!keyspaces.every((keyspace) => this.#tables.has(keyspace))) return undefined
    if (!ranges.every(({ partition }) => this.#keeps(partition))) return undefined
    this.#keepAlive()
    const collector = new NameCollector(lookup)
    // Ranges may overlap.
    const positions = new Set<number>()
    for (const { partition, from, to } of ranges) {
      const lists = keyspaces.map((keyspace) =>
        (this.#tables.get(keyspace) as KeyTable).within({ partition, from, to }),
      )
      for (const { keyspace, key, position } of merged(lists)) {
        collector.offer({ keyspace, key }, { partition, position })
        // One more than the collector keeps, so that it notices that some are left out.
        if (positions.add(partition * POSITIONS + position).size > positionsMax(lookup)) return collector
      }
    }
    return collector
  }

  /**
   * Fills the index from a walk over all keys of these keyspaces. The walk is not indexed while another one is under
   * way.
   */
  async fill(
    { lookup, keyspaces }: LookupRange,
    walk: (offer: (keyspace: number, key: string) => void) => Promise<void>,
  ): Promise<void> {
    if (this.#walk !== undefined) return walk(() => {})
    if (this.#reach < PARTITIONS) this.#forget()
    const partitions = rangesOf(lookup).map(({ partition }) => partition)
    this.#first = partitions[0] ?? 0
    this.#step = (partitions.at(-1) ?? 0) >= this.#first ? 1 : -1
    this.#reach = PARTITIONS
    for (const keyspace of keyspaces) {
      if (!this.#tables.has(keyspace)) this.#tables.set(keyspace, new KeyTable(keyspace, this.#arena, LOAD_MAX))
    }
    clearTimeout(this.#idle)
    const walking = walk((keyspace, key) => this.#add(keyspace, key))
    this.#walk = walking.then(
      () => this.#keepAlive(),
      () => this.#forget(),
    )
    try {
      await walking
    } finally {
      await this.#walk
      this.#walk = undefined
    }
  }

  /** A key is written, or erased. */
  note({ keyspace, key, record }: RecordChange): void {
    const table = this.#tables.get(keyspace)
    if (table === undefined) return
    if (record !== undefined) this.#add(keyspace, key)
    else this.#remove(table, key, table.find(key))
  }

  /** A key gets its first record. */
  added(keyspace: number, key: string): void {
    this.#add(keyspace, key)
  }

  close(): void {
    this.#forget()
  }

  #add(keyspace: number, key: string): void {
    const table = this.#tables.get(keyspace)
    if (table === undefined || !this.#keeps(partitionOf(key)) || table.find(key) !== undefined) return
    this.#writer.reset()
    this.#writer.text(key)
    table.add(key, this.#arena.add(this.#writer))
    if (++this.#count > this.#keysMax) this.#dropFarthest()
  }

  #remove(table: KeyTable, key: string, record: number | undefined): void {
    if (record === undefined) return
    table.remove(key, record)
    this.#arena.remove(record)
    this.#count--
  }

  #dropFarthest(): void {
    this.#reach--
    const partition = (this.#first + this.#step * this.#reach + PARTITIONS) % PARTITIONS
    for (const table of this.#tables.values()) {
      const farthest = [...table.within({ partition, from: 0, to: POSITIONS })]
      for (const { key, record } of farthest) this.#remove(table, key, record)
    }
  }

  #keeps(partition: number): boolean {
    return (this.#step * (partition - this.#first) + PARTITIONS) % PARTITIONS < this.#reach
  }

  #keepAlive(): void {
    clearTimeout(this.#idle)
    this.#idle = setTimeout(() => this.#forget(), IDLE_MS).unref()
  }

  #forget(): void {
    clearTimeout(this.#idle)
    this.#tables.clear()
    this.#arena = new RecordArena(() => {})
    this.#count = this.#reach = 0
  }
}

/** The number of positions that a collector keeps. */
function positionsMax(lookup: Lookup): number {
  return lookup.kind === 'digests' ? lookup.entriesMax + 1 : Infinity
}
