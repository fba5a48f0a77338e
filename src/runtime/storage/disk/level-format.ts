/**
 * The on-disk format of records and of the replica's identity.
 *
 * A key is one byte for the table, seven bytes of keyspace (big-endian), then the key in UTF-8. So LevelDB's byte order
 * is the order of `compareKeys`, keyspace by keyspace. A value is a checksum over key and record, then the record as
 * the codec writes it. The checksum is our own because LevelDB, as it is built here, does not verify its block
 * checksums on reads. It covers the key, so a record that turns up under another key is caught.
 */
import { crc32 } from 'node:zlib'
import type { ClassicLevel } from 'classic-level'
import type { StoredRecord } from '../../../core/model/records/record.ts'
import { ByteReader, ByteWriter, Malformed } from '../../codec/bytes.ts'
import { LWW_LAYOUT, readKept, RECORD_LIMITS, writeKept } from '../../codec/record-codec.ts'

export type Database = ClassicLevel<Buffer, Buffer>

/**
 * Rises whenever a replica stores something that an earlier release would misread, since each release refuses formats that it
 * does not know. Formats 1 and 2 are those of releases up to 0.3.0, without and with a commit log; their records are read as they are.
 */
export const FORMAT = 3

const TABLE_META = 0
const TABLE_RECORDS = 1
const PREFIX_BYTES = 8
const CHECKSUM_BYTES = 4

/** UTF-8 never contains this byte, so a prefix followed by it sorts after every key with that prefix. */
const ABOVE_UTF8 = Buffer.of(0xff)

export const META_KEY: Buffer = Buffer.concat([Buffer.of(TABLE_META), Buffer.from('identity')])

/** The range of all records, in every keyspace. */
export const ALL_RECORDS: Readonly<Record<'gte' | 'lt', Buffer>> = {
  gte: Buffer.of(TABLE_RECORDS),
  lt: Buffer.of(TABLE_RECORDS + 1),
}

/** The directory's identity record. */
export interface Meta {
  readonly format: number
  readonly clusterId: string
  readonly replicaId: string
  readonly incarnation: number
  /** The number of the first commit log that counts; omitted if LevelDB has all changes. */
  readonly log?: number
}

/** The identity record with another first log, or without one. An earlier format stays one that its releases read. */
export function withLog({ format, clusterId, replicaId, incarnation }: Meta, log: number | undefined): Meta {
  const earlier = log === undefined ? 1 : 2
  const meta = { format: format === FORMAT ? FORMAT : earlier, clusterId, replicaId, incarnation }
  return log === undefined ? meta : { ...meta, log }
}

/** The bytes before every key of a keyspace. */
export function keyspacePrefix(keyspace: number): Buffer {
  const prefix = Buffer.alloc(PREFIX_BYTES)
  prefix.writeUInt8(TABLE_RECORDS, 0)
  prefix.writeUIntBE(Math.floor(keyspace / 2 ** 32), 1, 3)
  prefix.writeUInt32BE(keyspace % 2 ** 32, 4)
  return prefix
}

/** The key of a record, in a new buffer. */
export function diskKey(prefix: Buffer, key: string): Buffer {
  const bytes = Buffer.allocUnsafe(PREFIX_BYTES + Buffer.byteLength(key))
  bytes.set(prefix)
  bytes.write(key, PREFIX_BYTES)
  return bytes
}

/** Above every key of the keyspace that starts with `keyPrefix`, below all others. */
export function upperBound(prefix: Buffer, keyPrefix: string): Buffer {
  return Buffer.concat([prefix, Buffer.from(keyPrefix), ABOVE_UTF8])
}

export function keyspaceOf(bytes: Buffer): number {
  return bytes.readUIntBE(1, 3) * 2 ** 32 + bytes.readUInt32BE(4)
}

/** The key within its keyspace. */
export function keyOf(bytes: Buffer): string {
  return bytes.toString('utf8', PREFIX_BYTES)
}

/** The size that `scan` counts: key and record, without prefix and checksum. */
export function sizeOnDisk(key: Uint8Array, value: Uint8Array): number {
  return key.length - PREFIX_BYTES + value.length - CHECKSUM_BYTES
}

/** A record that knows how to write itself as `writeKept` does. */
export interface KeptRecord {
  writeTo(writer: ByteWriter): void
}

/** Turns writes into keys and values, in memory that it reuses. */
export class RecordWriter {
  readonly #writer = new ByteWriter()
  #keyBuffer = Buffer.allocUnsafeSlow(1024)
  /** The key of the last record written: valid until the next. */
  key: Buffer = this.#keyBuffer
  /** Its value: valid until the next. */
  value: Buffer = this.#keyBuffer

  write(prefix: Buffer, key: string, record: StoredRecord | KeptRecord): void {
    const room = PREFIX_BYTES + 3 * key.length
    if (room > this.#keyBuffer.length) this.#keyBuffer = Buffer.allocUnsafeSlow(2 * room)
    this.#keyBuffer.set(prefix)
    this.key = this.#keyBuffer.subarray(0, PREFIX_BYTES + this.#keyBuffer.write(key, PREFIX_BYTES, 'utf8'))
    const writer = this.#writer
    writer.reset()
    writer.uint32(0)
    if ('writeTo' in record) record.writeTo(writer)
    else writeKept(writer, record)
    this.value = writer.view()
    seal(this.key, this.value)
  }
}

/** The record in a value. Throws `Malformed` when the bytes are not the ones that were written under this key. */
export function openRecord(key: Uint8Array, value: Buffer): StoredRecord {
  checkSealed(key, value)
  const reader = new ByteReader(value)
  reader.at = CHECKSUM_BYTES
  const record = readKept(reader, RECORD_LIMITS)
  if (!reader.done) throw new Malformed('bytes follow the record')
  return record
}

/** Like `openRecord`, but may omit values and authors, which a digest does not need. Takes a third of the time. */
export function openForDigest(key: Uint8Array, value: Buffer): StoredRecord {
  if (value[CHECKSUM_BYTES + LWW_LAYOUT.kindAt] !== LWW_LAYOUT.kind) return openRecord(key, value)
  checkSealed(key, value)
  const op = value.readDoubleLE(CHECKSUM_BYTES + LWW_LAYOUT.opAt)
  const at = value.readDoubleLE(CHECKSUM_BYTES + LWW_LAYOUT.atAt)
  return { kind: 'lww', op, at, value: null }
}

export function metaValue(meta: Meta): Buffer {
  const value = Buffer.concat([Buffer.alloc(CHECKSUM_BYTES), Buffer.from(JSON.stringify(meta))])
  seal(META_KEY, value)
  return value
}

/** Throws `Malformed` if it is corrupt. For later formats than `FORMAT`, only `format` is sure to be present. */
export function openMeta(value: Buffer): Meta {
  const bytes = openSealed(META_KEY, value)
  try {
    return JSON.parse(bytes.toString()) as Meta
  } catch {
    throw new Malformed('the identity is not JSON')
  }
}

/** Fills in the checksum, over the key and a value whose first bytes are left zero for it. */
function seal(key: Uint8Array, value: Buffer): void {
  value.writeUInt32LE(crc32(value, crc32(key)))
}

/** The bytes after the checksum. */
function openSealed(key: Uint8Array, value: Buffer): Buffer {
  checkSealed(key, value)
  return value.subarray(CHECKSUM_BYTES)
}

/** Zeroes the checksum field, so that one pass over the value recomputes it. */
function checkSealed(key: Uint8Array, value: Buffer): void {
  if (value.length < CHECKSUM_BYTES) throw new Malformed('there is no room for a checksum')
  const checksum = value.readUInt32LE()
  value.writeUInt32LE(0)
  if (crc32(value, crc32(key)) !== checksum) throw new Malformed('the checksum does not match')
}
