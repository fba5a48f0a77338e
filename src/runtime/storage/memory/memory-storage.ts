/**
 * Stores records in memory: for caches, tests, and replicas that can recover from the others.
 *
 * Records are kept encoded in an arena, because as objects they would take three to five times as much memory; recently
 * read ones are also cached decoded. Nothing outlives the process, so the caller must give each new storage a new
 * incarnation, or dots would be assigned twice.
 */
import { QuorateError } from '../../../core/base/errors.ts'
import type { Stamp } from '../../../core/model/records/lww-record.ts'
import { diesAt } from '../../../core/model/records/tombstone.ts'
import type { RecordChange, RecordWrite, StoredRecord } from '../../../core/model/records/record.ts'
import { lookUpIn, takeNamed, type Found, type RecordIndex } from '../../../core/model/hash-tree/record-lookup.ts'
import { ByteWriter } from '../../codec/bytes.ts'
import { LWW_LAYOUT, writeKept } from '../../codec/record-codec.ts'
import { DeadRuns } from '../dead-runs.ts'
import { DecodedRecords } from './decoded-records.ts'
import { copyLww, copyRegister, recordAt, replaceOlder } from './encoded-records.ts'
import { KeyTable, merged } from './key-table.ts'
import { scanLive } from '../live-pages.ts'
import { RecordArena, TEXT_LENGTH_BYTES } from './record-arena.ts'
import { belowStartOf } from '../../../core/model/records/scan-start.ts'
import { SortedKeys } from './sorted-keys.ts'
import {
  NO_RECORD,
  type EncodedRecords,
  type EncodedRequest,
  type RecordView,
  type LiveRange,
  type LiveResult,
  type LookupRequest,
  type ScanRange,
  type StoragePage,
  type Storage,
  type StorageIdentity,
} from '../storage.ts'
import { positionHashOf } from '../../../core/model/hash-tree/hash-tree.ts'
import { nextTurn } from '../../system/timers.ts'

/** The size of the cache of decoded records: at most some 8 MB. A power of two. */
const DECODED_MAX = 16_384

/** The number of new keys that a scan sorts before it yields: a few milliseconds. */
const SETTLE_KEYS = 1_000

interface Keyspace {
  readonly table: KeyTable
  readonly sorted: SortedKeys
}

export class MemoryStorage implements Storage, EncodedRecords {
  readonly identity: StorageIdentity
  readonly durable = false
  readonly touchedStaged = false
  readonly #keyspaces = new Map<number, Keyspace>()
  readonly deadRuns: DeadRuns = new DeadRuns()
  readonly #writer = new ByteWriter()
  readonly #arena: RecordArena = new RecordArena((record) => this.#decoded.forget(record))
  readonly #decoded = new DecodedRecords(this.#arena, DECODED_MAX)
  /** The keyspace of the last call, which the next one usually needs as well. */
  #lastId = -1
  #last: Keyspace | undefined
  #foundKey = ''
  #foundIn = -1
  #foundRecord: number | undefined = undefined
  #closed = false

  constructor(options: { readonly identity: StorageIdentity }) {
    this.identity = options.identity
  }

  get encoded(): EncodedRecords {
    return this
  }

  replaceOlder(keyspace: number, write: EncodedRequest): number {
    const record = this.#known(keyspace)?.table.findEncoded(write)
    if (record === undefined) return -1
    const before = replaceOlder(this.#arena, record, write, this.deadRuns.judgedAtMs)
    if (before >= 0) this.#decoded.forget(record)
    return before
  }

  addNew(keyspace: number, write: EncodedRequest): boolean {
    const { bytes, view, keyStart, keyEnd, recordStart, recordEnd, hash, seededHash } = write
    if (this.#known(keyspace)?.table.findEncoded(write) !== undefined) return false
    const key = bytes.toString('latin1', keyStart, keyEnd)
    this.#writer.reset()
    this.#writer.rawFrom(bytes, view, { start: keyStart - TEXT_LENGTH_BYTES, end: keyEnd })
    this.#writer.rawFrom(bytes, view, { start: recordStart, end: recordEnd })
    this.#add(keyspace, key, positionHashOf(hash, seededHash))
    this.deadRuns.wrote(keyspace, key, Infinity)
    return true
  }

  copyLww(
    keyspace: number,
    read: EncodedRequest,
    to: { readonly writer: ByteWriter; readonly digestOnly: boolean },
  ): boolean {
    const record = this.#known(keyspace)?.table.findEncoded(read)
    return record !== undefined && copyLww(this.#arena, record, read, to)
  }

  copyRegister(
    keyspace: number,
    read: EncodedRequest,
    to: { readonly writer: ByteWriter; readonly digestOnly: boolean; readonly counterMin: number },
  ): boolean {
    const record = this.#known(keyspace)?.table.findEncoded(read)
    return record !== undefined && copyRegister(this.#arena, record, read, to)
  }

  findInPlace(keyspace: number, request: EncodedRequest, into: RecordView): number {
    const record = this.#known(keyspace)?.table.findEncoded(request)
    if (record === undefined) return NO_RECORD
    return this.#arena.readInPlace(record, recordAt(request), into) ? record : -1
  }

  isStored(): boolean {
    return true
  }

  replaceInPlace(record: number, write: EncodedRequest): void {
    this.#decoded.forget(record)
    this.#arena.replaceFrom(record, write)
  }

  rewriteInPlace(record: number, written: ByteWriter): void {
    this.#decoded.forget(record)
    this.#arena.replace(record, written)
  }

  read(keyspace: number, key: string, hash?: number): StoredRecord | undefined {
    const record = this.#find(keyspace, key, hash)
    return record === undefined ? undefined : this.#decoded.read(record)
  }

  readStamp(keyspace: number, key: string): Stamp | undefined {
    const record = this.#find(keyspace, key)
    const arena = this.#arena
    const { kindAt, kind, opAt, atAt } = LWW_LAYOUT
    if (record === undefined) return undefined
    const start = arena.textBytes(record)
    if (arena.uint8At(record, start + kindAt) !== kind) return undefined
    return { op: arena.float64At(record, start + opAt), at: arena.float64At(record, start + atAt) }
  }

  stage(change: RecordChange): void {
    this.#assertOpen()
    if (change.record === undefined) this.#erase(change.keyspace, change.key)
    else this.#put(change.keyspace, change.key, change.record)
  }

  commit(done: (error?: Error) => void): void {
    this.#assertOpen()
    done()
  }

  async scan(range: ScanRange): Promise<StoragePage> {
    this.#assertOpen()
    const keyspace = this.#keyspaces.get(range.keyspace)
    if (keyspace === undefined) return { entries: [], done: true }
    // The page is read in the same turn in which the last new key was sorted in.
    while (!keyspace.sorted.settle(SETTLE_KEYS)) await nextTurn()
    return this.#page(keyspace, range)
  }

  scanLive(range: LiveRange): Promise<LiveResult> {
    return scanLive(range, { runs: this.deadRuns.in(range.keyspace, range.nowMs), scan: (part) => this.scan(part) })
  }

  async lookUp({ lookup, keyspaces }: LookupRequest): Promise<Found> {
    this.#assertOpen()
    if (lookup.kind === 'named')
      return takeNamed(
        lookup,
        lookup.names.map(({ keyspace, key }) => this.read(keyspace, key)),
      )
    return lookUpIn(this.indexOver(keyspaces), lookup)
  }

  /** The replica's current own records, since a storage can be reused within one process. */
  own(): readonly RecordWrite[] {
    const own = this.#keyspaces.get(0)
    if (own === undefined) return []
    while (!own.sorted.settle(SETTLE_KEYS));
    return this.#page(own, { keyspace: 0, prefix: '', after: '', limit: Infinity, sizeBytesMax: Infinity }).entries
  }

  async close(): Promise<void> {
    this.#closed = true
  }

  #put(keyspace: number, key: string, content: StoredRecord): void {
    this.deadRuns.wrote(keyspace, key, diesAt(content))
    const record = this.#find(keyspace, key)
    this.#writer.reset()
    this.#writer.text(key)
    writeKept(this.#writer, content)
    if (record === undefined) this.#add(keyspace, key)
    else {
      this.#decoded.forget(record)
      this.#arena.replace(record, this.#writer)
    }
  }

  /** Adds the writer's contents for a key without a record. */
  #add(keyspace: number, key: string, hash?: number): void {
    const { table, sorted } = this.#keyspace(keyspace)
    const added = this.#arena.add(this.#writer)
    table.add(key, added, hash)
    sorted.add(added)
    this.#foundIn = -1
  }

  #erase(keyspace: number, key: string): void {
    const record = this.#find(keyspace, key)
    if (record === undefined) return
    const { table, sorted } = this.#keyspace(keyspace)
    table.remove(key, record)
    sorted.remove(record)
    this.#decoded.forget(record)
    this.#arena.remove(record)
    this.#foundRecord = undefined
  }

  #page({ sorted }: Keyspace, range: ScanRange): StoragePage {
    const { keyspace, prefix, limit, sizeBytesMax } = range
    const arena = this.#arena
    const entries: RecordWrite[] = []
    let sizeBytes = 0
    let done = true
    const isBelow = belowStartOf(range)
    const visit = (record: number): boolean => {
      const key = arena.text(record)
      if (!key.startsWith(prefix)) return false
      if (entries.length >= limit || sizeBytes > sizeBytesMax) {
        done = false
        return false
      }
      sizeBytes += arena.sizeBytes(record) - TEXT_LENGTH_BYTES
      entries.push({ keyspace, key, record: this.#decoded.peek(record) })
      return true
    }
    sorted.walk((record) => isBelow(arena.text(record)), visit, range.isReverse)
    return { entries, done }
  }

  indexOver(keyspaces: readonly number[]): RecordIndex {
    return {
      walk: (_copies, range, visit): void => {
        const lists = keyspaces.flatMap((keyspace) => this.#keyspaces.get(keyspace)?.table.within(range) ?? [])
        for (const { position, keyspace, key, record } of merged(lists)) {
          if (!visit(position, { keyspace, key, record: this.#decoded.peek(record) })) return
        }
      },
    }
  }

  /** Caches the last result, since a write looks up the key that its read has just found. */
  #find(keyspace: number, key: string, hash?: number): number | undefined {
    if (key === this.#foundKey && keyspace === this.#foundIn) return this.#foundRecord
    this.#foundKey = key
    this.#foundIn = keyspace
    this.#foundRecord = this.#known(keyspace)?.table.find(key, hash)
    return this.#foundRecord
  }

  #known(id: number): Keyspace | undefined {
    if (id === this.#lastId) return this.#last
    const keyspace = this.#keyspaces.get(id)
    if (keyspace !== undefined) {
      this.#lastId = id
      this.#last = keyspace
    }
    return keyspace
  }

  #keyspace(id: number): Keyspace {
    let keyspace = this.#known(id)
    if (keyspace === undefined) {
      const arena = this.#arena
      keyspace = { table: new KeyTable(id, arena), sorted: new SortedKeys((a, b) => arena.compareTexts(a, b)) }
      this.#keyspaces.set(id, keyspace)
    }
    return keyspace
  }

  #assertOpen(): void {
    if (this.#closed) throw new QuorateError('QUORATE_CLOSED', 'the storage is closed')
  }
}
