/**
 * The storage contract over the simulator's disk.
 *
 * The table of records, the group commit and the fast path are those of production. Only the commit log and LevelDB
 * below them are replaced, by a disk whose flushes take virtual time and whose crashes the seed decides.
 */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { QuorateError } from '../../core/base/errors.ts'
import type { Found } from '../../core/model/hash-tree/record-lookup.ts'
import type { RecordChange, RecordWrite, StoredRecord } from '../../core/model/records/record.ts'
import { diesAt } from '../../core/model/records/tombstone.ts'
import { ByteWriter } from '../../runtime/codec/bytes.ts'
import { writeKept } from '../../runtime/codec/record-codec.ts'
import { DeadRuns } from '../../runtime/storage/dead-runs.ts'
import type { LogBatch } from '../../runtime/storage/disk/commit-log.ts'
import { GroupCommit } from '../../runtime/storage/disk/group-commit.ts'
import { PackedRecords } from '../../runtime/storage/disk/packed-records.ts'
import { RecordTable } from '../../runtime/storage/disk/record-cache.ts'
import { scanLive } from '../../runtime/storage/live-pages.ts'
import type {
  EncodedRecords,
  LiveRange,
  LiveResult,
  LookupRequest,
  ScanRange,
  StoragePage,
  Storage,
  StorageIdentity,
} from '../../runtime/storage/storage.ts'
import type { SimDisk } from '../sim/world/disk.ts'
import type { FlushTimes } from '../../runtime/telemetry/flush-times.ts'

const CACHE_BYTES = 64 * 1024 * 1024

export interface VirtualStorageParts {
  readonly identity: StorageIdentity
  readonly disk: SimDisk
  /** Resolves when the flush that begins now has ended. */
  readonly flushed: () => Promise<void>
  readonly isFull: () => boolean
  readonly isAudited: boolean
  readonly onChange: (change: RecordChange) => void
  readonly onClosed: () => void
}

export class VirtualStorage implements Storage {
  readonly identity: StorageIdentity
  readonly durable = true
  readonly encoded: EncodedRecords
  touchedStaged = false
  readonly #parts: VirtualStorageParts
  readonly #table = new RecordTable(CACHE_BYTES)
  readonly #commits: GroupCommit<number, LogBatch>
  readonly #deadRuns = new DeadRuns()
  readonly #own: readonly RecordWrite[]
  #closing: Promise<void> | undefined
  #isAbandoned = false

  constructor(parts: VirtualStorageParts) {
    this.#parts = parts
    this.identity = parts.identity
    this.#own = parts.disk.own()
    const table = this.#table
    const batch: LogBatch = { put: (entry) => this.#put(entry), write: () => this.#flush() }
    this.#commits = new GroupCommit({ begin: () => batch, durable: (changes) => table.settled(changes) })
    this.encoded = new PackedRecords({
      table,
      commits: this.#commits,
      deadRuns: this.#deadRuns,
      load: (keyspace, key) => this.read(keyspace, key),
      added: (keyspace, key) => this.#deadRuns.wrote(keyspace, key, Infinity),
    })
  }

  get full(): boolean {
    return this.#parts.isFull()
  }

  /** @internal */
  get flushTimes(): FlushTimes {
    return this.#commits.times
  }

  read(keyspace: number, key: string): StoredRecord | undefined {
    const entry = this.#table.find(keyspace, key)
    this.touchedStaged = entry !== undefined && !this.#table.isDurable(entry)
    if (entry !== undefined) return this.#table.read(entry)
    const record = this.#parts.disk.read(keyspace, key)
    this.#table.found({ keyspace, key, record })
    return record
  }

  stage(change: RecordChange): void {
    this.#assertOpen()
    const { keyspace, key, record } = change
    if (record !== undefined) this.#deadRuns.wrote(keyspace, key, diesAt(record))
    const entry = this.#table.stage(change)
    this.#commits.add(entry).put(entry)
  }

  commit(done: (error?: Error) => void): void {
    this.#assertOpen()
    this.#commits.commit(done)
  }

  async scan(range: ScanRange): Promise<StoragePage> {
    this.#assertOpen()
    const { limit, sizeBytesMax } = range
    const written = new ByteWriter()
    const entries: RecordWrite[] = []
    let keyBytes = 0
    let done = true
    for (const entry of this.#parts.disk.inOrder(range)) {
      done = entries.length < limit && keyBytes + written.length <= sizeBytesMax
      if (!done) break
      keyBytes += Buffer.byteLength(entry.key)
      writeKept(written, entry.record)
      entries.push(entry)
    }
    await nextTurn()
    this.#assertOpen()
    return { entries, done }
  }

  scanLive(range: LiveRange): Promise<LiveResult> {
    return scanLive(range, { runs: this.#deadRuns.in(range.keyspace, range.nowMs), scan: (part) => this.scan(part) })
  }

  async lookUp(request: LookupRequest): Promise<Found> {
    this.#assertOpen()
    await nextTurn()
    return this.#parts.disk.lookUp(request)
  }

  own(): readonly RecordWrite[] {
    return this.#own
  }

  close(): Promise<void> {
    this.#closing ??= new Promise((resolve) => this.#commits.commit(resolve)).then(this.#parts.onClosed)
    return this.#closing
  }

  /** Its process was killed. Promises of that process may still settle, and must not reach the disk. */
  abandon(): void {
    this.#isAbandoned = true
  }

  #put(entry: number): void {
    if (this.#isAbandoned) return
    const table = this.#table
    const { disk, isAudited, onChange } = this.#parts
    const change = { keyspace: table.amongOf(entry).keyspace, key: table.arena.text(entry), record: table.peek(entry) }
    onChange(change)
    if (isAudited) disk.stageAudited(change)
    else disk.stage(change)
  }

  async #flush(): Promise<void> {
    const { disk, flushed } = this.#parts
    if (!this.#isAbandoned) disk.beginFlush()
    await flushed()
    if (!this.#isAbandoned) disk.endFlush()
  }

  #assertOpen(): void {
    if (this.#closing !== undefined) throw new QuorateError('QUORATE_CLOSED', 'the storage is closed')
  }
}
