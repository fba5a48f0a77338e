/**
 * The link from the coordinator to the replica in its process. Like a socket, it keeps the order of the requests.
 *
 * Most are served at once. But a burst of writes would hold the application's event loop for as long as the replica takes to
 * store all of them, so a turn serves only some batches. The caller begins another turn while requests wait.
 */
import type { BatchRequest, ToReplica } from '../../core/protocol/message.ts'

export type OwnRequest = ToReplica | BatchRequest

/** A turn begins no further batch after so many writes, or so long after its first one. Shorter turns cost frames and flushes. */
const TURN_WRITES = 512
const TURN_MS = 8
/** A turn serves at least this share of the waiting writes, so the replica keeps up however long the application's turns are. */
const SHARE_MIN = 1 / 4

export class OwnRequests {
  readonly #queue: OwnRequest[] = []
  #writes = 0
  readonly #clockMs: () => number
  /** The writes that this turn has served, and those that it serves in any case. */
  #served = 0
  #servedMin = 0
  #endsAtMs = 0

  constructor(clockMs: () => number) {
    this.#clockMs = clockMs
  }

  get isEmpty(): boolean {
    return this.#queue.length === 0
  }

  /** Whether `next` has a request. */
  get isReady(): boolean {
    const first = this.#queue[0]
    if (first === undefined) return false
    if (this.#served <= this.#servedMin || writesIn(first) === 0) return true
    return this.#served < TURN_WRITES && this.#clockMs() < this.#endsAtMs
  }

  add(request: OwnRequest): void {
    this.#queue.push(request)
    this.#writes += writesIn(request)
  }

  /** The oldest request, unless it has to wait for the next turn. */
  next(): OwnRequest | undefined {
    if (!this.isReady) return undefined
    const request = this.#queue.shift() as OwnRequest
    const writes = writesIn(request)
    this.#writes -= writes
    if (this.#served === 0 && writes > 0) this.#endsAtMs = this.#clockMs() + TURN_MS
    this.#served += writes
    return request
  }

  endTurn(): void {
    this.#served = 0
    this.#servedMin = SHARE_MIN * this.#writes
  }

  /** This turn is the last, and serves all requests. */
  hurry(): void {
    this.#servedMin = Infinity
  }

  clear(): void {
    this.#queue.length = this.#writes = 0
  }
}

function writesIn(request: OwnRequest): number {
  return request.kind === 'assign-many' || request.kind === 'write-many' ? request.entries.length : 0
}
