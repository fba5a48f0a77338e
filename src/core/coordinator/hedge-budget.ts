/**
 * Limits hedged requests to a share of the answers, beyond a few that are always allowed.
 *
 * If all replicas are busy, each call would ask for its answer several times, and make them slower still. Requests to a
 * replica that is faster than those that were asked are not limited.
 */

/** How many calls can be hedged at once after a quiet time. */
const BURST = 32
/** What each answer, and each millisecond, adds. */
const PER_ANSWER = 1 / 16
const PER_MS = 1 / 10

export class HedgeBudget {
  #left = BURST
  #filledAtMs = -Infinity

  answered(count: number): void {
    if (this.#left < BURST) this.#left = Math.min(BURST, this.#left + count * PER_ANSWER)
  }

  /** Whether another call may be hedged now. */
  take(nowMs: number): boolean {
    this.#left = Math.min(BURST, this.#left + (nowMs - this.#filledAtMs) * PER_MS)
    this.#filledAtMs = nowMs
    if (this.#left < 1) return false
    this.#left--
    return true
  }
}
