/**
 * The record cache of disk storage, which also holds the changes that are not in LevelDB yet.
 *
 * One entry per key serves both purposes, and stays the same object however often the key is written: a dirty record is
 * never evicted, and once it is durable reads find it there. Absent keys are cached too: a replica reads before it
 * writes, so a new key's read would otherwise go to the disk every time.
 *
 * Clean records are bounded by their memory. Eviction is first in, first out, with a second chance for entries that
 * were used meanwhile (CLOCK; Corbató, "A Paging Experiment with the Multics System", 1968).
 *
 * A record with one version can be packed into an arena in its disk format, where the fast path finds it without
 * allocating an object for it or its key.
 *
 * `lru-cache` with a separate map for dirty records took 1.2 times as long per call, at the same hit rate.
 */
import type { StoredRecord, Version } from '../../../core/model/records/record.ts'
import { ByteReader, ByteWriter } from '../../codec/bytes.ts'
import { readKept, RECORD_LIMITS, writeKept } from '../../codec/record-codec.ts'
import { KeyTable } from '../memory/key-table.ts'
import { keyspacePrefix } from './level-format.ts'
import { RecordArena } from '../memory/record-arena.ts'
import type { EncodedRequest } from '../storage.ts'

/** The overhead of an entry: the key, and its slots in map and queue. */
const ENTRY_BYTES = 200
/** Measured on Node 20, including boxed numbers. */
const LWW_BYTES = 100
const DOTTED_BYTES = 350
const REGISTER_BYTES = 450
const SIBLING_BYTES = 120
const NUMBER_BYTES = 16
/** The view object, and its share of the underlying block. */
const VALUE_BYTES = 250
/** The overhead of a packed record: its slots in arena and table. */
const PACKED_BYTES = 60
/** The factor on its bytes, for fragmentation of the arena. */
const PACKED_SHARE = 1.5
/** An eviction passes over at most this many entries that were used, so that it never walks the whole table. */
const CHANCES_MAX = 1_024

/** The cached keys of one keyspace. */
export class KnownKeys {
  readonly keyspace: number
  /** The key prefix on disk. */
  readonly prefix: Buffer
  readonly all: Map<string, Known> = new Map()
  readonly arena: RecordArena
  /** The index of the packed records. */
  readonly packed: KeyTable

  constructor(keyspace: number, arena: RecordArena) {
    this.keyspace = keyspace
    this.prefix = keyspacePrefix(keyspace)
    this.arena = arena
    this.packed = new KeyTable(keyspace, arena)
  }
}

/** A record, or its bytes in the disk format. Later writes change neither. */
export type RecordSnapshot = StoredRecord | Buffer

export function recordIn(snapshot: RecordSnapshot): StoredRecord {
  return Buffer.isBuffer(snapshot) ? readKept(new ByteReader(snapshot), RECORD_LIMITS) : snapshot
}

/** The cache entry of one key: its record, or its absence. */
export class Known {
  readonly key: string
  /** Its keyspace. */
  readonly among: KnownKeys
  /** The number of its record in the arena, if it is packed; else -1. */
  packed = -1
  /** The record, if it is not packed. */
  unpacked: StoredRecord | undefined = undefined
  /** The number of its changes that are not durable yet. */
  waiting = 0
  /** The number of the commit log that has its latest change, until LevelDB has it as well; 0 then. */
  log = 0
  /** The size on disk of key and record, as of the latest change. */
  diskBytes = 0
  /** This and the following fields belong to the table. */
  sizeBytes = 0
  isUsed = false
  isQueued = false
  next: Known | undefined = undefined

  constructor(among: KnownKeys, key: string) {
    this.among = among
    this.key = key
  }

  get record(): StoredRecord | undefined {
    const snapshot = this.snapshot()
    return snapshot && recordIn(snapshot)
  }

  /** The present record, at less than the cost of decoding it. */
  snapshot(): RecordSnapshot | undefined {
    if (this.packed < 0) return this.unpacked
    const { arena } = this.among
    return arena.view(this.packed, arena.textBytes(this.packed))
  }

  get hasRecord(): boolean {
    return this.packed >= 0 || this.unpacked !== undefined
  }

  /** Writes the record as the disk has it. */
  writeTo(writer: ByteWriter): void {
    const { arena } = this.among
    if (this.packed >= 0) arena.copyRest(this.packed, arena.textBytes(this.packed), writer)
    else if (this.unpacked !== undefined) writeKept(writer, this.unpacked)
  }
}

/** Scratch space for prefetched records. */
const TOUCHED = new Int32Array(64)

export class RecordTable {
  readonly #sizeBytesMax: number
  #sizeBytes = 0
  /** The eviction queue, oldest first. */
  #first: Known | undefined
  #last: Known | undefined
  readonly #keyspaces = new Map<number, KnownKeys>()
  /** The last result of `keysOf`, which is usually the next one too. */
  #lastKeys: KnownKeys | undefined
  readonly #arena = new RecordArena(() => {})
  /** The entry of each packed record, by its number in the arena. */
  readonly #owners: (Known | undefined)[] = []
  readonly #writer = new ByteWriter()

  constructor(sizeBytesMax: number) {
    this.#sizeBytesMax = sizeBytesMax
  }

  /** The estimated bytes in use. */
  get sizeBytes(): number {
    return this.#sizeBytes
  }

  keysOf(keyspace: number): KnownKeys {
    if (this.#lastKeys?.keyspace === keyspace) return this.#lastKeys
    let keys = this.#keyspaces.get(keyspace)
    if (keys === undefined) this.#keyspaces.set(keyspace, (keys = new KnownKeys(keyspace, this.#arena)))
    return (this.#lastKeys = keys)
  }

  /** The entry of a key; `undefined` if it is not cached. */
  get(among: KnownKeys, key: string): Known | undefined {
    const known = among.all.get(key)
    if (known !== undefined) known.isUsed = true
    return known
  }

  /** `get` for the key of a request, if its record is packed. */
  getPacked(among: KnownKeys, request: EncodedRequest): Known | undefined {
    const record = among.packed.findEncoded(request)
    const known = record === undefined ? undefined : this.owner(record)
    if (known !== undefined) known.isUsed = true
    return known
  }

  /** The entry of a packed record. */
  owner(record: number): Known {
    return this.#owners[record] as Known
  }

  /** Prefetches the packed records at these hash positions, and their entries. */
  touch({ packed }: KnownKeys, places: Int32Array, count: number): number {
    let sum = packed.touch(places, count, TOUCHED)
    for (let i = 0; i < count; i++) {
      const record = TOUCHED[i] as number
      if (record >= 0) sum += this.owner(record).waiting
    }
    return sum
  }

  /** Caches the result of a disk read. */
  found(among: KnownKeys, key: string, record: StoredRecord | undefined): void {
    this.#store(this.#entry(among, key), record)
    this.#trim()
  }

  /** Stages a change. Call `settled` once it is durable. */
  stage(among: KnownKeys, key: string, record: StoredRecord | undefined): Known {
    const known = this.#entry(among, key)
    known.waiting++
    this.#store(known, record)
    return known
  }

  /** Stages a packed record that was changed in place. */
  stagedPacked(known: Known): void {
    known.waiting++
    this.#countPacked(known)
  }

  /** Stages the first record of a key, packed: key and record are encoded back to back. */
  stagePacked(known: Known, written: ByteWriter): void {
    known.waiting++
    // The lookup that found it absent is no use of the record.
    known.isUsed = false
    this.#add(known, written)
  }

  /** Packs the record of a key, if it has one version. Returns whether it is packed now. */
  pack(known: Known): boolean {
    const { packed, unpacked, key } = known
    if (packed >= 0) return true
    if (unpacked === undefined || (unpacked.kind === 'dotted' && unpacked.siblings.length !== 1)) return false
    this.#writer.reset()
    this.#writer.text(key)
    writeKept(this.#writer, unpacked)
    this.#add(known, this.#writer)
    return true
  }

  /** These changes are durable. */
  settled(changes: readonly Known[]): void {
    for (const known of changes) {
      known.waiting--
      if (!isNeeded(known)) this.#queue(known)
    }
    this.#trim()
  }

  /** LevelDB has the latest change of these. */
  saved(keys: readonly Known[]): void {
    for (const known of keys) {
      known.log = 0
      if (!isNeeded(known)) this.#queue(known)
    }
    this.#trim()
  }

  #entry(among: KnownKeys, key: string): Known {
    const there = among.all.get(key)
    if (there !== undefined) return there
    const known = new Known(among, key)
    among.all.set(key, known)
    return known
  }

  #add(known: Known, written: ByteWriter): void {
    const record = this.#arena.add(written)
    known.among.packed.add(known.key, record)
    this.#owners[record] = known
    known.packed = record
    known.unpacked = undefined
    this.#countPacked(known)
  }

  #countPacked(known: Known): void {
    const bytes = this.#arena.sizeBytes(known.packed)
    this.#count(known, ENTRY_BYTES + known.key.length + PACKED_BYTES + Math.ceil(PACKED_SHARE * bytes))
  }

  #removePacked(known: Known): void {
    const { packed, among, key } = known
    if (packed < 0) return
    among.packed.remove(key, packed)
    this.#arena.remove(packed)
    this.#owners[packed] = undefined
    known.packed = -1
  }

  #store(known: Known, record: StoredRecord | undefined): void {
    this.#removePacked(known)
    known.unpacked = record
    this.#count(known, sizeOfEntry(known.key, record))
  }

  #count(known: Known, sizeBytes: number): void {
    this.#sizeBytes += sizeBytes - known.sizeBytes
    known.sizeBytes = sizeBytes
    if (!isNeeded(known)) this.#queue(known)
  }

  #queue(known: Known): void {
    if (known.isQueued) return
    known.isQueued = true
    if (this.#last === undefined) this.#first = known
    else this.#last.next = known
    this.#last = known
  }

  #trim(): void {
    let chances = CHANCES_MAX
    while (this.#sizeBytes > this.#sizeBytesMax && this.#first !== undefined) {
      const known = this.#first
      this.#first = known.next
      if (known.next === undefined) this.#last = undefined
      known.next = undefined
      known.isQueued = false
      // It is queued again once it can be evicted.
      if (isNeeded(known)) continue
      if (known.isUsed && chances-- > 0) {
        known.isUsed = false
        this.#queue(known)
        continue
      }
      chances = CHANCES_MAX
      known.among.all.delete(known.key)
      this.#removePacked(known)
      this.#sizeBytes -= known.sizeBytes
    }
  }
}

/** Whether the entry is dirty: LevelDB may have an older record. */
function isNeeded({ waiting, log }: Known): boolean {
  return waiting > 0 || log > 0
}

function sizeOfEntry(key: string, record: StoredRecord | undefined): number {
  const sizeBytes = ENTRY_BYTES + key.length
  if (record === undefined) return sizeBytes
  if (record.kind === 'lww') return sizeBytes + LWW_BYTES + sizeOfValue(record)
  if (record.kind === 'register') {
    const { state } = record
    const numbers = state.operations.length + state.proposers.length
    return sizeBytes + REGISTER_BYTES + Float64Array.BYTES_PER_ELEMENT * numbers + sizeOfValue(state)
  }
  const { context, siblings, replaced } = record
  const numbers = context.vector.length + context.cloud.length + replaced.length
  let total = sizeBytes + DOTTED_BYTES + NUMBER_BYTES * numbers
  for (const sibling of siblings) total += SIBLING_BYTES + sizeOfValue(sibling)
  return total
}

function sizeOfValue(version: Pick<Version, 'value'>): number {
  return version.value === null ? 0 : VALUE_BYTES + version.value.length
}
