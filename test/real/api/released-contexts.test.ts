/** A store that stays open keeps no request's async context alive. On real timers and sockets, which are what would hold it. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import { mkdtempSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import type { MapOptions } from '../../../src/index.ts'
import { collectGarbage } from '../../support/garbage.ts'

const context = new AsyncLocalStorage<object>()
const requests = new Map<string, WeakRef<object>>()
const newFolder = (): string => mkdtempSync(path.join(tmpdir(), 'contexts-'))

// As after a lazy import.
const { connect, open, openNode, startLocalCluster } = await context.run({}, () => import('../../../src/index.ts'))
const { mountHttp } = await import('../../../src/http/mounted-http.ts')

/** Runs the work as a request of this name. */
function request<Result>(name: string, work: () => Result): Result {
  const own = {}
  requests.set(name, new WeakRef(own))
  return context.run(own, work)
}

/** The requests that are still in memory. What ends with a call, such as a write to a socket, gets some turns to end. */
async function kept(): Promise<readonly string[]> {
  let names: string[] = []
  for (let turns = 10; turns > 0; turns--) {
    await sleep(10)
    collectGarbage()
    names = [...requests].flatMap(([name, own]) => (own.deref() === undefined ? [] : [name]))
    if (names.length === 0) break
  }
  requests.clear()
  return names
}

const KINDS: Readonly<Record<string, MapOptions<number> | undefined>> = {
  adopted: undefined,
  lww: { conflicts: 'lww', level: 'one' },
  cp: { mode: 'cp' },
  led: { mode: 'cp', leader: true },
}
const PATIENT = { timeoutMs: 60_000 }

test('requests that open a store: are collected', async () => {
  const seen = new Set<unknown>()
  const note = (): void => void seen.add(context.getStore())
  const logger = { info: note, warn: note, error: note }
  // A singleton keeps the promise.
  const starting = request('startLocalCluster', () => startLocalCluster({ dataDir: newFolder() }))
  const cluster = await starting
  const server = createServer()
  const node = await request('openNode', () => openNode({ id: 'a', dataDir: newFolder() }))
  const stores = [
    node,
    await request('connect', () => connect({ replicas: cluster.urls, logger })),
    await request('open', () => open({ dataDir: newFolder() })),
  ]
  const http = request('mountHttp', () => mountHttp({ store: node, server, secret: 'sixteen characters' }))
  await request('kill', () => cluster.kill('c'))
  await request('restart', () => cluster.restart('c'))
  request('partition', () => cluster.partition(['a']))
  request('heal', () => cluster.heal())
  expect(await kept()).toEqual([])
  expect([...seen]).toEqual([undefined])
  http.close()
  for (const store of [...stores, await starting]) await request(`close ${requests.size}`, () => store.close())
  expect(await kept()).toEqual([])
})

test.for(['node', 'client'])('requests that make the first calls of a %s: are collected', async (role) => {
  const cluster = await startLocalCluster({ dataDir: newFolder(), ...PATIENT })
  onTestFinished(() => cluster.close())
  const store = role === 'node' ? cluster.node('a') : cluster.store
  const maps = Object.entries(KINDS).map(([name, kind]) => request(`map ${name}`, () => store.map<number>(name, kind)))
  for (const map of maps) {
    await request(`set ${map.name}`, () => map.set('k', 1))
    await request(`get ${map.name}`, () => map.get('k'))
    await request(`entries ${map.name}`, () => map.entries().next().then(Boolean))
    await request(`clear ${map.name}`, () => map.clear())
    await request(`update ${map.name}`, () => map.update('k', () => 2))
  }
  await request('transact', () => maps.at(-1)?.transact(['x', 'y'], () => [1, 2]))
  await request('withLock', () => store.withLock('l', () => {}))
  await request('repair', () => cluster.node('a').repair())
  await request('dropKeyspace', () => store.dropKeyspace('lww'))
  const stop = request('observe', () => store.observe(() => {}))
  stop()
  const seat = request('campaign', () => store.campaign('g'))
  await request('elected', () => once(seat, 'elected').then(Boolean))
  expect(await kept()).toEqual([])
  expect(seat.group).toBe('g')
})

test('a request that began a feed which others still watch: is collected', async () => {
  const cluster = await startLocalCluster(PATIENT)
  onTestFinished(() => cluster.close())
  const map = cluster.node('a').map('m')
  await map.set('k', 1)
  const other = map.watch({ key: 'k' })
  const joined = Promise.resolve().then(() => other.next())
  await request('watch', async () => {
    const first = map.watch({ key: 'k' })
    await Promise.all([first.next(), joined])
    await map.set('k', 2)
    await first.next()
    await first.return(undefined)
  })
  expect(await kept()).toEqual([])
  expect((await other.next()).value).toMatchObject({ value: 2 })
})
