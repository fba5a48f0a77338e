/** A light, steady load that counts failed calls and stale reads while members change. */
import type { ReplicatedMap } from '../../../src/index.ts'
import { LatencyRecorder, type Latencies } from '../../../src/tools/bench/harness/latency-recorder.ts'

const WRITERS = 8
const PAUSE_MS = 5

/** Clients that write rising numbers and read them back. */
export class RisingLoad {
  calls = 0
  #times = new LatencyRecorder()
  readonly failures: string[] = []
  readonly #acknowledged = new Map<string, number>()
  readonly #maps: readonly ReplicatedMap<number>[]
  readonly #writers: readonly Promise<void>[]
  #isOver = false

  constructor(maps: readonly ReplicatedMap<number>[]) {
    this.#maps = maps
    this.#writers = maps.flatMap((map, at) =>
      Array.from({ length: WRITERS }, (_, key) => this.#write(map, at, `w${key}`)),
    )
  }

  async #write(map: ReplicatedMap<number>, at: number, key: string): Promise<void> {
    for (let value = 1; !this.#isOver; value++) {
      await this.#call(
        () => map.set(key, value),
        () => this.#acknowledged.set(`${at} ${key}`, value),
      )
      await this.#call(
        () => map.get(key),
        (found) => this.#check(at, key, found),
      )
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS))
    }
  }

  async #call<T>(make: () => Promise<T>, done: (result: T) => void): Promise<void> {
    const beganAtMs = performance.now()
    this.calls++
    try {
      done(await make())
    } catch (error) {
      this.failures.push(String(error))
    }
    this.#times.record((performance.now() - beganAtMs) * 1_000)
  }

  /** How long calls took since this was asked last. */
  takeTimes(): Latencies {
    const times = this.#times.summary()
    this.#times = new LatencyRecorder()
    return times
  }

  #check(at: number, key: string, found: number | undefined): void {
    const least = this.#acknowledged.get(`${at} ${key}`) ?? 0
    if ((found ?? 0) < least) this.failures.push(`${key} is ${found}, and ${least} was acknowledged`)
  }

  /** Ends, and reads everything once more. */
  async end(): Promise<void> {
    this.#isOver = true
    await Promise.all(this.#writers)
    for (const [at, map] of this.#maps.entries()) {
      for (let key = 0; key < WRITERS; key++) this.#check(at, `w${key}`, await map.get(`w${key}`))
    }
  }
}
