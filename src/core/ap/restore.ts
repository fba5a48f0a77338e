/**
 * Restores the record of a backup: a read with blocking repair, in which the backup counts as one more copy of the key.
 *
 * So a restore is a merge: later writes stay, and it is idempotent. If the coordinator stops half-way, read repair or
 * anti-entropy spreads the record from the replicas that have it.
 *
 * A key whose tombstone was collected looks like one that was lost. The caller decides which it is
 * (api/backup/absent-keys.ts).
 */
import type { Outcome } from '../base/errors.ts'
import { hasDot } from '../model/records/causal-context.ts'
import { contextOf, mergeRecords } from '../model/records/merge.ts'
import type { DottedRecord, LwwRecord, StoredRecord } from '../model/records/record.ts'
import { belowLaterWrites } from '../model/records/returning.ts'
import type { GetPlan } from './get-plan.ts'
import { Get } from './get.ts'

export class Restore extends Get {
  override readonly kind = 'restore'
  readonly #record: DottedRecord | LwwRecord
  readonly #skipsAbsent: boolean

  constructor(
    plan: Pick<GetPlan, 'keyspace' | 'key' | 'list' | 'read' | 'times'>,
    record: DottedRecord | LwwRecord,
    skipsAbsent: boolean,
  ) {
    super({ ...plan, repair: 'blocking', preferred: 0, atLeast: undefined })
    this.#record = record
    this.#skipsAbsent = skipsAbsent
  }

  override get isSampled(): boolean {
    return false
  }

  override outcome(): Outcome {
    return this.round === 0 ? 'none' : 'unknown'
  }

  override waitingFor(): string {
    return this.round === 0 ? super.waitingFor() : 'too few replicas confirmed the record'
  }

  protected override intended(merged: StoredRecord | undefined): StoredRecord | undefined {
    return this.#skipsAbsent && isAbsent({ saved: this.#record, held: merged })
      ? merged
      : mergeRecords(merged, belowLaterWrites({ returning: this.#record, held: merged }))
  }

  protected override get repairsAll(): boolean {
    return true
  }

  protected override get canLeaveOut(): boolean {
    return false
  }
}

/** Whether a read quorum has no trace of some saved version, so that it was either lost, or deleted and collected. */
export function isAbsent(records: {
  readonly saved: DottedRecord | LwwRecord
  readonly held: StoredRecord | undefined
}): boolean {
  const { saved, held } = records
  // An older version of an `lww` key shows that no tombstone has followed the saved one.
  if (saved.kind === 'lww') return held === undefined
  const seen = contextOf(held)
  return saved.siblings.some((sibling) => !hasDot(seen, sibling))
}
