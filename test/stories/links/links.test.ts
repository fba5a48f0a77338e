/** Slow, long and breaking links, with other callers and maps than the gates of the benchmark have. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import {
  crosses,
  failuresOf,
  inRegions,
  THREE_REGIONS,
  TWO_BY_THREE,
  type Timed,
} from '../../../bench/links/regions.ts'
import { brokenConnections, largeValue, shareOfFarWrites, slowMoment } from '../../../bench/links/stories.ts'

const US = ['us1', 'us2', 'us3'] as const
const CLIENT = { members: US, client: 'eu-app' }
const CP = { mode: 'cp' } as const
const LED = { mode: 'cp', leader: true } as const
const LARGE = 'x'.repeat(500_000)

test.for([
  ['writes, after 20 slow seconds', { slowSeconds: 20 }],
  ['reads of a client, after 10 slow seconds', { ...CLIENT, reads: true, slowSeconds: 10 }],
  ['reads of a client, after 20 slow seconds', { ...CLIENT, reads: true, slowSeconds: 20 }],
  ['CP writes of a client', { ...CLIENT, map: CP, perSecond: 10 }],
] as const)('%s: are served as before within 15 s', async ([, story]) => {
  expect((await slowMoment(story)).recoveredAfterMs).toBeLessThan(15_000)
})

test('reads of 5 kB, after a line was so slow that its connections looked dead: are served again', () =>
  inRegions(async (regions) => {
    await regions.members(US)
    const pages = (await regions.client('eu-app', US)).map('pages')
    await pages.set('page', new Uint8Array(5_000))
    await sleep(3_000)
    regions.limit(0.1)
    setTimeout(() => regions.limit(1), 8_000)
    const calls = await regions.steadily({ perSecond: 12.5, seconds: 40 }, () => pages.get('page'))
    expect(failuresOf(calls.slice(-125))).toEqual([])
  }))

test('connections that are forgotten every six seconds: no call fails', () =>
  inRegions(async (regions) => {
    await regions.members(US)
    const pages = (await regions.client('eu-app', US)).map('pages')
    await pages.set('page', 1)
    for (const atMs of [2_000, 8_000, 14_000, 20_000]) setTimeout(() => regions.world.network.forget(crosses), atMs)
    expect(failuresOf(await regions.steadily({ perSecond: 5, seconds: 30 }, () => pages.get('page')))).toEqual([])
  }))

test.for([
  ['overwritten by a client', { ...CLIENT, mbit: 10 }, 3],
  ['written to three far replicas of six', { members: TWO_BY_THREE, map: { n: 6 }, mbit: 8 }, 3],
  ['sent to a far leader', { ...CLIENT, map: LED }, 1],
  ['read by a client', { ...CLIENT, reads: true }, 1],
  ['read from a CP map', { ...CLIENT, map: CP, reads: true }, 1],
] as const)('1 MB %s: each copy is sent once, and small calls and a lock go on', async ([, story, needed]) => {
  const { copies, failures, smallMsMax } = await largeValue(story)
  expect([Math.round(copies), failures]).toEqual([needed, []])
  expect(smallMsMax).toBeLessThan(1_000)
})

test.for([
  ['a CP map', { how: 'reset', map: CP }],
  ['a map with a leader', { how: 'forget', map: LED }],
  ['a client', { how: 'reset', ...CLIENT }],
  ['a client 300 ms away', { how: 'forget', members: ['as1', 'as2', 'as3'], client: 'eu-app' }],
] as const)('%s whose connections break: no call fails', async ([, story]) => {
  expect(await brokenConnections(story)).toEqual([])
})

test('writes at level two, with a near replica down: stay in their region', async () => {
  expect(await shareOfFarWrites('two')).toBe(0)
})

test('additions to a counter while connections are reset again and again: each counts once', () =>
  inRegions(async (regions) => {
    await regions.members(US)
    const counts = (await regions.client('eu-app', US)).map('counts', { type: 'counter' })
    await counts.add('visits')
    setInterval(() => regions.world.network.reset(crosses), 2_730)
    const calls = await regions.steadily({ perSecond: 20, seconds: 10 }, () => counts.add('visits'))
    expect([failuresOf(calls), await counts.get('visits')]).toEqual([[], 201])
  }))

test('a read after a large write of its key: does not pass it, while that of another key does', () =>
  inRegions(async (regions) => {
    await regions.members(US)
    const client = await regions.client('eu-app', US)
    const pages = client.keyspace<string>('pages', { mode: 'ap', conflicts: 'lww' })
    await pages.put('page', 'old')
    regions.limit(5)
    const written = pages.put('page', LARGE)
    await sleep(10)
    const read = pages.get('page')
    await sleep(10)
    expect((await regions.timed(() => pages.get('other'))).tookMs).toBeLessThan(1_000)
    expect((await read).value?.length).toBe(LARGE.length)
    await written
  }))

test('a client that overwrites a large value: all replicas store that value', () =>
  inRegions(async (regions) => {
    const nodes = await regions.members(US)
    const pages = (await regions.client('eu-app', US)).map<string>('pages')
    for (const value of ['y'.repeat(2_000), LARGE]) {
      await nodes.us1.map('pages').set('page', 'old', { level: 'all' })
      await pages.set('page', value, { level: 'all' })
      for (const id of US) expect(await nodes[id].map('pages').get('page', { level: 'one' })).toBe(value)
    }
  }))

test('writes that time out in the queue of a link: are not sent', () =>
  inRegions(async (regions) => {
    await regions.members(US)
    const pages = (await regions.client('eu-app', US)).map<string>('pages', { conflicts: 'lww' })
    await pages.set('first', '')
    regions.limit(5)
    const beforeBytes = regions.crossedBytes
    const calls = await regions.steadily({ perSecond: 20, seconds: 1 }, (index) =>
      pages.set(`page-${index}`, LARGE, { timeoutMs: 500 }),
    )
    await sleep(20_000)
    expect(failuresOf(calls)).toHaveLength(20)
    // The first value had begun to leave for each replica.
    expect(Math.round((regions.crossedBytes - beforeBytes) / LARGE.length)).toBe(3)
  }))

test('a busy CP key without a leader: clients in far regions get turns beside the near processes', () =>
  inRegions(
    async (regions) => {
      const { us1, us2 } = await regions.members(US)
      const stores = [us1, us2, await regions.client('eu-app', US), await regions.client('as-app', US)]
      const endsAtMs = regions.nowMs + 10_000
      const calls = await Promise.all(
        stores.map(async (store) => {
          const own: Timed[] = []
          while (regions.nowMs < endsAtMs)
            own.push(await regions.timed(() => store.map<number>('counts', CP).update('key', (count = 0) => count + 1)))
          return own
        }),
      )
      expect(failuresOf(calls.flat())).toEqual([])
      expect(Math.min(...calls.map(({ length }) => length))).toBeGreaterThanOrEqual(4)
      expect(await us1.map('counts', CP).get('key')).toBe(calls.flat().length)
    },
    { 'as-us': 300 },
  ))

test.for([
  [50, undefined],
  [300, 8_000],
] as const)('locks held from %i ms away with the lease %s: outlast forgotten connections', ([roundTripMs, leaseMs]) =>
  inRegions(
    async (regions) => {
      await regions.members(US)
      const client = await regions.client('eu-app', US)
      setTimeout(() => regions.world.network.forget(crosses), 6_000)
      const held = await regions.steadily({ perSecond: 9, seconds: 3 }, (index) =>
        client.withLock(`job-${index}`, ({ signal }) => sleep(15_000).then(() => signal.throwIfAborted()), { leaseMs }),
      )
      expect(failuresOf(held)).toEqual([])
    },
    { 'eu-us': roundTripMs },
  ),
)

test('a client 1,200 ms away: gets a lock with the default lease', () =>
  inRegions(
    async (regions) => {
      await regions.members(US)
      const client = await regions.client('eu-app', US)
      expect(
        await client.withLock('job', ({ signal }) => sleep(15_000).then(() => signal.aborted), { timeoutMs: 20_000 }),
      ).toBe(false)
    },
    { 'eu-us': 1_200 },
  ))

test.for([{}, LED])('1 MB from a client to three regions at 1 Mbit/s, in the map %j: crosses three times', (map) =>
  inRegions(
    async (regions) => {
      await regions.members(THREE_REGIONS)
      const pages = (await regions.client('af-app', THREE_REGIONS)).map<string>('pages', { ...map, timeoutMs: 40_000 })
      await pages.set('first', '')
      regions.limit(1)
      const beforeBytes = regions.crossedBytes
      await pages.set('page', LARGE.repeat(2))
      await sleep(10_000)
      expect(Math.round((regions.crossedBytes - beforeBytes) / 1e6)).toBe(3)
    },
    { 'af-eu': 40, 'af-us': 40, 'af-as': 40 },
  ),
)

test('writes that use two thirds of 5 Mbit/s: are served while a new member copies over the same line', () =>
  inRegions(async (regions) => {
    const { eu1 } = await regions.members(['eu1', 'eu2'])
    const value = new Uint8Array(20_000)
    const pages = eu1.map('pages', { n: 2, level: 'all' })
    await pages.setMany(Array.from({ length: 300 }, (_, at) => [`old-${at}`, value] as const))
    await regions.node('us1', { join: regions.urlOf('eu1') }).then(() => regions.limit(5))
    const [calls] = await Promise.all([
      regions.steadily({ perSecond: 20, seconds: 50 }, (index) => pages.set(`page-${index}`, value)),
      eu1.setMembers(['eu1', 'eu2', 'us1']),
    ])
    expect(failuresOf(calls)).toEqual([])
  }))
