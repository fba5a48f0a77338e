/**
 * Records in the order of their keys, for a store that is written far more often than it is walked.
 *
 * `add` only remembers; the work of finding a record's place waits for a walk. Removals do some of it by the way, so that
 * keys that come and go do not pile up where no walk ever comes. The sorted part is a list of short lists, so a key
 * that comes or goes moves at most a thousand neighbours and no page of a scan ever sorts everything again. Records are
 * numbers here: their keys are compared where they lie.
 *
 * The caller's duty: call `settle` until it says that all records are in place, giving way to other work in between, and
 * then `walk` without a pause, changing nothing. A record is added when it is not here, and removed while its key can
 * still be compared. A number that was removed may be added again, with another key.
 */
/** A list that grows beyond this is cut in two. */
const CHUNK_RECORDS_MAX = 1024

/** Each removal puts more new records in place than one, so that the new ones become fewer while keys come and go. */
const SETTLED_WITH_REMOVAL = 2

export class SortedKeys {
  readonly #compare: (a: number, b: number) => number
  /** Each chunk is sorted, never empty, and stands before the next. */
  readonly #chunks: number[][] = []
  /** Records without a place. */
  readonly #fresh: number[] = []
  /** Those of them that were removed since. */
  readonly #gone = new Set<number>()

  /** @param compare the order of two records by their keys, which are never equal. */
  constructor(compare: (a: number, b: number) => number) {
    this.#compare = compare
  }

  /** A record that was not here before. */
  add(record: number): void {
    if (!this.#gone.delete(record)) this.#fresh.push(record)
  }

  /** A record that is here. */
  remove(record: number): void {
    this.settle(SETTLED_WITH_REMOVAL)
    const isBelow = (other: number): boolean => this.#compare(other, record) < 0
    const at = this.#chunkFor(isBelow)
    const chunk = this.#chunks[at] ?? []
    const place = countOf(chunk, isBelow)
    if (chunk[place] !== record) {
      this.#gone.add(record)
      return
    }
    chunk.splice(place, 1)
    if (chunk.length === 0) this.#chunks.splice(at, 1)
  }

  /** Puts at most `recordsMax` of the new records in place. Whether all of them are. */
  settle(recordsMax: number): boolean {
    for (let i = 0; i < recordsMax; i++) {
      const record = this.#fresh.pop()
      if (record === undefined) return true
      if (!this.#gone.delete(record)) this.#insert(record)
    }
    return this.#fresh.length === 0
  }

  /**
   * Visits records in order until the visitor says `false` or none is left.
   *
   * @param isBelow whether a record stands before the first to visit.
   */
  walk(isBelow: (record: number) => boolean, visit: (record: number) => boolean): void {
    const first = this.#chunkFor(isBelow)
    for (let c = first; c < this.#chunks.length; c++) {
      const chunk = this.#chunks[c] as number[]
      for (let i = c === first ? countOf(chunk, isBelow) : 0; i < chunk.length; i++) {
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

/** How many records of a sorted list are below. */
function countOf(records: readonly number[], isBelow: (record: number) => boolean): number {
  return countWhere(records.length, (i) => isBelow(records[i] as number))
}

/** How many of the numbers from 0 pass, where all that pass come first. */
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
