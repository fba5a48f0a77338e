/** Calls on many keys mean the same at every size, and hide no failure. */
import { inspect } from 'node:util'
import { describe, expect, test } from 'vitest'
import { KeyvQuorate } from '../../../src/adapters/keyv.ts'
import { explore } from '../../../src/tools/testing/index.ts'

const ONCE = { seed: '1:none' }
/** A call then has four keys in flight, where it has 1,024 by default. */
const NARROW = { ...ONCE, inFlightMax: 8 }

describe.for([{ mode: 'ap' }, { mode: 'cp' }] as const)('$mode', (options) => {
  test('getMany with a failed key: throws for each use that would miss it, until errors is read', () =>
    explore(ONCE, async ({ nodes: [a] }) => {
      await a.map('bans', options).set('eve', true)
      const keyspace = a.keyspace('bans', options as { mode: 'ap' })
      for (const found of [await a.map('bans').getMany(['eve', '']), await keyspace.getMany(['eve', ''])]) {
        const { results } = found
        const uses = [
          () => results.has(''),
          () => results.get(''),
          () => results.size,
          () => [...results],
          () => results.keys(),
          () => results.values(),
          () => results.entries(),
          () => JSON.stringify(found),
        ]
        expect([results.has('eve'), inspect(found)]).toEqual([true, expect.stringContaining('eve')])
        for (const use of uses) expect(use).toThrow(expect.objectContaining({ code: 'QUORATE_INVALID_OPTION' }))
        expect([[...found.errors.keys()], [...results.keys()]]).toEqual([[''], ['eve']])
      }
    }))

  describe.for([2, 20, 140])('setMany of %i keys', (length) => {
    const pairs = () => Array.from({ length }, (_, at) => [`key ${at}`, { hits: 7 }] as [string, { hits: number }])
    const last = `key ${length - 1}`

    test('stores the values of its call, and a clear behind it finds all keys', () =>
      explore(NARROW, async ({ nodes: [a] }) => {
        const [map, given] = [a.map('counts', options), pairs()]
        const written = map.setMany(given)
        for (const [, value] of given) value.hits = 0
        await written
        expect(await map.get(last)).toEqual({ hits: 7 })
        await map.clear()
        expect((await Promise.all([map.setMany(given), map.clear()]))[1]).toBe(length)
      }))

    test.for([undefined, 'keep'] as const)('that keeps the expiry: undoes no later set with ttlMs %s', (ttlMs) =>
      explore(NARROW, async ({ nodes: [a] }) => {
        const map = a.map('counts', options)
        for (const when of ['while it opens', 'once it is open']) {
          await Promise.all([map.setMany(pairs(), { ttlMs: 'keep' }), map.set(last, when, { ttlMs })])
          expect(await map.get(last)).toBe(when)
        }
      }),
    )
  })

  test('a batch of Keyv with several times to live: undoes no later set', () =>
    explore(ONCE, async ({ nodes: [a] }) => {
      const keyv = new KeyvQuorate(a.map('cache', options))
      await Promise.all([
        keyv.setMany([
          { key: 'x', value: 1, ttl: 9_000 },
          { key: 'y', value: 1 },
        ]),
        keyv.set('y', 2),
      ])
      expect(await keyv.getMany(['x', 'y'])).toEqual([1, 2])
    }))

  test('deletes of Keyv: ignore the bound of the map', () =>
    explore(ONCE, async ({ nodes: [a, b] }) => {
      const keyv = new KeyvQuorate(a.map('cache', { ...options, maxStaleMs: 60_000 }))
      await keyv.getMany(['x', 'y'])
      await b.map('cache').setMany({ x: 1, y: 1 })
      expect([await keyv.delete('x'), await keyv.deleteMany(['y'])]).toEqual([true, true])
      expect((await b.map('cache').getMany(['x', 'y'])).size).toBe(0)
    }))
})
