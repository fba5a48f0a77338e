/** Writes that are not awaited keep the order of their calls, also through several handles and while those open. */
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { inCrowd } from '../../../bench/harness/crowd.ts'
import type { MapOptions, ReplicatedMap, Store } from '../../../src/index.ts'
import { inRack, KEYS } from '../../support/rack.ts'

type Numbers = ReplicatedMap<number>
/** A write of `k`, and the value that it leaves after another. */
type Write = readonly [
  call: (map: Numbers, digit: number) => Promise<unknown>,
  after: (before: number | undefined, digit: number) => number | undefined,
]

const replaced: Write[1] = (_, digit) => digit
const appended = (before: number | undefined, digit: number): number => 10 * (before ?? 0) + digit
const LARGE = Array.from({ length: 130 }, (_, at) => [`other ${at}`, 0] as const)

const WRITES = Object.entries<Write>({
  set: [(map, digit) => map.set('k', digit), replaced],
  'set with a timeout': [(map, digit) => map.set('k', digit, { timeoutMs: 4_000 }), replaced],
  'set that keeps the expiry': [(map, digit) => map.set('k', digit, { ttlMs: 'keep' }), replaced],
  setMany: [(map, digit) => map.setMany({ k: digit, other: 0 }), replaced],
  delete: [(map) => map.delete('k'), () => undefined],
  update: [(map, digit) => map.update('k', (before) => appended(before, digit)), appended],
  'async update': [(map, digit) => map.update('k', async (before) => appended(before, digit)), appended],
})

function withStore(program: (store: Store) => Promise<void>): Promise<void> {
  return inCrowd({}, ({ stores }) => program(stores[0] as Store))
}

describe.for<MapOptions<number>>([
  { mode: 'ap' },
  { conflicts: 'lww', r: 1, w: 1 },
  { mode: 'cp' },
  { mode: 'cp', leader: true },
])('a map with %o', (options) => {
  test.for(['new, same', 'session, same', 'new, open', 'bare, open', 'open, new', 'open, new, open'])(
    'any writes through the handles %s: keep their order',
    (handles) =>
      withStore(async (store) => {
        const open = store.map('m', options)
        let timeoutMs = 5_000
        for (const first of WRITES) {
          for (const later of WRITES) {
            await open.set('k', 9)
            // Other options need an opening of their own.
            const same = store.map('m', { ...options, timeoutMs: ++timeoutMs })
            const maps = { open, same, new: same, session: same.with(store.session()), bare: store.map<number>('m') }
            let expected: number | undefined = 9
            const written = handles.split(', ').map((handle, at) => {
              const [, [call, after]] = at === 0 ? first : later
              expected = after(expected, at + 1)
              return call(maps[handle as keyof typeof maps], at + 1)
            })
            await Promise.all(written)
            expect.soft(await open.get('k'), `${first[0]}, then ${later[0]}`).toBe(expected)
          }
        }
      }),
  )

  test('a write whose handle opens while an earlier function runs: waits for that update', () =>
    inCrowd({ clients: 1, latency: { minMs: 5, maxMs: 5 } }, async ({ stores }) => {
      const client = stores.at(-1) as Store
      const open = client.map('m', options)
      await open.set('k', 9)
      const updated = open.update('k', async (before) => sleep(200, appended(before, 1)))
      await sleep(4)
      await Promise.all([updated, client.map('m').set('k', 2)])
      expect([await updated, await open.get('k')]).toEqual([91, 2])
    }))

  test('a set, a large setMany and a scan while it opens: keep their order', () =>
    withStore(async (store) => {
      const map = store.map('m', options)
      const written = [map.set('k', 1), map.setMany([...LARGE, ['k', 2]])]
      const keys: string[] = []
      for await (const key of map.keys()) keys.push(key)
      await Promise.all(written)
      expect([keys.length, await map.get('k')]).toEqual([LARGE.length + 1, 2])
    }))

  test('a write that is aborted while it waits: is not sent, and lets no later one overtake', () =>
    withStore(async (store) => {
      const open = store.map('m', options)
      await open.set('k', 9)
      const stop = new AbortController()
      const first = store.map('m').set('k', 1)
      const aborted = open.set('k', 2, { signal: stop.signal })
      const last = open.update('k', (before) => appended(before, 3))
      stop.abort()
      await expect(aborted).rejects.toMatchObject({ code: 'QUORATE_ABORTED', outcome: 'none' })
      await first
      expect(await last).toBe(13)
    }))
})

test('a write that waits for another handle: has the value and the options of its call', () =>
  withStore(async (store) => {
    const open = store.map<number[]>('m')
    await open.set('k', [])
    const [value, options] = [[2], { ttlMs: 60_000 }]
    const written = [store.map('m').set('k', [1]), open.set('k', value, options)]
    value.push(3)
    options.ttlMs = Infinity
    await Promise.all(written)
    expect(await open.details('k')).toMatchObject({ value: [2], expiresAt: expect.any(Date) as Date })
  }))

test('a write that waits for another handle: is sent before the store closes', () =>
  inCrowd({ clients: 1 }, async ({ stores }) => {
    const client = stores.at(-1) as Store
    const open = client.map<number>('m')
    await open.set('k', 0)
    const written = Promise.allSettled([client.map('m').set('k', 1), open.set('k', 2)])
    await client.close()
    await written
    expect(await stores[0]?.map('m').get('k', { level: 'all' })).toBe(2)
  }))

test.for(['open', 'bare'])('a CP retry that is aborted while it waits, %s handle: stays in doubt', (handle) =>
  withStore(async (store) => {
    const open = store.map<number>('m', { mode: 'cp' })
    await open.set('k', 0)
    const operation = await store.keyspace('m', { mode: 'cp' }).operation('k')
    const stop = new AbortController()
    const first = store.map('m').set('k', 1)
    const retry = (handle === 'open' ? open : store.map('m')).set('k', 2, { operation, signal: stop.signal })
    stop.abort()
    await expect(retry).rejects.toMatchObject({ code: 'QUORATE_ABORTED', outcome: 'unknown', operation })
    await first
  }),
)

test('a conditional CP set that keeps the expiry: is not overtaken', () =>
  withStore(async (store) => {
    const map = store.map<number>('m', { mode: 'cp' })
    await map.set('k', 0)
    const { revision } = await map.details('k')
    await Promise.all([map.set('k', 1, { ttlMs: 'keep', ifRevision: revision }), map.set('k', 2)])
    expect(await map.get('k')).toBe(2)
  }))

test.for(['new', 'open', 'in a session', 'reading first'])(
  'a set, %s: additions and removals keep their order',
  (kind) =>
    withStore(async (store) => {
      const plain = store.map<string>('tags', { type: 'set' })
      if (kind !== 'new') await plain.add('k', 'old')
      const other = kind === 'reading first' ? store.map<string>('tags', { type: 'set', readFirst: true }) : plain
      const tags = kind === 'in a session' ? other.with(store.session()) : other
      await Promise.all([tags.delete('k'), tags.add('k', 'gone'), tags.remove('k', 'gone')])
      await Promise.all([tags.remove('k', 'kept'), plain.add('k', 'kept')])
      expect([...(await plain.get('k'))]).toEqual(['kept'])
    }),
)

/** Writes of a key that overlap, and a read of what they have left. */
type Series = (store: Store, key: string) => { writes: (() => Promise<unknown>)[]; read: () => Promise<unknown> }

const setAndUpdate =
  (options: MapOptions<number>): Series =>
  (store, key) => {
    const map = store.map('m', options)
    return {
      writes: [() => map.set(key, 1), () => map.update(key, (n) => (n ?? expect.unreachable('the key is absent')) + 1)],
      read: () => map.get(key),
    }
  }

/** Each leaves 2. */
const SERIES = Object.entries<Series>({
  'a set and an update with r 1, w 3': setAndUpdate({ r: 1, w: 3 }),
  'a set and an update': setAndUpdate({ mode: 'ap' }),
  'sets at two levels': (store, key) => {
    const map = store.map('m', { mode: 'ap' })
    return { writes: [() => map.set(key, 1, { level: 'all' }), () => map.set(key, 2)], read: () => map.get(key) }
  },
  'changes of a counter': (store, key) => {
    const map = store.map('m', { type: 'counter' })
    return {
      writes: [() => map.add(key, 5), () => map.delete(key), () => map.delete(key), () => map.add(key, 2)],
      read: () => map.get(key),
    }
  },
  'changes of a set': (store, key) => {
    const map = store.map<number>('m', { type: 'set' })
    const writes = [
      () => map.addMany(key, [1, 2]),
      () => map.remove(key, 1),
      () => map.remove(key, 2),
      () => map.add(key, 2),
    ]
    return { writes, read: async () => Number([...(await map.get(key))].join('')) }
  },
  'changes of fields': (store, key) => {
    const map = store.map<number>('m', { type: 'map' })
    const writes = [
      () => map.set(key, 'f', 0),
      () => map.delete(key),
      () => map.set(key, 'f', 1),
      () => map.set(key, 'f', 2),
    ]
    return { writes, read: async () => (await map.get(key))['f'] }
  },
})

test.for(SERIES)('%s, while their coordinating replica turns out slow: keep their order', ([, series]) =>
  inCrowd({ clients: 1 }, async ({ stores, world }) => {
    const client = stores.at(-1) as Store
    await series(client, 'first').read()
    world.network.slow({ from: 'c0', to: 'n0', delayMs: 300 })
    const left = Array.from({ length: 100 }, async (_, caller) => {
      const { writes, read } = series(client, `key ${caller}`)
      const pauseMs = caller % 2 === 0 ? 1 : 80
      await Promise.all(writes.map((write, at) => sleep(5 * caller + at * pauseMs).then(write)))
      return read()
    })
    expect(new Set(await Promise.all(left))).toEqual(new Set([2]))
  }),
)

test('changes of one key that commute: take one round trip together', () =>
  inCrowd({ latency: { minMs: 50, maxMs: 50 } }, async ({ stores }) => {
    const store = stores[0] as Store
    const [tags, fields] = [store.map('tags', { type: 'set' }), store.map('fields', { type: 'map' })]
    const changes = (at: number) => [tags.add('k', 'same'), tags.remove('k', at), fields.set('k', `f${at}`, at)]
    await Promise.all(changes(0))
    const beganAtMs = performance.now()
    await Promise.all([1, 2, 3, 4, 5].flatMap(changes))
    expect(performance.now() - beganAtMs).toBeLessThan(200)
  }))

describe.for([{}, { sloppy: true }, { r: 3, w: 1 }])(
  'a set in a map with %j is late on its way to a replica',
  (options) => {
    const LATER: Readonly<Record<string, (map: Numbers, key: string, store: Store) => Promise<unknown>>> = {
      'a set': (map, key) => map.set(key, 2),
      'a set that a read follows': (map, key) => Promise.all([map.set(key, 2), map.get(key)]),
      'a set with another timeout': (map, key) => map.set(key, 2, { timeoutMs: 9_000 }),
      'a set at another level': (map, key) =>
        Promise.all([map.set(key, 3), map.set(key, 2, { level: 'one' })]).then(() => sleep(100)),
      'a set that a lock follows': (map, key, store) => Promise.all([map.set(key, 2), store.withLock(key, () => {})]),
      'a setMany': (map, key) => map.setMany([[key, 2]], { timeoutMs: 9_000 }),
    }

    test.for(Object.entries(LATER))('it undoes neither %s nor an update on top of that', ([, later]) =>
      inRack({}, async (rack) => {
        await rack.named('abcde')
        const [own, other] = [rack.node('a').map<number>('m', options), rack.node('c').map<number>('m', options)]
        // Writes that follow this one cannot rank by their timestamps.
        rack.machine('d').clock.setOffset(30_000)
        await Promise.all(KEYS.map((key) => rack.node('d').map('m', options).set(key, 0)))
        await Promise.all([own.get('open'), sleep(100)])
        rack.delay('a', 'b', 900)
        const history = async (key: string, at: number): Promise<unknown> => {
          const late = own.set(key, 1)
          await sleep(at % 2 === 0 ? 1 : 300)
          await later(own, key, rack.node('a'))
          const updated = await other.update(key, (n = 0) => n + 10)
          await late
          await sleep(3_000)
          return [updated, await other.get(key, { level: 'all' })]
        }
        expect(await Promise.all(KEYS.map(history))).toEqual(KEYS.map(() => [12, 12]))
      }),
    )
  },
)

test.for(['slow', 'silent'])('overlapping sets, and their replica becomes %s: they go on through another', (fault) =>
  inRack({}, async (rack) => {
    await rack.named('abcde')
    const map = rack.node('a').map<number>('m')
    await map.set('open', 0)
    if (fault === 'slow') rack.delay('a', 'b', 900)
    else rack.cutOff('b')
    const rounds: Promise<number>[] = []
    for (let round = 0; round < 20; round++) {
      const sets = Promise.all(KEYS.map((key) => map.set(key, round, { timeoutMs: 5_000 + round })))
      rounds.push(sets.then((receipts) => Math.max(...receipts.map(({ ms }) => ms))).catch(() => Infinity))
      await sleep(200)
    }
    const tookMs = await Promise.all(rounds)
    expect(tookMs[0]).toBeGreaterThan(900)
    expect(Math.max(...tookMs.slice(1))).toBeLessThan(2_600)
    expect(tookMs.at(-1)).toBeLessThan(100)
    expect(await Promise.all(KEYS.map((key) => map.get(key)))).toEqual(KEYS.map(() => 19))
  }),
)

test('a process restarts with its clock set back: its sloppy sets in a partition replace those of its last run', () =>
  inRack({}, async (rack) => {
    await rack.named('abcde')
    const setAll = (value: number): Promise<unknown> =>
      Promise.all(KEYS.map((key) => rack.node('a').map('m', { sloppy: true }).set(key, value)))
    await setAll(1)
    await rack.stop('a')
    rack.machine('a').clock.setOffset(-60_000)
    await rack.named('a', 'abcde')
    rack.cutOff('de')
    await sleep(5_000)
    await setAll(2)
    rack.heal()
    await sleep(5_000)
    const values = KEYS.map((key) => rack.node('c').map('m').get(key, { level: 'all' }))
    expect(await Promise.all(values)).toEqual(KEYS.map(() => 2))
  }))
