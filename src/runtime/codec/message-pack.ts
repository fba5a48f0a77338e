/**
 * The one way to msgpackr's decoder, for bytes that may come from anywhere.
 *
 * msgpackr has extensions by which one part of the input stands for another, so that a few hundred bytes decode to gigabytes. Its
 * options cannot switch all of them off. quorate writes none of them, so the bytes are checked for them first.
 */
import { Buffer } from 'node:buffer'
import { Unpackr, type Options } from 'msgpackr'

/** The extensions for bundles of strings, for ids and the pointers to them, and for records, whose names each use repeats. */
const REFERENCES: ReadonlySet<number> = new Set([0x62, 0x69, 0x70, 0x72])

/** By the first byte of a token, less 0xc0: its size without a payload, and the size of the payload's length. */
const TOKEN_BYTES = [1, 1, 1, 1, 2, 3, 5, 3, 4, 6, 5, 9, 2, 3, 5, 9, 2, 3, 5, 9, 3, 4, 6, 10, 18, 2, 3, 5, 3, 5, 3, 5]
const LENGTH_BYTES = [0, 0, 0, 0, 1, 2, 4, 1, 2, 4, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 2, 4, 0, 0, 0, 0]

const [STRING_8, STRING_32] = [0xd9, 0xdb]
/** The byte order mark in UTF-8. */
const MARK = [0xef, 0xbb, 0xbf]
const KEEPING_MARKS = new TextDecoder('utf-8', { ignoreBOM: true })

export class Unpacker {
  readonly #unpackr: Unpackr

  constructor(options: Pick<Options, 'mapsAsObjects' | 'copyBuffers'>) {
    this.#unpackr = new Unpackr({ ...options, useRecords: false, structuredClone: false })
  }

  /** The one value in the bytes. Throws an `Error` without a code for anything else. */
  unpack(bytes: Uint8Array): unknown {
    const marked = checkTokens(bytes)
    const whole = marked === undefined ? bytes : this.#withSpareMarks(bytes, marked)
    return this.#unpackr.unpack(whole, whole.length)
  }

  /** Without its native addon, as in a bundle, msgpackr drops the leading byte order mark of a long string. Such a string gets one more. */
  #withSpareMarks(bytes: Uint8Array, marked: readonly StringToken[]): Uint8Array {
    const parts: Uint8Array[] = []
    let copiedTo = 0
    for (const { at, textAt, end } of marked) {
      const read = this.#unpackr.unpack(bytes.subarray(at, end)) as string
      if (read === KEEPING_MARKS.decode(bytes.subarray(textAt, end))) continue
      const head = Buffer.from([STRING_32, 0, 0, 0, 0, ...MARK])
      head.writeUInt32BE(MARK.length + end - textAt, 1)
      parts.push(bytes.subarray(copiedTo, at), head)
      copiedTo = textAt
    }
    return parts.length === 0 ? bytes : Buffer.concat([...parts, bytes.subarray(copiedTo)])
  }
}

/** The offsets of a string's header, of its characters and of its end. */
type StringToken = Readonly<Record<'at' | 'textAt' | 'end', number>>

/**
 * The parts of an array or a map follow its header as tokens of their own, so one pass sees them all. Returns the strings of more
 * than 31 bytes that begin with a byte order mark, if there are any.
 */
function checkTokens(bytes: Uint8Array): readonly StringToken[] | undefined {
  let marked: StringToken[] | undefined
  for (let at = 0; at < bytes.length;) {
    const first = bytes[at] as number
    if (first < 0xa0 || first >= 0xe0) at++
    else if (first < 0xc0) at += 1 + (first & 0x1f)
    else {
      const lengthBytes = LENGTH_BYTES[first - 0xc0] as number
      let length = 0
      for (let i = 1; i <= lengthBytes; i++) length = 256 * length + (bytes[at + i] ?? 0)
      const isExtension = (first >= 0xc7 && first <= 0xc9) || (first >= 0xd4 && first <= 0xd8)
      if (isExtension && REFERENCES.has(bytes[at + 1 + lengthBytes] as number))
        throw new Error('a part of it refers to another part')
      const textAt = at + (TOKEN_BYTES[first - 0xc0] as number)
      const end = textAt + length
      const isString = first >= STRING_8 && first <= STRING_32
      if (isString && length >= MARK.length && hasMarkAt(bytes, textAt)) (marked ??= []).push({ at, textAt, end })
      at = end
    }
  }
  return marked
}

function hasMarkAt(bytes: Uint8Array, at: number): boolean {
  return bytes[at] === MARK[0] && bytes[at + 1] === MARK[1] && bytes[at + 2] === MARK[2]
}
