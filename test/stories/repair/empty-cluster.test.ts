/** All replicas restart without their data, under a client that stays. Nothing that it has learned from them counts afterwards. */
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, expect, test } from 'vitest'
import type { Store } from '../../../src/index.ts'
import { until } from '../../support/patience.ts'
import { errorOf } from '../../support/clusters.ts'
import { closeAll, Cluster, FIRST, isWhole } from '../../support/growing-cluster.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

afterEach(closeAll)

let processes = 0

async function emptied(cluster: Cluster, store: Store, ids: readonly string[] = FIRST): Promise<void> {
  await Promise.all(ids.map(async (id) => cluster.nodes.get(id)?.close()))
  const nodes = await Promise.all(ids.map((id) => cluster.start(id, { dataDir: `growing/empty-${processes++}` })))
  await until(() => nodes.every(isWhole) && store.members().every(({ state }) => state === 'reachable'))
}

const MODES = [{ mode: 'cp' }, { mode: 'cp', leader: true }] as const

test.for(MODES)('the sole writer of keys in %o: finds them absent, and builds on nothing', async (options) => {
  const cluster = await Cluster.start()
  const store = await cluster.client()
  const stock = store.keyspace<number>('stock', options)
  let revision = 0
  for (let i = 0; i < 5; i++) {
    await Promise.all(['counted', 'idle'].map((key) => stock.update(key, (count = 0) => count + 1)))
    ;({ revision } = await stock.put('compared', i))
  }
  await emptied(cluster, store)
  expect((await stock.get('counted')).found).toBe(false)
  expect((await stock.update('counted', (count = 0) => count + 1)).value).toBe(1)
  expect((await errorOf(stock.put('compared', 9, { ifRevision: revision }))).code).toBe('QUORATE_CONDITION_FAILED')
  // By now an unused reservation would have been released, with its value.
  await sleep(70_000)
  expect((await stock.get('idle')).found).toBe(false)
})

test.for(MODES)('a client that knew of a lost disk in %o: is served', async (options) => {
  const cluster = await Cluster.start()
  const store = await cluster.client()
  const stock = store.map<number>('stock', options)
  await stock.set('k', 1)
  await emptied(cluster, store, ['b'])
  await emptied(cluster, store, ['c'])
  await stock.set('k', 2)
  await emptied(cluster, store)
  expect(await stock.update('k', (count = 0) => count + 1)).toBe(1)
})

test.for([{}, ...MODES])('a watcher of %o: sees the keys go, and new values with lower revisions', async (options) => {
  const cluster = await Cluster.start()
  const store = await cluster.client()
  const stock = store.map<number>('stock', options)
  for (let i = 0; i < 5; i++) await stock.setMany({ kept: i, gone: i })
  const seen = new Map<string, number | undefined>()
  const stop = new AbortController()
  const watch = async (): Promise<void> => {
    for await (const { key, value } of stock.watch({ prefix: '', signal: stop.signal })) seen.set(key, value)
  }
  const watching = watch().catch(() => {})
  await until(() => seen.size === 2)
  await emptied(cluster, store)
  await stock.set('kept', 100)
  await sleep(10_000)
  expect(Object.fromEntries(seen)).toEqual({ kept: 100, gone: undefined })
  stop.abort()
  await watching
})

test('a client that has held a lock: gets it again, and keeps others out', async () => {
  const cluster = await Cluster.start()
  const [store, other] = [await cluster.client(), await cluster.client()]
  const options = { leaseMs: 1_500 }
  for (let i = 0; i < 3; i++) await store.withLock('job', () => {}, options)
  await emptied(cluster, store)
  const refused = await store.withLock(
    'job',
    () => errorOf(other.withLock('job', () => {}, { ...options, timeoutMs: 1_000 })),
    options,
  )
  expect(refused.code).toBe('QUORATE_TIMEOUT')
  await other.withLock('job', () => {}, options)
})

test('a client that knew of other members, copies and options: hears that its keyspace is gone, and opens the new one', async () => {
  const cluster = await Cluster.start()
  const store = await cluster.client()
  await store.map('carts').set('k', 0)
  await store.dropKeyspace('carts')
  const carts = store.map<number>('carts')
  await carts.set('k', 1)
  await store.alterKeyspace('carts', { n: 2 })
  await store.alterKeyspace('carts', { r: 1, w: 2 })
  await emptied(cluster, store)
  const fresh = (await cluster.client()).map<number>('carts')
  expect(await fresh.update('k', (count = 10) => count + 1)).toBe(11)
  expect((await errorOf(carts.set('k', 0))).code).toBe('QUORATE_KEYSPACE_DROPPED')
  expect(await store.map<number>('carts').update('k', (count = 20) => count + 1)).toBe(12)
  expect(await fresh.get('k')).toBe(12)
})
