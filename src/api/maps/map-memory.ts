/**
 * The state of a map between calls: the contexts of its writes, and the calls that wait for each key.
 */
import { LRUCache } from 'lru-cache'
import type { CausalContext } from '../../core/model/records/causal-context.ts'
import type { WriteOrder } from '../calls/write-order.ts'
import type { FoldedWrites } from './folded-writes.ts'

const CONTEXTS_MAX = 10_000
const CONTEXT_BYTES_MAX = 4 * 1024 * 1024
const FULL_BYTES = 0.99 * CONTEXT_BYTES_MAX
/** An entry of the cache and the two arrays of a context. */
const OVERHEAD_BYTES = 200

export class MapMemory {
  /**
   * The context of the last write of each key. The next write replaces that one, whichever replica assigns its dot. Without an
   * entry the replicas report what they hold, and a second write may follow.
   */
  readonly #seen = new LRUCache<string, CausalContext>({
    max: CONTEXTS_MAX,
    maxSize: CONTEXT_BYTES_MAX,
    sizeCalculation: ({ vector, cloud }, key) => OVERHEAD_BYTES + 2 * key.length + 8 * (vector.length + cloud.length),
  })
  /** These two are made by the first handle. */
  order: WriteOrder | undefined
  writes: FoldedWrites | undefined
  /** The number of sets and deletes in the queue of each key. */
  readonly #queuedWrites = new Map<string, number>()

  hasQueuedWrite(key: string): boolean {
    return this.#queuedWrites.size > 0 && this.#queuedWrites.has(key)
  }

  /** Records a write that has entered the queue of its key, until it ends. */
  queued<T>(key: string, write: Promise<T>): Promise<T> {
    this.#queuedWrites.set(key, (this.#queuedWrites.get(key) ?? 0) + 1)
    return write.finally(() => {
      const left = (this.#queuedWrites.get(key) as number) - 1
      if (left === 0) this.#queuedWrites.delete(key)
      else this.#queuedWrites.set(key, left)
    })
  }

  seen(key: string): CausalContext | undefined {
    return this.#seen.get(key)
  }

  /** Records the context of a finished write. */
  see(key: string, context: CausalContext): void {
    this.#seen.set(key, context)
  }

  /**
   * As `see`, for one key of many that a quorum has. A full cache takes no further one: a large import would push out the keys in
   * use, and leave an entry for each of its own to the garbage collector.
   */
  seeIfRoom(key: string, context: CausalContext): void {
    const hasRoom = this.#seen.size < CONTEXTS_MAX && this.#seen.calculatedSize < FULL_BYTES
    if (hasRoom || this.#seen.has(key)) this.see(key, context)
  }
}
