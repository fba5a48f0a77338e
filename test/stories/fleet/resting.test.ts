/** A restart is no departure: one member at a time closes with its keys, once the others have all its writes. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inRack, KEYS, keysIn, settledFleet } from '../../support/rack.ts'

test.for([{}, { r: 1, w: 1 }])('a rolling restart of five with %j: sends less than a tenth of the values', (options) =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'abcde')
    const value = new Uint8Array(600_000)
    for (const key of KEYS) await rack.node('a').map('files', options).set(key, value)
    // A replica that returns is sent the writes of the last four seconds before it left.
    await sleep(6_000)
    const before = rack.sentBytes
    for (const name of 'abcde') {
      await rack.stop(name)
      await rack.fleet(name)
    }
    await sleep(5_000)
    expect(rack.sentBytes - before).toBeLessThan((KEYS.length * value.length) / 10)
    expect(rack.copiesOn('abcde', 'files')).toBe(3 * KEYS.length)
  }),
)

test.for([{}, { size: 3 }])('a member of a fleet with %j that rests and never returns: owes nothing', (settings) =>
  inRack({ ...settings, exchangeMs: 3_600_000 }, async (rack) => {
    await settledFleet(rack, 'abc')
    const visits = rack.node('c').map('visits', { r: 1, w: 1 })
    await visits.set('first', 1)
    rack.cutOff('c')
    await sleep(3_000)
    await visits.setMany(KEYS.map((key) => [key, 1] as const))
    rack.heal()
    while (
      rack
        .node('c')
        .members()
        .some(({ state }) => state !== 'reachable')
    )
      await sleep(1)
    await rack.stop('c')
    expect([rack.node('a').members().length, rack.copiesOn('ab', 'visits')]).toEqual([3, 2 * KEYS.length])
    await rack.fleet('d')
    await sleep(10_000)
    expect(await rack.node('d').map('visits').get('key-0', { level: 'all' })).toBe(1)
  }),
)

test.for([false, true])(
  'a member rests, starts again in a minority, and is replaced, sloppy %s: strict reads miss no settled write at w: 1',
  (sloppy) =>
    inRack({ size: 5 }, async (rack) => {
      await settledFleet(rack, 'abcde')
      await rack.node('c').map('events', { r: 3, w: 1, sloppy }).set('first', 1)
      await rack.stop('c')
      rack.cutOff('cd')
      await rack.fleet('c')
      await sleep(3_000)
      const writes = await Promise.allSettled(KEYS.map((key) => rack.node('c').map('events').set(key, 1)))
      const written = KEYS.filter(
        (_, at) => writes[at]?.status === 'fulfilled' && (!sloppy || writes[at].value.settled),
      )
      rack.heal()
      rack.cutOff('c')
      await rack.fleet('f')
      await sleep(30_000)
      expect(written.length).toBeGreaterThan(0)
      expect(await keysIn(rack.node('a'), 'events')).toEqual(sloppy ? expect.arrayContaining(written) : written)
    }),
)

test.for([
  { r: 1, w: 1 },
  { r: 1, w: 1, conflicts: 'lww' },
  { r: 1, w: 1, sloppy: true },
] as const)(
  'a member rests, starts again alone, and is replaced, with %j: its writes are not settled, and arrive later',
  (options) =>
    inRack({ size: 3 }, async (rack) => {
      await settledFleet(rack, 'abc')
      expect((await rack.node('c').map('visits', options).set('first', 1)).settled).toBe(true)
      await rack.stop('c')
      rack.cutOff('c')
      await rack.fleet('c')
      const visits = rack.node('c').map('visits')
      const receipts = [await visits.set('k', 1), (await visits.details('k', { level: 'one' })).receipt]
      expect(receipts.map(({ strict, settled }) => strict || settled)).toEqual([false, false])
      await rack.fleet('d')
      await sleep(30_000)
      expect(
        rack
          .node('a')
          .members()
          .map(({ state }) => state),
      ).toEqual(['reachable', 'reachable', 'reachable'])
      rack.heal()
      await sleep(40_000)
      expect(await rack.node('a').map('visits').get('k', { level: 'all' })).toBe(1)
    }),
)

test('a fleet of five that is scaled down: has three copies of each key again after two minutes', () =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'abcde')
    await rack
      .node('a')
      .map('carts')
      .setMany(KEYS.map((key) => [key, 1] as const))
    await rack.stop('e')
    expect(await keysIn(rack.node('a'), 'carts')).toEqual(KEYS)
    await sleep(125_000)
    expect([rack.node('a').members().length, rack.copiesOn('abcd', 'carts')]).toEqual([4, 3 * KEYS.length])
  }))

test('r: 3, w: 3, and a fleet of three is scaled down: calls work again after two minutes, without an operator', () =>
  inRack({ isInMemory: true }, async (rack) => {
    await settledFleet(rack, 'abc')
    const flags = rack.node('a').map('flags', { r: 3, w: 3 })
    await flags.set('sale', true)
    await rack.stop('c')
    await expect(flags.get('sale')).rejects.toMatchObject({ code: 'QUORATE_UNAVAILABLE' })
    await sleep(125_000)
    expect(await flags.get('sale')).toBe(true)
  }))

test('n: 2, and a fleet of three is scaled down: all keys can be read again after two minutes, without an operator', () =>
  inRack({ isInMemory: true }, async (rack) => {
    await settledFleet(rack, 'abc')
    const pairs = rack.node('a').map('pairs', { n: 2 })
    for (const key of KEYS) await pairs.set(key, key)
    const readAll = (): Promise<unknown[]> => Promise.all(KEYS.map((key) => pairs.get(key)))
    await rack.stop('c')
    await expect(readAll()).rejects.toMatchObject({ code: 'QUORATE_UNAVAILABLE' })
    await sleep(125_000)
    expect(await readAll()).toEqual(KEYS)
  }))
