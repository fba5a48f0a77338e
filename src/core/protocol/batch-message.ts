/**
 * Requests for many keys in one message.
 *
 * A batch is equivalent to its single requests in order, with ids that count up from its own (`requestAt`). Each key
 * succeeds or fails independently. A replica may answer each separately, or consecutive ones together: reads with
 * `read-answers`, writes with a `written` that has a count.
 */
import type { BatchEntry, BatchRequest, Assign, AssignMany, Read, ReadMany, Write, WriteMany } from './message.ts'

export const BATCH_KEYS_MAX = 128

export function isBatchRequest(message: { readonly kind: string }): message is BatchRequest {
  const { kind } = message
  return kind === 'read-many' || kind === 'assign-many' || kind === 'write-many'
}

/** The single request for the entry of a batch at this index. Fields are named one by one, since spreading is slow. */
export function requestAt(batch: BatchRequest, entry: BatchEntry, index: number): Read | Assign | Write {
  const { round, keyspace } = batch
  const { key } = entry
  const id = batch.id + index
  if (batch.kind === 'read-many') {
    const held = batch.hasHeld === true ? (entry as ReadMany['entries'][number]).held : undefined
    return { kind: 'read', id, round, keyspace, key, digest: batch.digest, held }
  }
  if (batch.kind === 'write-many') {
    const { asOf, asksBeside } = batch
    const { record } = entry as WriteMany['entries'][number]
    return { kind: 'write', id, round, keyspace, key, record, asOf, repairs: false, asksBeside }
  }
  const { incarnation, run, replaces, isOnlyCopy } = batch
  const { op, at, by, context, value, expires } = entry as AssignMany['entries'][number]
  return {
    kind: 'assign',
    id,
    round,
    keyspace,
    key,
    incarnation,
    run,
    op,
    at,
    by,
    context,
    value,
    expires,
    again: false,
    replaces,
    isOnlyCopy,
  }
}

/** All single requests of a batch. The host stages the writes of each before it hands the next one to the replica. */
export function requestsOf(batch: BatchRequest): (Read | Assign | Write)[] {
  return batch.entries.map((entry, index) => requestAt(batch, entry, index))
}
