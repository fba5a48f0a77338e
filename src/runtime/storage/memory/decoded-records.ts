/**
 * Decodes the records of an arena, and keeps those that are read often in a direct-mapped cache. A lookup is two loads. A record
 * evicts another only when it misses that slot twice in a row, so a scan evicts nothing.
 *
 * The owner calls `forget` whenever a record changes, moves or is removed.
 */
import type { StoredRecord } from '../../../core/model/records/record.ts'
import { readKept, RECORD_LIMITS } from '../../codec/record-codec.ts'
import type { RecordArena } from './record-arena.ts'

export class DecodedRecords {
  readonly #arena: RecordArena
  readonly #mask: number
  /** By slot: record numbers plus 1. */
  readonly #owners: Int32Array
  readonly #challengers: Int32Array
  readonly #records: (StoredRecord | undefined)[] = []

  /** @param slots a power of two */
  constructor(arena: RecordArena, slots: number) {
    this.#arena = arena
    this.#mask = slots - 1
    this.#owners = new Int32Array(slots)
    this.#challengers = new Int32Array(slots)
    this.#records.length = slots
  }

  read(record: number): StoredRecord {
    const slot = record & this.#mask
    if (this.#owners[slot] === record + 1) return (this.#records[slot] ??= this.#decode(record))
    const decoded = this.#decode(record)
    if (this.#challengers[slot] === record + 1) {
      this.#owners[slot] = record + 1
      this.#records[slot] = decoded
    }
    this.#challengers[slot] = record + 1
    return decoded
  }

  /** As `read`, without counting as a use. */
  peek(record: number): StoredRecord {
    const slot = record & this.#mask
    return (this.#owners[slot] === record + 1 ? this.#records[slot] : undefined) ?? this.#decode(record)
  }

  forget(record: number): void {
    const slot = record & this.#mask
    if (this.#owners[slot] === record + 1) this.#records[slot] = undefined
  }

  #decode(record: number): StoredRecord {
    return readKept(this.#arena.readerOf(record), RECORD_LIMITS)
  }
}
