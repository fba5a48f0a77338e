/**
 * Remembers when keys last had a *late* change, which is one that arrived long after the times in its record. It goes by a hash of
 * the key, so its memory is fixed. The time for which a record counts as held begins anew with such a change, so a collision makes
 * another key wait, and never hastens one. steady-clock.ts defines the steady time.
 */
import { hashString } from '../base/hash.ts'

/** The number of hashes. */
export const LATE_BUCKETS = 65_536

export class LateChanges {
  /** By bucket: the monotonic time of the last late change. */
  #lateAtMs: Float64Array | undefined
  /** By bucket, for the changes since the last observation: the steady time from which the earliest of them is late. */
  readonly #noted = new Map<number, number>()

  /** A change has no clock, so it counts as made at the next observation. It is late if that comes after `lateFromMs`. */
  note(keyspace: number, key: string, lateFromMs: number = -Infinity): void {
    const bucket = bucketOf(keyspace, key)
    this.#noted.set(bucket, Math.min(lateFromMs, this.#noted.get(bucket) ?? Infinity))
  }

  observe({ monoMs, steadyMs }: { readonly monoMs: number; readonly steadyMs: number }): void {
    if (this.#noted.size === 0) return
    for (const [bucket, lateFromMs] of this.#noted)
      if (lateFromMs < steadyMs) (this.#lateAtMs ??= new Float64Array(LATE_BUCKETS).fill(-Infinity))[bucket] = monoMs
    this.#noted.clear()
  }

  /** On the monotonic clock; `-Infinity` if there was none. */
  lastAtMs(keyspace: number, key: string): number {
    return this.#lateAtMs?.[bucketOf(keyspace, key)] ?? -Infinity
  }
}

function bucketOf(keyspace: number, key: string): number {
  return hashString(key, keyspace | 0) % LATE_BUCKETS
}
