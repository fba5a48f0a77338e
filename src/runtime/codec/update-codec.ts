/**
 * Encodes the messages of an update's round. Every update takes several, so they are packed by hand. Fields are read in the order of
 * the object literals.
 */
import { ballotOf } from '../../core/model/records/proposal.ts'
import type { UpdateProposal } from '../../core/model/records/record.ts'
import {
  LINKS_MAX,
  UPDATE_STAGES,
  type AcceptUpdate,
  type KnownLineage,
  type PrepareUpdate,
  type UpdateAccepted,
  type UpdatePromised,
} from '../../core/protocol/update-message.ts'
import { BALLOT_MAX } from '../../core/model/paxos/update-ballots.ts'
import { Malformed, type ByteReader, type ByteWriter } from './bytes.ts'
import { fields, numbers, oneOf, optional, whole, type Field } from './fields.ts'
import { readKey } from './protocol-fields.ts'
import { readOptional, readProposal, writeOptional, writeProposal } from './record-codec.ts'
import { readRecoveryEpochs } from './register-codec.ts'

const someProposal = optional<UpdateProposal>({ write: writeProposal, read: readProposal })
const someLineage = optional(fields<KnownLineage>({ links: numbers(4 * LINKS_MAX, 4), completeMs: whole }))
const someNumber = optional(whole)
const stage = oneOf(UPDATE_STAGES, (index) => `unknown stage ${index} of an update`)

function writeRequest(writer: ByteWriter, message: PrepareUpdate | AcceptUpdate): void {
  writer.float64(message.id)
  writer.uint8(message.round)
  writer.float64(message.keyspace)
  writer.text(message.key)
  writer.float64(message.bidder)
  writer.numbers(message.recoveryEpochs)
  writer.float64(message.ballot)
}

function readBallot(reader: ByteReader): number {
  const ballot = reader.whole()
  if (ballot > BALLOT_MAX) throw new Malformed(`${ballot} is above the ballots of updates`)
  return ballot
}

export const prepareUpdate: Field<PrepareUpdate> = {
  write: (writer, message) => {
    writeRequest(writer, message)
    writer.float64(message.ticket)
    writer.uint32(message.holdMs)
    writer.uint8(message.digest ? 1 : 0)
    someNumber.write(writer, message.lineageAbove)
  },
  read: (reader, limits, earlier) => ({
    kind: 'prepare-update',
    id: reader.whole(),
    round: reader.uint8(),
    keyspace: reader.whole(),
    key: readKey(reader, limits),
    bidder: reader.whole(),
    recoveryEpochs: readRecoveryEpochs(reader),
    ballot: readBallot(reader),
    ticket: readBallot(reader),
    holdMs: reader.uint32(),
    digest: reader.flag(),
    lineageAbove: someNumber.read(reader, limits, earlier),
  }),
}

export const updatePromised: Field<UpdatePromised> = {
  write: (writer, message) => {
    writer.float64(message.id)
    writer.uint8(message.round)
    writer.float64(message.digest)
    writeOptional(writer, message.record)
    someProposal.write(writer, message.proposal)
    someLineage.write(writer, message.lineage)
    writer.float64(message.collectedUpTo)
    writer.float64(message.lastTicket)
  },
  read: (reader, limits, earlier) => ({
    kind: 'update-promised',
    id: reader.whole(),
    round: reader.uint8(),
    digest: reader.whole(),
    record: readOptional(reader, limits),
    proposal: someProposal.read(reader, limits, earlier),
    lineage: someLineage.read(reader, limits, earlier),
    collectedUpTo: reader.whole(),
    lastTicket: reader.whole(),
  }),
}

export const acceptUpdate: Field<AcceptUpdate> = {
  write: (writer, message) => {
    writeRequest(writer, message)
    stage.write(writer, message.stage)
    writer.float64(message.layoutNumber)
    writer.float64(message.asOf)
    writer.uint8(message.ifCurrent ? 1 : 0)
    someProposal.write(writer, message.proposal)
  },
  read: (reader, limits, earlier) => {
    const message: AcceptUpdate = {
      kind: 'accept-update',
      id: reader.whole(),
      round: reader.uint8(),
      keyspace: reader.whole(),
      key: readKey(reader, limits),
      bidder: reader.whole(),
      recoveryEpochs: readRecoveryEpochs(reader),
      ballot: readBallot(reader),
      stage: stage.read(reader, limits, earlier),
      layoutNumber: reader.whole(),
      asOf: reader.whole(),
      ifCurrent: reader.flag(),
      proposal: someProposal.read(reader, limits, earlier),
    }
    const { proposal } = message
    if (proposal === undefined ? message.stage !== 'commit' : ballotOf(proposal) !== message.ballot)
      throw new Malformed('an update lacks the proposal of its ballot')
    return message
  },
}

export const updateAccepted: Field<UpdateAccepted> = {
  write: (writer, { id, round, isCommitted }) => {
    writer.float64(id)
    writer.uint8(round)
    writer.uint8(isCommitted ? 1 : 0)
  },
  read: (reader) => ({
    kind: 'update-accepted',
    id: reader.whole(),
    round: reader.uint8(),
    isCommitted: reader.flag(),
  }),
}
