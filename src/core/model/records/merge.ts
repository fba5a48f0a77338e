/**
 * Operations on all kinds of records: merge, digest, context, and the versions that a reader sees.
 */
import type { StoredRecord, Version } from './record.ts'
import { clockContext, EMPTY_CONTEXT, type CausalContext } from './causal-context.ts'
import { digestDotted, mergeDotted } from './dotted-record.ts'
import { digestLww, mergeLww } from './lww-record.ts'
import { digestRegister, mergeRegisters } from './register-record.ts'

/** The digest of a missing record. */
export const ABSENT = 0

/** Merges two copies of a key. Both have the same kind, since the kind is part of the keyspace's fingerprint. */
export function mergeRecords(a: StoredRecord | undefined, b: StoredRecord | undefined): StoredRecord | undefined {
  if (a === undefined) return b
  if (b === undefined) return a
  if (a.kind === 'lww') return b.kind === 'lww' ? mergeLww(a, b) : a
  if (a.kind === 'register') return b.kind === 'register' ? mergeRegisters(a, b) : a
  return b.kind === 'dotted' ? mergeDotted(a, b) : a
}

/** Equal for equal causal states; 0 for a missing record. */
export function digestOf(record: StoredRecord | undefined): number {
  if (record === undefined) return ABSENT
  if (record.kind === 'register') return digestRegister(record)
  return record.kind === 'lww' ? digestLww(record) : digestDotted(record)
}

/** The context that a reader of this record gets. */
export function contextOf(record: StoredRecord | undefined): CausalContext {
  if (record === undefined || record.kind === 'register') return EMPTY_CONTEXT
  return record.kind === 'dotted' ? record.context : clockContext(record)
}

/** The versions of a record, including tombstones. Empty for registers, whose state must be read from a quorum. */
export function versionsOf(record: StoredRecord | undefined): readonly Version[] {
  if (record === undefined || record.kind === 'register') return []
  return record.kind === 'lww' ? [record] : record.siblings
}
