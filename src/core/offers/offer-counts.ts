/** Counts what has become of the records of one pass, and says when to offer the rest again. */
import type { OfferResult } from './offer-sender.ts'

/** The longest pause between two passes: while records may exist only here, and while only their erasing waits. */
export const URGENT_PAUSE_BEATS = 16
const PAUSE_BEATS_MAX = 600

export class OfferCounts {
  safe = 0
  placed = 0
  unplaced = 0
  undecided = 0
  diverged = 0
  /** Records that cannot be read, and so get no receipt. */
  damaged = 0
  /** One reason why a receipt is missing. */
  why = ''

  static sum(all: readonly OfferCounts[]): OfferCounts {
    const sum = new OfferCounts()
    for (const counts of all) {
      for (const count of ['safe', 'placed', 'unplaced', 'undecided', 'diverged', 'damaged'] as const)
        sum[count] += counts[count]
      sum.why ||= counts.why
    }
    return sum
  }

  add({ fates, why }: OfferResult): void {
    for (const fate of fates) this[fate]++
    if (fates.some((fate) => fate !== 'safe')) this.why ||= why
  }

  /** The records that another pass may get receipts for. */
  get waiting(): number {
    return this.placed + this.unplaced
  }

  /** The records that no replica is known to have, and that could still reach one. */
  get missing(): number {
    return this.unplaced + this.undecided + this.damaged
  }

  /** The records that must not be erased. */
  get left(): number {
    return this.missing + this.placed + this.diverged
  }

  /** The pause before the next pass, in heartbeats. */
  pauseAfter(lastBeats: number): number {
    return Math.min(Math.max(1, 2 * lastBeats), this.unplaced > 0 ? URGENT_PAUSE_BEATS : PAUSE_BEATS_MAX)
  }
}
