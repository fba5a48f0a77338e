/** `GET /ready` and `health().ready`: never ready for what would be refused, and ready again once it is served. */
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { startHttp } from '../../../src/http/http-server.ts'
import type { Node } from '../../../src/index.ts'
import { errorOf, GONE, ownClusters, REACHABLE, seen } from '../../support/clusters.ts'
import { PATIENTLY } from '../../support/patience.ts'
import { ask, type Said } from '../../support/http.ts'
import { inOneWorld, world } from '../../support/virtual-world.ts'

inOneWorld()

const start = ownClusters({ heartbeatMs: 1_000, timeoutMs: 20_000 })
afterEach(() => void vi.restoreAllMocks())

async function askedOf(node: Node): Promise<(method?: string) => Promise<Said>> {
  const http = await startHttp({ store: node })
  onTestFinished(() => http.close())
  return (method = 'GET') => ask(`${http.url}/ready`, { method })
}

const codesOf = (node: Node): readonly string[] => node.health().obstacles.map(({ code }) => code)

describe('ready', () => {
  test('a healthy cluster: is ready, before it knows a keyspace and after', async () => {
    const cluster = await start()
    const ready = await askedOf(cluster.node('a'))
    expect(await ready()).toMatchObject({ status: 200, json: { ready: true } })
    await cluster.store.keyspace('k').put('x', 1, { level: 'all' })
    expect(await ready()).toMatchObject({ status: 200, json: { ready: true } })
    expect(await ready('HEAD')).toMatchObject({ status: 200, text: '' })
    expect((await ready('POST')).status).toBe(405)
    expect(cluster.store.health()).toMatchObject({ ready: true, obstacles: [] })
  })

  test('too few replicas: not ready where calls are refused, and ready where the levels ask for one', async () => {
    const cluster = await start()
    const node = cluster.node('a')
    const ready = await askedOf(node)
    const one = node.keyspace('one', { mode: 'ap', n: 3, r: 1, w: 1 })
    await one.put('x', 1)
    cluster.partition(['a'], ['b', 'c'])
    await seen(node, { b: GONE, c: GONE })
    expect((await ready()).status).toBe(200)
    await one.put('x', 2)
    cluster.heal()
    await seen(node, { b: REACHABLE, c: REACHABLE })
    const quorum = node.keyspace('quorum', { mode: 'ap' })
    await quorum.put('x', 1)
    cluster.partition(['a'], ['b', 'c'])
    await seen(node, { b: GONE, c: GONE })
    const said = await ready()
    expect(said.status).toBe(503)
    expect(said.json).toMatchObject({ ready: false, obstacles: [{ code: 'no-quorum' }] })
    expect(said.json?.['reason']).toBe('keyspace quorum: too few replicas can be reached to read and write every key')
    expect((await errorOf(quorum.put('x', 2))).code).toBe('QUORATE_UNAVAILABLE')
    cluster.heal()
    await vi.waitFor(async () => expect((await ready()).status).toBe(200), PATIENTLY)
  })

  test('a replica that lost its disk: not before it has caught up and votes again', async () => {
    // It waits for twice the time of a call before exchanges count.
    const cluster = await start({ timeoutMs: 2_000 })
    await cluster.store.keyspace('ap').put('x', 1, { level: 'all' })
    await cluster.store.keyspace('cp', { mode: 'cp' }).put('x', 1)
    await cluster.kill('b')
    await cluster.restart('b')
    const node = cluster.node('b')
    expect(node.health().ready).toBe(false)
    const codes = new Set<string>()
    await vi.waitFor(() => {
      for (const code of codesOf(node)) codes.add(code)
      const { ready } = node.health()
      if (ready) expect(node.status()).toMatchObject({ standing: 'serving', catchingUp: [] })
      expect(ready).toBe(true)
    }, PATIENTLY)
    expect(codes).toContain('catching-up')
  })

  test('a disk that is nearly full, and a replica that closes: not ready', async () => {
    const cluster = await start({ dataDir: 'full' })
    const node = cluster.node('a')
    expect(node.health().ready).toBe(true)
    const { disk } = world().machine()
    disk.isFull = true
    expect(codesOf(node)).toEqual(['storage-full'])
    disk.isFull = false
    expect(node.health().ready).toBe(true)
    const drained = node.drain()
    expect(codesOf(node)).toEqual(['closing'])
    await drained
    expect(codesOf(node)).toContain('closing')
    await cluster.close()
  })

  test('a keyspace with a leader: ready once somebody leads', async () => {
    const cluster = await start()
    const led = cluster.store.keyspace('led', { mode: 'cp', leader: true })
    await led.put('x', 1)
    await vi.waitFor(() => expect(cluster.node('a').health().ready).toBe(true), PATIENTLY)
    expect(cluster.store.health().ready).toBe(true)
  })
})
