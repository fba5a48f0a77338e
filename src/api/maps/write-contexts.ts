/**
 * The context of the last write of each key, for all AP maps of a store. The next write replaces that one, whichever replica assigns
 * its dot. Without an entry the replicas report what they hold, and a second write may follow.
 */
import { LRUCache } from 'lru-cache'
import { ownText } from '../../core/base/own-text.ts'
import type { CausalContext } from '../../core/model/records/causal-context.ts'

const KEYS_MAX = 10_000
const BYTES_MAX = 4 * 1024 * 1024
const FULL_BYTES = 0.99 * BYTES_MAX
/** An entry of the cache and the two arrays of a context. */
const OVERHEAD_BYTES = 250

/** The maps that have written one key form a list. A name made of map and key would have to be built and hashed for each write. */
interface Written {
  /** The number of its keyspace in storage. */
  readonly map: number
  context: CausalContext
  readonly next: Written | undefined
}

export class WriteContexts {
  readonly #byKey = new LRUCache<string, Written>({ max: KEYS_MAX, maxSize: BYTES_MAX, sizeCalculation: sizeOf })

  get hasRoom(): boolean {
    return this.#byKey.size < KEYS_MAX && this.#byKey.calculatedSize < FULL_BYTES
  }

  get(map: number, key: string): CausalContext | undefined {
    return entryOf(map, this.#byKey.peek(key))?.context
  }

  set(map: number, key: string, context: CausalContext): void {
    const first = this.#byKey.get(key)
    const known = entryOf(map, first)
    if (known === undefined) return void this.#byKey.set(ownText(key), { map, context, next: first })
    const isResized = numbersIn(context) !== numbersIn(known.context)
    known.context = context
    // The cache measures only a value that is new to it. It keeps the key that it has.
    if (isResized) this.#byKey.set(key, { ...(first as Written) })
  }
}

function entryOf(map: number, first: Written | undefined): Written | undefined {
  let entry = first
  while (entry !== undefined && entry.map !== map) entry = entry.next
  return entry
}

function numbersIn({ vector, cloud }: CausalContext): number {
  return vector.length + cloud.length
}

function sizeOf(first: Written, key: string): number {
  let sizeBytes = 2 * key.length
  for (let entry: Written | undefined = first; entry !== undefined; entry = entry.next)
    sizeBytes += OVERHEAD_BYTES + 8 * numbersIn(entry.context)
  return sizeBytes
}
