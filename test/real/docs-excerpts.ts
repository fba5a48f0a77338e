/**
 * The code around each `ts excerpt` of the manual, which makes it a program: the machines or the application that the page assumes,
 * and a check of what the page says about it.
 *
 * docs.test.ts moves the addresses of both to loopback, and the folders to a temporary one.
 */
interface Surroundings {
  readonly before?: string
  readonly after: string
}

/** Precedes every excerpt. No name is looked up but those in `names`. */
export const PREAMBLE = `
import assert from 'node:assert/strict'
import dns from 'node:dns/promises'
import { once } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import { setTimeout } from 'node:timers/promises'
import { connect, open, openNode, startLocalCluster } from 'quorate'

const secret = (process.env.QUORATE_SECRET = 'the secret of this cluster')
const MACHINES = { a: '10.0.0.1', b: '10.0.0.2', c: '10.0.0.3' }
const names = {}
dns.lookup = async (name) => (names[name] ?? []).map((address) => ({ address, family: 4 }))
syncBuiltinESMExports()

const start = (id) => {
  const others = Object.entries(MACHINES).filter(([other]) => other !== id)
  const peers = Object.fromEntries(others.map(([other, host]) => [other, 'ws://' + host + ':7101']))
  return openNode({ id, listen: { host: MACHINES[id], port: 7101 }, peers, secret, memory: true })
}
const shares = async (writer, reader) => {
  await writer.map('carts').set('alice', ['milk'], { timeoutMs: 30_000 })
  assert.deepEqual(await reader.map('carts').get('alice', { timeoutMs: 30_000 }), ['milk'])
}
`

/** The types of the names that pages use without declaring them. */
export const ASSUMED = `
import type * as quorate from 'quorate'
declare global {
  const { connect, open, openNode, startLocalCluster }: typeof quorate
  const store: Awaited<ReturnType<typeof quorate.open>>
  const app: import('express').Express
  const server: import('node:http').Server
  const secret: string, shopSecret: string
  const { listen, peers }: quorate.NodeOptions
  const orders: quorate.ReplicatedMap
  const loadCursor: () => Promise<string | undefined>
  const { saveCursor, clearIndex, index, unindex }: Record<'saveCursor' | 'clearIndex' | 'index' | 'unindex', (...all: unknown[]) => void>
}`

const EXPRESS = `
import express from 'express'
const app = express().get('/', (_, response) => response.send('shop'))`

const discovering = (name: string, count: number): string => `
names['${name}'] = Object.values(MACHINES)
const others = Array.from({ length: ${count} }, () => openNode({ cluster: 'shop', discover: '${name}:7101', size: 3, secret, firstStart: 'always', memory: true }))`

/** By page, in the order of its excerpts. */
export const SURROUNDINGS: Readonly<Record<string, readonly Surroundings[]>> = {
  'docs/start/services.md': [
    {
      before: `${EXPRESS}
        const store = await open()`,
      after: `
        await once(app.listen(8080, '127.0.0.1'), 'listening')
        const probe = async () => (await fetch('http://127.0.0.1:8080/ready')).status
        assert.equal(await probe(), 200)
        await store.close()
        assert.equal(await probe(), 503)`,
    },
    {
      before: `${EXPRESS}
        const store = await open()
        const server = app.listen(8080, '127.0.0.1')
        await once(server, 'listening')`,
      after: `
        const closed = once(server, 'close')
        process.kill(process.pid, 'SIGTERM')
        await closed
        while ((await store.map('carts').get('alice').catch((error) => error.code)) !== 'QUORATE_CLOSED') await setTimeout(10)`,
    },
    {
      before: `
        names.shop = Object.values(MACHINES)
        const [node] = await Promise.all(names.shop.map(() => openNode({ discover: 'shop:7101', size: 3, secret, firstStart: 'always', memory: true })))`,
      after: `
        assert.equal(await node.map('flags').get('banner'), 'sale')
        assert.equal(node.members().length, 3)`,
    },
  ],
  'docs/guide/frameworks.md': [
    {
      before: `process.env.NEXT_RUNTIME = 'edge'`,
      after: `assert.equal(await register(), undefined)`,
    },
    {
      // Next.js makes a last call after the signal, and then exits.
      before: `
        process.on('SIGTERM', () => setTimeout(100).then(() => store.map('visits').set('home', 1)).then(() => process.exit(0)))`,
      after: `
        process.on('exit', () => assert.equal(store.health().obstacles[0]?.code, 'closing'))
        process.kill(process.pid, 'SIGTERM')
        await setTimeout(30_000)
        assert.fail('the process has not ended')`,
    },
    {
      after: `
        const hooks = new Map()
        storePlugin({ hooks: { hook: (name, run) => hooks.set(name, run) } })
        const visits = (await open()).map('visits')
        await visits.set('home', 1)
        await hooks.get('close')()
        await assert.rejects(visits.get('home'), { code: 'QUORATE_CLOSED' })`,
    },
    {
      before: `${EXPRESS}
        names.shop = ['127.0.0.1']
        process.env.QUORATE_DISCOVER = 'shop:8080'
        process.env.QUORATE_FIRST_START = 'always'`,
      after: `
        await shares(store, await connect({ discover: 'shop:8080/quorate', secret }))
        assert.equal(await (await fetch('http://127.0.0.1:8080/')).text(), 'shop')`,
    },
  ],
  'docs/guide/watching.md': [
    {
      before: `
        const orders = (await startLocalCluster()).store.map('orders')
        await orders.setMany({ kept: 1, gone: 2 })
        let cursor
        for await (const change of orders.changes()) {
          cursor = change.cursor
          if (change.kind === 'synced') break
        }
        await orders.set('added', 3)
        await orders.delete('gone')
        const indexed = new Map([['kept', 1], ['gone', 2]])
        const loadCursor = () => cursor
        const [clearIndex, index, unindex] = ['clear', 'set', 'delete'].map((name) => indexed[name].bind(indexed))
        const saveCursor = (next) => {
          assert.equal(typeof next, 'string')
          if (indexed.get('kept') === 1 && indexed.get('added') === 3 && !indexed.has('gone')) process.exit(0)
        }`,
      after: `assert.fail('the changes have ended')`,
    },
  ],
  'docs/operate/deployment.md': [
    { before: `const [b] = await Promise.all(['b', 'c'].map(start))`, after: 'await shares(store, b)' },
    { before: `const [, , c] = await Promise.all(['a', 'b', 'c'].map(start))`, after: 'await shares(store, c)' },
    {
      before: `${discovering('shop', 2)}
        process.env.QUORATE_FIRST_START = new Date().toISOString()`,
      after: `await shares(node, await connect({ cluster: 'shop', discover: 'shop:7101', secret }))`,
    },
  ],
  'docs/operate/kubernetes.md': [
    {
      before: `${discovering('quorate', 3)}
        const [node] = await Promise.all(others)`,
      after: 'await shares(store, node)',
    },
  ],
  'docs/operate/security.md': [
    {
      before: `const [shopSecret, listen, peers] = ['the secret of the shop', { host: '127.0.0.1', port: 7101 }, {}]`,
      after: `
        const shop = await connect({ replicas: { a: 'ws://127.0.0.1:7101' }, secret: shopSecret })
        await shares(shop, store)
        await assert.rejects(shop.map('flags').set('dark', true), { code: 'QUORATE_FORBIDDEN' })`,
    },
  ],
  'docs/reference/http.md': [
    {
      before: `${EXPRESS}
        const store = await open()
        const server = app.listen(8080, '127.0.0.1')
        await once(server, 'listening')
        process.env.HTTP_SECRET = 'the secret of the HTTP API'`,
      after: `
        await store.map('carts').set('alice', ['milk'])
        const url = 'http://127.0.0.1:8080/quorate/map/carts/alice'
        const headers = { authorization: 'Bearer ' + process.env.HTTP_SECRET }
        assert.deepEqual([(await fetch(url)).status, await (await fetch(url, { headers })).json()], [401, ['milk']])`,
    },
  ],
  'docs/internals/virtual-time.md': [
    { before: `import { runVirtual } from '@dist/tools/virtual/world.js'`, after: '' },
  ],
}

/** Starts three pods with the given variables, and waits for what their readiness probes ask. */
export function podsWith(variables: Readonly<Record<string, string>>): string {
  return `
    Object.assign(process.env, ${JSON.stringify(variables)}, { QUORATE_FIRST_START: new Date().toISOString() })
    names.quorate = Object.values(MACHINES)
    const pods = await Promise.all([0, 1, 2].map((pod) => open({ dataDir: 'pod-' + pod + process.env.QUORATE_DATA })))
    while (!pods.every((pod) => pod.health().ready)) await setTimeout(50)
    assert.deepEqual(pods.map(({ id }) => id).toSorted(), ['a', 'b', 'c'])
    await shares(pods[0], pods[2])`
}
