/**
 * How many keys a watcher reads before its application has taken them.
 *
 * Many reads share their round trips. But they take memory and room among the calls in flight, and a slow application would get
 * values that have long been replaced.
 */
import { performance } from '../../runtime/system/timers.ts'
import { AnswerSizes } from '../calls/many.ts'

const READS_MIN = 16
const READS_MAX = 512
/** Beyond `READS_MIN` each, all watchers of a process have this share of the calls that may be in flight. */
const IN_FLIGHT_SHARE = 1 / 4
/** Values that have waited so long for the application are read again. */
const WAIT_MS_MAX = 100

/** By the gate of a process: the reads of its watchers that are under way. */
const underWay = new WeakMap<object, number>()

export interface AheadReads<T> {
  readonly read: (key: string) => Promise<T>
  readonly sizeOf: (found: T) => number
}

export class ReadAhead<T> {
  readonly #gate: object
  readonly #room: number
  readonly #reads: AheadReads<T>
  readonly #sizes = new AnswerSizes()
  /** As many as the application takes in time. */
  #taken = READS_MAX

  constructor({ gate, inFlightMax }: { readonly gate: object; readonly inFlightMax: number }, reads: AheadReads<T>) {
    this.#gate = gate
    this.#room = IN_FLIGHT_SHARE * inFlightMax
    this.#reads = reads
  }

  /** The keys with their results, in order. */
  async *of(keys: readonly string[]): AsyncGenerator<readonly [key: string, found: T]> {
    for (let at = 0; at < keys.length;) {
      const most = Math.min(this.#taken, this.#sizes.atOnce, this.#room - (underWay.get(this.#gate) ?? 0))
      const reads = keys.slice(at, at + Math.max(READS_MIN, Math.floor(most))).map((key) => this.#begin(key))
      let [taken, waitedMs] = [0, 0]
      for (const read of reads) {
        if (waitedMs > WAIT_MS_MAX && reads.length > READS_MIN) break
        const found = await read
        const givenAtMs = performance.now()
        yield [keys[at + taken++] as string, found]
        waitedMs += performance.now() - givenAtMs
      }
      at += taken
      this.#taken = waitedMs > WAIT_MS_MAX ? taken : Math.min(READS_MAX, 2 * this.#taken)
    }
  }

  #begin(key: string): Promise<T> {
    const count = (more: number): void => void underWay.set(this.#gate, (underWay.get(this.#gate) ?? 0) + more)
    count(1)
    const read = this.#reads.read(key)
    // The first error ends the watcher, and the other reads are never awaited.
    const measure = (found: T): void => {
      count(-1)
      this.#sizes.add(this.#reads.sizeOf(found))
    }
    read.then(measure, () => count(-1))
    return read
  }
}
