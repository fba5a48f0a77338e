/**
 * Asks for the memory that the next requests of a frame need, before they are carried out.
 *
 * A record and its leaf in the hash tree lie anywhere in memory, and with many keys a processor waits for them longer than
 * it works. It waits for many places at a time, but only if it is asked for them one close after the other. So the keys of
 * some requests are hashed first, and a value is read from each place that they will need.
 */
import type { FrameRequest } from './frame-request.ts'

/** So many requests at a time: what they need still fits the nearest memory. */
const AHEAD = 32

export class Prefetch {
  /** Two hashes for the key of each request. */
  readonly places: Int32Array = new Int32Array(2 * AHEAD)
  /** What was read from there. It means nothing, but a compiler may leave out loads whose results go nowhere. */
  read = 0
  readonly #starts = new Int32Array(AHEAD)
  /** Of all these requests. */
  #keyspace = -1
  #count = 0
  #next = 0

  get count(): number {
    return this.#count
  }

  /** Passes over requests before this one, which went the general way. Returns whether any are left. */
  goTo(start: number): boolean {
    while (this.#next < this.#count && (this.#starts[this.#next] as number) < start) this.#next++
    return this.#next < this.#count
  }

  clear(): void {
    this.#count = this.#next = 0
  }

  /** Adds the request that begins at `start`. Returns false if there is no room, or if its key is not ASCII. */
  add(start: number, request: FrameRequest): boolean {
    const number = this.#count
    if (number === AHEAD || !request.hashKey()) return false
    this.places[2 * number] = request.hash
    this.places[2 * number + 1] = request.seededHash
    this.#starts[number] = start
    this.#keyspace = request.keyspace
    this.#count++
    return true
  }

  /** Gives the request that begins at `start` the hashes of its key. Returns false if they are not known. */
  takeHashes(start: number, request: FrameRequest): boolean {
    const number = this.#next
    if (number === this.#count || this.#starts[number] !== start || request.keyspace !== this.#keyspace) return false
    this.#next++
    request.hash = this.places[2 * number] as number
    request.seededHash = this.places[2 * number + 1] as number
    return true
  }
}
