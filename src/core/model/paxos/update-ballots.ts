/**
 * The ballots of updates. A ballot becomes the counter of a dot, so it is one number, and far smaller than that of a register.
 *
 * Two calls can draw the same one. An acceptor promises each ballot once, so only one of them gets a quorum.
 */
import { BALLOT_COUNTER_MAX } from '../../base/ballot.ts'
import { COUNTERS_PER_MS } from './ballot-source.ts'

/** Ballots count the milliseconds from the year 2020 on, which keeps them among the counters that the fast path takes. */
const ZERO_MS = 1_577_836_800_000

/** The counter of the registers that stands for a ballot in the stored bound of an acceptor's promises. */
export function counterOf(ballot: number): number {
  return (ballot + ZERO_MS) * COUNTERS_PER_MS
}

/** The lowest ballot that is not below this counter of the registers. */
export function ballotAt(counter: number): number {
  return Math.max(0, Math.ceil(counter / COUNTERS_PER_MS) - ZERO_MS)
}

/** A higher ballot would raise the bound beyond the counters of registers. */
export const BALLOT_MAX: number = ballotAt(0.75 * BALLOT_COUNTER_MAX)
/** Clocks raise a ballot no further than this, so a wrong clock cannot use up the range. */
const CLOCK_MAX = ballotAt(0.5 * BALLOT_COUNTER_MAX)

/** Unlike those of a `BallotSource`, the ballots of different keys can be equal, so they rise no faster than the busiest key needs. */
export class UpdateBallots {
  #last = 0
  /** The keys that have got the last ballot. */
  #keys = new Set<string>()
  /** The most by which an observed ballot was ahead of the clock. */
  #skew = 0

  /** A ballot above all that were observed, and all that this key has got. */
  next(key: string, wallMs: number): number {
    const byClock = Math.min(clockAt(wallMs) + this.#skew, CLOCK_MAX)
    this.#raiseTo(Math.max(byClock, this.#keys.has(key) ? this.#last + 1 : 1))
    this.#keys.add(key)
    return this.#last
  }

  /** Notes a ballot of another process. */
  observe(ballot: number, wallMs: number): void {
    if (ballot < this.#last) return
    this.#raiseTo(ballot + 1)
    this.#skew = Math.max(this.#skew, ballot - clockAt(wallMs))
  }

  #raiseTo(ballot: number): void {
    if (ballot <= this.#last) return
    this.#last = ballot
    if (this.#keys.size > 0) this.#keys = new Set()
  }
}

function clockAt(wallMs: number): number {
  return Math.floor(wallMs - ZERO_MS)
}
