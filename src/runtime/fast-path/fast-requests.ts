/**
 * The requests of which nearly all traffic consists, carried out where they stand in their frame: a value that is new or
 * replaces an older one, and a read, in a keyspace with `conflicts: 'lww'`.
 *
 * The general way makes objects of a message, its record and its answer, and gives them from machine to machine; that
 * takes two to three times as long as the work. Here the replica is asked once for all requests of a frame that have
 * keyspace and clock in common (core/fast-path/replica-rules.ts). Whatever is not plain is left in the frame, and goes
 * the general way: other messages, keys outside ASCII, deletes, values that expire, late writes, and bytes that no
 * other process of quorate would have written. Both ways leave the same answers, records and hash trees.
 */
import { digestOfStamp } from '../../core/model/records/lww-record.ts'
import { ABSENT } from '../../core/model/records/merge.ts'
import { findPlaceIn } from '../../core/model/hash-tree/hash-tree.ts'
import type { Now } from '../../core/protocol/step.ts'
import type { Replica } from '../../core/replica/replica.ts'
import type { Door } from '../access/request-filter.ts'
import type { ByteReader } from '../codec/bytes.ts'
import { KIND, REPAIRS, WRITE_FLAGS, type MessageLimits } from '../codec/message-codec.ts'
import { AMEND_KIND } from '../codec/message-tables.ts'
import { DOTTED_KINDS, LWW_LAYOUT } from '../codec/record-codec.ts'
import { endOfValue, isContent, isWholeNumber } from './sole-sibling.ts'
import { LookAhead } from './prefetch.ts'
import { PlainRegisters } from './fast-registers.ts'
import { PlainRequest, type Asker } from './frame-request.ts'
import { endOfMint, PlainSiblings } from './fast-siblings.ts'
import type { EncodedRecords } from '../storage/storage.ts'

/** Where a request has its fields. Both begin with kind, id and round, which the answer repeats. */
const ID_AT = 1
const ROUND_AT = 9
const HEAD_END = 10
const READ = { keyspaceAt: 10, keyAt: 20 } as const
const WRITE = { asOfAt: 10, keyspaceAt: 18, keyAt: 28 } as const

export class PlainRequests {
  readonly #replica: Replica
  readonly #records: EncodedRecords
  readonly #limits: MessageLimits
  readonly #request = new PlainRequest()
  readonly #ahead = new LookAhead()
  readonly #siblings: PlainSiblings
  readonly #registers: PlainRegisters
  /** For a client with rights of its own. Requests for keyspaces of which it may use only a part go the general way. */
  #door: Door | undefined
  /** What the last write and the last read had in common with those that follow them in the frame. */
  #writesTo = -1
  #asOf = -1
  #upTo = -1
  #notesOf = -1
  #isNoted = false
  #readsFrom = -1
  #readable: 'lww' | 'siblings' | undefined = undefined

  constructor(replica: Replica, records: EncodedRecords, limits: MessageLimits) {
    this.#replica = replica
    this.#records = records
    this.#limits = limits
    this.#registers = new PlainRegisters(replica, records, limits)
    this.#siblings = new PlainSiblings(replica, records, limits)
  }

  /** Carries out the plain requests that follow each other in the frame, and leaves the reader behind them. */
  take(reader: ByteReader, asker: Asker, now: Now): void {
    // What was true of the replica before other messages may not be true after them.
    this.#writesTo = this.#notesOf = this.#readsFrom = -1
    this.#siblings.begin()
    this.#registers.begin()
    const request = this.#request
    // Each reader has a view of its own. Within a frame, what was looked at once is not looked at again.
    if (request.view !== reader.view) this.#ahead.clear()
    request.bytes = reader.buffer
    request.view = reader.view
    this.#door = asker.outbox.door
    const { length } = reader.buffer
    let { at } = reader
    while (at < length) {
      if (!this.#ahead.goTo(at)) this.#lookAhead(at)
      const next = this.#carryOut(at, asker, now)
      if (next < 0) break
      at = next
    }
    reader.at = at
    request.leave()
  }

  /** Has the memory ready that the next requests will need, as long as they are of one kind and keyspace. */
  #lookAhead(start: number): void {
    const ahead = this.#ahead
    const request = this.#request
    const { bytes, view } = request
    ahead.clear()
    const kind = bytes[start]
    const isWrite = kind === KIND.write || kind === KIND.mint || kind === AMEND_KIND
    if (!isWrite && kind !== KIND.read && kind !== KIND.inquire) return
    const { keyspaceAt, keyAt } = kind === KIND.write ? WRITE : READ
    if (start + keyAt > bytes.length) return
    const named = view.getFloat64(start + keyspaceAt, true)
    const keyspace = this.#replica.recordsOf(named)
    if (keyspace < 0) return
    for (let at = start; at + keyAt < bytes.length && bytes[at] === kind;) {
      const isSame = view.getFloat64(at + keyspaceAt, true) === named
      if (!isSame || !request.hasKey(at + keyAt, this.#limits.keyBytesMax)) break
      if (!ahead.add(at, bytes, request, keyspace)) break
      at = this.#endOf(kind, request.keyEnd)
    }
    const { places, count } = ahead
    if (count < 2) return
    ahead.read += this.#records.touch?.(keyspace, places, count) ?? 0
    if (isWrite) ahead.read += this.#replica.touch(keyspace, places, count)
  }

  /** Where the next message begins, if this one is plain. */
  #endOf(kind: number, keyEnd: number): number {
    const { bytes, view } = this.#request
    if (kind === KIND.read) return keyEnd + 1
    if (kind === KIND.inquire || kind === AMEND_KIND) return this.#registers.endOf(kind, this.#request)
    if (kind === KIND.mint) return endOfMint(bytes, view, keyEnd)
    if (bytes[keyEnd + 1] === DOTTED_KINDS.travelling) return this.#siblings.endOfRecord(bytes, view, keyEnd + 1)
    const end = endOfValue(bytes, view, keyEnd + 1 + LWW_LAYOUT.markAt, bytes.length)
    return end < 0 ? bytes.length : end
  }

  /** Returns where the next message begins, or -1 if nothing was done. */
  #carryOut(start: number, asker: Asker, now: Now): number {
    const kind = this.#request.bytes[start]
    if (kind === KIND.write) return this.#write(start, asker, now)
    if (kind === KIND.read) return this.#read(start, asker, now)
    if (kind === KIND.inquire) return this.#inquire(start, asker, now)
    return kind === KIND.mint || kind === AMEND_KIND ? this.#change(start, asker, now) : -1
  }

  #write(start: number, asker: Asker, now: Now): number {
    const request = this.#request
    const { bytes, view } = request
    if (!request.hasKey(start + WRITE.keyAt, this.#limits.keyBytesMax)) return -1
    const recordStart = (request.recordStart = request.keyEnd + 1)
    const markAt = recordStart + LWW_LAYOUT.markAt
    if (markAt >= bytes.length || (bytes[request.keyEnd] as number) > WRITE_FLAGS) return -1
    if (bytes[recordStart] === DOTTED_KINDS.travelling) {
      // The general way remembers what a repair has brought (core/ap/first-places.ts).
      return (bytes[request.keyEnd] as number) & REPAIRS ? -1 : this.#writeSibling(start, asker, now)
    }
    if (bytes[recordStart + LWW_LAYOUT.kindAt] !== LWW_LAYOUT.kind) return -1
    const end = (request.recordEnd = endOfValue(bytes, view, markAt, bytes.length))
    if (end < 0 || !isContent(bytes, view, markAt, this.#limits)) return -1

    const keyspace = this.#replica.recordsOf(view.getFloat64(start + WRITE.keyspaceAt, true))
    const asOf = view.getFloat64(start + WRITE.asOfAt, true)
    if (keyspace !== this.#writesTo || asOf !== this.#asOf) {
      const isAllowed = this.#mayWrite(keyspace)
      this.#upTo = isAllowed && isWholeNumber(asOf) ? this.#replica.plain.writesUpTo(keyspace, asOf, now) : -1
      this.#writesTo = keyspace
      this.#asOf = asOf
    }
    const at = view.getFloat64(recordStart + LWW_LAYOUT.atAt, true)
    const op = view.getFloat64(recordStart + LWW_LAYOUT.opAt, true)
    const id = view.getFloat64(start + ID_AT, true)
    const isSound = isWholeNumber(at) && isWholeNumber(op) && isWholeNumber(id)
    if (!isSound || at > this.#upTo || !this.#hasPlace(start, keyspace)) return -1
    let before = this.#records.replaceOlder(keyspace, request)
    if (before < 0) {
      const isNew = at > this.#replica.plain.erasedUpTo && this.#records.addNew(keyspace, request)
      if (!isNew) return -1
      before = ABSENT
    }
    this.#replica.wrotePlainly(keyspace, before, digestOfStamp(at, op))
    this.#noteChange(keyspace)
    asker.written.addWritten(id, bytes[start + ROUND_AT] as number)
    return end
  }

  /** `#write` of a dotted record. */
  #writeSibling(start: number, asker: Asker, now: Now): number {
    const request = this.#request
    const { bytes, view } = request
    const keyspace = this.#replica.recordsOf(view.getFloat64(start + WRITE.keyspaceAt, true))
    const asOf = view.getFloat64(start + WRITE.asOfAt, true)
    const id = view.getFloat64(start + ID_AT, true)
    if (!isWholeNumber(id) || !this.#mayWrite(keyspace)) return -1
    if (!this.#hasPlace(start, keyspace)) return -1
    if (!this.#siblings.write(request, keyspace, asOf, now)) return -1
    this.#noteChange(keyspace)
    asker.written.addWritten(id, bytes[start + ROUND_AT] as number)
    return request.recordEnd
  }

  /** A request whose record is built from the one that is stored: a `mint` or an `amend`. */
  #change(start: number, asker: Asker, now: Now): number {
    const request = this.#request
    const { bytes, view } = request
    if (!request.hasKey(start + READ.keyAt, this.#limits.keyBytesMax)) return -1
    const keyspace = (request.keyspace = this.#replica.recordsOf(view.getFloat64(start + READ.keyspaceAt, true)))
    request.id = view.getFloat64(start + ID_AT, true)
    request.round = bytes[start + ROUND_AT] as number
    const isMint = bytes[start] === KIND.mint
    // Leaders are members, which have no door.
    const isAllowed = isMint ? this.#mayWrite(keyspace) : this.#door === undefined
    if (!isAllowed || !isWholeNumber(request.id) || !this.#hasPlace(start, keyspace)) return -1
    const end = isMint ? this.#siblings.mint(request, asker, now) : this.#registers.amend(request, asker, now)
    if (end >= 0) this.#noteChange(keyspace)
    return end
  }

  #mayWrite(keyspace: number): boolean {
    return this.#door === undefined || this.#door.rightsIn(keyspace)?.writesAll === true
  }

  /** Computes the place of the key, if that was not done ahead. Returns false for a key that is not ASCII. */
  #hasPlace(start: number, keyspace: number): boolean {
    return this.#ahead.takePlace(start, keyspace) || findPlaceIn(this.#request.bytes, this.#request, keyspace)
  }

  #noteChange(keyspace: number): void {
    if (keyspace !== this.#notesOf) {
      this.#isNoted = this.#replica.notes(keyspace)
      this.#notesOf = keyspace
    }
    const { bytes, keyStart, keyEnd } = this.#request
    if (this.#isNoted) this.#replica.noteChangeIn(keyspace, bytes, keyStart, keyEnd)
  }

  #inquire(start: number, { outbox }: Asker, now: Now): number {
    const request = this.#request
    const { view } = request
    if (!request.hasKey(start + READ.keyAt, this.#limits.keyBytesMax)) return -1
    const keyspace = (request.keyspace = this.#replica.recordsOf(view.getFloat64(start + READ.keyspaceAt, true)))
    const isAllowed = this.#door === undefined || this.#door.rightsIn(keyspace)?.readsAll === true
    if (!isAllowed || !isWholeNumber(view.getFloat64(start + ID_AT, true))) return -1
    return this.#hasPlace(start, keyspace) ? this.#registers.inquire(start, request, outbox, now) : -1
  }

  #read(start: number, { outbox }: Asker, now: Now): number {
    const request = this.#request
    const { bytes, view } = request
    if (!request.hasKey(start + READ.keyAt, this.#limits.keyBytesMax)) return -1
    const digestOnly = bytes[request.keyEnd] as number
    const keyspace = this.#replica.recordsOf(view.getFloat64(start + READ.keyspaceAt, true))
    if (keyspace !== this.#readsFrom) {
      const isAllowed = this.#door === undefined || this.#door.rightsIn(keyspace)?.readsAll === true
      this.#readable = isAllowed ? this.#replica.plain.reads(keyspace, now) : undefined
      this.#readsFrom = keyspace
    }
    if (this.#readable === undefined || digestOnly > 1 || !isWholeNumber(view.getFloat64(start + ID_AT, true)))
      return -1
    if (!this.#hasPlace(start, keyspace)) return -1
    const writer = outbox.begin()
    writer.uint8(KIND['read-answer'])
    writer.rawFrom(bytes, view, { start: start + ID_AT, end: start + HEAD_END })
    const to = { writer, digestOnly: digestOnly === 1 }
    const isCopied =
      this.#readable === 'lww'
        ? this.#records.copyLww(keyspace, request, to)
        : this.#siblings.copy(keyspace, request, to)
    if (!isCopied) {
      outbox.takeBack()
      return -1
    }
    outbox.end()
    return request.keyEnd + 1
  }
}
