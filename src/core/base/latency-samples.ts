/**
 * The latest round-trip times to each replica, split into the four legs on which staleness depends: W, A, R and S in
 * Probabilistically Bounded Staleness (PBS).
 *
 * A coordinator measures round trips with its own clock. To know when the replica received the request, it would need
 * synchronised clocks, as the authors of PBS had in Cassandra. Without them, the leg of the answer is estimated as half
 * of the network's round trip (the median of the latest pings, or else of reads), and at most half of the measured one.
 * The rest, which includes queues and disks, counts as the leg of the request. So W and R have the long tails, as in
 * the published fits, and the sum of two legs is what was measured.
 *
 * If the legs are known, they can be added separately.
 */
import { invalid } from './errors.ts'

/** The time of a round trip, or the separate times of its request and its answer, in milliseconds. */
export type Sample = { readonly roundTripMs: number } | { readonly requestMs: number; readonly answerMs: number }

/**
 * The one-way delays to and from one replica, in milliseconds. `w[i]` is the request of a write and `a[i]` its
 * acknowledgement. `r[i]` is the request of a read and `s[i]` its response.
 */
export interface LegSamples {
  readonly w: Float64Array
  readonly a: Float64Array
  readonly r: Float64Array
  readonly s: Float64Array
}

const CAPACITY = 1024
/** The round trip of the network changes slowly, so few samples are enough for its median. */
const PINGS = 64
/** The initial capacity of each list. */
const FIRST = 16

/**
 * The most recent latencies of reads and writes for each replica. `store.latencies()` returns this object, and `latenciesFrom` of
 * `quorate/predict` takes it.
 */
export class LatencySamples {
  readonly #replicas: number
  readonly #capacity: number
  /** By replica, created with its first sample. */
  readonly #writes: (Ring | undefined)[] = []
  readonly #reads: (Ring | undefined)[] = []
  readonly #pings: (Ring | undefined)[] = []

  /** @param options.capacity how many writes and how many reads of each replica are kept: 1024 by default. */
  constructor({ replicas, capacity = CAPACITY }: { readonly replicas: number; readonly capacity?: number }) {
    for (const [name, value] of Object.entries({ replicas, capacity })) {
      if (!Number.isInteger(value) || value < 1 || value > 2 ** 20) {
        throw invalid(`${name} is ${String(value)}: use a whole number from 1 to ${2 ** 20}`)
      }
    }
    this.#replicas = replicas
    this.#capacity = capacity
  }

  #ringOf(rings: (Ring | undefined)[], replica: number, capacity: number): Ring | undefined {
    const isReplica = Number.isInteger(replica) && replica >= 0 && replica < this.#replicas
    return isReplica ? (rings[replica] ??= new Ring(capacity)) : undefined
  }

  /** A replica, given by its index, acknowledged a write. Invalid times are ignored. */
  wrote(replica: number, sample: Sample): void {
    this.#ringOf(this.#writes, replica, this.#capacity)?.add(sample)
  }

  /** A replica answered a read. */
  read(replica: number, sample: Sample): void {
    this.#ringOf(this.#reads, replica, this.#capacity)?.add(sample)
  }

  /** A replica answered a ping, which does not wait for a disk or a queue. */
  pinged(replica: number, sample: Sample): void {
    this.#ringOf(this.#pings, replica, PINGS)?.add(sample)
  }

  /** The number of stored writes and reads of a replica. */
  count(replica: number): { readonly writes: number; readonly reads: number } {
    return { writes: this.#writes[replica]?.count ?? 0, reads: this.#reads[replica]?.count ?? 0 }
  }

  /**
   * The one-way delays of requests to a replica and of its answers. `undefined` until both a write and a read have been
   * recorded.
   */
  legs(replica: number): LegSamples | undefined {
    const [writes, reads, pings] = [this.#writes[replica], this.#reads[replica], this.#pings[replica]]
    if (writes === undefined || reads === undefined) return undefined
    if (writes.count === 0 || reads.count === 0) return undefined
    const networkMs = (pings !== undefined && pings.count > 0 ? pings : reads).medianMs()
    const [w, a] = writes.split(networkMs / 2)
    const [r, s] = reads.split(networkMs / 2)
    return { w, a, r, s }
  }
}

/** A ring buffer of samples of one kind. */
class Ring {
  readonly #capacity: number
  /** Both grow up to the capacity, since many processes measure little. */
  #requestMs: Float64Array
  /** NaN if only the round trip is known, which is then in `#requestMs`. */
  #answerMs: Float64Array
  #added = 0

  constructor(capacity: number) {
    this.#capacity = capacity
    this.#requestMs = new Float64Array(Math.min(capacity, FIRST))
    this.#answerMs = new Float64Array(this.#requestMs.length)
  }

  get count(): number {
    return Math.min(this.#added, this.#requestMs.length)
  }

  add(sample: Sample): void {
    const known = 'answerMs' in sample
    const first = known ? sample.requestMs : sample.roundTripMs
    const second = known ? sample.answerMs : 0
    if (!(first >= 0 && second >= 0 && first + second < Infinity)) return
    if (this.#added === this.#requestMs.length && this.#added < this.#capacity) this.#grow()
    const at = this.#added++ % this.#requestMs.length
    this.#requestMs[at] = first
    this.#answerMs[at] = known ? second : NaN
  }

  #grow(): void {
    const size = Math.min(this.#capacity, 4 * this.#requestMs.length)
    const [request, answer] = [new Float64Array(size), new Float64Array(size)]
    request.set(this.#requestMs)
    answer.set(this.#answerMs)
    this.#requestMs = request
    this.#answerMs = answer
  }

  medianMs(): number {
    const whole = this.#requestMs.slice(0, this.count)
    for (let at = 0; at < whole.length; at++) {
      const answerMs = this.#answerMs[at] as number
      if (!Number.isNaN(answerMs)) whole[at] = (whole[at] as number) + answerMs
    }
    return whole.toSorted()[whole.length >>> 1] as number
  }

  split(usualAnswerMs: number): [requestMs: Float64Array, answerMs: Float64Array] {
    const request = this.#requestMs.slice(0, this.count)
    const answer = this.#answerMs.slice(0, this.count)
    for (let at = 0; at < request.length; at++) {
      if (!Number.isNaN(answer[at])) continue
      const roundTripMs = request[at] as number
      answer[at] = Math.min(usualAnswerMs, roundTripMs / 2)
      request[at] = roundTripMs - (answer[at] as number)
    }
    return [request, answer]
  }
}
