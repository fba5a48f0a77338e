/**
 * Replaces and copies records in an arena in place, without allocating objects. Each record follows its key. Both
 * storages use this for the fast path.
 */
import { digestOfStamp } from '../../../core/model/records/lww-record.ts'
import type { ByteWriter } from '../../codec/bytes.ts'
import { LWW_LAYOUT, REGISTER_LAYOUT } from '../../codec/record-codec.ts'
import { hasAuthor, hasExpiry, isValueMark } from '../../codec/value-bytes.ts'
import { TEXT_LENGTH_BYTES, type RecordArena } from './record-arena.ts'
import type { EncodedRequest } from '../storage.ts'

/** The offset of the record after a request's key. */
export function recordAt({ keyStart, keyEnd }: EncodedRequest): number {
  return TEXT_LENGTH_BYTES + keyEnd - keyStart
}

/** `EncodedRecords.replaceOlder` for the record of this number. */
export function replaceOlder(arena: RecordArena, record: number, write: EncodedRequest, judgedAtMs: number): number {
  const start = recordAt(write)
  const { kindAt, kind, opAt, atAt, markAt } = LWW_LAYOUT
  const mark = arena.uint8At(record, start + kindAt) === kind ? arena.uint8At(record, start + markAt) : 0
  if (!isValueMark(mark)) return -1
  if (hasExpiry(mark)) {
    const authorBytes = hasAuthor(mark) ? 1 + arena.uint8At(record, start + markAt + 1) : 0
    if (arena.float64At(record, start + markAt + 1 + authorBytes) <= judgedAtMs) return -1
  }
  const op = arena.float64At(record, start + opAt)
  const at = arena.float64At(record, start + atAt)
  const nextAt = write.view.getFloat64(write.recordStart + atAt, true)
  if (nextAt < at || (nextAt === at && write.view.getFloat64(write.recordStart + opAt, true) <= op)) return -1
  arena.replaceFrom(record, write)
  return digestOfStamp(at, op)
}

/** `EncodedRecords.copyLww` of the record of this number. */
export function copyLww(
  arena: RecordArena,
  record: number,
  read: EncodedRequest,
  { writer, digestOnly }: { readonly writer: ByteWriter; readonly digestOnly: boolean },
): boolean {
  const start = recordAt(read)
  const { kindAt, kind, opAt, atAt } = LWW_LAYOUT
  if (arena.uint8At(record, start + kindAt) !== kind) return false
  writer.float64(digestOfStamp(arena.float64At(record, start + atAt), arena.float64At(record, start + opAt)))
  writer.uint8(digestOnly ? 0 : 1)
  if (!digestOnly) arena.copyRest(record, start, writer)
  return true
}

/** `EncodedRecords.copyRegister` of the record of this number. */
export function copyRegister(
  arena: RecordArena,
  record: number,
  read: EncodedRequest,
  {
    writer,
    digestOnly,
    counterMin,
  }: { readonly writer: ByteWriter; readonly digestOnly: boolean; readonly counterMin: number },
): boolean {
  const start = recordAt(read)
  const { kindAt, kind, acceptedAt, stateAt } = REGISTER_LAYOUT
  if (arena.uint8At(record, start + kindAt) !== kind) return false
  if (arena.float64At(record, start + acceptedAt) < counterMin) return false
  // The promised ballot, and the accepted one.
  const promisedAt = writer.length
  for (let at = acceptedAt; at < stateAt; at += 8) writer.float64(arena.float64At(record, start + at))
  writer.rawOf(writer, promisedAt)
  writer.uint8(digestOnly ? 0 : 1)
  if (!digestOnly) arena.copyRest(record, start + stateAt, writer)
  return true
}
