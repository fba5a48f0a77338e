/** Many callers on one key or lock: all get turns, end in time, and keep the meaning of their own call. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { inCrowd, RACK, weakestShare, type Crowd, type CrowdShape } from '../../../bench/harness/crowd.ts'
import { QuorateRateLimit } from '../../../src/adapters/express-rate-limit.ts'
import type { MapOptions, Node, QuorateError, ReplicatedMap, Store } from '../../../src/index.ts'

const FAR = { minMs: 140, maxMs: 160 }
const CP = { mode: 'cp' } as const
const LED = { mode: 'cp', leader: true } as const
const MODES: [string, MapOptions<number>][] = [
  ['ap', {}],
  ['cp', CP],
  ['leader', LED],
]

const addOne = (n = 0): number => n + 1
const upTo = (length: number): number[] => Array.from({ length }, (_, at) => at + 1)
const sorted = (numbers: readonly number[]): number[] => numbers.toSorted((a, b) => a - b)

/** The result of a call, or the code and outcome of its error. */
function endOf<T>(call: Promise<T>): Promise<T | string> {
  return call.catch((error: unknown) => {
    const { code, outcome, message } = error as Partial<QuorateError>
    return code === undefined ? String(message) : `${code} ${outcome}`
  })
}

/** A map of the last process, in which `k` is 0. */
function withMap(
  options: MapOptions<number>,
  program: (map: ReplicatedMap<number>, crowd: Crowd) => Promise<void>,
  shape: CrowdShape = { clients: 1 },
): Promise<void> {
  return inCrowd(shape, async (crowd) => {
    const map = (crowd.stores.at(-1) as Store).map('m', options)
    await map.set('k', 0)
    await program(map, crowd)
  })
}

test('a free lock at round trips of 300 ms: takes three of them, since no request times out', () =>
  inCrowd({ latency: FAR }, async ({ stores }) => {
    await sleep(10_000)
    const beganAtMs = performance.now()
    expect(await stores[0]?.withLock('stock', () => performance.now() - beganAtMs)).toBeLessThan(1_000)
  }))

describe('a crowded lock', () => {
  test.for<[string, CrowdShape, number, number]>([
    ['three nodes', { latency: RACK }, 20, 1_000],
    ['nine nodes', { nodes: 9, latency: RACK }, 5, 1_000],
    ['twenty clients', { clients: 20, latency: RACK }, 2, 1_000],
    ['round trips of 300 ms', { latency: FAR }, 4, 20_000],
  ])('%s: all hold it alone, with rising tokens, and processes take turns', ([, shape, callers, timeoutMs]) =>
    inCrowd(shape, async (crowd) => {
      const holds: { id: string; token: number }[] = []
      await crowd.each(callers, (store) =>
        store.withLock(
          'stock',
          async ({ token }) => {
            expect(token).toBeGreaterThan(holds.at(-1)?.token ?? 0)
            expect(await sleep(1, holds.push({ id: store.id, token }))).toBe(holds.length)
          },
          { timeoutMs },
        ),
      )
      const { length } = crowd.stores
      expect(new Set(holds.slice(0, length + 2).map(({ id }) => id)).size).toBe(length)
    }),
  )

  test('two callers in each process that ask again at once: no call waits for more than two turns of each process', () =>
    inCrowd({ nodes: 5, latency: FAR }, async (crowd) => {
      const waits: number[] = []
      await crowd.each(2, async (store) => {
        while (waits.length < 30) {
          const before = waits.length
          await store.withLock('stock', () => waits.push(waits.length - before), { timeoutMs: 60_000 })
        }
      })
      expect(Math.max(...waits)).toBeLessThanOrEqual(10)
    }))

  test('waiters that time out or abort: cost the others nothing, and each holder has its own lease', () =>
    inCrowd({ latency: RACK }, async (crowd) => {
      const holder = crowd.stores[0]?.withLock('stock', () => sleep(300))
      await sleep(50)
      const options = [
        { timeoutMs: 50 },
        { signal: AbortSignal.timeout(100) },
        { leaseMs: 9_000, timeoutMs: 350 },
        { timeoutMs: 350 },
      ]
      const ends = await crowd.each(4, (store, at) =>
        endOf(store.withLock('stock', (lock) => lock.remainingMs() > 5_000, options[at])),
      )
      for (const own of ends) expect(own).toEqual(['QUORATE_TIMEOUT none', 'QUORATE_ABORTED none', true, false])
      await holder
    }))

  test('more waiters than seatsMax: the rest is refused', () =>
    inCrowd({ options: { seatsMax: 3 } }, async (crowd) => {
      const [ends] = await crowd.each(4, (store, at) => endOf(store.withLock('stock', () => at)))
      expect(ends).toEqual([0, 1, 2, 'QUORATE_OVERLOADED none'])
    }))
})

describe('updates of one key in all processes', () => {
  const limited = async (store: Store): Promise<number> =>
    (await new QuorateRateLimit(store.keyspace('m', LED)).increment('k')).totalHits
  const updating = (options: MapOptions<number>) => (store: Store) => store.map('m', options).update('k', addOne)
  const moved = async (store: Store): Promise<number> =>
    (await store.map<number>('m', LED).transact([store.id, 'total'], (both) => both.map((n) => addOne(n))))[1] as number

  test.for<[string, (store: Store) => Promise<number>, CrowdShape, number]>([
    ['the rate limiter', limited, {}, 0.7],
    ['a leader and clients', updating(LED), { clients: 2 }, 0.7],
    ['a leader at round trips of 300 ms', updating(LED), { latency: FAR }, 0.5],
    [
      'a leader and asynchronous functions',
      (store) => store.map<number>('m', LED).update('k', async (n) => addOne(n)),
      {},
      0.7,
    ],
    ['transactions that share a key', moved, {}, 0.5],
    ['an AP map and a client', updating({}), { clients: 1 }, 0.4],
    ['an AP map at all', updating({ level: 'all' }), {}, 0.4],
    ['an AP map at round trips of 300 ms', updating({}), { latency: FAR }, 0.4],
  ])('%s: each counts once, and every process has its share', ([, call, shape, share]) =>
    inCrowd(shape, async (crowd) => {
      const results: number[] = []
      const load = { callers: 3, forMs: shape.latency === FAR ? 20_000 : 1_000 }
      results.push(await call(crowd.stores[0] as Store))
      const served = await crowd.served(load, async (store) => results.push(await call(store)))
      expect(sorted(results)).toEqual(upTo(results.length))
      expect(weakestShare(served)).toBeGreaterThanOrEqual(share)
    }),
  )

  test('with a leader: each builds on the value that was stored before it, and has its own revision', () =>
    inCrowd({ clients: 2 }, async (crowd) => {
      await crowd.each(1, (store) => store.keyspace('m', LED).put('k', ''))
      const ends = await crowd.each(10, (store, at) =>
        store.keyspace<string>('m', LED).update('k', (text) => `${text}${store.id}${at} `),
      )
      const inOrder = ends.flat().toSorted((a, b) => a.revision - b.revision)
      expect(inOrder.map(({ value }) => value)).toEqual(upTo(50).map((n) => inOrder.at(-1)?.value?.slice(0, 4 * n)))
    }))

  test.for(MODES)('%s, 40 buyers of 25 tickets: each has its own context, and its own result or error', ([, options]) =>
    withMap(options, async (map, crowd) => {
      const request = new AsyncLocalStorage<string>()
      const buy = (store: Store, buyer: string): Promise<number> =>
        store.map('m', options).update('k', (sold = 0) => {
          if (sold === 25 || request.getStore() !== buyer) throw new Error(request.getStore())
          return sold + 1
        })
      const ends = await crowd.each(10, async (store, at) => {
        const buyer = `${store.id}/${at}`
        const end = await endOf(request.run(buyer, buy, store, buyer))
        return end === buyer ? [] : [end as number]
      })
      expect([sorted(ends.flat(2)), await map.get('k')]).toEqual([upTo(25), 25])
    }),
  )
})

describe('asynchronous functions on a CP key', () => {
  const latency = { minMs: 20, maxMs: 21 }

  test.for(MODES.slice(1))(
    '%s: share rounds, each with its own revision, context, and result or error',
    ([, options]) =>
      withMap(
        options,
        async (map, crowd) => {
          const request = new AsyncLocalStorage<number>()
          const ends = await crowd.each(30, async (store, at) => {
            const change = async (n = 0): Promise<number> => {
              if (at % 10 === 5) throw new Error(String(request.getStore()))
              return n + 1
            }
            const keyspace = store.keyspace<number>('m', options as typeof CP)
            const how = { timeoutMs: 2_000, ttlMs: at % 2 === 0 ? 60_000 : undefined }
            const end = await endOf(request.run(at, () => keyspace.update('k', change, how)))
            expect(typeof end === 'string' ? end : end.revision - 1).toBe(
              typeof end === 'string' ? String(at) : end.value,
            )
            return typeof end === 'string' ? [] : [end.value as number]
          })
          expect([sorted(ends.flat(2)), await map.get('k')]).toEqual([upTo(81), 81])
        },
        { latency },
      ),
  )

  test('transactions: share rounds too', () =>
    withMap(
      LED,
      async (_, crowd) => {
        const ends = await crowd.each(30, (store) =>
          store
            .map<number>('m', LED)
            .transact(['k', 'other'], async (both) => both.map((n) => addOne(n)), { timeoutMs: 2_500 }),
        )
        expect(sorted(ends.flat().map(([, n]) => n as number))).toEqual(upTo(90))
      },
      { latency },
    ))
})

describe.for<[string, MapOptions<number>]>([
  ...MODES,
  ['lww', { conflicts: 'lww', r: 1, w: 1 }],
  ['w < r', { r: 3, w: 1 }],
])('the writes of one process, %s', ([, options]) => {
  const append =
    (digit: number) =>
    (n: number | undefined): number => {
      if (n === undefined) throw new Error('the key is absent')
      return 10 * n + digit
    }

  test('take effect in the order of the calls', () =>
    withMap(options, async (map) => {
      for (const two of [append(2), async (n: number | undefined) => append(2)(n)]) {
        for (const first of [() => map.update('new', () => 1), () => map.set('new', 1)]) {
          const ends = await Promise.all([
            first(),
            map.update('new', two),
            map.update('new', append(3)),
            map.delete('new'),
          ])
          expect([ends[1], ends[2], await map.get('new')]).toEqual([12, 123, undefined])
        }
      }
    }))

  test('do not wait for a function that makes them, or fail behind one that hangs', () =>
    withMap(options, async (map) => {
      const writing = async (n = 0): Promise<number> => {
        if (n === 0) await sleep(1).then(() => map.set('k', 5))
        return n + 1
      }
      await map.update('k', writing, { timeoutMs: 500 })
      const hung = endOf(map.update('k', () => new Promise<number>(() => {}), { timeoutMs: 500 }))
      await map.set('k', 9, { timeoutMs: 200 })
      expect([await hung, await map.get('k')]).toEqual(['QUORATE_TIMEOUT none', 9])
    }))
})

test('a set whose read ends before that of an earlier one: stays', () =>
  withMap(
    { r: 3, w: 1 },
    async (map) => {
      await Promise.all([map.set('k', 1), map.set('k', 2, { timeoutMs: 400 })])
      expect((await map.details('k')).siblings).toEqual([2])
    },
    { latency: FAR },
  ))

describe('folded updates', () => {
  test.for(['siblings', 'lww'] as const)(
    '%s, a session for each: share rounds, and each session has seen its write',
    (conflicts) =>
      withMap({ conflicts, ...(conflicts === 'lww' && { level: 'one' }) }, async (map, { stores }) => {
        const sessions = upTo(40).map(() => (stores.at(-1) as Store).session())
        for (const before of [0, 40]) {
          const tokens = new Set(sessions.map(({ token }) => token))
          const ends = await Promise.all(sessions.map((one) => map.with(one).update('k', addOne, { timeoutMs: 150 })))
          expect(ends).toEqual(upTo(40).map((n) => before + n))
          expect(sessions.filter(({ token }) => tokens.has(token))).toEqual([])
        }
      }),
  )

  test('a slow function: runs once, and holds no earlier update up', () =>
    withMap({}, async (map) => {
      let runs = 0
      const earlier = [map.update('k', addOne), map.update('k', addOne, { timeoutMs: 200 })]
      const slow = map.update('k', (n = 0) => sleep(1_000, n * 10 * ++runs))
      expect(await Promise.all([...earlier, slow, map.update('k', addOne)])).toEqual([1, 2, 20, 21])
    }))

  test('one that is aborted after its function has run: is not written', () =>
    withMap({}, async (map) => {
      const controller = new AbortController()
      const aborting = (n = 0): number => {
        controller.abort()
        return n + 1
      }
      const calls = [
        map.update('k', addOne),
        map.update('k', () => 100, { signal: controller.signal }),
        map.update('k', aborting),
      ]
      expect(await Promise.all(calls.map(endOf))).toEqual([1, 'QUORATE_ABORTED none', 2])
    }))

  test('a shared write that fails: leaves each of its updates in doubt', () =>
    withMap({}, async (map, { world }) => {
      const cutting = (): number => {
        for (const from of ['n0', 'n1', 'n2']) world.network.cut({ from, to: 'c0' })
        return 7
      }
      const calls = [
        map.update('k', addOne),
        map.update('k', addOne, { timeoutMs: 200 }),
        map.update('k', cutting, { timeoutMs: 400 }),
      ]
      const inDoubt = { reason: { code: 'QUORATE_TIMEOUT', outcome: 'unknown', retry: 'no', key: 'k' } }
      expect(await Promise.allSettled(calls)).toMatchObject([{ value: 1 }, inDoubt, inDoubt])
    }))

  test("'keep' after a ttlMs: keeps that one", () =>
    withMap({}, async (map) => {
      await Promise.all(([undefined, 60_000, 'keep'] as const).map((ttlMs) => map.update('k', addOne, { ttlMs })))
      expect(Number((await map.details('k')).expiresAt) - Date.now()).toBeCloseTo(60_000, -3)
    }))

  test('twice as many as can be served: the key goes on serving', () =>
    withMap({ timeoutMs: 500 }, async (map) => {
      const calls = upTo(150).map((at) =>
        sleep(20 * at).then(() => endOf(map.update('k', (n) => sleep(25, addOne(n))))),
      )
      expect((await Promise.all(calls)).slice(75, 125).filter((end) => typeof end === 'number').length).toBeGreaterThan(
        12,
      )
    }))
})

test.for(['held', 'with another timeout', 'beside keys with the same hash'])(
  'a set that has to write twice: does not undo a later one, %s',
  (how) =>
    withMap(
      {},
      async (map, { stores }) => {
        // The concurrent write makes the first set write twice.
        const rival = stores[0]?.map('m').set('k', 1)
        const first = map.set('k', 2, { timeoutMs: 2_000 })
        const others = how.startsWith('beside') ? upTo(2_000).map((n) => map.set(`other-${n}`, n)) : []
        await sleep(10)
        const later = map.set('k', 3, { timeoutMs: how === 'with another timeout' ? 3_000 : 2_000 })
        await Promise.all([rival, first, later, ...others])
        await sleep(2_000)
        expect((await map.details('k')).siblings).not.toContain(2)
      },
      { latency: FAR },
    ),
)

test.for([{ mode: 'ap' }, { conflicts: 'lww' }] as const)(
  'sets that wait for the opening of a map with %o: fold, and keep their order',
  (options) =>
    withMap({}, async (_, { stores, world: { network } }) => {
      const map = (stores[0] as (typeof stores)[number]).map<string>('unopened', options)
      const before = network.sentBytes
      const written = upTo(20).map((n) => map.set('k', `${n}`.padEnd(10_000)))
      expect(Number(await map.get('k'))).toBe(20)
      await Promise.all(written)
      expect(network.sentBytes - before).toBeLessThan(150_000)
      expect((await map.details('k')).siblings.map(Number)).toEqual([20])
    }),
)

describe('folded sets', () => {
  test('a hundred at once: send few values, and the last one stays with its expiry', () =>
    withMap({}, async (map, { world: { network } }) => {
      const pages = map as ReplicatedMap
      const before = network.sentBytes
      const receipts = await Promise.all(
        upTo(100).map((n) =>
          n % 7 === 0 ? pages.delete('k') : pages.set('k', `${n}`.padEnd(10_000), { ttlMs: 1_000 * n }),
        ),
      )
      expect(network.sentBytes - before).toBeLessThan(100_000)
      expect(receipts.filter(({ strict, reached }) => strict && reached >= 2)).toHaveLength(100)
      const { siblings, expiresAt } = await pages.details('k')
      expect(siblings.map(Number)).toEqual([100])
      expect(Number(expiresAt) - Date.now()).toBeCloseTo(100_000, -3)
    }))

  test.for<[string, (map: ReplicatedMap<number>) => Promise<unknown>, unknown]>([
    ['get', (map) => map.get('k', { level: 'one' }), 3],
    ['update', (map) => map.update('k', addOne, { r: 3 }), 4],
    ['a scan', async (map) => (await map.values().next()).value as unknown, 3],
    [
      'a set at another level',
      (map) =>
        map
          .set('k', 9, { level: 'all' })
          .then(() => sleep(100))
          .then(() => map.get('k')),
      9,
    ],
    [
      'setMany',
      (map) => map.setMany([...upTo(900).map(String), 'k'].map((key) => [key, 9])).then(() => map.get('k')),
      9,
    ],
  ])('%s behind them: does not overtake them', ([, call, expected]) =>
    withMap(
      {},
      async (map) => {
        const sets = upTo(3).map((n) => map.set('k', n))
        expect(await call(map)).toBe(expected)
        await Promise.all(sets)
      },
      {},
    ),
  )

  test('the last one is aborted: the one before it stays', () =>
    withMap({}, async (map) => {
      const controller = new AbortController()
      const calls = [map.set('k', 1), map.set('k', 2), map.set('k', 3, { signal: controller.signal })]
      controller.abort()
      expect([(await Promise.all(calls.map(endOf)))[2], await map.get('k')]).toEqual(['QUORATE_ABORTED none', 2])
    }))

  test('a drain: stores those that are held', () =>
    withMap(
      {},
      async (map, { stores }) => {
        await Promise.all([...upTo(3).map((n) => map.set('k', n)), (stores[2] as Node).drain()])
        expect(await stores[0]?.map('m').get('k')).toBe(3)
      },
      {},
    ))
})

test.for<[string, (map: ReplicatedMap<number>) => Promise<unknown>, number]>([
  ['sets', (map) => map.set('k', 1), 5],
  ['updates', (map) => map.update('k', addOne), 32],
])('more %s than the queue of a key takes: the rest is refused', ([, call, taken]) =>
  withMap(
    {},
    async (map) => {
      const ends = await Promise.all(upTo(40).map(() => endOf(call(map))))
      expect(ends.map((end) => end === 'QUORATE_OVERLOADED none')).toEqual(upTo(40).map((n) => n > taken))
    },
    { options: { inFlightMax: 4 } },
  ),
)

describe('the timeout of a keyspace', () => {
  const timeoutMs = 200
  const FUNCTION_MS = 10
  const slowly = (n?: number): Promise<number> => sleep(FUNCTION_MS, addOne(n))
  type Calls = Readonly<Record<string, () => Promise<unknown>>>
  const ofMap = (map: ReplicatedMap<number>): Calls => ({
    set: () => map.set('k', 1),
    get: () => map.get('k'),
    details: () => map.details('k'),
    getMany: () => map.getMany(['k']),
    setMany: () => map.setMany({ k: 2 }),
    delete: () => map.delete('k'),
    keep: () => map.set('k', 3, { ttlMs: 'keep' }),
    update: () => map.update('k', addOne),
    slowUpdate: () => map.update('k', slowly),
  })
  const ofCpMap = (map: ReplicatedMap<number>): Calls => ({
    ...ofMap(map),
    setIfAbsent: () => map.setIfAbsent('k', 4),
    getAndDelete: () => map.getAndDelete('k'),
  })

  test.for<[string, (store: Store) => Calls]>([
    ['an AP map', (store) => ofMap(store.map('m'))],
    ['an AP map at one', (store) => ofMap(store.map('m', { level: 'one' }))],
    ['w < r', (store) => ofMap(store.map('m', { read: 3, write: 1 }))],
    ['lww', (store) => ofMap(store.map('m', { conflicts: 'lww', level: 'one' }))],
    ['a CP map', (store) => ofCpMap(store.map('m', CP))],
    [
      'a leader',
      (store, map = store.map<number>('m', LED)) => ({
        ...ofCpMap(map),
        transact: () => map.transact(['k', 'other'], async ([n]) => [await slowly(n), n]),
      }),
    ],
    [
      'an AP keyspace',
      (store, keyspace = store.keyspace<number>('m', { mode: 'ap', resolve: (all) => Math.max(...all) })) => ({
        update: () => keyspace.update('k', slowly),
        put: () => keyspace.put('k', 1, { ttlMs: 'keep' }),
      }),
    ],
    [
      'a counter',
      (store, map = store.map('m', { type: 'counter' })) => ({
        add: () => map.add('k', 1),
        delete: () => map.delete('k'),
      }),
    ],
    [
      'a set',
      (store, map = store.map('m', { type: 'set' })) => ({
        add: () => map.add('k', [1]),
        remove: () => map.remove('k', [1]),
      }),
    ],
  ])('%s: ends every call on a busy key', ([, callsOf]) =>
    inCrowd({ options: { timeoutMs } }, async (crowd) => {
      await crowd.each(1, async (store) => Promise.allSettled(Object.values(callsOf(store)).map((call) => call())))
      await sleep(1_000)
      const ends = await crowd.each(12, (store) =>
        Promise.all(
          Object.entries(callsOf(store)).map(async ([method, call]) => {
            const startedAtMs = performance.now()
            return { method, end: await endOf(call().then(() => 'ok')), ms: performance.now() - startedAtMs }
          }),
        ),
      )
      // Timers count in whole milliseconds.
      expect(ends.flat(2).filter(({ ms }) => ms > timeoutMs + FUNCTION_MS + 5)).toEqual([])
      expect(ends.flat(2).map(({ end }) => end)).toContain('ok')
    }),
  )

  test.for([undefined, 1_000])('includes the registration, where the call has the timeout %s', (own) =>
    inCrowd({ latency: FAR, options: { timeoutMs: own === undefined ? 1_000 : 5_000 } }, async ({ stores }) => {
      const store = stores[0] as Store
      const options = { timeoutMs: own }
      const startedAtMs = performance.now()
      await Promise.allSettled([
        store.map('a').set('k', 1, options),
        store.map<number>('b').update('k', addOne, options),
        store.map<number>('c', { mode: 'ap' }).update('k', addOne, options),
        store.map<number>('d', CP).update('k', addOne, options),
        store.map('e', LED).get('k', options),
        store.keyspace('f').put('k', 1, options),
      ])
      expect(performance.now() - startedAtMs).toBeLessThan(1_025)
    }),
  )

  test('does not count the first run of a function', () =>
    inCrowd({ options: { timeoutMs } }, async ({ stores }) => {
      const store = stores[0] as Store
      expect(await store.map('m').update('k', () => sleep(timeoutMs - 1, 1))).toBe(1)
      for (const keyspace of [store.keyspace('ap'), store.keyspace('cp', CP)]) {
        await keyspace.put('k', 0)
        await keyspace.update('k', () => sleep(10 * timeoutMs, 1))
        expect((await keyspace.get('k')).value).toBe(1)
      }
    }))
})

test.for<[string, MapOptions<number>, CrowdShape]>([
  ['a CP map', CP, { latency: RACK }],
  ['a CP map with clients', CP, { clients: 2, latency: RACK }],
  ['a leader', LED, { latency: RACK }],
  ['a leader with clients', LED, { clients: 2, latency: RACK }],
])(
  '%s: getAndDelete takes its turn beside writers in all processes, and each hit is taken once',
  ([, options, shape]) =>
    withMap(
      options,
      async (last, { stores }) => {
        const count = { hits: 0, taken: 0, isOver: false }
        const maps = stores.map((store) => store.map<number>('m', options))
        const writers = [...maps, ...maps].map(async (map) => {
          for (; !count.isOver; count.hits++) await map.update('k', addOne)
        })
        const takers = maps.map(async (map) => {
          for (let round = 0; round < 5; round++) {
            const taken = await map.getAndDelete('k')
            count.taken += taken ?? 0
            await sleep(20)
          }
        })
        await Promise.all(takers).finally(() => (count.isOver = true))
        await Promise.all(writers)
        expect(count.taken).toBeGreaterThan(10)
        expect(count.taken + ((await last.get('k')) ?? 0)).toBe(count.hits)
      },
      shape,
    ),
)
