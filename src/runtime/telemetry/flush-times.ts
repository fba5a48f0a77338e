/** The durations of a disk's flushes: a histogram of all since the start, and the latest ones by themselves. */
import { Histogram } from './call-times.ts'
import { performance } from '../system/timers.ts'

const RECENT_MAX = 256
const RECENT_MS = 60_000

export class FlushTimes {
  readonly all: Histogram = new Histogram()
  readonly #tookMs = new Float64Array(RECENT_MAX)
  readonly #endedAtMs = new Float64Array(RECENT_MAX).fill(-Infinity)
  #next = 0
  #beganAtMs: number | undefined

  /** One flush runs at a time. */
  began(): void {
    this.#beganAtMs = performance.now()
  }

  ended(): void {
    const nowMs = performance.now()
    const tookMs = nowMs - (this.#beganAtMs ?? nowMs)
    this.#beganAtMs = undefined
    this.all.add(tookMs)
    this.#tookMs[this.#next] = tookMs
    this.#endedAtMs[this.#next] = nowMs
    this.#next = (this.#next + 1) % RECENT_MAX
  }

  /** How long the flush that is under way has taken so far; 0 if there is none. */
  get runningMs(): number {
    return this.#beganAtMs === undefined ? 0 : performance.now() - this.#beganAtMs
  }

  /** A quantile of the latest flushes that have ended within a minute; `undefined` if there are none. */
  recentMs(share: number): number | undefined {
    const sinceMs = performance.now() - RECENT_MS
    const recent = this.#tookMs.filter((_, at) => (this.#endedAtMs[at] as number) >= sinceMs).toSorted()
    return recent[Math.ceil(share * recent.length) - 1]
  }
}
