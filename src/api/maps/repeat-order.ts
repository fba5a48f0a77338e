/**
 * Keeps the writes of one map in the order of their calls if they have to be made again (map-binding.ts).
 *
 * Writes learn at different times that their keyspace was dropped: a large `setMany` takes longer to fail than a `set` behind it. So
 * a write is made again only once all earlier ones have ended, or have been made again.
 */
import type { Prepared } from './handle-cache.ts'

/** A write that may have been sent to a dropped keyspace. */
export interface Trial {
  /** Whether it is made again if that is so. */
  mayRepeat(): boolean
}

export class RepeatOrder {
  /** In the order of the calls, each with the function that starts it once it waits for its turn. */
  readonly #trials = new Map<Trial, (() => void) | undefined>()
  #waiting = 0
  /** The keyspace of the last write that began. */
  #latest: Prepared | undefined

  began(trial: Trial, keyspace: Prepared): void {
    this.#trials.set(trial, undefined)
    this.#latest = keyspace
  }

  ended(trial: Trial): void {
    this.#trials.delete(trial)
    this.advance()
  }

  /** Whether a new write has to take a turn. */
  get holds(): boolean {
    return this.#waiting > 0 || (this.#trials.size > 0 && this.#latest?.isCurrent() === false)
  }

  /** Resolves when the write may be made. Without a trial, it is the last of all. */
  turnOf(trial: Trial = { mayRepeat: () => true }): Promise<void> {
    return new Promise((resolve) => {
      this.#trials.set(trial, resolve)
      this.#waiting++
      this.advance()
    })
  }

  advance(): void {
    if (this.#waiting === 0) return
    for (const [trial, start] of this.#trials) {
      if (start === undefined && trial.mayRepeat()) return
      this.#trials.delete(trial)
      if (start !== undefined) this.#waiting--
      start?.()
    }
  }
}
