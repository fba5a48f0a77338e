/**
 * Copies of values that are views into something larger.
 *
 * A value that arrives in a frame of a hundred kilobytes would keep all of it. Memory of its own costs a microsecond and
 * four hundred bytes; Node's shared pool would let one value keep eight kilobytes. So small values are copied into blocks
 * of one kilobyte, which is about what a record's objects take anyway.
 */

const BLOCK_BYTES = 1024
/** Larger values have memory of their own. */
const SHARED_BYTES_MAX = 256

export class ValueCopier {
  readonly #allocate: (sizeBytes: number) => Uint8Array
  #block: Uint8Array
  #used = 0

  constructor(allocate: (sizeBytes: number) => Uint8Array = (sizeBytes) => new Uint8Array(sizeBytes)) {
    this.#allocate = allocate
    this.#block = allocate(0)
  }

  copy(value: Uint8Array): Uint8Array {
    const room = this.#roomFor(value.length)
    room.set(value)
    return room
  }

  #roomFor(size: number): Uint8Array {
    if (size > SHARED_BYTES_MAX) return this.#allocate(size)
    if (this.#used + size > this.#block.length) {
      this.#block = this.#allocate(BLOCK_BYTES)
      this.#used = 0
    }
    this.#used += size
    return this.#block.subarray(this.#used - size, this.#used)
  }
}
