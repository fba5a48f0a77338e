/**
 * The keys and values of the everyday calls. Every store gets the same, and its caller encodes and decodes them.
 */

/** The number of keys that calls on known keys cycle through. */
export const KEYS = 2_048
/** The number of keys in one `getMany` or `setMany`. */
export const MANY = 100

/** 128 bytes as JSON. */
export interface User {
  readonly n: number
  readonly name: string
  readonly items: readonly string[]
  readonly note: string
}

/** The number of keys in one call that fills a store. */
export const FILLED = 500
/** Odd, so multiplying by it permutes the numbers of 32 bits. */
const SCATTER = 0x85eb_ca6b
const NOTE = 'x'.repeat(54)
const KNOWN = Array.from({ length: KEYS }, (_, index) => userKey(index))

export function userKey(index: number): string {
  return `user:${String(index).padStart(9, '0')}`
}

export function knownKey(index: number): string {
  return KNOWN[index % KEYS] as string
}

export function knownKeys(batch: number): string[] {
  return Array.from({ length: MANY }, (_, index) => knownKey(batch * MANY + index))
}

/** A key that is not among the known ones. They come in no order, as ids and tokens do. */
export function newKey(index: number): string {
  return `new:${String(Math.imul(index, SCATTER) >>> 0).padStart(10, '0')}`
}

/** The keys that `set-cold` spreads over: a hundred for each known one, which together exceed the cache of a replica. */
export function coldKeys(index: number): string[] {
  return Array.from({ length: MANY }, (_, at) => newKey(index * MANY + at))
}

/** One of those. Multiplying by a prime visits all of them before any comes again. */
export function coldKey(index: number): string {
  return newKey((index * 104_729) % (KEYS * MANY))
}

export function newKeys(batch: number): string[] {
  return Array.from({ length: FILLED }, (_, index) => newKey(batch * FILLED + index))
}

/** The keys that `entries` lists: ten for each known one. */
export function listedKeys(index: number): string[] {
  return Array.from({ length: 10 }, (_, at) => `listed:${at}:${index}`)
}

export async function readAll(entries: AsyncIterable<unknown>): Promise<void> {
  let count = 0
  for await (const _ of entries) count++
  if (count !== 10 * KEYS) throw new Error(`a listing has ${count} of ${10 * KEYS} keys`)
}

export function userOf(index: number): User {
  return { n: index % 1_000, name: 'Alice Example', items: ['milk', 'tea', 'bread'], note: NOTE }
}

export function updated(user: User | undefined): User {
  return userOf((user?.n ?? 0) + 1)
}

/** A read that finds nothing is cheaper than one that finds a value, so it must not count. */
export function present<Value>(value: Value | null | undefined): Value {
  if (value === undefined || value === null) throw new Error('a key that was written has no value')
  return value
}
