/**
 * Remembers, for each keyspace, how far the cluster has come in collecting tombstones. Data that was out of the cluster has the
 * marks of the time at which it left. If they are still the same, none of its keys was deleted and forgotten since.
 *
 * A member raises its mark before it agrees to a collection, and sends its marks with every `announced`. So they pass to new and
 * recovering replicas ahead of any key. No clock takes part: the tombstone of a slow clock can be older than the value that it
 * deletes.
 */
import { readLayout } from '../model/membership/layout.ts'
import type { Membership } from '../model/membership/membership.ts'
import { numbersIn, numbersRecord, writeOwn } from '../model/records/own-records.ts'
import type { RecordWrite } from '../model/records/record.ts'
import type { CollectionProgress } from '../protocol/message.ts'
import type { CollectionMark } from '../protocol/offer-message.ts'
import type { Step } from '../protocol/step.ts'

const MARK_PREFIX = '/collected/'
/** Stores the number of the last layout under which marks were kept. 0.4.0 keeps none. */
const KEPT_KEY = '/collected'
/** The mark of this keyspace stands for what replicas of 0.4.0 may have collected, in any keyspace. */
const UNRECORDED = 0

export class CollectionHistory {
  readonly #membership: Pick<Membership, 'layout'>
  readonly #marks: Map<number, CollectionMark>
  #keptIn: number
  /** True if 0.4.0 has run on this data since marks were last kept. */
  #hasGap: boolean

  constructor(membership: Pick<Membership, 'layout'>, own: readonly RecordWrite[]) {
    const kept = own.find(({ key }) => key === KEPT_KEY)?.record
    const hasKeyspaces = own.some(({ key }) => !key.startsWith('/'))
    this.#membership = membership
    this.#marks = new Map(marksIn(own).map((mark) => [mark.keyspace, mark]))
    this.#keptIn = kept?.kind === 'lww' ? (numbersIn(kept)[0] as number) : -1
    this.#hasGap = hasKeyspaces && this.#keptIn < (readLayout(own)?.number ?? 0)
  }

  get marks(): readonly CollectionMark[] {
    return [...this.#marks.values()]
  }

  /**
   * Call this on every tick, and before a layout is stored. Until a peer has confirmed the data it may be an older copy, which has
   * to keep the marks of its own time.
   */
  followLayout({ isTrusted }: { readonly isTrusted: boolean }, step: Step): void {
    if (this.#hasGap && !isTrusted) return
    const { number } = this.#membership.layout
    if (this.#hasGap) this.learn(undefined, step)
    if (this.#keptIn !== number) writeOwn(KEPT_KEY, numbersRecord(1, [number]), step)
    this.#hasGap = false
    this.#keptIn = number
  }

  /**
   * This member agrees that tombstones up to this timestamp are collected. If no layout records yet that it has succeeded another
   * process, its era lies between this layout and the next, where the predecessor has never been.
   */
  raise(of: { readonly keyspace: number; readonly newest: number; readonly isSuccessor: boolean }, step: Step): void {
    const { keyspace, newest, isSuccessor } = of
    const era = 2 * this.#membership.layout.number + Number(isSuccessor)
    this.#merge({ keyspace, era, rounds: (this.#marks.get(keyspace)?.rounds ?? 0) + 1, newest }, step)
  }

  /** Takes the marks of a peer; `undefined` for a peer that keeps none. */
  learn(marks: readonly CollectionMark[] | undefined, step: Step): void {
    const era = 2 * this.#membership.layout.number
    for (const mark of marks ?? [{ keyspace: UNRECORDED, era, rounds: 1, newest: 0 }]) this.#merge(mark, step)
  }

  /** The keyspace was dropped. */
  forget(keyspace: number, step: Step): void {
    if (this.#marks.delete(keyspace)) writeOwn(MARK_PREFIX + keyspace, undefined, step)
  }

  /**
   * An upper bound of the timestamps in the tombstones that were collected since these marks were current. `undefined` if none was
   * collected.
   */
  collectedSince(keyspace: number, seen: readonly CollectionMark[]): number | undefined {
    const hasRisen = (of: number): boolean => {
      const { era = 0, rounds = 0 } = seen.find((mark) => mark.keyspace === of) ?? {}
      const mark = this.#marks.get(of)
      return mark !== undefined && (mark.era > era || mark.rounds > rounds)
    }
    if (this.#hasGap || hasRisen(UNRECORDED)) return Infinity
    return hasRisen(keyspace) ? this.newestIn(keyspace) : undefined
  }

  /** The newest timestamp that is known to have been collected in a keyspace; 0 if there is none. With siblings it is that of a rank. */
  newestIn(keyspace: number): number {
    return this.#marks.get(keyspace)?.newest ?? 0
  }

  /** The marks that concern a keyspace, as numbers that a backup can record and a restore can compare. */
  progressIn(keyspace: number): Omit<CollectionProgress, 'incarnation'> {
    const sumOf = (of: number): number => (this.#marks.get(of)?.era ?? 0) + (this.#marks.get(of)?.rounds ?? 0)
    return { recorded: sumOf(keyspace), unrecorded: sumOf(UNRECORDED), newest: this.newestIn(keyspace) }
  }

  #merge(mark: CollectionMark, step: Step): void {
    const { keyspace } = mark
    const before = this.#marks.get(keyspace) ?? { era: 0, rounds: 0, newest: 0 }
    const era = Math.max(before.era, mark.era)
    const rounds = Math.max(before.rounds, mark.rounds)
    const newest = Math.max(before.newest, mark.newest)
    if (era === before.era && rounds === before.rounds && newest === before.newest) return
    this.#marks.set(keyspace, { keyspace, era, rounds, newest })
    writeOwn(MARK_PREFIX + keyspace, numbersRecord(1, [era, rounds, newest]), step)
  }
}

/** The marks among a replica's own records. */
export function marksIn(own: readonly RecordWrite[]): readonly CollectionMark[] {
  return own.flatMap(({ key, record }) => {
    if (!key.startsWith(MARK_PREFIX) || record.kind !== 'lww') return []
    const [era = 0, rounds = 0, newest = 0] = numbersIn(record)
    return [{ keyspace: Number(key.slice(MARK_PREFIX.length)), era, rounds, newest }]
  })
}

/** The marks that concern one keyspace. */
export function marksOf(keyspace: number, marks: readonly CollectionMark[]): readonly CollectionMark[] {
  return marks.filter((mark) => mark.keyspace === keyspace || mark.keyspace === UNRECORDED)
}
