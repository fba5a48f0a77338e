/**
 * Encodes values as MessagePack, and in the same pass refuses those that would not read back equal.
 *
 * Plain data gets the same bytes as from msgpackr; dates, bytes and the like are left to msgpackr itself. Types that
 * MessagePack cannot express go into notes (value-notes.ts). Values are appended to a slab.
 */
import { types } from 'node:util'
import type { Packr } from 'msgpackr'
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import { ofThisRealm } from './other-realm.ts'
import {
  hasFieldsOnly,
  hasSymbols,
  isBare,
  isLeaf,
  isPlainError,
  tagOf,
  jsonObjectOf,
  TYPED_ARRAY_KINDS,
  whyNotStored,
} from './value-kinds.ts'
import { NOTE, withNotes, type Note } from './value-notes.ts'

/** The deepest nesting of a value. Writing, reading and printing recurse for each level. */
const LEVELS_MAX = 1_000

const SLAB_BYTES = 8_192
/** Kept free before each part: enough for any number, and for the header of a string or an array. */
const MARGIN_BYTES = 16
/** Below this length a string is written character by character, which is faster. */
const SHORT = 40
const REPLACEMENT = Buffer.from('\uFFFD')

export class ValueWriter {
  readonly #codec: Packr
  /** Holds many small values, up to `#sharedAt`. A value that outgrows it moves to a slab of its own. */
  #shared = Buffer.allocUnsafeSlow(SLAB_BYTES)
  #sharedView = new DataView(this.#shared.buffer)
  #sharedAt = 0
  #slab: Buffer = this.#shared
  #view: DataView = this.#sharedView
  #start = 0
  #at = 0
  #bytesMax = 0
  /** The number of parts begun, and the part of the last note. */
  #parts = 0
  #notedAt = 0
  #notes = ''
  #isNoted = false

  /** @param codec encodes values that are not plain data. */
  constructor(codec: Packr) {
    this.#codec = codec
  }

  /**
   * Throws `QUORATE_INVALID_OPTION` for a value that would not read back equal, and `QUORATE_LIMIT` for one that is far
   * too large: the result may still somewhat exceed `bytesMax`.
   */
  write(value: unknown, bytesMax: number): Uint8Array {
    this.#begin()
    this.#bytesMax = bytesMax
    this.#parts = 0
    if (this.#isNoted) {
      this.#isNoted = false
      this.#notes = ''
      this.#notedAt = 0
    }
    try {
      this.#part(value, 0)
    } catch (error) {
      throw error instanceof Refusal ? error.toError() : error
    }
    const bytes = this.#slab.subarray(this.#start, this.#at)
    if (this.#slab === this.#shared) this.#sharedAt = this.#at
    return this.#isNoted ? withNotes(bytes, this.#codec.pack(this.#notes)) : bytes
  }

  #begin(): void {
    if (SLAB_BYTES - this.#sharedAt < SLAB_BYTES / 4) {
      this.#shared = Buffer.allocUnsafeSlow(SLAB_BYTES)
      this.#sharedView = new DataView(this.#shared.buffer)
      this.#sharedAt = 0
    }
    this.#slab = this.#shared
    this.#view = this.#sharedView
    this.#start = this.#sharedAt
    this.#at = this.#sharedAt
  }

  #part(value: unknown, level: number): void {
    if (this.#slab.length - this.#at < MARGIN_BYTES) this.#makeRoomFor(MARGIN_BYTES)
    this.#parts++
    if (typeof value === 'string') this.#text(value)
    else if (typeof value === 'number') this.#number(value)
    else if (typeof value === 'object' && value !== null) this.#object(value, level)
    else if (typeof value === 'boolean') this.#slab[this.#at++] = value ? 0xc3 : 0xc2
    else if (value === null) this.#slab[this.#at++] = 0xc0
    else if (value === undefined) this.#undefined()
    else if (typeof value === 'bigint') this.#bigint(value)
    else throw new Refusal(`a ${typeof value}: leave it out`)
  }

  #text(text: string): void {
    const { length } = text
    if (length < SHORT && this.#shortText(text)) return
    if (length > this.#bytesMax) throw new Refusal(this.#bytesMax)
    // Counting the bytes first takes longer than writing them, and untouched memory costs nothing.
    this.#makeRoomFor(3 * length + MARGIN_BYTES)
    const slab = this.#slab
    const guessed = headBytes(length)
    const start = this.#at + guessed
    const bytes = slab.write(text, start)
    // A lone surrogate becomes a replacement character, which is faster to search for.
    if (bytes > length && slab.subarray(start, start + bytes).includes(REPLACEMENT) && !isWellFormed(text)) {
      throw new Refusal('a text with half of a surrogate pair: use toWellFormed(), or store bytes')
    }
    const needed = headBytes(bytes)
    if (needed > guessed) slab.copyWithin(this.#at + needed, start, start + bytes)
    if (bytes < 0x1_00) {
      slab[this.#at++] = 0xd9
      slab[this.#at++] = bytes
    } else this.#length(0xda, bytes)
    this.#at += bytes
  }

  /** Writes a string of fewer than `SHORT` characters. Returns false if it has a surrogate. */
  #shortText(text: string): boolean {
    const { length } = text
    if (this.#slab.length - this.#at < 3 * SHORT + MARGIN_BYTES) this.#makeRoomFor(3 * SHORT + MARGIN_BYTES)
    const slab = this.#slab
    const start = this.#at + (length < 0x20 ? 1 : 2)
    let at = start
    for (let i = 0; i < length; i++) {
      const code = text.charCodeAt(i)
      if (code < 0x80) slab[at++] = code
      else if (code < 0x8_00) {
        slab[at++] = (code >> 6) | 0xc0
        slab[at++] = (code & 0x3f) | 0x80
      } else if (code < 0xd8_00 || code >= 0xe0_00) {
        slab[at++] = (code >> 12) | 0xe0
        slab[at++] = ((code >> 6) & 0x3f) | 0x80
        slab[at++] = (code & 0x3f) | 0x80
      } else return false
    }
    const bytes = at - start
    // The header was sized for an ASCII string of this length.
    if (bytes >= 0x20 && length < 0x20) slab.copyWithin(start + 1, start, at++)
    if (bytes < 0x20) slab[this.#at] = 0xa0 | bytes
    else {
      slab[this.#at] = 0xd9
      slab[this.#at + 1] = bytes
    }
    this.#at = at
    return true
  }

  /** A length of two or four bytes. The token for four bytes is `token + 1`. */
  #length(token: number, length: number): void {
    if (length < 0x1_00_00) {
      this.#slab[this.#at++] = token
      this.#slab[this.#at++] = length >> 8
      this.#slab[this.#at++] = length
    } else {
      this.#slab[this.#at++] = token + 1
      this.#view.setUint32(this.#at, length)
      this.#at += 4
    }
  }

  #number(value: number): void {
    if (value >>> 0 === value && (value !== 0 || 1 / value > 0)) this.#natural(value)
    else if (value >> 0 === value && value !== 0) this.#negative(value)
    else {
      this.#slab[this.#at++] = 0xcb
      this.#view.setFloat64(this.#at, value)
      this.#at += 8
    }
  }

  #natural(value: number): void {
    const slab = this.#slab
    if (value < 0x80) slab[this.#at++] = value
    else if (value < 0x1_00) {
      slab[this.#at++] = 0xcc
      slab[this.#at++] = value
    } else this.#length(0xcd, value)
  }

  #negative(value: number): void {
    const slab = this.#slab
    if (value >= -0x20) slab[this.#at++] = value
    else if (value >= -0x80) {
      slab[this.#at++] = 0xd0
      slab[this.#at++] = value
    } else if (value >= -0x80_00) {
      slab[this.#at++] = 0xd1
      this.#view.setInt16(this.#at, value)
      this.#at += 2
    } else {
      slab[this.#at++] = 0xd2
      this.#view.setInt32(this.#at, value)
      this.#at += 4
    }
  }

  #undefined(): void {
    this.#slab.fill(0, this.#at, this.#at + 3)
    this.#slab[this.#at] = 0xd4
    this.#at += 3
  }

  /** MessagePack's timestamp in its shortest form: seconds since 1970, and nanoseconds. */
  #date(ms: number): void {
    const seconds = Math.floor(ms / 1_000)
    const nanoseconds = (ms - seconds * 1_000) * 1_000_000
    if (Number.isNaN(ms)) throw new Refusal('an invalid date: use null for none')
    if (ms >= 0 && seconds < 2 ** 32) {
      this.#slab[this.#at] = nanoseconds === 0 ? 0xd6 : 0xd7
      this.#slab[this.#at + 1] = 0xff
      this.#at += 2
      if (nanoseconds !== 0) {
        this.#view.setUint32(this.#at, nanoseconds * 4)
        this.#at += 4
      }
      this.#view.setUint32(this.#at, seconds)
      this.#at += 4
    } else {
      this.#slab[this.#at] = 0xc7
      this.#slab[this.#at + 1] = 12
      this.#slab[this.#at + 2] = 0xff
      this.#view.setUint32(this.#at + 3, nanoseconds)
      this.#view.setBigInt64(this.#at + 7, BigInt(seconds))
      this.#at += 15
    }
  }

  #bigint(value: bigint): void {
    if (BigInt.asIntN(this.#bytesMax * 8, value) !== value) throw new Refusal(this.#bytesMax)
    this.#encoded(value)
  }

  #encoded(value: unknown): void {
    const bytes = this.#codec.pack(value)
    if (this.#slab.length - this.#at < bytes.length) this.#makeRoomFor(bytes.length)
    this.#slab.set(bytes, this.#at)
    this.#at += bytes.length
  }

  #object(value: object, level: number): void {
    if (level >= LEVELS_MAX)
      throw new Refusal(`nested deeper than ${LEVELS_MAX} levels: store its parts under keys of their own`)
    const prototype: unknown = Object.getPrototypeOf(value)
    if (prototype === Object.prototype) this.#fields(value, level)
    else if (prototype === Array.prototype) this.#items(value as readonly unknown[], level)
    else this.#rare(value, level)
  }

  #fields(value: object, level: number): void {
    if (Object.getOwnPropertySymbols(value).length > 0) {
      if (hasSymbols(value)) throw new Refusal('an object with a field that is named by a symbol: use a text')
      if (tagOf(value) !== 'Object') throw new Refusal(whyNotStored(value))
    }
    const names = Object.keys(value)
    if (names.length > this.#bytesMax) throw new Refusal(this.#bytesMax)
    this.#length(0xde, names.length)
    let name = ''
    try {
      for (name of names) {
        if (name === '__proto__') this.#isNoted = true
        this.#text(name)
        this.#part((value as Readonly<Record<string, unknown>>)[name], level + 1)
      }
    } catch (error) {
      throw under(value, name, error)
    }
  }

  #items(items: readonly unknown[], level: number): void {
    const { length } = items
    if (length > this.#bytesMax) throw new Refusal(this.#bytesMax)
    // Only this added property is checked, since listing an array's keys costs as much as writing it.
    if ((items as { readonly index?: unknown }).index !== undefined) {
      throw new Refusal('a result of match() or exec(), which has an index: store a copy made with slice()')
    }
    this.#listOf(length)
    let i = 0
    try {
      for (; i < length; i++) {
        const item = items[i]
        this.#part(item, level + 1)
        // A hole is written as `undefined`, which older readers return for it.
        if (item === undefined && !(i in items)) this.#note(NOTE.hole)
      }
    } catch (error) {
      throw under(items, i, error)
    }
  }

  #listOf(length: number): void {
    if (length < 0x10) this.#slab[this.#at++] = 0x90 | length
    else this.#length(0xdc, length)
  }

  #rare(value: object, level: number): void {
    const prototype: unknown = Object.getPrototypeOf(value)
    if (prototype === Date.prototype && isBare(value)) this.#date((value as Date).getTime())
    else if (isLeaf(value, prototype)) this.#leaf(value)
    else if (types.isMap(value) && prototype === Map.prototype && isBare(value)) this.#map(value, level)
    else if (types.isSet(value) && prototype === Set.prototype && isBare(value)) this.#set(value, level)
    else if (isPlainError(value, prototype)) this.#error(value, level)
    else if (prototype === null && tagOf(value) === 'Object') {
      this.#note(NOTE.bare)
      this.#fields(value, level)
    } else this.#instance(value, level)
  }

  #leaf(value: object): void {
    const { byteLength = 0 } = value as { byteLength?: number }
    if (byteLength > this.#bytesMax) throw new Refusal(this.#bytesMax)
    if (value instanceof RegExp && !isWellFormed(value.source)) {
      throw new Refusal('an expression with half of a surrogate pair: write it as an escape')
    }
    if (types.isTypedArray(value) && !types.isUint8Array(value)) this.#numbers(value)
    else this.#encoded(value)
  }

  /**
   * msgpackr detects a typed array by the base class of `Uint8Array`, which under Jest differs from that of the others,
   * so it would write their fields. Here it writes the bytes, and the kind that precedes them is patched.
   */
  #numbers(numbers: NodeJS.TypedArray): void {
    const { buffer, byteOffset, byteLength } = numbers
    this.#encoded(new Uint8Array(buffer, byteOffset, byteLength))
    this.#slab[this.#at - byteLength - 1] = TYPED_ARRAY_KINDS.findIndex((kind) => numbers instanceof kind)
  }

  /** Older readers decode a map as an object, and fail on keys that they cannot convert to a string. */
  #map(map: ReadonlyMap<unknown, unknown>, level: number): void {
    const entries = [...map]
    const hasPlainKeys = entries.every(([key]) => isPlainKey(key))
    this.#note(hasPlainKeys ? NOTE.map : NOTE.pairs)
    if (!hasPlainKeys) this.#listOf(entries.length)
    else if (entries.length < 0x10) this.#slab[this.#at++] = 0x80 | entries.length
    else this.#length(0xde, entries.length)
    for (const [key, value] of entries) {
      try {
        this.#makeRoomFor(MARGIN_BYTES)
        if (!hasPlainKeys) this.#listOf(2)
        this.#part(key, level + 1)
        if (hasPlainKeys) this.#parts--
        this.#part(value, level + 1)
      } catch (error) {
        throw under(map, key, error)
      }
    }
  }

  #set(set: ReadonlySet<unknown>, level: number): void {
    const items = [...set]
    this.#extension(0x73)
    this.#listOf(items.length)
    for (const [i, item] of items.entries()) {
      try {
        this.#part(item, level + 1)
      } catch (error) {
        throw under(items, i, error)
      }
    }
  }

  #error(error: Error, level: number): void {
    const isCaused = Object.hasOwn(error, 'cause')
    // Without notes the reader would give it a `cause` of `undefined`.
    this.#isNoted = true
    if (isCaused) this.#note(NOTE.caused)
    this.#extension(0x65)
    this.#listOf(3)
    this.#text(error.name)
    this.#text(error.message)
    if (!isCaused) {
      this.#makeRoomFor(MARGIN_BYTES)
      this.#undefined()
      return
    }
    try {
      this.#part(error.cause, level + 1)
    } catch (reason) {
      throw under(error, 'cause', reason)
    }
  }

  #extension(type: number): void {
    this.#slab[this.#at++] = 0xd4
    this.#slab[this.#at++] = type
    this.#slab[this.#at++] = 0
  }

  /** An instance of an application's class, or from another realm. Its fields are stored, its class is not. */
  #instance(value: object, level: number): void {
    const own = ofThisRealm(value)
    if (own !== undefined) return this.#object(own, level)
    const json = jsonObjectOf(value)
    if (json !== undefined) this.#object(json, level + 1)
    else if (Array.isArray(value)) this.#items(value, level)
    else if (hasFieldsOnly(value)) this.#fields(value, level)
    else throw new Refusal(whyNotStored(value))
  }

  #note(note: Note): void {
    const part = this.#parts - 1
    this.#notes += `${(part - this.#notedAt).toString(36)}${note.toUpperCase()}`
    this.#notedAt = part
    this.#isNoted = true
  }

  #makeRoomFor(bytes: number): void {
    if (this.#slab.length - this.#at >= bytes) return
    const written = this.#at - this.#start
    if (written > this.#bytesMax) throw new Refusal(this.#bytesMax)
    const slab = Buffer.allocUnsafeSlow(2 * written + bytes)
    this.#slab.copy(slab, 0, this.#start, this.#at)
    this.#slab = slab
    this.#view = new DataView(slab.buffer)
    this.#start = 0
    this.#at = written
  }
}

/** Whether every reader can use the key as a property name. */
function isPlainKey(key: unknown): boolean {
  return key === null || (typeof key !== 'object' && typeof key !== 'function' && typeof key !== 'symbol')
}

/** The size of the header of a string that is not short. */
function headBytes(length: number): number {
  if (length < 0x1_00) return 2
  return length < 0x1_00_00 ? 3 : 5
}

function isWellFormed(text: string): boolean {
  return (text as unknown as { isWellFormed(): boolean }).isWellFormed()
}

/** The reason why a value cannot be stored. It collects the path of the part while the stack unwinds. */
class Refusal extends Error {
  /** Set if the reason is that the value exceeds this size. */
  readonly #bytesMax: number | undefined
  /** Innermost first: each object, and the part of it that was being written. */
  readonly #inside: { readonly object: object; readonly part: unknown }[] = []

  constructor(why: string | number) {
    super(String(why))
    if (typeof why === 'number') this.#bytesMax = why
  }

  isInside(object: object, part: unknown): void {
    this.#inside.push({ object, part })
  }

  toError(): QuorateError {
    const outer = this.#inside.toReversed()
    const objects = new Set(outer.map(({ object }) => object))
    if (objects.size < outer.length)
      return invalid(`the value cannot be stored, since it contains itself: ${pathOf(outer.map(({ part }) => part))}`)
    if (this.#bytesMax === undefined) return invalid(`${pathOf(outer.map(({ part }) => part))} is ${this.message}`)
    const message = `the value takes more than ${this.#bytesMax} bytes: split it, or raise valueBytesMax`
    return new QuorateError('QUORATE_LIMIT', message)
  }
}

function under(object: object, part: unknown, error: unknown): unknown {
  if (error instanceof Refusal) error.isInside(object, part)
  return error
}

const PATH_PARTS_MAX = 8

/** The path of a part, in JavaScript syntax. */
function pathOf(path: readonly unknown[]): string {
  if (path.length === 0) return 'the value'
  const parts = path.slice(0, PATH_PARTS_MAX).map((part) => {
    if (typeof part === 'string' && /^[\p{L}_$][\p{L}\d_$]{0,40}$/u.test(part)) return `.${part}`
    return `[${shown(part)}]`
  })
  return `value${parts.join('')}${path.length > PATH_PARTS_MAX ? '…' : ''}`
}
