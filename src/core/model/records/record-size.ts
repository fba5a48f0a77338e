/** About how many bytes the record of an AP keyspace takes in a message. */
import type { CausalContext } from './causal-context.ts'
import type { StoredRecord } from './record.ts'

/** About what a sibling takes beside its writer and its value. */
const SIBLING_BYTES = 40

/** A record can be much larger than its request: it has the state that a change has led to, and all that it replaces. */
export function sizeOf(record: StoredRecord | undefined): number {
  if (record?.kind !== 'dotted') return record?.kind === 'lww' ? (record.value?.length ?? 0) : 0
  let bytes = sizeOfContext(record.context)
  for (const { value, by } of record.siblings) bytes += SIBLING_BYTES + (by?.length ?? 0) + (value?.length ?? 0)
  return bytes
}

export function sizeOfContext({ vector, cloud }: CausalContext): number {
  return Float64Array.BYTES_PER_ELEMENT * (vector.length + cloud.length)
}
