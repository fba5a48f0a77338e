/** The fast path of disk storage (`EncodedRecords`): reads and replaces the records of the cache in place. */
import type { ByteWriter } from '../../codec/bytes.ts'
import type { LogBatch } from './commit-log.ts'
import { copyLww, copyRegister, recordAt, replaceOlder } from '../memory/encoded-records.ts'
import type { GroupCommit } from './group-commit.ts'
import type { RecordTable } from './record-cache.ts'
import { NO_RECORD, type EncodedRecords, type EncodedRequest, type RecordView } from '../storage.ts'

export interface PackedRecordsParts {
  readonly table: RecordTable
  readonly commits: GroupCommit<number, LogBatch>
  readonly deadRuns: EncodedRecords['deadRuns']
  /** Loads a key from disk, unless the turn has no time left for that. Throws for a corrupt record. */
  readonly load: (keyspace: number, key: string) => void
  /** Called when a key gets its first record. */
  readonly added: (keyspace: number, key: string) => void
}

export class PackedRecords implements EncodedRecords {
  readonly #parts: PackedRecordsParts
  readonly #table: RecordTable

  constructor(parts: PackedRecordsParts) {
    this.#parts = parts
    this.#table = parts.table
  }

  get deadRuns(): EncodedRecords['deadRuns'] {
    return this.#parts.deadRuns
  }

  replaceOlder(id: number, write: EncodedRequest): number {
    const entry = this.#cached(id, write)
    if (entry === undefined) return -1
    const before = replaceOlder(this.#table.arena, entry, write, this.deadRuns.judgedAtMs)
    if (before >= 0) this.#stage(entry)
    return before
  }

  copyLww(
    id: number,
    read: EncodedRequest,
    to: { readonly writer: ByteWriter; readonly digestOnly: boolean },
  ): boolean {
    const entry = this.#cached(id, read)
    return entry !== undefined && this.isStored(entry) && copyLww(this.#table.arena, entry, read, to)
  }

  copyRegister(
    id: number,
    read: EncodedRequest,
    to: { readonly writer: ByteWriter; readonly digestOnly: boolean; readonly counterMin: number },
  ): boolean {
    const entry = this.#cached(id, read)
    return entry !== undefined && this.isStored(entry) && copyRegister(this.#table.arena, entry, read, to)
  }

  addNew(id: number, write: EncodedRequest): boolean {
    const entry = this.#loaded(id, write)
    if (entry === undefined || this.#table.hasRecord(entry)) return false
    this.#parts.added(id, keyOf(write))
    this.replaceInPlace(entry, write)
    return true
  }

  findInPlace(id: number, request: EncodedRequest, into: RecordView): number {
    const entry = this.#loaded(id, request)
    if (entry === undefined) return -1
    if (!this.#table.hasRecord(entry)) return NO_RECORD
    this.#table.use(entry)
    return this.#table.arena.readInPlace(entry, recordAt(request), into) ? entry : -1
  }

  isStored(entry: number): boolean {
    return this.#table.isDurable(entry)
  }

  replaceInPlace(entry: number, write: EncodedRequest): void {
    this.#table.arena.replaceFrom(entry, write)
    this.#stage(entry)
  }

  rewriteInPlace(entry: number, written: ByteWriter): void {
    this.#table.arena.replace(entry, written)
    this.#stage(entry)
  }

  #stage(entry: number): void {
    this.#table.staged(entry)
    this.#parts.commits.add(entry).put(entry)
  }

  /** The entry for the key of a request, if it has a record in memory. */
  #cached(id: number, request: EncodedRequest): number | undefined {
    const entry = this.#table.keysOf(id).index.findEncoded(request)
    if (entry === undefined || !this.#table.hasRecord(entry)) return undefined
    this.#table.use(entry)
    return entry
  }

  /** The entry for the key of a request, loaded from disk if needed. `undefined` if it is corrupt, or there is no room or time. */
  #loaded(id: number, request: EncodedRequest): number | undefined {
    const entry = this.#table.keysOf(id).index.findEncoded(request)
    if (entry !== undefined) return entry
    const key = keyOf(request)
    try {
      this.#parts.load(id, key)
    } catch {
      // The general path hits the error again, and reports it.
      return undefined
    }
    return this.#table.find(id, key)
  }
}

/** Only ASCII keys take the fast path. */
function keyOf({ bytes, keyStart, keyEnd }: EncodedRequest): string {
  return bytes.toString('latin1', keyStart, keyEnd)
}
