/** Counts and logs the updates that this store's maps have lost to a concurrent version. */
import { RecentMap } from '../../core/base/recent-map.ts'
import { lostUpdatesAmong } from '../../core/model/records/lost-updates.ts'
import type { Version } from '../../core/model/records/record.ts'
import { performance } from '../system/timers.ts'

/** Every read of a key finds the same siblings until a write replaces them, so the latest losses are remembered. */
const REMEMBERED_MAX = 8_192
const LINE_PAUSE_MS = 60_000

export class LostUpdates {
  /** By keyspace. */
  readonly counts: Map<string, number> = new Map()
  /** By operation. */
  readonly #counted = new RecentMap<number, true>(REMEMBERED_MAX)
  readonly #warnedAtMs = new Map<string, number>()
  readonly #warn: (text: string) => void

  constructor(warn: (text: string) => void) {
    this.#warn = warn
  }

  /** A map without `resolve` has read these siblings of one key. */
  chose(keyspace: string, siblings: readonly Version[]): void {
    const lost = lostUpdatesAmong(siblings).filter(({ op }) => this.#counted.get(op) === undefined)
    if (lost.length === 0) return
    for (const { op } of lost) this.#counted.set(op, true)
    const count = (this.counts.get(keyspace) ?? 0) + lost.length
    this.counts.set(keyspace, count)
    const nowMs = performance.now()
    if (nowMs - (this.#warnedAtMs.get(keyspace) ?? -Infinity) < LINE_PAUSE_MS) return
    this.#warnedAtMs.set(keyspace, nowMs)
    this.#warn(
      `map ${keyspace} has lost an update to a concurrent write (${count} so far in this process). ` +
        'If its updates have to add up, make them at a strict level, give it resolve, or make it a set or a counter',
    )
  }
}
