/** A scan and `clear` keep what a `get` of each key keeps. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inRack, KEYS } from '../../support/rack.ts'

async function listOf<T>(items: AsyncIterable<T>): Promise<readonly T[]> {
  const list: T[] = []
  for await (const item of items) list.push(item)
  return list
}

const WRITES = { set: ['17', 'paid'], 'set of a new key': ['18', 'new'], delete: ['17', undefined] } as const
const CASES = (['siblings', 'lww'] as const).flatMap((conflicts) => {
  return Object.entries(WRITES).map(([name, write]) => [name, conflicts, write] as const)
})

test.for(CASES)('a failed %s with %s that a scan has shown: a later get shows it too', ([, conflicts, [key, value]]) =>
  inRack({ exchangeMs: 0 }, async (rack) => {
    await rack.named('abc')
    const client = await rack.client('d', 'abc')
    const orders = (name: string) => rack.node(name).map<string>('orders', { conflicts })
    await orders('a').set('17', 'open', { level: 'all' })
    await Promise.all([client.map('orders').get('17'), orders('c').get('17')])
    for (const other of 'bc') rack.cutLink('a', other)
    const failed = rack
      .machine('a')
      .run(() => (value === undefined ? orders('a').delete(key) : orders('a').set(key, value)))
    await expect(failed).rejects.toMatchObject({ outcome: 'below-level' })
    const shown = await rack.machine('d').run(() => listOf(client.map('orders').entries({ level: 'all' })))
    expect(new Map(shown).get(key)).toBe(value)
    expect(await rack.machine('c').run(() => orders('c').get(key))).toBe(value)
  }),
)

test('a scan of copies that agree: takes one round trip', () =>
  inRack({}, async (rack) => {
    rack.spread(100)
    await rack.named('abc')
    const carts = rack.node('a').map('carts')
    await carts.setMany(
      KEYS.map((key) => [key, 1] as const),
      { level: 'all' },
    )
    const beganAtMs = performance.now()
    expect(await listOf(carts.entries())).toHaveLength(KEYS.length)
    expect(performance.now() - beganAtMs).toBeLessThan(150)
  }))

test('clear: removes values that a concurrent delete hides, and counts only the keys that the map had', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const carts = (name: string) => rack.node(name).map('carts', { r: 1, w: 1 })
    await carts('a').setMany(
      KEYS.map((key) => [key, 'old'] as const),
      { level: 'all' },
    )
    await carts('b').set('shown', 1)
    rack.cutOff('a')
    await sleep(4_000)
    await carts('a').setMany(KEYS.map((key) => [key, 'private'] as const))
    await sleep(1_000)
    await carts('b').deleteMany(KEYS)
    rack.heal()
    await sleep(20_000)
    const resolving = rack.node('b').map('carts', { resolve: ([first]) => first })
    expect((await resolving.getMany(KEYS, { level: 'all' })).size).toBe(KEYS.length)
    expect(await carts('b').clear({ level: 'all' })).toBe(1)
    expect((await resolving.getMany(KEYS, { level: 'all' })).size).toBe(0)
  }))

test('a replica with a full disk stays behind: many scans at once succeed, and displace no other call', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await rack.node('a').map('carts').set('first', 1, { level: 'all' })
    rack.machine('c').disk.isFull = true
    await sleep(5_000)
    const entries = Array.from({ length: 2_000 }, (_, at) => [`k${at}`, at] as const)
    await rack.node('a').map('carts').setMany(entries)
    const carts = rack.node('c').map('carts')
    const scans = await Promise.all(Array.from({ length: 24 }, () => listOf(carts.entries())))
    expect(new Set(scans.map(({ length }) => length))).toEqual(new Set([2_001]))

    rack.cutOff('b')
    await sleep(5_000)
    await expect(listOf(carts.keys())).rejects.toThrow(/repair: 'background'/)
    expect(await listOf(rack.node('c').map('carts', { repair: 'background' }).keys())).toHaveLength(2_001)
  }))
