/**
 * The commit log: an append-only file in front of LevelDB, so that a write waits for one append and one flush.
 *
 * LevelDB gets the changes later, in the background, and only the latest of each key. When a log reaches its limit the
 * next one starts, and a checkpoint moves the older one's changes to LevelDB. They are durable there before the
 * directory's identity record names the next log as the first that counts, and only then is the older log deleted.
 * After a crash the logs that count are replayed in order, so it does not matter how much of them LevelDB already has.
 *
 * A key that has changed again since the next log started is left to the next checkpoint. So the older log, which alone
 * has the acknowledged value, stays until the newer change is durable.
 */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { RecordChange } from '../../../core/model/records/record.ts'
import { Malformed } from '../../codec/bytes.ts'
import { isPoolBusy } from '../../system/thread-pool.ts'
import { CommitLogFile, logName, logsIn, removeLogs } from './commit-log-file.ts'
import { Frame, framesOf } from './commit-log-format.ts'
import { DirtyKeys, type DirtyRecord } from './dirty-keys.ts'
import type { CommitBatch } from './group-commit.ts'
import { keyspacePrefix, withLog, type Database, type Meta } from './level-format.ts'
import { saveChanges, type DiskChange } from './level-save.ts'
import type { KnownKeys, RecordTable } from './record-cache.ts'
import type { ScanRange } from '../storage.ts'
import { WriteThrottle } from './write-throttle.ts'
import { nextTurn, sleep } from '../../system/timers.ts'

/**
 * A log grows to this size, or to twice as much while LevelDB is behind. Values overwritten meanwhile never reach
 * LevelDB. A start after a crash replays the whole log.
 */
const LOG_BYTES = 16 * 1024 * 1024

/** The number of keys that a scan sorts before it yields. */
const SETTLE_KEYS = 1_000

/** The changes of one group commit. */
export interface LogBatch extends CommitBatch {
  /** Takes the change that was just staged in this entry of the table. */
  put(entry: number): void
}

export interface CommitLogOptions {
  readonly directory: string
  readonly database: Database
  readonly meta: Meta
  /** The initial log, which is empty. */
  readonly file: CommitLogFile
  readonly table: RecordTable
  /** A log also counts as full once its keys hold this much memory. */
  readonly dirtyBytesMax: number
  /** Makes everything durable that was staged so far. */
  readonly flush: () => Promise<void>
  /** Called the first time that a write waits for a checkpoint while the thread pool is busy. */
  readonly onBusyPool: () => void
}

export class CommitLog {
  readonly #options: CommitLogOptions
  readonly #frames = [new Frame(), new Frame()] as const
  readonly #throttle: WriteThrottle
  #begun = 0
  #file: CommitLogFile
  /** The keys changed since the latest log started. */
  #dirty: DirtyKeys
  /** The keys of the running or pending checkpoint. */
  #older: DirtyKeys | undefined
  /** Resolves once LevelDB has the records of the older log. */
  #olderSaved: Promise<void> = Promise.resolve()
  #checkpoint: Promise<void> = Promise.resolve()
  #isCheckpointDue = false
  #hasMetBusyPool = false
  #failure: Error | undefined

  constructor(options: CommitLogOptions) {
    this.#options = options
    this.#throttle = new WriteThrottle(() => Number(options.database.getProperty('leveldb.num-files-at-level0')))
    this.#file = options.file
    this.#dirty = new DirtyKeys(options.file.number, options.table)
  }

  /** Begins a batch. The previous batch may be in flight; the one before that is written. */
  begin(): LogBatch {
    if (this.#older === undefined && (this.#isCheckpointDue || this.#isFull(1))) {
      this.#isCheckpointDue = false
      this.#older = this.#dirty
      this.#dirty = new DirtyKeys(this.#older.log + 1, this.#options.table)
    }
    const frame = this.#frames[this.#begun++ % 2] as Frame
    const dirty = this.#dirty
    frame.reset()
    return {
      put: (entry) => {
        frame.put(this.#options.table, entry)
        dirty.add(entry)
      },
      write: () => this.#write(frame, dirty),
    }
  }

  /**
   * Resolves when LevelDB has everything staged so far. `stage` has to stage some change, which starts the next log.
   */
  async checkpoint(stage: () => void): Promise<void> {
    await this.#options.flush()
    await this.#checkpoint
    this.#isCheckpointDue = true
    stage()
    await this.#options.flush()
    await this.#checkpoint
  }

  /** May be read over many turns. Every key that has a record throughout is listed, or is in LevelDB when the list ends. */
  *keysIn(keyspace: KnownKeys): Generator<string, void> {
    for (let log = (this.#older ?? this.#dirty).log, last = this.#dirty.log; log <= last; log++) {
      const dirty = this.#lists().find((list) => list.log === log)
      const isWhole = dirty !== undefined && (yield* dirty.in(keyspace))
      // Its checkpoint has left keys that changed again to the next log.
      if (!isWhole) last = this.#dirty.log
    }
  }

  /** Prepares `page`. The caller repeats it until it returns true, and yields in between. */
  settle(keyspace: KnownKeys): boolean {
    return this.#lists().every((dirty) => dirty.settle(keyspace, SETTLE_KEYS))
  }

  /** The changes in a range that LevelDB may not have, unordered, and as many as a page can take. */
  page(keyspace: KnownKeys, range: ScanRange): DirtyRecord[] {
    return this.#lists().flatMap((dirty) => dirty.page(keyspace, range))
  }

  /**
   * Moves everything to LevelDB and deletes the log. After a failure the logs stay, for the next start. Call it once
   * everything staged is durable or has failed.
   */
  async close(): Promise<void> {
    const { database, directory, meta } = this.#options
    await this.#checkpoint
    await this.#file.close()
    if (this.#failure !== undefined) return
    try {
      await saveChanges(database, this.#dirty.changes(), withLog(meta, undefined))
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
      const pauseMs = this.#throttle.takePauseMs()
      if (pauseMs > 0) await sleep(pauseMs)
      if (dirty.log !== this.#file.number) await this.#startLog(dirty.log)
      else if (this.#isFull(2)) await this.#waitForCheckpoint()
      if (this.#failure !== undefined) throw this.#failure
      const sizeBytes = await this.#file.append(frame)
      dirty.logBytes += sizeBytes
      this.#throttle.wrote(sizeBytes)
    } catch (error) {
      this.#failure ??= error as Error
      throw error
    }
  }

  /** LevelDB writes in the thread pool, so this is the one place where a write can queue behind the application's work. */
  async #waitForCheckpoint(): Promise<void> {
    if (!this.#hasMetBusyPool && (await Promise.race([this.#olderSaved, isPoolBusy()])) === true) {
      this.#hasMetBusyPool = true
      this.#options.onBusyPool()
    }
    await this.#olderSaved
  }

  /** The previous log is completely durable by now. */
  async #startLog(number: number): Promise<void> {
    const file = await CommitLogFile.create(this.#options.directory, number)
    await this.#file.close()
    this.#file = file
    if (this.#older !== undefined) this.#checkpoint = this.#runCheckpoint(this.#older)
  }

  async #runCheckpoint(older: DirtyKeys): Promise<void> {
    const { database, directory, meta, flush } = this.#options
    try {
      this.#olderSaved = saveChanges(database, older.changes())
      await this.#olderSaved
      await flush()
      await saveChanges(database, [], withLog(meta, older.log + 1))
    } catch (error) {
      this.#failure ??= error as Error
      return
    }
    // A third log cannot start until `#older` is cleared, so the directory never holds more than two.
    await removeLogs(directory, [older.log])
    for (const _ of older.release()) await nextTurn()
    this.#older = undefined
  }
}

/**
 * Replays the logs of the last run, and starts a new one. Throws `Malformed` for a missing or corrupt log, before
 * anything changes. `meta` is stored with the last replayed change, so its format is durable before any new one.
 */
export async function recoverLogs(options: {
  readonly directory: string
  readonly database: Database
  readonly meta: Meta
}): Promise<CommitLogFile> {
  const { directory, database, meta } = options
  const numbers = await logsIn(directory)
  const changes = meta.log === undefined ? [] : await readLogs(directory, numbersFrom(meta.log, numbers))
  const file = await CommitLogFile.create(directory, (numbers.at(-1) ?? 0) + 1)
  try {
    await saveChanges(database, changes, withLog(meta, file.number))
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
