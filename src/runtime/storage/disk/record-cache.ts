/**
 * What is known of the keys of a storage on disk: records in front of it, and those on their way to it.
 *
 * One entry for each key serves as both, and stays the same object however often the key is written: a record that waits
 * for the disk is not let go, and once it is durable it is what reads find. What is known to be absent is kept as well: a
 * replica reads before it writes, and a new key's first read would otherwise go to the disk every time.
 *
 * Records that wait for nothing are bounded by the memory they take. The first to come are the first to go, but one that
 * was used meanwhile gets a second chance (CLOCK; Corbató, "A Paging Experiment with the Multics System", 1968).
 *
 * A record with one version can be packed: it then lies in an arena as the disk has it, where requests find it without
 * an object for it or for its key.
 *
 * `lru-cache` in its place, with a map beside it for records on their way, took 1.2 times as long for each call and found as
 * many records.
 */
import type { StoredRecord, Version } from '../../../core/model/records/record.ts'
import { ByteReader, ByteWriter } from '../../codec/bytes.ts'
import { readKept, RECORD_LIMITS, writeKept } from '../../codec/record-codec.ts'
import { KeyTable } from '../memory/key-table.ts'
import { keyspacePrefix } from './level-format.ts'
import { RecordArena } from '../memory/record-arena.ts'
import type { EncodedRequest } from '../storage.ts'

/** What an entry takes beyond its record: the key and its place in map and queue. */
const ENTRY_BYTES = 200
/** Measured on Node 20, with the numbers that do not fit a pointer in boxes of their own. */
const LWW_BYTES = 100
const DOTTED_BYTES = 350
const REGISTER_BYTES = 450
const SIBLING_BYTES = 120
const NUMBER_BYTES = 16
/** The object that views the bytes, and the block that they lie in. */
const VALUE_BYTES = 250
/** What a packed record takes beyond its bytes: its places in arena and table. */
const PACKED_BYTES = 60
/** By its bytes and what others have left behind between them. */
const PACKED_SHARE = 1.5

/** The keys of one keyspace of which something is known. */
export class KnownKeys {
  readonly keyspace: number
  /** The bytes before each of its keys on the disk. */
  readonly prefix: Buffer
  readonly all: Map<string, Known> = new Map()
  readonly arena: RecordArena
  /** Where the records lie that are packed. */
  readonly packed: KeyTable

  constructor(keyspace: number, arena: RecordArena) {
    this.keyspace = keyspace
    this.prefix = keyspacePrefix(keyspace)
    this.arena = arena
    this.packed = new KeyTable(keyspace, arena)
  }
}

/** One key: its record, or that there is none. */
export class Known {
  readonly key: string
  /** Where it is found. */
  readonly among: KnownKeys
  /** The number of its record in the arena, if it is packed; else -1. */
  packed = -1
  /** The record, if it is not packed. */
  unpacked: StoredRecord | undefined = undefined
  /** Changes of it that are not durable yet. */
  waiting = 0
  /** The number of the commit log that has its latest change, until LevelDB has it as well; 0 then. */
  log = 0
  /** Of the latest of them: what key and record take on the disk. */
  diskBytes = 0
  /** What is kept by the table alone. */
  sizeBytes = 0
  isUsed = false
  isQueued = false
  next: Known | undefined = undefined

  constructor(among: KnownKeys, key: string) {
    this.among = among
    this.key = key
  }

  get record(): StoredRecord | undefined {
    if (this.packed < 0) return this.unpacked
    const { arena } = this.among
    return readKept(new ByteReader(arena.view(this.packed, arena.textBytes(this.packed))), RECORD_LIMITS)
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

/** The packed records that are touched. */
const TOUCHED = new Int32Array(64)

export class RecordTable {
  readonly #sizeBytesMax: number
  #sizeBytes = 0
  /** Entries that may go, by the time they came. */
  #first: Known | undefined
  #last: Known | undefined
  readonly #keyspaces = new Map<number, KnownKeys>()
  /** Asked for last: mostly the next call asks for the same. */
  #lastKeys: KnownKeys | undefined
  readonly #arena = new RecordArena(() => {})
  /** Whose record it is, by its number in the arena. */
  readonly #owners: (Known | undefined)[] = []
  readonly #writer = new ByteWriter()

  constructor(sizeBytesMax: number) {
    this.#sizeBytesMax = sizeBytesMax
  }

  /** The bytes in use, as they are estimated. */
  get sizeBytes(): number {
    return this.#sizeBytes
  }

  keysOf(keyspace: number): KnownKeys {
    if (this.#lastKeys?.keyspace === keyspace) return this.#lastKeys
    let keys = this.#keyspaces.get(keyspace)
    if (keys === undefined) this.#keyspaces.set(keyspace, (keys = new KnownKeys(keyspace, this.#arena)))
    return (this.#lastKeys = keys)
  }

  /** What is known of a key; `undefined` if nothing is. */
  get(among: KnownKeys, key: string): Known | undefined {
    const known = among.all.get(key)
    if (known !== undefined) known.isUsed = true
    return known
  }

  /** The same for the key of a request, if its record is packed. */
  getPacked(among: KnownKeys, request: EncodedRequest): Known | undefined {
    const record = among.packed.findEncoded(request)
    const known = record === undefined ? undefined : this.owner(record)
    if (known !== undefined) known.isUsed = true
    return known
  }

  /** Whose packed record this is. */
  owner(record: number): Known {
    return this.#owners[record] as Known
  }

  /** Reads something of the packed records with these places, and of what is known of their keys. */
  touch({ packed }: KnownKeys, places: Int32Array, count: number): number {
    let sum = packed.touch(places, count, TOUCHED)
    for (let i = 0; i < count; i++) {
      const record = TOUCHED[i] as number
      if (record >= 0) sum += this.owner(record).waiting
    }
    return sum
  }

  /** What the disk has. */
  found(among: KnownKeys, key: string, record: StoredRecord | undefined): void {
    this.#keep(this.#entry(among, key), record)
    this.#trim()
  }

  /** A change that is on its way to the disk; `settled` once it is there. */
  stage(among: KnownKeys, key: string, record: StoredRecord | undefined): Known {
    const known = this.#entry(among, key)
    known.waiting++
    this.#keep(known, record)
    return known
  }

  /** A packed record was changed where it lies: the same. */
  stagedPacked(known: Known): void {
    known.waiting++
    this.#countPacked(known)
  }

  /** The same for a key without a record, which gets a packed one: key and record were written one behind the other. */
  stagePacked(known: Known, written: ByteWriter): void {
    known.waiting++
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
  saved(keys: Iterable<Known>): void {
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
    this.#count(known, ENTRY_BYTES + known.key.length + PACKED_BYTES + PACKED_SHARE * bytes)
  }

  #removePacked(known: Known): void {
    const { packed, among, key } = known
    if (packed < 0) return
    among.packed.remove(key, packed)
    this.#arena.remove(packed)
    this.#owners[packed] = undefined
    known.packed = -1
  }

  #keep(known: Known, record: StoredRecord | undefined): void {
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
    while (this.#sizeBytes > this.#sizeBytesMax && this.#first !== undefined) {
      const known = this.#first
      this.#first = known.next
      if (known.next === undefined) this.#last = undefined
      known.next = undefined
      known.isQueued = false
      // It is queued again when it may go.
      if (isNeeded(known)) continue
      if (known.isUsed) {
        known.isUsed = false
        this.#queue(known)
        continue
      }
      known.among.all.delete(known.key)
      this.#removePacked(known)
      this.#sizeBytes -= known.sizeBytes
    }
  }
}

/** Whether reads have to find it here, because LevelDB may have something older. */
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
