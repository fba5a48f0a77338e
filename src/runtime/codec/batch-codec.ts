/**
 * Encodes batches (core/protocol/batch-message.ts): a header with the shared fields, and an entry for each key. They
 * can be read separately, so that a replica can serve an entry in place (fast-path/fast-requests.ts).
 */
import { BATCH_KEYS_MAX } from '../../core/protocol/batch-message.ts'
import { ABSENT } from '../../core/model/records/merge.ts'
import type { StoredRecord } from '../../core/model/records/record.ts'
import type {
  Replaces,
  BatchEntry,
  BatchRequest,
  AssignMany,
  ReadAnswers,
  ReadMany,
  WriteMany,
} from '../../core/protocol/message.ts'
import { Malformed, type ByteReader, type ByteWriter } from './bytes.ts'
import type { MessageLimits } from './fields.ts'
import { readKey, readWanted, WANTED } from './protocol-fields.ts'
import { readContext, readOptional, readRecord, writeContext, writeOptional, writeRecord } from './record-codec.ts'
import { readAuthor, readExpiry, readMark, readSiblingValue, writeContent } from './value-bytes.ts'

export const BATCH_KIND = { 'read-many': 141, 'read-answers': 142, 'assign-many': 143, 'write-many': 145 } as const

/** In wire order. */
export const REPLACES: readonly Replaces[] = ['seen', 'held', 'current', 'merges', 'ordered', 'stands-in']

/** The offset of the count in `read-answers`: after its kind, id and round. */
export const COUNT_AT = 10

export function isBatchKind(kind: number | undefined): boolean {
  return kind === BATCH_KIND['read-many'] || kind === BATCH_KIND['assign-many'] || kind === BATCH_KIND['write-many']
}

export function writeBatch(writer: ByteWriter, batch: BatchRequest): void {
  writer.uint8(BATCH_KIND[batch.kind])
  writer.float64(batch.id)
  writer.uint8(batch.round)
  // At the same offset as in a single write.
  if (batch.kind === 'write-many') writer.float64(batch.asOf)
  writer.float64(batch.keyspace)
  if (batch.kind === 'read-many')
    writer.uint8(batch.hasHeld === true ? WANTED.other : batch.digest ? WANTED.digest : WANTED.record)
  else if (batch.kind === 'write-many') writer.uint8(batch.asksBeside ? 1 : 0)
  else {
    writer.float64(batch.incarnation)
    writer.float64(batch.run)
    writer.uint8(REPLACES.indexOf(batch.replaces ?? 'seen'))
  }
  writer.uint8(batch.entries.length)
  for (const entry of batch.entries) writeEntry(writer, entry, batch)
}

export function writeEntry(writer: ByteWriter, entry: BatchEntry, batch: BatchRequest): void {
  const { kind } = batch
  writer.text(entry.key)
  if (kind === 'assign-many') writeNewWrite(writer, entry as NewWrite)
  else if (kind === 'write-many') writeRecord(writer, (entry as WriteMany['entries'][number]).record)
  else if (batch.hasHeld === true) writer.float64((entry as ReadMany['entries'][number]).held ?? ABSENT)
}

type NewWrite = AssignMany['entries'][number]

/** Writes the fields that follow the key in a dot request, in a batch or alone. */
export function writeNewWrite(writer: ByteWriter, write: NewWrite): void {
  writer.float64(write.op)
  writer.float64(write.at)
  writeContext(writer, write.context)
  writeContent(writer, write)
}

export function readNewWrite(reader: ByteReader, limits: MessageLimits, key: string): NewWrite {
  const op = reader.whole()
  const at = reader.whole()
  const context = readContext(reader, limits)
  const mark = readMark(reader)
  const by = readAuthor(reader, mark)
  const expires = readExpiry(reader, mark)
  return { key, op, at, by, context, value: readSiblingValue(reader, mark, limits), expires }
}

/** Reads the header that follows a batch's kind. `readCount` and `readEntry` follow. */
export function readBatchHead(reader: ByteReader, kind: number): BatchRequest {
  const id = reader.whole()
  const round = reader.uint8()
  const asOf = kind === BATCH_KIND['write-many'] ? reader.whole() : 0
  const keyspace = reader.whole()
  if (id > Number.MAX_SAFE_INTEGER - BATCH_KEYS_MAX) throw new Malformed('the ids of a batch are not whole numbers')
  if (kind === BATCH_KIND['read-many']) {
    const wanted = readWanted(reader)
    const read = { kind: 'read-many', id, round, keyspace, digest: wanted !== WANTED.record, entries: [] } as const
    return wanted === WANTED.other ? { ...read, hasHeld: true } : read
  }
  if (kind === BATCH_KIND['write-many']) {
    return { kind: 'write-many', id, round, keyspace, asOf, asksBeside: reader.flag(), entries: [] }
  }
  const incarnation = reader.whole()
  const run = reader.whole()
  const index = reader.uint8()
  if (index >= REPLACES.length) throw new Malformed(`unknown value ${index} for what a write replaces`)
  const replaces = index === 0 ? undefined : REPLACES[index]
  return { kind: 'assign-many', id, round, keyspace, incarnation, run, replaces, entries: [] }
}

export function readCount(reader: ByteReader): number {
  const count = reader.uint8()
  if (count === 0 || count > BATCH_KEYS_MAX) throw new Malformed(`a batch of ${count} keys is not allowed`)
  return count
}

export function readEntry(reader: ByteReader, limits: MessageLimits, batch: BatchRequest): BatchEntry {
  const key = readKey(reader, limits)
  if (batch.kind === 'assign-many') return readNewWrite(reader, limits, key)
  if (batch.kind === 'write-many') return { key, record: readRecord(reader, limits) }
  return batch.hasHeld === true ? { key, held: reader.whole() } : { key }
}

/** Writes the head of `read-answers`. Each answer follows as a digest and an optional record. */
export function beginReadAnswers(writer: ByteWriter, id: number, round: number, count: number): void {
  writer.uint8(BATCH_KIND['read-answers'])
  writer.float64(id)
  writer.uint8(round)
  writer.uint8(count)
}

export function writeReadAnswers(writer: ByteWriter, { id, round, digests, records }: ReadAnswers): void {
  beginReadAnswers(writer, id, round, digests.length)
  digests.forEach((digest, index) => {
    writer.float64(digest)
    writeOptional(writer, records[index])
  })
}

/** Reads the fields that follow the message's kind. */
export function readReadAnswers(reader: ByteReader, limits: MessageLimits): ReadAnswers {
  const id = reader.whole()
  const round = reader.uint8()
  const digests: number[] = []
  const records: (StoredRecord | undefined)[] = []
  for (let left = readCount(reader); left > 0; left--) {
    digests.push(reader.whole())
    records.push(readOptional(reader, limits))
  }
  return { kind: 'read-answers', id, round, digests, records }
}
