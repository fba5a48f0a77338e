/**
 * Reclaims disk space after a drop or many deletes. LevelDB itself does so only as further writes push old files down.
 *
 * A range is compacted when deletes have freed half of its size, so the work is in proportion to the space gained.
 */
import type { RecordChange, StoredRecord } from '../../../core/model/records/record.ts'
import { compareKeys } from '../../../core/base/key-order.ts'
import { versionsOf } from '../../../core/model/records/merge.ts'
import { diskKey, keyspacePrefix, upperBound, type Database } from './level-format.ts'
import { clearTimeout, setTimeout } from '../../system/timers.ts'

/** The delay between the first delete and the check whether compaction pays. */
const DELAY_MS = 10_000
const FREED_BYTES_MIN = 1024 * 1024
/** Sizes are known by blocks, and a block can hold a large value of a neighbour. */
const GAP_BYTES_MIN = 4 * FREED_BYTES_MIN

interface Deletes {
  first: string
  last: string
  freedBytes: number
  hasErased: boolean
}

export class Compaction {
  readonly #database: Database
  readonly #checkpoint: () => Promise<void>
  /** By keyspace. */
  readonly #deletes = new Map<number, Deletes>()
  #timer: NodeJS.Timeout | undefined
  #running = Promise.resolve()
  #isClosed = false
  #hasCompactedGaps = false

  constructor(database: Database, checkpoint: () => Promise<void>) {
    this.#database = database
    this.#checkpoint = checkpoint
    this.#compactLater()
  }

  /** A key is erased, or gets a tombstone. `before` is its record, if that is in memory. */
  note({ keyspace, key, record }: RecordChange, before: StoredRecord | undefined): void {
    if (keyspace === 0) return
    this.#count(keyspace, { first: key, last: key, freedBytes: valueBytesOf(before), hasErased: record === undefined })
    this.#compactLater()
  }

  #count(keyspace: number, more: Deletes): void {
    const deletes = this.#deletes.get(keyspace)
    if (deletes === undefined) return void this.#deletes.set(keyspace, more)
    if (compareKeys(more.first, deletes.first) < 0) deletes.first = more.first
    if (compareKeys(more.last, deletes.last) > 0) deletes.last = more.last
    deletes.freedBytes += more.freedBytes
    deletes.hasErased ||= more.hasErased
  }

  #compactLater(): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined
      // The next commit reports a failing disk.
      this.#running = this.#running.then(() => this.#compact()).catch(() => {})
    }, DELAY_MS).unref()
  }

  close(): Promise<void> {
    this.#isClosed = true
    clearTimeout(this.#timer)
    return this.#running
  }

  async #compact(): Promise<void> {
    if (!this.#hasCompactedGaps) await this.#compactGaps()
    this.#hasCompactedGaps = true
    const due = [...this.#deletes].filter(([, { freedBytes, hasErased }]) => hasErased || freedBytes >= FREED_BYTES_MIN)
    // Deletes from here on are not in the checkpoint.
    for (const [keyspace] of due) this.#deletes.delete(keyspace)
    if (due.length > 0 && !this.#isClosed) await this.#checkpoint()
    for (const [keyspace, deletes] of due) {
      const range = this.#isClosed ? undefined : await this.#rangeOf(keyspacePrefix(keyspace), deletes)
      if (range === undefined) this.#count(keyspace, { ...deletes, hasErased: false })
      else await this.#database.compactRange(...range)
    }
  }

  /** Space between keyspaces belongs to those that were dropped shortly before the last run ended. */
  async #compactGaps(): Promise<void> {
    const end = upperBound(keyspacePrefix(Number.MAX_SAFE_INTEGER), '')
    for (let from = upperBound(keyspacePrefix(0), ''); !this.#isClosed;) {
      const [key] = await this.#database.keys({ gt: from, limit: 1 }).all()
      const to = key?.subarray(0, end.length - 1) ?? end
      if ((await this.#database.approximateSize(from, to)) >= GAP_BYTES_MIN) await this.#database.compactRange(from, to)
      if (key === undefined) return
      from = upperBound(to, '')
    }
  }

  /** `undefined` if compaction does not pay yet. */
  async #rangeOf(prefix: Buffer, deletes: Deletes): Promise<readonly [Buffer, Buffer] | undefined> {
    const { first, last, freedBytes, hasErased } = deletes
    const all = [prefix, upperBound(prefix, '')] as const
    if (hasErased && (await this.#database.keys({ gte: all[0], lt: all[1], limit: 1 }).all()).length === 0) return all
    const range = [diskKey(prefix, first), upperBound(prefix, last)] as const
    const isWorth = freedBytes >= FREED_BYTES_MIN && 2 * freedBytes >= (await this.#database.approximateSize(...range))
    return isWorth ? range : undefined
  }
}

function valueBytesOf(record: StoredRecord | undefined): number {
  if (record?.kind === 'register') return record.state.value?.length ?? 0
  return versionsOf(record).reduce((sum, { value }) => sum + (value?.length ?? 0), 0)
}
