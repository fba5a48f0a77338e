/**
 * A replicated map as an abstract-level database, `new QuorateLevel(store.map('level'))`.
 *
 * Batches are not atomic, and iterators see writes that happen meanwhile. Keys are read in pages, in both directions, so
 * iterators take little memory however large the map is.
 */
import { AbstractIterator, AbstractLevel, type AbstractDatabaseOptions } from 'abstract-level'
import type { ReplicatedMap } from '../api/maps/map.ts'
import { keyOfText, rangeOf, textBefore, textBehind, textOfKey, type KeyRange, type RangeOptions } from './key-range.ts'
import { throwRepeatable } from '../api/calls/call-errors.ts'

export type { AbstractDatabaseOptions, AbstractLevel } from 'abstract-level'

const PAGE = 256
const BOUND_CHARS_MAX = 256
/** The limit of the map's bulk calls. */
const BULK_KEYS = 100_000

type Operation =
  | { readonly type: 'put'; readonly key: Buffer; readonly value: Buffer }
  | { readonly type: 'del'; readonly key: Buffer }

interface IteratorOptions extends RangeOptions {
  readonly reverse: boolean
  readonly limit: number
}

export class QuorateLevel<K = string, V = string> extends AbstractLevel<Buffer, K, V> {
  readonly #map: ReplicatedMap<Buffer>

  constructor(map: ReplicatedMap, options?: AbstractDatabaseOptions<K, V>) {
    super({ encodings: { buffer: true }, implicitSnapshots: false, has: true }, options)
    this.#map = map as ReplicatedMap<Buffer>
  }

  /** @internal */
  _get(key: Buffer): Promise<Buffer | undefined> {
    return this.#map.get(textOfKey(key))
  }

  /** @internal */
  _getMany(keys: readonly Buffer[]): Promise<(Buffer | undefined)[]> {
    return this.#valuesOf(keys)
  }

  /** @internal */
  _has(key: Buffer): Promise<boolean> {
    return this.#map.has(textOfKey(key))
  }

  /** @internal */
  async _hasMany(keys: readonly Buffer[]): Promise<boolean[]> {
    return (await this.#valuesOf(keys)).map((value) => value !== undefined)
  }

  /** @internal */
  async _put(key: Buffer, value: Buffer): Promise<void> {
    await this.#map.set(textOfKey(key), value).catch(throwRepeatable)
  }

  /** @internal */
  async _del(key: Buffer): Promise<void> {
    await this.#map.delete(textOfKey(key)).catch(throwRepeatable)
  }

  /** @internal Of several operations on one key only the last takes place. */
  async _batch(operations: readonly Operation[]): Promise<void> {
    const last = [...new Map(operations.map((operation) => [textOfKey(operation.key), operation]))]
    for (let at = 0; at < last.length; at += BULK_KEYS) {
      const part = last.slice(at, at + BULK_KEYS)
      await this.#map.batch(
        part.map(([text, one]) => [text, one.type === 'put' ? { kind: 'set', value: one.value } : { kind: 'delete' }]),
      )
    }
  }

  /** @internal */
  async _clear({ reverse, limit, ...options }: IteratorOptions): Promise<void> {
    let left = limit < 0 ? Infinity : limit
    for await (const page of pagesOf(this.#map, rangeOf(options), reverse)) {
      const keys = page.slice(0, left)
      await this.#map.deleteMany(keys.map(([text]) => text))
      left -= keys.length
      if (left === 0) return
    }
  }

  /** @internal */
  _iterator(options: IteratorOptions): LevelIterator<K, V> {
    return new LevelIterator(this, this.#map, options)
  }

  async #valuesOf(keys: readonly Buffer[]): Promise<(Buffer | undefined)[]> {
    const texts = keys.map(textOfKey)
    const values = await this.#map.getMany([...new Set(texts)])
    return texts.map((text) => values.get(text))
  }
}

type Page = readonly (readonly [text: string, value: Buffer])[]

class LevelIterator<K, V> extends AbstractIterator<QuorateLevel<K, V>, K, V> {
  readonly #map: ReplicatedMap<Buffer>
  readonly #range: KeyRange
  readonly #reverse: boolean
  #pages: AsyncGenerator<Page>
  #page: Page = []
  #at = 0

  constructor(level: QuorateLevel<K, V>, map: ReplicatedMap<Buffer>, options: IteratorOptions) {
    super(level, options as object)
    this.#map = map
    this.#range = rangeOf(options)
    this.#reverse = options.reverse
    this.#pages = pagesOf(map, this.#range, this.#reverse)
  }

  /** @internal */
  async _next(): Promise<[key: Buffer, value: Buffer] | undefined> {
    while (this.#at === this.#page.length) {
      const next = await this.#pages.next()
      if (next.done === true) return undefined
      this.#page = next.value
      this.#at = 0
    }
    const [text, value] = this.#page[this.#at++] as Page[number]
    return [keyOfText(text), value]
  }

  /** @internal A target outside of the range ends the iterator. */
  _seek(target: Buffer): void {
    const text = textOfKey(target)
    const { from, end } = this.#range
    const isInside = text >= from && text < end
    const range = this.#reverse ? { from, end: textBehind(text) } : { from: text, end }
    this.#pages = pagesOf(this.#map, isInside ? range : { from, end: from }, this.#reverse)
    this.#page = []
    this.#at = 0
  }
}

/** The entries of a range. Each page is a scan of its own, so that an idle iterator holds nothing open. */
async function* pagesOf(map: ReplicatedMap<Buffer>, { from, end }: KeyRange, reverse: boolean): AsyncGenerator<Page> {
  if (from >= end) return
  // A bound may be longer than any key. The scan then ends a little beyond it.
  const before = end.length > BOUND_CHARS_MAX ? `${end.slice(0, BOUND_CHARS_MAX)}\u{10FFFF}` : end
  const range = { after: textBefore(from), before }
  for (;;) {
    const page = await Array.fromAsync(map.entries({ ...range, reverse, limit: PAGE }))
    yield page.filter(([text]) => text < end)
    const last = page[PAGE - 1]
    if (last === undefined) return
    range[reverse ? 'before' : 'after'] = last[0]
  }
}
