/**
 * Calls on many keys at once. Each key succeeds or fails by itself.
 *
 * The calls begin together, so the coordinator sends them as batches (core/fast-path/batcher.ts). Only so many run at a time
 * that the rest of the application still finds room among the calls in flight, and in the send buffers.
 */
import { inspect } from 'node:util'
import { invalid, QuorateError, restated } from '../../core/base/errors.ts'
import { errorFrom, shown } from '../../core/base/shape.ts'
import type { Ends } from './tickets.ts'
import { nextTurn } from '../../runtime/system/timers.ts'

/** The result of a call on many keys. It has a result for each key that succeeded, and an error for each key that failed. */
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

/** Runs a call for every key. */
export async function many<T>({ keys, inFlightMax, prepare }: ManyCalls<T>): Promise<Many<T>> {
  checkDistinct(keys)
  const begin: BeginKey<T> = (index, ends) => {
    const { bytes, run } = prepare(keys[index] as string)
    ends.resolve(run(), index)
    return bytes
  }
  return gathered(keys, await runAll({ count: keys.length, inFlightMax }, begin))
}

/** Refuses a key that is given twice, since only one of two writes could be reported. */
export function checkDistinct(keys: readonly string[]): ReadonlySet<string> {
  const distinct = new Set(keys)
  if (distinct.size === keys.length) return distinct
  const repeated = keys.find((key) => !distinct.delete(key))
  throw invalid(`the key ${shown(repeated)} is listed twice: name each key once`)
}

/** Begins the call of one key, and returns about what it makes a link carry. Throws a `QuorateError` for a key that cannot be. */
export type BeginKey<T> = (index: number, ends: Ends<T>) => number

/** The result or the error of each key, at its index. Any other exception than a `QuorateError` rejects. */
export async function runAll<T>(
  { count, inFlightMax }: { readonly count: number; readonly inFlightMax: number },
  begin: BeginKey<T>,
): Promise<(T | QuorateError)[]> {
  const running = new RunningKeys<T>(Math.min(AT_ONCE_MAX, Math.max(1, Math.floor(inFlightMax / 2))))
  for (let index = 0; index < count; index++) {
    while (!running.hasRoom) await running.nextEnd()
    // A replica in this process can answer without a turn of the event loop.
    if (index > 0 && index % AT_ONCE_MAX === 0) await nextTurn()
    running.begin(index, begin)
  }
  while (running.size > 0) await running.nextEnd()
  if (running.fault !== undefined) throw running.fault
  return running.outcomes
}

/** The keys of one call that are in flight, and the outcomes of those that have ended. */
class RunningKeys<T> implements Ends<T> {
  readonly outcomes: (T | QuorateError)[] = []
  size = 0
  /** The first exception that is no `QuorateError`. */
  fault: Error | undefined
  readonly #sizeMax: number
  /** By index; -1 once the key has ended. */
  readonly #bytesOf: number[] = []
  #bytes = 0
  #wake: (() => void) | undefined

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax
  }

  /** One call may overrun the bytes, since a value can be larger than all of them. */
  get hasRoom(): boolean {
    return this.size < this.#sizeMax && this.#bytes < BYTES_AT_ONCE
  }

  nextEnd(): Promise<void> {
    return new Promise((resolve) => (this.#wake = resolve))
  }

  begin(index: number, begin: BeginKey<T>): void {
    this.outcomes.push(undefined as T)
    this.#bytesOf.push(0)
    this.size++
    try {
      const bytes = Math.ceil(begin(index, this))
      if (this.#bytesOf[index] === 0) this.#bytes += this.#bytesOf[index] = bytes
    } catch (error) {
      this.reject(error, index)
    }
  }

  readonly resolve = (out: T | Promise<T>, index: number): void => {
    if (out instanceof Promise) return this.#follow(out, index)
    this.outcomes[index] = out
    this.#ended(index)
  }

  readonly reject = (error: unknown, index: number): void => {
    if (error instanceof QuorateError) this.outcomes[index] = error
    else this.fault ??= errorFrom(error)
    this.#ended(index)
  }

  #follow(steps: Promise<T>, index: number): void {
    steps.then(
      (out) => this.resolve(out, index),
      (error: unknown) => this.reject(error, index),
    )
  }

  #ended(index: number): void {
    this.size--
    this.#bytes -= this.#bytesOf[index] as number
    this.#bytesOf[index] = -1
    this.#wake?.()
    this.#wake = undefined
  }
}

export function gathered<T>(keys: readonly string[], ends: readonly (T | QuorateError)[]): Many<T> {
  const results = new Map<string, T>()
  const errors = new Map<string, QuorateError>()
  keys.forEach((key, index) => {
    const end = ends[index] as T | QuorateError
    if (end instanceof QuorateError) errors.set(key, end)
    else results.set(key, end)
  })
  return { results, errors }
}

/** Without any answer so far: sixteen of the largest values at once. */
const FIRST_GUESS_BYTES = BYTES_AT_ONCE / 16
/** The values of an earlier call were of other keys, so they let only 128 begin at once. */
const LATER_GUESS_BYTES_MIN = BYTES_AT_ONCE / 128

/** The likely size of the next answer to a read of many keys: the average of those before it. */
export class AnswerSizes {
  readonly #guess: number
  #bytes = 0
  #count = 0

  /** @param earlier those of the last call */
  constructor(earlier?: AnswerSizes) {
    this.#guess = earlier === undefined ? FIRST_GUESS_BYTES : Math.max(LATER_GUESS_BYTES_MIN, earlier.likely)
  }

  get likely(): number {
    return this.#count === 0 ? this.#guess : this.#bytes / this.#count
  }

  /** How many such reads may be under way together. */
  get atOnce(): number {
    return BYTES_AT_ONCE / Math.max(1, this.likely)
  }

  add(bytes: number): void {
    this.#bytes += bytes
    this.#count++
  }
}

/** A turn decodes values of this size together, which takes a few milliseconds. Each counts with some bytes more than it has. */
const TURN_DECODED_BYTES = 1024 * 1024
const VALUE_OVERHEAD_BYTES = 512

/** Spreads the decoding of many values over turns of the event loop. */
export class DecodingShare {
  #bytes = 0

  /** Counts a value. Returns false if the caller has to wait for the next turn before it decodes that value. */
  takes(sizeBytes: number): boolean {
    const hasRoom = this.#bytes < TURN_DECODED_BYTES
    this.#bytes = (hasRoom ? this.#bytes : 0) + VALUE_OVERHEAD_BYTES + sizeBytes
    return hasRoom
  }
}

/** What `getMany` is to read: each key once, at its first place. Throws as `checkKeys` does. */
export function distinctKeys(keys: unknown): readonly string[] {
  return [...new Set(checkKeys(keys))]
}

/** The keys of a call. Throws `QUORATE_INVALID_OPTION` for anything but a list. */
export function checkKeys(keys: unknown): readonly string[] {
  if (!Array.isArray(keys))
    throw invalid(`keys is not a list, but ${shown(keys)}: give the keys as an array of strings`)
  if (keys.length > KEYS_MAX) throw tooMany()
  // Read once: a list may change while calls are under way.
  return [...(keys as unknown[])].map(checkOne)
}

/** What `putMany` is to write. Throws `QUORATE_INVALID_OPTION` for anything but pairs of a key and a value. */
export function checkPairs(entries: unknown): {
  readonly keys: readonly string[]
  readonly values: readonly unknown[]
} {
  if (typeof entries !== 'object' || entries === null || !(Symbol.iterator in entries)) throw noPairs(entries)
  const keys: string[] = []
  const values: unknown[] = []
  for (const pair of entries as Iterable<unknown>) {
    if (!Array.isArray(pair) || pair.length !== 2) throw noPairs(pair)
    // What is iterated over may have no end.
    if (keys.length === KEYS_MAX) throw tooMany()
    keys.push(checkOne(pair[0]))
    values.push(pair[1])
  }
  return { keys, values }
}

/** What is no text is no key of anything. One that is too long, or empty, fails under its own name later. */
function checkOne(key: unknown): string {
  if (typeof key === 'string') return key
  throw invalid(`${shown(key)} is among the keys: use strings`)
}

function noPairs(given: unknown): QuorateError {
  return invalid(`entries are not pairs, but ${shown(given)}: give [key, value] arrays, or a Map`)
}

function tooMany(): QuorateError {
  return invalid(`more than ${KEYS_MAX} keys: use several calls`)
}

/**
 * The result of `map.getMany`: a `Map` of the keys that exist. Keys that could not be read are listed in `errors`, and `get`
 * throws the error of such a key. Until your program has read `errors`, every other use that would leave out a failed key throws
 * too: `has` of that key, `size`, iteration and `JSON.stringify`. That keeps a program from mistaking a failed key for an absent
 * key.
 */
export class MapValues<V> extends Map<string, V> implements Many<V> {
  /** Keys that could not be read, and why. */
  readonly errors: ReadonlyMap<string, QuorateError>
  readonly #errors: ReadonlyMap<string, QuorateError>

  constructor(values: Iterable<readonly [string, V]>, errors: ReadonlyMap<string, QuorateError>) {
    super(values)
    this.errors = this.#errors = errors
  }

  /** This `Map` itself, under the name that the result of a keyspace's `getMany` uses. */
  get results(): ReadonlyMap<string, V> {
    return this
  }

  /** Returns the keys and values as a plain object. */
  toJSON(): Readonly<Record<string, V>> {
    return Object.fromEntries(this)
  }

  override get(key: string): V | undefined {
    const error = this.#errors.get(key)
    if (error !== undefined) throw error
    return super.get(key)
  }
}

const USES_OF_ALL_KEYS = ['keys', 'values', 'entries', 'forEach', 'toJSON', Symbol.iterator] as const

/**
 * Makes each use of the results throw that would leave out a failed key, until the program reads `errors`.
 * @internal
 */
export function guarded<Read extends Many<unknown>>(read: Read): Read {
  const { results, errors } = read
  const [first] = errors
  if (first === undefined) return read
  const rest = new Map(results)
  const refuse = (): never => {
    const [key, error] = first
    const message = `${error.message}; ${errors.size} of the keys could not be read: check \`errors\` before using the others`
    throw restated(error, { message, key })
  }
  const unlessFailed = (key: string): string => {
    if (errors.has(key)) throw errors.get(key) as QuorateError
    return key
  }
  const { get, has } = Object.getPrototypeOf(results) as Record<'get' | 'has', (key: string) => unknown>
  const guards = new Map<PropertyKey, PropertyDescriptor>([
    ...USES_OF_ALL_KEYS.map((use) => [use, { value: refuse }] as const),
    ['size', { get: refuse }],
    ['get', { value: (key: string) => get.call(results, unlessFailed(key)) }],
    ['has', { value: (key: string) => has.call(results, unlessFailed(key)) }],
    [inspect.custom, { value: () => ({ results: rest, errors }) }],
  ])
  for (const [use, guard] of guards) Object.defineProperty(results, use, { ...guard, configurable: true })
  return Object.defineProperty(read, 'errors', {
    get: () => {
      for (const use of guards.keys()) Reflect.deleteProperty(results, use)
      return errors
    },
  })
}

/**
 * For writes that are to have succeeded for every key: throws the first error, with the number of keys that failed. The call can be
 * repeated as a whole, unless a key is refused for good, or its condition would fail on the keys that are written.
 */
export function allOf<T>(
  outcome: Many<T>,
  { isConditional = false }: { readonly isConditional?: boolean } = {},
): Many<T> {
  const { errors, results } = outcome
  const [first] = errors
  if (first === undefined) return outcome
  const [key, error] = first
  const all = [...errors.values()]
  const message = `${errors.size} of ${errors.size + results.size} keys failed, the first of them ${JSON.stringify(key)}: ${error.message}`
  const isUniform = results.size === 0 && all.every((other) => other.outcome === error.outcome)
  const ofAll = isUniform ? error.outcome : 'unknown'
  const isFinal = all.some(({ retry }) => retry === 'no') || (isConditional && ofAll !== 'none')
  const failure = restated(error, {
    message,
    key,
    outcome: ofAll,
    retry: isFinal ? 'no' : 'safe',
    operation: undefined,
  })
  if (results.size > 0) PARTLY_DONE.add(failure)
  throw failure
}

const PARTLY_DONE = new WeakSet<object>()

/** @internal Whether this is an error of `allOf` for a call in which some keys have succeeded. */
export function isPartlyDone(error: unknown): boolean {
  return error instanceof QuorateError && PARTLY_DONE.has(error)
}

/** @internal Whether keys of a `guarded` read have failed. Reading its `errors` would lift the guard. */
export function hasFailedKeys(read: Many<unknown>): boolean {
  return Object.hasOwn(read.results, 'size')
}
