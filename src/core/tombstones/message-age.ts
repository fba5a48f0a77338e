/**
 * Refuses messages with records that were under way for too long, since they could bring back a deleted key.
 *
 * A replica reports its own clock in every pong. The sender of a record returns the last report from before it read
 * the record. So the receiver measures the age by its own monotonic clock alone, and neither wrong wall clocks nor
 * the clocks of others matter. Each run of a process starts its clock at another value, so reports from an earlier
 * run count as too old.
 *
 * The limit is a quarter of the grace period, which leaves room for clocks whose rates differ by half.
 */
import type { Now } from '../protocol/step.ts'

/** The part of the grace period that a message may be under way. */
const AGE = 1 / 4
/** The range of start values. Two runs are confused with a probability of less than one in a million. */
const RUNS = 2 ** 48

export class MessageAge {
  /** The maximum age in ms; `Infinity` if tombstones are never removed. */
  readonly ageMsMax: number
  readonly #base: number

  constructor({ run, horizonMs }: { readonly run: number; readonly horizonMs: number }) {
    this.ageMsMax = horizonMs === 0 ? Infinity : AGE * horizonMs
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
