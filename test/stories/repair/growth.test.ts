/** A store with steady use stays the same size. With `TEST_EFFORT=long` it gets 30,000 logins in each grace period. */
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { expect, test, vi } from 'vitest'
import { TreeMaintenance } from '../../../src/core/anti-entropy/tree-maintenance.ts'
import type { StoredRecord } from '../../../src/core/model/records/record.ts'
import { ChangeListener } from '../../../src/core/watch/listener.ts'
import { openNode, startLocalCluster, type LocalCluster, type Node } from '../../../src/index.ts'
import { keyspacePrefix, RecordWriter } from '../../../src/runtime/storage/disk/level-format.ts'
import { VirtualStorage } from '../../../src/tools/virtual/storage.ts'
import { effort } from '../../support/effort.ts'
import { until } from '../../support/patience.ts'
import { listOf, REACHABLE, seen } from '../../support/clusters.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const PERIOD_MS = 240_000
const OPTIONS = { replicas: 3, horizonMs: PERIOD_MS, hintAgeMsMax: PERIOD_MS / 8, heartbeatMs: 2_000 } as const
const [LOGINS, PERIODS] = effort<[number, number]>({ quick: [600, 3], long: [30_000, 14] })

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

/** Restarts the replicas in turn. Returns how many records they had erased. */
async function deploy(cluster: LocalCluster): Promise<number> {
  let erased = 0
  for (const id of cluster.ids) {
    erased += cluster.node(id).status().reaping.erased
    await cluster.kill(id)
    // Otherwise the old link counts as the new one, and two replicas are away at once.
    await seen(cluster.store, { [id]: ['unreachable', 'one-way'] })
    await cluster.restart(id)
    await seen(cluster.store, { [id]: REACHABLE })
  }
  return erased
}

/** What these nodes store for a key, also if it has expired. */
function recordsOf(nodes: readonly Node[], keyspace: string, key: string): readonly StoredRecord[] {
  using reads = vi.spyOn(VirtualStorage.prototype, 'read')
  for (const node of nodes) node.copy(keyspace, key)
  expect(reads).toHaveBeenCalledTimes(nodes.length)
  return reads.mock.results.flatMap(({ value }) => (value as StoredRecord | undefined) ?? [])
}

test.for(['ap', 'cp'] as const)(
  'logins in %s, with two deploys in each grace period: are all freed',
  // The long form writes 420,000 keys.
  PERIODS > 3 ? { timeout: 3_600_000 } : {},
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
    await logins.put('k200', 2, { level: 'all', context: puts[100]?.context })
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

test('a member that has stopped in order: starts without reading its records, and still finds what differs', async () => {
  await using cluster = await startLocalCluster({ replicas: 3, dataDir: 'growth-trees' })
  const notes = cluster.store.map<number>('notes')
  await notes.setMany(
    Array.from({ length: 300 }, (_, at) => [`k${at}`, at] as const),
    { level: 'all' },
  )
  using pages = vi.spyOn(TreeMaintenance.prototype, 'paged')
  const stop = async (id: string): Promise<void> => {
    await cluster.node(id).close()
    await cluster.kill(id)
    if (id === 'a') await notes.set('missed', 1)
  }
  // The others restart too, and so forget which writes `a` has missed.
  for (const id of cluster.ids) await stop(id)
  await Promise.all(cluster.ids.map((id) => cluster.restart(id)))
  await until(() => cluster.node('a').copy('notes', 'missed')?.values.length === 1)
  expect(pages).not.toHaveBeenCalled()
  await cluster.kill('a')
  await cluster.restart('a')
  await until(() => pages.mock.calls.length > 0)
})

test('logins, with two deploys without volumes in each grace period: are all freed', async () => {
  const { replicas: size, ...times } = OPTIONS
  const discover = Array.from({ length: 5 }, (_, at) => `ws://127.0.0.1:${7_000 + at}`)
  const join = (): Promise<Node> =>
    openNode({ cluster: 'shop', dataDir: mkdtempSync(path.join(tmpdir(), 'pod-')), discover, size, ...times })
  const nodes = await Promise.all([join(), join(), join()])
  const loginsAt = (node: Node | undefined) => (node as Node).map<string>('logins', { ttlMs: PERIOD_MS / 48 })
  const beganMs = performance.now()
  const keys: string[] = []
  const stored: number[] = []
  for (let tenth = 1; tenth <= 50; tenth++) {
    const fresh = Array.from({ length: tenth > 30 ? 0 : 20 }, (_, at) => `${at}-${tenth}`)
    keys.push(...fresh)
    await loginsAt(nodes[0]).setMany(fresh.map((key) => [key, 'x'] as const))
    await sleep(beganMs + (tenth * PERIOD_MS) / 10 - performance.now())
    if (tenth % 10 === 0) stored.push(keys.filter((key) => recordsOf(nodes, 'logins', key).length > 0).length)
    for (let left = tenth % 5 === 0 ? size : 0; left > 0; left--) {
      nodes.push(await join())
      await nodes.shift()?.drain()
    }
  }
  expect(stored[0]).toBe(200)
  expect(Math.max(...stored)).toBeLessThanOrEqual(1.5 * 200)
  expect(stored.at(-1)).toBe(0)
  expect(await listOf(loginsAt(nodes[0]).keys())).toEqual([])
  await Promise.all(nodes.map((node) => node.close()))
})

test('a key of 128 bytes after twenty sets: takes at most 300 bytes once its retries have run out', async () => {
  await using cluster = await startLocalCluster({ ...OPTIONS, dataDir: 'growth-sets' })
  const key = 'user:012345678'
  const nodes = cluster.ids.map((id) => cluster.node(id))
  const largestCopy = (): number => {
    const writer = new RecordWriter()
    const sizes = recordsOf(nodes, 'things', key).map((record) => {
      writer.write(keyspacePrefix(2), key, record)
      return writer.key.length + writer.value.length
    })
    expect(sizes).toHaveLength(3)
    return Math.max(...sizes)
  }
  for (let set = 0; set < 20; set++) await cluster.store.map('things').set(key, 'x'.repeat(128), { level: 'all' })
  expect(largestCopy()).toBeGreaterThan(500)
  await sleep(1.25 * PERIOD_MS)
  expect(largestCopy()).toBeLessThanOrEqual(300)
})

test('watchers that began at different times, beside steady writes: are each visited twice in a heartbeat', async () => {
  await using cluster = await startLocalCluster({ replicas: 3, heartbeatMs: 1_000 })
  const rooms = cluster.node('a').map<number>('rooms', { mode: 'ap' })
  const watchers = Array.from({ length: 100 }, (_, at) => rooms.watch({ key: `room-${at}` }))
  for (const watcher of watchers) await Promise.all([watcher.next(), sleep(40)])
  using visits = vi.spyOn(ChangeListener.prototype, 'begin')
  for (let set = 0; set < 100; set++) await Promise.all([rooms.set('room-0', set), sleep(40)])
  const ofAnother = visits.mock.contexts.filter((listener) => (listener as ChangeListener).plan.prefix === 'room-1')
  expect(ofAnother.length).toBeGreaterThan(0)
  expect(ofAnother.length).toBeLessThanOrEqual(2 * 4 + 1)
  await Promise.all(watchers.map((watcher) => watcher.return(undefined)))
})
