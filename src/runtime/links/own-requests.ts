/**
 * The link from the coordinator to the replica in its process. Like a socket, it keeps the order of the requests.
 *
 * Most are served at once. But a burst of writes would hold the application's event loop for as long as the replica takes to
 * store all of them, so a turn serves only some batches. The caller begins another turn while requests wait.
 */
import { BATCH_KEYS_MAX } from '../../core/protocol/batch-message.ts'
import type { BatchRequest, ToReplica } from '../../core/protocol/message.ts'

export type OwnRequest = ToReplica | BatchRequest

/** A turn serves at least this share of the waiting writes, so the replica keeps up however long the application's turns are. */
const SHARE_MIN = 1 / 4

export class OwnRequests {
  readonly #queue: OwnRequest[] = []
  #writes = 0
  /** How many more writes this turn serves. A batch is not split. */
  #writesLeft = BATCH_KEYS_MAX

  get isEmpty(): boolean {
    return this.#queue.length === 0
  }

  /** Whether `next` has a request. */
  get isReady(): boolean {
    const first = this.#queue[0]
    return first !== undefined && (this.#writesLeft > 0 || writesIn(first) === 0)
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
    this.#writesLeft -= writes
    return request
  }

  endTurn(): void {
    this.#writesLeft = Math.max(BATCH_KEYS_MAX, SHARE_MIN * this.#writes)
  }

  /** This turn is the last, and serves all requests. */
  hurry(): void {
    this.#writesLeft = Infinity
  }

  clear(): void {
    this.#queue.length = this.#writes = 0
  }
}

function writesIn(request: OwnRequest): number {
  return request.kind === 'mint-many' || request.kind === 'write-many' ? request.entries.length : 0
}
