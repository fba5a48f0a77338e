/**
 * The candidates that wait for one group, in the order in which this voter first heard of them.
 *
 * After a resignation they have their turns one after the other, and a newcomer, such as the last holder of a lock, comes
 * behind them. In Raft the leader names its successor (Ongaro, 2014, section 3.10). The line decides only pre-votes, so it
 * delays a candidate by some turns at most, and safety does not rest on it.
 */
import { TURN_MS } from '../model/leases/timing.ts'
import type { Address } from '../protocol/step.ts'

/** A candidate that asked for a pre-vote. It is told when the leader resigns. */
export interface Waiter {
  readonly from: Address
  /** Of its latest request. */
  readonly id: number
  readonly proposer: number
}

const WAITERS_MAX = 64

export class WaitingLine {
  #waiters: Waiter[] = []
  /** When the turn of the first one began. */
  #turnsFromMs = -Infinity
  /** Those that have not asked since then. */
  readonly #silent = new Set<number>()

  /** A candidate asks. Returns how long it has to wait for its turn. */
  asked(waiter: Waiter, nowMs: number): number {
    this.#silent.delete(waiter.proposer)
    const known = this.#waiters.findIndex(({ proposer }) => proposer === waiter.proposer)
    const place = known < 0 ? this.#waiters.length : known
    if (place < WAITERS_MAX) this.#waiters[place] = waiter
    return Math.max(0, this.#turnsFromMs + place * TURN_MS - nowMs)
  }

  /** A candidate has won. Those before it that let their turns pass without a word have given up. */
  won(winner: number): void {
    const place = this.#waiters.findIndex(({ proposer }) => proposer === winner)
    if (place < 0) return
    this.#waiters = this.#waiters.filter(
      ({ proposer }, at) => at > place || (at < place && !this.#silent.has(proposer)),
    )
    this.#turnsFromMs = -Infinity
  }

  /** The lease has ended early. Returns the waiters in the order of their turns. */
  resigned(resigner: number, nowMs: number): readonly Waiter[] {
    this.#waiters = this.#waiters.filter(({ proposer }) => proposer !== resigner)
    this.#turnsFromMs = nowMs
    this.#silent.clear()
    for (const { proposer } of this.#waiters) this.#silent.add(proposer)
    return this.#waiters
  }

  /** The link from this process is gone. */
  forget(from: Address): void {
    if (this.#waiters.length > 0) this.#waiters = this.#waiters.filter((waiter) => waiter.from !== from)
  }
}
