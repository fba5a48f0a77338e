/** A level is served however it is written, whatever members it names, and also in a map that nobody has written yet. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { MapOptions, QuorateError } from '../../../src/index.ts'
import { listOf } from '../../support/clusters.ts'
import { inRack, KEYS, type Rack } from '../../support/rack.ts'

async function inTwoZones(rack: Rack, { eu, us }: Readonly<Record<'eu' | 'us', string>>): Promise<void> {
  await Promise.all([rack.fleet(eu, { zone: 'eu' }), rack.fleet(us, { zone: 'us' })])
  await sleep(32_000)
}

test('a call takes levels as Cassandra, its drivers and a receipt write them', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const map = rack.node('a').map('m', { sloppy: true })
    const given = ['ONE', 'Two', 'QUORUM', 'ALL', 'LOCAL_QUORUM', 'localOne', 'each_quorum', '2', ' 3 ', 'ANY']
    const levels: string[] = []
    for (const level of given) levels.push((await map.set('k', level, { level })).level)
    expect(levels).toEqual(['1', '2', '2', '3', 'local-quorum', 'local-one', 'each-quorum', '2', '3', 'any'])
    expect(await map.update('k', () => 'updated', { level: 'ANY' })).toBe('updated')
    expect(await listOf(rack.node('b').map('m', { level: 'ALL' }).keys())).toEqual(['k'])
    await expect(map.get('k', { level: '4' })).rejects.toThrow('needs 4 replicas')
  }))

test.for<[MapOptions<number>, MapOptions<number>]>([
  [
    { read: 'ONE', write: 'ALL' },
    { r: 1, w: 3 },
  ],
  [{ write: '3' }, { r: 2, w: 3 }],
  [
    { mode: 'cp', phase2: 'ALL' },
    { mode: 'cp', phase1: 1, phase2: 3 },
  ],
])('the options %j are %j', ([written, plain]) =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await rack.node('a').map('m', written).set('k', 1)
    expect(await rack.node('b').map('m', plain).get('k')).toBe(1)
    const quorums = plain.mode === 'cp' ? { phase2: 'QUORUM' } : { read: 'QUORUM', write: '2' }
    expect((await rack.node('a').alterKeyspace('m', quorums)).definition).toMatchObject({ read: '2', write: '2' })
  }),
)

test('a quorum set counts a member without a copy as absent, and says to raise n if too few are left', () =>
  inRack({}, async (rack) => {
    await rack.named('abcde')
    const map = rack.node('a').map('prices')
    const level = '2 of (a, b, c) or 1 of (d, e)'
    await map.setMany(
      KEYS.map((key) => [key, 1] as const),
      { level },
    )
    await sleep(100)
    expect(await listOf(map.keys({ level }))).toHaveLength(KEYS.length)
    const receipts = await Promise.all(KEYS.map(async (key) => (await map.details(key)).receipt))
    rack.cutOff('de')
    await sleep(3_000)
    for (const [at, key] of KEYS.entries()) {
      const hasTwo = Object.keys(receipts[at]?.replicas ?? {}).filter((id) => 'abc'.includes(id)).length >= 2
      const end = await map.set(key, 2, { level }).then(
        () => 'ok',
        (error: QuorateError) => error.code,
      )
      expect([key, end]).toEqual([key, hasTwo ? 'ok' : 'QUORATE_UNAVAILABLE'])
    }
    await expect(map.set('key-0', 3, { level: '4 of (a, b, c, d, e)' })).rejects.toThrow('raise n')
  }))

test('a zone with too few copies of a key counts as absent', () =>
  inRack({}, async (rack) => {
    await inTwoZones(rack, { eu: 'ab', us: 'cd' })
    const map = rack.node('a').map('prices')
    const receipts = await Promise.all(KEYS.map((key) => map.set(key, 1, { level: '2 of @eu or 2 of @us' })))
    expect(receipts.filter(({ reached }) => reached < 2)).toEqual([])
    await expect(map.set('key-0', 2, { level: '2 of @eu and 2 of @us' })).rejects.toThrow('raise n')
  }))

test('a process that is cut off is ready if all its handles are served at their levels', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await rack.node('b').map('carts', { level: 'one' }).set('alice', 1, { level: 'all' })
    for (const name of 'bc') await rack.node(name).map('carts', { level: 'one' }).get('alice')
    await rack.node('c').map('carts').get('alice')
    rack.cutOff('b')
    rack.cutOff('c')
    await sleep(5_000)
    expect([rack.node('b').health().ready, rack.node('c').health().ready]).toEqual([true, false])
    expect(rack.node('b').health().warnings).toContainEqual(expect.stringContaining('too few replicas'))
  }))

test('a handle at one that has read an empty map: reads and writes it in a partition', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const bans = rack.node('a').map('bans', { level: 'one' })
    await bans.has('alice')
    rack.cutOff('a')
    await sleep(3_000)
    await bans.set('mallory', true)
    expect([await bans.has('alice'), await bans.has('mallory')]).toEqual([false, true])
  }))

test.for([true, false])(
  'reads at one of a map that does not exist are served in a partition, read before: %s',
  (wasRead) =>
    inRack({}, async (rack) => {
      await rack.named('abc')
      const [bans, one] = [rack.node('a').map('bans'), { level: 'one' }]
      if (wasRead) await bans.has('alice', one)
      rack.cutOff('a')
      await sleep(3_000)
      expect((await bans.details('alice', one)).receipt).toMatchObject({ level: '1', strict: false })
      expect(await listOf(bans.keys(one))).toEqual([])
      expect(await bans.with(rack.node('a').session()).has('alice', one)).toBe(false)
      expect(await rack.node('a').keyspace('bans').get('alice', one)).toMatchObject({ found: false })
      expect(await rack.node('a').map('bans', one).has('alice')).toBe(false)
      await expect(bans.has('alice')).rejects.toMatchObject({ outcome: 'none' })
      const session = rack.node('b').session()
      await rack.node('b').map('bans').with(session).set('alice', true)
      await expect(bans.with(rack.node('a').session(session.token)).has('alice', one)).rejects.toMatchObject({
        outcome: 'none',
      })
    }),
)

test('reads of a map that does not exist take as long as those of any other, and leave the mode to its owner', () =>
  inRack({}, async (rack) => {
    rack.spread(100)
    await rack.named('abc')
    const seats = rack.node('a').map('seats')
    const msOf = async (level: string, afterMs = 0): Promise<number> => {
      await sleep(afterMs)
      const beganAtMs = performance.now()
      await seats.get('1a', { level })
      return performance.now() - beganAtMs
    }
    expect(Math.max(...(await Promise.all([0, 10, 20].map((afterMs) => msOf('quorum', afterMs)))))).toBeLessThan(120)
    expect(await msOf('one')).toBeLessThan(5)
    await rack.node('b').map('seats', { mode: 'cp' }).set('1a', 'alice')
    expect(await seats.get('1a')).toBe('alice')
  }))

test('a handle with a misspelt level: is refused, and creates no map', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await expect(rack.node('a').map('bans', { level: 'won' }).has('alice')).rejects.toThrow('"won" is not a level')
    expect(await rack.node('a').registered('bans')).toBeUndefined()
  }))
