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

/** A rolling update of a fleet in which `d` is the ready spare. Returns for how long `b` has taken to stop. */
async function stopBesideSpare(rack: Rack, disturb: () => unknown): Promise<number> {
  await rack.fleet('abc')
  await rack.node('a').map('stock', { mode: 'cp' }).set('apples', 7)
  await rack.fleet('d')
  await sleep(5_000)
  await disturb()
  const beganAtMs = performance.now()
  expect((await rack.stop('b')).error).toBeUndefined()
  return performance.now() - beganAtMs
}

test.for<[string, (rack: Rack) => Promise<void>]>([
  [
    'before the stop',
    async (rack) => {
      rack.cutOff('d')
      setTimeout(() => rack.heal(), 7_000)
      await sleep(2_500)
    },
  ],
  [
    'as the handover begins',
    async (rack) => {
      rack.cutOff('d')
      setTimeout(() => rack.heal(), 7_000)
    },
  ],
])(
  'a spare is away for some seconds %s: the stopping member waits for it, and the fleet survives a failure',
  ([, away]) =>
    inRack({ size: 3 }, async (rack) => {
      await stopBesideSpare(rack, () => away(rack))
      rack.crash('c')
      rack.heal()
      await sleep(3_000)
      expect(await rack.node('d').map('stock', { mode: 'cp' }).get('apples')).toBe(7)
    }),
)

test('a spare has crashed before a member stops: that closes with its keys once the spare is given up', () =>
  inRack({ size: 3 }, async (rack) => {
    expect(await stopBesideSpare(rack, () => rack.crash('d'))).toBeLessThan(12_000)
    expect(rack.log.filter((line) => line.includes('closes before'))).toEqual([])
    await rack.fleet('b')
    rack.crash('c')
    await sleep(3_000)
    expect(await rack.node('b').map('stock', { mode: 'cp' }).get('apples')).toBe(7)
  }))
