/**
 * Creates a proposer's ballots.
 *
 * The counter never decreases, so no ballot is used twice. Safety depends on nothing else. `observe` takes the maximum,
 * because preemptions can arrive out of order.
 *
 * The counter also follows the wall clock, so a proposer that was idle starts above the ballots that busier ones used
 * meanwhile. A proposer that sees a ballot from a faster clock adds the difference to its own clock from then on.
 */
import { BALLOT_COUNTER_MAX, type Ballot } from '../../base/ballot.ts'

/** A proposer that runs more rounds than this in each millisecond gets ahead of its clock. */
export const COUNTERS_PER_MS = 32
/** Clocks raise a counter no further than this, so a wrong clock cannot use up the range. Reached in the year 2527. */
const CLOCK_COUNTER_MAX = BALLOT_COUNTER_MAX / 2

export class BallotSource {
  /** Drawn at random when the process starts, so no ballot of an earlier run is used again. */
  readonly proposer: number
  protected counter = 0
  /** The wall clock, in counters. */
  #clock = 0
  /** The most by which an observed ballot was ahead of the clock. */
  #skew = 0

  constructor(proposer: number) {
    this.proposer = proposer
  }

  /** Sets the time for the following calls. */
  setClock(wallMs: number): void {
    this.#clock = Math.floor(wallMs * COUNTERS_PER_MS)
  }

  /**
   * Returns a ballot above all that were created or observed.
   *
   * @param leapMs puts it ahead of the ballots that competing proposers create within this time
   */
  next(leapMs = 0, step = 0): Ballot {
    const byClock = Math.min(this.#clock + this.#skew, CLOCK_COUNTER_MAX)
    this.counter = Math.max(this.counter + 1, byClock) + Math.ceil(leapMs * COUNTERS_PER_MS)
    return { counter: this.counter, proposer: this.proposer, step }
  }

  /** Notes a ballot of another proposer. */
  observe({ counter }: Pick<Ballot, 'counter'>): void {
    this.counter = Math.max(this.counter, counter)
    this.#skew = Math.max(this.#skew, counter - this.#clock)
  }
}
