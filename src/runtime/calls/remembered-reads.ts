/** The memory of bounded reads: the latest strict read of each key, bounded in bytes. */
import { LRUCache } from 'lru-cache'
import { versionsOf } from '../../core/model/records/merge.ts'
import type { KeyOfRead, ReadMemory, Remembered } from '../../core/requests/bounded-reads.ts'
import { keptSizeOf } from './kept-read.ts'
import { ownText } from '../../core/base/own-text.ts'

const CACHE_BYTES = 32 * 1024 * 1024
/** A record without its values, a receipt, and their entry. */
const OVERHEAD_BYTES = 1_500

export class RememberedReads implements ReadMemory {
  /** By keyspace and key. One name for both would have to be built and hashed for each read. */
  readonly #index = new Map<string, Map<string, Remembered>>()
  readonly #byUse = new LRUCache<Remembered, KeyOfRead>({
    maxSize: CACHE_BYTES,
    sizeCalculation: sizeOf,
    dispose: ({ keyspace: { name }, key }) => {
      const reads = this.#index.get(name)
      reads?.delete(key)
      if (reads?.size === 0) this.#index.delete(name)
    },
  })

  get size(): number {
    return this.#byUse.size
  }

  get({ keyspace, key }: KeyOfRead): Remembered | undefined {
    const read = this.#index.get(keyspace.name)?.get(key)
    // The order of use matters only when an eviction is in sight.
    if (read !== undefined && this.#byUse.calculatedSize > CACHE_BYTES / 2) this.#byUse.get(read)
    return read
  }

  set({ keyspace, key: given }: KeyOfRead, read: Remembered): void {
    const known = this.#index.get(keyspace.name)?.get(given)
    const key = (known && this.#byUse.peek(known)?.key) ?? ownText(given)
    const at = { keyspace, key }
    if (known !== undefined) this.#byUse.delete(known)
    // The cache does not take a read that is larger than itself.
    if (!this.#byUse.set(read, at).has(read)) return
    this.#index.set(keyspace.name, (this.#index.get(keyspace.name) ?? new Map<string, Remembered>()).set(key, read))
  }

  delete({ keyspace, key }: KeyOfRead): void {
    const read = this.#index.get(keyspace.name)?.get(key)
    if (read !== undefined) this.#byUse.delete(read)
  }

  keysIn({ name }: KeyOfRead['keyspace']): Iterable<string> {
    return this.#index.get(name)?.keys() ?? []
  }

  clear(): void {
    this.#byUse.clear()
  }
}

function sizeOf({ key }: KeyOfRead, { result }: Remembered): number {
  const versions: readonly { value: Uint8Array | null | undefined }[] =
    result.kind === 'get' ? versionsOf(result.record) : [result]
  return versions.reduce((sum, { value }) => sum + keptSizeOf(value?.length ?? 0), OVERHEAD_BYTES + 2 * key.length)
}
