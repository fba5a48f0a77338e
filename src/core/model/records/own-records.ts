/**
 * A replica's own records: registered definitions, votes, and the state of its recovery.
 *
 * They have a keyspace of their own and are loaded when the replica starts. Definitions are stored under the name of their
 * keyspace. All other keys begin with a slash, which no name does. The keys are part of the format on disk.
 */
import type { RecordChange, StoredRecord } from './record.ts'

export const OWN_KEYSPACE = 0

/** The part of a `Step` that takes writes. */
export interface Writes {
  readonly writes: RecordChange[]
}

/** Writes one of the replica's own records, or removes it. */
export function writeOwn(key: string, record: StoredRecord | undefined, step: Writes): void {
  step.writes.push({ keyspace: OWN_KEYSPACE, key, record })
}

/** A record that contains a few whole numbers. */
export function numbersRecord(at: number, list: readonly number[]): StoredRecord {
  return { kind: 'lww', op: 1, at, value: new TextEncoder().encode(list.join(' ')) }
}

/** The numbers of a record, without `at`. */
export function numbersIn({ value }: { readonly value: Uint8Array | null }): readonly number[] {
  if (value === null || value.length === 0) return []
  return new TextDecoder().decode(value).split(' ').map(Number)
}
