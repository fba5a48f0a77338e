/**
 * Ranges of binary keys in a map with string keys.
 *
 * Each byte is one character, so strings sort like the bytes, and ASCII keys stay readable. A mark comes first, since a
 * map has no empty key.
 */

const MARK = '/'
/** Above every byte. */
const TOP = '\u0100'

export function textOfKey(key: Buffer): string {
  return MARK + key.toString('latin1')
}

export function keyOfText(text: string): Buffer {
  return Buffer.from(text.slice(MARK.length), 'latin1')
}

export interface KeyRange {
  /** The first text of the range. */
  readonly from: string
  /** The first text after the range. */
  readonly end: string
}

/** The range options of abstract-level. `gte` and `lte` take precedence. */
export interface RangeOptions {
  readonly gt?: Buffer
  readonly gte?: Buffer
  readonly lt?: Buffer
  readonly lte?: Buffer
}

export function rangeOf({ gt, gte, lt, lte }: RangeOptions): KeyRange {
  const from = gte === undefined ? (gt === undefined ? MARK : textBehind(textOfKey(gt))) : textOfKey(gte)
  const end = lte === undefined ? (lt === undefined ? MARK + TOP : textOfKey(lt)) : textBehind(textOfKey(lte))
  return { from, end }
}

/** The next text in order. */
export function textBehind(text: string): string {
  return `${text}\0`
}

/** A scan after this text begins with `text` itself. */
export function textBefore(text: string): string {
  const last = text.charCodeAt(text.length - 1)
  const rest = text.slice(0, -1)
  return last === 0 ? rest : rest + String.fromCharCode(last - 1) + TOP
}
