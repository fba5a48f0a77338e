/**
 * The plain requests of keyspaces with siblings (fast-requests.ts): a write that has seen what it replaces. Its
 * coordinating replica assigns the dot, and the others take the record as it is.
 *
 * Whatever leaves more than one version goes the general way, and so do a key's first write at its coordinating replica,
 * retries, repairs, deletes, values that expire and keyspaces with a type.
 */
import { ABSENT } from '../../core/model/records/merge.ts'
import { REPLACED_MAX } from '../../core/model/records/dotted-record.ts'
import type { Now } from '../../core/protocol/step.ts'
import type { Replica } from '../../core/replica/replica.ts'
import { ByteReader, ByteWriter } from '../codec/bytes.ts'
import { KIND, REPLACES, type MessageLimits } from '../codec/message-codec.ts'
import { DOTTED_KINDS, readRecord } from '../codec/record-codec.ts'
import {
  coversVector,
  digestOfSole,
  endOfValue,
  isContent,
  isVector,
  isWholeNumber,
  seenIn,
  SoleSibling,
  writeMinted,
} from './sole-sibling.ts'
import type { Asker, PlainRequest } from './frame-request.ts'
import type { EncodedRecords } from '../storage/storage.ts'

/** What stands behind the key of a request for a dot, before the context. */
const MINT = { incarnationAt: 0, runAt: 8, opAt: 16, atAt: 24, vectorAt: 34 } as const
const COUNT_BYTES = 2
const NUMBER_BYTES = 8
/** Time, operation and counter of a write that was replaced. */
const REPLACED_BYTES = 3 * NUMBER_BYTES
/** Counters above it are looked at more closely (`isPlausible`). */
const COUNTER_MAX = 2 ** 40

export class PlainSiblings {
  readonly #replica: Replica
  readonly #records: EncodedRecords
  readonly #limits: MessageLimits
  /** What the request brings, and what is stored. */
  readonly #given = new SoleSibling()
  readonly #held = new SoleSibling()
  readonly #context: { view: DataView; vectorAt: number; vectorEnd: number } = {
    view: new DataView(new ArrayBuffer(0)),
    vectorAt: 0,
    vectorEnd: 0,
  }
  readonly #built = new ByteWriter()
  /** What the last write and the last request for a dot had in common with those that follow. */
  #writesTo = -1
  #asOf = -1
  #takesWrites = false
  #mintsFor = -1
  #takesMints = false

  constructor(replica: Replica, records: EncodedRecords, limits: MessageLimits) {
    this.#replica = replica
    this.#records = records
    this.#limits = limits
  }

  /** What was true of the replica before other messages may not be true after them. */
  begin(): void {
    this.#writesTo = this.#mintsFor = -1
  }

  /** Copies a record to `writer` behind its digest and a 1, or only the digest and a 0. Returns false if it is not plain. */
  copy(
    keyspace: number,
    request: PlainRequest,
    { writer, digestOnly }: { readonly writer: ByteWriter; readonly digestOnly: boolean },
  ): boolean {
    const held = this.#held
    const record = this.#records.findInPlace(keyspace, request, held)
    if (record < 0 || !this.#records.isStored(record)) return false
    writer.float64(held.digest())
    writer.uint8(digestOnly ? 0 : 1)
    if (digestOnly) return true
    writer.uint8(DOTTED_KINDS.travelling)
    writer.rawFrom(held.bytes, held.view, { start: held.start + 1, end: held.end })
    return true
  }

  /** Where the record that begins here ends, if it is plain; else the end of the frame. */
  endOfRecord(bytes: Uint8Array, view: DataView, start: number): number {
    return this.#given.read(bytes, view, start, bytes.length) ? this.#given.end : bytes.length
  }

  /** Stores the record of a write. Returns false if nothing was done. The key's place was computed last. */
  write(request: PlainRequest, keyspace: number, asOf: number, now: Now): boolean {
    const given = this.#given
    const { bytes, view, recordStart } = request
    if (!given.read(bytes, view, recordStart, bytes.length) || given.isKept || !given.isSound(this.#limits))
      return false
    const { incarnation } = this.#replica.life
    const { actor } = given
    if (actor === incarnation) return false
    if (keyspace !== this.#writesTo || asOf !== this.#asOf) {
      this.#takesWrites = isWholeNumber(asOf) && this.#replica.plain.takesSiblings(keyspace, { asOf }, now)
      this.#writesTo = keyspace
      this.#asOf = asOf
    }
    if (!this.#takesWrites) return false
    request.recordEnd = given.end
    const held = this.#held
    const record = this.#records.findInPlace(keyspace, request, held)
    let before = ABSENT
    if (record >= 0) {
      if (!given.covers(held) || held.seenUpTo(actor) >= given.counter) return false
      before = held.digest()
      if (!held.isKept && held.actor !== incarnation) this.#records.replaceInPlace(record, request)
      else {
        if (!this.#isNewest()) return false
        const built = request.beginRecord(this.#built)
        const recordAt = built.length
        built.rawFrom(bytes, view, { start: recordStart, end: given.end })
        this.#writeReplaced(recordAt)
        this.#records.rewriteInPlace(record, built)
      }
    } else if (!this.#records.addNew(keyspace, request)) return false
    this.#replica.wrotePlainly(keyspace, before, given.digest())
    return true
  }

  /**
   * Assigns a dot to a write, stores it and answers. Returns where the next message begins, or -1 if nothing was done. The
   * key's place was computed last.
   */
  mint(request: PlainRequest, asker: Asker, now: Now): number {
    const { bytes, view, keyEnd } = request
    const vectorAt = keyEnd + MINT.vectorAt
    if (vectorAt > bytes.length) return -1
    const vectorEnd = vectorAt + NUMBER_BYTES * view.getUint16(vectorAt - COUNT_BYTES, true)
    const markAt = vectorEnd + COUNT_BYTES
    if (markAt >= bytes.length || view.getUint16(vectorEnd, true) !== 0) return -1
    const flagsAt = endOfValue(bytes, view, markAt, bytes.length)
    if (flagsAt < 0 || flagsAt >= bytes.length) return -1
    const flags = bytes[flagsAt] as number
    const replaces = REPLACES[flags >> 1]
    if (flags & 1 || replaces === undefined || replaces === 'merges') return -1
    if (!isVector(view, vectorAt, vectorEnd, this.#limits) || !isContent(bytes, view, markAt, this.#limits)) return -1

    const { life } = this.#replica
    const isForThisLife =
      view.getFloat64(keyEnd + MINT.incarnationAt, true) === life.incarnation &&
      view.getFloat64(keyEnd + MINT.runAt, true) === life.run
    const op = view.getFloat64(keyEnd + MINT.opAt, true)
    const at = view.getFloat64(keyEnd + MINT.atAt, true)
    const { id, keyspace } = request
    if (!isForThisLife || !isWholeNumber(op) || !isWholeNumber(at)) return -1
    if (keyspace !== this.#mintsFor) {
      this.#takesMints = this.#replica.plain.takesSiblings(keyspace, { asOf: undefined }, now)
      this.#mintsFor = keyspace
    }
    if (!this.#takesMints) return -1

    const held = this.#held
    const record = this.#records.findInPlace(keyspace, request, held)
    if (record < 0 || this.#hasHad(op) || !this.#isNewest()) return -1
    if (replaces === 'held' && !held.isBelow(at)) return -1
    const context = this.#context
    context.view = view
    context.vectorAt = vectorAt
    context.vectorEnd = vectorEnd
    const hasSeen = coversVector(context, held)
    const isUnseen = replaces === 'held' && seenIn(view, vectorAt, vectorEnd, held.actor) < held.counter
    if (!hasSeen && !(isUnseen && coversVector(held, context))) return -1
    const vector = hasSeen ? context : held
    const actor = life.incarnation
    const seen = seenIn(vector.view, vector.vectorAt, vector.vectorEnd, actor)
    if (seen === 0 || !isPlausible(context) || !this.#replica.isNewMint({ id, op, at }, asker.from)) return -1

    const counter = seen + 1
    const before = held.digest()
    const built = request.beginRecord(this.#built)
    const recordAt = built.length
    const content = { bytes, view, start: markAt, end: flagsAt }
    writeMinted(built, { vector, actor, counter, op, at, content })
    this.#answer(request, { actor, counter, recordAt: hasSeen ? -1 : recordAt }, asker)
    const after = digestOfSole(vector, actor, counter)
    this.#writeReplaced(recordAt)
    this.#records.rewriteInPlace(record, built)
    this.#replica.wrotePlainly(keyspace, before, after)
    return flagsAt + 1
  }

  /** Whether the stored record knows this operation, or has no dot of this replica yet. */
  #hasHad(op: number): boolean {
    const { actor, end, isKept, view } = this.#held
    if (this.#held.op === op) return true
    if (!isKept) return actor !== this.#replica.life.incarnation
    const first = end + COUNT_BYTES
    const last = first + NUMBER_BYTES * view.getUint16(end, true)
    for (let i = first; i < last; i += REPLACED_BYTES) {
      if (view.getFloat64(i + NUMBER_BYTES, true) === op) return true
    }
    return false
  }

  /** Whether the stored write comes first among those that are remembered as replaced, or not among them at all. */
  #isNewest(): boolean {
    const { actor, at, end, isKept, view } = this.#held
    if (!isKept || actor !== this.#replica.life.incarnation) return true
    return view.getUint16(end, true) === 0 || view.getFloat64(end + COUNT_BYTES, true) <= at
  }

  /** A replica remembers which of its own writes were replaced: it adds them, and the stored one, to the record that was built. */
  #writeReplaced(recordAt: number): void {
    const built = this.#built
    const { actor, counter, op, at, end, isKept, view, bytes } = this.#held
    const isOwn = actor === this.#replica.life.incarnation
    const count = isKept ? view.getUint16(end, true) : 0
    const room = 3 * (isOwn ? REPLACED_MAX - 1 : REPLACED_MAX)
    const kept = Math.min(count, room)
    const total = kept + (isOwn ? 3 : 0)
    if (total === 0) return
    built.uint8At(recordAt, DOTTED_KINDS.kept)
    built.uint16(total)
    if (isOwn) {
      built.float64(at)
      built.float64(op)
      built.float64(counter)
    }
    if (kept > 0) {
      const start = end + COUNT_BYTES
      built.rawFrom(bytes, view, { start, end: start + NUMBER_BYTES * kept })
    }
  }

  /** Tells the dot, and the record if the writer does not know all of it. */
  #answer(
    request: PlainRequest,
    minted: { readonly actor: number; readonly counter: number; readonly recordAt: number },
    { outbox, written }: Asker,
  ): void {
    if (written.hold !== undefined) {
      const { id, round } = request
      const { actor, counter, recordAt } = minted
      const record = recordAt < 0 ? undefined : readRecord(new ByteReader(this.#built.copy(recordAt)), this.#limits)
      written.hold({ kind: 'minted', id, round, actor, counter, floor: 0, record })
      return
    }
    const writer = outbox.begin()
    writer.uint8(KIND.minted)
    writer.float64(request.id)
    writer.uint8(request.round)
    writer.float64(minted.actor)
    writer.float64(minted.counter)
    writer.float64(0)
    writer.uint8(minted.recordAt < 0 ? 0 : 1)
    if (minted.recordAt >= 0) writer.rawOf(this.#built, minted.recordAt)
    outbox.end()
  }
}

/** Where the next message begins behind a request for a dot with this key, if it is plain; else the end of the frame. */
export function endOfMint(bytes: Uint8Array, view: DataView, keyEnd: number): number {
  const { length } = bytes
  const vectorAt = keyEnd + MINT.vectorAt
  if (vectorAt > length) return length
  const markAt = vectorAt + NUMBER_BYTES * view.getUint16(vectorAt - COUNT_BYTES, true) + COUNT_BYTES
  const flagsAt = markAt < length ? endOfValue(bytes, view, markAt, length) : -1
  return flagsAt < 0 ? length : flagsAt + 1
}

function isPlausible({ view, vectorAt, vectorEnd }: { view: DataView; vectorAt: number; vectorEnd: number }): boolean {
  for (let at = vectorAt; at < vectorEnd; at += 2 * NUMBER_BYTES) {
    if (view.getFloat64(at + NUMBER_BYTES, true) > COUNTER_MAX) return false
  }
  return true
}
