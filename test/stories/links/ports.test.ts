/**
 * Listening on a port that is in use. A process spawned by another thread can hold a port for a moment after its server has closed. In
 * these stories a plain server holds it.
 */
import { once } from 'node:events'
import { createServer, type Server } from 'node:net'
import { describe, expect, test } from 'vitest'
import { startHttp } from '../../../src/http/http-server.ts'
import { openNode, startLocalCluster } from '../../../src/index.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const IN_USE = { code: 'QUORATE_INVALID_OPTION', cause: { code: 'EADDRINUSE' } }

interface Listening {
  readonly url: string
  close(): Promise<void>
}

const portOf = ({ url }: Pick<Listening, 'url'>): number => Number(new URL(url).port)

async function hold(port: number): Promise<Server> {
  const server = createServer().listen(port, '127.0.0.1')
  await once(server, 'listening')
  return server
}

async function holdBriefly(port: number): Promise<void> {
  const server = await hold(port)
  setTimeout(() => server.close(), 500)
}

async function serveHttp(port: number): Promise<Listening> {
  const store = await openNode({ id: 'a' })
  try {
    const http = await startHttp({ store, port })
    return { url: http.url, close: () => http.close().then(() => store.close()) }
  } catch (error) {
    await store.close()
    throw error
  }
}

describe.for<[string, (port: number) => Promise<Listening>]>([
  ['a node', (port) => openNode({ id: 'a', listen: { port } })],
  ['an HTTP server', serveHttp],
])('%s', ([, listenAt]) => {
  async function releasedPort(): Promise<number> {
    const first = await listenAt(0)
    const port = portOf(first)
    await first.close()
    return port
  }

  async function refusedAfterMs(port: number): Promise<number> {
    const beganAtMs = performance.now()
    await expect(listenAt(port)).rejects.toMatchObject(IN_USE)
    return performance.now() - beganAtMs
  }

  test('waits for the port that it has just released', async () => {
    const port = await releasedPort()
    await holdBriefly(port)
    const second = await listenAt(port)
    expect(portOf(second)).toBe(port)
    expect(await refusedAfterMs(port)).toBeLessThan(50)
    await second.close()
  })

  test('gives up if that port stays in use, and then fails at once', async () => {
    const port = await releasedPort()
    const holder = await hold(port)
    expect(await refusedAfterMs(port)).toBeLessThan(3_100)
    expect(await refusedAfterMs(port)).toBeLessThan(50)
    holder.close()
  })

  test('fails at once on the port of another program', async () => {
    await releasedPort()
    const holder = await hold(7_000)
    expect(await refusedAfterMs(7_000)).toBeLessThan(50)
    holder.close()
  })
})

test('a killed replica of a local cluster: restarts although its port is still held', async () => {
  await using cluster = await startLocalCluster({ replicas: 1 })
  const { url } = cluster.node('a')
  await cluster.kill('a')
  await holdBriefly(portOf({ url }))
  await cluster.restart('a')
  expect(cluster.node('a').url).toBe(url)
})
