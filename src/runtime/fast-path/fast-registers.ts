/**
 * The plain requests for registers (fast-requests.ts): a read, and a leader's change of one value into another. The
 * acceptor has promised nothing beyond what it has accepted, and the sender knows the same recovery epochs as this
 * replica.
 */
import { BALLOT_COUNTER_MAX, compareBallots, isSameBallot, type Ballot } from '../../core/base/ballot.ts'
import { digestRegister } from '../../core/model/records/register-record.ts'
import type { Now } from '../../core/protocol/step.ts'
import type { Replica } from '../../core/replica/replica.ts'
import { ByteWriter } from '../codec/bytes.ts'
import { KIND, type MessageLimits } from '../codec/message-codec.ts'
import { REGISTER_LAYOUT } from '../codec/record-codec.ts'
import { writeBallot } from '../codec/register-codec.ts'
import { isWholeNumber } from './sole-sibling.ts'
import { BALLOT_BYTES, ballotAt, StateInPlace } from './state-in-place.ts'
import type { Outbox } from '../links/outbox.ts'
import type { Asker, PlainRequest } from './frame-request.ts'
import type { EncodedRecords } from '../storage/storage.ts'

/** What stands before and behind the key. */
const ID_AT = 1
const HEAD_END = 10
const COUNT_BYTES = 2
const NUMBER_BYTES = 8
/** What stands behind the recovery epochs of an `amend`, after its ballot. */
const AMEND = { afterAt: BALLOT_BYTES, keepsAt: 2 * BALLOT_BYTES, stateAt: 2 * BALLOT_BYTES + 1 } as const

export class PlainRegisters {
  readonly #replica: Replica
  readonly #records: EncodedRecords
  readonly #limits: MessageLimits
  /** What the request brings, and what is stored. */
  readonly #given = new StateInPlace()
  readonly #held = new StateInPlace()
  readonly #built = new ByteWriter()
  /** What the last request had in common with those that follow it in the frame. */
  #keyspace = -1
  #counterMin = -1
  #floor: Ballot | undefined

  constructor(replica: Replica, records: EncodedRecords, limits: MessageLimits) {
    this.#replica = replica
    this.#records = records
    this.#limits = limits
  }

  /** What was true of the replica before other messages may not be true after them. */
  begin(): void {
    this.#keyspace = -1
  }

  /** Where the next message begins, if this one is plain; else the end of the frame. */
  endOf(kind: number, request: PlainRequest): number {
    const { bytes, view } = request
    const at = this.#endOfBirths(request)
    if (at < 0) return bytes.length
    if (kind === KIND.inquire) return at + 1
    return this.#given.readState(bytes, view, at + AMEND.stateAt, bytes.length) ? this.#given.end : bytes.length
  }

  /** Returns where the next message begins, or -1 if nothing was done. The place of the key was computed last. */
  inquire(start: number, request: PlainRequest, outbox: Outbox, now: Now): number {
    const { bytes, view, keyspace } = request
    this.#askRules(keyspace, now)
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

  /** The same for a leader's change. */
  amend(request: PlainRequest, { outbox, written }: Asker, now: Now): number {
    const { bytes, view, keyspace, id, round } = request
    const given = this.#given
    const held = this.#held
    this.#askRules(keyspace, now)
    const at = this.#endOfBirths(request)
    if (this.#floor === undefined || at < 0) return -1
    if (!given.readState(bytes, view, at + AMEND.stateAt, bytes.length) || !given.isSound(this.#limits)) return -1
    const ballot = ballotAt(view, at)
    if (!isBallot(ballot) || compareBallots(ballot, this.#floor) < 0) return -1
    const record = this.#records.findInPlace(keyspace, request, held)
    if (record < 0) return -1
    const { accepted } = held
    const keeps = bytes[at + AMEND.keepsAt] as number
    const isNext = isSameBallot(accepted, ballotAt(view, at + AMEND.afterAt)) && compareBallots(ballot, accepted) > 0
    if (!isNext || !given.canKeep(held, keeps)) return -1

    const built = request.beginRecord(this.#built)
    built.uint8(REGISTER_LAYOUT.kind)
    writeBallot(built, ballot)
    given.writeWithKept(built, held, keeps)
    this.#records.rewriteInPlace(record, built)
    this.#replica.wrotePlainly(keyspace, digestRegister({ accepted }), digestRegister({ accepted: ballot }))
    if (written.hold === undefined) outbox.add({ kind: 'accepted', id, round })
    else written.hold({ kind: 'accepted', id, round })
    return given.end
  }

  #askRules(keyspace: number, now: Now): void {
    if (keyspace === this.#keyspace) return
    this.#keyspace = keyspace
    this.#counterMin = this.#replica.plain.inquiriesFrom(keyspace, now)
    this.#floor = this.#replica.plain.amendsFrom(keyspace, now)
  }

  /** Where the recovery epochs of the request end, if they are those that are known here; else -1. */
  #endOfBirths({ bytes, view, keyEnd }: PlainRequest): number {
    const { births } = this.#replica
    const end = keyEnd + COUNT_BYTES + NUMBER_BYTES * births.length
    if (end >= bytes.length || view.getUint16(keyEnd, true) !== births.length) return -1
    for (let i = 0; i < births.length; i++) {
      if (view.getFloat64(keyEnd + COUNT_BYTES + NUMBER_BYTES * i, true) !== births[i]) return -1
    }
    return end
  }
}

function isBallot({ counter, proposer, step }: Ballot): boolean {
  return isWholeNumber(counter) && counter <= BALLOT_COUNTER_MAX && isWholeNumber(proposer) && isWholeNumber(step)
}
