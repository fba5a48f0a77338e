/** The `AsyncLocalStorage` context in which functions of the application run. Another request has opened every store here. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import session from 'express-session'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { quorateSessions } from '../../../src/adapters/express-session.ts'
import { once as schedule } from '../../../src/adapters/schedule.ts'
import { connect, openNode, type LocalCluster, type MapOptions, type Store } from '../../../src/index.ts'
import { ownClusters } from '../../support/clusters.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const user = new AsyncLocalStorage<string>()
const startCluster = ownClusters({ replicas: 3 })
const start = (): Promise<LocalCluster> => user.run('opener', startCluster)
const who = (): string => user.getStore() ?? 'nobody'

const KINDS: Readonly<Record<string, MapOptions<string>>> = {
  ap: {},
  lww: { conflicts: 'lww', level: 'one' },
  cp: { mode: 'cp' },
  led: { mode: 'cp', leader: true },
}
const STORES: Readonly<Record<string, (cluster: LocalCluster) => Store>> = {
  node: (cluster) => cluster.node('a'),
  client: (cluster) => cluster.store,
}
const USERS = ['alice', 'bob', 'carol', 'dave']

describe.for(Object.entries(STORES))('through a %s', ([, storeOf]) => {
  test.for(Object.entries(KINDS))(
    'updates of one key in %s: each function sees its own caller',
    async ([name, kind]) => {
      const map = storeOf(await start()).map<string>(name, kind)
      const seen = new Set<string>()
      const update = (caller: string, index: number): Promise<string> =>
        map.update('k', () => {
          seen.add(`${caller} as ${who()}`)
          return index % 2 === 0 ? caller : Promise.resolve(caller)
        })
      await Promise.all(USERS.map((caller, index) => user.run(caller, update, caller, index)))
      await update('nobody', 0)
      expect([...seen].toSorted()).toEqual([...USERS, 'nobody'].map((caller) => `${caller} as ${caller}`))
    },
  )

  test('transactions: each function sees its own caller', async () => {
    const map = storeOf(await start()).map<string>('led', KINDS['led'])
    const made = USERS.map((caller) => user.run(caller, () => map.transact(['x', 'y'], () => [who(), caller])))
    expect(await Promise.all(made)).toEqual(USERS.map((caller) => [caller, caller]))
  })

  test('resolve: sees the caller of each kind of read', async () => {
    const store = storeOf(await start())
    const [raw, map] = user.run('maker', () => [
      store.keyspace('s', { mode: 'ap', resolve: who }),
      store.map('s', { resolve: who }),
    ])
    for (const value of ['one', 'two']) await raw.put('k', value)
    const reads: Record<string, () => Promise<unknown>> = {
      get: () => map.get('k'),
      one: () => map.get('k', { level: 'one' }),
      details: async () => (await map.details('k')).value,
      getMany: async () => (await map.getMany(['k'])).get('k'),
      values: async () => (await map.values().next()).value as unknown,
      entry: async () => (await raw.get('k')).value,
      watch: async () => {
        for await (const { value } of map.watch({ key: 'k' })) return value
        return undefined
      },
    }
    const seen = await Promise.all(Object.entries(reads).map(([name, read]) => user.run(name, read)))
    expect(seen).toEqual(Object.keys(reads))
    expect(await user.run('update', () => map.update('k', (value) => `${value}`))).toBe('update')
  })

  test('withLock: the work, and a listener to its signal, see the caller', async () => {
    const store = storeOf(await start())
    expect(await Promise.all(USERS.map((caller) => user.run(caller, () => store.withLock('l', who))))).toEqual(USERS)
    const stop = new AbortController()
    const aborted = user.run('alice', () =>
      store.withLock(
        'l',
        ({ signal }) =>
          new Promise((resolve) => {
            signal.addEventListener('abort', () => resolve(who()))
            user.run('bob', () => stop.abort())
          }),
        { signal: stop.signal },
      ),
    )
    expect(await aborted).toBe('alice')
  })
})

test('a campaign: onFence sees its caller, and each listener the request that added it', async () => {
  const cluster = await start()
  const seen: Record<string, string> = {}
  const note = (name: string) => (): void => void (seen[name] = who())
  const first = cluster.store.campaign('g')
  await once(first, 'elected')
  const second = user.run('onFence', () => cluster.node('a').campaign('g', { onFence: note('onFence') }))
  const adders = ['on', 'addListener', 'once', 'prependListener', 'prependOnceListener'] as const
  for (const adder of adders) user.run(adder, () => second[adder]('elected', note(adder)))
  user.run('lost', () => first.on('lost', note('lost')))
  user.run('group', () => cluster.node('b').observe('g').on('leader', note('group')))
  await once(second, 'leader')
  user.run('closer', () => first.close())
  await once(second, 'elected')
  expect(seen).toEqual(Object.fromEntries(['onFence', 'lost', 'group', ...adders].map((name) => [name, name])))
})

test('listeners of a seat: are listed, removed and called as those of any emitter', async () => {
  const seat = (await start()).store.campaign('g')
  const [kept, single, removed] = [vi.fn<() => void>(), vi.fn<() => void>(), vi.fn<() => void>()]
  seat.on('elected', kept).prependOnceListener('elected', single).on('elected', removed).once('elected', removed)
  seat.off('elected', removed).removeListener('elected', removed)
  expect(seat.listeners('elected')).toEqual([single, kept])
  await once(seat, 'elected')
  seat.resign()
  await once(seat, 'elected')
  expect([kept.mock.contexts, single.mock.calls.length, removed.mock.calls.length]).toEqual([[seat, seat], 1, 0])
  expect(() => seat.on('lost', 1 as never)).toThrow(expect.objectContaining({ code: 'ERR_INVALID_ARG_TYPE' }))
})

test('notices: an observer sees the request that added it, and the logger and the channel see none', async () => {
  const cluster = await start()
  const seen = new Set<string>()
  const note = (name: string) => (): void => void seen.add(`${name} as ${who()}`)
  const logger = { info: note('logger'), warn: note('logger'), error: note('logger') }
  const client = await user.run('opener', () => connect({ replicas: cluster.urls, logger }))
  const subscriber = note('channel')
  subscribe('quorate:notice', subscriber)
  onTestFinished(() => void unsubscribe('quorate:notice', subscriber))
  user.run('alice', () => client.observe(note('observer')))
  user.run('bob', () => client.cutOff(['a', 'b']))
  await user.run('carol', () => cluster.kill('c'))
  await sleep(5_000)
  await client.close()
  expect([...seen].toSorted()).toEqual(['channel as nobody', 'logger as nobody', 'observer as alice'])
})

test('subscribers of calls: see the caller', async () => {
  const map = (await start()).node('a').map('m')
  const seen: string[] = []
  const subscriber = (): void => void seen.push(who())
  subscribe('quorate:call', subscriber)
  onTestFinished(() => void unsubscribe('quorate:call', subscriber))
  await Promise.all(USERS.map((caller) => user.run(caller, () => map.get('k'))))
  expect(seen.toSorted()).toEqual(USERS)
})

test('discover and onWaiting: see the opener while the store opens, and nobody later', async () => {
  const urls = ['ws://127.0.0.1:7301', 'ws://127.0.0.1:7302']
  const seen = new Set<string>()
  const discover = (): readonly string[] => (seen.add(`discover as ${who()}`), urls)
  const onWaiting = (): void => void seen.add(`onWaiting as ${who()}`)
  const first = user.run('alice', () => openNode({ discover, onWaiting, size: 2, listen: { port: 7301 } }))
  await sleep(5_000)
  const nodes = await Promise.all([first, openNode({ discover: urls, size: 2, listen: { port: 7302 } })])
  expect([...seen].toSorted()).toEqual(['discover as alice', 'onWaiting as alice'])
  const client = await user.run('bob', () => connect({ discover, size: 2 }))
  await Promise.all(nodes.map((node) => node.close()))
  seen.clear()
  await sleep(10_000)
  await client.close()
  expect([...seen]).toEqual(['discover as nobody'])
})

test('onProgress of a clear and of a repair: sees the caller', async () => {
  const cluster = await start()
  const node = cluster.node('a')
  const seen = new Set<string>()
  const onProgress = (): void => void seen.add(who())
  await node.map('m').setMany(Array.from({ length: 1_000 }, (_, key) => [`${key}`, key] as const))
  await user.run('alice', () => node.map('m').clear({ onProgress }))
  cluster.slow({ from: 'a', to: 'b', delayMs: 200 })
  await user.run('bob', () => node.repair({ onProgress }))
  expect([...seen]).toEqual(['alice', 'bob'])
})

test('a job, its onError, and the callback of a session store: see their callers', async () => {
  const { store } = await start()
  const seen = new Set<string>()
  const fail = (): never => {
    seen.add(`job as ${who()}`)
    throw new Error('failed')
  }
  const onError = (): void => void seen.add(`onError as ${who()}`)
  const job = user.run('alice', () => schedule(store, 'j', { every: 1_000, onError }, fail))
  user.run('bob', () => quorateSessions(session, store.map('s')).get('id', () => seen.add(`callback as ${who()}`)))
  await sleep(3_000)
  await job.close()
  expect([...seen].toSorted()).toEqual(['callback as bob', 'job as alice', 'onError as alice'])
})
