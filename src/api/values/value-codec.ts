/**
 * Encodes application values as MessagePack. A value either reads back equal, or is refused when it is written.
 * docs/reference/values.md has the rule for each kind of value.
 */
import { Buffer } from 'node:buffer'
import { Packr } from 'msgpackr'
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { errorFrom } from '../../core/base/shape.ts'
import { Unpacker } from '../../runtime/codec/message-pack.ts'
import { isLeaf } from './value-kinds.ts'
import { hasNotes, readWithNotes } from './value-notes.ts'
import { ValueWriter } from './value-writer.ts'

/** Values share no structures, so each can be decoded alone on any replica. */
const codec = new Packr({ useRecords: false, moreTypes: true })
/** Bytes are copied, so that the application cannot change a record through a buffer that it has read. */
const ofObjects = new Unpacker({ mapsAsObjects: true, copyBuffers: true })
/** For values with notes, which say which maps are objects. */
const ofMaps = new Unpacker({ mapsAsObjects: false, copyBuffers: true })

/** The first three bits of MessagePack's `fixstr` (up to 31 bytes), and the first byte of `str 8` (up to 255). */
const FIXED_TEXT = 0b101
const TEXT = 0xd9

const writer = new ValueWriter(codec)
let isWriting = false

/** Stands for a value that was encoded before its write could begin. */
class EncodedValue {
  readonly #bytes: Uint8Array

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes
  }

  static bytesOf(value: unknown): Uint8Array | undefined {
    return typeof value === 'object' && value !== null && #bytes in value ? value.#bytes : undefined
  }
}

/** Throws `QUORATE_INVALID_OPTION` for a value that cannot be stored, and `QUORATE_LIMIT` if it is too large. */
export function encodeValue(value: unknown, sizeBytesMax: number): Uint8Array {
  if (value === undefined) throw invalid('a value is undefined: use null, or delete the key')
  if (typeof value === 'function' || typeof value === 'symbol') {
    throw invalid(`a value is a ${typeof value}, which cannot be stored`)
  }
  // Bytes can be large, and need no inspection.
  const isBytes = value instanceof Uint8Array && isLeaf(value, Object.getPrototypeOf(value))
  if (isBytes && value.length > sizeBytesMax) throw tooLarge(value.length, sizeBytesMax)
  const bytes = isBytes ? codec.pack(value) : (EncodedValue.bytesOf(value) ?? written(value, sizeBytesMax))
  if (bytes.length > sizeBytesMax) throw tooLarge(bytes.length, sizeBytesMax)
  return bytes
}

/** As `encodeValue`, for the result of an update's function. */
export function encodeResult(value: unknown, sizeBytesMax: number): Uint8Array {
  if (value !== undefined) return encodeValue(value, sizeBytesMax)
  throw invalid(
    'a value is undefined, since the function of the update returned nothing: return the new value, also if the function has ' +
      'changed its argument. To remove the key of a map, return REMOVE',
  )
}

/** A snapshot of the value, for `encodeValue` only. One that cannot be stored is returned as it is, for its write to refuse. */
export function copyOfValue<V>(value: V, sizeBytesMax: number): V {
  try {
    return new EncodedValue(encodeValue(value, sizeBytesMax)) as V
  } catch {
    return value
  }
}

function tooLarge(bytes: number, bytesMax: number): QuorateError {
  const message = `the value takes ${bytes} bytes, and at most ${bytesMax} are allowed: split it, or raise valueBytesMax`
  return new QuorateError('QUORATE_LIMIT', message)
}

function written(value: unknown, bytesMax: number): Uint8Array {
  // A getter of the value may itself encode a value.
  const isNested = isWriting
  isWriting = true
  try {
    return (isNested ? new ValueWriter(codec) : writer).write(value, bytesMax)
  } catch (cause) {
    if (cause instanceof QuorateError) throw cause
    throw new QuorateError('QUORATE_INVALID_OPTION', `the value cannot be encoded: ${errorFrom(cause).message}`, {
      cause,
    })
  } finally {
    isWriting = isNested
  }
}

/** Throws `QUORATE_STORAGE` for bytes that cannot be decoded. */
export function decodeValue(bytes: Uint8Array): unknown {
  // Given a plain `Uint8Array`, the codec would decode buffers as `Uint8Array`.
  const buffer = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  const start = startOfText(buffer)
  return start > 0 ? buffer.toString('utf8', start) : unpacked(buffer)
}

function unpacked(buffer: Buffer): unknown {
  try {
    return hasNotes(buffer) ? readWithNotes(buffer, ofMaps) : ofObjects.unpack(buffer)
  } catch (cause) {
    const message = `the stored value cannot be decoded: ${errorFrom(cause).message}. Write the key again, or delete it`
    throw new QuorateError('QUORATE_STORAGE', message, { cause })
  }
}

/** The offset of the characters of a string of at most 255 bytes, which Node reads faster than the codec; else 0. */
function startOfText(bytes: Buffer): number {
  const first = bytes[0] as number
  if (first >> 5 === FIXED_TEXT) return bytes.length === 1 + (first & 0x1f) ? 1 : 0
  return first === TEXT && bytes.length === 2 + (bytes[1] as number) ? 2 : 0
}
