/**
 * The state of a map between calls: the contexts of its writes, and the calls that wait for each key.
 */
import type { CausalContext } from '../../core/model/records/causal-context.ts'
import type { WriteOrder } from '../calls/write-order.ts'
import type { FoldedWrites } from './folded-writes.ts'
import type { WriteContexts } from './write-contexts.ts'

/** Contexts belong to a keyspace and not to its name, which another keyspace can take after a drop. */
type Stored = { readonly storageId: number }

export class MapMemory {
  readonly #contexts: WriteContexts
  /** The first handle makes both. */
  writes: FoldedWrites | undefined
  putOrder: WriteOrder | undefined
  /** The number of sets and deletes in the queue of each key. */
  readonly #queuedWrites = new Map<string, number>()

  constructor(contexts: WriteContexts) {
    this.#contexts = contexts
  }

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

  seen({ storageId }: Stored, key: string): CausalContext | undefined {
    return this.#contexts.get(storageId, key)
  }

  /** Records the context of a finished write. */
  see({ storageId }: Stored, key: string, context: CausalContext): void {
    this.#contexts.set(storageId, key, context)
  }

  /**
   * As `see`, for one key of many that a quorum has. A full cache takes no further one: a large import would push out
   * the keys in use, and leave an entry for each of its own to the garbage collector.
   */
  seeIfRoom(keyspace: Stored, key: string, context: CausalContext): void {
    if (this.#contexts.hasRoom || this.seen(keyspace, key) !== undefined) this.see(keyspace, key, context)
  }
}
