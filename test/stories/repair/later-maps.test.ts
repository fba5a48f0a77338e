/** A replica that has recovered from a lost disk fails no call of a map that is created afterwards. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inRack, KEYS } from '../../support/rack.ts'

test('a member without a vote that has recovered: serves the first reads of a new map, and has the keys of an old one', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await rack.named('d', 'abc')
    await rack.node('a').setMembers(['a', 'b', 'c', 'd'])
    await rack
      .node('a')
      .map('old')
      .setMany(KEYS.map((key) => [key, 1] as const))
    await sleep(3_000)
    rack.crash('d')
    rack.delete('d')
    await rack.named('d', 'abc')
    await sleep(20_000)

    const read = await rack.node('a').map('new', { mode: 'ap' }).getMany(KEYS, { level: 'all' })
    expect([...read.errors.keys()]).toEqual([])
    expect(rack.copiesOn('abcd', 'old')).toBe(3 * KEYS.length)
  }))

test.for(['cp', 'ap'] as const)(
  'the last member, which once heard of a failed first call of a map: serves that %s map',
  (mode) =>
    inRack({}, async (rack) => {
      const seatsOf = (name: string) => rack.node(name).map('seats', { mode, n: 1 })
      await rack.named('abc')
      await sleep(3_000)
      rack.crash('bc')
      await expect(seatsOf('a').set('1a', 'ada')).rejects.toMatchObject({ outcome: 'none' })
      rack.crash('a')
      rack.delete('b')
      await rack.named('abc')
      await sleep(20_000)
      await rack.node('b').setMembers(['b'])
      await sleep(10_000)

      await seatsOf('b').set('1a', 'bob')
      expect(await seatsOf('b').get('1a')).toBe('bob')
    }),
)
