/** Interns frequently read names: a lookup costs a tenth of creating a string, and the string is held once. */

/** A power of two. A name evicts any other in its slot. */
const SLOTS = 2048
/** The number of trailing characters that are hashed. Names of clients and sessions differ there. */
const HASHED = 12

export class NameCache {
  readonly #known: string[] = Array.from({ length: SLOTS }, () => '')

  /** The string of these ASCII bytes; `undefined` if one of them is not printable. */
  read(bytes: Buffer, view: DataView, start: number, end: number): string | undefined {
    let hash = end - start
    for (let i = Math.max(start, end - HASHED); i < end; i++) hash = (Math.imul(hash, 31) + (bytes[i] as number)) | 0
    const slot = hash & (SLOTS - 1)
    const known = this.#known[slot] as string
    if (spells(known, bytes, start, end)) return known
    if (!isPrintable(view, start, end)) return undefined
    return (this.#known[slot] = bytes.toString('latin1', start, end))
  }
}

const SPACE = 0x20
const DELETE = 0x7f
const EACH_BYTE = 0x01_01_01_01

/** Whether these bytes are printable ASCII, other than the space. */
export function isPrintable(view: DataView, start: number, end: number): boolean {
  let at = start
  for (; at + 4 <= end; at += 4) {
    // A byte outside the range sets its top bit in the sum or in the difference.
    const word = view.getInt32(at, true)
    if (((word + EACH_BYTE) | (word - (SPACE + 1) * EACH_BYTE)) & (EACH_BYTE << 7)) return false
  }
  for (; at < end; at++) {
    const code = view.getUint8(at)
    if (!(code > SPACE && code < DELETE)) return false
  }
  return true
}

function spells(name: string, bytes: Buffer, start: number, end: number): boolean {
  const { length } = name
  if (length !== end - start) return false
  for (let i = 0; i < length; i++) if (name.charCodeAt(i) !== bytes[start + i]) return false
  return true
}
