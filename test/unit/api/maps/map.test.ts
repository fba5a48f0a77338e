/** Maps on real sockets: the last write is the value, whichever process made it, in every mode of keyspace. */
import { describe, expect, test } from 'vitest'
import type { MapOptions, ReplicatedMap } from '../../../../src/index.ts'
import { errorOf, sharedCluster } from '../../../support/clusters.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

const cluster = sharedCluster()
let names = 0

const freshMap = <V>(options?: MapOptions<V>): ReplicatedMap<V> => cluster().store.map<V>(`map${++names}`, options)
/** The same map in each replica's process. */
const others = <V>(map: ReplicatedMap<V>, options?: MapOptions<V>): ReplicatedMap<V>[] => {
  return cluster().ids.map((id) => cluster().node(id).map<V>(map.name, options))
}

describe.for<[string, MapOptions<never> | undefined]>([
  ['without options', undefined],
  ['with siblings', { mode: 'ap' }],
  ['where reads ask all and writes one', { n: 3, r: 3, w: 1 }],
  ['with lww', { conflicts: 'lww' }],
  ['of registers', { mode: 'cp' }],
  ['with a leader', { mode: 'cp', leader: true }],
])('a map %s', ([, options]) => {
  const given = options as MapOptions<number> | undefined

  test('set, set, get: the last value; set, delete, get: nothing', async () => {
    const map = freshMap<number>(given)
    expect([await map.get('k'), await map.has('k')]).toEqual([undefined, false])
    await map.set('k', 1)
    await map.set('k', 2)
    expect([await map.get('k'), await map.has('k')]).toEqual([2, true])
    await map.delete('k')
    expect([await map.get('k'), await map.has('k')]).toEqual([undefined, false])
  })

  test('clear: deletes the keys with a prefix, then all, and tells how many', async () => {
    const map = freshMap<number>(given)
    const keys = Array.from({ length: 300 }, (_, i) => `${i % 3 === 0 ? 'guest' : 'user'}-${i}`)
    await map.setMany(keys.map((key, i) => [key, i] as const))
    const left: string[] = []
    expect(await map.clear({ prefix: 'guest-' })).toBe(100)
    for await (const key of map.keys()) left.push(key)
    expect(left).toEqual(keys.filter((key) => key.startsWith('user')).toSorted())
    expect([await map.clear(), await map.clear()]).toEqual([200, 0])
    expect((await errorOf(map.clear({ prefix: 5 as never }))).code).toBe('QUORATE_INVALID_OPTION')
    expect((await errorOf(map.clear({ after: 'a' } as never))).code).toBe('QUORATE_INVALID_OPTION')
  })

  test('sets of several processes in turn: each replaces the one before, and none is left beside it', async () => {
    const map = freshMap<string>(options as MapOptions<string> | undefined)
    const processes = [map, ...others(map, options as MapOptions<string> | undefined)]
    for (let i = 0; i < 40; i++) {
      const writer = processes[i % processes.length] as ReplicatedMap<string>
      await writer.set('k', `v${i}`)
      const { value, siblings } = await (processes[(i * 7 + 1) % processes.length] as ReplicatedMap<string>).details(
        'k',
      )
      expect([value, siblings]).toEqual([`v${i}`, [`v${i}`]])
    }
  })

  test('many keys at once: values, absent keys, entries in order', async () => {
    const map = freshMap<number>(given)
    await map.setMany({ b: 2, a: 1, c: 3 })
    await map.delete('c')
    const values = await map.getMany(['a', 'b', 'c', 'd'])
    expect([...values]).toEqual([
      ['a', 1],
      ['b', 2],
    ])
    expect([values.get('a'), values.get('c'), values.errors.size]).toEqual([1, undefined, 0])
    const entries: unknown[] = []
    for await (const entry of map) entries.push(entry)
    expect(entries).toEqual([
      ['a', 1],
      ['b', 2],
    ])
    const keys: string[] = []
    for await (const key of map.keys({ after: 'a', limit: 5 })) keys.push(key)
    expect(keys).toEqual(['b'])
  })
})

describe('updates', () => {
  test.for<[string, MapOptions<number>]>([
    ['siblings', {}],
    ['registers', { mode: 'cp' }],
  ])('of one key by all processes at once, %s: every change counts', async ([, options]) => {
    const map = freshMap<number>(options)
    const processes = [map, ...others(map, options)]
    const add = (process: ReplicatedMap<number>): Promise<number> => process.update('n', (n = 0) => n + 1)
    const made = await Promise.all(Array.from({ length: 60 }, (_, i) => add(processes[i % 4] as typeof map)))
    expect(await map.get('n')).toBe(60)
    expect(new Set(made).size).toBe(60)
  })

  test('a function that throws: the update rejects with its error, and the next one has its turn', async () => {
    const map = freshMap<string>()
    await map.set('k', 'old')
    const failed = map.update('k', async () => {
      throw new Error('not today')
    })
    const next = map.update('k', (value) => `${value}er`)
    await expect(failed).rejects.toThrow('not today')
    expect([await next, await map.get('k')]).toEqual(['older', 'older'])
  })

  test('a function that never ends: the update ends by its time and by its signal', async () => {
    const map = freshMap<string>()
    const never = (): Promise<string> => new Promise(() => {})
    expect((await errorOf(map.update('k', never, { timeoutMs: 50 }))).code).toBe('QUORATE_TIMEOUT')
    const signal = AbortSignal.timeout(50)
    expect((await errorOf(map.update('k', never, { signal }))).code).toBe('QUORATE_ABORTED')
    expect(await map.update('k', () => 'new')).toBe('new')
  })

  test.for<[string, MapOptions<number>]>([
    ['siblings', { timeoutMs: 400 }],
    ['registers', { timeoutMs: 400, mode: 'cp' }],
  ])(
    'a function that never ends, or waits for itself, %s: has the time of a call, and the next is served',
    async ([, options]) => {
      const map = freshMap<number>(options)
      await map.set('n', 1)
      const never = errorOf(map.update('n', () => new Promise<number>(() => {})))
      const itself = errorOf(map.update('n', () => map.update('n', (n = 0) => n)))
      for (const error of await Promise.all([never, itself])) {
        expect(error.code).toMatch(/^QUORATE_(TIMEOUT|INVALID_OPTION)$/)
      }
      expect(await map.update('n', (n = 0) => n + 1)).toBe(2)
    },
  )
})

describe('conflicts', () => {
  test('sets on two sides of a cut: the newest is the value, and both stay until the next write', async () => {
    const map = freshMap<string>()
    await map.set('k', 'before')
    const [a, b] = others(map) as [ReplicatedMap<string>, ReplicatedMap<string>]
    // Level one: the side without a majority accepts as well, and the other has seen nothing of it.
    cluster().partition(['a'], ['b', 'c'])
    try {
      await a.set('k', 'left', { level: 'one' })
      // The clock has to show another time.
      await new Promise((resolve) => setTimeout(resolve, 50))
      await b.set('k', 'right')
    } finally {
      cluster().heal()
    }
    await cluster().node('a').repair()
    const { value, siblings } = await map.details('k', { level: 'all' })
    expect([value, [...siblings].toSorted()]).toEqual(['right', ['left', 'right']])
    await map.set('k', 'after')
    expect((await map.details('k', { level: 'all' })).siblings).toEqual(['after'])
  })

  test('with resolve: siblings become what it makes of them', async () => {
    const union = (siblings: string[][]): string[] => [...new Set(siblings.flat())].toSorted()
    const map = freshMap<string[]>({ resolve: union })
    const blind = cluster().store.keyspace<string[]>(map.name)
    await Promise.all([blind.put('k', ['milk']), blind.put('k', ['tea'])])
    expect(await map.get('k')).toEqual(['milk', 'tea'])
    expect(await map.update('k', (list = []) => [...list, 'jam'])).toEqual(['milk', 'tea', 'jam'])
    expect((await map.details('k')).siblings).toEqual([['milk', 'tea', 'jam']])
  })
})

test('a resolve that throws for one key of many: that key fails, and the others are there', async () => {
  const fussy = (): string => {
    throw new Error('not these')
  }
  const map = freshMap<string>({ resolve: fussy })
  const blind = cluster().store.keyspace<string>(map.name)
  await Promise.all([blind.put('b', 'one'), blind.put('b', 'two'), map.set('a', 'fine'), map.set('c', 'fine')])
  const values = await map.getMany(['a', 'b', 'c'])
  expect([...values.errors.keys()]).toEqual(['b'])
  expect(JSON.stringify(values)).toBe('{"a":"fine","c":"fine"}')
  expect(() => values.get('b')).toThrow('not these')
  const seen: string[] = []
  const walk = async (): Promise<void> => {
    for await (const [key] of map) seen.push(key)
  }
  expect((await errorOf(walk())).message).toContain('"b"')
  expect(seen).toEqual(['a', 'c'])
})

describe('bad input', () => {
  test.for<[string, (map: ReplicatedMap) => Promise<unknown>]>([
    ['an empty key', (map) => map.set('', 1)],
    ['undefined as a value', (map) => map.set('k', undefined)],
    ['a context', (map) => map.set('k', 1, { context: 'x' } as object)],
    ['no function', (map) => map.update('k', 5 as never)],
    ['a key that is set twice', (map) => map.setMany([1, 2].map((value) => ['a', value] as const))],
    ['entries that are none', (map) => map.setMany(5 as never)],
    ['entries of another map', (map) => map.setMany(map.entries() as never)],
    ['a promise of entries', (map) => map.setMany(Promise.resolve({ a: 1 }) as never)],
    ['a session that is none', async (map) => map.with(null as never).get('k')],
  ])('%s: is refused at once', async ([, run]) => {
    const error = await errorOf(run(freshMap()))
    expect([error.code, error.outcome]).toEqual(['QUORATE_INVALID_OPTION', 'none'])
  })

  test('many keys of which one cannot be set: it rejects and names the key', async () => {
    const map = freshMap<unknown>()
    const error = await errorOf(
      map.setMany([
        ['a', 1],
        ['b', () => 1],
      ]),
    )
    expect([error.code, error.outcome]).toEqual(['QUORATE_INVALID_OPTION', 'unknown'])
    expect(error.message).toContain('1 of 2 keys failed, the first of them "b"')
    expect(await map.get('a')).toBe(1)
  })
})
