/**
 * Remembers which writes have ranked highest in this replica's records, and the record at that time.
 *
 * A repair can deliver a map's write before its coordinator does, and an update can build on it meanwhile. The replica
 * then answers the coordinator as it would have at that moment (overwrite.ts). This only matters while the call is in
 * flight, so it is kept in memory, for the latest writes.
 */
import { RecentMap } from '../base/recent-map.ts'
import { highestOf } from '../model/records/rank.ts'
import type { DottedRecord } from '../model/records/record.ts'

const WRITES_MAX = 8_192

export class FirstPlaces {
  /** By operation. */
  readonly #records = new RecentMap<number, DottedRecord>(WRITES_MAX)

  note(record: DottedRecord): void {
    const highest = highestOf(record.siblings)
    if (highest !== undefined) this.#records.set(highest.op, withoutValues(record))
  }

  /** The last record in which this operation ranked highest. */
  of(op: number): DottedRecord | undefined {
    return this.#records.get(op)
  }
}

/** Dots and ranks only. */
export function withoutValues({ context, siblings }: DottedRecord): DottedRecord {
  const bare = siblings.map(({ actor, counter, op, at, by }) => ({ actor, counter, op, at, by, value: null }))
  return { kind: 'dotted', context, siblings: bare, replaced: [] }
}
