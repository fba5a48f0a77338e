import * as fc from 'fast-check'
import { describe, expect, it, vi } from 'vitest'
import { compareKeys } from '../../../../../src/core/base/key-order.ts'
import { positionHash, hashPositionOf, type PositionRange } from '../../../../../src/core/model/hash-tree/hash-tree.ts'
import { ByteWriter } from '../../../../../src/runtime/codec/bytes.ts'
import { KeyTable } from '../../../../../src/runtime/storage/memory/key-table.ts'
import { RecordArena } from '../../../../../src/runtime/storage/memory/record-arena.ts'
import { holds } from '../../../../support/property.ts'
import { SEARCH } from '../../../../support/effort.ts'

const KEYSPACE = 7

/** A table with records that hold their key and nothing else, and a map that tells what it must say. */
class Tried {
  readonly #arena = new RecordArena(() => {})
  readonly table = new KeyTable(KEYSPACE, this.#arena)
  readonly model = new Map<string, number>()

  add(key: string): void {
    const writer = new ByteWriter()
    writer.text(key)
    const record = this.#arena.add(writer)
    this.table.add(key, record)
    this.model.set(key, record)
  }

  remove(key: string): void {
    const record = this.model.get(key) as number
    this.table.remove(key, record)
    this.#arena.remove(record)
    this.model.delete(key)
  }

  /** What the table says of these keys and its own, and of these ranges. */
  answers(others: readonly string[], ranges: readonly PositionRange[]): object {
    return {
      found: [...this.model.keys(), ...others].map((key) => this.table.find(key)),
      within: ranges.map((range) => [...this.table.within(range)]),
    }
  }

  /** What it has to say. */
  expected(others: readonly string[], ranges: readonly PositionRange[]): object {
    return {
      found: [...this.model.keys(), ...others].map((key) => this.model.get(key)),
      within: ranges.map((range) => this.#expected(range)),
    }
  }

  #expected({ partition, from, to }: PositionRange): readonly object[] {
    return [...this.model]
      .map(([key, record]) => ({ key, record, keyspace: KEYSPACE, ...hashPositionOf({ keyspace: KEYSPACE, key }) }))
      .filter((each) => each.partition === partition && each.position >= from && each.position < to)
      .toSorted((a, b) => a.position - b.position || compareKeys(a.key, b.key))
      .map(({ keyspace, position, key, record }) => ({ keyspace, position, key, record }))
  }
}

/** All keys of one partition, and half of its positions. */
function rangesOf(key: string): readonly PositionRange[] {
  const { partition } = hashPositionOf({ keyspace: KEYSPACE, key })
  return [
    { partition, from: 0, to: 2 ** 32 },
    { partition, from: 2 ** 30 + 1, to: 2 ** 31 + 12_345 },
  ]
}

describe('key table', () => {
  it('any keys added and removed: are found as in a map, and by place', async () => {
    const key = fc.string({ unit: fc.constantFrom('a', 'b', 'é', 'Ã', '©', '😀', '\uffff'), maxLength: 4 })
    await holds(
      fc.property(fc.array(key, { maxLength: 600, size: 'max' }), key, (changes, other) => {
        const tried = new Tried()
        for (const each of changes) {
          if (tried.model.has(each)) tried.remove(each)
          else tried.add(each)
        }
        expect(tried.answers([...changes, other], [...rangesOf(other), ...rangesOf(changes[0] ?? '')])).toEqual(
          tried.expected([...changes, other], [...rangesOf(other), ...rangesOf(changes[0] ?? '')]),
        )
      }),
    )
  })

  it('many keys: each is found, also after most are gone', () => {
    const tried = new Tried()
    const keys = Array.from({ length: 20_000 }, (_, i) => `key-${i}`)
    for (const key of keys) tried.add(key)
    expect(tried.answers(['key-20000'], rangesOf('key-1'))).toEqual(tried.expected(['key-20000'], rangesOf('key-1')))
    for (const key of keys) if (!key.endsWith('7')) tried.remove(key)
    expect(tried.answers(keys, rangesOf('key-1'))).toEqual(tried.expected(keys, rangesOf('key-1')))
  })

  it('keys that were chosen to meet in one slot: are found, come and go', () => {
    const crowd: string[] = []
    for (let i = 0; crowd.length < 700; i++) if (positionHash(KEYSPACE, `${i}`) >>> 20 === 5) crowd.push(`${i}`)
    const tried = new Tried()
    for (const key of crowd) tried.add(key)
    expect(tried.answers(['other'], rangesOf(crowd[0] as string))).toEqual(
      tried.expected(['other'], rangesOf(crowd[0] as string)),
    )
    for (const key of crowd.slice(100, 400)) tried.remove(key)
    expect(tried.answers(crowd, rangesOf(crowd[0] as string))).toEqual(
      tried.expected(crowd, rangesOf(crowd[0] as string)),
    )
    for (const key of crowd.slice(100, 200)) tried.add(key)
    for (let i = 0; i < 5000; i++) tried.add(`more-${i}`)
    expect(tried.answers(crowd, rangesOf(crowd[0] as string))).toEqual(
      tried.expected(crowd, rangesOf(crowd[0] as string)),
    )
  })

  it(
    'keys that come in the order of their places, as in an exchange: a look at one place reads few of the others',
    SEARCH,
    () => {
      const tried = new Tried()
      const read = vi.spyOn(RecordArena.prototype, 'text')
      const names = Array.from({ length: 20_000 }, (_, i) => `key-${i}`)
        .map((key) => ({ key, ...hashPositionOf({ keyspace: KEYSPACE, key }) }))
        .toSorted((a, b) => a.partition - b.partition || a.position - b.position)
      let reads = 0
      for (const { key, partition, position } of names) {
        tried.add(key)
        const before = read.mock.calls.length
        const found = [...tried.table.within({ partition, from: position, to: position + 1 })]
        reads += read.mock.calls.length - before
        expect(found.map((placed) => placed.key)).toContain(key)
      }
      read.mockRestore()
      expect(reads).toBeLessThan(2 * names.length)
      const half = rangesOf('key-1')
      expect(tried.answers([], half)).toEqual(tried.expected([], half))
      for (const { key } of names.slice(0, 15_000)) tried.remove(key)
      expect(tried.answers([], half)).toEqual(tried.expected([], half))
    },
  )
})
