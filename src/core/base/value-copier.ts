/**
 * Copies values out of larger buffers.
 *
 * A view into a frame of a hundred kilobytes would retain the whole frame. A separate allocation costs a microsecond
 * and four hundred bytes, and Node's shared pool would let one value retain eight kilobytes. So small values are copied
 * into blocks of one kilobyte, about the size of a record's objects.
 */

const BLOCK_BYTES = 1024
/** Larger values get their own allocation. */
const SHARED_BYTES_MAX = 256

export class ValueCopier {
  #block = new Uint8Array(0)
  #used = 0

  copy(value: Uint8Array): Uint8Array {
    const room = this.#roomFor(value.length)
    room.set(value)
    return room
  }

  #roomFor(size: number): Uint8Array {
    if (size > SHARED_BYTES_MAX) return new Uint8Array(size)
    if (this.#used + size > this.#block.length) {
      this.#block = new Uint8Array(BLOCK_BYTES)
      this.#used = 0
    }
    this.#used += size
    return this.#block.subarray(this.#used - size, this.#used)
  }
}
