/**
 * Hybrid logical time: timestamps that always increase, even if the wall clock does not, and stay near it.
 *
 * After Kulkarni, Demirbas, Madappa, Avva, Leone, "Logical Physical Clocks" (OPODIS 2014), with both parts in one
 * number: 41 bits of milliseconds since 2024 and 12 bits of counter, which a double represents exactly until the year
 * 2093. If the counter overflows, the clock is a millisecond ahead, and the counter restarts there.
 */

/** 2024-01-01T00:00:00Z in Unix milliseconds. */
const ORIGIN_MS = 1_704_067_200_000
const STEPS_PER_MS = 4096
/** A second. A larger increase follows an idle time, or a wall clock that was set forward. */
const LEAP_STEPS = 1000 * STEPS_PER_MS

/** The first timestamp of a millisecond. Times before 2024 count as 2024. */
export function stampOf(wallMs: number): number {
  return Math.max(0, Math.floor(wallMs) - ORIGIN_MS) * STEPS_PER_MS
}

/** The Unix milliseconds of a timestamp. */
export function wallOf(stamp: number): number {
  return Math.floor(stamp / STEPS_PER_MS) + ORIGIN_MS
}

export class HybridClock {
  #last = 0
  /** The last timestamp before the wall clock jumped forward. */
  #beforeLeap = 0
  /** The highest counter used in any millisecond. */
  #stepMax = 0
  /** `rewind` abandoned the timestamps up to this one. Later timestamps in this range begin above this counter. */
  #leftUpTo = 0
  #leftStep = 0

  /** The highest timestamp that it has given or observed. */
  get last(): number {
    return this.#last
  }

  /** The next timestamp. It exceeds all earlier and observed ones, except those abandoned by `rewind`. */
  next(wallMs: number): number {
    let stamp = stampOf(wallMs)
    if (stamp <= this.#leftUpTo) stamp += this.#leftStep
    if (stamp - this.#last > LEAP_STEPS) this.#beforeLeap = this.#last
    this.#last = Math.max(this.#last + 1, stamp)
    this.#stepMax = Math.max(this.#stepMax, this.#last % STEPS_PER_MS)
    return this.#last
  }

  /**
   * Makes later timestamps exceed this one. The caller must not pass timestamps beyond the drift bound, or one wrong
   * clock spreads to this one.
   */
  observe(stamp: number): void {
    if (stamp > this.#last) this.#last = stamp
  }

  /**
   * Brings timestamps back near the wall clock if they are more than `aheadMs` ahead of it, after it was corrected. No
   * timestamp is returned twice, unless the counter of a millisecond was exhausted. Call this only if the wall clock is
   * right: one that was set back by mistake must not affect the timestamps.
   */
  rewind(wallMs: number, aheadMs: number): void {
    const farthest = stampOf(wallMs + aheadMs)
    if (this.#last <= farthest) return
    this.#leftUpTo = Math.max(this.#leftUpTo, this.#last)
    this.#leftStep = Math.min(this.#stepMax + 1, STEPS_PER_MS - 1)
    this.#last = this.#beforeLeap <= farthest ? this.#beforeLeap : 0
    this.#beforeLeap = 0
  }
}
