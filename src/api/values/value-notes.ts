/**
 * Notes: type information that MessagePack cannot express, and the decoding of values that have it.
 *
 * A MessagePack map is read as an object. A value with a `Map`, or anything else that would read back as something
 * simpler, carries notes that give the types of its parts, numbered in the order of writing. The notes follow the
 * value, as the strings of a "bundle" (msgpackr's extension 0x62) that the value never uses. So readers that do not
 * know them skip them, and get the simpler value.
 */
import type { Unpacker } from '../../runtime/codec/message-pack.ts'

/** The type of a part, where it differs from its MessagePack type. Stored values can also have `b` on a string, which needs nothing. */
export const NOTE = {
  /** A `Map`, written as a map. */
  map: 'm',
  /** A `Map` with keys that older readers cannot have in a map, written as an array of pairs. */
  pairs: 'p',
  /** An object without a prototype. */
  bare: 'n',
  /** A hole in an array, written as `undefined`. */
  hole: 'h',
  /** An error with a cause. */
  caused: 'c',
} as const

export type Note = (typeof NOTE)[keyof typeof NOTE]

const BUNDLE = [0xd6, 0x62] as const
/** The bundle's two-byte tag, and the four-byte offset of its strings. */
const HEAD_BYTES = 6
const EMPTY_TEXT = 0xa0

/** `notes` has, for each part with a note, its distance from the previous one in base 36, and the note in capitals. */
export function withNotes(value: Uint8Array, notes: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafeSlow(HEAD_BYTES + value.length + notes.length + 1)
  bytes.set(BUNDLE)
  bytes.writeUInt32BE(HEAD_BYTES + value.length - 2, 2)
  bytes.set(value, HEAD_BYTES)
  bytes.set(notes, HEAD_BYTES + value.length)
  bytes[bytes.length - 1] = EMPTY_TEXT
  return bytes
}

export function hasNotes(bytes: Uint8Array): boolean {
  return bytes[0] === BUNDLE[0] && bytes[1] === BUNDLE[1]
}

/** @param unpacker reads maps as `Map`. */
export function readWithNotes(bytes: Buffer, unpacker: Unpacker): unknown {
  const end = 2 + bytes.readUInt32BE(2)
  const notes = unpacker.unpack(bytes.subarray(end, -1)) as string
  return new Restoring(notes).part(unpacker.unpack(bytes.subarray(HEAD_BYTES, end)))
}

/** Walks the parts in the order in which they were written. */
class Restoring {
  readonly #notes = new Map<number, string>()
  #next = 0

  constructor(notes: string) {
    let at = 0
    for (const [, steps, note] of notes.matchAll(/([\da-z]+)([A-Z])/gy)) {
      at += Number.parseInt(steps as string, 36)
      this.#notes.set(at, (note as string).toLowerCase())
    }
  }

  part(read: unknown): unknown {
    const note = this.#notes.get(this.#next++)
    if (Array.isArray(read))
      return note === NOTE.pairs ? this.#mapOfPairs(read as [unknown, unknown][]) : this.#items(read)
    if (read instanceof Map) return note === NOTE.map ? this.#map(read) : this.#fields(read, note === NOTE.bare)
    if (read instanceof Set) return new Set([...(read as Set<unknown>)].map((item) => this.part(item)))
    if (read instanceof Error) return this.#error(read, note === NOTE.caused)
    return read
  }

  #items(items: unknown[]): unknown[] {
    for (let i = 0; i < items.length; i++) {
      if (this.#notes.get(this.#next) !== NOTE.hole) {
        items[i] = this.part(items[i])
        continue
      }
      this.#next++
      Reflect.deleteProperty(items, i)
    }
    return items
  }

  #map(read: ReadonlyMap<unknown, unknown>): Map<unknown, unknown> {
    const map = new Map<unknown, unknown>()
    for (const [key, value] of read) map.set(key, this.part(value))
    return map
  }

  #mapOfPairs(pairs: readonly (readonly [unknown, unknown])[]): Map<unknown, unknown> {
    const map = new Map<unknown, unknown>()
    for (const [key, value] of pairs) {
      const restored = this.part(key)
      map.set(restored, this.part(value))
    }
    return map
  }

  #fields(read: ReadonlyMap<unknown, unknown>, isBare: boolean): object {
    const object = (isBare ? Object.create(null) : {}) as Record<string, unknown>
    for (const [key, part] of read) {
      const name = key as string
      const value = this.part(part)
      // Assigning `__proto__` would set the prototype.
      if (name === '__proto__') Object.defineProperty(object, name, { value, ...ORDINARY })
      else object[name] = value
    }
    return object
  }

  /** The codec gives each error a cause. */
  #error(error: Error, isCaused: boolean): Error {
    if (isCaused) error.cause = this.part(error.cause)
    else delete error.cause
    return error
  }
}

const ORDINARY = { writable: true, enumerable: true, configurable: true } as const
