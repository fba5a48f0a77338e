/** A store with steady use stays the same size. With `TEST_EFFORT=long` it gets 30,000 logins in each grace period. */
import { expect, test } from 'vitest'
import { startLocalCluster, type LocalCluster } from '../../src/index.ts'
import { listOf, REACHABLE, seen } from './clusters.ts'

const PERIOD_MS = 240_000
const OPTIONS = { replicas: 3, horizonMs: PERIOD_MS, hintAgeMsMax: PERIOD_MS / 8, heartbeatMs: 2_000 } as const
const [LOGINS, PERIODS] = process.env['TEST_EFFORT'] === 'long' ? [30_000, 14] : [600, 3]

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

/** Restarts the replicas in turn. Returns how many records they had erased. */
async function deploy(cluster: LocalCluster): Promise<number> {
  let erased = 0
  for (const id of cluster.ids) {
    erased += cluster.node(id).status().reaping.erased
    await cluster.kill(id)
    await cluster.restart(id)
    await seen(cluster.store, { [id]: REACHABLE })
  }
  return erased
}

test.for(['ap', 'cp'] as const)(
  'logins in %s, with two deploys in each grace period: are all freed',
  async (mode, { annotate }) => {
    await using cluster = await startLocalCluster({ ...OPTIONS, dataDir: `growth-${mode}` })
    const logins = cluster.store.map<string>('logins', { mode: mode as 'ap', ttlMs: PERIOD_MS / 48 })
    const beganMs = performance.now()
    const stored: number[] = []
    let [written, erased] = [0, 0]
    for (let tenth = 1; tenth <= 10 * (PERIODS + 2); tenth++) {
      const keys = Array.from({ length: tenth > 10 * PERIODS ? 0 : LOGINS / 10 }, () =>
        Math.imul(++written, 0x9e37_79b1),
      )
      await logins.setMany(keys.map((key) => [key.toString(16), 'x'] as const))
      await sleep(beganMs + (tenth * PERIOD_MS) / 10 - performance.now())
      if (tenth % 5 === 0) erased += await deploy(cluster)
      if (tenth % 10 === 0) stored.push(written - erased / 3)
    }
    await annotate(`keys stored after each grace period: ${stored.join(', ')}`)
    expect(Math.max(...stored)).toBeLessThanOrEqual(1.5 * LOGINS)
    expect(stored.at(-1)).toBeLessThanOrEqual(0)
    expect(await listOf(logins.keys())).toEqual([])
  },
)

test.for(['siblings', 'lww'] as const)(
  'expired keys that a scan has skipped, and are set again: are listed (%s)',
  async (conflicts) => {
    await using cluster = await startLocalCluster({ replicas: 3 })
    const logins = cluster.store.keyspace<number>('logins', { mode: 'ap', conflicts, ttlMs: 1_000 })
    const keys = Array.from({ length: 200 }, (_, at) => `k${100 + at}`)
    const listed = async (): Promise<string[]> => (await listOf(logins.scan({ level: 'all' }))).map(({ key }) => key)
    const puts = await Promise.all(keys.map((key) => logins.put(key, 1, { level: 'all' })))
    await sleep(2_000)
    expect(await listed()).toEqual([])
    await logins.put('k200', 2, { level: 'all', context: puts[100]?.context as string })
    expect(await listed()).toEqual(['k200'])
  },
)

test('a lock for each order: never runs out of names, and the tokens of a name rise', async () => {
  await using cluster = await startLocalCluster({ replicas: 3, groupsMax: 5, dataDir: 'growth-locks' })
  const tokens: number[] = []
  for (let order = 1; order <= 60; order++) {
    await cluster.store.withLock(`order-${order}`, () => {})
    if (order % 10 === 0) await cluster.store.withLock('report', ({ token }) => void tokens.push(token))
    if (order === 30) await deploy(cluster)
  }
  expect(tokens).toEqual([...new Set(tokens)].toSorted((a, b) => a - b))
  expect(tokens).toHaveLength(6)
})
