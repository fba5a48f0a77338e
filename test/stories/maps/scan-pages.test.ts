/** How many questions a scan takes: pages of one size, however few entries are wanted. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ReadFinisher } from '../../../src/api/keyspaces/register.ts'
import { startLocalCluster } from '../../../src/index.ts'
import { until } from '../../support/patience.ts'
import { listOf, sharedCluster } from '../../support/clusters.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const shared = sharedCluster({ timeoutMs: 20_000 })
const nameOf = (i: number): string => `job-${String(i).padStart(4, '0')}`

interface Scanned {
  scan(options: { readonly limit?: number }): AsyncIterable<{ readonly key: string }>
}

/** What a scan finds, and how many calls of each kind it makes. */
async function scanned(
  keyspace: Scanned,
  limit?: number,
): Promise<{ readonly keys: readonly string[]; readonly pages: number; readonly reads: number }> {
  const calls: string[] = []
  const count = (call: unknown): void => void calls.push((call as Record<string, string>)['db.operation.name'] ?? '')
  subscribe('quorate:call', count)
  const found = await listOf(keyspace.scan(limit === undefined ? {} : { limit }))
  unsubscribe('quorate:call', count)
  const pages = calls.filter((name) => name === 'scan').length
  return { keys: found.map(({ key }) => key), pages, reads: calls.length - pages }
}

const keyspaces = [
  ['ap', 1_800, () => shared().store.keyspace<number>('jobs-ap', { mode: 'ap' }).with(shared().store.session())],
  ['cp', 600, () => shared().store.keyspace<number>('jobs-cp', { mode: 'cp' })],
] as const

test.each(keyspaces)(
  '%s: the first key behind many deleted ones takes as few pages as all keys',
  async (_, deleted, open) => {
    const keyspace = open()
    const keys = Array.from({ length: deleted }, (_key, i) => nameOf(i))
    await Promise.all(keys.map((key) => keyspace.put(key, 1)))
    await Promise.all(keys.map((key) => keyspace.delete(key)))
    for (const last of [9_997, 9_998, 9_999]) await keyspace.put(nameOf(last), last)
    const all = await scanned(keyspace)
    expect(all.keys).toEqual([9_997, 9_998, 9_999].map(nameOf))
    const one = await scanned(keyspace, 1)
    expect(one.keys).toEqual([nameOf(9_997)])
    expect(one.pages).toBeLessThanOrEqual(all.pages)
    const two = await scanned(keyspace, 2)
    expect(two.keys).toEqual([9_997, 9_998].map(nameOf))
  },
)

test('ap: replicas that have met many deleted keys pass over them in one page', async () => {
  const keyspace = shared().store.keyspace<number>('queue-ap', { mode: 'ap', conflicts: 'lww' })
  await Promise.all(Array.from({ length: 1_500 }, (_, i) => keyspace.delete(nameOf(i))))
  await keyspace.put(nameOf(9_999), 1)
  // The first scans of each replica read the deleted keys, in as many pages as the machine needs.
  await until(async () => (await scanned(keyspace, 1)).pages === 1)
  expect((await scanned(keyspace, 1)).keys).toEqual([nameOf(9_999)])
})

test('ap: a lone member lists its live keys in order, over several pages', async () => {
  await using cluster = await startLocalCluster({ replicas: 1 })
  const keyspace = cluster.store.keyspace<number>('lone', { mode: 'ap' }).with(cluster.store.session())
  const keys = Array.from({ length: 1_800 }, (_, i) => nameOf(i))
  await Promise.all(keys.map((key, i) => keyspace.put(key, i, i % 6 === 0 ? { ttlMs: 1_000 } : {})))
  await Promise.all(keys.filter((_, i) => i % 6 === 1).map((key) => keyspace.delete(key)))
  await new Promise((resolve) => setTimeout(resolve, 2_000))
  const live = keys.filter((_, i) => i % 6 > 1)
  const all = await scanned(keyspace)
  expect(all.keys).toEqual(live)
  expect(all.pages).toBeGreaterThan(1)
  expect((await scanned(keyspace, 1_100)).keys).toEqual(live.slice(0, 1_100))
})

test('cp: a scan for few entries reads no more registers than it has to', async () => {
  const keyspace = shared().store.keyspace<number>('live-cp', { mode: 'cp' })
  await Promise.all(Array.from({ length: 50 }, (_, i) => keyspace.put(nameOf(i), i)))
  const { keys, reads } = await scanned(keyspace, 3)
  expect(keys).toEqual([0, 1, 2].map(nameOf))
  expect(reads).toBe(3)
})

test('cp: a scan of keys keeps none of the values that it reads', async () => {
  const map = shared().store.map<number>('keys-cp', { mode: 'cp' })
  const keys = [0, 1, 2].map(nameOf)
  await map.setMany(keys.map((key) => [key, 1] as const))
  const reads = vi.spyOn(ReadFinisher.prototype, 'finish')
  onTestFinished(() => reads.mockRestore())
  const kept = (): number => reads.mock.results.filter(({ value }) => (value as { value?: number }).value === 1).length
  expect(await listOf(map.keys())).toEqual(keys)
  expect(kept()).toBe(0)
  expect(await listOf(map.values())).toEqual([1, 1, 1])
  expect(kept()).toBe(3)
})
