/**
 * What a map remembers between calls: the contexts that it has seen, and whose turn it is to update a key.
 */
import { LRUCache } from 'lru-cache'
import type { CausalContext } from '../../core/model/records/causal-context.ts'

const CONTEXTS_MAX = 10_000
const CONTEXT_BYTES_MAX = 4 * 1024 * 1024
/** An entry of the cache and the two arrays of a context. */
const OVERHEAD_BYTES = 200

export class MapMemory {
  /**
   * What writes have shown of each key. A later write that says so replaces it wherever its dot is assigned; where it was
   * forgotten, the answers tell, and a second write follows.
   */
  readonly #seen = new LRUCache<string, CausalContext>({
    max: CONTEXTS_MAX,
    maxSize: CONTEXT_BYTES_MAX,
    sizeCalculation: ({ vector, cloud }, key) => OVERHEAD_BYTES + 2 * key.length + 8 * (vector.length + cloud.length),
  })
  /** The last update of each key that is under way. */
  readonly #turns = new Map<string, Promise<void>>()

  seen(key: string): CausalContext | undefined {
    return this.#seen.get(key)
  }

  /** A write ended: what it had seen, and itself. */
  see(key: string, context: CausalContext): void {
    this.#seen.set(key, context)
  }

  /**
   * Waits for the updates of this key that began earlier here: they would only outrun each other. `wait` may give up
   * waiting by throwing. Gives the function that ends the turn.
   */
  async turn(key: string, wait: (before: Promise<void>) => Promise<void>): Promise<() => void> {
    const before = this.#turns.get(key)
    let end = (): void => {}
    const own = new Promise<void>((resolve) => (end = resolve))
    const both = before === undefined ? own : before.then(() => own)
    this.#turns.set(key, both)
    const release = (): void => {
      end()
      if (this.#turns.get(key) === both) this.#turns.delete(key)
    }
    if (before === undefined) return release
    try {
      await wait(before)
      return release
    } catch (error) {
      release()
      throw error
    }
  }
}
