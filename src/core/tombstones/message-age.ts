/**
 * Refuses messages with records that were under way for too long, since they could bring back a deleted key.
 *
 * A replica reports its own clock in every pong. The sender of a record returns the last report from before it read
 * the record. So the receiver measures the age by its own monotonic clock alone, and neither wrong wall clocks nor
 * the clocks of others matter. Each run of a process starts its clock at another value, so reports from an earlier
 * run count as too old.
 *
 * Tombstones are held for twice the limit (grace-period.ts), which leaves room for clocks whose rates differ by half.
 */
import type { ResolvedCore } from '../model/options/options.ts'
import type { Now } from '../protocol/step.ts'

/** Tombstones are removed only between two deploys, so the limit is short. It leaves time for pongs, and for the longest call. */
const AGE = { shareMax: 1 / 4, share: 1 / 16, msMax: 3_600_000, msMin: 10_000, heartbeatsMin: 8 } as const
/** The range of start values. Two runs are confused with a probability of less than one in a million. */
const RUNS = 2 ** 48

type Timing = Pick<ResolvedCore, 'horizonMs' | 'heartbeatMs'>

/** How long a message may be under way: an hour by default. */
export function ageMsMaxOf({ horizonMs, heartbeatMs }: Timing): number {
  if (horizonMs === 0) return Infinity
  const wantedMs = Math.max(Math.min(AGE.share * horizonMs, AGE.msMax), AGE.msMin, AGE.heartbeatsMin * heartbeatMs)
  return Math.min(AGE.shareMax * horizonMs, wantedMs)
}

export class MessageAge {
  /** The maximum age in ms; `Infinity` if tombstones are never removed. */
  readonly ageMsMax: number
  readonly #base: number

  constructor(run: number, timing: Timing) {
    this.ageMsMax = ageMsMaxOf(timing)
    this.#base = run % RUNS
  }

  /** The clock as reported in pongs. */
  clockAt({ monoMs }: Now): number {
    return this.#base + Math.floor(monoMs)
  }

  /** Whether a record is too old that was read after the clock had reported `asOf`. 0 means unknown. */
  isTooOld(asOf: number, now: Now): boolean {
    if (this.ageMsMax === Infinity) return false
    const ageMs = this.clockAt(now) - asOf
    return ageMs < 0 || ageMs > this.ageMsMax
  }
}
