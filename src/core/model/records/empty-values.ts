/**
 * Records for a reader that only asks which keys exist. They merge, rank and expire like the whole records, and must never be stored.
 */
import type { RecordWrite, Sibling, StoredRecord } from './record.ts'

const EMPTY = new Uint8Array(0)

/** The entry with an empty value in place of each one. Tombstones stay tombstones. */
export function withEmptyValues({ keyspace, key, record }: RecordWrite): RecordWrite {
  return { keyspace, key, record: emptied(record) }
}

export function emptied(record: StoredRecord): StoredRecord {
  if (record.kind === 'dotted') {
    const { context, siblings, replaced } = record
    return { kind: 'dotted', context, siblings: siblings.map(emptiedSibling), replaced }
  }
  if (record.kind === 'lww') {
    const { op, at, by, value, expires } = record
    return { kind: 'lww', op, at, by, value: value && EMPTY, expires }
  }
  const { promised, accepted } = record
  const { value, expires, revision, operations, forgottenAt, proposers, token } = record.state
  const state = { value: value && EMPTY, expires, revision, operations, forgottenAt, proposers, token }
  return { kind: 'register', promised, accepted, state }
}

function emptiedSibling({ actor, counter, op, at, by, value, expires }: Sibling): Sibling {
  return { actor, counter, op, at, by, value: value && EMPTY, expires }
}
