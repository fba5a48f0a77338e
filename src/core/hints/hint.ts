/**
 * The stored form of a hint.
 *
 * The hinted record is stored in its own keyspace, like any other. The hint is a marker in a keyspace that belongs to
 * the replica. Its key contains the owner, the keyspace and the record's key, so the hints of one owner are adjacent
 * in key order. The marker is an `lww` record without a value: `at` is the newest timestamp of the hinted write, and
 * `op` the bytes counted for it.
 */
import { versionsOf } from '../model/records/merge.ts'
import type { LwwRecord, RecordWrite, StoredRecord } from '../model/records/record.ts'

/** The keyspace of hints. A keyspace definition has this fingerprint with a probability of 2^-52. */
export const HINTS_KEYSPACE = 1

const BASE = 36
/** Estimated bytes of a record, its key and its marker, without their contents. */
const OVERHEAD_BYTES = 96
const VERSION_BYTES = 40

/** The record that a hint refers to. */
export interface HintedKey {
  readonly keyspace: number
  readonly key: string
}

export interface Hint extends HintedKey {
  /** The newest timestamp of the hinted write. */
  readonly at: number
  /** The result of `hintBytes`. */
  readonly bytes: number
}

/** The key prefix of all hints for one owner. Replica ids contain no slash. */
export function hintPrefix(ownerId: string): string {
  return `${ownerId}/`
}

export function hintKey(ownerId: string, { keyspace, key }: HintedKey): string {
  return `${hintPrefix(ownerId)}${keyspace.toString(BASE)}/${key}`
}

/** The inverse of `hintKey`. */
export function parseHintKey(text: string): HintedKey {
  const at = text.indexOf('/')
  const end = text.indexOf('/', at + 1)
  return { keyspace: Number.parseInt(text.slice(at + 1, end), BASE), key: text.slice(end + 1) }
}

export function hintMarker(what: { readonly at: number; readonly bytes: number }): LwwRecord {
  return { kind: 'lww', op: what.bytes, at: what.at, value: null }
}

/** Reads a stored marker. */
export function parseHint({ key, record }: RecordWrite): Hint {
  const { keyspace, key: hinted } = parseHintKey(key)
  const { at, op: bytes } = record as LwwRecord
  return { keyspace, key: hinted, at, bytes }
}

/** The newest timestamp among the versions of a record; 0 if there is none. */
export function newestStampIn(record: StoredRecord): number {
  let newest = 0
  for (const { at } of versionsOf(record)) newest = Math.max(newest, at)
  return newest
}

/** The bytes counted for a hint: roughly what the record and its marker take on disk. */
export function hintBytes(key: string, record: StoredRecord): number {
  let bytes = OVERHEAD_BYTES + 2 * key.length
  for (const { value, by = '' } of versionsOf(record)) bytes += VERSION_BYTES + by.length + (value?.length ?? 0)
  if (record.kind === 'dotted') bytes += 8 * (record.context.vector.length + record.context.cloud.length)
  return bytes
}
