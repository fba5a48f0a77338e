/**
 * Plain calls in flight, by ids that follow each other: a ring in which each call has the place of its id.
 */

/** So many calls can begin while one of them waits. A power of two, so that the lowest bits of an id are its place. */
const PLACES = 16_384
/** Ids begin anew after so many calls, long after the last answer to the first ones. */
const IDS = 2 ** 49

/** Calls of one turn share the object. */
export interface PlainTimes {
  readonly startedAtMs: number
  /** When answers are overdue. */
  readonly dueAtMs: number
  readonly deadlineMs: number
}

interface Placed {
  readonly id: number
  /** What has taken over the call, which then only keeps its place. */
  readonly operation: unknown
}

export class PlainPlaces<Call extends Placed> {
  /** Calls that no operation has taken over. */
  size = 0
  readonly #firstId: number
  readonly #calls: (Call | undefined)[] = []
  #nextId: number
  /** No call in flight has a lower one. */
  #oldestId: number

  /** @param firstId a multiple of the number of places. */
  constructor(firstId: number) {
    this.#firstId = firstId
    this.#nextId = this.#oldestId = firstId
  }

  get nextId(): number {
    return this.#nextId
  }

  get hasRoom(): boolean {
    return this.#calls[placeOf(this.#nextId)] === undefined
  }

  /** Adds the call that has the next id. */
  add(call: Call): void {
    this.#calls[placeOf(this.#nextId)] = call
    this.#nextId = this.#after(this.#nextId)
    this.size++
  }

  find(id: number): Call | undefined {
    const call = this.#calls[placeOf(id)]
    return call?.id === id ? call : undefined
  }

  free(id: number): void {
    const place = placeOf(id)
    if (this.#calls[place]?.id === id) this.#calls[place] = undefined
  }

  /** Calls that no operation has taken over, in the order in which they began. They can end during the iteration. */
  waiting(): Call[] {
    const calls: Call[] = []
    for (let id = this.#oldestId; id !== this.#nextId && calls.length < this.size; id = this.#after(id)) {
      const call = this.#calls[placeOf(id)]
      if (call !== undefined && call.operation === undefined) calls.push(call)
    }
    this.#oldestId = calls[0]?.id ?? this.#nextId
    return calls
  }

  #after(id: number): number {
    return id + 1 === this.#firstId + IDS ? this.#firstId : id + 1
  }
}

function placeOf(id: number): number {
  return id & (PLACES - 1)
}
