/** A fleet with a size gives a member up only for a spare that has taken its keys. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inRack, KEYS, type Rack } from '../../support/rack.ts'

test('a spare is cut off as it begins to replace a silent member: the fleet keeps that member', () =>
  inRack({ size: 3 }, async (rack) => {
    await rack.fleet('abc')
    await rack.fleet('d')
    const store = rack.node('a')
    await store.map('carts').setMany(KEYS.map((key) => [key, 1] as const))
    await sleep(5_000)
    rack.cutOff('c')
    while (!rack.log.some((line) => line.endsWith('is leaving'))) await sleep(1)
    rack.cutOff('d')
    await sleep(20_000)
    expect(store.members().map(({ id }) => id)).toEqual(['a', 'b', 'c'])

    rack.heal()
    await sleep(20_000)
    expect(rack.copiesOn('abcd', 'carts')).toBe(3 * KEYS.length)
  }))

/** A fleet of `a`, `b` and `c` with a value, and `d` as its ready spare. */
async function fleetWithSpare(rack: Rack): Promise<void> {
  await rack.fleet('abc')
  await stockAt(rack, 'a').set('apples', 7)
  await rack.fleet('d')
  await sleep(5_000)
}

const stockAt = (rack: Rack, name: string) => rack.node(name).map<number>('stock', { mode: 'cp' })

test.for([
  ['before the stop', 2_500, false],
  ['as the handover begins', 0, false],
  ['before the stop, in memory', 2_500, true],
] as const)(
  'a spare is away for some seconds %s: the stopping member waits for it, and the fleet survives a failure',
  ([, earlierMs, isInMemory]) =>
    inRack({ size: 3, isInMemory }, async (rack) => {
      await fleetWithSpare(rack)
      rack.cutOff('d')
      setTimeout(() => rack.heal(), 7_000)
      await sleep(earlierMs)
      expect((await rack.stop('b')).error).toBeUndefined()
      rack.crash('c')
      rack.heal()
      await sleep(3_000)
      expect(await stockAt(rack, 'd').get('apples')).toBe(7)
    }),
)

test.for([3_000, 6_000])(
  'a spare has crashed, and silentMs is %i: a stopping member waits for it that long',
  (silentMs) =>
    inRack({ size: 3, silentMs }, async (rack) => {
      await fleetWithSpare(rack)
      rack.crash('d')
      const beganAtMs = performance.now()
      expect((await rack.stop('b')).error).toBeUndefined()
      const tookMs = performance.now() - beganAtMs
      expect(tookMs).toBeGreaterThanOrEqual(silentMs)
      expect(tookMs).toBeLessThan(silentMs + 2_000)
    }),
)

test('a crashed spare is not given up for minutes: two members still stop one at a time, and without an error', () =>
  inRack({ size: 3, silentMs: 300_000 }, async (rack) => {
    await fleetWithSpare(rack)
    rack.crash('d')
    await sleep(2_500)
    const restart = async (name: string): Promise<unknown> => {
      const { error } = await rack.stop(name)
      const value = await rack.machine('c').run(() => stockAt(rack, 'c').get('apples'))
      await rack.fleet(name)
      return error ?? value
    }
    expect(await Promise.all([restart('a'), restart('b')])).toEqual([7, 7])
  }))

test('a member in memory stops without a spare: it passes its writes on, so that strict reads of a map with w: 1 work', () =>
  inRack({ size: 3, isInMemory: true }, async (rack) => {
    const cartsAt = (name: string) => rack.node(name).map('carts', { w: 1, r: 3 })
    await rack.fleet('abc')
    await cartsAt('a').set('ann', 1)
    await sleep(5_000)
    await rack.stop('a')
    await rack.fleet('d')
    await sleep(5_000)
    expect(await cartsAt('b').get('ann')).toBe(1)
  }))
