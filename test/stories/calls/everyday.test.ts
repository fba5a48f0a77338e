/** Calls and errors as users of other stores expect them. */
import { createHook } from 'node:async_hooks'
import { tracingChannel } from 'node:diagnostics_channel'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, onTestFinished, test } from 'vitest'
import { startLocalCluster, type CallTrace, type QuorateError, type Store } from '../../../src/index.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const CP = [{ mode: 'cp' }, { mode: 'cp', leader: true }] as const
const MODES = [{ mode: 'ap' }, { conflicts: 'lww' }, ...CP] as const
const KEYS = Array.from({ length: 1_500 }, (_, at) => `many-${at}`)
const nothing = (): void => {}

type Call = readonly [method: string, key: string | undefined, () => Promise<unknown>]

function callsOn(store: Store, options: (typeof MODES)[number]): readonly Call[] {
  const map = store.map<number>('carts', options)
  return [
    ['set', 'k', () => map.set('k', 1)],
    ['get', 'k', () => map.get('k')],
    ['has', 'k', () => map.has('k')],
    ['details', 'k', () => map.details('k')],
    ['update', 'k', () => map.update('k', () => 2, 'conflicts' in options ? { read: 'one', write: 'quorum' } : {})],
    ['delete', 'k', () => map.delete('k')],
    ['setMany', 'k', () => map.setMany({ k: 1, l: 2 })],
    ['clear', undefined, () => map.clear()],
  ]
}

async function checkOut(call: () => Promise<unknown>): Promise<void> {
  await call()
}

const failureOf = (call: () => Promise<unknown>): Promise<QuorateError> =>
  checkOut(call).then(
    () => expect.unreachable(),
    (error: QuorateError) => error,
  )

function spans(): string[] {
  const names: string[] = []
  const start = ({ attributes }: CallTrace): void => void names.push(attributes['db.operation.name'])
  const subscriber = { start, end: nothing, asyncStart: nothing, asyncEnd: nothing, error: nothing }
  const channel = tracingChannel<CallTrace>('quorate:call')
  channel.subscribe(subscriber)
  onTestFinished(() => channel.unsubscribe(subscriber))
  return names
}

describe.for(MODES)('a map with %o', (options) => {
  test.for(['open', 'new'])('that is %s: its errors have the method, keyspace, key and caller', async (state) => {
    await using cluster = await startLocalCluster()
    if (state === 'open') await cluster.node('a').map('carts', options).set('k', 0)
    cluster.partition(['a'], ['b', 'c'])
    await sleep(5_000)
    const list = (): Promise<unknown> => cluster.node('a').map('carts', options).values().next()
    const calls: Call[] = [...callsOn(cluster.node('a'), options), ['values', undefined, list]]
    const errors = await Promise.all(calls.map(([, , call]) => failureOf(call)))
    expect(
      errors.map(({ message, keyspace, key, stack }) => [message.match(/\w+ in carts/g), keyspace, key, stack]),
    ).toEqual(
      calls.map(([method, key]): unknown[] => [
        [`${method} in carts`],
        'carts',
        key,
        expect.stringContaining('checkOut'),
      ]),
    )
  })

  test('the errors of one key among many, and of a watcher: have their call too', async () => {
    await using cluster = await startLocalCluster()
    const [map, key] = [cluster.store.map('carts', options), 'k'.repeat(2_000)]
    const errors = [(await map.getMany([key])).errors.get(key), await failureOf(() => map.watch({ key }).next())]
    expect(errors.map((error) => [error?.message.split(':')[0], error?.key])).toEqual([
      ['getMany in carts', key],
      ['watch in carts', key],
    ])
  })

  test('each call: is one span with its name', async () => {
    await using cluster = await startLocalCluster()
    const map = cluster.store.map('carts', options)
    await map.setMany(KEYS.map((key) => [key, 1] as const))
    const names = spans()
    const calls: Call[] = [['getMany', undefined, () => map.getMany(KEYS)], ...callsOn(cluster.store, options)]
    for (const [, , call] of calls) await call()
    await cluster.store.withLock('l', () => map.get('k'))
    expect(names).toEqual([...calls.map(([method]) => method), 'withLock', 'get'])
  })

  test('details: has the expiry time', async () => {
    await using cluster = await startLocalCluster()
    const map = cluster.store.map('carts', options)
    await map.set('for ever', 1)
    await map.set('brief', 1, { ttlMs: 60_000 })
    expect(Number((await map.details('brief')).expiresAt) - Date.now()).toBeCloseTo(60_000, -3)
    for (const key of ['for ever', 'none']) expect((await map.details(key)).expiresAt).toBeUndefined()
  })

  test('initial false: reports only changes, also those made while the state is read', async () => {
    await using cluster = await startLocalCluster()
    const map = cluster.store.map('carts', options)
    await map.setMany([...KEYS.slice(0, 400), 'x', 'y'].map((key) => [key, 0] as const))
    await map.set('brief', 0, { ttlMs: 3_000 })
    await sleep(500)
    const [signal, watched, changed] = [AbortSignal.timeout(4_000), [] as string[], [] as string[]]
    const watching = (async () => {
      for await (const { kind, key } of map.watch({ initial: false, signal })) watched.push(`${kind} ${key}`)
    })()
    for await (const event of map.changes({ initial: false, signal })) {
      if ('key' in event) changed.push(`${event.kind} ${event.key}`)
      else await map.set('x', 1).then(() => map.delete('y'))
    }
    await watching
    expect([watched, changed.filter((event) => event !== 'delete brief')]).toEqual([
      ['set x', 'delete y', 'delete brief'],
      ['set x', 'delete y'],
    ])
  })
})

test('a get and a set that succeed: have one promise each', async () => {
  await using cluster = await startLocalCluster()
  const map = cluster.store.map('carts')
  for (const value of [1, 2]) await map.set('k', value)
  let promises = 0
  const hook = createHook({ init: (_, type) => (promises += Number(type === 'PROMISE')) }).enable()
  const calls = [map.get('k'), map.set('k', 3)]
  hook.disable()
  await Promise.all(calls)
  expect(promises).toBe(2)
})

test.for(CP)('%o: of three at once, one sets an absent key, and one takes it', async (options) => {
  await using cluster = await startLocalCluster()
  const maps = ['a', 'b', 'c'].map((id) => cluster.node(id).map<number>('tokens', options))
  for (let round = 0; round < 3; round++) {
    const set = await Promise.all(maps.map((map, at) => map.setIfAbsent('k', at)))
    const taken = await Promise.all(maps.map((map) => map.getAndDelete('k')))
    expect([set.filter(Boolean), taken.filter((value) => value !== undefined)]).toEqual([[true], [set.indexOf(true)]])
  }
  await maps[0]?.setIfAbsent('k', 1, { ttlMs: 100 })
  await sleep(200)
  expect(await maps[1]?.setIfAbsent('k', 2)).toBe(true)
})

test.for([{ conflicts: 'lww' }, { level: 'one' }, { r: 1, w: 1 }] as const)(
  'an AP map with %j: refuses both, and changes nothing',
  async (options) => {
    await using cluster = await startLocalCluster()
    const map = cluster.store.map('carts', options)
    await map.set('k', 1, { level: 'all' })
    for (const call of [() => map.setIfAbsent('new', 2), () => map.getAndDelete('k')])
      expect((await failureOf(call)).code).toBe('QUORATE_INVALID_OPTION')
    expect([...(await map.getMany(['k', 'new']))]).toEqual([['k', 1]])
  },
)

describe('a lock', () => {
  test.for(['seat:1a', '*', 'a\n\0b', '🙂'.repeat(200)])(
    'named %j: is taken by one of three that try, and is free afterwards',
    async (name) => {
      await using cluster = await startLocalCluster({ dataDir: 'data' })
      const ends: string[] = []
      const tryAt = (id: string): Promise<unknown> =>
        checkOut(() => cluster.node(id).withLock(name, () => sleep(1_000), { wait: false })).then(
          () => ends.push('held'),
          ({ code, stack }: QuorateError) => ends.push(stack?.includes('checkOut') === true ? code : 'no caller'),
        )
      await Promise.all([
        ...['a', 'b', 'c'].map(tryAt),
        cluster.store.withLock(`${name}2`, () => sleep(1_000), { wait: false }),
      ])
      await sleep(10)
      await tryAt('b')
      expect(ends).toEqual(['QUORATE_CONDITION_FAILED', 'QUORATE_CONDITION_FAILED', 'held', 'held'])
    },
  )

  test.for([1, 3])(
    'that two try at the same moment, with %i replicas: runs one function, however short',
    async (replicas) => {
      await using cluster = await startLocalCluster({ replicas })
      let runs = 0
      for (let round = 1; round <= 20; round++) {
        await Promise.allSettled([1, 2].map(() => cluster.node('a').withLock('order', () => runs++, { wait: false })))
        expect(runs).toBe(round)
      }
    },
  )

  test('beyond groupsMax: fails at once with the limit', async () => {
    await using cluster = await startLocalCluster({ groupsMax: 1 })
    const { store } = cluster
    await store.withLock('first', async () => {
      expect((await failureOf(() => store.withLock('second', nothing, { timeoutMs: 100 }))).code).toBe('QUORATE_LIMIT')
    })
  })
})
