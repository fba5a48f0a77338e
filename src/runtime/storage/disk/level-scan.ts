/**
 * A page of records in the order of their keys, or in reverse: LevelDB's rows merged with the changes that it does not have yet.
 *
 * The iterator sees LevelDB as it was when the scan was called, and the pending changes were collected in the same
 * turn, so a page is a consistent snapshot however long it takes to read. The disk is read in the background, a few
 * hundred records at a time, and for only a few pages at once.
 */
import type { Iterator } from 'classic-level'
import { QuorateError } from '../../../core/base/errors.ts'
import { orderOf, type KeyOrder } from '../../../core/base/key-order.ts'
import type { RecordWrite, StoredRecord } from '../../../core/model/records/record.ts'
import { ByteReader } from '../../codec/bytes.ts'
import { readKept, RECORD_LIMITS } from '../../codec/record-codec.ts'
import type { DirtyRecord } from './dirty-keys.ts'
import { diskKey, keyOf, sizeOnDisk, upperBound, type Database } from './level-format.ts'
import { reverseStartOf, startOf } from '../../../core/model/records/scan-start.ts'
import type { ScanRange, StoragePage } from '../storage.ts'

export interface ScanSources {
  readonly database: Database
  /** Shared by all scans of the database. */
  readonly turns: PageTurns
  /** The key prefix of the keyspace. */
  readonly prefix: Buffer
  /** The changes of the range that LevelDB may not have, in any order; of a long range, as many as the page can take. */
  readonly dirty: readonly DirtyRecord[]
  /** Verifies a row's checksum and returns its record. */
  readonly decode: (key: string, row: readonly [Buffer, Buffer]) => StoredRecord
}

/** LevelDB reads on the thread pool, which has four threads by default. Further pages would take memory only to wait there. */
const PAGES_AT_ONCE = 4
const ROWS_MIN = 64
const ROWS_MAX = 512
const READ_BYTES_MAX = 1024 * 1024
/** A smaller read is left to the garbage collector. */
const FREED_BYTES_MIN = 64 * 1024

/** The method behind `nextv`, from abstract-level's API for implementations. It also runs after an abort. */
interface AbortableIterator extends Iterator<Database, Buffer, Buffer> {
  _nextv(size: number): Promise<unknown>
}

export async function scanLevel(range: ScanRange, sources: ScanSources): Promise<StoragePage> {
  // The snapshot is taken before the wait.
  const rows = new Rows(range, sources)
  await sources.turns.take()
  try {
    return await mergePage(range, {
      ...sources,
      rows,
      dirty: sources.dirty.toSorted((a, b) => orderOf(range)(a.key, b.key)),
    })
  } finally {
    await rows.close().finally(() => sources.turns.pass())
  }
}

/** Lets pages be read in the order of their arrival. A page that waits holds no rows. */
export class PageTurns {
  #free = PAGES_AT_ONCE
  readonly #waiting: (() => void)[] = []

  async take(): Promise<void> {
    if (this.#free > 0) this.#free--
    else await new Promise<void>((resolve) => this.#waiting.push(resolve))
  }

  pass(): void {
    const next = this.#waiting.shift()
    if (next === undefined) this.#free++
    else next()
  }
}

interface PageSources {
  readonly rows: Rows
  readonly dirty: readonly DirtyRecord[]
  readonly decode: ScanSources['decode']
}

async function mergePage(range: ScanRange, { rows, dirty, decode }: PageSources): Promise<StoragePage> {
  const { keyspace, limit, sizeBytesMax, skipsDamaged = false } = range
  const entries: RecordWrite[] = []
  const damaged: string[] = []
  let sizeBytes = 0
  for (let next = 0; ;) {
    const fresh = dirty[next]
    const room = sizeBytes > sizeBytesMax ? 0 : limit - entries.length - damaged.length
    const row = rows.peek() ?? (rows.hasEnded ? undefined : await rows.more(rowsFor(room, dirty.length - next)))
    if (row === undefined && fresh === undefined) return { entries, damaged, done: true }
    const { key } = rows
    const order = compareRowToDirty(row === undefined ? undefined : key, fresh, orderOf(range))
    const isErased = order >= 0 && fresh?.record === undefined
    // An erased key takes no room, and does not count as a further entry.
    if (!isErased && room <= 0) return { entries, damaged, done: false }
    if (order >= 0 && fresh !== undefined) {
      if (fresh.record !== undefined)
        entries.push({ keyspace, key: fresh.key, record: readKept(new ByteReader(fresh.record), RECORD_LIMITS) })
      sizeBytes += fresh.sizeBytes
      next++
    } else if (row !== undefined) {
      sizeBytes += sizeOnDisk(row[0], row[1])
      const record = skipsDamaged ? decoded(() => decode(key, row)) : decode(key, row)
      if (record === undefined) damaged.push(key)
      else entries.push({ keyspace, key, record })
    }
    if (order <= 0) rows.skip()
  }
}

/**
 * How many rows to read next. Pending changes may take any part of the room that is left, so the reads get shorter towards the
 * end of the page. One row more than fits shows whether anything follows.
 */
function rowsFor(room: number, pending: number): number {
  const likely = Math.max(room - pending, Math.ceil(room / 4), Math.min(pending, ROWS_MIN))
  return Math.min(likely + 1, ROWS_MAX)
}

/** `undefined` for a corrupt record. */
function decoded(decode: () => StoredRecord): StoredRecord | undefined {
  try {
    return decode()
  } catch (error) {
    if (error instanceof QuorateError && error.code === 'QUORATE_STORAGE') return undefined
    throw error
  }
}

/** Negative if the row comes first; zero if the pending change supersedes it. */
function compareRowToDirty(key: string | undefined, fresh: DirtyRecord | undefined, order: KeyOrder): number {
  if (key === undefined) return 1
  return fresh === undefined ? -1 : order(key, fresh.key)
}

/** The rows of a range, read ahead. */
class Rows {
  /** The key of the row that `peek` returns. */
  key = ''
  hasEnded = false
  readonly #iterator: Iterator<Database, Buffer, Buffer>
  #rows: readonly [Buffer, Buffer][] = []
  #lastRead: readonly [Buffer, Buffer][] = []
  readonly #abort = new AbortController()
  #at = 0

  constructor(range: ScanRange, { database, prefix }: ScanSources) {
    const reverse = range.isReverse === true
    const end = reverse ? reverseStartOf(range) : undefined
    this.#iterator = database.iterator({
      gte: diskKey(prefix, reverse ? range.prefix : startOf(range)),
      lt: end === undefined ? upperBound(prefix, range.prefix) : diskKey(prefix, end),
      reverse,
      highWaterMarkBytes: Math.min(range.sizeBytesMax, READ_BYTES_MAX),
      signal: this.#abort.signal,
    })
  }

  peek(): readonly [Buffer, Buffer] | undefined {
    return this.#rows[this.#at]
  }

  async more(count: number): Promise<readonly [Buffer, Buffer] | undefined> {
    this.#rows = await this.#iterator.nextv(count)
    this.hasEnded = this.#rows.length === 0
    if (!this.hasEnded) this.#lastRead = this.#rows
    this.#moveTo(0)
    return this.peek()
  }

  skip(): void {
    this.#moveTo(this.#at + 1)
  }

  #moveTo(at: number): void {
    this.#at = at
    const row = this.peek()
    if (row !== undefined) this.key = keyOf(row[0])
  }

  async close(): Promise<void> {
    // An aborted read rejects.
    await this.#freeLastRead().catch(() => {})
    await this.#iterator.close()
  }

  /**
   * A closed iterator keeps a native copy of its last read until a full garbage collection, which a scan of large values hardly
   * causes: over 1 GB for a scan of 2 GB. An aborted read frees the copy. The seek lets an iterator read that has reached its end.
   */
  async #freeLastRead(): Promise<void> {
    const last = this.#lastRead.at(-1)
    const sizeBytes = this.#lastRead.reduce((sum, row) => sum + row[1].length, 0)
    if (last === undefined || sizeBytes < FREED_BYTES_MIN) return
    this.#iterator.seek(last[0])
    this.#abort.abort()
    await (this.#iterator as AbortableIterator)['_nextv'](1)
  }
}
