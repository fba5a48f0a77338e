/**
 * Builds a page of live records from pages of all records. Runs of deleted keys are remembered (dead-runs.ts), so the
 * next scan skips them. Each part of a page is a snapshot, but the page as a whole is not.
 */
import { diesAt } from '../../core/model/records/tombstone.ts'
import { versionsOf } from '../../core/model/records/merge.ts'
import type { RecordWrite } from '../../core/model/records/record.ts'
import type { KeyspaceRuns } from './dead-runs.ts'
import { keyAfter, reverseStartOf, startOf } from '../../core/model/records/scan-start.ts'
import type { LiveRange, LiveResult, ScanRange, StoragePage } from './storage.ts'
import { performance } from '../system/timers.ts'

/** The most records that are read at once: a few milliseconds of work. */
const PART_MAX = 1_024
/** The page ends after this time even if it is empty, since a caller without an answer would ask again. */
const PAGE_MS = 20
/** Shorter runs are read again each time. */
const RUN_MIN = 64

export interface LiveSources {
  readonly runs: KeyspaceRuns
  readonly scan: (range: ScanRange) => Promise<StoragePage>
}

export async function scanLive(range: LiveRange, { runs, scan }: LiveSources): Promise<LiveResult> {
  const begun = runs.begin()
  try {
    const page = new LivePage(range, runs, begun)
    while (page.result === undefined) page.add(await scan(page.next()))
    return page.result
  } finally {
    runs.end()
  }
}

class LivePage {
  result: LiveResult | undefined
  readonly #range: LiveRange
  readonly #runs: KeyspaceRuns
  readonly #begun: number
  readonly #entries: RecordWrite[] = []
  /** The start of the next part, and its maximum number of records. A reverse page may know none before its first key. */
  #from: string | undefined
  #partMax: number
  /** The current run of dead keys: its start, its length, and the time at which the last of them died. */
  #deadFrom: string | undefined
  #dead = 0
  #diedAtMs = -Infinity
  readonly #endsAtMs = performance.now() + PAGE_MS
  #sizeBytes = 0

  constructor(range: LiveRange, runs: KeyspaceRuns, begun: number) {
    this.#range = range
    this.#runs = runs
    this.#begun = begun
    this.#from = this.#deadFrom = range.isReverse === true ? reverseStartOf(range) : startOf(range)
    this.#partMax = Math.min(range.limit, PART_MAX)
  }

  next(): ScanRange {
    const { nowMs, ...range } = this.#range
    const run = this.#from === undefined ? undefined : this.#runs.at(this.#from, nowMs)
    if (run !== undefined) {
      this.#from = range.isReverse === true ? run.from : run.to
      this.#diedAtMs = Math.max(this.#diedAtMs, run.diedAtMs)
      this.#dead += RUN_MIN
    }
    return { ...range, from: this.#from, limit: this.#partMax }
  }

  add({ entries, done }: StoragePage): void {
    const { limit, nowMs, sizeBytesMax } = this.#range
    for (const entry of entries) {
      this.#deadFrom ??= this.#before(entry.key)
      const diesAtMs = diesAt(entry.record)
      if (diesAtMs <= nowMs) {
        this.#dead++
        this.#diedAtMs = Math.max(this.#diedAtMs, diesAtMs)
        continue
      }
      this.#learn(this.#before(entry.key))
      this.#deadFrom = this.#behind(entry.key)
      this.#entries.push(entry)
      const { record } = entry
      for (const { value } of record.kind === 'register' ? [record.state] : versionsOf(record))
        this.#sizeBytes += value?.length ?? 0
      if (this.#entries.length >= limit || this.#sizeBytes > sizeBytesMax) return this.#end(entry.key)
    }
    const last = entries.at(-1)?.key
    if (last !== undefined) this.#from = this.#behind(last)
    if (done || performance.now() >= this.#endsAtMs) {
      // The next page continues there, so the run may be longer.
      this.#learn(this.#from, done ? RUN_MIN : 1)
      this.#end(done ? undefined : last)
    }
    this.#partMax = Math.min(2 * this.#partMax, PART_MAX)
  }

  /** The start of a part that has this key as its first. */
  #before(key: string): string {
    return this.#range.isReverse === true ? keyAfter(key) : key
  }

  /** The start of the part that follows this key. */
  #behind(key: string): string {
    return this.#range.isReverse === true ? key : keyAfter(key)
  }

  #learn(end: string | undefined, deadMin = RUN_MIN): void {
    const [from, to] = this.#range.isReverse === true ? [end, this.#deadFrom] : [this.#deadFrom, end]
    if (this.#dead >= deadMin && from !== undefined && to !== undefined)
      this.#runs.learn({ from, to, diedAtMs: this.#diedAtMs }, this.#begun)
    this.#dead = 0
    this.#diedAtMs = -Infinity
  }

  #end(through: string | undefined): void {
    this.result = { entries: this.#entries, done: through === undefined, through }
  }
}
