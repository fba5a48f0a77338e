/**
 * Creates a proposer's ballots.
 *
 * The counter never decreases. `observe` takes the maximum, because preemptions can arrive out of order: a counter that
 * was set to the latest one could go back, and the proposer would use one ballot for two values.
 */
import type { Ballot } from '../../base/ballot.ts'

export class BallotSource {
  /** Drawn at random when the process starts, so no ballot of an earlier run is used again. */
  readonly proposer: number
  protected counter = 0

  constructor(proposer: number) {
    this.proposer = proposer
  }

  /**
   * A new ballot, higher than all that were created or observed. `leap` skips that many counters: without it, a
   * competing proposer could pass the new ballot again while this proposer was backing off.
   */
  next(leap = 0): Ballot {
    this.counter += 1 + leap
    return { counter: this.counter, proposer: this.proposer, step: 0 }
  }

  /** Another proposer has used this ballot. */
  observe({ counter }: Pick<Ballot, 'counter'>): void {
    this.counter = Math.max(this.counter, counter)
  }
}
