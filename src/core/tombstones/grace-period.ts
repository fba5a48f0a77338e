/**
 * When a tombstone is old enough, and for how long this replica has held it unchanged. Needs no memory for each key.
 *
 * The grace period counts from the times in the record, so it goes on through restarts and moves. It is read on a *steady
 * clock*: the wall clock, but a jump ahead counts only after it has lasted for a grace period. That clock runs no faster than
 * the monotonic one, so a record that was written long before it is due has been held ever since, and nothing is noted. Only
 * *late* changes are noted, by a hash of their key: a collision makes another key wait, and never hastens one.
 */
import { hashString } from '../base/hash.ts'
import { wallOf } from '../model/records/hybrid-time.ts'
import type { RecordWrite, StoredRecord } from '../model/records/record.ts'
import { diesAt } from '../model/records/tombstone.ts'
import type { ResolvedCore } from '../model/options/options.ts'
import type { Now } from '../protocol/step.ts'
import { newestIn } from './erased-floor.ts'
import { ageMsMaxOf } from './message-age.ts'

/** The number of hashes by which late changes are noted. */
export const LATE_BUCKETS = 65_536
/** `changed` has no clock, and goes by the last one that was observed. That may be older by this part of the grace period. */
const STALE = 1 / 4
/** A wall clock that has gained less than this part of `holdMs` has not jumped. */
const GAIN = 1 / 8

export class GracePeriod {
  /** All members have to hold a tombstone for this long, so that no older copy is under way any more. */
  readonly holdMs: number
  readonly #horizonMs: number
  /** The steady clock minus the monotonic one. */
  #offsetMs = Infinity
  /** Since when the wall clock has been ahead of the steady one, and its least offset since. */
  #ahead: { readonly sinceMs: number; offsetMs: number } | undefined
  #nowMs = -Infinity
  /** Nothing is known of changes before this time. */
  #sinceMs = Infinity
  /** By bucket: the time of the last late change. */
  #lateAtMs: Float64Array | undefined
  /** Since the clock was observed: the buckets with late changes, and whether there were other changes. */
  readonly #late = new Set<number>()
  #hasChanged = false

  constructor(options: Pick<ResolvedCore, 'horizonMs' | 'heartbeatMs'>) {
    this.#horizonMs = options.horizonMs
    this.holdMs = 2 * ageMsMaxOf(options)
  }

  /** The steady clock, in Unix milliseconds. */
  get steadyMs(): number {
    return this.#nowMs + this.#offsetMs
  }

  /** Call before any question. */
  observe({ monoMs, wallMs }: Now): void {
    const hasPaused = monoMs - this.#nowMs > STALE * this.#horizonMs
    if (this.#sinceMs === Infinity || (hasPaused && this.#hasChanged)) this.#sinceMs = monoMs
    this.#nowMs = monoMs
    this.#hasChanged = false
    if (this.#late.size > 0) {
      const lateAtMs = (this.#lateAtMs ??= new Float64Array(LATE_BUCKETS).fill(-Infinity))
      for (const bucket of this.#late) lateAtMs[bucket] = monoMs
      this.#late.clear()
    }
    this.#follow(wallMs - monoMs)
  }

  #follow(offsetMs: number): void {
    if (offsetMs <= this.#offsetMs + GAIN * this.holdMs) {
      this.#offsetMs = Math.min(this.#offsetMs, offsetMs)
      this.#ahead = undefined
      return
    }
    const ahead = (this.#ahead ??= { sinceMs: this.#nowMs, offsetMs })
    ahead.offsetMs = Math.min(ahead.offsetMs, offsetMs)
    if (this.#nowMs - ahead.sinceMs < this.#horizonMs) return
    this.#offsetMs = ahead.offsetMs
    this.#ahead = undefined
    this.#sinceMs = this.#nowMs
  }

  /** The end of a record's grace period, on the steady clock; `Infinity` if it has a value that lasts. */
  dueAtMs(record: StoredRecord): number {
    const endMs = diesAt(record)
    return endMs === Infinity ? endMs : Math.max(endMs, wallOf(newestIn(record))) + this.#horizonMs
  }

  /** A record that is due at this time was written. `-Infinity` for one that has moved away. */
  changed(keyspace: number, key: string, dueAtMs: number): void {
    if (dueAtMs === Infinity || this.#sinceMs === Infinity) return
    if (dueAtMs >= this.steadyMs + this.holdMs + STALE * this.#horizonMs) this.#hasChanged = true
    else this.#late.add(bucketOf(keyspace, key))
  }

  /** The least time for which a record has been here unchanged; -1 if it is not due. */
  heldMs({ keyspace, key, record }: RecordWrite): number {
    const overdueMs = this.steadyMs - this.dueAtMs(record)
    return overdueMs < 0 ? -1 : Math.min(this.quietMs(keyspace, key), overdueMs + this.holdMs)
  }

  /** The least time since the last late change of a key. */
  quietMs(keyspace: number, key: string): number {
    return this.#nowMs - Math.max(this.#sinceMs, this.#lateAtMs?.[bucketOf(keyspace, key)] ?? -Infinity)
  }
}

function bucketOf(keyspace: number, key: string): number {
  return hashString(key, keyspace | 0) % LATE_BUCKETS
}
