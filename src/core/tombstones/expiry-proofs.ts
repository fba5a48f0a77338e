/**
 * Decides when a replica may give up an expired value by itself. No repair would undo a mistake, so every path asks here: the walk
 * that frees values (expired-values.ts), and the one that collects records (tombstone-gc.ts). It takes two proofs:
 *
 * - The value has expired by the slowest clock among a majority of the members. That protects an update which has kept the expiry,
 *   and whose timestamp lies ahead, so that its lifetime looks short.
 * - This replica has held it for its whole lifetime, on the monotonic clock. That protects it from clocks that are all ahead of its
 *   writer's.
 *
 * A restart or a move begins that lifetime anew, so values that outlive a deploy would stay for ever. For collection, a whole grace
 * period on the slowest clock therefore stands in for the second proof.
 */
import { presentIn } from '../model/membership/layout.ts'
import type { Membership } from '../model/membership/membership.ts'
import type { ResolvedCore } from '../model/options/options.ts'
import { majorityOf } from '../model/quorum/quorum.ts'
import { wallOf } from '../model/records/hybrid-time.ts'
import { versionsOf } from '../model/records/merge.ts'
import type { RecordWrite, StoredRecord, Version } from '../model/records/record.ts'
import { firstExpiryOf } from '../model/records/tombstone.ts'
import type { Now } from '../protocol/step.ts'
import { newestIn } from './erased-floor.ts'
import { LateChanges } from './late-changes.ts'
import { SteadyClock } from './steady-clock.ts'

export interface ExpiryProofsConfig {
  readonly index: number
  readonly membership: Membership
  readonly options: Pick<ResolvedCore, 'driftMsMax' | 'horizonMs'>
  /** What the wall clock of a member has last shown; `undefined` without a link to it. */
  readonly clockOf: (member: number) => number | undefined
}

/** When a value was written and when it expires. */
export type Lifetime = Pick<Version, 'at' | 'expires'>

/** A value is late if it arrives this long after its timestamp. Every value stays for this long after its expiry, so only late ones are noted. */
const LATE_MS = 60_000
const CLOCK_LIMITS = { gainMsMax: 10_000, jumpLastsMs: 86_400_000 }

/** Whether the arrival of a value has to be noted, which the fast path does not do. */
export function isLate(at: number, expires: number, wallMs: number): boolean {
  return expires !== Infinity && wallOf(at) + LATE_MS < wallMs
}

export function lifetimesIn(record: StoredRecord): readonly Lifetime[] {
  return record.kind === 'register' ? [{ at: newestIn(record), expires: firstExpiryOf(record) }] : versionsOf(record)
}

export class ExpiryProofs {
  readonly #config: ExpiryProofsConfig
  readonly #clock = new SteadyClock(CLOCK_LIMITS)
  readonly #late = new LateChanges()
  #nowMs = -Infinity
  /** Nothing is known of arrivals before this monotonic time. */
  #sinceMs = Infinity
  /** The slowest clock at the last observation, once it has been asked for. */
  #slowestMs: number | undefined

  constructor(config: ExpiryProofsConfig) {
    this.#config = config
  }

  /** Call before any question. */
  observe(now: Now): void {
    const { monoMs } = now
    if (this.#clock.observe(now) || this.#sinceMs === Infinity) this.#sinceMs = monoMs
    this.#late.observe({ monoMs, steadyMs: this.#clock.ms })
    this.#nowMs = monoMs
    this.#slowestMs = undefined
  }

  /** A record with a value that expires was written. */
  arrived({ keyspace, key, record }: RecordWrite): void {
    for (const { at, expires } of lifetimesIn(record))
      if (expires !== undefined) this.#late.note(keyspace, key, wallOf(at) + LATE_MS)
  }

  /** Values that expire up to this time have the first proof. */
  get upToMs(): number {
    return this.#slowestClockMs() - LATE_MS - this.#config.options.driftMsMax
  }

  /** The least `upToMs` at which a value of this key has both proofs. */
  provenAtMs({ keyspace, key }: Pick<RecordWrite, 'keyspace' | 'key'>, { at, expires = Infinity }: Lifetime): number {
    const heldMs = this.#nowMs - Math.max(this.#sinceMs, this.#late.lastAtMs(keyspace, key))
    return Math.max(expires, this.upToMs + (expires - wallOf(at) + this.#config.options.driftMsMax - heldMs))
  }

  /** Whether collection may end every value of this record that expires. */
  mayCollect(entry: RecordWrite): boolean {
    if (firstExpiryOf(entry.record) === Infinity) return true
    const graceUpToMs = this.#slowestClockMs() - this.#config.options.horizonMs
    return lifetimesIn(entry.record).every((lifetime) => {
      const { expires = -Infinity } = lifetime
      return expires <= graceUpToMs || this.provenAtMs(entry, lifetime) <= this.upToMs
    })
  }

  /** `-Infinity` unless the clocks of a majority are known. */
  #slowestClockMs(): number {
    if (this.#slowestMs !== undefined) return this.#slowestMs
    const { index, membership, clockOf } = this.#config
    const members = presentIn(membership.layout)
    const clocks = members.flatMap((member) => (member === index ? this.#clock.ms : (clockOf(member) ?? [])))
    const isKnown = clocks.length >= majorityOf(members.length)
    return (this.#slowestMs = isKnown ? Math.min(this.#clock.ms, ...clocks) : -Infinity)
  }
}
