/**
 * The commit log: an append-only file in front of LevelDB, so that a write waits for one append and one flush.
 *
 * LevelDB gets the changes later, in the background, and of each key only the latest. When a log has grown to its limit
 * the next one begins, and a checkpoint takes the older one's changes over: LevelDB has them on the disk before the
 * identity of the directory names the next log as the first that counts, and only then is the older one deleted. After a
 * crash the logs that count are read from the first to the last, so it does not matter what LevelDB already has of them.
 *
 * A key that has been changed again since the next log began is left to the next checkpoint. So the older log, which alone
 * has what was acknowledged, stays until the newer change is durable.
 */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { RecordChange } from '../../../core/model/records/record.ts'
import { Malformed, type ByteWriter } from '../../codec/bytes.ts'
import { CommitLogFile, logName, logsIn, removeLogs } from './commit-log-file.ts'
import { Frame, framesOf } from './commit-log-format.ts'
import { DirtyKeys, type DirtyRecord } from './dirty-keys.ts'
import type { Batch } from './group-commit.ts'
import { FORMAT, FORMAT_WITH_LOG, keyspacePrefix, type Database, type Meta } from './level-format.ts'
import { saveChanges, type DiskChange } from './level-save.ts'
import type { Known, KnownKeys, RecordTable } from './record-cache.ts'
import type { EncodedRequest, ScanRange, StorageIdentity } from '../storage.ts'

/**
 * A log grows to this size, and to twice as much while LevelDB is behind. What is overwritten meanwhile never gets to
 * LevelDB; a start after a crash reads it all.
 */
const LOG_BYTES = 16 * 1024 * 1024

/** How many keys a scan puts in order before it lets other work go on. */
const SETTLE_KEYS = 1_000

/** The changes of one group commit. */
export interface LogBatch extends Batch {
  put(change: RecordChange, known: Known): void
  /** `put` for a write as it stands in its request. */
  putEncoded(write: EncodedRequest, known: Known): void
  /** The same for a key and a record that were written one behind the other. */
  putWritten(written: ByteWriter, known: Known): void
}

export interface CommitLogOptions {
  readonly directory: string
  readonly database: Database
  readonly identity: StorageIdentity
  /** The log to begin with, which is empty. */
  readonly file: CommitLogFile
  readonly table: RecordTable
  /** A log also counts as full once its keys hold this much memory. */
  readonly dirtyBytesMax: number
  /** Makes everything durable that was staged so far. */
  readonly flush: () => Promise<void>
}

export class CommitLog {
  readonly #options: CommitLogOptions
  readonly #frames = [new Frame(), new Frame()] as const
  #begun = 0
  #file: CommitLogFile
  /** Changed since the latest log began. */
  #dirty: DirtyKeys
  /** What a checkpoint takes over, or is about to. */
  #older: DirtyKeys | undefined
  /** Once LevelDB has the records of the older log. */
  #taken: Promise<void> = Promise.resolve()
  #checkpoint: Promise<void> = Promise.resolve()
  #isCheckpointDue = false
  #failure: Error | undefined

  constructor(options: CommitLogOptions) {
    this.#options = options
    this.#file = options.file
    this.#dirty = new DirtyKeys(options.file.number)
  }

  /** Begins a group of changes; the one before it is on its way, and the one before that is written. */
  begin(): LogBatch {
    if (this.#older === undefined && (this.#isCheckpointDue || this.#isFull(1))) {
      this.#isCheckpointDue = false
      this.#older = this.#dirty
      this.#dirty = new DirtyKeys(this.#older.log + 1)
    }
    const frame = this.#frames[this.#begun++ % 2] as Frame
    const dirty = this.#dirty
    frame.reset()
    return {
      put: (change, known) => {
        known.diskBytes = frame.put(change)
        dirty.add(known)
      },
      putEncoded: (write, known) => {
        known.diskBytes = frame.putEncoded(known.among.keyspace, write)
        dirty.add(known)
      },
      putWritten: (written, known) => {
        known.diskBytes = frame.putWritten(known.among.keyspace, written)
        dirty.add(known)
      },
      write: () => this.#write(frame, dirty),
    }
  }

  /** Resolves when LevelDB has all that was staged so far. `stage` has to stage any change, with which the next log begins. */
  async checkpoint(stage: () => void): Promise<void> {
    await this.#options.flush()
    await this.#checkpoint
    this.#isCheckpointDue = true
    stage()
    await this.#options.flush()
    await this.#checkpoint
  }

  /** The keys of a keyspace with a record that LevelDB may not have. */
  keysIn(keyspace: KnownKeys): string[] {
    return this.#lists().flatMap((dirty) => dirty.in(keyspace))
  }

  /** Prepares `page`. The caller repeats it until it says that it is done, and lets other work go on in between. */
  settle(keyspace: KnownKeys): boolean {
    return this.#lists().every((dirty) => dirty.settle(keyspace, SETTLE_KEYS))
  }

  /** The changes of a range that LevelDB may not have: as many as a page of it can take, in no order. */
  page(keyspace: KnownKeys, range: ScanRange): DirtyRecord[] {
    return this.#lists().flatMap((dirty) => dirty.page(keyspace, range))
  }

  /**
   * Leaves everything to LevelDB, and no log. After a failure the logs stay, for the next start. Call it when all that
   * was staged is durable, or has failed.
   */
  async close(): Promise<void> {
    const { database, directory, identity } = this.#options
    await this.#checkpoint
    await this.#file.close()
    if (this.#failure !== undefined) return
    try {
      await saveChanges(database, this.#dirty.changes(), metaOf(identity))
    } catch {
      return
    }
    await removeLogs(directory, [this.#file.number])
  }

  #lists(): readonly DirtyKeys[] {
    return this.#older === undefined ? [this.#dirty] : [this.#older, this.#dirty]
  }

  #isFull(times: number): boolean {
    const { logBytes, sizeBytes } = this.#dirty
    return logBytes >= times * LOG_BYTES || sizeBytes >= times * this.#options.dirtyBytesMax
  }

  async #write(frame: Frame, dirty: DirtyKeys): Promise<void> {
    try {
      if (dirty.log !== this.#file.number) await this.#startLog(dirty.log)
      else if (this.#isFull(2)) await this.#taken
      if (this.#failure !== undefined) throw this.#failure
      dirty.logBytes += await this.#file.append(frame)
    } catch (error) {
      this.#failure ??= error as Error
      throw error
    }
  }

  /** Everything in the log before is durable. */
  async #startLog(number: number): Promise<void> {
    const file = await CommitLogFile.create(this.#options.directory, number)
    await this.#file.close()
    this.#file = file
    if (this.#older !== undefined) this.#checkpoint = this.#takeOver(this.#older)
  }

  async #takeOver(older: DirtyKeys): Promise<void> {
    const { database, directory, identity, table, flush } = this.#options
    try {
      this.#taken = saveChanges(database, older.changes())
      await this.#taken
      await flush()
      await saveChanges(database, [], metaOf(identity, older.log + 1))
    } catch (error) {
      this.#failure ??= error as Error
      return
    }
    table.saved(older.keys())
    this.#older = undefined
    await removeLogs(directory, [older.log])
  }
}

/**
 * Takes over what the logs of the last run have, and begins a new one. Throws `Malformed` for a log that is missing or
 * damaged, before anything changes.
 */
export async function recoverLogs(options: {
  readonly directory: string
  readonly database: Database
  readonly identity: StorageIdentity
  /** The first log that counts; `undefined` if LevelDB has everything. */
  readonly log: number | undefined
}): Promise<CommitLogFile> {
  const { directory, database, identity, log } = options
  const numbers = await logsIn(directory)
  const changes = log === undefined ? [] : await readLogs(directory, numbersFrom(log, numbers))
  const file = await CommitLogFile.create(directory, (numbers.at(-1) ?? 0) + 1)
  try {
    await saveChanges(database, changes, metaOf(identity, file.number))
  } catch (error) {
    await file.close()
    throw error
  }
  await removeLogs(directory, numbers)
  return file
}

/** The logs that count, which follow each other without a gap. */
function numbersFrom(first: number, numbers: readonly number[]): readonly number[] {
  const counting = numbers.filter((number) => number >= first)
  const missing = counting.length === 0 ? 0 : counting.findIndex((number, i) => number !== first + i)
  if (missing >= 0) throw new Malformed(`${logName(first + missing)} is missing`)
  return counting
}

/** The latest change of each key. */
async function readLogs(directory: string, numbers: readonly number[]): Promise<Iterable<DiskChange>> {
  const logs: RecordChange[][] = []
  let isLast = true
  for (const number of numbers.toReversed()) {
    const changes = readLog(logName(number), await readFile(join(directory, logName(number))), isLast)
    isLast &&= changes.length === 0
    logs.unshift(changes)
  }
  const latest = new Map<string, DiskChange>()
  for (const { keyspace, key, record } of logs.flat()) {
    latest.set(`${keyspace}/${key}`, { prefix: keyspacePrefix(keyspace), key, record })
  }
  return latest.values()
}

function readLog(name: string, bytes: Buffer, isLast: boolean): RecordChange[] {
  try {
    return [...framesOf(bytes, isLast)].flatMap((changes) => [...changes])
  } catch (error) {
    throw error instanceof Malformed ? new Malformed(`${name}: ${error.message}`) : error
  }
}

/**
 * What the directory says of itself: whose it is, and which log is the first that counts. A release without commit logs
 * refuses the directory by its format then, and opens it once it was closed and has none.
 */
function metaOf(identity: StorageIdentity, log?: number): Meta {
  return log === undefined ? { format: FORMAT, ...identity } : { format: FORMAT_WITH_LOG, ...identity, log }
}
