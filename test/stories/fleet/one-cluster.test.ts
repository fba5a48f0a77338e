/** A fleet neither splits nor forgets what it has known. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inRack, KEYS, keysIn, settledFleet, urlOf } from '../../support/rack.ts'

const ENTRIES = KEYS.map((key) => [key, 1] as const)

test('two processes that are cut apart, with a new one on each side: neither side sells the seat', () =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'ab')
    await rack.node('a').map('seats', { mode: 'cp' }).set('1a', 'free')
    rack.cutOff('ac')
    const joining = rack.fleet('cd')
    await sleep(40_000)
    for (const name of 'ab') {
      const selling = rack.node(name).map('seats', { mode: 'cp' }).set('1a', name)
      await expect(selling).rejects.toMatchObject({ code: 'QUORATE_UNAVAILABLE' })
      expect(rack.node(name).health().warnings.join()).toContain('never replaced automatically')
    }
    rack.heal()
    await joining
    expect(await rack.node('d').map('seats', { mode: 'cp' }).get('1a')).toBe('free')
  }))

test('a third member that is silent for minutes: stays a missing member until a successor comes', () =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'abc')
    rack.crash('c')
    await sleep(130_000)
    expect(rack.node('a').members()).toHaveLength(3)
    expect(rack.node('a').health().warnings.join()).toContain('misses 1 of its 3 members')
    await rack.fleet('d')
    expect(rack.node('d').health()).toMatchObject({ ready: true, warnings: [] })
  }))

test('three processes that stop seconds apart: all rest, so the disk of the last one is not needed', () =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'abc')
    await rack.node('a').map('carts').setMany(ENTRIES)
    await Promise.all(['a', 'b', 'c'].map((name, at) => sleep(6_000 * at).then(() => rack.stop(name))))
    await rack.fleet('ab')
    expect(await keysIn(rack.node('a'), 'carts')).toEqual(KEYS)
  }))

test('a process whose cluster vanishes while it joins: creates no other, and keeps a new process from it', () =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'abc')
    await rack.node('a').map('carts').setMany(ENTRIES)
    rack.crash('bc')
    const waiting = rack.fleet('d')
    await sleep(5_000)
    rack.crash('a')
    await sleep(15_000)
    const later = rack.fleet('e')
    await sleep(30_000)
    expect([rack.isOpen('d'), rack.isOpen('e')]).toEqual([false, false])
    await Promise.all([rack.fleet('abc'), waiting, later])
    expect(await keysIn(rack.node('e'), 'carts')).toEqual(KEYS)
  }))

test('a process that has asked to join when the last member ends: keeps a new process from creating a cluster', () =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'abc')
    await rack.node('a').map('carts').setMany(ENTRIES)
    rack.crash('bc')
    const waiting = rack.fleet('d')
    await sleep(1_000)
    rack.crash('a')
    const later = rack.fleet('ef')
    await sleep(20_000)
    expect([rack.isOpen('d'), rack.isOpen('e'), rack.isOpen('f')]).toEqual([false, false, false])
    await Promise.all([rack.fleet('abc'), waiting, later])
    expect(await keysIn(rack.node('e'), 'carts')).toEqual(KEYS)
  }))

test('a new process whose list loses the members for a moment before they have answered: creates no cluster', () =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'ab')
    await rack.node('a').map('carts').setMany(ENTRIES)
    let listed = 'abc'
    rack.cutOff('c')
    const joining = rack.fleet('c', { discover: () => listed.split('').map(urlOf) })
    await sleep(5_000)
    listed = 'c'
    await sleep(2_000)
    listed = 'abc'
    rack.heal()
    await joining
    expect(await keysIn(rack.node('c'), 'carts')).toEqual(KEYS)
  }))

test("a process that crashes while it joins under the founder's id: does not return as a cluster of its own", () =>
  inRack({}, async (rack) => {
    await rack.fleet('a')
    await settledFleet(rack, 'bcd')
    await rack.node('b').map('carts').setMany(ENTRIES)
    rack.crash('a')
    await sleep(140_000)
    expect(rack.node('b').members()).toHaveLength(3)
    rack.crash('cd')
    void rack.fleet('e')
    await sleep(5_000)
    rack.crash('be')
    const returning = rack.fleet('e')
    await sleep(40_000)
    expect(rack.isOpen('e')).toBe(false)
    await Promise.all([rack.fleet('bcd'), returning])
    expect(await keysIn(rack.node('e'), 'carts')).toEqual(KEYS)
  }))

test('a founder that has lost its records, and restarts just before the others: is no cluster of its own', () =>
  inRack({}, async (rack) => {
    await rack.fleet('a')
    await settledFleet(rack, 'bc')
    await rack.node('b').map('carts').setMany(ENTRIES, { level: 'all' })
    rack.crash('abc')
    rack.delete('a', 'replica')
    const first = rack.fleet('a').then(() => keysIn(rack.node('a'), 'carts'))
    await sleep(2_000)
    await rack.fleet('bc')
    expect(await first).toEqual(KEYS)
  }))

test('a process without data is paused while it searches, and the fleet starts meanwhile: it joins', () =>
  inRack({}, async (rack) => {
    const opening = rack.fleet('d')
    await sleep(1_000)
    rack.machine('d').pause()
    await rack.fleet('abc', { discover: ['a', 'b', 'c'].map(urlOf) })
    await rack.node('a').map('carts').set('k', 1)
    rack.delay('abc', 'd', 200)
    rack.machine('d').resume()
    await opening
    expect(await rack.node('d').map('carts').get('k')).toBe(1)
  }))

test('a size of 1, and discovery lists a new process a moment before the one with the data: it joins', () =>
  inRack({ size: 1 }, async (rack) => {
    await rack.fleet('a')
    await rack.node('a').map('carts').set('k', 1)
    const listedAtMs = performance.now() + 500
    await rack.fleet('b', { discover: () => (performance.now() < listedAtMs ? ['b'] : ['a', 'b']).map(urlOf) })
    expect(await rack.node('b').map('carts').get('k')).toBe(1)
  }))

test.for([0, 400, 30_000])(
  'a member returns empty after %d ms, and its own connections are refused: it hears of the cluster, and creates no other',
  (downMs) =>
    inRack({}, async (rack) => {
      await settledFleet(rack, 'abc')
      await rack.node('b').map('seats', { mode: 'cp' }).set('1a', 'ada')
      rack.crash('a')
      rack.wipe('a')
      await sleep(downMs)
      const allow = rack.refuseOutgoing('a')
      const joining = rack.fleet('a')
      await sleep(70_000)
      expect(rack.isOpen('a')).toBe(false)
      expect(rack.log.findLast((line) => line.includes(' a: '))).toContain(
        'know of a cluster that this one cannot reach',
      )
      allow()
      await joining
      expect(await rack.node('a').map('seats', { mode: 'cp' }).get('1a')).toBe('ada')
    }),
)

test.for([{}, { transport: { backoffMsMax: 100 } }])(
  'members with %j dial a new process whose own list lacks them: it waits, and is not led to their cluster',
  (settings) =>
    inRack(settings, async (rack) => {
      await settledFleet(rack, 'abc')
      const opening = rack.fleet('d', { discover: [urlOf('d')] })
      await expect(opening).rejects.toThrow('know of a cluster that this one cannot reach')
      expect(rack.node('a').members()).toHaveLength(3)
    }),
)
