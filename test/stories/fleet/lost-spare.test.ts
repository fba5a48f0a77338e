/** A fleet with a size gives a member up only for a spare that has taken its keys. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inRack, KEYS } from '../../support/rack.ts'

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
