/** The first call through a handle opens its keyspace, and has its own `timeoutMs` for that. */
import { request } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { startHttp } from '../../../src/http/http-server.ts'
import type { ReplicatedMap, Store } from '../../../src/index.ts'
import { collectGarbage } from '../../support/garbage.ts'
import { ask } from '../../support/http.ts'
import { inRack, type Rack } from '../../support/rack.ts'

const PATIENT = { timeoutMs: 60_000 }
const MODES = [undefined, { mode: 'ap' }, { mode: 'cp' }] as const

/** Each round trip takes longer than the store's timeout. */
function withSlowLinks(story: (store: Store, rack: Rack) => Promise<void>): Promise<void> {
  return inRack({ timeoutMs: 400 }, async (rack) => {
    await rack.named('abc')
    await sleep(3_000)
    rack.delay('bc', 'a', 600)
    await story(rack.node('a'), rack)
  })
}

const CALLS: Readonly<Record<string, (store: Store) => Promise<unknown>>> = {
  get: (store) => store.map('m').get('k', PATIENT),
  has: (store) => store.map('m').has('k', PATIENT),
  set: (store) => store.map('m').set('k', 1, PATIENT),
  setMany: (store) => store.map('m').setMany([['k', 1]], PATIENT),
  scan: (store) => Array.fromAsync(store.map('m').keys(PATIENT)),
  clear: (store) => store.map('m').clear(PATIENT),
  'AP set': (store) => store.map('m', { mode: 'ap' }).set('k', 1, PATIENT),
  'AP update': (store) => store.map('m', { mode: 'ap' }).update('k', () => 1, PATIENT),
  'AP scan': (store) => Array.fromAsync(store.map('m', { mode: 'ap' }).keys(PATIENT)),
  'CP get': (store) => store.map('m', { mode: 'cp' }).get('k', PATIENT),
  'CP set': (store) => store.map('m', { mode: 'cp' }).set('k', 1, PATIENT),
  'CP update': (store) => store.map('m', { mode: 'cp' }).update('k', () => 1, PATIENT),
  transact: (store) => store.map('m', { mode: 'cp', leader: true }).transact(['k', 'l'], () => [1, 2], PATIENT),
  lock: (store) => store.withLock('l', () => 1, PATIENT),
  counter: (store) => store.map('m', { type: 'counter' }).add('k', 1, PATIENT),
  'keyspace get': (store) => store.keyspace('m').get('k', PATIENT),
  'keyspace put': (store) => store.keyspace('m').put('k', 1, PATIENT),
  'keyspace update': (store) => store.keyspace('m', { mode: 'ap' }).update('k', () => 1, PATIENT),
}

test.for(Object.entries(CALLS))("%s with a longer timeout than the store's: outlasts a slow opening", ([, call]) =>
  withSlowLinks(async (store) => {
    const startedAtMs = performance.now()
    await call(store)
    expect(performance.now() - startedAtMs).toBeGreaterThan(400)
  }),
)

test.for(MODES)('writes that wait for one opening, %j: each has its own time, and they keep their order', (options) =>
  withSlowLinks(async (store) => {
    const map = store.map('m', options)
    const startedAtMs = performance.now()
    const hasty = map.set('k', 'hasty')
    const patient = [map.set('k', 'first', PATIENT), map.set('k', 'second', PATIENT)]
    await expect(hasty).rejects.toMatchObject({ code: 'QUORATE_TIMEOUT', outcome: 'none', required: 2 })
    expect(performance.now() - startedAtMs).toBeLessThan(500)
    await Promise.all(patient)
    expect(await map.get('k', PATIENT)).toBe('second')
  }),
)

test('an opening that cannot succeed: fails with the time of its call, and names the replicas', () =>
  withSlowLinks(async (store, rack) => {
    rack.cutOff('a')
    const startedAtMs = performance.now()
    await expect(store.map('m').set('k', 1, { timeoutMs: 9_000 })).rejects.toMatchObject({
      outcome: 'none',
      retry: 'safe',
      required: 2,
    })
    expect(performance.now() - startedAtMs).toBeGreaterThan(8_900)
    expect(performance.now() - startedAtMs).toBeLessThan(9_001)
  }))

/** The process `a` reaches no other. */
function inOutage(story: (store: Store, rack: Rack) => Promise<void>, options = {}): Promise<void> {
  return inRack(options, async (rack) => {
    await rack.named('abc')
    await sleep(3_000)
    await rack.node('a').map('open').set('k', 1, { level: 'all' })
    rack.cutOff('a')
    await story(rack.node('a'), rack)
  })
}

test.for(MODES.flatMap((options) => (['waits', 'is aborted'] as const).map((how) => [options, how] as const)))(
  'a patient write to a map with %j that %s in an outage: delays no call after it',
  ([options, how]) =>
    inOutage(async (store, rack) => {
      const [map, caller] = [store.map('m', options), new AbortController()]
      const patient = map.set('k', 1, { timeoutMs: 3_600_000, signal: caller.signal }).then(
        () => 'done',
        () => 'failed',
      )
      await sleep(10_000)
      if (how === 'is aborted') caller.abort()
      await sleep(90_000)
      rack.heal()
      await sleep(3_000)
      expect(await rack.node('b').registered('m')).toEqual(how === 'waits' ? expect.anything() : undefined)
      await map.set('other', 1, { timeoutMs: 100 })
      expect(await patient).toBe(how === 'waits' ? 'done' : 'failed')
    }),
)

test('a patient write behind a read that runs out of time: outlasts it', () =>
  withSlowLinks(async (store) => {
    const map = store.map('m')
    const [read, write] = [map.get('k'), map.set('k', 1, PATIENT)]
    await expect(read).rejects.toMatchObject({ code: 'QUORATE_TIMEOUT' })
    await write
    expect(await map.get('k', PATIENT)).toBe(1)
  }))

test('steady writes with a timeout to a new map: those that have failed take no memory while the outage lasts', () =>
  inOutage(async (store) => {
    const map = store.map('m', { mode: 'ap' })
    let failed = 0
    const heapAfter = async (seconds: number): Promise<number> => {
      for (let second = 0; second < seconds; second++) {
        for (let at = 0; at < 250; at++) map.set(`key-${second}-${at}`, 1, { timeoutMs: 2_000 }).catch(() => failed++)
        await sleep(1_000)
      }
      collectGarbage()
      return process.memoryUsage().heapUsed
    }
    const [before, after] = [await heapAfter(10), await heapAfter(50)]
    expect(failed).toBeGreaterThan(14_000)
    expect(after - before).toBeLessThan(4 * 2 ** 20)
  }))

test('reads of a new map beside a patient one, in an outage: leave room for the calls of other maps', () =>
  inOutage(
    async (store, rack) => {
      const patient = store.map('m').get('k', { timeoutMs: 3_600_000 })
      for (let second = 0; second < 100; second++) {
        const outcomes = await Promise.allSettled([
          store.map('m').get('k'),
          store.map('open').get('k', { level: 'one' }),
        ])
        expect(outcomes).toMatchObject([{ reason: { code: 'QUORATE_TIMEOUT' } }, { value: 1 }])
      }
      rack.heal()
      expect(await patient).toBeUndefined()
    },
    { inFlightMax: 32 },
  ))

test('a burst of patient reads of a new map, in an outage: shares one look-up to its end', () =>
  inOutage(
    async (store, rack) => {
      const reads = Promise.all(Array.from({ length: 100 }, (_, at) => store.map('m').get(`key-${at}`, PATIENT)))
      await sleep(7_000)
      expect(await store.map('open').get('k', { level: 'one' })).toBe(1)
      rack.heal()
      expect(new Set(await reads)).toEqual(new Set([undefined]))
    },
    { inFlightMax: 32 },
  ))

test('a patient read that is aborted in an outage: the write behind it keeps its own time', () =>
  inOutage(async (store, rack) => {
    const [map, caller] = [store.map('m'), new AbortController()]
    const read = map.get('k', { ...PATIENT, signal: caller.signal })
    await sleep(8_000)
    const outcomes = Promise.allSettled([read, map.set('other', 1)])
    caller.abort()
    await sleep(500)
    rack.heal()
    expect(await outcomes).toMatchObject([{ reason: { code: 'QUORATE_ABORTED' } }, { status: 'fulfilled' }])
  }))

test('a first read with too short a timeout: the write behind it succeeds', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await sleep(3_000)
    rack.delay('bc', 'a', 50)
    const map = rack.node('a').map('m')
    expect(await Promise.allSettled([map.get('k', { timeoutMs: 10 }), map.set('k', 1)])).toMatchObject([
      { reason: { code: 'QUORATE_TIMEOUT' } },
      { status: 'fulfilled' },
    ])
  }))

test("a map at level 'one' whose first read times out: is registered all the same, and takes writes in a partition", () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await sleep(3_000)
    rack.delay('bc', 'a', 80)
    const map = rack.node('a').map('m', { level: 'one' })
    await expect(map.get('k', { timeoutMs: 50 })).rejects.toMatchObject({ code: 'QUORATE_TIMEOUT' })
    await sleep(1_000)
    rack.cutOff('a')
    await map.set('k', 1)
    expect(await map.get('k')).toBe(1)
  }))

test('a first read that is aborted at once: lets no later write overtake the read before it', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await sleep(3_000)
    await rack.node('b').map('m').set('k', 'old', { level: 'all' })
    const map = rack.node('a').map('m')
    const calls = [map.get('k'), map.get('other', { signal: AbortSignal.abort() }), map.set('k', 'new')]
    expect(await Promise.allSettled(calls)).toMatchObject([
      { value: 'old' },
      { reason: { code: 'QUORATE_ABORTED' } },
      { status: 'fulfilled' },
    ])
  }))

test.for([
  ['a watcher', async (map: ReplicatedMap) => (await map.watch({ key: 'k' }).next()).done, false],
  ['a scan', (map: ReplicatedMap) => Array.fromAsync(map.keys()), []],
  ['a read', (map: ReplicatedMap) => map.get('k'), undefined],
] as const)(
  "%s of a new map at level 'one' that is cut off before it has created the map: finds it empty",
  ([, call, result]) =>
    inRack({}, async (rack) => {
      await rack.named('abc')
      await sleep(3_000)
      rack.delay('bc', 'a', 80)
      const outcome = call(rack.node('a').map('m', { level: 'one' }))
      await sleep(120)
      rack.cutOff('a')
      expect(await outcome).toEqual(result)
    }),
)

test('a scan of a new map: does not wait for a write that is called after it', () =>
  inOutage(async (store) => {
    await sleep(4_000)
    const map = store.map('m', { level: 'one' })
    expect(await Promise.allSettled([Array.fromAsync(map.keys()), map.set('k', 1)])).toMatchObject([
      { value: [] },
      { reason: { code: 'QUORATE_TIMEOUT' } },
    ])
  }))

test.for([
  ['just before', 0, 100],
  ['long before', 0, 8_000],
  ['after', 100, 0],
] as const)(
  "a patient read %s a write that fails in an outage: keeps no later read at level 'one' waiting",
  ([, readAtMs, writeAtMs]) =>
    inOutage(async (store, rack) => {
      const map = store.map('m')
      const patient = sleep(readAtMs).then(() => map.get('k', PATIENT))
      await sleep(writeAtMs)
      await expect(map.set('k', 1)).rejects.toMatchObject({ code: 'QUORATE_TIMEOUT', required: 2 })
      await sleep(100)
      expect(await map.get('k', { level: 'one', timeoutMs: 10 })).toBeUndefined()
      rack.heal()
      expect(await patient).toBeUndefined()
    }),
)

test('a scan behind a patient setMany to a new map, in an outage: waits for it', () =>
  inOutage(async (store, rack) => {
    const map = store.map('m', { level: 'one' })
    const written = map.setMany([['k', 1]], PATIENT)
    await sleep(8_000)
    const keys = Array.fromAsync(map.keys(PATIENT))
    await sleep(1_000)
    rack.heal()
    await written
    expect(await keys).toEqual(['k'])
  }))

test.for([
  [200, { status: 'rejected', reason: { code: 'QUORATE_TIMEOUT' } }],
  [2_000, { status: 'fulfilled', value: ['k'] }],
] as const)('a scan of %i ms behind the setMany of another handle: never finds the new map empty', ([timeoutMs, end]) =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await sleep(3_000)
    rack.delay('bc', 'a', 80)
    const writer = rack.node('a').map('m')
    const reader = rack.node('a').map('m', { level: { read: 'quorum', write: 'one' } })
    const earlier = Promise.all([writer.get('other'), writer.setMany([['k', 1]])])
    const startedAtMs = performance.now()
    expect(await Promise.allSettled([Array.fromAsync(reader.keys({ timeoutMs }))])).toMatchObject([end])
    expect(performance.now() - startedAtMs).toBeLessThan(timeoutMs + 1)
    await earlier
  }),
)

/** The members that `checkSignal` asks of a polyfill. */
function polyfillOf(signal: AbortSignal): AbortSignal {
  return {
    get aborted() {
      return signal.aborted
    },
    addEventListener: signal.addEventListener.bind(signal),
    removeEventListener: signal.removeEventListener.bind(signal),
  } as AbortSignal
}

test.for(['beside a read that times out', 'by a polyfill'] as const)(
  'patient reads that are aborted %s, in an outage: leave no look-up behind',
  (how) =>
    inOutage(
      async (store) => {
        const [map, caller] = [store.map('m'), new AbortController()]
        const signal = how === 'by a polyfill' ? polyfillOf(caller.signal) : caller.signal
        for (let turn = 0; turn < 40; turn++) {
          if (how !== 'by a polyfill') map.get('k', { timeoutMs: 1_000 }).catch(() => {})
          map.get('k', { timeoutMs: 3_600_000, signal }).catch(() => {})
          await sleep(10)
        }
        await sleep(8_000)
        caller.abort()
        await sleep(1_000)
        expect(await store.map('open').get('k', { level: 'one' })).toBe(1)
      },
      { inFlightMax: 32 },
    ),
)

test.for([
  ['get', 'QUORATE_TIMEOUT', (store: Store) => store.map('m').get('k')],
  ['watch', 'QUORATE_UNAVAILABLE', (store: Store) => store.map('m').watch().next()],
  ['changes', 'QUORATE_UNAVAILABLE', (store: Store) => store.map('m').changes().next()],
  ['AP watch', 'QUORATE_UNAVAILABLE', (store: Store) => store.map('m', { mode: 'ap' }).watch().next()],
  ['keyspace watch', 'QUORATE_UNAVAILABLE', (store: Store) => store.keyspace('m').watch().next()],
] as const)(
  '%s beside a patient read, in an outage: fails in the usual time with %s, and names the replicas',
  ([, code, call]) =>
    inOutage(async (store, rack) => {
      const startedAtMs = performance.now()
      const [plain, patient] = [call(store), store.map('m').get('k', PATIENT)]
      await expect(plain).rejects.toMatchObject({ code, keyspace: 'm', required: 2 })
      expect(performance.now() - startedAtMs).toBeLessThan(5_100)
      rack.heal()
      expect(await patient).toBeUndefined()
    }),
)

test.for([
  ['PUT', 'map/m/k?'],
  ['PUT', 'map/m/k?mode=cp&'],
  ['PUT', 'kv/m/k?'],
  ['POST', 'map/m/k?type=counter&'],
] as const)('%s /%stimeoutMs=60000, whose client leaves in an outage: creates no map after it', ([method, path]) =>
  inOutage(async (store, rack) => {
    if (!path.includes('&')) store.map('m', { r: 1, w: 3 })
    const http = await rack.machine('a').run(() => startHttp({ store }))
    const sent = rack.machine('a').run(() => request(`${http.url}/${path}timeoutMs=60000`, { method, agent: false }))
    const errors: Error[] = []
    sent.on('error', (error) => errors.push(error)).end('{"add":1}')
    await sleep(1_000)
    sent.destroy()
    await sleep(15_000)
    rack.heal()
    await sleep(8_000)
    expect([errors, await rack.node('b').registered('m')]).toMatchObject([[{ code: 'ECONNRESET' }], undefined])
    await http.close()
  }),
)

test.for([
  ['GET', 'map/m/k?', 404],
  ['GET', 'kv/m?', 404],
  ['PUT', 'map/m/k?mode=cp&', 200],
  ['PUT', 'map/held/k?', 200],
  ['PUT', 'kv/held/k?', 200],
  ['POST', 'map/m/k?type=counter&', 200],
] as const)('%s /%stimeoutMs=60000: outlasts a slow look-up and opening', ([method, path, status]) =>
  withSlowLinks(async (store, rack) => {
    store.map('held', { r: 1, w: 3 })
    const http = await rack.machine('a').run(() => startHttp({ store }))
    const body = method === 'GET' ? '' : '{"add":1}'
    expect(await ask(`${http.url}/${path}timeoutMs=60000`, { method, body })).toMatchObject({ status })
    await http.close()
  }),
)
