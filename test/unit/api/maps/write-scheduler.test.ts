/** Which writes of a map wait, told by the values that a program sees. The stories in test/stories/maps add faults. */
import { expect, test } from 'vitest'
import { inRack } from '../../../support/rack.ts'
import type { ReplicatedMap } from '../../../../src/index.ts'

function withMap(story: (map: ReplicatedMap<number>) => Promise<void>): Promise<void> {
  return inRack({}, async (rack) => {
    await rack.named('abc')
    const map = rack.node('a').map<number>('counts')
    await rack.machine('a').run(() => map.set('k', 0).then(() => story(map)))
  })
}

test('a hundred sets of one key at once: two are sent, and the last is the value', () =>
  withMap(async (map) => {
    await Promise.all(Array.from({ length: 100 }, (_, at) => map.set('k', at)))
    const { value, vector } = await map.details('k')
    expect([value, vector]).toEqual([99, expect.stringMatching(/\D3\D*$/)])
  }))

test('sets, updates and a set that keeps the expiry, without await: take effect in the order of the calls', () =>
  withMap(async (map) => {
    const twice = (count = 0): number => 2 * count
    const ends = await Promise.all([
      map.set('k', 1),
      map.update('k', twice),
      map.set('k', 5, { ttlMs: 'keep' }),
      map.update('k', twice),
      map.set('k', 7, { level: 'all' }),
      map.update('k', twice),
    ])
    expect([ends[1], ends[3], ends[5], await map.get('k')]).toEqual([2, 10, 14, 14])
  }))
