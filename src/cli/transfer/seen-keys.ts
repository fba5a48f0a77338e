/** Notices keys that occur twice in a file of any size. It keeps a hash of 52 bits for each, outside the heap. */
import { fingerprint } from '../../core/base/hash.ts'

export class SeenKeys {
  /** Open addressing. No hash is 0. */
  #slots = new Float64Array(1_024)
  #count = 0

  /** Returns whether the key is new. */
  add(key: string): boolean {
    if (!this.#insert(fingerprint(key))) return false
    if (4 * ++this.#count < 3 * this.#slots.length) return true
    const before = this.#slots
    this.#slots = new Float64Array(2 * before.length)
    for (const hash of before) if (hash !== 0) this.#insert(hash)
    return true
  }

  #insert(hash: number): boolean {
    const slots = this.#slots
    let at = hash % slots.length
    for (; slots[at] !== 0; at = (at + 1) % slots.length) if (slots[at] === hash) return false
    slots[at] = hash
    return true
  }
}
