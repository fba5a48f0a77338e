/**
 * The queue of candidates for one group, in the order in which this voter first heard from them.
 *
 * After a resignation they take turns, and a newcomer, such as the last holder of a lock, queues behind them. In Raft
 * the leader names its successor (Ongaro, 2014, section 3.10). The queue decides only pre-votes, so it delays a
 * candidate by a few turns at most, and safety does not depend on it.
 *
 * A handover is quick only if a majority has the same candidate first. The candidates of a burst reach each voter in another
 * order, so they are sorted by their ids. A far voter hears its own process long before the others, but as a rule hears all
 * of them before it votes. So a burst that begins while this voter's vote is free lasts until a candidate wins or resigns.
 */
import { BURST_GAP_MS, TURN_MS, TURN_MS_MAX, TURN_ROUND_TRIPS } from '../model/leases/timing.ts'
import type { Address } from '../protocol/step.ts'

/** A candidate that asked for a pre-vote. It is notified when the leader resigns. */
export interface Waiter {
  readonly from: Address
  /** The id of its latest request. */
  readonly id: number
  readonly proposer: number
}

/** How long a process takes to ask again once its candidate is told that it is first. */
interface Reaction {
  tookMs: number
  awaited: { readonly proposer: number; readonly sinceMs: number } | undefined
}

const WAITERS_MAX = 64

export class CandidateQueue {
  #waiters: (Waiter & { readonly burst: number })[] = []
  /** The start of the first waiter's turn. */
  #turnsFromMs = -Infinity
  /** Waiters that have not asked since then. */
  readonly #silent = new Set<number>()
  /** The number of the latest burst, and the time until which newcomers belong to it. */
  #burst = 0
  #burstEndsAtMs = -Infinity
  readonly #reactions = new Map<Address, Reaction>()

  /** A candidate asks. Returns how long it has to wait for its turn. */
  asked(waiter: Waiter, isVoteFree: boolean, nowMs: number): number {
    this.#silent.delete(waiter.proposer)
    const reaction = this.#reactions.get(waiter.from)
    if (reaction?.awaited?.proposer === waiter.proposer) {
      reaction.tookMs = nowMs - reaction.awaited.sinceMs
      reaction.awaited = undefined
    }
    return Math.max(0, this.#turnsFromMs + this.turnInMs(this.#place(waiter, isVoteFree, nowMs)) - nowMs)
  }

  /** Returns the rank of the waiter. */
  #place(waiter: Waiter, isVoteFree: boolean, nowMs: number): number {
    const waiters = this.#waiters
    const known = waiters.find(({ proposer }) => proposer === waiter.proposer)
    if (known !== undefined) return waiters.indexOf(Object.assign(known, waiter))
    if (nowMs > this.#burstEndsAtMs) this.#burst++
    this.#burstEndsAtMs = isVoteFree ? Infinity : nowMs + BURST_GAP_MS
    const rank = waiters.findLastIndex(({ burst, proposer }) => burst < this.#burst || proposer < waiter.proposer) + 1
    waiters.splice(rank, 0, { ...waiter, burst: this.#burst })
    if (waiters.length > WAITERS_MAX) waiters.pop()
    return rank
  }

  /** The time from a resignation to the turn of this rank. The first turn is long enough for a far process to use it. */
  turnInMs(rank: number): number {
    const [first] = this.#waiters
    if (rank === 0 || first === undefined) return 0
    const neededMs = TURN_ROUND_TRIPS * (this.#reactions.get(first.from)?.tookMs ?? 0)
    return Math.min(TURN_MS_MAX, Math.max(TURN_MS, neededMs)) + (rank - 1) * TURN_MS
  }

  /** A candidate has won. Waiters ahead of it that let their turns pass are dropped. */
  won(winner: number): void {
    const rank = this.#waiters.findIndex(({ proposer }) => proposer === winner)
    if (rank < 0) return
    this.#waiters = this.#waiters.filter(({ proposer }, at) => at > rank || (at < rank && !this.#silent.has(proposer)))
    this.#turnsFromMs = this.#burstEndsAtMs = -Infinity
  }

  /** The lease has ended early. Returns the waiters in the order of their turns. The loser of a vote keeps its place. */
  resigned(nowMs: number): readonly Waiter[] {
    this.#turnsFromMs = nowMs
    this.#burstEndsAtMs = -Infinity
    this.#silent.clear()
    for (const { proposer } of this.#waiters) this.#silent.add(proposer)
    const [first] = this.#waiters
    if (first !== undefined) {
      const { tookMs = 0 } = this.#reactions.get(first.from) ?? {}
      this.#reactions.set(first.from, { tookMs, awaited: { proposer: first.proposer, sinceMs: nowMs } })
    }
    return this.#waiters
  }

  /** A candidate no longer waits. */
  left(leaver: number): void {
    this.#waiters = this.#waiters.filter(({ proposer }) => proposer !== leaver)
  }

  /** The link from this process is gone. */
  forget(from: Address): void {
    this.#reactions.delete(from)
    if (this.#waiters.length > 0) this.#waiters = this.#waiters.filter((waiter) => waiter.from !== from)
  }
}
