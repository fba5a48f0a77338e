/** `expire`, and updates that delete their key or leave it absent. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { REMOVE, type MapOptions } from '../../../src/index.ts'
import { errorOf } from '../../support/clusters.ts'
import { inRack } from '../../support/rack.ts'

const resolve = (siblings: number[]): number => Math.max(...siblings)
const STRICT: readonly MapOptions<number>[] = [{}, { resolve }, { mode: 'cp' }, { mode: 'cp', leader: true }]
const RENEWABLE = STRICT.filter((options) => !('resolve' in options))
const ALL: readonly MapOptions<number>[] = [...RENEWABLE, { level: 'one' }, { ttlMs: 500 }]

test.for(ALL)('expire in %o: moves and removes the expiry, and creates no key', (options) =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const map = rack.node('a').map('logins', options)
    await map.setMany({ longer: 1, shorter: 2, forever: 3, over: 4 }, { ttlMs: 2_000 })
    const found = [
      map.expire('longer', 9_000),
      map.expire('shorter', 100),
      map.expire('forever', Infinity),
      map.expire('none', 9_000),
    ]
    expect(await Promise.all(found)).toEqual([true, true, true, false])
    await sleep(1_000)
    expect(await map.has('shorter')).toBe(false)
    await sleep(2_000)
    expect(await map.expire('over', 9_000)).toBe(false)
    expect(await Array.fromAsync(map.values())).toEqual([3, 1])
    expect((await map.details('forever')).expiresAt).toBeUndefined()
    for (const ttlMs of [0, NaN, 'keep', undefined])
      expect((await errorOf(map.expire('longer', ttlMs as number))).code).toBe('QUORATE_INVALID_OPTION')
  }),
)

test.for(ALL)('expire in %o beside a delete, at any distance: the key is gone', (options) =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const [one, other] = [rack.node('a').map('logins', options), rack.node('b').map('logins', options)]
    for (let gapMs = -8; gapMs <= 8; gapMs += 0.5) {
      const key = `at ${gapMs}`
      await one.set(key, 1)
      await sleep(30)
      await Promise.all([
        sleep(10).then(() => one.expire(key, 60_000)),
        sleep(10 + gapMs).then(() => other.delete(key)),
      ])
    }
    await sleep(200)
    expect(await Array.fromAsync(rack.node('c').map('logins', options).keys())).toEqual([])
  }),
)

test.for<MapOptions<number>>([{}, { resolve }])('expire at level one, beyond a cut: a delete wins for %o', (options) =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const [one, other] = [rack.node('a').map('logins', options), rack.node('c').map('logins')]
    await one.set('alice', 1, { level: 'all' })
    rack.cutOff('c')
    await sleep(5_000)
    await one.delete('alice')
    for (let times = 0; times < 2; times++) expect(await other.expire('alice', 60_000, { level: 'one' })).toBe(true)
    rack.heal()
    await sleep(5_000)
    expect(await one.get('alice', { level: 'all' })).toBeUndefined()
  }),
)

test.for(RENEWABLE)('expire in %o beside updates: loses none of them', (options) =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const maps = ['a', 'b', 'c'].map((name) => rack.node(name).map('hits', options))
    await Promise.all(
      maps.flatMap((map) =>
        [1, 2, 3].flatMap(() => [map.update('home', (hits = 0) => hits + 1), map.expire('home', 60_000)]),
      ),
    )
    expect(await maps[0]?.details('home')).toMatchObject({ value: 9, expiresAt: expect.any(Date) as Date })
  }),
)

test('expire with resolve: is refused, since a concurrent set would be merged with the old value', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const map = rack.node('a').map('roles', { resolve })
    await map.set('alice', 1)
    expect((await errorOf(map.expire('alice', 1_000))).code).toBe('QUORATE_INVALID_OPTION')
    expect(await map.details('alice')).toMatchObject({ value: 1, expiresAt: undefined })
  }))

test('expire in a last-writer-wins map: is refused, since its timestamp would win over a delete', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const map = rack.node('a').map('logins', { conflicts: 'lww' })
    await map.set('alice', 1)
    expect((await errorOf(map.expire('alice', 1_000, { level: 'one' }))).code).toBe('QUORATE_INVALID_OPTION')
  }))

const countDown = (left: number | undefined): number | typeof REMOVE | undefined =>
  left && (left === 1 ? REMOVE : left - 1)
const FUNCTIONS = [countDown, async (left: number | undefined) => countDown(left)]

test.for(STRICT.flatMap((options) => FUNCTIONS.map((change) => [options, change] as const)))(
  'updates in %o that count down: one removes the key, and later ones write nothing',
  ([options, change]) =>
    inRack({}, async (rack) => {
      await rack.named('abc')
      const [one, other] = [rack.node('a').map('tickets', options), rack.node('b').map('tickets', options)]
      await one.set('show', 5, { ttlMs: 60_000 })
      const left = await Promise.all([one, other].flatMap((map) => [1, 2, 3, 4].map(() => map.update('show', change))))
      expect(left.filter((count) => count !== undefined).toSorted((a, b) => a - b)).toEqual([1, 2, 3, 4])
      expect(await other.has('show')).toBe(false)
      const again = [one.set('show', 1), one.update('show', change), one.update('show', (count = 6) => count + 1)]
      expect((await Promise.all(again)).slice(1)).toEqual([undefined, 7])
      expect([await one.update('never', change), await one.update('never', () => REMOVE)]).toEqual([
        undefined,
        undefined,
      ])
      expect((await one.details('never')).versions).toEqual([])
      expect((await errorOf(one.update('show', () => undefined))).code).toBe('QUORATE_INVALID_OPTION')
    }),
)
