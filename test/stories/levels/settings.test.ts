/** Settings for a whole fleet work among fewer members, say what they cannot keep, and take no survivor out of service. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inRack, KEYS, keysIn, settledFleet, type Rack } from '../../support/rack.ts'

const LOCAL = { read: 'local-quorum', write: 'local-quorum' } as const
const UNAVAILABLE = { code: 'QUORATE_UNAVAILABLE' }

const readyOf = (rack: Rack, names: string): boolean[] => names.split('').map((name) => rack.node(name).health().ready)

test('a fleet of one: takes the levels of a whole fleet, and its receipts count one copy', () =>
  inRack({}, async (rack) => {
    await rack.fleet('a')
    const node = rack.node('a')
    for (const level of [2, 'three', 'local-quorum', 'a and (b or c)', 'majority of @eu', '2 of @eu']) {
      expect((await node.map('orders').set('key', level, { level })).reached).toBe(1)
      expect((await node.map('orders', { level }).watch().next()).value).toMatchObject({ value: level })
    }
    for (const level of [4, 1.5, 'quorom', 'a and z'])
      await expect(node.map('orders').get('key', { level })).rejects.toMatchObject({ code: 'QUORATE_INVALID_OPTION' })
    expect(node.health().warnings).toEqual([])
    for (const mode of ['ap', 'cp'] as const)
      expect((await node.map(mode, { mode, n: 6 }).set('key', 1)).reached).toBe(1)
    expect(node.status().warnings?.[0]).toMatch(/ap has n = 6, and keeps 1 copy/)
    expect(rack.log.filter((line) => line.includes('ap has n = 6'))).toHaveLength(1)
    expect(await node.map('ap', { w: 4 }).get('key')).toBe(1)
    await node.alterKeyspace('ap', { n: 3 })
    expect(node.status().warnings).toEqual([expect.stringContaining('cp has n = 6')])
  }))

test('quorums that name replicas and zones, in the first process of a fleet: the handle works at once, and fits once they have come', () =>
  inRack({}, async (rack) => {
    await rack.fleet('a', { zone: 'eu' })
    const maps = ['a and b or c', '2 of @us'].map((write, at) => rack.node('a').map(`map-${at}`, { write }))
    expect(() => rack.node('a').map('other', { write: 'a and z' })).toThrow(/z/)
    for (const map of maps) await map.set('early', 1)
    await rack.fleet('bc', { zone: 'us' })
    await sleep(40_000)
    for (const map of maps) expect([(await map.set('key', 1)).strict, await map.get('early')]).toEqual([true, 1])
    expect(rack.node('a').health().warnings.join()).not.toContain('need all replicas')
  }))

test('two regions: six copies from the first start, updates that stay in their zone, and readiness in a partition', () =>
  inRack({}, async (rack) => {
    const carts = (name: string) => rack.node(name).map<number>('carts', { n: 6, ...LOCAL })
    const start = async (name: string): Promise<void> => {
      await rack.fleet(name, { zone: name < 'd' ? 'eu' : 'us' })
      await carts(name).set(name, 1)
    }
    await start('a')
    await Promise.all('bcdef'.split('').map(start))
    await sleep(60_000)
    expect((await carts('a').set('key', 1, { level: 'all' })).reached).toBe(6)
    expect(rack.node('a').health().warnings).toEqual([])
    await rack.node('a').map('thin').set('key', 1, { level: 'local-quorum' })
    expect(rack.node('a').health().warnings).toEqual([
      expect.stringMatching(/thin survives no failure in zone .* --n 6/),
    ])
    await sleep(1_000)
    expect(readyOf(rack, 'abcdef')).not.toContain(false)
    rack.cutOff('def')
    const startedAtMs = performance.now()
    const add = (name: string) => KEYS.map((key) => carts(name).update(key, (count = 0) => count + 1))
    await Promise.all('abcdef'.split('').flatMap(add))
    expect(performance.now() - startedAtMs).toBeLessThan(1_000)
    for (const name of 'ad') expect(new Set((await carts(name).getMany(KEYS)).values())).toEqual(new Set([3]))
    await sleep(5_000)
    expect(readyOf(rack, 'bcdef')).not.toContain(false)
  }))

test('n: 4 in a fleet of three: a fourth process comes and goes, but its silence lowers no quorum', () =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'abc')
    const node = rack.node('a')
    const flags = node.map('flags', { n: 4, r: 1, w: 4 })
    await flags.setMany(KEYS.map((key) => [key, 1] as const))
    await settledFleet(rack, 'd')
    expect((await flags.set('key', 1)).reached).toBe(4)
    await rack.stop('c')
    await sleep(400_000)
    expect((await flags.set('key', 2)).reached).toBe(3)
    await settledFleet(rack, 'e')
    rack.crash('b')
    await sleep(400_000)
    await expect(flags.set('key', 3)).rejects.toMatchObject(UNAVAILABLE)
    await settledFleet(rack, 'f')
    expect((await flags.set('key', 4)).reached).toBe(4)
    expect(await keysIn(node, 'flags')).toEqual(KEYS)
  }))

test('a write-all map with one replica down: a ready process stays ready and warns, and no other becomes ready', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await rack.node('a').map('flags', { r: 1, w: 3 }).set('sale', true)
    await sleep(3_000)
    expect(readyOf(rack, 'a')).toEqual([true])
    rack.crash('c')
    await sleep(3_000)
    expect(readyOf(rack, 'ab')).toEqual([true, false])
    expect(rack.node('a').health().warnings).toEqual([expect.stringMatching(/flags: too few replicas .* to write/)])
  }))

test('a process that is cut off: stays ready if its handles are served', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await rack.node('a').map('carts', { level: 'one' }).set('alice', 1)
    await sleep(3_000)
    expect(readyOf(rack, 'a')).toEqual([true])
    rack.cutOff('a')
    await sleep(3_000)
    expect(readyOf(rack, 'a')).toEqual([true])
    rack.node('a').map('carts')
    expect(readyOf(rack, 'a')).toEqual([false])
  }))

test('the write margin of a sloppy map: counts the fallbacks', () =>
  inRack({}, async (rack) => {
    await rack.named('abcde')
    const carts = rack.node('a').map('carts', { sloppy: true })
    await carts.set('alice', 1)
    rack.crash('de')
    await sleep(3_000)
    expect(rack.node('a').health().keyspaces[0]?.margins).toMatchObject({ read: -1, write: 0 })
    await carts.setMany(KEYS.map((key) => [key, 1] as const))
  }))
