/**
 * The queue of candidates for one group, in the order in which this voter first heard from them.
 *
 * After a resignation they take turns, and a newcomer, such as the last holder of a lock, queues behind them. In Raft
 * the leader names its successor (Ongaro, 2014, section 3.10). The queue decides only pre-votes, so it delays a
 * candidate by a few turns at most, and safety does not depend on it.
 */
import { TURN_MS } from '../model/leases/timing.ts'
import type { Address } from '../protocol/step.ts'

/** A candidate that asked for a pre-vote. It is notified when the leader resigns. */
export interface Waiter {
  readonly from: Address
  /** The id of its latest request. */
  readonly id: number
  readonly proposer: number
}

const WAITERS_MAX = 64

export class CandidateQueue {
  #waiters: Waiter[] = []
  /** The start of the first waiter's turn. */
  #turnsFromMs = -Infinity
  /** Waiters that have not asked since then. */
  readonly #silent = new Set<number>()

  /** A candidate asks. Returns how long it has to wait for its turn. */
  asked(waiter: Waiter, nowMs: number): number {
    this.#silent.delete(waiter.proposer)
    const known = this.#waiters.findIndex(({ proposer }) => proposer === waiter.proposer)
    const rank = known < 0 ? this.#waiters.length : known
    if (rank < WAITERS_MAX) this.#waiters[rank] = waiter
    return Math.max(0, this.#turnsFromMs + rank * TURN_MS - nowMs)
  }

  /** A candidate has won. Waiters ahead of it that let their turns pass are dropped. */
  won(winner: number): void {
    const rank = this.#waiters.findIndex(({ proposer }) => proposer === winner)
    if (rank < 0) return
    this.#waiters = this.#waiters.filter(({ proposer }, at) => at > rank || (at < rank && !this.#silent.has(proposer)))
    this.#turnsFromMs = -Infinity
  }

  /** The lease has ended early. Returns the waiters in the order of their turns. */
  resigned(resigner: number, nowMs: number): readonly Waiter[] {
    this.left(resigner)
    this.#turnsFromMs = nowMs
    this.#silent.clear()
    for (const { proposer } of this.#waiters) this.#silent.add(proposer)
    return this.#waiters
  }

  /** A candidate no longer waits. */
  left(leaver: number): void {
    this.#waiters = this.#waiters.filter(({ proposer }) => proposer !== leaver)
  }

  /** The link from this process is gone. */
  forget(from: Address): void {
    if (this.#waiters.length > 0) this.#waiters = this.#waiters.filter((waiter) => waiter.from !== from)
  }
}
