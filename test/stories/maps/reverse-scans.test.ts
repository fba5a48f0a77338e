/** Scans with `before` and `reverse`, beside a sorted list. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { MapOptions } from '../../../src/index.ts'
import { errorOf } from '../../support/clusters.ts'
import { inRack } from '../../support/rack.ts'

const keyOf = (at: number): string => `m/${String(at).padStart(4, '0')}`
const KEYS = Array.from({ length: 1_500 }, (_, at) => keyOf(at))
const isDeleted = (_: string, at: number): boolean => at % 7 === 0 || (at > 700 && at < 1_400)

const MAPS: readonly [MapOptions<string>, string][] = [
  [{}, 'abc'],
  [{}, 'abcde'],
  [{ conflicts: 'lww' }, 'abc'],
  [{ mode: 'cp' }, 'abc'],
  [{ mode: 'cp', leader: true }, 'abcd'],
]

test.for(MAPS)('%j on %s: every range gives the keys of a sorted list', ([options, names]) =>
  inRack({}, async (rack) => {
    await rack.named(names)
    const map = rack.node('a').map<string>('inbox', options)
    await map.setMany([...KEYS, 'l', 'n'].map((key) => [key, key]))
    await Promise.all(KEYS.filter(isDeleted).map((key) => map.delete(key)))
    const live = KEYS.filter((key, at) => !isDeleted(key, at))
    const reader = (await rack.client('f', 'abc')).map<string>('inbox', options)
    const bounds = [
      ['', ''],
      ['a', 'z'],
      [keyOf(300), ''],
      ['', keyOf(1_300)],
      [keyOf(5), keyOf(6)],
      [keyOf(9), keyOf(2)],
      ['', 'a'],
    ] as const
    for (const [after, before] of bounds) {
      const inRange = live.filter((key) => key > after && (before === '' || key < before))
      for (const limit of [3, Infinity]) {
        const range = { prefix: 'm/', after, before, limit }
        expect(await Array.fromAsync(reader.keys(range))).toEqual(inRange.slice(0, limit))
        expect(await Array.fromAsync(reader.values({ ...range, reverse: true }))).toEqual(
          inRange.toReversed().slice(0, limit),
        )
      }
    }
    expect(await Array.fromAsync(map.keys({ reverse: true, limit: 2 }))).toEqual(['n', live.at(-1)])
  }),
)

test('a replica has missed writes: a reverse scan shows none of its deleted keys, and a session shows its own', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const session = rack.node('a').session()
    const map = rack.node('a').map<number>('inbox')
    await map.setMany({ a: 1, b: 1, c: 1 }, { level: 'all' })
    rack.cutOff('c')
    await sleep(3_000)
    await map.with(session).delete('c')
    await map.with(session).set('d', 1)
    rack.heal()
    const behind = rack.node('c').map<number>('inbox')
    while (
      rack
        .node('c')
        .members()
        .some(({ state }) => state !== 'reachable')
    )
      await sleep(1)
    const own = behind.with(rack.node('c').session(session.token))
    const scans = [own.keys({ reverse: true, level: 'one' }), behind.keys({ reverse: true })]
    for (const keys of await Promise.all(scans.map((scan) => Array.fromAsync(scan))))
      expect(keys).toEqual(['d', 'b', 'a'])
    expect((await errorOf(map.keys({ reverse: 1 as never }).next())).code).toBe('QUORATE_INVALID_OPTION')
  }))
