/** What the replicas read and send for a scan. It runs in virtual time. */
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { LiveScan } from '../../../src/core/ap/live-scan.ts'
import { ScanOperation } from '../../../src/core/ap/scan.ts'
import { versionsOf } from '../../../src/core/model/records/merge.ts'
import type { RecordWrite } from '../../../src/core/model/records/record.ts'
import { connect, openNode, startLocalCluster, type Client, type Node, type ReplicatedMap } from '../../../src/index.ts'
import { MemoryStorage } from '../../../src/runtime/storage/memory/memory-storage.ts'
import { scanLive } from '../../../src/runtime/storage/live-pages.ts'
import { until } from '../../support/patience.ts'
import { listOf } from '../../support/clusters.ts'
import { RegisterScan } from '../../../src/core/ap/register-scan.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const KEYS = Array.from({ length: 9_000 }, (_, at) => `k${String(at).padStart(4, '0')}`)

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

afterEach(() => void vi.restoreAllMocks())

/** The records that scans receive from now on, each with the position of its sender. */
function received(): () => readonly (RecordWrite & { readonly position: number })[] {
  const spies = [LiveScan, ScanOperation, RegisterScan].map(({ prototype }) => vi.spyOn(prototype, 'receive'))
  return () =>
    spies
      .flatMap(({ mock }) => mock.calls)
      .flatMap(([position, answer]) => {
        const hasRecords = answer.kind === 'live-page' || answer.kind === 'scan-page' || answer.kind === 'keys-read'
        return hasRecords ? answer.entries.map((entry) => ({ position, ...entry })) : []
      })
}

function valueBytesIn(entries: readonly RecordWrite[]): number {
  return entries
    .flatMap(({ record }) =>
      record.kind === 'register' ? [record.state.value] : versionsOf(record).map(({ value }) => value),
    )
    .reduce((sum, value) => sum + (value?.length ?? 0), 0)
}

async function wideCluster(members: number): Promise<{ readonly nodes: Node[]; readonly store: Client }> {
  const urls = Array.from({ length: members }, (_, at) => [`m${at}`, `ws://127.0.0.1:${7_000 + at}`] as const)
  const nodes = await Promise.all(
    urls.map(([id, advertise], at) => {
      const peers = Object.fromEntries(urls.filter(([other]) => other !== id))
      return openNode({ id, listen: { port: 7_000 + at }, advertise, peers })
    }),
  )
  const store = await connect({ replicas: Object.fromEntries(urls) })
  for (const node of nodes) await until(() => node.status().refuses.length === 0)
  onTestFinished(async () => void (await Promise.all([store, ...nodes].map((one) => one.close()))))
  return { nodes, store }
}

test('a scan of 24 members: a key comes from two of its replicas, about once each, and a limit still holds', async () => {
  const { store } = await wideCluster(24)
  const map = store.map<number>('wide')
  await map.setMany(KEYS.map((key) => [key, 1] as const))
  const sent = received()
  expect(await listOf(map.keys())).toEqual(KEYS)
  const copies = new Set(sent().map(({ position, key }) => `${position} ${key}`))
  // The keys after the end of a page come again with the next one, from whichever members are the nearest by then.
  expect(sent().length / (2 * KEYS.length)).toBeLessThanOrEqual(1.1)
  expect(copies.size).toBeGreaterThanOrEqual(2 * KEYS.length)
  expect(await listOf(map.keys({ limit: 10 }))).toEqual(KEYS.slice(0, 10))
})

test.for(['fails', 'is late'])(
  'a scan of seven members, of which one %s: shows the writes that another one lacks',
  async (how) => {
    const { nodes, store } = await wideCluster(7)
    const map = store.map<number>('wide')
    const [kept, deleted] = [KEYS.slice(0, 200), KEYS.slice(200, 400)]
    await map.setMany(
      deleted.map((key) => [key, 1] as const),
      { level: 'all' },
    )
    store.cutOff(['m0'])
    for (const node of nodes.slice(1)) node.cutOff(['m0'])
    nodes[0]?.cutOff(nodes.slice(1).map(({ id }) => id))
    await map.setMany(kept.map((key) => [key, 1] as const))
    await map.deleteMany(deleted)
    store.cutOff([])
    store.retryLinks()
    await until(() => store.members().every(({ state }) => state === 'reachable'))
    const pages = vi.spyOn(MemoryStorage.prototype, 'scanLive')
    for (let member = 1; member < nodes.length; member++) {
      pages.mockImplementation(async function (this: MemoryStorage, range) {
        if (this.identity.replicaId === `m${member}`) {
          if (how === 'fails') throw new Error('the disk has failed')
          await sleep(60_000)
        }
        return scanLive(range, { runs: this.deadRuns.in(range.keyspace, range.nowMs), scan: (part) => this.scan(part) })
      })
      expect(await listOf(map.keys())).toEqual(kept)
    }
  },
)

test.for([{ conflicts: 'siblings' }, { conflicts: 'lww' }, { mode: 'cp' }] as const)(
  'the keys of a map with %j: are listed without values, and without deleted and expired ones',
  async (options) => {
    await using cluster = await startLocalCluster({ replicas: 3 })
    const map = cluster.store.map<string>('notes', options as { conflicts: 'lww' })
    await map.setMany(['deleted', 'kept'].map((key) => [key, 'text'] as const))
    await map.set('expired', 'text', { ttlMs: 100 })
    await map.set('lasting', 'text', { ttlMs: 60_000 })
    await map.delete('deleted')
    await sleep(200)
    const sent = received()
    expect(await listOf(map.keys())).toEqual(['kept', 'lasting'])
    expect([sent().length > 0, valueBytesIn(sent())]).toEqual([true, 0])
    expect(await listOf(map.values())).toEqual(['text', 'text'])
  },
)

test.for([
  { limit: 256, takesMs: 50, isHedged: false },
  { limit: 256, takesMs: 200, isHedged: true },
  { limit: 100, takesMs: 50, isHedged: true },
])('a page of $limit keys that takes $takesMs ms: is hedged, $isHedged', async ({ limit, takesMs, isHedged }) => {
  await using cluster = await startLocalCluster({ replicas: 3 })
  const map = cluster.store.map<number>('slow')
  await map.set('k', 1, { level: 'all' })
  await sleep(10_000)
  const pages = vi.spyOn(MemoryStorage.prototype, 'scanLive')
  pages.mockImplementation(async function (this: MemoryStorage, range) {
    await sleep(takesMs)
    return scanLive(range, { runs: this.deadRuns.in(range.keyspace, range.nowMs), scan: (part) => this.scan(part) })
  })
  expect(await listOf(map.keys({ limit }))).toEqual(['k'])
  expect(Math.min(pages.mock.calls.length, 3)).toBe(isHedged ? 3 : 2)
})

test('a CP scan for one key behind many expired ones: takes about as many round trips as a scan of all', async () => {
  await using cluster = await startLocalCluster({ replicas: 3 })
  const msOf = async (name: string, limit: number): Promise<number> => {
    const map = cluster.store.map<number>(name, { mode: 'cp' })
    await map.setMany(
      KEYS.slice(0, 500).map((key) => [key, 1] as const),
      { ttlMs: 1_000 },
    )
    await map.set('z', 1)
    await sleep(2_000)
    const startedAtMs = performance.now()
    expect(await listOf(map.keys({ limit }))).toEqual(['z'])
    return performance.now() - startedAtMs
  }
  expect(await msOf('one', 1)).toBeLessThan(4 * (await msOf('all', 1_000)))
})

/** A CP map in which the key `z` follows so many deleted ones. */
async function outbox(store: Pick<Client, 'map'>, deleted: number, leader = false): Promise<ReplicatedMap<number>> {
  const map = store.map<number>(`outbox-${deleted}`, { mode: 'cp', leader })
  await map.setMany(KEYS.slice(0, deleted).map((key) => [key, 1] as const))
  await map.clear()
  await map.set('z', 1)
  await sleep(1_000)
  return map
}

test.for([
  { members: 1, leader: false },
  { members: 3, leader: true },
  { members: 5, leader: false },
  { members: 5, leader: true },
])('a CP scan with %j: gets a few records, behind 50 deleted keys and behind 500', async ({ members, leader }) => {
  const { store } = await wideCluster(members)
  for (const deleted of [50, 500]) {
    const map = await outbox(store, deleted, leader)
    const sent = received()
    expect(await listOf(map.keys({ limit: 1 }))).toEqual(['z'])
    expect(sent().length).toBeLessThan(30)
    await map.set('k0040', 2)
    await map.set('k0041', 2, { ttlMs: 100 })
    await sleep(200)
    expect(await listOf(map.keys({ limit: 3 }))).toEqual(['k0040', 'z'])
    vi.restoreAllMocks()
  }
})

test.for(['is down', 'is silent'])(
  'a CP scan behind deleted keys, while a replica %s: needs only its quorum',
  async (how) => {
    const { nodes, store } = await wideCluster(3)
    const map = await outbox(store, 100)
    if (how === 'is down') await nodes[0]?.close()
    else vi.spyOn(MemoryStorage.prototype, 'scanLive').mockReturnValue(new Promise(() => {}))
    expect(await listOf(map.keys({ limit: 1, timeoutMs: 200 }))).toEqual(['z'])
  },
)

test.for(['m0', 'm1', 'm2'])(
  'a CP scan: reads a key that only %s lists, as after a delete that was not chosen',
  async (id) => {
    const { store } = await wideCluster(3)
    const map = await outbox(store, 100)
    const pages = vi.spyOn(MemoryStorage.prototype, 'scanLive')
    pages.mockImplementation(async function (this: MemoryStorage, range) {
      if (this.identity.replicaId !== id) return { entries: [], done: true, through: undefined }
      await sleep(10)
      return scanLive(range, { runs: this.deadRuns.in(range.keyspace, range.nowMs), scan: (part) => this.scan(part) })
    })
    expect(await listOf(map.keys({ limit: 1 }))).toEqual(['z'])
    // By the clock of the scan a value may have expired that a slower clock would still read.
    expect(pages.mock.calls.map(([{ nowMs }]) => nowMs)).toEqual([0, 0, 0])
  },
)

test('a CP scan: reads a key that no replica lists, if it has changed meanwhile, as when deletes fail in turn', async () => {
  const { store } = await wideCluster(3)
  const map = await outbox(store, 100)
  await map.set('y', 1)
  const pages = vi.spyOn(MemoryStorage.prototype, 'scanLive')
  pages.mockImplementation(async function (this: MemoryStorage, range) {
    // The round that discards a failed delete writes the value again.
    if (pages.mock.calls.length === 1) await map.set('y', 1)
    const page = await scanLive(range, { runs: this.deadRuns.in(range.keyspace, 0), scan: (part) => this.scan(part) })
    return { ...page, entries: page.entries.filter(({ key }) => key !== 'y') }
  })
  const sent = received()
  expect(await listOf(map.keys({ limit: 2 }))).toEqual(['y', 'z'])
  expect(sent().length).toBeLessThan(30)
})

test('a CP scan with phase-1 quorums that do not intersect: reads the deleted keys', async () => {
  const { store } = await wideCluster(3)
  const map = store.map<number>('outbox', { mode: 'cp', phase1: 1, phase2: 3 })
  await map.setMany(KEYS.slice(0, 50).map((key) => [key, 1] as const))
  await map.clear()
  await map.set('z', 1)
  const pages = vi.spyOn(MemoryStorage.prototype, 'scanLive')
  expect(await listOf(map.keys({ limit: 1 }))).toEqual(['z'])
  expect(pages).not.toHaveBeenCalled()
})

test('a CP scan beside writers that add and take keys: finds every key that stays, and gets few records', async () => {
  const { store } = await wideCluster(5)
  const map = await outbox(store, 500)
  await map.set('k0250', 1)
  const busy = { isRunning: true }
  const writers = ['k0100', 'k0400', 'x'].map(async (key) => {
    while (busy.isRunning) await map.set(key, 1).then(() => map.delete(key))
  })
  const sent = received()
  for (let round = 0; round < 10; round++)
    expect(await listOf(map.keys({ limit: 5 }))).toEqual(expect.arrayContaining(['k0250', 'z']))
  busy.isRunning = false
  await Promise.all(writers)
  expect(sent().length).toBeLessThan(10 * 150)
})
