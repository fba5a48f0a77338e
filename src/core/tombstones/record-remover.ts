/**
 * The only way in which a record leaves a replica.
 *
 * A record is also the replica's memory of the dots that it assigned, the writes that it applied and the ballots that it
 * promised. What has to outlive the record is stored first, so after a crash in between the replica remembers too much,
 * never too little.
 *
 * | the record was | what outlives it |
 * | --- | --- |
 * | `collected`: every replica has held its tombstone for the grace period | its counters (erased-dots.ts); its timestamps, ballot and revision (erased-floor.ts) |
 * | `moved`: the key has other replicas, and all of them have given a receipt (offers/leftovers.ts) | this replica's counters and timestamps (erased-dots.ts). The rest is with those replicas, and returns by the catch-up of a move |
 * | `dropped` with its keyspace | the drop count of the name, which the next keyspace has in its dots and operations |
 *
 * A replica that loses its data removes nothing: its next incarnation has other actors, and takes the floor from its peers.
 */
import type { RecordChange, RecordWrite, StoredRecord } from '../model/records/record.ts'
import type { Step } from '../protocol/step.ts'
import type { ErasedFloor } from './erased-floor.ts'

export type Removal = 'collected' | 'moved' | 'dropped'

/** Removes records, each given as it is stored. */
export type Remove = (records: readonly RecordWrite[], cause: Removal, step: Step) => void

export interface RemoverParts {
  readonly floor: ErasedFloor
  /** Notes the dots in records that are about to be removed (dots/erased-dots.ts). */
  readonly dots: { raise(records: readonly RecordWrite[], cause: { readonly hasMoved: boolean }, step: Step): void }
  /** Whether the keyspace was dropped, and its records are being erased. */
  readonly isErasing: (keyspace: number) => boolean
  /** Called before records leave that have other replicas (quiet-time.ts). */
  readonly beforeMove?: (step: Step) => void
  readonly apply: (change: RecordChange, before: StoredRecord, step: Step) => void
}

export function removerOf({ floor, dots, isErasing, beforeMove, apply }: RemoverParts): Remove {
  return (given, cause, step) => {
    const records = cause === 'dropped' ? given : given.filter(({ keyspace }) => !isErasing(keyspace))
    if (cause === 'moved' && records.length > 0) beforeMove?.(step)
    if (cause === 'collected') floor.raise(records, step)
    if (cause !== 'dropped') dots.raise(records, { hasMoved: cause === 'moved' }, step)
    for (const { keyspace, key, record } of records) apply({ keyspace, key, record: undefined }, record, step)
  }
}
