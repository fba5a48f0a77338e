/**
 * The records of one keyspace, indexed by key and by hash position.
 *
 * An open-addressing table with linear probing (Knuth, The Art of Computer Programming 3, 6.4). A slot has the top 32
 * bits of the key's hash position and its record number; the key itself precedes its record in the arena, where a
 * lookup needs the next bytes anyway. So keys cost no objects for the garbage collector, and a lookup two cache misses.
 * Slots are in hash order, so the table is also the index for anti-entropy, and growing it is sequential.
 *
 * A key without a slot within `PROBES_MAX` overflows into a `Map`. This has two causes: deliberate collisions, since
 * the hash is public, and recovery after a lost disk. Anti-entropy then sends keys in hash order, so they cluster at
 * the front of the table, which grows earlier.
 */
import { compareKeys } from '../../../core/base/key-order.ts'
import {
  positionHash,
  positionHashOf,
  hashPositionOf,
  type PositionRange,
} from '../../../core/model/hash-tree/hash-tree.ts'
import type { RecordArena } from './record-arena.ts'
import type { EncodedRequest } from '../storage.ts'
import { ownText } from '../../../core/base/own-text.ts'

const PROBES_MAX = 256
/** The table doubles when more than this share of its slots is taken. */
const LOAD_MAX = 0.6
const BITS_MIN = 4
/** The table also doubles when more than this share of all keys has overflowed, up to this many slots for each key. */
const OVERFLOW_MAX = 0.2
const SLOTS_PER_KEY_MAX = 16
/** Overflowed keys are grouped by the top 16 bits of their hash. */
const BLOCK_SHIFT = 16

/** A record with its hash position. */
export interface PositionedRecord {
  readonly keyspace: number
  readonly position: number
  readonly key: string
  readonly record: number
}

export class KeyTable {
  readonly #keyspace: number
  readonly #arena: RecordArena
  readonly #loadMax: number
  /** The table has 2 to this power home slots, followed by `PROBES_MAX` more. */
  #bits = BITS_MIN
  /** Two numbers for each slot: the hash, and the record number plus 1, which is 0 in a free slot. */
  #slots: Int32Array = slotsFor(BITS_MIN)
  #taken = 0
  #overflow = new Map<number, Map<string, number>>()
  #overflowCount = 0

  constructor(keyspace: number, arena: RecordArena, loadMax: number = LOAD_MAX) {
    this.#loadMax = loadMax
    this.#keyspace = keyspace
    this.#arena = arena
  }

  /** The number of a key's record. */
  find(key: string, hash: number = positionHash(this.#keyspace, key)): number | undefined {
    const slots = this.#slots
    const first = 2 * (hash >>> (32 - this.#bits))
    for (let at = first; at < first + 2 * PROBES_MAX; at += 2) {
      const record = (slots[at + 1] as number) - 1
      if (record < 0) break
      if (slots[at] === hash && this.#arena.hasText(record, key)) return record
    }
    return this.#overflowCount === 0 ? undefined : this.#overflow.get(hash >>> BLOCK_SHIFT)?.get(key)
  }

  /** The record number of an ASCII key in a frame. */
  findEncoded(request: EncodedRequest): number | undefined {
    const hash = positionHashOf(request.hash, request.seededHash)
    const slots = this.#slots
    const first = 2 * (hash >>> (32 - this.#bits))
    for (let at = first; at < first + 2 * PROBES_MAX; at += 2) {
      const record = (slots[at + 1] as number) - 1
      if (record < 0) break
      if (slots[at] === hash && this.#arena.hasTextOf(record, request)) return record
    }
    if (this.#overflowCount === 0) return undefined
    return this.#overflow
      .get(hash >>> BLOCK_SHIFT)
      ?.get(request.bytes.toString('latin1', request.keyStart, request.keyEnd))
  }

  /** The key must not be in the table. */
  add(key: string, record: number, hash: number = positionHash(this.#keyspace, key)): void {
    if (this.#isTight) this.#grow()
    if (!this.#insert(hash, record)) this.#spill(hash, ownText(key), record)
  }

  get #isTight(): boolean {
    const slots = 2 ** this.#bits
    if (this.#taken >= this.#loadMax * slots) return true
    const keys = this.#taken + this.#overflowCount
    return this.#overflowCount > OVERFLOW_MAX * keys && slots < SLOTS_PER_KEY_MAX * keys
  }

  #spill(hash: number, key: string, record: number): void {
    const block = hash >>> BLOCK_SHIFT
    const others = this.#overflow.get(block)
    if (others === undefined) this.#overflow.set(block, new Map([[key, record]]))
    else others.set(key, record)
    this.#overflowCount++
  }

  /** The key must be in the table, with this record. */
  remove(key: string, record: number): void {
    this.removeHashed(record, { hash: positionHash(this.#keyspace, key) })
  }

  /** As `remove`, given the key's `positionHash`. The arena must still have the record. */
  removeHashed(record: number, { hash }: { readonly hash: number }): void {
    if (
      this.#overflowCount > 0 &&
      this.#overflow.get(hash >>> BLOCK_SHIFT)?.delete(this.#arena.text(record)) === true
    ) {
      this.#overflowCount--
      return
    }
    const slots = this.#slots
    let free = 2 * this.#homeOf(hash)
    while (slots[free + 1] !== record + 1) free += 2
    this.#taken--
    // Backward shift: later keys that have probed past the free slot move up.
    for (let at = free + 2; slots[at + 1] !== 0 && at <= free + 2 * PROBES_MAX; at += 2) {
      if (2 * this.#homeOf(slots[at] as number) > free) continue
      slots[free] = slots[at] as number
      slots[free + 1] = slots[at + 1] as number
      free = at
    }
    slots[free + 1] = 0
  }

  /** The records of a range, by position and key. The table must not change meanwhile. */
  *within({ partition, from, to }: PositionRange): Generator<PositionedRecord, void> {
    const keyspace = this.#keyspace
    const slots = this.#slots
    const [lowest, highest] = [topOf(partition, from), topOf(partition, to - 1)]
    const last = this.#homeOf(highest)
    let batch: PositionedRecord[] = []
    const offer = (key: string, record: number): void => {
      const { position } = hashPositionOf({ keyspace, key })
      if (position >= from && position < to) batch.push({ keyspace, position, key, record })
    }
    for (const [key, record] of this.#overflowWithin(lowest, highest)) offer(key, record)
    const hasOverflow = batch.length > 0
    // No key is further from its home slot than this.
    for (let at = this.#homeOf(lowest); at < last + PROBES_MAX; at++) {
      const record = (slots[2 * at + 1] as number) - 1
      if (record >= 0) {
        const hash = (slots[2 * at] as number) >>> 0
        if (hash >= lowest && hash <= highest) offer(this.#arena.text(record), record)
        continue
      }
      if (at >= last) break
      // A run between two free slots contains all keys whose home slots lie in it.
      if (hasOverflow) continue
      yield* batch.toSorted(byPosition)
      batch = []
    }
    yield* batch.toSorted(byPosition)
  }

  *#overflowWithin(lowest: number, highest: number): Generator<readonly [string, number], void> {
    if (this.#overflowCount === 0) return
    for (let block = lowest >>> BLOCK_SHIFT; block <= highest >>> BLOCK_SHIFT; block++) {
      yield* this.#overflow.get(block) ?? []
    }
  }

  #homeOf(hash: number): number {
    return hash >>> (32 - this.#bits)
  }

  /** Returns false if all slots near the key's home slot are taken. */
  #insert(hash: number, record: number): boolean {
    const slots = this.#slots
    const first = 2 * this.#homeOf(hash)
    for (let at = first; at < first + 2 * PROBES_MAX; at += 2) {
      if (slots[at + 1] !== 0) continue
      slots[at] = hash
      slots[at + 1] = record + 1
      this.#taken++
      return true
    }
    return false
  }

  #grow(): void {
    const before = this.#slots
    const overflow = this.#overflow
    this.#slots = slotsFor(++this.#bits)
    this.#overflow = new Map()
    this.#taken = this.#overflowCount = 0
    for (let at = 0; at < before.length; at += 2) {
      const record = (before[at + 1] as number) - 1
      const hash = before[at] as number
      if (record >= 0 && !this.#insert(hash, record)) this.#spill(hash, this.#arena.text(record), record)
    }
    for (const block of overflow.values()) {
      for (const [key, record] of block) {
        const hash = positionHash(this.#keyspace, key)
        if (!this.#insert(hash, record)) this.#spill(hash, key, record)
      }
    }
  }
}

/** Merges the lists of several keyspaces by position, keyspace and key. */
export function* merged(lists: readonly Generator<PositionedRecord, void>[]): Generator<PositionedRecord, void> {
  const heads = lists.map((list) => list.next().value)
  for (;;) {
    let first = -1
    for (const [i, head] of heads.entries()) {
      if (head !== undefined && (first < 0 || byKeyspace(head, heads[first] as PositionedRecord) < 0)) first = i
    }
    if (first < 0) return
    yield heads[first] as PositionedRecord
    heads[first] = (lists[first] as Generator<PositionedRecord, void>).next().value
  }
}

function byKeyspace(a: PositionedRecord, b: PositionedRecord): number {
  return a.position - b.position || a.keyspace - b.keyspace
}

/** One slot more than keys can take, so that a free slot ends each run. */
function slotsFor(bits: number): Int32Array {
  // A new page that is read before it is written faults twice.
  return new Int32Array(2 * (2 ** bits + PROBES_MAX)).fill(0)
}

/** The `positionHash` of a position, unsigned. */
function topOf(partition: number, position: number): number {
  return ((partition << 24) | (position >>> 8)) >>> 0
}

function byPosition(a: PositionedRecord, b: PositionedRecord): number {
  return a.position - b.position || compareKeys(a.key, b.key)
}
