/** Keyspaces with a type on real sockets: changes of every process count, once, and bad input is refused by name. */
import { describe, expect, test } from 'vitest'
import type { CounterKeyspace, MapKeyspace, SetKeyspace, Store } from '../../../src/index.ts'
import { errorOf, GONE, listOf, ownClusters, REACHABLE, seen, sharedCluster } from '../../support/clusters.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const cluster = sharedCluster({ valueBytesMax: 2_000 })
let names = 0
const fresh = (): string => `typed${++names}`
const everybody = (): readonly Store[] => [cluster().store, ...cluster().ids.map((id) => cluster().node(id))]

describe('counters', () => {
  const counters = (name = fresh()): CounterKeyspace[] =>
    everybody().map((store) => store.map(name, { type: 'counter' }))

  test('additions through all processes at once: each reads their sum, and each replica has it', async () => {
    const all = counters()
    await Promise.all(all.flatMap((counter, i) => Array.from({ length: 50 }, () => counter.add('likes', i + 1))))
    expect(await Promise.all(all.map((counter) => counter.get('likes')))).toEqual([500, 500, 500, 500])
    const { name } = all[0] as CounterKeyspace
    await (all[0] as CounterKeyspace).add('likes', 0, { level: 'all' })
    expect(cluster().node('a').copy(name, 'likes')).toEqual({ mode: 'ap', values: [500], revision: undefined })
  })

  test('add without an amount is one more; 0 and less than 0 count as well; a deleted key begins anew', async () => {
    const [counter, other] = counters() as [CounterKeyspace, CounterKeyspace]
    expect(await counter.details('k')).toMatchObject({ found: false, value: 0 })
    await counter.add('k')
    await other.add('k', -3)
    expect(await counter.get('k')).toBe(-2)
    await counter.add('zero', 0)
    expect(await listOf(other.entries())).toEqual([
      ['k', -2],
      ['zero', 0],
    ])
    await other.delete('k')
    expect(await counter.details('k')).toMatchObject({ found: false, value: 0 })
    expect(await listOf(counter.entries({ limit: 1 }))).toEqual([['zero', 0]])
    await counter.add('k', 7)
    expect(await other.get('k')).toBe(7)
  })

  test('an addition that is repeated with its operation counts once, through any process', async () => {
    const [counter, other] = counters() as [CounterKeyspace, CounterKeyspace]
    const operation = await counter.operation('k')
    await counter.add('k', 5, { operation })
    await other.add('k', 5, { operation })
    await counter.add('k', 5, { operation })
    expect(await other.get('k')).toBe(5)
  })

  test('a sum beyond the exact numbers is refused, and the old one stays', async () => {
    const [counter] = counters() as [CounterKeyspace]
    await counter.add('k', Number.MAX_SAFE_INTEGER)
    const error = await errorOf(counter.add('k', 1))
    expect([error.code, error.outcome]).toEqual(['QUORATE_LIMIT', 'none'])
    expect(await counter.get('k')).toBe(Number.MAX_SAFE_INTEGER)
  })
})

test('sets: what was added and not removed, whichever process did it', async () => {
  const name = fresh()
  const [tags, other, third] = everybody().map((store) => store.keyspace(name, { type: 'set' })) as [
    SetKeyspace,
    SetKeyspace,
    SetKeyspace,
  ]
  expect(await tags.get('post')).toEqual(new Set())
  await Promise.all([tags.add('post', 'a'), other.add('post', { b: 1 }), third.add('post', 3), other.add('post', 'a')])
  expect(await tags.get('post')).toEqual(new Set(['a', { b: 1 }, 3]))
  await third.remove('post', 'a')
  await third.remove('post', 'never there')
  await tags.remove('post', 3)
  expect(await other.get('post')).toEqual(new Set([{ b: 1 }]))
  await other.remove('post', { b: 1 })
  expect(await listOf(tags.entries())).toEqual([])
  await other.add('post', 'a')
  expect(await listOf(tags.entries())).toEqual([['post', new Set(['a'])]])
})

test('maps: fields are written one by one, and each write replaces the one before', async () => {
  const name = fresh()
  const all = everybody().map((store) => store.map(name, { type: 'map' }))
  const [profiles, other] = all as [MapKeyspace, MapKeyspace]
  await Promise.all([profiles.set('al', 'name', 'Al'), other.set('al', 'age', 30), profiles.set('al', '__proto__', 1)])
  for (let i = 0; i < 20; i++) {
    await (all[i % all.length] as MapKeyspace).set('al', 'age', i)
    expect((await (all[(i * 3 + 1) % all.length] as MapKeyspace).get('al'))['age']).toBe(i)
  }
  await other.remove('al', '__proto__')
  expect(await profiles.get('al')).toEqual({ name: 'Al', age: 19 })
  await profiles.delete('al')
  expect(await other.details('al')).toMatchObject({ found: false, value: {} })
})

test('sessions read their own changes', async () => {
  const { store } = cluster()
  const session = store.session()
  const tags = store.map<number>(fresh(), { type: 'set', r: 1, w: 1 }).with(session)
  for (let i = 0; i < 20; i++) {
    await tags.add('k', i)
    if (i % 2 === 1) await tags.remove('k', i - 1)
    expect((await tags.get('k')).has(i)).toBe(true)
  }
  expect((await tags.get('k')).size).toBe(10)
})

describe('bad input', () => {
  test('another type, no type, and a type for a keyspace without one: refused with both', async () => {
    const { store } = cluster()
    const [name, plain] = [fresh(), fresh()]
    await store.map(name, { type: 'counter' }).add('k')
    await store.map(plain).set('k', 1)
    const calls = [
      [() => store.map(name, { type: 'set' }).add('k', 1), /type is "counter" in the cluster and "set" here/],
      [() => store.map(name, { n: 3 }).set('k', 1), /type is "counter" in the cluster and not set here/],
      [() => store.map(name).get('k'), /have the type counter: open it with \{ type: 'counter' \}/],
      [() => store.keyspace(name).put('k', 1), /have the type counter/],
      [() => store.keyspace(plain, { type: 'map' }).get('k'), /type is not set in the cluster and "map" here/],
    ] as const
    for (const [call, message] of calls) {
      const error = await errorOf(call())
      expect(error.code).toBe('QUORATE_KEYSPACE_MISMATCH')
      expect(error.message).toMatch(message)
    }
    expect(await store.map(name, { type: 'counter' }).get('k')).toBe(1)
  })

  test('options that do not go with a type', () => {
    const { store } = cluster()
    const open = (options: object) => () => store.map('x', { type: 'counter', ...options })
    expect(open({ type: 'list' })).toThrow(/type is "list": use counter, set, map/)
    expect(open({ mode: 'cp' })).toThrow(/mode of a keyspace with a type is "cp": use ap/)
    expect(open({ conflicts: 'lww' })).toThrow(/"conflicts" is not an option of a keyspace with a type/)
    expect(open({ ttlMs: 5 })).toThrow(/"ttlMs" is not an option/)
  })

  test.for<
    [string, (counter: CounterKeyspace, set: SetKeyspace, map: MapKeyspace) => Promise<unknown>, string, RegExp]
  >([
    ['a fraction', (counter) => counter.add('k', 0.5), 'INVALID_OPTION', /amount is 0.5: use a whole number/],
    ['an amount that is a text', (counter) => counter.add('k', '1' as never), 'INVALID_OPTION', /amount is "1"/],
    ['an empty key', (counter) => counter.add(''), 'INVALID_OPTION', /a key is/],
    ['a context', (counter) => counter.add('k', 1, { context: 'x' } as never), 'INVALID_OPTION', /"context" is not/],
    ['no value', (_, set) => set.add('k', undefined), 'INVALID_OPTION', /a value is undefined/],
    ['a field that is no text', (_, __, map) => map.set('k', 1 as never, 1), 'INVALID_OPTION', /field is 1/],
    ['a value above the limit', (_, set) => set.add('k', 'v'.repeat(2_000)), 'LIMIT', /takes 2003 bytes/],
    ['a session that is none', async (counter) => counter.with({} as never), 'INVALID_OPTION', /session is/],
  ])('%s', async ([, call, code, message]) => {
    const { store } = cluster()
    const set = store.map('bad-set', { type: 'set' })
    const error = await errorOf(
      call(store.map('bad-counter', { type: 'counter' }), set, store.map('bad-map', { type: 'map' })),
    )
    expect([error.code, error.outcome]).toEqual([`QUORATE_${code}`, 'none'])
    expect(error.message).toMatch(message)
  })

  test('a set that would grow beyond the largest value is refused, and stays as it is', async () => {
    const set = cluster().store.map<number>(fresh(), { type: 'set' })
    let size = 0
    const fill = async (): Promise<void> => {
      for (; size < 100; size++) await set.add('k', size)
    }
    const error = await errorOf(fill())
    expect(error).toMatchObject({ code: 'QUORATE_LIMIT', outcome: 'none' })
    expect(size).toBeGreaterThan(20)
    expect((await set.get('k')).size).toBe(size)
    await set.remove('k', 0)
    await set.add('k', -1)
  })
})

test('watching a counter: its value first, then each change, and that it was deleted', async () => {
  const counter = cluster().store.map('watched', { type: 'counter' })
  await counter.add('k', 2)
  const told: unknown[] = []
  for await (const { kind, value } of counter.watch({ key: 'k' })) {
    told.push([kind, value])
    if (told.length === 1) await counter.add('k', 3)
    else if (kind === 'set') await counter.delete('k')
    else break
  }
  expect(told).toEqual([
    ['set', 2],
    ['set', 5],
    ['delete', undefined],
  ])
})

describe('a partition', () => {
  const start = ownClusters({ heartbeatMs: 100 })

  test('additions and removals on both sides are merged; what a delete has not seen stays', async () => {
    const own = await start()
    const [left, right] = [own.node('a'), own.node('b')] as const
    const likes = [left, right].map((node) => node.map('likes', { type: 'counter', r: 1, w: 1 }))
    const tags = [left, right].map((node) => node.map<string>('tags', { type: 'set', r: 1, w: 1 }))
    const [likesLeft, likesRight] = likes as [CounterKeyspace, CounterKeyspace]
    const [tagsLeft, tagsRight] = tags as [SetKeyspace<string>, SetKeyspace<string>]
    await likesLeft.add('k', 10, { level: 'all' })
    await tagsLeft.add('k', 'old', { level: 'all' })
    own.partition(['a'])
    await Promise.all([seen(left, { b: GONE, c: GONE }), seen(right, { a: GONE })])
    await likesLeft.add('k', 3)
    await likesRight.delete('k')
    await likesRight.add('k', 4)
    await tagsLeft.add('k', 'left')
    await tagsRight.remove('k', 'old')
    await tagsRight.add('k', 'right')
    expect([await likesLeft.get('k'), await likesRight.get('k')]).toEqual([13, 4])
    own.heal()
    await Promise.all([seen(left, { b: REACHABLE, c: REACHABLE }), seen(right, { a: REACHABLE })])
    for (const counter of [likesLeft, likesRight]) expect(await counter.get('k', { level: 'all' })).toBe(7)
    for (const set of [tagsLeft, tagsRight]) {
      expect([...(await set.get('k', { level: 'all' }))].toSorted()).toEqual(['left', 'right'])
    }
  })
})
