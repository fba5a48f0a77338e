/**
 * Restores the record of a backup: a read with blocking repair, in which the backup counts as one more copy of the key.
 *
 * So a restore is a merge: later writes stay, and it is idempotent. If the coordinator stops half-way, read repair or
 * anti-entropy spreads the record from the replicas that have it.
 *
 * One case needs care: a key that was deleted since, and whose tombstone was collected. Its old siblings would count as
 * new, and the replica that assigned their dots would reuse the counters that followed them. So siblings are not
 * restored if their coordinating replica still has its data: it has them, or a write that replaced them, unless the key
 * was removed. Replicas that have lost their disks, and those of another cluster, have other incarnations.
 */
import type { Outcome } from '../base/errors.ts'
import { hasDot } from '../model/records/causal-context.ts'
import { contextOf, mergeRecords } from '../model/records/merge.ts'
import type { DottedRecord, LwwRecord, StoredRecord } from '../model/records/record.ts'
import type { Turn } from '../requests/turn.ts'
import { Get, type GetPlan } from './get.ts'
import { ordinalOf } from '../model/records/actor.ts'
import type { View } from '../peers/peers.ts'

export class Restore extends Get {
  override readonly kind = 'restore'
  readonly #record: DottedRecord | LwwRecord
  /** The members that can have assigned dots. */
  readonly #holders: readonly number[]

  constructor(
    plan: Pick<GetPlan, 'keyspace' | 'key' | 'list' | 'read' | 'times'>,
    record: DottedRecord | LwwRecord,
    holders: readonly number[],
  ) {
    super({ ...plan, repair: 'blocking', preferred: 0, atLeast: undefined })
    this.#record = record
    this.#holders = holders
  }

  override get isSampled(): boolean {
    return false
  }

  /** Begins once the incarnations of all members with keys are known. */
  override begin(turn: Turn): void {
    const { boots, names, expected } = turn.view
    const unknown =
      this.#record.kind === 'lww'
        ? []
        : this.#holders.flatMap((member) => (boots[member] === undefined ? (names[member] ?? []) : []))
    if (unknown.length === 0) super.begin(turn)
    else if (expected !== 0) turn.wait()
    else this.outOfReach(`all replicas must be up when a restore begins; not reached yet: ${unknown.join(', ')}`, turn)
  }

  override outcome(): Outcome {
    return this.round === 0 ? 'none' : 'unknown'
  }

  override waitingFor(): string {
    return this.round === 0 ? super.waitingFor() : 'too few replicas confirmed the record'
  }

  protected override intended(merged: StoredRecord | undefined, turn: Turn): StoredRecord | undefined {
    return isCollected(this.#record, merged, turn.view) ? merged : mergeRecords(merged, this.#record)
  }

  protected override get repairsAll(): boolean {
    return true
  }

  protected override get canLeaveOut(): boolean {
    return false
  }
}

/** Whether the saved record was deleted and its tombstone collected, given what a read quorum holds. */
export function isCollected(saved: DottedRecord | LwwRecord, held: StoredRecord | undefined, { boots }: View): boolean {
  if (saved.kind === 'lww') return false
  const seen = contextOf(held)
  const isAlive = (actor: number): boolean =>
    boots.some((boot) => boot !== undefined && ordinalOf(actor, boot.incarnation) >= 0)
  return saved.siblings.some((sibling) => !hasDot(seen, sibling) && isAlive(sibling.actor))
}
