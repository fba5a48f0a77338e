/**
 * The contract between a replica and its storage.
 *
 * Reads are synchronous and see staged writes; commits are asynchronous and ordered. A storage never returns a record
 * that fails its checksum. A failed commit is final: the caller stops the replica. Keys are well-formed strings, which
 * the codec and the API have checked.
 */
import type { PageStart } from '../../core/model/records/scan-start.ts'
import type { Stamp } from '../../core/model/records/lww-record.ts'
import type { RecordChange, RecordWrite, StoredRecord } from '../../core/model/records/record.ts'
import type { Found, Lookup, NamedLookup, RecordIndex } from '../../core/model/hash-tree/record-lookup.ts'
import type { ByteWriter } from '../codec/bytes.ts'
import type { HashPair } from '../../core/base/hash.ts'
import type { FlushTimes } from '../telemetry/flush-times.ts'

/** The owner of the data. A replica that lost its data returns as another incarnation. */
export interface StorageIdentity {
  readonly clusterId: string
  readonly replicaId: string
  /** The actor of the replica's dots, from 1 to 2^52 - 1; drawn when the data directory is created. */
  readonly incarnation: number
}

export interface ScanRange extends PageStart {
  readonly keyspace: number
  readonly limit: number
  /** The page ends with the record at which the encoded keys and records exceed this size. */
  readonly sizeBytesMax: number
  /** Skips damaged records and lists their keys, instead of failing at the first. */
  readonly skipsDamaged?: boolean
  /** Records are only needed for their digests, so values and authors may be missing. */
  readonly forDigests?: boolean
}

export interface StoragePage {
  readonly entries: readonly RecordWrite[]
  /** Keys in the range that were skipped; none by default. */
  readonly damaged?: readonly string[]
  /** Whether no key of the range follows. */
  readonly done: boolean
}

/** A range in which only records with a value are returned. */
export interface LiveRange extends Pick<
  ScanRange,
  'keyspace' | 'prefix' | 'after' | 'isReverse' | 'limit' | 'sizeBytesMax'
> {
  /** In Unix milliseconds. Values that have expired by then are skipped. */
  readonly nowMs: number
}

export interface LiveResult extends Pick<StoragePage, 'entries' | 'done'> {
  /** The last key that the page covers; `undefined` at the end of the range. */
  readonly through: string | undefined
}

/** An anti-entropy lookup by hash position, and its keyspaces. */
export interface LookupRange {
  readonly lookup: Lookup
  readonly keyspaces: readonly number[]
}

/** A lookup by hash position or by name. */
export interface LookupRequest {
  readonly lookup: Lookup | NamedLookup
  readonly keyspaces: readonly number[]
}

/**
 * The offsets and hashes of a key in a frame, and the offsets of a write's record. The key is ASCII, and has a length prefix
 * (`ByteWriter.text`).
 */
export interface EncodedRequest extends Readonly<HashPair> {
  readonly bytes: Buffer
  /** Views the same memory. */
  readonly view: DataView
  readonly keyStart: number
  readonly keyEnd: number
  readonly recordStart: number
  readonly recordEnd: number
}

/**
 * The fast path of a storage: requests that are served on the bytes of a frame, for keys that are in memory. With a
 * disk, a write waits for a commit, and an uncommitted record is not copied.
 */
export interface EncodedRecords extends RecordsInPlace {
  /** Scans may skip values that had expired by this time (dead-runs.ts), so those are not replaced in place. */
  readonly deadRuns: { readonly judgedAtMs: number }
  /**
   * Replaces a value of an `lww` keyspace if it is older than this one. Returns the digest of the older one, or -1 if
   * nothing was done: there is no value, or one that scans may skip, or a newer one.
   */
  replaceOlder(keyspace: number, write: EncodedRequest): number
  /** Adds the record of a key that has none. Returns false if there is one. */
  addNew(keyspace: number, write: EncodedRequest): boolean
  /** Writes an `lww` record's digest, then 1 and the record, or only 0. Returns false if there is no record. */
  copyLww(
    keyspace: number,
    read: EncodedRequest,
    to: { readonly writer: ByteWriter; readonly digestOnly: boolean },
  ): boolean
  /**
   * Writes an acceptor's answer to a read: the promised and accepted ballots, then 1 and the state, or only 0. Returns
   * false if there is no record, if the ballots differ, or if their counter is below `counterMin`.
   */
  copyRegister(
    keyspace: number,
    read: EncodedRequest,
    to: { readonly writer: ByteWriter; readonly digestOnly: boolean; readonly counterMin: number },
  ): boolean
}

export const NO_RECORD = -2

/** @internal Erases a record that no replica has. It gives a commit something to flush, and changes no data. */
export const NO_CHANGE: RecordChange = { keyspace: 0, key: '/none', record: undefined }

/** Parses records of one form in place. */
export interface RecordView {
  /** Parses the record that begins at `start`. Returns false if it has another form, or does not end by `end`. */
  read(bytes: Uint8Array, view: DataView, start: number, end: number): boolean
}

/** The fast path for dotted records and registers. A record number is valid until the next request. */
interface RecordsInPlace {
  /** Parses the record of a key with `into`. Returns its number, `NO_RECORD`, or -1 if it has another form. */
  findInPlace(keyspace: number, request: EncodedRequest, into: RecordView): number
  /** Whether the record is committed. */
  isStored(record: number): boolean
  /** Replaces the record by that of a write. */
  replaceInPlace(record: number, write: EncodedRequest): void
  /** Replaces the record by the writer's contents: a key and a record. */
  rewriteInPlace(record: number, written: ByteWriter): void
}

/** The share of a turn of the event loop for which `read` may wait for a disk. The caller keeps to it (read-queue.ts). */
export interface DiskReads {
  /** While this is true, the fast path serves only records that are in memory. */
  readonly isSpent: boolean
  /** Set by the caller, and called when a new share begins. */
  onRenewed: (() => void) | undefined
  /** Whether `read` would answer from memory. */
  readonly isCached: (keyspace: number, key: string) => boolean
}

export interface Storage {
  /** Omitted if all records are in memory. */
  readonly diskReads?: DiskReads
  readonly encoded: EncodedRecords
  readonly identity: StorageIdentity
  /** Whether `commit` reaches a disk. */
  readonly durable: boolean
  /**
   * Whether the disk is nearly full. The caller refuses clients' writes meanwhile, so that accepted ones still have
   * room. `stage` itself refuses nothing, because the state machine has decided by then.
   */
  readonly full?: boolean
  /** @internal Omitted if no commit reaches a disk. */
  readonly flushTimes?: FlushTimes
  /** The free space and the size of the file system, at most a second ago. Omitted if they are not known. */
  readonly space?: { readonly freeBytes: number; readonly sizeBytes: number } | undefined
  /**
   * The record as last staged. Its bytes never change, and the caller must not change them. Throws `QUORATE_STORAGE` if
   * the record is damaged.
   *
   * @param hash as in `Records.read`
   */
  read(keyspace: number, key: string, hash?: number): StoredRecord | undefined
  /** The timestamp of an `lww` record without its value, where that is cheaper. */
  readStamp?(keyspace: number, key: string): Stamp | undefined
  /** Whether the last result of `read`, a record or its erasure, is not committed yet. */
  readonly touchedStaged: boolean
  /** Makes a write or an erasure visible to `read` and `scan` at once. It copies the bytes. Erasing is idempotent. */
  stage(change: RecordChange): void
  /**
   * Calls back once everything staged so far is durable, in the order of the calls; an error is final. If nothing waits
   * for a disk, it calls back synchronously.
   */
  commit(done: (error?: Error) => void): void
  /**
   * Records in key order (code points), including staged ones, so the caller must commit before it sends them. Rejects
   * with `QUORATE_STORAGE` for a damaged record, unless `skipsDamaged` is set.
   */
  scan(range: ScanRange): Promise<StoragePage>
  /** `scan` without deleted and expired records. Those that an earlier scan has met are skipped at no cost. */
  scanLive(range: LiveRange): Promise<LiveResult>
  /** Looks up records by hash position or by name, including staged ones. Damaged records are skipped. */
  lookUp(request: LookupRequest): Promise<Found>
  /** The records of these keyspaces by hash position. Only a storage in memory has it, where a scan would have to sort the keys. */
  indexOver?(keyspaces: readonly number[]): RecordIndex
  /** Set by the caller, and called with a line for the operator's log. */
  onWarning?: ((text: string) => void) | undefined
  /** Set by the caller, and called whenever a damaged record is read. It must not call the storage. */
  onDamaged?: ((place: { readonly keyspace: number; readonly key: string }) => void) | undefined
  /** Every record of keyspace 0, the replica's own, read when the storage was opened. */
  own(): readonly RecordWrite[]
  /** Waits for pending commits, then closes. Idempotent. */
  close(): Promise<void>
}

/** The replica that owns the data directory. */
export interface Owner {
  readonly clusterId: string
  readonly replicaId: string
  /** Returns a unique number from 1 to 2^52 - 1. */
  readonly randomIdentity: () => number
}

/** The data directories of a machine. */
export interface Disk {
  /** Opens a directory, or makes a new one. Throws `QUORATE_STORAGE` if it is in use, or another replica's. */
  open(options: Owner & { readonly directory: string; readonly cacheBytesMax?: number | undefined }): Promise<Storage>
  has(directory: string): boolean
  /** Renames a directory that is not in use, and returns the new name. */
  setAside(directory: string): Promise<string>
  /** The directories that `setAside` has made of this one, and that still exist. */
  setAsideFrom(directory: string): readonly string[]
  /** Opens the directory of any replica for reading. Throws `QUORATE_STORAGE` if it is in use, damaged or without data. */
  inspect(directory: string): Promise<Storage>
  /** Deletes a directory that is not in use. */
  erase(directory: string): Promise<void>
  /** The size of a directory's files, where that is known. */
  sizeOf?(directory: string): Promise<number>
}
