/**
 * Calls on many keys at once: each key is a call of its own, and the ends are gathered key by key.
 *
 * Calls that begin in one turn share the frames of that turn, one or, where it is large, a few for each replica: so
 * nothing has to be grouped by hand. So many run at a time that the rest of the application still finds room among the
 * calls in flight.
 */
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'

/** What became of each key: those that succeeded, and why the others did not. */
export interface Many<T> {
  /** In the order in which the keys were given. */
  readonly results: ReadonlyMap<string, T>
  /** Keys that failed, each with its own outcome. Empty when all went well. */
  readonly errors: ReadonlyMap<string, QuorateError>
}

const KEYS_MAX = 100_000
const AT_ONCE_MAX = 1_024
/** A quarter of what a link queues by default: beyond that it drops messages. */
const BYTES_AT_ONCE = 4 * 1024 * 1024

/** One call, ready to begin. */
export interface ReadyCall<T> {
  /** About what it makes a link carry. */
  readonly bytes: number
  readonly run: () => Promise<T>
}

export interface ManyCalls<T> {
  readonly keys: readonly string[]
  /** Calls that the coordinator takes; half of them are left to others. */
  readonly inFlightMax: number
  /** Throws a `QuorateError` for a key that cannot be. */
  readonly prepare: (key: string) => ReadyCall<T>
}

/** Runs a call for every key. A key that is given twice is refused, since only one of the two could be reported. */
export async function many<T>({ keys, inFlightMax, prepare }: ManyCalls<T>): Promise<Many<T>> {
  if (new Set(keys).size !== keys.length) throw invalid('a key is listed twice: name each key once')
  const ends: (T | QuorateError)[] = []
  const room = new Room()
  let next = 0
  const work = async (): Promise<void> => {
    while (next < keys.length) {
      const index = next++
      if (room.isFull) await room.opened()
      ends[index] = await one(keys[index] as string).catch(quorateErrorOf)
    }
  }
  const one = async (key: string): Promise<T> => {
    let bytes = 0
    try {
      const ready = prepare(key)
      bytes = ready.bytes
      room.take(bytes)
      return await ready.run()
    } finally {
      room.give(bytes)
    }
  }
  const atOnce = Math.min(AT_ONCE_MAX, Math.max(1, Math.floor(inFlightMax / 2)))
  await Promise.all(Array.from({ length: Math.min(atOnce, keys.length) }, work))
  return gathered(keys, ends)
}

function gathered<T>(keys: readonly string[], ends: readonly (T | QuorateError)[]): Many<T> {
  const results = new Map<string, T>()
  const errors = new Map<string, QuorateError>()
  keys.forEach((key, index) => {
    const end = ends[index] as T | QuorateError
    if (end instanceof QuorateError) errors.set(key, end)
    else results.set(key, end)
  })
  return { results, errors }
}

/** The bytes that are under way. One call may overrun it: a value may be larger than all of it. */
class Room {
  #taken = 0
  readonly #waiting: (() => void)[] = []

  get isFull(): boolean {
    return this.#taken >= BYTES_AT_ONCE
  }

  /** Resolves when there is room, for one after the other: each makes its value only then. */
  opened(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve))
  }

  take(bytes: number): void {
    this.#taken += bytes
    this.#wake()
  }

  give(bytes: number): void {
    this.#taken -= bytes
    this.#wake()
  }

  #wake(): void {
    if (!this.isFull) this.#waiting.shift()?.()
  }
}

/** Before the first answer: sixteen of the largest values at once. */
const FIRST_GUESS_BYTES = BYTES_AT_ONCE / 16

/** What the next answer of a read of many keys is likely to bring: as much as those before it, on average. */
export class AnswerSizes {
  #bytes = 0
  #count = 0

  get likely(): number {
    return this.#count === 0 ? FIRST_GUESS_BYTES : this.#bytes / this.#count
  }

  add(bytes: number): void {
    this.#bytes += bytes
    this.#count++
  }
}

/** Any other exception is a fault of the program and goes up. */
function quorateErrorOf(error: unknown): QuorateError {
  if (error instanceof QuorateError) return error
  throw error
}

/** What `getMany` is to read. Throws `QUORATE_INVALID_OPTION` for anything but a list. */
export function checkKeys(keys: unknown): readonly string[] {
  if (!Array.isArray(keys)) throw invalid('keys is not a list: give the keys as an array of strings')
  if (keys.length > KEYS_MAX) throw tooMany()
  // Read once: a list may change while calls are under way.
  return Array.from(keys as unknown[], checkOne)
}

/** What `putMany` is to write. Throws `QUORATE_INVALID_OPTION` for anything but pairs of a key and a value. */
export function checkPairs(entries: unknown): readonly (readonly [string, unknown])[] {
  if (typeof entries !== 'object' || entries === null || !(Symbol.iterator in entries)) throw noPairs()
  const pairs: (readonly [string, unknown])[] = []
  for (const pair of entries as Iterable<unknown>) {
    if (!Array.isArray(pair) || pair.length !== 2) throw noPairs()
    // What is iterated over may have no end.
    if (pairs.length === KEYS_MAX) throw tooMany()
    const [key, value] = pair as readonly unknown[]
    pairs.push([checkOne(key), value])
  }
  return pairs
}

/** What is no text is no key of anything. One that is too long, or empty, fails under its own name later. */
function checkOne(key: unknown): string {
  if (typeof key === 'string') return key
  throw invalid(`${shown(key)} is among the keys: use strings`)
}

function noPairs(): QuorateError {
  return invalid('entries are not pairs: give [key, value] arrays, or a Map')
}

function tooMany(): QuorateError {
  return invalid(`more than ${KEYS_MAX} keys: use several calls`)
}

/**
 * The values of many keys: a `Map` of those that are there. Asking it for a key that could not be read throws that key's
 * error, so that a failure does not pass for an absent key.
 */
export class MapValues<V> extends Map<string, V> implements Many<V> {
  /** Keys that could not be read, and why. */
  readonly errors: ReadonlyMap<string, QuorateError>

  constructor(values: Iterable<readonly [string, V]>, errors: ReadonlyMap<string, QuorateError>) {
    super(values)
    this.errors = errors
  }

  /** The same map, by the name that results have in `getMany` of a keyspace. */
  get results(): ReadonlyMap<string, V> {
    return this
  }

  /** An object of the values that are there. */
  toJSON(): Readonly<Record<string, V>> {
    return Object.fromEntries(this)
  }

  override get(key: string): V | undefined {
    const error = this.errors.get(key)
    if (error !== undefined) throw error
    return super.get(key)
  }
}

/** For calls that are to have succeeded for every key: throws the first error, with the number of keys that failed. */
export function allOf<T>(outcome: Many<T>): Many<T> {
  const { errors, results } = outcome
  const [first] = errors
  if (first === undefined) return outcome
  const [key, error] = first
  const { code, outcome: became, retry, required, received, replicas } = error
  const message = `${errors.size} of ${errors.size + results.size} keys failed, the first of them ${JSON.stringify(key)}: ${error.message}`
  throw new QuorateError(code, message, {
    outcome: results.size > 0 ? 'unknown' : became,
    retry,
    replicas,
    ...(required !== undefined && { required }),
    ...(received !== undefined && { received }),
    cause: error,
  })
}
