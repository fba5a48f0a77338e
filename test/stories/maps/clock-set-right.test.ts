/** A calendar clock that was ahead for a while and is right again: writes go on, and none is lost to those of the wrong time. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { freshKeyspace, ownClusters } from '../../support/clusters.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const start = ownClusters({ heartbeatMs: 200, timeoutMs: 5_000 })
const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS

afterEach(() => vi.restoreAllMocks())

/** The clock of all that runs here shows another time meanwhile. */
async function ahead<T>(ms: number, run: () => Promise<T>): Promise<T> {
  const { now } = Date
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + ms)
  try {
    // The engine reads the clock once in a turn of the event loop.
    await nextTurn()
    return await run()
  } finally {
    clock.mockRestore()
    await nextTurn()
  }
}

const LWW = { mode: 'ap', conflicts: 'lww' } as const

describe.for([
  ['ten seconds and a bit', 12_000],
  ['an hour', HOUR_MS],
  ['a day', DAY_MS],
] as const)('ahead by %s, lww', ([, ms]) => {
  test('a new key is written at once, through every coordinator', async () => {
    const cluster = await start()
    const keyspace = freshKeyspace<string>(cluster.store, LWW)
    await keyspace.put('before', 'v')
    await ahead(ms, () => keyspace.put('meanwhile', 'v'))
    for (const store of [cluster.store, cluster.node('a'), cluster.node('b')]) {
      const there = store.keyspace<string>(keyspace.name, LWW)
      await there.put('new', store.id)
      expect((await there.get('new', { level: 'all' })).value).toBe(store.id)
    }
  })

  test('a key that was written meanwhile takes later writes, with and without having been read', async () => {
    const cluster = await start()
    const keyspace = freshKeyspace<string>(cluster.store, LWW)
    await keyspace.put('k', 'before')
    await ahead(ms, () => keyspace.put('k', 'meanwhile', { level: 'all' }))
    const there = cluster.node('b').keyspace<string>(keyspace.name, LWW)
    await there.put('k', 'blind')
    expect((await keyspace.get('k', { level: 'all' })).value).toBe('blind')
    await keyspace.put('k', 'again')
    expect((await there.get('k')).value).toBe('again')
    await there.update('k', (value) => `${value}, updated`)
    expect((await keyspace.get('k')).value).toBe('again, updated')
    await keyspace.delete('k')
    expect((await there.get('k')).found).toBe(false)
    const session = cluster.node('a').session()
    const mine = cluster.node('a').keyspace<string>(keyspace.name, LWW).with(session)
    await mine.put('k', 'session')
    await mine.put('k', 'session, later')
    expect((await mine.get('k')).value).toBe('session, later')
  })
})

test('a process that began while the clock was ahead: writes at once as well, once it is right', async () => {
  const [cluster, keyspace] = await ahead(HOUR_MS, async () => {
    const begun = await start()
    const opened = freshKeyspace<string>(begun.store, LWW)
    await opened.put('k', 'meanwhile', { level: 'all' })
    return [begun, opened] as const
  })
  await keyspace.put('new', 'v')
  await keyspace.put('k', 'later')
  expect((await cluster.node('a').keyspace<string>(keyspace.name, LWW).get('k', { level: 'all' })).value).toBe('later')
})

test.for(['siblings', 'lww'] as const)('%s: times of writes and ends of values are right again', async (conflicts) => {
  const cluster = await start()
  const keyspace = freshKeyspace<string>(cluster.store, { conflicts })
  await keyspace.put('k', 'before')
  await ahead(HOUR_MS, () => keyspace.put('meanwhile', 'v'))
  await keyspace.put('new', 'v', { ttlMs: 60_000 })
  const [version] = (await keyspace.get('new')).versions
  expect(Math.abs(Number(version?.writtenAt) - Date.now())).toBeLessThan(20_000)
  expect(Number(version?.expiresAt)).toBeLessThan(Date.now() + 80_000)
})

test('a value that ends, over one of the wrong time: ends by the right time', async () => {
  const cluster = await start()
  const keyspace = freshKeyspace<string>(cluster.store, LWW)
  await ahead(HOUR_MS, () => keyspace.put('k', 'v', { level: 'all' }))
  await keyspace.put('k', 'short', { ttlMs: 60_000 })
  const [version] = (await keyspace.get('k')).versions
  expect(Number(version?.expiresAt)).toBeLessThan(Date.now() + 80_000)
})

test.for(['siblings', 'lww'] as const)(
  '%s: a clock that starts in 1970: writes are taken, and values end',
  async (conflicts) => {
    const { now } = Date
    const startedAt = now()
    vi.spyOn(Date, 'now').mockImplementation(() => now() - startedAt)
    const cluster = await start()
    const map = cluster.store.map<number>('readings', { conflicts })
    await map.set('k', 1)
    await map.set('k', 2)
    expect(await map.get('k')).toBe(2)
    await map.set('short', 1, { ttlMs: 100 })
    await expect.poll(() => map.has('short'), { timeout: 5_000 }).toBe(false)
    vi.restoreAllMocks()
    await nextTurn()
    expect(await cluster.node('b').map('readings').has('short')).toBe(false)
    await map.set('k', 3)
    expect(await map.get('k')).toBe(3)
  },
)
