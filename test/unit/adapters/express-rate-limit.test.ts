/**
 * The store under express-rate-limit itself, in two applications on a real cluster. The package publishes no tests for
 * stores.
 */
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import express from 'express'
import { rateLimit, type Store } from 'express-rate-limit'
import { expect, test } from 'vitest'
import { QuorateRateLimit, type Hits } from '../../../src/adapters/express-rate-limit.ts'
import { connect, type Client } from '../../../src/index.ts'
import { sharedCluster } from '../../support/clusters.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const cluster = sharedCluster({ replicas: 3 })

function storeOf(client: Pick<Client, 'keyspace'>, name: string, windowMs = 3_600_000): QuorateRateLimit {
  const store = new QuorateRateLimit(client.keyspace<Hits>(name, { mode: 'cp', leader: true, timeoutMs: 60_000 }))
  store.init({ windowMs })
  return store
}

test('two applications: serve as many requests as the limit says, however many come at once', async () => {
  const client = await connect({ replicas: cluster().urls })
  const servers = [cluster().store, client].map((own) => {
    const store: Store = storeOf(own, 'hits')
    const app = express()
    app.use(rateLimit({ windowMs: 3_600_000, limit: 10, store }))
    app.get('/', (_, response) => void response.send('served'))
    return app.listen(0, '127.0.0.1')
  })
  try {
    await Promise.all(servers.map((server) => once(server, 'listening')))
    const urls = servers.map((server) => `http://127.0.0.1:${(server.address() as AddressInfo).port}/`)
    const answers = await Promise.all(Array.from({ length: 40 }, (_, index) => fetch(urls[index % 2] as string)))
    const statuses = answers.map(({ status }) => status)
    expect(statuses.filter((status) => status === 200)).toHaveLength(10)
    expect(statuses.filter((status) => status === 429)).toHaveLength(30)
  } finally {
    for (const server of servers) server.close().closeAllConnections()
    await client.close()
  }
})

test('counts: go down again, are forgotten when they are reset, and belong to one window', async () => {
  const store = storeOf(cluster().store, 'counts')
  await store.increment('alice')
  const { totalHits, resetTime } = await store.increment('alice')
  expect(totalHits).toBe(2)
  expect((await store.get('alice'))?.resetTime).toEqual(resetTime)
  await store.decrement('alice')
  expect((await store.get('alice'))?.totalHits).toBe(1)
  await store.increment('bob')
  await store.resetKey('alice')
  expect([await store.get('alice'), (await store.get('bob'))?.totalHits]).toEqual([undefined, 1])
  await store.resetAll()
  expect(await store.get('bob')).toBeUndefined()
})

test('a window that has ended: the next request begins another one', async () => {
  const keyspace = cluster().store.keyspace<Hits>('windows', { mode: 'cp', leader: true })
  const store = storeOf(cluster().store, 'windows')
  await keyspace.put('alice', { count: 99, until: Date.now() - 1 })
  expect(await store.get('alice')).toBeUndefined()
  expect((await store.increment('alice')).totalHits).toBe(1)
})
