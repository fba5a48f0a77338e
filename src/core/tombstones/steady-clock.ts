/**
 * The *steady clock* is the wall clock, except that a jump ahead counts only after it has lasted. Between two such jumps it runs no
 * faster than the monotonic clock, so a span on it has really passed.
 */
import type { Now } from '../protocol/step.ts'

export interface SteadyClockLimits {
  /** A wall clock that has gained no more than this has not jumped, and the steady clock stays behind it. */
  readonly gainMsMax: number
  /** How long a jump has to last. */
  readonly jumpLastsMs: number
}

export class SteadyClock {
  readonly #limits: SteadyClockLimits
  #monoMs = -Infinity
  /** The steady clock minus the monotonic one. */
  #offsetMs = Infinity
  /** Since when the wall clock has been ahead of the steady one, and its least offset since. */
  #ahead: { readonly sinceMs: number; offsetMs: number } | undefined

  constructor(limits: SteadyClockLimits) {
    this.#limits = limits
  }

  /** Its time at the last observation, in Unix milliseconds. */
  get ms(): number {
    return this.#monoMs + this.#offsetMs
  }

  /** Returns true if the steady clock has now followed a jump. */
  observe({ monoMs, wallMs }: Now): boolean {
    const offsetMs = wallMs - monoMs
    this.#monoMs = monoMs
    if (offsetMs <= this.#offsetMs + this.#limits.gainMsMax) {
      this.#offsetMs = Math.min(this.#offsetMs, offsetMs)
      this.#ahead = undefined
      return false
    }
    const ahead = (this.#ahead ??= { sinceMs: monoMs, offsetMs })
    ahead.offsetMs = Math.min(ahead.offsetMs, offsetMs)
    if (monoMs - ahead.sinceMs < this.#limits.jumpLastsMs) return false
    this.#offsetMs = ahead.offsetMs
    this.#ahead = undefined
    return true
  }
}
