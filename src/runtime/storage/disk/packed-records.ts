/**
 * The fast path of disk storage (`EncodedRecords`). A record with one version is packed, and the next write of its key
 * replaces it in place.
 */
import { ByteWriter } from '../../codec/bytes.ts'
import type { LogBatch } from './commit-log.ts'
import { copyLww, copyRegister, recordAt, replaceOlder } from '../memory/encoded-records.ts'
import type { GroupCommit } from './group-commit.ts'
import { TEXT_LENGTH_BYTES } from '../memory/record-arena.ts'
import type { Known, RecordTable } from './record-cache.ts'
import { NO_RECORD, type EncodedRecords, type EncodedRequest, type RecordView } from '../storage.ts'

export interface PackedRecordsParts {
  readonly table: RecordTable
  readonly commits: GroupCommit<Known, LogBatch>
  readonly deadRuns: EncodedRecords['deadRuns']
  /** Loads a key from disk into the table. Throws for a corrupt record. */
  readonly load: (keyspace: number, key: string) => void
  /** Called when a key gets its first record. */
  readonly added: (keyspace: number, key: string) => void
}

export class PackedRecords implements EncodedRecords {
  readonly #parts: PackedRecordsParts
  readonly #writer = new ByteWriter()

  constructor(parts: PackedRecordsParts) {
    this.#parts = parts
  }

  get deadRuns(): EncodedRecords['deadRuns'] {
    return this.#parts.deadRuns
  }

  touch(id: number, places: Int32Array, count: number): number {
    const { table } = this.#parts
    return table.touch(table.keysOf(id), places, count)
  }

  replaceOlder(id: number, write: EncodedRequest): number {
    const known = this.#packedOf(id, write)
    if (known === undefined) return -1
    const before = replaceOlder(known.among.arena, known.packed, write, this.deadRuns.judgedAtMs)
    if (before >= 0) this.#replaced(known, write)
    return before
  }

  copyLww(
    id: number,
    read: EncodedRequest,
    to: { readonly writer: ByteWriter; readonly digestOnly: boolean },
  ): boolean {
    const known = this.#packedOf(id, read)
    return known?.waiting === 0 && copyLww(known.among.arena, known.packed, read, to)
  }

  copyRegister(
    id: number,
    read: EncodedRequest,
    to: { readonly writer: ByteWriter; readonly digestOnly: boolean; readonly counterMin: number },
  ): boolean {
    const known = this.#packedOf(id, read)
    return known?.waiting === 0 && copyRegister(known.among.arena, known.packed, read, to)
  }

  addNew(id: number, write: EncodedRequest): boolean {
    const known = this.#loaded(id, write)
    if (known === undefined || known.hasRecord) return false
    const { bytes, view, keyStart, keyEnd, recordStart, recordEnd } = write
    this.#writer.reset()
    this.#writer.rawFrom(bytes, view, { start: keyStart - TEXT_LENGTH_BYTES, end: keyEnd })
    this.#writer.rawFrom(bytes, view, { start: recordStart, end: recordEnd })
    this.#parts.table.stagePacked(known, this.#writer)
    this.#parts.added(id, known.key)
    this.#parts.commits.add(known).putEncoded(write, known)
    return true
  }

  findInPlace(id: number, request: EncodedRequest, into: RecordView): number {
    const known = this.#packedOf(id, request) ?? this.#loaded(id, request)
    if (known?.hasRecord === false) return NO_RECORD
    if (known === undefined || !this.#parts.table.pack(known)) return -1
    return known.among.arena.readInPlace(known.packed, recordAt(request), into) ? known.packed : -1
  }

  isStored(record: number): boolean {
    return this.#parts.table.owner(record).waiting === 0
  }

  replaceInPlace(record: number, write: EncodedRequest): void {
    const known = this.#parts.table.owner(record)
    known.among.arena.replaceFrom(record, write)
    this.#replaced(known, write)
  }

  rewriteInPlace(record: number, written: ByteWriter): void {
    const known = this.#parts.table.owner(record)
    known.among.arena.replace(record, written)
    this.#parts.table.stagedPacked(known)
    this.#parts.commits.add(known).putWritten(written, known)
  }

  #replaced(known: Known, write: EncodedRequest): void {
    this.#parts.table.stagedPacked(known)
    this.#parts.commits.add(known).putEncoded(write, known)
  }

  /** The key of a request, if its record is in memory and has one version. */
  #packedOf(id: number, request: EncodedRequest): Known | undefined {
    const { table } = this.#parts
    const packed = table.getPacked(table.keysOf(id), request)
    if (packed !== undefined) return packed
    const known = this.#knownOf(id, request)
    return known !== undefined && table.pack(known) ? known : undefined
  }

  /** The entry for the key of a request, loaded from disk if needed. `undefined` for a corrupt record. */
  #loaded(id: number, request: EncodedRequest): Known | undefined {
    const known = this.#knownOf(id, request)
    if (known !== undefined) return known
    try {
      // Loading may evict other keys. This key's hash position is then recomputed when its record is packed.
      this.#parts.load(id, keyOf(request))
    } catch {
      // The general path hits the error again, and reports it.
      return undefined
    }
    return this.#knownOf(id, request)
  }

  #knownOf(id: number, request: EncodedRequest): Known | undefined {
    const { table } = this.#parts
    return table.get(table.keysOf(id), keyOf(request))
  }
}

/** Only ASCII keys take the fast path. */
function keyOf({ bytes, keyStart, keyEnd }: EncodedRequest): string {
  return bytes.toString('latin1', keyStart, keyEnd)
}
