/**
 * A lazily sorted index of record numbers, for a store that is written far more often than it is scanned.
 *
 * `add` only queues a record, and a scan sorts it in. Removals sort a few as well, so that short-lived keys do not pile
 * up without scans. The sorted part is a list of short lists, so an insertion or removal moves at most a thousand
 * neighbours. Keys are compared in place.
 *
 * The caller must call `settle` until it returns true, yielding in between, and then `walk` in the same turn without
 * changing anything. It adds only absent records, and removes a record while its key can still be compared. A removed
 * number may be added again, with another key.
 */
/** A chunk that grows beyond this is split. */
const CHUNK_RECORDS_MAX = 1024

/** Each removal sorts in more than one record, so that the queue shrinks while keys are added and removed. */
const SETTLED_WITH_REMOVAL = 2

export class SortedKeys {
  readonly #compare: (a: number, b: number) => number
  /** Each chunk is sorted, is never empty, and precedes the next. */
  readonly #chunks: number[][] = []
  /** Records that are not sorted in yet. */
  readonly #fresh: number[] = []
  /** Records in `#fresh` that were removed since. */
  readonly #gone = new Set<number>()

  /** @param compare the order of two records by their keys, which are never equal. */
  constructor(compare: (a: number, b: number) => number) {
    this.#compare = compare
  }

  add(record: number): void {
    if (!this.#gone.delete(record)) this.#fresh.push(record)
  }

  remove(record: number): void {
    this.settle(SETTLED_WITH_REMOVAL)
    const isBelow = (other: number): boolean => this.#compare(other, record) < 0
    const at = this.#chunkFor(isBelow)
    const chunk = this.#chunks[at] ?? []
    const index = countOf(chunk, isBelow)
    if (chunk[index] !== record) {
      this.#gone.add(record)
      return
    }
    chunk.splice(index, 1)
    if (chunk.length === 0) this.#chunks.splice(at, 1)
  }

  /** Sorts in at most `recordsMax` of the new records. Returns whether none is left. */
  settle(recordsMax: number): boolean {
    for (let i = 0; i < recordsMax; i++) {
      const record = this.#fresh.pop()
      if (record === undefined) return true
      if (!this.#gone.delete(record)) this.#insert(record)
    }
    return this.#fresh.length === 0
  }

  /**
   * Visits records until the visitor returns false: upwards from the first that is not below, or in reverse from the last that is.
   */
  walk(isBelow: (record: number) => boolean, visit: (record: number) => boolean, isReverse = false): void {
    const chunks = this.#chunks
    const first = Math.min(this.#chunkFor(isBelow), chunks.length - 1)
    const step = isReverse ? -1 : 1
    for (let c = first; c >= 0 && c < chunks.length; c += step) {
      const chunk = chunks[c] as number[]
      const below = c === first ? countOf(chunk, isBelow) : isReverse ? chunk.length : 0
      for (let i = isReverse ? below - 1 : below; i >= 0 && i < chunk.length; i += step) {
        if (!visit(chunk[i] as number)) return
      }
    }
  }

  #insert(record: number): void {
    const isBelow = (other: number): boolean => this.#compare(other, record) < 0
    const at = Math.min(this.#chunkFor(isBelow), this.#chunks.length - 1)
    const chunk = this.#chunks[at]
    if (chunk === undefined) {
      this.#chunks.push([record])
      return
    }
    chunk.splice(countOf(chunk, isBelow), 0, record)
    if (chunk.length > CHUNK_RECORDS_MAX) this.#chunks.splice(at + 1, 0, chunk.splice(CHUNK_RECORDS_MAX / 2))
  }

  /** The first chunk whose last record is not below; the number of chunks if there is none. */
  #chunkFor(isBelow: (record: number) => boolean): number {
    return countWhere(this.#chunks.length, (c) => isBelow(this.#chunks[c]?.at(-1) as number))
  }
}

function countOf(records: readonly number[], isBelow: (record: number) => boolean): number {
  return countWhere(records.length, (i) => isBelow(records[i] as number))
}

/** Binary search: the number of leading indexes that pass. All that pass must come first. */
function countWhere(length: number, passes: (i: number) => boolean): number {
  let low = 0
  let high = length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (passes(middle)) low = middle + 1
    else high = middle
  }
  return low
}
