/**
 * Remembers what was prepared for a name and its options, so that a program can ask for a new handle in every call.
 *
 * Options are compared by their content, since such a program writes them as a literal. All functions count as equal: the only
 * option that is one is `resolve`, which each handle keeps for itself.
 */
import { RecentMap } from '../../core/base/recent-map.ts'

export interface Prepared {
  /** False once its keyspace is known to be dropped. */
  isCurrent(): boolean
}

interface Entry<Value> {
  readonly options: unknown
  readonly value: Value
}

const NAMES_MAX = 1_024
const ENTRIES_OF_NAME_MAX = 8
/** No valid option is nested deeper. */
const DEPTH_MAX = 4

function anyFunction(): void {}

export class HandleCache<Value extends Prepared> {
  readonly #entries = new RecentMap<string, Entry<Value>[]>(NAMES_MAX)
  readonly #membership: { readonly layout: unknown }
  /** Options are checked against the members, so entries last for one layout. */
  #layout: unknown

  constructor(membership: { readonly layout: unknown }) {
    this.#membership = membership
  }

  get(name: string, options: unknown): Value | undefined {
    if (this.#layout !== this.#membership.layout) return undefined
    for (const entry of this.#entries.get(name) ?? [])
      if (isSame(entry.options, options) && entry.value.isCurrent()) return entry.value
    return undefined
  }

  /** Prepares a value from a copy of the options, which the caller may change later. */
  add<Options>(name: string, given: Options, prepare: (options: Options) => Value): Value {
    if (given !== undefined && !isPlain(given)) return prepare(given)
    const options = copyOf(given, DEPTH_MAX)
    const value = prepare(options as Options)
    if (this.#layout !== this.#membership.layout) this.#entries.clear()
    this.#layout = this.#membership.layout
    const others = this.#entries.get(name)?.slice(0, ENTRIES_OF_NAME_MAX - 1) ?? []
    this.#entries.set(name, [{ options, value }, ...others])
    return value
  }
}

function isPlain(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype
}

function copyOf(value: unknown, depth: number): unknown {
  if (typeof value === 'function') return anyFunction
  if (depth === 0) return value
  if (Array.isArray(value)) return value.map((element) => copyOf(element, depth - 1))
  if (!isPlain(value)) return value
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, copyOf(field, depth - 1)]))
}

function isSame(kept: unknown, given: unknown): boolean {
  if (kept === given) return true
  if (kept === anyFunction) return typeof given === 'function'
  if (Array.isArray(kept))
    return Array.isArray(given) && kept.length === given.length && kept.every((one, at) => isSame(one, given[at]))
  if (!isPlain(kept) || !isPlain(given)) return false
  for (const name in kept) if (!isSame(kept[name], given[name])) return false
  for (const name in given) if (!Object.hasOwn(kept, name)) return false
  return true
}
