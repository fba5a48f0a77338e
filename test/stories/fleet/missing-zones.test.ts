/** "No zone" is no zone: keys move only once every member has one. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inRack, KEYS, keysIn, settledFleet } from '../../support/rack.ts'

const ENTRIES = KEYS.map((key) => [key, 1] as const)

test('the first process with a zone: gets ready with its usual share, and health names the others', () =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'abcde')
    await rack.node('a').map('carts').setMany(ENTRIES)
    await rack.fleet('f', { zone: 'x' })
    await sleep(60_000)
    const { ready, warnings } = rack.node('f').health()
    expect([ready, warnings]).toEqual([true, [expect.stringContaining('Give a zone to a, b, c, d, e')]])
    expect(rack.copiesOn('f', 'carts')).toBeLessThan(0.8 * KEYS.length)
  }))

test('a process without a zone among members that have one: gets no keys, is named, and holds up no rollout', () =>
  inRack({}, async (rack) => {
    await Promise.all(['a', 'b', 'c'].map((name) => rack.fleet(name, { zone: `zone-${name}` })))
    await sleep(32_000)
    await rack.node('a').map('carts').setMany(ENTRIES)
    await rack.fleet('d')
    await sleep(60_000)
    const { ready, warnings } = rack.node('d').health()
    expect([ready, warnings]).toEqual([true, [expect.stringContaining('Give a zone to d')]])
    expect(rack.copiesOn('d', 'carts')).toBe(0)
    for (const [old, next] of ['ae', 'bf']) {
      expect((await rack.stop(old as string)).error).toBeUndefined()
      await rack.fleet(next as string)
    }
    expect((await rack.stop('c')).error).toBeUndefined()
    expect(await keysIn(rack.node('d'), 'carts')).toEqual(KEYS)
  }))
