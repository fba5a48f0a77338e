/**
 * The record cache of disk storage, which also holds the changes that are not in LevelDB yet.
 *
 * One entry per key serves both purposes: a dirty record is pinned, and once it is durable reads find it there. Absent keys are
 * cached too, since a replica reads before it writes.
 *
 * An entry is a number in an arena, which has its key and its record in the disk format. It owns no JavaScript object: objects
 * that live as long as a cached record would be copied twice by the garbage collector, on the application's thread, and freed
 * long after their eviction. The number of an entry that is not pinned is valid until the next `found`, `settled` or `unpin`.
 *
 * Eviction is first in, first out, with a second chance for entries that were used meanwhile (CLOCK; Corbató, "A Paging
 * Experiment with the Multics System", 1968).
 */
import { positionHash } from '../../../core/model/hash-tree/hash-tree.ts'
import type { RecordChange, StoredRecord } from '../../../core/model/records/record.ts'
import { ByteWriter } from '../../codec/bytes.ts'
import { writeKept } from '../../codec/record-codec.ts'
import { DecodedRecords } from '../memory/decoded-records.ts'
import { KeyTable } from '../memory/key-table.ts'
import { RecordArena } from '../memory/record-arena.ts'
import { keyspacePrefix } from './level-format.ts'

/** The memory of an entry beside its bytes: its fields, its address, and its slot in the index. */
const ENTRY_BYTES = 70
/** The factor on its bytes, for fragmentation of the arena. */
const ARENA_SHARE = 1.5
/** One record is also kept decoded for so many bytes of the limit, up to a number that the garbage collector hardly notices. */
const BYTES_PER_DECODED = 4_096
const DECODED_MAX = 16_384
/** An eviction passes over at most this many entries that were used, so that it never walks the whole table. */
const CHANCES_MAX = 1_024

/** The fields of an entry. `WAITING` counts its changes that are not durable yet, and `PINS` the commit logs that list it. */
const WAITING = 0
const PINS = 1
const LOG = 2
const HASH = 3
const IS_USED = 4
const NEXT = 5
const FIELDS = 6
/** In `NEXT`. */
const NONE = -1
const NOT_QUEUED = -2

/** The cached keys of one keyspace. */
export interface KnownKeys {
  readonly keyspace: number
  /** The key prefix on disk. */
  readonly prefix: Buffer
  /** Finds an entry without counting as its use. */
  readonly index: KeyTable
}

export class RecordTable {
  readonly arena: RecordArena = new RecordArena((entry) => this.#decoded.forget(entry))
  readonly #decoded: DecodedRecords
  readonly #sizeBytesMax: number
  #count = 0
  #fields = new Int32Array(256 * FIELDS)
  /** By entry. */
  readonly #among: KnownKeys[] = []
  /** The eviction queue, oldest first. */
  #first = NONE
  #last = NONE
  readonly #keyspaces = new Map<number, KnownKeys>()
  /** The last result of `keysOf`, which is usually the next one too. */
  #lastKeys: KnownKeys | undefined
  readonly #writer = new ByteWriter()
  readonly #onEvicted: (hash: number) => void

  /** @param onEvicted gets the `positionHash` of each key whose record leaves the table */
  constructor(sizeBytesMax: number, onEvicted: (hash: number) => void = () => {}) {
    this.#onEvicted = onEvicted
    const decoded = Math.min(DECODED_MAX, Math.ceil(sizeBytesMax / BYTES_PER_DECODED) || 1)
    this.#sizeBytesMax = sizeBytesMax
    this.#decoded = new DecodedRecords(this.arena, 2 ** Math.floor(Math.log2(decoded)))
  }

  /** The estimated bytes in use. */
  get sizeBytes(): number {
    return ENTRY_BYTES * this.#count + ARENA_SHARE * this.arena.liveBytes
  }

  /** About what the entry adds to that. */
  sizeOf(entry: number): number {
    return ENTRY_BYTES + ARENA_SHARE * this.arena.sizeBytes(entry)
  }

  keysOf(keyspace: number): KnownKeys {
    if (this.#lastKeys?.keyspace === keyspace) return this.#lastKeys
    let keys = this.#keyspaces.get(keyspace)
    if (keys === undefined) {
      keys = { keyspace, prefix: keyspacePrefix(keyspace), index: new KeyTable(keyspace, this.arena) }
      this.#keyspaces.set(keyspace, keys)
    }
    return (this.#lastKeys = keys)
  }

  /** The entry of a key; `undefined` if it is not cached. */
  find(keyspace: number, key: string, hash?: number): number | undefined {
    return this.keysOf(keyspace).index.find(key, hash)
  }

  /** Gives the entry a second chance. */
  use(entry: number): void {
    this.#set(entry, IS_USED, 1)
  }

  /** Uses the entry, and returns its record. */
  read(entry: number): StoredRecord | undefined {
    this.use(entry)
    return this.hasRecord(entry) ? this.#decoded.read(entry) : undefined
  }

  /** As `read`, without counting as a use. Later writes do not change the result. */
  peek(entry: number): StoredRecord | undefined {
    return this.hasRecord(entry) ? this.#decoded.peek(entry) : undefined
  }

  hasRecord(entry: number): boolean {
    return this.arena.sizeBytes(entry) > this.arena.textBytes(entry)
  }

  isDurable(entry: number): boolean {
    return this.#get(entry, WAITING) === 0
  }

  amongOf(entry: number): KnownKeys {
    return this.#among[entry] as KnownKeys
  }

  /** The number of the commit log that has pinned it last; 0 if none has. */
  logOf(entry: number): number {
    return this.#get(entry, LOG)
  }

  /** Caches the result of a disk read, for a key without an entry. It stays until the next eviction, even beyond the limit. */
  found(read: RecordChange): void {
    const entry = this.#add(read)
    // Behind entries that are pinned or get a second chance it would be the first to go, and its write would read the disk again.
    this.#trim()
    this.#queue(entry)
  }

  /** Stages a change, and returns its entry. Call `settled` once it is durable. */
  stage(change: RecordChange): number {
    const known = this.find(change.keyspace, change.key)
    if (known !== undefined) this.arena.replace(known, this.#encoded(change))
    const entry = known ?? this.#add(change)
    this.staged(entry)
    return entry
  }

  /** As `stage`, for a record that the caller has changed in the arena. */
  staged(entry: number): void {
    this.#decoded.forget(entry)
    this.#set(entry, WAITING, this.#get(entry, WAITING) + 1)
  }

  /** One change of each of these is durable. */
  settled(entries: readonly number[]): void {
    this.#release(entries, WAITING)
  }

  /** A commit log has the entry's latest change. */
  pin(entry: number, { log }: { readonly log: number }): void {
    this.#set(entry, LOG, log)
    this.#set(entry, PINS, this.#get(entry, PINS) + 1)
  }

  /** LevelDB has taken over a log that has pinned these. */
  unpin(entries: readonly number[]): void {
    this.#release(entries, PINS)
  }

  #release(entries: readonly number[], field: typeof WAITING | typeof PINS): void {
    for (const entry of entries) {
      this.#set(entry, field, this.#get(entry, field) - 1)
      if (!this.#isNeeded(entry)) this.#queue(entry)
    }
    this.#trim()
  }

  #get(entry: number, field: number): number {
    return this.#fields[FIELDS * entry + field] as number
  }

  #set(entry: number, field: number, value: number): void {
    this.#fields[FIELDS * entry + field] = value
  }

  /** Whether LevelDB may have an older record. */
  #isNeeded(entry: number): boolean {
    return this.#get(entry, WAITING) > 0 || this.#get(entry, PINS) > 0
  }

  #encoded({ key, record }: RecordChange): ByteWriter {
    this.#writer.reset()
    this.#writer.text(key)
    if (record !== undefined) writeKept(this.#writer, record)
    return this.#writer
  }

  #add(change: RecordChange): number {
    const among = this.keysOf(change.keyspace)
    const entry = this.arena.add(this.#encoded(change))
    if (FIELDS * entry === this.#fields.length) {
      const larger = new Int32Array(2 * this.#fields.length)
      larger.set(this.#fields)
      this.#fields = larger
    }
    const hash = positionHash(change.keyspace, change.key)
    among.index.add(change.key, entry, hash)
    this.#among[entry] = among
    this.#set(entry, HASH, hash)
    this.#set(entry, LOG, 0)
    this.#set(entry, IS_USED, 0)
    this.#set(entry, NEXT, NOT_QUEUED)
    this.#count++
    return entry
  }

  #queue(entry: number): void {
    if (this.#get(entry, NEXT) !== NOT_QUEUED) return
    this.#set(entry, NEXT, NONE)
    if (this.#last === NONE) this.#first = entry
    else this.#set(this.#last, NEXT, entry)
    this.#last = entry
  }

  #trim(): void {
    let chances = CHANCES_MAX
    while (this.sizeBytes > this.#sizeBytesMax && this.#first !== NONE) {
      const entry = this.#first
      this.#first = this.#get(entry, NEXT)
      if (this.#first === NONE) this.#last = NONE
      this.#set(entry, NEXT, NOT_QUEUED)
      // It is queued again once it can be evicted.
      if (this.#isNeeded(entry)) continue
      if (this.#get(entry, IS_USED) === 1 && chances-- > 0) {
        this.#set(entry, IS_USED, 0)
        this.#queue(entry)
        continue
      }
      chances = CHANCES_MAX
      const hash = this.#get(entry, HASH)
      if (this.hasRecord(entry)) this.#onEvicted(hash)
      this.amongOf(entry).index.removeHashed(entry, { hash })
      this.#decoded.forget(entry)
      this.arena.remove(entry)
      this.#count--
    }
  }
}
