/**
 * A page of records in key order: LevelDB's rows merged with the changes that it does not have yet.
 *
 * The iterator sees LevelDB as it was when the scan was called, and the pending changes were collected in the same
 * turn, so a page is a consistent snapshot however long it takes to read. The disk is read in the background, a few
 * hundred records at a time.
 */
import type { Iterator } from 'classic-level'
import { QuorateError } from '../../../core/base/errors.ts'
import { compareKeys } from '../../../core/base/key-order.ts'
import type { RecordWrite, StoredRecord } from '../../../core/model/records/record.ts'
import type { DirtyRecord } from './dirty-keys.ts'
import { diskKey, keyOf, sizeOnDisk, upperBound, type Database } from './level-format.ts'
import { startOf } from '../scan-start.ts'
import type { ScanRange, ScanResult } from '../storage.ts'

export interface ScanSources {
  readonly database: Database
  /** The key prefix of the keyspace. */
  readonly prefix: Buffer
  /** The changes of the range that LevelDB may not have, in any order; of a long range, as many as the page can take. */
  readonly dirty: readonly DirtyRecord[]
  /** Verifies a row's checksum and returns its record. */
  readonly decode: (key: string, row: readonly [Buffer, Buffer]) => StoredRecord
}

const ROWS_MAX = 512
const READ_BYTES_MAX = 1024 * 1024

export async function scanLevel(range: ScanRange, sources: ScanSources): Promise<ScanResult> {
  const rows = new Rows(range, sources)
  try {
    return await mergePage(range, {
      ...sources,
      rows,
      dirty: sources.dirty.toSorted((a, b) => compareKeys(a.key, b.key)),
    })
  } finally {
    await rows.close()
  }
}

interface PageSources {
  readonly rows: Rows
  readonly dirty: readonly DirtyRecord[]
  readonly decode: ScanSources['decode']
}

async function mergePage(range: ScanRange, { rows, dirty, decode }: PageSources): Promise<ScanResult> {
  const { keyspace, limit, sizeBytesMax, skipsDamaged = false } = range
  const entries: RecordWrite[] = []
  const damaged: string[] = []
  let sizeBytes = 0
  for (let next = 0; ;) {
    const row = rows.peek() ?? (await rows.more())
    const fresh = dirty[next]
    if (row === undefined && fresh === undefined) return { entries, damaged, done: true }
    const key = row === undefined ? '' : keyOf(row[0])
    const order = compareRowToDirty(row === undefined ? undefined : key, fresh)
    const isErased = order >= 0 && fresh?.record === undefined
    // An erased key takes no room, and does not count as a further entry.
    const isFull = entries.length + damaged.length >= limit || sizeBytes > sizeBytesMax
    if (!isErased && isFull) return { entries, damaged, done: false }
    if (order >= 0 && fresh !== undefined) {
      if (fresh.record !== undefined) entries.push({ keyspace, key: fresh.key, record: fresh.record })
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
function compareRowToDirty(key: string | undefined, fresh: DirtyRecord | undefined): number {
  if (key === undefined) return 1
  return fresh === undefined ? -1 : compareKeys(key, fresh.key)
}

/** The rows of a range, read ahead. */
class Rows {
  readonly #iterator: Iterator<Database, Buffer, Buffer>
  readonly #rowsMax: number
  #rows: readonly [Buffer, Buffer][] = []
  #at = 0
  #ended = false
  /** The rows that the page still takes, unless pending changes have erased some. */
  #wanted: number

  constructor(range: ScanRange, { database, prefix }: ScanSources) {
    // One more than asked for, to know whether anything follows.
    this.#wanted = range.limit + 1
    this.#rowsMax = Math.min(this.#wanted, ROWS_MAX)
    this.#iterator = database.iterator({
      gte: diskKey(prefix, startOf(range)),
      lt: upperBound(prefix, range.prefix),
      highWaterMarkBytes: Math.min(range.sizeBytesMax, READ_BYTES_MAX),
    })
  }

  peek(): readonly [Buffer, Buffer] | undefined {
    return this.#rows[this.#at]
  }

  async more(): Promise<readonly [Buffer, Buffer] | undefined> {
    if (this.#ended) return undefined
    const count = this.#wanted > 0 ? Math.min(this.#wanted, this.#rowsMax) : this.#rowsMax
    this.#rows = await this.#iterator.nextv(count)
    this.#wanted -= this.#rows.length
    this.#at = 0
    this.#ended = this.#rows.length === 0
    return this.#rows[0]
  }

  skip(): void {
    this.#at++
  }

  async close(): Promise<void> {
    await this.#iterator.close()
  }
}
