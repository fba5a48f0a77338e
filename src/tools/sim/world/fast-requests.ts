/**
 * Plain requests of `lww` keyspaces and of registers, carried out without the replica's general way, as a host of production may do it
 * (core/fast-path/replica-rules.ts). A run is the same with and without: every answer, and when it leaves.
 */
import { compareBallots, isSameBallot } from '../../../core/base/ballot.ts'
import { digestLww, isNewer } from '../../../core/model/records/lww-record.ts'
import { digestRegister } from '../../../core/model/records/register-record.ts'
import { canKeep, withKept } from '../../../core/model/paxos/register-state.ts'
import { placeOf } from '../../../core/model/hash-tree/hash-tree.ts'
import type { Amend, Inquire, Read, ToReplica, Write } from '../../../core/protocol/message.ts'
import type { LwwRecord, StoredRecord } from '../../../core/model/records/record.ts'
import type { Address, Now, Step } from '../../../core/protocol/step.ts'
import type { Replica } from '../../../core/replica/replica.ts'
import type { SimDisk } from './disk.ts'

export interface PlainSurroundings {
  readonly replica: Replica
  readonly disk: SimDisk
  /** Who asks. */
  readonly from: Address
  readonly now: Now
  readonly step: Step
}

/** Returns whether it was carried out. If not, nothing has changed. */
export function takePlainly(message: ToReplica, around: PlainSurroundings): boolean {
  const { kind } = message
  if (kind !== 'write' && kind !== 'inquire' && kind !== 'read' && kind !== 'amend') return false
  const keyspace = around.replica.recordsOf(message.keyspace)
  if (keyspace < 0) return false
  if (kind === 'write') return write({ ...message, keyspace }, around)
  if (kind === 'amend') return amend({ ...message, keyspace }, around)
  return kind === 'inquire' ? inquire({ ...message, keyspace }, around) : read({ ...message, keyspace }, around)
}

function write(message: Write, { replica, disk, from, now, step }: PlainSurroundings): boolean {
  const { id, round, keyspace, key, record, asOf, owner } = message
  if (owner !== undefined || !isValue(record) || record.at > replica.plain.writesUpTo(keyspace, asOf, now)) return false
  const before = disk.read(keyspace, key)
  if (!isValue(before) || !isNewer(record, before)) return false
  step.writes.push({ keyspace, key, record })
  placeOf({ keyspace, key })
  replica.wrotePlainly(keyspace, digestLww(before), digestLww(record))
  replica.noteChange(keyspace, key, step)
  step.send(from, { kind: 'written', id, round })
  return true
}

function read(message: Read, { replica, disk, from, now, step }: PlainSurroundings): boolean {
  const { id, round, keyspace, key, digest } = message
  if (replica.plain.reads(keyspace, now) !== 'lww') return false
  const record = disk.read(keyspace, key)
  if (record?.kind !== 'lww') return false
  step.send(from, { kind: 'read-answer', id, round, digest: digestLww(record), record: digest ? undefined : record })
  return true
}

function inquire(message: Inquire, { replica, disk, from, now, step }: PlainSurroundings): boolean {
  const { id, round, keyspace, key, births, digest } = message
  const counterMin = replica.plain.inquiriesFrom(keyspace, now)
  if (counterMin < 0 || !areKnown(births, replica)) return false
  const record = disk.read(keyspace, key)
  if (record?.kind !== 'register' || !isSameBallot(record.promised, record.accepted)) return false
  const { promised, accepted, state } = record
  if (accepted.counter < counterMin) return false
  step.send(from, { kind: 'told', id, round, promised, accepted, state: digest ? undefined : state })
  return true
}

function amend(message: Amend, { replica, disk, from, now, step }: PlainSurroundings): boolean {
  const { id, round, keyspace, key, births, ballot, after, keeps, state } = message
  const floor = replica.plain.amendsFrom(keyspace, now)
  if (floor === undefined || compareBallots(ballot, floor) < 0 || !areKnown(births, replica)) return false
  const before = disk.read(keyspace, key)
  if (before?.kind !== 'register' || !isSameBallot(before.promised, before.accepted)) return false
  const isNext = isSameBallot(before.accepted, after) && compareBallots(ballot, after) > 0
  if (!isNext || !lasts(before.state) || !lasts(state) || !canKeep(state, before.state, keeps)) return false
  const record = {
    kind: 'register',
    promised: ballot,
    accepted: ballot,
    state: withKept(state, before.state, keeps),
  } as const
  step.writes.push({ keyspace, key, record })
  placeOf({ keyspace, key })
  replica.wrotePlainly(keyspace, digestRegister(before), digestRegister(record))
  replica.noteChange(keyspace, key, step)
  step.send(from, { kind: 'accepted', id, round })
  return true
}

function areKnown(births: readonly number[], { births: known }: Replica): boolean {
  return births.length === known.length && births.every((part, i) => part === known[i])
}

function lasts({ value, expires }: Pick<LwwRecord, 'value' | 'expires'>): boolean {
  return value !== null && expires === undefined
}

/** Whether it is a value that does not expire. */
function isValue(record: StoredRecord | undefined): record is LwwRecord {
  return record?.kind === 'lww' && lasts(record)
}
