/**
 * Hashes that are the same in all processes: for placement, and digests of records.
 *
 * Not for security: collisions are easy to construct. The mixing steps are those of MurmurHash3 (Austin Appleby).
 */

const C1 = 0xcc9e2d51
const C2 = 0x1b873593

/** MurmurHash3's finaliser: spreads every input bit over the 32 bits of the result. */
export function finish(hash: number): number {
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return (hash ^ (hash >>> 16)) >>> 0
}

// The steps are constants. A declared function could be replaced, so V8 would check it again for each character.

/** The half of a step that depends only on the word, so two hashes of one input share it. */
const scramble = (word: number): number => {
  word = Math.imul(word, C1)
  return Math.imul((word << 15) | (word >>> 17), C2)
}

/** The other half, given a scrambled word. */
const mix = (hash: number, word: number): number => {
  hash ^= word
  // Kept to 32 bits: a wider number would have to be narrowed, and boxed in a digest, at the next step.
  return (Math.imul((hash << 13) | (hash >>> 19), 5) + 0xe6546b64) | 0
}

/** 32 bits over the UTF-16 code units of a string. */
export function hashString(text: string, seed = 0): number {
  let hash = seed | 0
  for (let i = 0; i < text.length; i++) hash = mix(hash, scramble(text.charCodeAt(i)))
  return finish(hash ^ text.length)
}

/** `hashString` of one text with seed 0 and with another seed, both as signed numbers. */
export interface HashPair {
  hash: number
  seededHash: number
}

/** Computes both hashes in one pass. */
export function hashTwice(text: string, seed: number): HashPair {
  let first = 0
  let second = seed | 0
  for (let i = 0; i < text.length; i++) {
    const word = scramble(text.charCodeAt(i))
    first = mix(first, word)
    second = mix(second, word)
  }
  return { hash: finish(first ^ text.length) | 0, seededHash: finish(second ^ text.length) | 0 }
}

/** `hashTwice` of the text in `bytes` from `start` to `end`. Returns false if the text is not ASCII. */
export function hashTwiceIn(bytes: Uint8Array, start: number, end: number, seed: number, into: HashPair): boolean {
  let first = 0
  let second = seed | 0
  let all = 0
  for (let i = start; i < end; i++) {
    const unit = bytes[i] as number
    const word = scramble(unit)
    all |= unit
    first = mix(first, word)
    second = mix(second, word)
  }
  into.hash = finish(first ^ (end - start)) | 0
  into.seededHash = finish(second ^ (end - start)) | 0
  return all <= ASCII_MAX
}

const ASCII_MAX = 0x7f

/** 52 bits over a string, never 0. Identifies a definition or a membership. */
export function fingerprint(text: string): number {
  return (hashString(text, 1) & 0xfffff) * 2 ** 32 + hashString(text, 2) || 1
}

const HIGH_SEED = 0x51ed270b
const LOW_SEED = 0x2127599b

/** Hashes a sequence of whole numbers up to 2^53 - 1 to 52 bits, never 0. */
export class Digest {
  #high = HIGH_SEED
  #low = LOW_SEED

  add(value: number): void {
    const low = scramble(value | 0)
    const high = scramble(Math.floor(value / 2 ** 32) | 0)
    this.#high = mix(mix(this.#high, low), high)
    this.#low = mix(mix(this.#low, high), low)
  }

  addAll(values: readonly number[]): void {
    for (let i = 0; i < values.length; i++) this.add(values[i] as number)
  }

  value(): number {
    return digestFrom(this.#high, this.#low)
  }
}

/** The `Digest` of two numbers without an allocation, since each `lww` write needs two of them. */
export function digestOfTwo(first: number, second: number): number {
  const low = scramble(first | 0)
  const high = scramble(Math.floor(first / 2 ** 32) | 0)
  const lowNext = scramble(second | 0)
  const highNext = scramble(Math.floor(second / 2 ** 32) | 0)
  return digestFrom(
    mix(mix(mix(mix(HIGH_SEED, low), high), lowNext), highNext),
    mix(mix(mix(mix(LOW_SEED, high), low), highNext), lowNext),
  )
}

function digestFrom(high: number, low: number): number {
  return (finish(high) & 0xfffff) * 2 ** 32 + finish(low) || 1
}
