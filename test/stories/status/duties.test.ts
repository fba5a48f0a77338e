/** What replicas refuse although they answer: they tell it, and every process counts it in its quorum margins. */
import { expect, test } from 'vitest'
import { metricsText } from '../../../src/http/routes/prometheus.ts'
import type { Notice, Store } from '../../../src/index.ts'
import { until } from '../../support/patience.ts'
import { errorOf, ownClusters } from '../../support/clusters.ts'
import { inOneWorld, world } from '../../support/virtual-world.ts'

inOneWorld()

const start = ownClusters({ heartbeatMs: 500, timeoutMs: 3_000 })

const marginsOf = (store: Store, name: string): object | undefined =>
  store.health().keyspaces.find(({ definition }) => definition.name === name)?.margins

function noticesOf(store: Store): Notice[] {
  const notices: Notice[] = []
  store.observe((notice) => notices.push(notice))
  return notices
}

test('full disks: status, metrics, notices and margins tell it, here and elsewhere, until there is room', async () => {
  const cluster = await start({ dataDir: 'full' })
  const { store } = cluster
  const node = cluster.node('a')
  const notices = noticesOf(node)
  const ap = store.keyspace('ap')
  await ap.put('x', 1, { level: 'all' })
  await store.keyspace('cp', { mode: 'cp' }).put('x', 1)
  await until(() => node.status().refuses.length === 0 && marginsOf(store, 'cp') !== undefined)
  expect(marginsOf(store, 'ap')).toMatchObject({ read: 1, write: 1 })

  const { disk } = world().machine()
  disk.isFull = true
  expect(node.status()).toMatchObject({ standing: 'serving', refuses: ['writes', 'cp-votes', 'leader-votes'] })
  await until(() => Object.values(store.status().replicas).every(({ refuses }) => refuses.includes('writes')))
  expect(marginsOf(store, 'ap')).toMatchObject({ read: 1, write: -1, all: -1 })
  expect(marginsOf(store, 'cp')).toMatchObject({ write: -1 })
  expect(store.health().obstacles[0]).toMatchObject({ code: 'no-quorum' })
  expect(store.health().obstacles[0]?.message).toContain('; a refuses writes, cp-votes, leader-votes')
  expect((await errorOf(ap.put('x', 2))).code).toBe('QUORATE_UNAVAILABLE')
  const metrics = metricsText(node.status(), node.health())
  expect(metrics).toContain('quorate_refusing{duty="writes"} 1')
  expect(metrics).toContain('quorate_refusing{duty="reads"} 0')
  await until(() => notices.some((notice) => notice.kind === 'storage' && notice.state === 'full'))

  disk.isFull = false
  await until(() => notices.some((notice) => notice.kind === 'storage' && notice.state === 'writable'))
  expect(node.status().refuses).toEqual([])
  // Ready means a quorum: the third replica may tell later.
  await until(() => Object.values(store.status().replicas).every(({ refuses }) => refuses.length === 0))
  expect(store.health().ready).toBe(true)
  expect(marginsOf(store, 'ap')).toMatchObject({ read: 1, write: 1 })
  await ap.put('x', 3)
})

test('a lost disk: the replica votes for leaders and locks as soon as it serves, whatever leases there can be', async () => {
  const cluster = await start({ timeoutMs: 2_000, leaseMsMax: 600_000 })
  await cluster.store.keyspace('ap').put('x', 1, { level: 'all' })
  await cluster.kill('b')
  await cluster.restart('b')
  const node = cluster.node('b')
  expect(node.status().refuses).toContain('reads')
  await until(() => node.status().standing === 'serving')
  expect(node.status().refuses).toEqual([])
})

test('two lost disks of three: a replica tells when it votes for leaders and locks, which is later than it serves', async () => {
  const cluster = await start({ timeoutMs: 2_000, leaseMsMax: 12_000 })
  await cluster.store.keyspace('ap').put('x', 1, { level: 'all' })
  for (const id of ['b', 'c']) await cluster.kill(id)
  for (const id of ['c', 'b']) await cluster.restart(id)
  const node = cluster.node('b')
  const notices = noticesOf(node)
  expect(node.status().refuses).toContain('reads')
  await until(() => node.status().standing === 'serving')
  expect(node.status().refuses).toEqual(['leader-votes'])
  await until(() => cluster.store.status().replicas['b']?.refuses.join() === 'leader-votes')
  expect(metricsText(node.status(), node.health())).toContain('quorate_refusing{duty="leader-votes"} 1')
  await until(() => node.status().refuses.length === 0)
  await until(() => notices.some((notice) => notice.kind === 'standing' && notice.why.includes('leaders and locks')))
  await until(() => cluster.store.status().replicas['b']?.refuses.length === 0)
})
