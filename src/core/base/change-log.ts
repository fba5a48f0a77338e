/**
 * A log of the keys that changed recently at a replica, in order. Positions increase monotonically.
 *
 * Each key has one entry, at its last change. The log is in memory and evicts the oldest keys when it is full. Keys are
 * kept as bytes, since the fast path has them in that form and few of them are ever read back.
 */

/** Across all keyspaces. A full log takes a few megabytes. */
const ENTRIES_MAX = 131_072
/** Initial capacity and growth factor. Both are powers of two, like the maximum. */
const ENTRIES_MIN = 1_024
const GROWTH = 4
/** Key bytes per entry: initial and maximum. */
const KEY_BYTES = 16
const KEY_BYTES_MAX = 128
/** Entries are indexed in batches of this size, so that their cache misses overlap. */
const INDEX_BATCH = 64
/** Each batch also indexes so many entries after the log has grown, or compacts so many. All at once would hold the event loop. */
const STEP_ENTRIES = 1_024
/** A compaction begins at this share of the capacity, and so ends before the log is full. */
const NEARLY_FULL = 7 / 8
/** Upper bound for a string in UTF-8. */
const BYTES_PER_CHARACTER = 3
const ASCII_MAX = 0x7f

/** One key, or all keys that begin with some bytes. */
export interface KeyRange {
  readonly keyspace: number
  readonly bytes: Uint8Array
  readonly isKey: boolean
}

const encoder = new TextEncoder()
const decoder = new TextDecoder('utf-8', { ignoreBOM: true })

export class ChangeLog {
  readonly entriesMax: number
  #last = 0
  #floor = 0
  /** The number of entries, including superseded ones, whose keyspace is 0. */
  #count = 0
  /** The length of the indexed prefix. Later entries may duplicate a key. */
  #indexed = 0
  /** The entries that are not superseded, and the bytes of their keys. */
  #live = 0
  #liveBytes = 0
  /** A compaction moves this range of unused entries from the start of the log to its end. Both are 0 without one. */
  #holeStart = 0
  #holeEnd = 0
  #keyspaces = new Float64Array(0)
  #positions = new Float64Array(0)
  #hashes = new Int32Array(0)
  /** End offset of each key. A key starts where the previous one ends. */
  #ends = new Int32Array(0)
  #bytes = new Uint8Array(0)
  /** Open-addressing hash table of entry index + 1, or 0 if free. It has twice as many slots as there are entries. */
  #slots = new Int32Array(0)

  /** @param entriesMax a power of two */
  constructor(entriesMax: number = ENTRIES_MAX) {
    this.entriesMax = entriesMax
  }

  /** The position of the last change. */
  get last(): number {
    return this.#last
  }

  /** Changes up to this position may have been evicted. */
  get floor(): number {
    return this.#floor
  }

  /** Returns the key's hash (`hashOfKey`). */
  note(keyspace: number, key: string): number {
    const start = this.#reserve(key.length * BYTES_PER_CHARACTER)
    const bytes = this.#bytes
    let written = 0
    // Most keys are short and ASCII, for which a call of the encoder costs more than the copy.
    for (; written < key.length && key.charCodeAt(written) <= ASCII_MAX; written++)
      bytes[start + written] = key.charCodeAt(written)
    if (written < key.length) written = encoder.encodeInto(key, bytes.subarray(start)).written
    return this.#add(keyspace, start + written, hashOfKey(this.#bytes, start, start + written))
  }

  /** Like `note`, for a key in UTF-8. */
  noteBytes(keyspace: number, from: Uint8Array, start: number, end: number): number {
    let to = this.#reserve(end - start)
    const bytes = this.#bytes
    for (let i = start; i < end; i++) bytes[to++] = from[i] as number
    return this.#add(keyspace, to, hashOfKey(from, start, end))
  }

  clear(): void {
    if (this.#bytes.length === 0) return
    this.#count = this.#indexed = this.#live = this.#liveBytes = this.#holeStart = this.#holeEnd = 0
    this.#floor = this.#last
    this.#keyspaces = this.#positions = new Float64Array(0)
    this.#hashes = this.#ends = this.#slots = new Int32Array(0)
    this.#bytes = new Uint8Array(0)
  }

  /** Calls back for each key of a range that changed after a position, in order, until the callback returns false. */
  each(since: number, { keyspace, bytes, isKey }: KeyRange, take: (key: string, position: number) => boolean): void {
    const { length } = bytes
    this.#indexPending()
    for (let i = this.#indexAfter(since); i < this.#count; i++) {
      if (this.#keyspaces[i] !== keyspace) continue
      const [start, end] = [this.#startOf(i), this.#ends[i] as number]
      if (isKey ? end - start !== length : end - start < length) continue
      if (!isEqual(this.#bytes, start, bytes, 0, length)) continue
      if (!take(this.#keyAt(i), this.#positions[i] as number)) return
    }
  }

  /** Like `each`, for the keys of all keyspaces. */
  eachKey(since: number, take: (keyspace: number, key: string, position: number) => boolean): void {
    this.#indexPending()
    for (let i = this.#indexAfter(since); i < this.#count; i++) {
      const keyspace = this.#keyspaces[i] as number
      if (keyspace !== 0 && !take(keyspace, this.#keyAt(i), this.#positions[i] as number)) return
    }
  }

  #keyAt(i: number): string {
    return decoder.decode(this.#bytes.subarray(this.#startOf(i), this.#ends[i]))
  }

  #startOf(i: number): number {
    return i === 0 ? 0 : (this.#ends[i - 1] as number)
  }

  /** Returns the offset of the next key. */
  #reserve(size: number): number {
    const isFull = this.#startOf(this.#count) + size > KEY_BYTES_MAX * this.entriesMax
    if (this.#count === this.#keyspaces.length || (isFull && this.#count > 0)) this.#growOrCompact()
    const start = this.#startOf(this.#count)
    if (start + size > this.#bytes.length) {
      const larger = new Uint8Array(2 * (start + size))
      larger.set(this.#bytes.subarray(0, start))
      this.#bytes = larger
    }
    return start
  }

  #growOrCompact(): void {
    this.#indexPending()
    const { length } = this.#keyspaces
    if (length === this.entriesMax || this.#count < length) {
      if (this.#holeEnd > 0) this.#compact(Infinity)
      return this.#compact(Infinity)
    }
    const larger = Math.min(this.entriesMax, Math.max(ENTRIES_MIN, GROWTH * length))
    this.#keyspaces = copyInto(new Float64Array(larger), this.#keyspaces)
    this.#positions = copyInto(new Float64Array(larger), this.#positions)
    this.#hashes = copyInto(new Int32Array(larger), this.#hashes)
    this.#ends = copyInto(new Int32Array(larger), this.#ends)
    this.#slots = new Int32Array(2 * larger)
    this.#indexed = 0
    if (length === 0) this.#bytes = new Uint8Array(KEY_BYTES * larger)
  }

  #add(keyspace: number, end: number, hash: number): number {
    const i = this.#count++
    this.#ends[i] = end
    this.#keyspaces[i] = keyspace
    this.#hashes[i] = hash
    this.#positions[i] = ++this.#last
    this.#live++
    this.#liveBytes += end - this.#startOf(i)
    if (this.#count % INDEX_BATCH === 0) this.#step()
    return hash
  }

  #step(): void {
    const count = this.#count
    this.#indexPending(Math.min(count, this.#indexed + STEP_ENTRIES))
    const isDue = count >= NEARLY_FULL * this.entriesMax && count < this.entriesMax
    if (isDue && this.#indexed === count) this.#compact(STEP_ENTRIES)
  }

  #drop(i: number): void {
    this.#keyspaces[i] = 0
    this.#live--
    this.#liveBytes -= (this.#ends[i] as number) - this.#startOf(i)
  }

  /** Indexes new entries, and marks the entries that they supersede. */
  #indexPending(end: number = this.#count): void {
    for (let i = this.#indexed; i < end; i++) {
      if (this.#keyspaces[i] === 0) continue
      const slot = this.#slotOf(i)
      const before = (this.#slots[slot] as number) - 1
      if (before >= 0) this.#drop(before)
      this.#slots[slot] = i + 1
    }
    this.#indexed = end
  }

  /** The slot that holds the key of entry `i`, or a free one. */
  #slotOf(i: number): number {
    const keyspace = this.#keyspaces[i]
    const hash = this.#hashes[i] as number
    const mask = this.#slots.length - 1
    const start = this.#startOf(i)
    const size = (this.#ends[i] as number) - start
    for (let slot = hash & mask; ; slot = (slot + 1) & mask) {
      const other = (this.#slots[slot] as number) - 1
      if (other < 0) return slot
      if (this.#hashes[other] !== hash || this.#keyspaces[other] !== keyspace) continue
      const otherStart = this.#startOf(other)
      if ((this.#ends[other] as number) - otherStart !== size) continue
      if (isEqual(this.#bytes, otherStart, this.#bytes, start, size)) return slot
    }
  }

  #indexAfter(since: number): number {
    const isBeforeHole = this.#holeStart > 0 && (this.#positions[this.#holeStart - 1] as number) > since
    let low = isBeforeHole ? 0 : this.#holeEnd
    let high = isBeforeHole ? this.#holeStart : this.#count
    while (low < high) {
      const middle = (low + high) >> 1
      if ((this.#positions[middle] as number) <= since) low = middle + 1
      else high = middle
    }
    return low
  }

  /**
   * Continues the compaction over so many entries, all of which are indexed. It drops superseded entries, and the oldest keys
   * until half of the capacity is free, in entries and in bytes.
   */
  #compact(entries: number): void {
    const stop = Math.min(this.#count, this.#holeEnd + entries)
    for (let i = this.#holeEnd; i < stop; i++) {
      if (this.#keyspaces[i] === 0) continue
      const hasExcess = 2 * this.#live > this.entriesMax || 2 * this.#liveBytes > KEY_BYTES_MAX * this.entriesMax
      if (hasExcess && this.#holeStart === 0) this.#evict(i)
      else this.#move(i, this.#holeStart++)
    }
    this.#holeEnd = stop
    if (stop < this.#count) return
    this.#count = this.#indexed = this.#holeStart
    this.#holeStart = this.#holeEnd = 0
  }

  #evict(i: number): void {
    const slots = this.#slots
    const mask = slots.length - 1
    let free = this.#slotHolding(i)
    // Backward shift: entries that have probed past the free slot move up.
    for (let slot = (free + 1) & mask; slots[slot] !== 0; slot = (slot + 1) & mask) {
      const hash = this.#hashes[(slots[slot] as number) - 1] as number
      if (((slot - hash) & mask) < ((slot - free) & mask)) continue
      slots[free] = slots[slot] as number
      free = slot
    }
    slots[free] = 0
    this.#floor = this.#positions[i] as number
    this.#drop(i)
  }

  #move(from: number, to: number): void {
    if (from === to) return
    const bytes = this.#bytes
    let end = this.#startOf(to)
    for (let at = this.#startOf(from); at < (this.#ends[from] as number); at++) bytes[end++] = bytes[at] as number
    this.#slots[this.#slotHolding(from)] = to + 1
    this.#ends[to] = end
    this.#keyspaces[to] = this.#keyspaces[from] as number
    this.#positions[to] = this.#positions[from] as number
    this.#hashes[to] = this.#hashes[from] as number
    this.#keyspaces[from] = 0
  }

  #slotHolding(i: number): number {
    const mask = this.#slots.length - 1
    let slot = (this.#hashes[i] as number) & mask
    while (this.#slots[slot] !== i + 1) slot = (slot + 1) & mask
    return slot
  }
}

function copyInto<Numbers extends Float64Array | Int32Array>(larger: Numbers, numbers: Numbers): Numbers {
  larger.set(numbers)
  return larger
}

/** Hash for the slot table. Different keys can collide. */
export function hashOfKey(bytes: Uint8Array, start: number, end: number): number {
  let hash = 0
  for (let i = start; i < end; i++) hash = (Math.imul(hash, 31) + (bytes[i] as number)) | 0
  hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b3c6d)
  return hash ^ (hash >>> 16)
}

function isEqual(a: Uint8Array, atA: number, b: Uint8Array, atB: number, size: number): boolean {
  for (let i = 0; i < size; i++) if (a[atA + i] !== b[atB + i]) return false
  return true
}
