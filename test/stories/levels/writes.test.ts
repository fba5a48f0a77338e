/** A write needs its write quorum and nothing else, and its receipt describes the whole call. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inRack, KEYS } from '../../support/rack.ts'

const UNAVAILABLE = { code: 'QUORATE_UNAVAILABLE', outcome: 'none' }

test.each([{ r: 3, w: 1 }, { r: 3, w: 2 }, { r: 3, w: 1, conflicts: 'lww' as const }, { write: 'a and b or c' }])(
  'writes of a map with %j: without a read quorum they succeed at once, and only sets at a majority are strict',
  (options) =>
    inRack({}, async (rack) => {
      await rack.named('abc')
      const events = rack.node('a').map('events', options)
      expect((await events.set('first', 1)).strict).toBe(true)
      rack.crash('c')
      await sleep(3_000)
      const { results } = await events.setMany({ one: 1, two: 2 })
      const [set, deleted] = [await events.set('first', 2), await events.delete('one')]
      for (const receipt of [set, deleted, ...results.values()]) {
        expect(receipt.strict).toBe(receipt !== deleted && 'w' in options && options.w === 2)
        expect(receipt.ms).toBeLessThan(100)
      }
      expect(rack.node('a').health().failed).toEqual({})
      await rack.named('c', 'abc')
      await sleep(3_000)
      expect([...(await events.getMany(['first', 'one', 'two'])).values()]).toEqual([2, 2])
    }),
)

test('a set without a read quorum: replaces what only another reachable replica holds', () =>
  inRack({ exchangeMs: 0 }, async (rack) => {
    await rack.named('abc')
    const at = (id: string) => rack.node(id).map('events', { r: 3, w: 1 })
    await Promise.all([at('a').get('key'), at('b').get('key')])
    rack.crash('c')
    rack.cutOff('b')
    await sleep(3_000)
    await at('b').set('key', 'old')
    rack.heal()
    while (rack.node('a').status().replicas['b']?.state !== 'reachable') await sleep(1)
    await at('a').set('key', 'new')
    expect((await at('a').details('key', { r: 2 })).siblings).toEqual(['new'])
  }))

test('a set beside a replica that has just fallen silent: succeeds within its timeout, and its receipt has all of its time', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const events = rack.node('a').map('events', { r: 3, w: 1 })
    await events.set('key', 1)
    rack.cutOff('c')
    const startedAtMs = performance.now()
    const receipt = await events.set('key', 2, { timeoutMs: 400 })
    expect(receipt.strict).toBe(false)
    expect(receipt.ms).toBeCloseTo(performance.now() - startedAtMs, 0)
    expect(receipt.replicas['b']?.ms).toBeLessThan(100)
  }))

test('readFirst: with false a set waits for no other replica, and with true it needs a read quorum', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const events = (readFirst: boolean) => rack.node('a').map('events', { r: 3, w: 1, readFirst })
    expect(await events(true).set('key', 1)).toMatchObject({ strict: true, spare: 0 })
    rack.cutOff('a')
    const receipt = await events(false).set('key', 2)
    expect(receipt).toMatchObject({ strict: false, reached: 1 })
    expect(receipt.ms).toBeLessThan(50)
    await sleep(3_000)
    await expect(events(true).set('key', 3)).rejects.toMatchObject(UNAVAILABLE)
    expect(() => events('yes' as never)).toThrow(/readFirst/)
  }))

test('removals from a set: need only their level, also in a session', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const node = rack.node('a')
    const sets = [
      node.map('tags', { type: 'set', r: 3, w: 1 }),
      node.map('likes', { type: 'set', level: 'one' }).with(node.session()),
    ]
    for (const set of sets) await set.addMany('key', [1, 2])
    rack.crash('bc')
    await sleep(3_000)
    for (const set of sets) {
      expect((await set.remove('key', 1)).strict).toBe(false)
      expect([...(await set.get('key', { r: 1 }))]).toEqual([2])
    }
  }))

test('a set with R = 3, W = 1: a delete behind a cut says that it is not strict, and an element that it could not see stays', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const tags = (name: string) => rack.node(name).map('tags', { type: 'set', r: 3, w: 1 })
    await tags('a').add('post', 'seen')
    await tags('b').get('post')
    rack.cutOff('a')
    await tags('b').add('post', 'unseen')
    await sleep(3_000)
    const careful = rack.node('a').map('tags', { type: 'set', readFirst: true })
    await expect(careful.delete('post')).rejects.toMatchObject(UNAVAILABLE)
    expect((await tags('a').delete('post')).strict).toBe(false)
    rack.heal()
    await sleep(3_000)
    expect([...(await tags('c').get('post'))]).toEqual(['unseen'])
  }))

test('r and w: name the reading and the writing step of every method, and the level of the handle names the rest', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const node = rack.node('a')
    const [carts, weak, raw] = [node.map('carts'), node.map('carts', { level: 'one' }), node.keyspace('carts')]
    await Promise.all([carts.set('alice', 1), weak.get('alice')])
    expect((await raw.update('alice', () => 1, { r: 1, w: 3 })).receipt.strict).toBe(false)
    rack.crash('bc')
    await sleep(3_000)
    await expect(carts.update('alice', () => 2, { w: 1 })).rejects.toMatchObject(UNAVAILABLE)
    expect(await carts.update('alice', () => 2, { r: 1, write: 'one' })).toBe(2)
    expect(await weak.update('alice', () => 3, { w: 1 })).toBe(3)
    expect(await weak.update('alice', () => 4, { r: 1 })).toBe(4)
    await expect(weak.update('alice', () => 5, { level: 1, r: 1 })).rejects.toThrow(/not both/)
    expect((await carts.entries({ r: 1 }).next()).value).toEqual(['alice', 4])
    expect(await carts.clear({ level: 'one' })).toBe(1)
  }))

test('a stalled disk: calls go round it, margins and readiness count it as failed, and all returns with the disk', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const kinds = [{}, { level: 'one' }, { mode: 'cp' }, { mode: 'cp', leader: true }] as const
    const maps = (id: string) => kinds.map((options, at) => rack.node(id).map<number>(`map-${at}`, options))
    for (const stalled of 'abc') {
      const all = ['a', 'b', 'c'].flatMap(maps)
      const other = rack.node(stalled === 'a' ? 'b' : 'a')
      for (const map of all) await map.set('first', 1)
      const { disk } = rack.machine(stalled)
      const { flushMs } = disk
      disk.flushMs = 40_000
      await other.map('map-0').set('first', 2)
      await sleep(8_000)
      for (const map of all) {
        await Promise.all(KEYS.slice(0, 8).map((key) => map.update(key, (count = 0) => count + 1)))
        await map.set('first', 3)
        await map.keys().next()
      }
      expect(other.health().keyspaces[0]?.margins).toMatchObject({ read: 0, write: 0 })
      expect([other.health().ready, rack.node(stalled).health().ready]).toEqual([true, false])
      disk.flushMs = flushMs
      await sleep(45_000)
      expect(other.health().keyspaces[0]?.margins).toMatchObject({ read: 1, write: 1 })
      expect(rack.node(stalled).health().ready).toBe(true)
    }
  }))
