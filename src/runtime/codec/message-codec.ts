/**
 * Encodes messages. A frame is a version, the epoch, and any number of messages.
 *
 * Headers are packed by hand at fixed widths, because they are most of the work of a small message; values pass through
 * unchanged. Reading checks every field and throws `Malformed`, which closes the link.
 */
import type { ReplaceMessage, ReplaceResponse } from '../../core/reconfiguration/replacement-request.ts'
import { MEMBERS_MAX } from '../../core/model/membership/member-set.ts'
import type { MakeWay, Submit } from '../../core/protocol/submit-message.ts'
import type {
  ClockReading,
  Running,
  Announced,
  Announce,
  Answer,
  ReadRegister,
  Message,
  Assign,
  Request,
  ReadRegisterOk,
  Write,
  BatchRequest,
  ReadAnswers,
} from '../../core/protocol/message.ts'
import type { Ballot } from '../../core/base/ballot.ts'
import type { RegisterState } from '../../core/model/records/record.ts'
import type { SessionAnswer, SessionRequest } from '../../core/model/hash-tree/session-message.ts'
import type { Agree, Agreed, Collect } from '../../core/protocol/tombstone-message.ts'
import { Malformed, type ByteReader, type ByteWriter } from './bytes.ts'
import type { MessageLimits } from './fields.ts'
import {
  readTabled,
  writeTabled,
  type Advertise,
  type Granted,
  type Inform,
  type InformLayout,
  type KnownAddresses,
  type KnownLayout,
  type KnownReplacements,
  type PackedKind,
  type Refusing,
  type WireMessage,
} from './message-tables.ts'
import { readKey, readWanted, WANTED, writeWanted } from './protocol-fields.ts'
import { readContext, readOptional, readRecord, writeContext, writeOptional, writeRecord } from './record-codec.ts'
import { readBallot, readRecoveryEpochs, readState, writeBallot, writeState } from './register-codec.ts'
import type { LayoutAnswer, LayoutRequest } from '../../core/protocol/layout-message.ts'
import type { OlderAnswer, OlderRequest } from '../upgrade/older-links.ts'
import {
  BATCH_KIND,
  isBatchKind,
  readBatchHead,
  readCount,
  readEntry,
  readNewWrite,
  readReadAnswers,
  REPLACES,
  writeBatch,
  writeNewWrite,
  writeReadAnswers,
} from './batch-codec.ts'
import type {
  OrdererClaim,
  Offer,
  Offered,
  SetAsideReport,
  SetAsideRequest,
  Yielded,
} from '../../core/protocol/offer-message.ts'
import type { Reported, ReportRequest } from '../../core/protocol/report-message.ts'
import type { Sampled, SampleRequest, Unwatched } from '../../core/protocol/sample-message.ts'

export type { MessageLimits } from './fields.ts'
export type { WireMessage } from './message-tables.ts'

const FRAME_VERSION = 1

/** Requests are odd and answers even, as in the tables of the other messages. */
export const KIND: {
  readonly read: 1
  readonly 'read-answer': 2
  readonly write: 3
  readonly written: 4
  readonly assign: 5
  readonly assigned: 6
  readonly 'read-register-ok': 52
  readonly 'read-register': 53
} & Readonly<Record<PackedKind, number>> = {
  read: 1,
  'read-answer': 2,
  write: 3,
  written: 4,
  assign: 5,
  assigned: 6,
  'read-register-ok': 52,
  'read-register': 53,
}

/** A `write` with a hint for another replica. Other writes omit the owner. */
const KIND_HINT = 13
/** A `written` with `beside`. */
const KIND_BESIDE = 16
/** A `written` for many writes. */
const KIND_JOINED = 18
/** The offset of the count in a `KIND_JOINED` message. */
const COUNT_AT = 10
export const JOINED_MAX = 65_535
const REPAIRS = 1
const ASKS_BESIDE = 2
const WRITE_FLAGS: number = REPAIRS | ASKS_BESIDE

/** Begins a frame. Each contains the epoch, so that two memberships never mix. */
export function writeFrameHead(writer: ByteWriter, epoch: number): void {
  writer.uint8(FRAME_VERSION)
  writer.float64(epoch)
}

/** Throws `Malformed` for another version or epoch. */
export function readFrameHead(reader: ByteReader, epoch: number): void {
  const version = reader.uint8()
  if (version !== FRAME_VERSION) throw new Malformed(`unknown frame version ${version}`)
  if (reader.whole() !== epoch) throw new Malformed('the frame is from another epoch')
}

export function writeMessage(writer: ByteWriter, message: WireMessage): void {
  switch (message.kind) {
    case 'read':
      writer.uint8(KIND.read)
      writeNumbers(writer, message)
      writer.float64(message.keyspace)
      writer.text(message.key)
      writeWanted(writer, message)
      return
    case 'read-answer':
      writer.uint8(KIND['read-answer'])
      writeNumbers(writer, message)
      writer.float64(message.digest)
      writeOptional(writer, message.record)
      return
    case 'write':
      writer.uint8(message.owner === undefined ? KIND.write : KIND_HINT)
      writeNumbers(writer, message)
      writeWrite(writer, message)
      return
    case 'written':
      if (message.beside === undefined) {
        writeWritten(writer, message.id, message.round, message.count)
        return
      }
      writer.uint8(KIND_BESIDE)
      writeNumbers(writer, message)
      writeContext(writer, message.beside)
      return
    case 'assign':
      return writeAssign(writer, message)
    case 'assigned':
      writer.uint8(KIND.assigned)
      writeNumbers(writer, message)
      writer.float64(message.actor)
      writer.float64(message.counter)
      writer.float64(message.floor)
      writeOptional(writer, message.record)
      return
    case 'read-register':
    case 'read-register-ok':
      writeRegisterRead(writer, message)
      return
    case 'read-many':
    case 'assign-many':
    case 'write-many':
      return writeBatch(writer, message)
    case 'read-answers':
      return writeReadAnswers(writer, message)
    default:
      writeTabled(writer, message)
  }
}

function writeAssign(writer: ByteWriter, message: Assign): void {
  writer.uint8(KIND.assign)
  writeNumbers(writer, message)
  writer.float64(message.keyspace)
  writer.text(message.key)
  writer.float64(message.incarnation)
  writer.float64(message.run)
  writeNewWrite(writer, message)
  writer.uint8((message.again ? 1 : 0) | (REPLACES.indexOf(message.replaces ?? 'seen') << 1))
}

/** Writes a register read or its answer. */
function writeRegisterRead(writer: ByteWriter, message: ReadRegister | ReadRegisterOk): void {
  writer.uint8(KIND[message.kind])
  writeNumbers(writer, message)
  if (message.kind === 'read-register') {
    writer.float64(message.keyspace)
    writer.text(message.key)
    writer.numbers(message.recoveryEpochs)
    writeWanted(writer, message)
    return
  }
  writeBallot(writer, message.promised)
  writeBallot(writer, message.accepted)
  writer.uint8(message.state === undefined ? 0 : 1)
  if (message.state !== undefined) writeState(writer, message.state)
}

/** @param count the number of writes with consecutive ids that it answers */
export function writeWritten(writer: ByteWriter, id: number, round: number, count: number | undefined): void {
  writer.uint8(count === undefined ? KIND.written : KIND_JOINED)
  writer.float64(id)
  writer.uint8(round)
  if (count !== undefined) writer.uint16(count)
}

/** Overwrites the count of the joined answer at `start`. */
export function writeJoinedCount(writer: ByteWriter, start: number, count: number): void {
  writer.uint16At(start + COUNT_AT, count)
}

function writeNumbers(writer: ByteWriter, { id, round }: { readonly id: number; readonly round: number }): void {
  writer.float64(id)
  writer.uint8(round)
}

/** The offset of `asOf` in a packed write: after its kind, id and round. */
export const AS_OF_AT = 10

/** Whether both encode to the same bytes except for `asOf`, as the same write for two replicas does. */
export function isPackedAlike(one: Message, other: Message): boolean {
  if (one === other) return true
  if (one.kind === 'write-many') return other.kind === 'write-many' && one.entries === other.entries
  if (one.kind !== 'write' || other.kind !== 'write' || one.record !== other.record) return false
  const isSameWrite = one.id === other.id && one.round === other.round && one.key === other.key
  return isSameWrite && one.owner === other.owner && one.asksBeside === other.asksBeside
}

function writeWrite(writer: ByteWriter, message: Write): void {
  const { keyspace, key, record, owner, asOf, repairs, asksBeside } = message
  writer.float64(asOf)
  writer.float64(keyspace)
  writer.text(key)
  writer.uint8((repairs ? REPAIRS : 0) | (asksBeside === true ? ASKS_BESIDE : 0))
  if (owner !== undefined) writer.uint8(owner)
  writeRecord(writer, record)
}

/** Messages that a node receives on accepted links. */
export type RequestMessage =
  | Request
  | Submit
  | MakeWay
  | SessionRequest
  | Agree
  | Collect
  | Offer
  | OrdererClaim
  | SetAsideRequest
  | ReportRequest
  | SampleRequest
  | Announce
  | LayoutRequest
  | Advertise
  | Inform
  | ReplaceMessage
  | InformLayout
  | OlderRequest

/** One request. Throws `Malformed` for anything that `writeMessage` would not have written within the limits. */
export function readRequest(reader: ByteReader, limits: MessageLimits): RequestMessage | BatchRequest {
  const kind = reader.uint8()
  if (kind % 2 === 0) throw new Malformed('received a response where a request was expected')
  if (!isBatchKind(kind)) return readMessage(reader, limits, kind) as RequestMessage
  const head = readBatchHead(reader, kind)
  const entries = Array.from({ length: readCount(reader) }, () => readEntry(reader, limits, head))
  return { ...head, entries } as BatchRequest
}

/** Messages that a process receives on links that it dialed. */
export type AnswerMessage =
  | Answer
  | ReadAnswers
  | SessionAnswer
  | Agreed
  | Offered
  | Yielded
  | SetAsideReport
  | Reported
  | Sampled
  | Unwatched
  | Announced
  | Granted
  | Refusing
  | ClockReading
  | Running
  | KnownAddresses
  | KnownReplacements
  | ReplaceResponse
  | LayoutAnswer
  | KnownLayout
  | OlderAnswer

/** One answer. Throws `Malformed` for anything that `writeMessage` would not have written within the limits. */
export function readAnswer(reader: ByteReader, limits: MessageLimits): AnswerMessage {
  const kind = reader.uint8()
  if (kind % 2 === 1) throw new Malformed('received a request where a response was expected')
  if (kind === BATCH_KIND['read-answers']) return readReadAnswers(reader, limits)
  return readMessage(reader, limits, kind) as AnswerMessage
}

function readMessage(reader: ByteReader, limits: MessageLimits, kind: number): WireMessage {
  const isPacked = kind <= KIND.assigned || kind === KIND_HINT || kind === KIND_BESIDE || kind === KIND_JOINED
  const isOfRegister = kind === KIND['read-register'] || kind === KIND['read-register-ok']
  if (!isPacked && !isOfRegister) return readTabled(reader, limits, kind)
  const id = reader.whole()
  const round = reader.uint8()
  switch (kind) {
    case KIND.read: {
      const keyspace = reader.whole()
      const key = readKey(reader, limits)
      const wanted = readWanted(reader, WANTED.withoutValues)
      const read = { kind: 'read', id, round, keyspace, key, digest: wanted !== WANTED.record } as const
      if (wanted === WANTED.withoutValues) return { ...read, digest: false, omitsValues: true }
      return wanted === WANTED.other ? { ...read, held: reader.whole() } : read
    }
    case KIND['read-answer']:
      return { kind: 'read-answer', id, round, digest: reader.whole(), record: readOptional(reader, limits) }
    case KIND.write:
    case KIND_HINT:
      return readWrite(reader, limits, { kind, id, round })
    case KIND.written:
      return { kind: 'written', id, round }
    case KIND_JOINED:
      return { kind: 'written', id, round, count: readJoinedCount(reader) }
    case KIND_BESIDE:
      return { kind: 'written', id, round, beside: readContext(reader, limits) }
    case KIND.assign:
      return readAssign(reader, limits, { id, round })
    case KIND.assigned: {
      const actor = reader.whole()
      const counter = reader.whole()
      const floor = reader.whole()
      return { kind: 'assigned', id, round, actor, counter, floor, record: readOptional(reader, limits) }
    }
    case KIND['read-register']: {
      const keyspace = reader.whole()
      const key = readKey(reader, limits)
      const recoveryEpochs = readRecoveryEpochs(reader)
      const wanted = readWanted(reader, WANTED.withoutValues)
      const digest = wanted !== WANTED.record
      const read = { kind: 'read-register', id, round, keyspace, key, recoveryEpochs, digest } as const
      if (wanted === WANTED.withoutValues) return { ...read, digest: false, omitsValues: true }
      return wanted === WANTED.other ? { ...read, held: reader.whole() } : read
    }
    case KIND['read-register-ok']: {
      return new WireReadRegisterOk(id, round, reader, limits)
    }
    default:
      throw new Malformed(`unknown kind of message: ${kind}`)
  }
}

/** A class, like all parts of answers that calls keep, to avoid pretenuring (api/keyspaces/ap-calls.ts). */
class WireReadRegisterOk implements ReadRegisterOk {
  readonly kind = 'read-register-ok'
  readonly id: number
  readonly round: number
  readonly promised: Ballot
  readonly accepted: Ballot
  readonly state: RegisterState | undefined

  constructor(id: number, round: number, reader: ByteReader, limits: MessageLimits) {
    this.id = id
    this.round = round
    this.promised = readBallot(reader)
    this.accepted = readBallot(reader)
    this.state = reader.flag() ? readState(reader, limits) : undefined
  }
}

function readJoinedCount(reader: ByteReader): number {
  const count = reader.uint16()
  if (count === 0) throw new Malformed('an answer is for no write')
  return count
}

interface Head {
  readonly id: number
  readonly round: number
}

/** Fields are listed one by one, since a spread would take as long as all the rest. */
function readWrite(reader: ByteReader, limits: MessageLimits, head: Head & { readonly kind: number }): Write {
  const { id, round } = head
  const asOf = reader.whole()
  const keyspace = reader.whole()
  const key = readKey(reader, limits)
  const flags = reader.uint8()
  if (flags > WRITE_FLAGS) throw new Malformed(`unknown flags ${flags} in a write`)
  const repairs = (flags & REPAIRS) !== 0
  const asksBeside = (flags & ASKS_BESIDE) !== 0
  if (head.kind === KIND.write) {
    const record = readRecord(reader, limits)
    return { kind: 'write', id, round, asOf, keyspace, key, repairs, asksBeside, record }
  }
  const owner = reader.uint8()
  if (owner >= MEMBERS_MAX) throw new Malformed(`${owner} is not the index of a member`)
  const record = readRecord(reader, limits)
  return { kind: 'write', id, round, asOf, keyspace, key, repairs, asksBeside, record, owner }
}

function readAssign(reader: ByteReader, limits: MessageLimits, { id, round }: Head): Assign {
  const keyspace = reader.whole()
  const key = readKey(reader, limits)
  const incarnation = reader.whole()
  const run = reader.whole()
  const { op, at, by, context, value, expires } = readNewWrite(reader, limits, key)
  const flags = reader.uint8()
  if (flags >> 1 >= REPLACES.length) throw new Malformed(`unknown flags ${flags} in a request for a dot`)
  const again = (flags & 1) !== 0
  const replaces = flags < 2 ? undefined : REPLACES[flags >> 1]
  return {
    kind: 'assign',
    id,
    round,
    keyspace,
    key,
    incarnation,
    run,
    op,
    at,
    by,
    context,
    value,
    expires,
    again,
    replaces,
  }
}
