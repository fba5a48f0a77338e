/**
 * The plain reads of registers (plain-requests.ts): the acceptor has promised nothing beyond what it has accepted, and the
 * reader knows the same recovery epochs as this replica.
 */
import type { Births } from '../core/cluster/births.ts'
import type { Replica } from '../core/replica.ts'
import { KIND } from './codec/message-codec.ts'
import type { Outbox } from './outbox.ts'
import type { PlainRequest } from './plain-request.ts'
import type { EncodedRecords } from './storage/storage.ts'

/** What stands before and behind the key. */
const ID_AT = 1
const HEAD_END = 10
const COUNT_BYTES = 2
const NUMBER_BYTES = 8

/** Where the next message begins. */
export function endOfInquiry({ bytes, view, keyEnd }: PlainRequest): number {
  if (keyEnd + COUNT_BYTES > bytes.length) return bytes.length
  return keyEnd + COUNT_BYTES + NUMBER_BYTES * view.getUint16(keyEnd, true) + 1
}

export class PlainInquiries {
  readonly #replica: Replica
  readonly #records: EncodedRecords
  /** What the last read had in common with those that follow it in the frame. */
  #keyspace = -1
  #counterMin = -1
  #births: Births = []

  constructor(replica: Replica, records: EncodedRecords) {
    this.#replica = replica
    this.#records = records
  }

  /** What was true of the replica before other messages may not be true after them. */
  begin(): void {
    this.#keyspace = -1
  }

  /** Returns where the next message begins, or -1 if nothing was done. The place of the key was computed last. */
  answer(start: number, request: PlainRequest, outbox: Outbox): number {
    const { bytes, view, keyspace } = request
    if (keyspace !== this.#keyspace) {
      this.#keyspace = keyspace
      this.#counterMin = this.#replica.plainInquiriesFrom(keyspace)
      this.#births = this.#replica.births
    }
    const digestAt = this.#endOfBirths(request)
    if (this.#counterMin < 0 || digestAt < 0 || (bytes[digestAt] as number) > 1) return -1
    const digestOnly = bytes[digestAt] === 1
    const writer = outbox.begin()
    writer.uint8(KIND.told)
    writer.rawFrom(bytes, view, { start: start + ID_AT, end: start + HEAD_END })
    const to = { writer, digestOnly, counterMin: this.#counterMin }
    if ((writer.omitsExpiry && !digestOnly) || !this.#records.copyRegister(keyspace, request, to)) {
      outbox.takeBack()
      return -1
    }
    outbox.end()
    return digestAt + 1
  }

  /** Where the recovery epochs of the read end, if they are those that are known here; else -1. */
  #endOfBirths({ bytes, view, keyEnd }: PlainRequest): number {
    const births = this.#births
    const end = keyEnd + COUNT_BYTES + NUMBER_BYTES * births.length
    if (end >= bytes.length || view.getUint16(keyEnd, true) !== births.length) return -1
    for (let i = 0; i < births.length; i++) {
      if (view.getFloat64(keyEnd + COUNT_BYTES + NUMBER_BYTES * i, true) !== births[i]) return -1
    }
    return end
  }
}
