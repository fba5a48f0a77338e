/**
 * Measures the response times of reads and writes for each replica, as input for predictions (`LatencySamples`).
 *
 * Calls end when they have a quorum, but staleness depends on the slow answers that come later. So a sampled call is
 * observed until all replicas that it asked have answered, or until a timeout. Only a few calls are sampled, which
 * keeps the cost low.
 */
import { LatencySamples } from '../base/latency-samples.ts'
import { MEMBERS_MAX } from '../model/membership/member-set.ts'
import type { PositionSet } from '../model/quorum/quorum.ts'

/** The number of calls observed at a time. A prime, so that ids with any step use all slots. */
const SLOTS = 61
/** One call in this many is sampled, after the first ones. */
const STRIDE = 16
const ALL_AT_FIRST = 256
/** An observed call is given up after this time. */
const OBSERVE_MS_MAX = 5_000

/** A call that has just sent its first requests. */
export interface Asking {
  readonly id: number
  readonly list: { readonly replicas: readonly number[] }
  /** Positions in the list. */
  readonly asked: PositionSet
}

export class RoundTrips {
  readonly samples: LatencySamples
  readonly #ids = new Float64Array(SLOTS)
  readonly #beganAtMs = new Float64Array(SLOTS).fill(-Infinity)
  readonly #waiting = new Int32Array(SLOTS)
  readonly #lists: (readonly number[])[] = Array.from({ length: SLOTS }, () => [])
  #calls = 0

  constructor() {
    // Members can be added.
    this.samples = new LatencySamples({ replicas: MEMBERS_MAX })
  }

  /** A put, a get or a batch has sent its first requests. */
  began({ id, list, asked }: Asking, nowMs: number): void {
    if (++this.#calls > ALL_AT_FIRST && this.#calls % STRIDE !== 0) return
    const slot = slotOf(id)
    const isFree = this.#waiting[slot] === 0 || nowMs - (this.#beganAtMs[slot] as number) > OBSERVE_MS_MAX
    if (!isFree) return
    this.#ids[slot] = id
    this.#beganAtMs[slot] = nowMs
    this.#waiting[slot] = asked
    this.#lists[slot] = list.replicas
  }

  /** An answer arrived, possibly after the end of its call. */
  answered(answer: { readonly kind: string; readonly id: number }, from: number, nowMs: number): void {
    const slot = slotOf(answer.id)
    if (this.#ids[slot] !== answer.id) return
    const { kind } = answer
    const isRead = kind === 'read-answer' || kind === 'read-answers'
    if (!isRead && kind !== 'written' && kind !== 'assigned') return
    const bit = 1 << (this.#lists[slot] as readonly number[]).indexOf(from)
    if (((this.#waiting[slot] as number) & bit) === 0) return
    this.#waiting[slot] = (this.#waiting[slot] as number) & ~bit
    const sample = { roundTripMs: nowMs - (this.#beganAtMs[slot] as number) }
    if (isRead) this.samples.read(from, sample)
    else this.samples.wrote(from, sample)
  }

  ponged(replica: number, roundTripMs: number): void {
    this.samples.pinged(replica, { roundTripMs })
  }
}

/** Uses the lowest 32 bits, since a modulo of larger numbers is much slower. */
function slotOf(id: number): number {
  return (id >>> 0) % SLOTS
}
