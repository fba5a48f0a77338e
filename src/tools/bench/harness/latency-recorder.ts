/**
 * Latencies as they come in, in constant memory: the HdrHistogram of Node.js, with three significant digits.
 */
import { createHistogram } from 'node:perf_hooks'

/** The summary that the report shows. */
export interface Latencies {
  readonly samples: number
  readonly p50Us: number
  readonly p99Us: number
  readonly maxUs: number
}

export class LatencyRecorder {
  /** It counts nanoseconds plus one, since it takes no zero. */
  readonly #histogram = createHistogram()
  #samples = 0
  #maxUs = 0

  get samples(): number {
    return this.#samples
  }

  /** Adds one sample. Negative ones, which a clock may give, count as 0. */
  record(us: number): void {
    this.#histogram.record(1 + Math.max(0, Math.round(us * 1000)))
    this.#samples++
    if (us > this.#maxUs) this.#maxUs = us
  }

  /** The value below or at which this share of the samples lies, in microseconds; `NaN` without samples. */
  quantileUs(share: number): number {
    if (this.#samples === 0) return NaN
    const rank = Math.max(1, Math.ceil(share * this.#samples))
    return (this.#histogram.percentile(100 * (rank / this.#samples)) - 1) / 1000
  }

  /** Adds another recorder's samples to these. */
  add(other: LatencyRecorder): void {
    this.#histogram.add(other.#histogram)
    this.#samples += other.#samples
    this.#maxUs = Math.max(this.#maxUs, other.#maxUs)
  }

  summary(): Latencies {
    const { samples } = this
    return { samples, p50Us: this.quantileUs(0.5), p99Us: this.quantileUs(0.99), maxUs: this.#maxUs }
  }
}
