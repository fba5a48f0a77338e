/** The fields of the messages with which a replica reports on its state and its data. */
import {
  REPORT_TOPICS,
  type BusyKey,
  type DiskStatus,
  type KeyspaceSize,
  type LargeKey,
  type PeerState,
  type ReplicaState,
  type Reported,
  type ReportRequest,
  type StoredSize,
} from '../../core/protocol/report-message.ts'
import {
  amount,
  fields,
  flag,
  list,
  oneOf,
  optional,
  text,
  uint16,
  uint32,
  uint8,
  whole,
  type Table,
} from './fields.ts'
import { memberSet } from './protocol-fields.ts'

const words = text(65_535)

const disk = fields<DiskStatus>({
  freeBytes: optional(amount),
  sizeBytes: optional(amount),
  flushP50Ms: optional(amount),
  flushP99Ms: optional(amount),
  flushingMs: amount,
  isStalled: flag,
})

const state = fields<ReplicaState>({
  host: words,
  layout: whole,
  disk: optional(disk),
  refusesReads: flag,
  refusesWrites: flag,
  refusesRegisters: flag,
  refusesElections: flag,
  isClosing: flag,
  reaches: memberSet,
  synced: memberSet,
  peers: list(
    uint8,
    fields<PeerState>({ member: uint8, pingMs: amount, hintBytes: whole, syncedAgoMs: optional(amount) }),
  ),
  hasUnplaced: flag,
  copied: optional(amount),
  waitsFor: words,
})

const size = fields<KeyspaceSize>({ keyspace: words, keys: whole, tombstones: whole, bytes: whole })

export const report: Table<ReportRequest> = {
  id: whole,
  topic: oneOf(REPORT_TOPICS, (index) => `unknown topic ${index}`),
  keyspace: whole,
}

export const reported: Table<Reported> = {
  id: whole,
  isDone: flag,
  progress: whole,
  state: optional(state),
  sizes: list(uint32, fields<StoredSize>({ stored: size, held: size, partitions: uint16 })),
  large: list(uint8, fields<LargeKey>({ keyspace: words, key: words, bytes: whole })),
  busy: list(uint8, fields<BusyKey>({ keyspace: words, key: words, readsPerSecond: amount, writesPerSecond: amount })),
}
