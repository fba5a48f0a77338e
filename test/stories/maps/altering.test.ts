/** Options of a keyspace that change while it is in use: each kind of keyspace, old handles, and programs with either options. */
import { describe, expect, test } from 'vitest'
import { connect, type AlterOptions, type QuorateError, type Store } from '../../../src/index.ts'
import { errorOf, errorsOf, GONE, ownClusters, REACHABLE, seen, sharedCluster } from '../../support/clusters.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const start = ownClusters({ heartbeatMs: 500 })
const cluster = sharedCluster()
let names = 0
const freshName = (): string => `changing-${++names}`
const INVALID = { code: 'QUORATE_INVALID_OPTION' }

describe('quorums that change in place: values stay, and handles from before have the new ones', () => {
  test.for([
    ['siblings', { conflicts: 'siblings' }],
    ['the last write', { conflicts: 'lww' }],
    ['siblings with fallback replicas', { sloppy: true }],
  ] as const)('%s', async ([, options]) => {
    const name = freshName()
    const { store } = cluster()
    const carts = store.keyspace<string>(name, { mode: 'ap', ...options })
    await carts.put('k', 'before')
    await carts.put('gone', 'before')
    await carts.delete('gone', { context: (await carts.get('gone')).context })
    const { changed, definition } = await store.alterKeyspace(name, { r: 1, w: 3 })
    expect([changed, definition.read, definition.write]).toEqual([true, '1', '3'])
    const { value, receipt, context } = await carts.get('k')
    expect([value, receipt?.level, receipt?.strict]).toEqual(['before', '1', true])
    expect((await carts.get('gone')).found).toBe(false)
    expect((await carts.put('k', 'after', { context })).receipt?.level).toBe('3')
    expect((await carts.get('k')).siblings).toEqual(['after'])
    expect((await store.alterKeyspace(name, { r: 1, w: 3 })).changed).toBe(false)
    expect((await store.alterKeyspace(name, { read: 'all', write: 'one' })).changed).toBe(true)
    expect((await carts.get('k')).receipt?.level).toBe('3')
    expect((await carts.put('k', 'last', { level: 'quorum' })).receipt?.strict).toBe(true)
  })

  test('registers, and whether their changes need a token', async () => {
    const name = freshName()
    const { store } = cluster()
    const seats = store.keyspace<string>(name, { mode: 'cp' })
    const { revision } = await seats.put('k', 'before')
    await store.alterKeyspace(name, { phase2: 1 })
    expect(await seats.get('k')).toMatchObject({ value: 'before', revision })
    await seats.put('k', 'after', { ifRevision: revision })
    const { definition } = await store.alterKeyspace(name, { phase2: 2, requireFence: true })
    expect([definition.read, definition.write, definition.requireFence]).toEqual(['2', '2', true])
    expect((await seats.get('k')).value).toBe('after')
    expect(await errorOf(seats.put('k', 'loose'))).toMatchObject(INVALID)
    await store.alterKeyspace(name, { requireFence: false })
    await seats.put('k', 'free')
  })

  test('counters, and quorums that name replicas', async () => {
    const name = freshName()
    const { store } = cluster()
    const count = store.map(name, { type: 'counter' })
    await count.add('k', 5)
    await store.alterKeyspace(name, { write: 'a and (b or c)' })
    await count.add('k', 1)
    expect(await count.get('k')).toBe(6)
    const definition = store.status().keyspaces.find((known) => known.name === name)
    expect([definition?.read, definition?.write]).toEqual(['a or b and c', 'a and (b or c)'])
  })
})

test('calls of all processes go on: none fails, and strict reads show what was acknowledged', async () => {
  const name = freshName()
  const here = cluster()
  const client = await connect({ replicas: here.urls })
  const stores: readonly Store[] = [client, ...here.ids.map((id) => here.node(id))]
  const load = { isOver: false }
  const problems: unknown[] = []
  const work = async (store: Store, key: string): Promise<number> => {
    const carts = store.keyspace<number>(name, { mode: 'ap', conflicts: 'lww' })
    const seats = store.keyspace<number>(`${name}-cp`, { mode: 'cp' })
    let round = 0
    for (; !load.isOver; round++) {
      await Promise.all([carts.put(key, round), seats.put(key, round)])
      // Another process reads it.
      const other = stores[(stores.indexOf(store) + 1) % stores.length] as Store
      const [entry, seat] = await Promise.all([
        other.keyspace<number>(name, { mode: 'ap', conflicts: 'lww' }).get(key),
        other.keyspace<number>(`${name}-cp`, { mode: 'cp' }).get(key),
      ])
      if (entry.value !== round || seat.value !== round) problems.push([key, round, entry.value, seat.value])
    }
    return round
  }
  const workers = stores.flatMap((store, i) => [0, 1, 2].map((j) => work(store, `k${i}.${j}`)))
  const ends = Promise.all(workers)
  try {
    await here.store.keyspace(name, { mode: 'ap', conflicts: 'lww' }).put('k', 0)
    await here.store.keyspace(`${name}-cp`, { mode: 'cp' }).put('k', 0)
    const changes: AlterOptions[] = [
      { r: 1, w: 3 },
      { r: 3, w: 1 },
      { r: 2, w: 2 },
      { r: 1, w: 3 },
    ]
    for (const change of changes) {
      await client.alterKeyspace(name, change)
      await here.node('b').alterKeyspace(`${name}-cp`, { phase1: change.r, phase2: change.w })
    }
  } finally {
    load.isOver = true
  }
  expect(Math.min(...(await ends))).toBeGreaterThan(0)
  expect(problems).toEqual([])
  await client.close()
})

test('programs that name the options from before, the new ones or none: use the new ones; others are refused', async () => {
  const name = freshName()
  const here = cluster()
  const before = { mode: 'ap', r: 2, w: 2 } as const
  const after = { mode: 'ap', r: 1, w: 3 } as const
  const idle = await connect({ replicas: here.urls })
  const old = idle.keyspace<string>(name, before)
  await old.put('k', 'v')
  await here.store.alterKeyspace(name, { r: 1, w: 3 })
  const client = await connect({ replicas: here.urls })
  try {
    const entries = await Promise.all([
      old.get('k'),
      client.keyspace<string>(name, before).get('k'),
      client.keyspace<string>(name, after).get('k'),
      client.keyspace<string>(name).get('k'),
    ])
    expect(entries.map(({ value, receipt }) => [value, receipt?.level])).toEqual(entries.map(() => ['v', '1']))
    const other = client.keyspace<string>(name, { mode: 'ap', r: 3, w: 1 })
    expect(await errorOf(other.get('k'))).toMatchObject({ code: 'QUORATE_KEYSPACE_MISMATCH' })
    // Of several changes the last one counts.
    await client.alterKeyspace(name, { r: 3, w: 1 })
    const late = await connect({ replicas: here.urls })
    expect((await late.keyspace<string>(name, after).get('k')).receipt?.level).toBe('3')
    expect(await errorOf(late.keyspace<string>(name, before).get('k'))).toMatchObject({
      code: 'QUORATE_KEYSPACE_MISMATCH',
    })
    await late.close()
  } finally {
    await Promise.all([idle.close(), client.close()])
  }
})

test('what cannot be changed: is refused at once, and says what to do', async () => {
  const { store } = cluster()
  const [ap, cp, led] = [freshName(), freshName(), freshName()]
  await store.map(ap).set('k', 1)
  await store.map(cp, { mode: 'cp' }).set('k', 1)
  await store.map(led, { mode: 'cp', leader: true }).set('k', 1)
  const refusals: readonly (readonly [name: string, options: object, code: string, message: RegExp])[] = [
    [freshName(), { r: 1 }, 'QUORATE_INVALID_OPTION', /not registered/],
    ['a/b', { r: 1 }, 'QUORATE_INVALID_OPTION', /not a keyspace name/],
    [ap, { n: 4 }, 'QUORATE_INVALID_OPTION', /n is 4/],
    [led, { n: 2 }, 'QUORATE_INVALID_OPTION', /leader/],
    [ap, { mode: 'cp' }, 'QUORATE_INVALID_OPTION', /cannot be changed/],
    [ap, { conflicts: 'lww' }, 'QUORATE_INVALID_OPTION', /cannot be changed/],
    [ap, { ttlMs: 5 }, 'QUORATE_INVALID_OPTION', /each program gives its own/],
    [ap, { reed: 1 }, 'QUORATE_INVALID_OPTION', /"reed" is not an option/],
    [ap, { r: 4 }, 'QUORATE_INVALID_OPTION', /level 4 needs 4/],
    [ap, { r: 1, read: 'one' }, 'QUORATE_INVALID_OPTION', /not both/],
    [ap, { sloppy: 1 }, 'QUORATE_INVALID_OPTION', /sloppy is 1/],
    [ap, { read: 'a', write: 'b' }, 'QUORATE_QUORUMS_DISJOINT', /./],
    [cp, { phase1: 1, phase2: 1 }, 'QUORATE_QUORUMS_DISJOINT', /./],
    [cp, { leader: true }, 'QUORATE_INVALID_OPTION', /leader of keyspace .* cannot be changed/],
    [led, { requireFence: true }, 'QUORATE_INVALID_OPTION', /has a leader/],
  ]
  const errors = await errorsOf(refusals.map(([name, options]) => store.alterKeyspace(name, options as AlterOptions)))
  expect(errors.map(({ code }) => code)).toEqual(refusals.map(([, , code]) => code))
  errors.forEach(({ message }, i) => expect(message).toMatch(refusals[i]?.[3] as RegExp))
  // What is as it was is no change.
  const same = { n: 3, mode: 'ap', conflicts: 'siblings', r: 2 } as AlterOptions
  expect((await store.alterKeyspace(ap, same)).changed).toBe(false)
  const signal = AbortSignal.abort()
  expect(await errorOf(store.alterKeyspace(ap, { r: 1 }, { signal }))).toMatchObject({ code: 'QUORATE_ABORTED' })
})

test('a replica that cannot be reached: nothing changes until it is back', async () => {
  const here = await start({ replicas: 3 })
  const carts = here.node('a').keyspace<string>('carts', { mode: 'ap' })
  await carts.put('k', 'v')
  here.partition(['a', 'b'], ['c'])
  await seen(here.node('a'), { c: GONE })
  const error: QuorateError = await errorOf(here.node('a').alterKeyspace('carts', { r: 1, w: 3 }))
  expect(error).toMatchObject({ code: 'QUORATE_UNAVAILABLE', outcome: 'none', retry: 'safe' })
  expect(error.replicas?.['c']).toBe('unreachable')
  expect((await carts.get('k')).receipt?.level).toBe('2')
  here.heal()
  await seen(here.node('a'), { c: REACHABLE })
  expect((await here.node('a').alterKeyspace('carts', { r: 1, w: 3 })).changed).toBe(true)
  expect((await here.node('c').keyspace<string>('carts').get('k')).receipt?.level).toBe('1')
})

test('two changes at once: both come to an end, one after the other', async () => {
  const name = freshName()
  const here = cluster()
  await here.store.map(name).set('k', 'v')
  const wishes: readonly AlterOptions[] = [
    { r: 1, w: 3 },
    { r: 3, w: 1 },
    { r: 3, w: 2 },
  ]
  const ends = await Promise.allSettled(here.ids.map((id, i) => here.node(id).alterKeyspace(name, wishes[i] ?? {})))
  expect(ends.map((end) => (end.status === 'rejected' ? String(end.reason) : end.status))).toEqual(
    ends.map(() => 'fulfilled'),
  )
  const { definition } = await here.store.alterKeyspace(name, {})
  expect(wishes).toContainEqual({ r: Number(definition.read), w: Number(definition.write) })
  expect(await here.store.map(name).get('k')).toBe('v')
})
