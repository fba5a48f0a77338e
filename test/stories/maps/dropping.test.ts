/** Keyspaces that are dropped while the store runs: every kind of them, old handles, and the name again. */
import { describe, expect, test } from 'vitest'
import { connect, type LocalCluster, type Notice, type QuorateError } from '../../../src/index.ts'
import { until } from '../../support/patience.ts'
import {
  caughtUp,
  errorOf,
  errorsOf,
  GONE,
  listOf,
  ownClusters,
  REACHABLE,
  seen,
  sharedCluster,
} from '../../support/clusters.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const start = ownClusters({ heartbeatMs: 500 })
const cluster = sharedCluster()
let names = 0
const freshName = (): string => `passing-${++names}`
const DROPPED = { code: 'QUORATE_KEYSPACE_DROPPED', retry: 'no' }

/** Waits until no replica has a record of a dropped keyspace. */
async function erased(here: LocalCluster): Promise<void> {
  await until(() => here.ids.every((id) => here.node(id).status().erasing.length === 0))
}

/** What each replica has of a key, read from its own storage. */
function copiesOf(here: LocalCluster, name: string, key: string): unknown[] {
  return here.ids.map((id) => here.node(id).copy(name, key)?.values)
}

describe('a dropped keyspace is gone, and its name begins anew', () => {
  test.for([
    ['siblings', { conflicts: 'siblings' }],
    ['the last write', { conflicts: 'lww' }],
    ['siblings with fallback replicas', { sloppy: true }],
    ['registers', { mode: 'cp' }],
    ['registers with a leader', { mode: 'cp', leader: true }],
  ] as const)('%s', async ([, options]) => {
    const name = freshName()
    const { store } = cluster()
    const before = store.map<string>(name, options)
    await before.set('k', 'before')
    await before.set('other', 'before')
    expect(await store.dropKeyspace(name)).toEqual({ dropped: true, waiting: [] })
    const errors = await errorsOf([
      before.get('k'),
      before.set('k', 'after'),
      before.delete('k'),
      listOf(before.entries()),
    ])
    expect(errors).toMatchObject([DROPPED, DROPPED, DROPPED, DROPPED])
    expect(copiesOf(cluster(), name, 'k')).toEqual([undefined, undefined, undefined])

    const after = store.map<string>(name, options)
    expect(await after.get('k')).toBeUndefined()
    await after.set('k', 'after')
    expect(await listOf(after.entries())).toEqual([['k', 'after']])
    expect(await errorOf(before.get('k'))).toMatchObject(DROPPED)
    await erased(cluster())
    expect(await listOf(after.entries())).toEqual([['k', 'after']])
  })

  test('counters, sets and maps of fields', async () => {
    const { store } = cluster()
    const [count, tags, users] = [freshName(), freshName(), freshName()]
    const counter = store.map(count, { type: 'counter' })
    await Promise.all([
      counter.add('k', 5),
      store.map<string>(tags, { type: 'set' }).add('k', 'old'),
      store.map<string>(users, { type: 'map' }).set('k', 'name', 'old'),
    ])
    for (const name of [count, tags, users]) expect((await store.dropKeyspace(name)).dropped).toBe(true)
    expect(await errorOf(counter.add('k', 1))).toMatchObject(DROPPED)
    const again = store.map(count, { type: 'counter' })
    await again.add('k', 1)
    expect(await again.get('k')).toBe(1)
    // The kind of values can be another one.
    const words = store.map<string>(tags)
    await words.set('k', 'new')
    expect(await words.get('k')).toBe('new')
    await store.map<string>(users, { type: 'map' }).set('k', 'age', '3')
    expect(await store.map<string>(users, { type: 'map' }).get('k')).toEqual({ age: '3' })
  })
})

test('a context from before the drop: replaces nothing that came after it', async () => {
  const name = freshName()
  const { store } = cluster()
  const options = { mode: 'ap' } as const
  const before = store.keyspace<string>(name, options)
  let context = ''
  for (const value of ['1', '2', '3', '4'])
    context = (await before.put('k', value, context === '' ? {} : { context })).context
  await store.dropKeyspace(name)
  const after = store.keyspace<string>(name, options)
  await after.put('k', 'new')
  await after.put('k', 'late', { context })
  expect([...(await after.get('k')).siblings].toSorted()).toEqual(['late', 'new'])
})

test('watchers end with the reason, also those of clients that make no call', async () => {
  const name = freshName()
  const here = cluster()
  const client = await connect({ replicas: here.urls })
  const notices: Notice[] = []
  client.observe((notice) => notices.push(notice))
  try {
    await here.store.map<string>(name).set('k', 'v')
    const watchers = [here.store, client].map((store) => store.map<string>(name).watch()[Symbol.asyncIterator]())
    for (const watcher of watchers) expect((await watcher.next()).value).toMatchObject({ key: 'k', value: 'v' })
    const ends = errorsOf(watchers.map((watcher) => watcher.next()))
    await here.store.dropKeyspace(name)
    expect(await ends).toMatchObject([DROPPED, DROPPED])
    expect(notices).toContainEqual({ kind: 'dropped', keyspace: name, drops: 1 })
    expect(client.status().keyspaces.map((definition) => definition.name)).not.toContain(name)
  } finally {
    await client.close()
  }
})

test('a name without a keyspace, and one that is none', async () => {
  const { store } = cluster()
  const name = freshName()
  expect(await store.dropKeyspace(name)).toEqual({ dropped: false, waiting: [] })
  await store.map(name).set('k', 1)
  expect((await store.dropKeyspace(name)).dropped).toBe(true)
  expect((await store.dropKeyspace(name)).dropped).toBe(false)
  const invalid = { code: 'QUORATE_INVALID_OPTION' }
  const level = { level: 'all' } as never
  expect(await errorsOf([store.dropKeyspace('a/b'), store.dropKeyspace(name, level)])).toMatchObject([invalid, invalid])
  const signal = AbortSignal.abort()
  expect(await errorOf(store.dropKeyspace(name, { signal }))).toMatchObject({ code: 'QUORATE_ABORTED' })
})

test('a replica is cut off meanwhile: it erases its records when it is back, and a minority drops nothing', async () => {
  const here = await start({ replicas: 3 })
  const { store } = here
  const carts = store.map<string>('carts', { conflicts: 'lww' })
  const alone = here.node('c').map<string>('carts', { conflicts: 'lww' })
  await carts.set('k', 'before', { level: 'all' })
  expect(await alone.get('k')).toBe('before')
  here.partition(['a', 'b'], ['c'])
  await Promise.all([seen(here.node('c'), { a: GONE, b: GONE }), seen(here.node('a'), { c: GONE })])
  const refused = { code: 'QUORATE_UNAVAILABLE', outcome: 'none' }
  expect(await errorOf(here.node('c').dropKeyspace('carts'))).toMatchObject(refused)
  expect(await here.node('a').dropKeyspace('carts')).toEqual({ dropped: true, waiting: ['c'] })
  const again = here.node('a').map<string>('carts', { conflicts: 'lww' })
  await again.set('other', 'after')
  expect(await alone.get('k', { level: 'one' })).toBe('before')
  await alone.set('k', 'there', { level: 'one' })

  here.heal()
  await seen(here.node('c'), { a: REACHABLE, b: REACHABLE })
  await caughtUp(here, 'c')
  const isTold = (): Promise<boolean> => {
    return alone.get('k', { level: 'one' }).then(
      () => false,
      (error: unknown) => (error as QuorateError).code === 'QUORATE_KEYSPACE_DROPPED',
    )
  }
  await until(isTold)
  await here.node('a').repair()
  await erased(here)
  expect(copiesOf(here, 'carts', 'k')).toEqual([[], [], []])
  expect(copiesOf(here, 'carts', 'other')).toEqual([['after'], ['after'], ['after']])
})

test.for([
  ['lww', 'siblings'],
  ['siblings', 'lww'],
  ['siblings', 'siblings'],
] as const)('a map with %s that returns with %s: writes build on nothing from before the drop', async ([was, is]) => {
  const name = freshName()
  const { store } = cluster()
  for (const value of [1, 2, 3]) await store.map(name, { conflicts: was }).set('k', value)
  await store.dropKeyspace(name)
  const map = store.map(name, { conflicts: is })
  await map.set('k', 'new')
  expect(await map.details('k')).toMatchObject({ value: 'new', siblings: ['new'] })
  await map.delete('k')
  expect(await map.get('k')).toBeUndefined()
})
