/**
 * One round of tombstone garbage collection: asks how long all replicas have held a set of tombstones.
 *
 * All answers have to arrive within the round. A member that holds nothing for a key could receive a hinted copy later,
 * so an older answer would prove nothing. Keys with missing answers are retried.
 */
import { append } from '../base/append.ts'
import { COLLECTED_MAX, type HeldKey } from '../protocol/tombstone-message.ts'

/** A tombstone that may be removed, and the members to ask. */
export interface CollectionCandidate extends HeldKey {
  /** The other replicas of the key, and the members that could store a hint for it. */
  readonly replicas: readonly number[]
  readonly others: readonly number[]
  /** The time for which this replica has held it. */
  readonly heldMs: number
}

/** The approximate size of the keys in one message. */
const SIZE_BYTES_MAX = 65_536
const ENTRY_BYTES = 18

export class CollectionRound {
  readonly id: number
  /** On the monotonic clock. Later answers are ignored. */
  readonly endsAtMs: number
  readonly #candidates: CollectionCandidate[] = []
  readonly #heldMs: number[] = []
  /** By peer that has not answered: the indexes of its candidates. */
  readonly #waiting = new Map<number, number[]>()
  #sizeBytes = 0

  constructor(id: number, endsAtMs: number) {
    this.id = id
    this.endsAtMs = endsAtMs
  }

  /** Whether the round has no room for another key. */
  get isFull(): boolean {
    return this.#candidates.length >= COLLECTED_MAX || this.#sizeBytes >= SIZE_BYTES_MAX
  }

  /** Whether all peers have answered. */
  get isOver(): boolean {
    return this.#waiting.size === 0
  }

  add(candidate: CollectionCandidate): void {
    const index = this.#candidates.length
    this.#candidates.push(candidate)
    this.#heldMs.push(candidate.heldMs)
    this.#sizeBytes += ENTRY_BYTES + candidate.key.length
    for (const peer of [...candidate.replicas, ...candidate.others]) append(this.#waiting, peer, index)
  }

  /** The request for each peer. */
  questions(): readonly { readonly peer: number; readonly entries: readonly HeldKey[] }[] {
    return [...this.#waiting].map(([peer, indexes]) => ({
      peer,
      entries: indexes.map((index) => entryFor(this.#candidates[index] as CollectionCandidate, peer)),
    }))
  }

  /** Handles an answer. Answers that were not requested, or have another number of keys, are ignored. */
  answered(peer: number, heldMs: readonly number[]): void {
    const indexes = this.#waiting.get(peer)
    if (indexes === undefined || indexes.length !== heldMs.length) return
    this.#waiting.delete(peer)
    indexes.forEach((index, i) => {
      this.#heldMs[index] = Math.min(this.#heldMs[index] as number, heldMs[i] as number)
    })
  }

  /**
   * For each key the shortest time that a member has held it; negative if a member holds something else or did not
   * answer.
   */
  results(): readonly { readonly candidate: CollectionCandidate; readonly heldMs: number }[] {
    const silent = new Set([...this.#waiting.values()].flat())
    return this.#candidates.map((candidate, index) => {
      return { candidate, heldMs: silent.has(index) ? -1 : (this.#heldMs[index] as number) }
    })
  }
}

function entryFor({ keyspace, key, digest, others }: CollectionCandidate, peer: number): HeldKey {
  return { keyspace, key, digest: others.includes(peer) ? 0 : digest }
}
