/**
 * The format of a commit log, which makes changes durable before LevelDB has them.
 *
 * A log is a sequence of frames. Each holds the changes of one group commit, and is durable before the next one is
 * written. So a power cut can only tear the last frame, which was never acknowledged. A bad frame that is followed by
 * another one was written whole, and is corrupt. So is a last frame that is off by a single byte, where no torn write
 * can look like that.
 *
 * A frame consists of a checksum (CRC-32C, as LevelDB stores it) over the rest, the log's mark, the size of the
 * changes, and the changes. The mark is eight random bytes. It distinguishes this log's frames from those of older
 * logs, which a disk may still hold where a frame was never written. The first frame is empty, and durable before the
 * log is used.
 */
import type { RecordChange } from '../../../core/model/records/record.ts'
import { ByteReader, ByteWriter, Malformed } from '../../codec/bytes.ts'
import { readKept, RECORD_LIMITS } from '../../codec/record-codec.ts'
import { crc32c, isOneByteOff, masked } from './crc32c.ts'
import type { RecordTable } from './record-cache.ts'
import { hasBlankSector } from './sectors.ts'

export const MARK_BYTES = 8
const MARK_AT = 4
const SIZE_AT = MARK_AT + MARK_BYTES
/** The size of an empty frame. */
export const HEADER_BYTES: number = SIZE_AT + 4

/**
 * Arbitrary damage looks like a single wrong byte with a chance of 255 in 2^32 per byte of the frame: 1 % for 200 kB.
 * Beyond this size, the checksum alone cannot distinguish corruption from a torn write.
 */
const SURE_BYTES = 4_096

/** Most frames are smaller; the buffer of a larger one is released. */
const KEPT_BYTES = 1024 * 1024

/** A frame that is being filled, in memory that it reuses. */
export class Frame {
  #writer = new ByteWriter()

  constructor() {
    this.reset()
  }

  /** Appends the present state of an entry. */
  put(table: RecordTable, entry: number): void {
    this.#writer.float64(table.amongOf(entry).keyspace)
    this.#writer.uint8(table.hasRecord(entry) ? 1 : 0)
    table.arena.copyRest(entry, 0, this.#writer)
  }

  /** The whole frame: valid until the next change. */
  seal(mark: Uint8Array): Buffer {
    const frame = this.#writer.view()
    frame.set(mark, MARK_AT)
    frame.writeUInt32LE(frame.length - HEADER_BYTES, SIZE_AT)
    frame.writeUInt32LE(masked(crc32c(frame, { start: MARK_AT, end: frame.length })))
    return frame
  }

  reset(): void {
    if (this.#writer.length > KEPT_BYTES) this.#writer = new ByteWriter()
    this.#writer.reset()
    for (let at = 0; at < HEADER_BYTES; at += 4) this.#writer.uint32(0)
  }
}

/**
 * The changes of each frame, in order. Throws `Malformed` for any damage other than the torn tail of a crash.
 *
 * @param isLast Whether no later log has changes. All other logs were written whole.
 */
export function* framesOf(log: Buffer, isLast: boolean): Generator<Iterable<RecordChange>, void> {
  const mark = log.subarray(MARK_AT, SIZE_AT)
  for (let at = 0; at < log.length;) {
    if (!isWritten(log, at, mark)) {
      // Zeros are preallocated space. A log that was never used may lack part of its first frame.
      if (at === 0 ? log.length <= HEADER_BYTES : isZero(log, at) || (isLast && isTorn(log, at, mark))) return
      throw new Malformed(`it differs from what was written, from byte ${at} on`)
    }
    const start = at + HEADER_BYTES
    at = endOf(log, at)
    if (at > start) yield changesIn(log.subarray(start, at))
  }
}

function* changesIn(bytes: Buffer): Generator<RecordChange, void> {
  const reader = new ByteReader(bytes)
  while (!reader.done) {
    const keyspace = reader.whole()
    const hasRecord = reader.flag()
    const key = reader.text(Infinity)
    yield { keyspace, key, record: hasRecord ? readKept(reader, RECORD_LIMITS) : undefined }
  }
}

/** The end of the frame according to its header; `Infinity` if the header is cut off. */
function endOf(log: Buffer, at: number): number {
  return at + HEADER_BYTES > log.length ? Infinity : at + HEADER_BYTES + log.readUInt32LE(at + SIZE_AT)
}

function isWritten(log: Buffer, at: number, mark: Buffer): boolean {
  const end = endOf(log, at)
  if (end > log.length || mark.compare(log, at + MARK_AT, at + SIZE_AT) !== 0) return false
  return masked(crc32c(log, { start: at + MARK_AT, end })) === log.readUInt32LE(at)
}

/** Whether the frame is a torn write rather than later corruption. */
function isTorn(log: Buffer, at: number, mark: Buffer): boolean {
  // A later frame was begun, so this one was complete.
  if (log.includes(mark, at + SIZE_AT)) return false
  const end = endOf(log, at)
  if (end > log.length || hasBlankSector(log, { start: at, end })) return true
  if (end - at > SURE_BYTES && isZero(log, end)) return true
  return !isOneByteOff(log, { start: at + MARK_AT, end, stored: log.readUInt32LE(at) })
}

function isZero(log: Buffer, start: number): boolean {
  for (let at = start; at < log.length; at++) if (log[at] !== 0) return false
  return true
}
