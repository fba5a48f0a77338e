/** Promises that have been broken once, each in the shortest program that showed it. */
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import Keyv from 'keyv-5'
import { createStorage } from 'unstorage'
import { describe, expect, test } from 'vitest'
import { KeyvQuorate } from '../../../src/adapters/keyv.ts'
import { quorateCoordinator } from '../../../src/adapters/node-cron.ts'
import { once } from '../../../src/adapters/schedule.ts'
import { quorateDriver } from '../../../src/adapters/unstorage.ts'
import { connect, openNode, type Node, type SetKeyspace } from '../../../src/index.ts'
import { runVirtual, type VirtualWorld } from '../../../src/tools/virtual/world.ts'
import { errorOf, listOf } from '../../support/clusters.ts'
import { Fleet, MACHINES, REPLICAS, URLS, type MachineName } from '../../search/programs/fleet.ts'
import { MAPS } from '../../search/programs/programs.ts'
import { effort } from '../../support/effort.ts'

const inFleet = (program: (fleet: Fleet) => Promise<void>): Promise<void> =>
  runVirtual({ seed: 1 }, async (world) => program(await Fleet.start(world)))

async function isolate({ world }: Fleet, id: string): Promise<void> {
  world.network.partition(
    [id],
    MACHINES.filter((name) => name !== id),
  )
  await sleep(3_500)
}

const MODES = Object.entries(MAPS).slice(0, 3)

describe('updates of a map', () => {
  test.for([0, 50])('beside two sets, with a clock %i ms ahead: are not undone by the set that they read', (aheadMs) =>
    inFleet(async (fleet) => {
      fleet.world.machine('b').clock.setOffset(aheadMs)
      const [a, b, c] = REPLICAS.map((id) => fleet.node(id).map<string[]>('carts'))
      await Promise.all([a, b, c].map(async (map) => map?.get('open')))
      const round = async (key: string): Promise<string> => {
        const [, , updated] = await Promise.all([
          a?.set(key, ['milk']),
          sleep(Math.random() * 9).then(() => b?.set(key, ['tea'])),
          sleep(Math.random() * 15).then(() => c?.update(key, (cart = []) => [...cart, 'jam'])),
        ])
        return `${updated?.join('+')}, then ${(await c?.get(key))?.join('+')}`
      }
      const ends = new Set<string>()
      for (let batch = 0; batch < effort({ quick: 30, long: 150 }); batch++) {
        for (const from of REPLICAS)
          for (const to of REPLICAS) fleet.world.network.slow({ from, to, delayMs: Math.random() * 8 })
        for (const end of await Promise.all(Array.from({ length: 20 }, (_, at) => round(`${batch}-${at}`))))
          ends.add(end)
      }
      expect(ends).toContain('milk+jam, then tea')
      expect([...ends].filter((end) => /^(\w+)\+jam, then \1$/.test(end))).toEqual([])
    }),
  )

  test.for([0, -60_000])(
    'with a writer whose clock is %i ms off: undo no write that ended while their function ran',
    (aheadMs) =>
      inFleet(async (fleet) => {
        const [here, there] = [fleet.node('a').map<string>('users'), fleet.node('b').map<string>('users')]
        const keys = Array.from({ length: 20 }, (_, at) => `user-${at}`)
        for (const key of keys) await here.set(key, 'admin', { level: 'all' })
        fleet.world.machine('b').clock.setOffset(aheadMs)
        for (const [from, to] of ['ab', 'ba'])
          fleet.world.network.slow({ from: from as string, to: to as string, delayMs: 700 })
        const visits = keys.map((key, at) => {
          let calls = 0
          return here.update(key, async (user) => {
            if (calls++ === 0) await (at % 2 === 0 ? there.delete(key) : there.set(key, 'guest'))
            return `${user} visited`
          })
        })
        await Promise.all(visits)
        const values = await listOf(here.values({ level: 'all' }))
        expect(values.filter((value) => value.startsWith('admin'))).toEqual([])
        expect(values.filter((value) => value.startsWith('guest'))).toHaveLength(10)
      }),
  )

  test('the version of an update: names its author and its own time', () =>
    inFleet(async (fleet) => {
      const map = fleet.node('a').map<number>('carts')
      await map.set('k', 1)
      await sleep(60_000)
      await map.update('k', (n = 0) => n + 1)
      const [version] = (await map.details('k')).versions
      expect(version).toMatchObject({ value: 2, coordinator: 'a', session: undefined })
      expect(Date.now() - Number(version?.writtenAt)).toBeLessThan(100)
    }))
})

describe('levels and expiry', () => {
  test('level one, of a call or of a map: works on the small side of a partition', () =>
    inFleet(async (fleet) => {
      const b = fleet.node('b')
      const [carts, weak] = [b.map<string>('carts'), b.map<string>('carts', { level: 'one' })]
      const likes = b.map('likes', { type: 'counter', level: 'one' })
      await Promise.all([carts.set('k', 'milk', { level: 'all' }), weak.get('k'), likes.get('k')])
      await isolate(fleet, 'b')
      expect(await carts.update('k', (cart) => `${cart}, tea`, { level: 'one' })).toBe('milk, tea')
      await b.keyspace<string>('carts').update('k', (cart) => `${cart}, jam`, { level: 'one' })
      await weak.update('k', (cart) => `${cart}, rye`)
      await likes.add('k', 2)
      expect([await listOf(weak.values()), await likes.get('k'), await weak.clear()]).toEqual([
        ['milk, tea, jam, rye'],
        2,
        1,
      ])
      expect((await errorOf(weak.get('k', { level: 'quorum' }))).code).toBe('QUORATE_UNAVAILABLE')
    }))

  test.for(MODES)("ttlMs 'keep' in %s: keeps the time that is left, also none", ([name, options]) =>
    inFleet(async (fleet) => {
      const map = fleet.store('client').map<number>(name, { ...options, ttlMs: 100_000 })
      const keep = { ttlMs: 'keep' } as const
      await map.setMany({ set: 0, update: 0, many: 0 }, { ttlMs: 10_000 })
      await map.set('lasting', 0, { ttlMs: Infinity })
      await sleep(6_000)
      await map.set('set', 1, keep)
      await map.update('update', (n = 0) => n + 1, keep)
      await map.setMany({ many: 1, lasting: 1, new: 1 }, keep)
      expect(await listOf(map.values())).toEqual([1, 1, 1, 1, 1])
      await sleep(6_000)
      expect(await listOf(map.keys())).toEqual(['lasting', 'new'])
      await sleep(100_000)
      expect(await listOf(map.keys())).toEqual(['lasting'])
    }),
  )

  test("ttlMs 'keep' with a context or a revision: keeps it as well", () =>
    inFleet(async (fleet) => {
      const ap = fleet.store('client').keyspace<number>('ap')
      const cp = fleet.store('client').keyspace<number>('cp', { mode: 'cp' })
      const [{ context }, { revision }] = await Promise.all([
        ap.put('k', 0, { ttlMs: 9_000 }),
        cp.put('k', 0, { ttlMs: 9_000 }),
      ])
      const ends = async (): Promise<unknown[]> => [
        (await ap.get('k')).versions[0]?.expiresAt,
        (await cp.get('k')).expiresAt,
      ]
      const before = await ends()
      await sleep(1_000)
      await Promise.all([
        ap.put('k', 1, { context, ttlMs: 'keep' }),
        cp.put('k', 1, { ifRevision: revision, ttlMs: 'keep' }),
      ])
      expect([before.includes(undefined), await ends()]).toEqual([false, before])
    }))

  test('a transaction with ttlMs: gives it to new and to existing keys, also with a function that waits', () =>
    inFleet(async (fleet) => {
      const holds = fleet.store('client').map<string>('holds', MAPS.led)
      await holds.setMany({ a: 'old', c: 'old', stays: 'old' })
      await holds.transact(['a', 'b'], () => ['x', 'x'], { ttlMs: 5_000 })
      await holds.transact(['c', 'd'], async () => ['x', 'x'], { ttlMs: 5_000 })
      await holds.transact(['a', 'stays'], () => ['y', 'y'])
      expect(await listOf(holds.keys())).toHaveLength(5)
      await sleep(6_000)
      expect(await listOf(holds.keys())).toEqual(['stays'])
    }))

  test('clear with a fence: is refused for a stale token', () =>
    inFleet(async (fleet) => {
      const map = fleet.store('client').map('fenced', { mode: 'cp', requireFence: true })
      await map.set('k', 1, { fence: 7 })
      expect((await errorOf(map.clear({ fence: 6 }))).code).toBe('QUORATE_FENCED')
      expect(await map.clear({ fence: 7 })).toBe(1)
    }))
})

test('a rolling restart with drain: fails no call, and counts each once', () =>
  inFleet(async (fleet) => {
    const carts = fleet.store('client').keyspace<number>('carts')
    const likes = fleet.store('client').map('likes', { type: 'counter' })
    const load = { isOver: false, rounds: 0 }
    const writers = Array.from({ length: 6 }, async (_, writer) => {
      for (; !load.isOver; load.rounds++) {
        await Promise.all([carts.update(`k${writer}`, (n = 0) => n + 1), likes.add(`k${writer}`)])
        await sleep(Math.random() * 4)
      }
    })
    const drains = (async () => {
      for (const id of REPLICAS) {
        await sleep(30)
        await fleet.node(id).drain()
        await sleep(30)
        await fleet.open(id)
        await fleet.whole()
      }
    })().finally(() => (load.isOver = true))
    await Promise.all([drains, ...writers])
    expect((await listOf(likes.entries())).reduce((sum, [, count]) => sum + count, 0)).toBe(load.rounds)
  }))

describe('locks', () => {
  test('holders that ask again at once: take turns', () =>
    inFleet(async (fleet) => {
      fleet.world.network.setLatency({ minMs: 0.2, maxMs: 3 })
      const turns: string[] = []
      const take = async (name: (typeof MACHINES)[number]): Promise<void> => {
        while (turns.length < 60) await fleet.store(name).withLock('queue', () => sleep(50, turns.push(name)))
      }
      await Promise.all(MACHINES.map(take))
      for (const name of MACHINES) expect(turns.filter((one) => one === name).length).toBeGreaterThanOrEqual(14)
    }))

  test('waiters: are served in the order in which they came, past one that has given up', () =>
    inFleet(async (fleet) => {
      const served: number[] = []
      const holder = fleet.node('a').withLock('queue', () => sleep(1_000))
      const waiters = [1, 2, 3, 4, 5, 6].map(async (place) => {
        await sleep(50 * place)
        const options = { timeoutMs: place === 2 ? 100 : 5_000 }
        return fleet.store(MACHINES[place % 4] ?? 'a').withLock('queue', () => sleep(20, served.push(place)), options)
      })
      await Promise.allSettled([holder, ...waiters])
      expect(served).toEqual([1, 3, 4, 5, 6])
    }))
})

describe('watchers', () => {
  test.for(MODES)('in %s: are told of expiry, live and after a cursor', ([name, options]) =>
    inFleet(async (fleet) => {
      const map = fleet.store('client').map(name, options)
      await map.set('brief', 1, { ttlMs: 8_000 })
      let since = ''
      for await (const { kind, cursor } of map.changes()) {
        since = cursor
        if (kind === 'synced') break
      }
      const signal = AbortSignal.timeout(12_000)
      const [live, early] = [listOf(map.watch({ signal })), listOf(map.changes({ since, signal }))]
      await sleep(9_000)
      const late = listOf(map.changes({ since, signal }))
      expect((await live).map(({ kind }) => kind)).toEqual(['set', 'delete'])
      for (const told of await Promise.all([early, late])) {
        const kinds = told.map(({ kind }) => kind)
        expect(Math.max(kinds.lastIndexOf('gap'), kinds.lastIndexOf('delete'))).toBeGreaterThan(
          kinds.lastIndexOf('set'),
        )
      }
    }),
  )

  test('that wait for a change: end with return, and with their stream', () =>
    inFleet(async (fleet) => {
      const store = fleet.store('client')
      const likes = store.map('likes', { type: 'counter' })
      for (const watcher of [store.map('flags').watch(), store.keyspace('flags').watch(), likes.watch()]) {
        const waiting = watcher.next()
        await sleep(100)
        expect(await Promise.race([watcher.return(undefined), sleep(10, 'waits')])).toMatchObject({ done: true })
        expect((await waiting).done).toBe(true)
      }
      const stream = Readable.from(store.map('flags').changes()).resume()
      await sleep(100)
      stream.destroy()
      await sleep(10)
      expect(stream.closed).toBe(true)
    }))

  test('a key whose resolve throws: is told with the error, and the others follow', () =>
    inFleet(async (fleet) => {
      const store = fleet.store('client')
      for (const value of ['older', 'newer']) await store.keyspace('carts').put('a', value)
      await store.map('carts').set('b', 'fine')
      const resolveError = new Error('cannot merge')
      const resolve = (): never => {
        throw resolveError
      }
      expect(await listOf(store.map('carts', { resolve }).watch({ signal: AbortSignal.timeout(500) }))).toEqual([
        { kind: 'set', key: 'a', value: 'newer', resolveError },
        { kind: 'set', key: 'b', value: 'fine' },
      ])
    }))

  test('a callback: is refused at once', () =>
    inFleet(async (fleet) => {
      const flags = fleet.store('client').map('flags')
      const untyped: { watch: (options: { key: string }, callback: () => void) => unknown } = flags
      expect(() => untyped.watch({ key: 'dark' }, () => {})).toThrow('takes no callback')
    }))
})

describe('counters', () => {
  test('a deleted one: has its whole range again', () =>
    inFleet(async (fleet) => {
      const bytes = fleet.node('a').map('bytes', { type: 'counter' })
      for (let round = 0; round < 3; round++) {
        await bytes.add('k', Number.MAX_SAFE_INTEGER)
        expect(await bytes.get('k')).toBe(Number.MAX_SAFE_INTEGER)
        await bytes.delete('k')
      }
    }))

  test('one that has merged beyond the exact numbers: is an error until it is brought back', () =>
    inFleet(async (fleet) => {
      const left = fleet.node('a').map('bytes', { type: 'counter' })
      const right = fleet.node('b').map('bytes', { type: 'counter' })
      await Promise.all([left.get('k'), right.get('k')])
      await isolate(fleet, 'b')
      for (const key of ['k', 'other'])
        await Promise.all([left.add(key, Number.MAX_SAFE_INTEGER), right.add(key, 10, { level: 'one' })])
      fleet.world.network.heal()
      await fleet.whole()
      expect((await errorOf(left.get('k', { level: 'all' }))).message).toContain('9007199254741001')
      await left.add('k', -4)
      await left.add('k', -7)
      expect(await left.get('k', { level: 'all' })).toBe(Number.MAX_SAFE_INTEGER - 1)
      expect(await left.clear()).toBe(2)
    }))
})

describe('jobs', () => {
  const DAY_MS = 86_400_000
  const dailyAt = (atMs: number) => ({
    nextRun: (after: Date) => new Date(atMs + DAY_MS * (Math.floor((after.getTime() - atMs) / DAY_MS) + 1)),
  })

  test('a changed schedule: has no past. An unchanged one: makes up what was missed', () =>
    inFleet(async (fleet) => {
      const runs: number[] = []
      const during = async (ms: number, atMs: number): Promise<void> => {
        const job = once(fleet.store('client'), 'letter', { at: dailyAt(atMs) }, ({ due }) => runs.push(due.getTime()))
        await sleep(ms)
        await job.close()
      }
      const first = Date.now() + 3_000
      await during(1_000, first)
      await sleep(3_000)
      await during(3_000, first)
      await during(3_000, first + 2_000)
      expect(runs).toEqual([first])
    }))

  test('a job that closes itself: leaves the lock to the others', () =>
    inFleet(async (fleet) => {
      const runs: string[] = []
      const mine = once(fleet.store('client'), 'sweep', { every: 500 }, async () => {
        await mine.close()
        runs.push('mine')
      })
      await sleep(2_000)
      once(fleet.node('a'), 'sweep', { every: 500 }, () => runs.push('other'))
      await sleep(1_000)
      expect([...new Set(runs)]).toEqual(['mine', 'other'])
    }))

  test('after their keyspaces were dropped: go on', () =>
    inFleet(async (fleet) => {
      const store = fleet.store('client')
      const [runs, errors] = [[] as unknown[], [] as unknown[]]
      once(store, 'report', { every: 500, onError: (error) => errors.push(error) }, (run) => runs.push(run))
      const cron = quorateCoordinator(store)
      await cron.shouldRun('first')
      await sleep(1_500)
      for (const { name } of await store.listKeyspaces()) await fleet.node('a').dropKeyspace(name)
      await sleep(100)
      const before = runs.length
      await sleep(3_000)
      expect([runs.length > before, errors]).toEqual([true, []])
      expect([await cron.shouldRun('second'), await cron.shouldRun('second')]).toEqual([true, false])
    }))
})

describe('adapters', () => {
  test('bulk calls: take more keys than inFlightMax, and a ttl of 0 is none', () =>
    inFleet(async () => {
      const client = await connect({ replicas: URLS, inFlightMax: 32 })
      const keys = Array.from({ length: 100 }, (_, at) => `page-${at}`)
      const keyv = new Keyv({ store: new KeyvQuorate(client.map('keyv')), throwOnErrors: true })
      await keyv.setMany(keys.map((key) => ({ key, value: 1 })))
      expect(await keyv.getMany(keys)).toEqual(keys.map(() => 1))
      await keyv.deleteMany(keys)
      expect(await listOf(client.map('keyv').keys())).toEqual([])
      const storage = createStorage({ driver: quorateDriver(client.map('files')) })
      await storage.setItems(
        keys.map((key) => ({ key, value: 'html' })),
        { ttl: 0 },
      )
      await storage.setItem('one', 'html', { ttl: 0 })
      expect(await storage.getKeys()).toHaveLength(101)
      await storage.clear()
      expect(await storage.getKeys()).toEqual([])
    }))

  test('a clear that fails: rejects, and nothing else does', () =>
    inFleet(async (fleet) => {
      const map = fleet.store('client').map('cache', { r: 1, w: 3 })
      await map.setMany(Array.from({ length: 600 }, (_, at) => [`page-${at}`, 1] as const))
      await isolate(fleet, 'c')
      expect((await errorOf(new KeyvQuorate(map).clear())).code).toBe('QUORATE_UNAVAILABLE')
      await sleep(100)
    }))

  test('two namespaces of Keyv: stay apart on two adapters, and are not cleared on one', () =>
    inFleet(async (fleet) => {
      const map = fleet.store('client').map('cache')
      const shared = new KeyvQuorate(map)
      const [pages, accounts] = ['pages', 'accounts'].map(
        (namespace) => new Keyv({ store: shared, namespace, throwOnErrors: true }),
      )
      await Promise.all([pages?.set('home', 1), accounts?.set('alice', 1)])
      expect((await errorOf(shared.clear())).message).toContain('pages and accounts share one KeyvQuorate')
      await new Keyv({ store: new KeyvQuorate(map), namespace: 'pages' }).clear()
      expect(await listOf(map.keys())).toEqual(['accounts:alice'])
    }))
})

describe('guards', () => {
  test('data that is opened with other peers: stays readable while they do not come', () =>
    runVirtual({ seed: 1 }, async () => {
      const open = (peers: Record<string, string> = {}): Promise<Node> => openNode({ id: 'a', dataDir: 'data', peers })
      await (await open({ typo: URLS.b })).close()
      const alone = await open()
      await alone.map('users').set('k', 1)
      await alone.close()
      const growing = await open({ b: URLS.b, c: URLS.c })
      expect(growing.members().map(({ id, joins }) => [id, joins])).toEqual([
        ['a', undefined],
        ['b', 'copying'],
        ['c', 'copying'],
      ])
      expect(await growing.map('users').get('k')).toBe(1)
      await growing.close()
      expect(await (await open()).map('users').get('k')).toBe(1)
    }))

  test('a member with the only copy of keys: is not removed while it is away', () =>
    inFleet(async (fleet) => {
      const store = fleet.store('client')
      const url = 'ws://127.0.0.1:7004'
      const open = (): Promise<Node> =>
        openNode({ id: 'd', joins: true, advertise: url, listen: { port: 7004 }, peers: URLS, dataDir: 'd' })
      await store.addMember('d', { url })
      const added = await open()
      while (store.members().some(({ joins }) => joins !== undefined)) await sleep(500)
      const single = store.map<number>('single', { n: 1 })
      await single.setMany(Array.from({ length: 20 }, (_, at) => [`k${at}`, at] as const))
      await added.close()
      await sleep(3_000)
      expect((await errorOf(store.removeMember('d'))).message).toContain(
        'acknowledged writes of keyspace single may be on none of the members that are left',
      )
      await open()
      await fleet.whole()
      expect(await listOf(single.keys())).toHaveLength(20)
    }))

  async function founders(world: VirtualWorld, spreadMs: number): Promise<string[]> {
    world.network.setLatency({ minMs: 0.2, maxMs: 9 })
    const discover = Array.from({ length: 9 }, (_, at) => `ws://127.0.0.1:${7100 + at}`)
    const opened: Node[] = []
    for (const at of discover.keys()) {
      const options = { cluster: 'shop', discover, size: 3, wait: true, listen: { port: 7100 + at } }
      void sleep(Math.random() * spreadMs).then(async () => opened.push(await openNode(options)))
    }
    await sleep(4_000)
    const isSpare = (node: Node): boolean => node.members().some(({ id, spare }) => id === node.id && spare === true)
    return opened.filter((node) => !isSpare(node)).map(({ id }) => id)
  }

  test.for([0, 150, 400])(
    'nine processes that start within %i ms and see each other: found one cluster',
    async (spreadMs) => {
      for (let seed = 1; seed <= effort({ quick: 3, long: 30 }); seed++) {
        expect(await runVirtual({ seed }, (world) => founders(world, spreadMs)), `seed ${seed}`).toHaveLength(3)
      }
    },
  )
})

describe('a set', () => {
  const tagsIn = (fleet: Fleet, by: MachineName): SetKeyspace<string> =>
    fleet.store(by).map<string>('tags', { type: 'set' })

  test('that has merged beyond valueBytesMax: takes removals and a delete, and no addition', () =>
    inFleet(async (fleet) => {
      const [a, b, client] = [tagsIn(fleet, 'a'), tagsIn(fleet, 'b'), tagsIn(fleet, 'client')]
      await Promise.all([a.get('open'), b.get('open')])
      await isolate(fleet, 'b')
      const large = (side: string): string[] => ['1', '2', '3'].map((at) => `${side}${at}`.padEnd(300_000, '.'))
      await Promise.all([a.addMany('post', large('a')), b.addMany('post', large('b'), { level: 'one' })])
      fleet.world.network.heal()
      await fleet.whole()
      expect((await client.get('post', { level: 'all', repair: 'blocking' })).size).toBe(6)
      await client.remove('post', large('b')[1] as string)
      await client.remove('post', 'absent')
      expect((await errorOf(client.add('post', 'more'))).code).toBe('QUORATE_LIMIT')
      const left = [...(await b.get('post', { level: 'all' }))].map((tag) => tag.slice(0, 2))
      expect(left.toSorted()).toEqual(['a1', 'a2', 'a3', 'b1', 'b3'])
      await client.delete('post')
      expect((await a.get('post')).size).toBe(0)
    }))

  test('addMany: adds each value once, and each can be removed by itself', () =>
    inFleet(async (fleet) => {
      const tags = tagsIn(fleet, 'client')
      await tags.add('post', 'old')
      const operation = await tags.operation('post')
      await tags.addMany('post', ['new', 'old', 'db', 'new'], { operation })
      await tagsIn(fleet, 'a').remove('post', 'db')
      await tags.addMany('post', ['new', 'old', 'db', 'new'], { operation })
      await tags.add('post', 'last')
      expect(await tags.get('post')).toEqual(new Set(['old', 'new', 'last']))
    }))

  test.for([
    ['no values', [], 'QUORATE_INVALID_OPTION'],
    ['a text', 'abc', 'QUORATE_INVALID_OPTION'],
    ['too much', Array.from({ length: 11 }, (_, at) => `${at}`.repeat(100_000)), 'QUORATE_LIMIT'],
  ] as const)('addMany of %s: is refused', ([, values, code]) =>
    inFleet(async (fleet) => {
      expect(await errorOf(tagsIn(fleet, 'client').addMany('post', values))).toMatchObject({ code, outcome: 'none' })
    }),
  )
})

test('a client with discover: finds the replicas again after all have moved', () =>
  runVirtual({ seed: 1 }, async () => {
    const folder = mkdtempSync(path.join(tmpdir(), 'quorate-moved-'))
    let discovered: string[] = []
    const where = { cluster: 'shop', size: 3, discover: () => discovered }
    const startAt = (first: number): Promise<Node[]> => {
      discovered = [0, 1, 2].map((at) => `ws://127.0.0.1:${first + at}`)
      return Promise.all(
        [0, 1, 2].map((at) =>
          openNode({ ...where, listen: { port: first + at }, dataDir: path.join(folder, `${at}`) }),
        ),
      )
    }
    const nodes = await startAt(7_100)
    const carts = (await connect(where)).map('carts')
    await carts.set('alice', 'milk')
    await Promise.all(nodes.map((node) => node.close()))
    await sleep(10_000)
    await startAt(7_200)
    await sleep(10_000)
    expect(await carts.get('alice')).toBe('milk')
  }))

test('a replica that joins before it was added: is told that the members do not know it', () =>
  inFleet(async () => {
    const { message } = await errorOf(
      openNode({ id: 'd', joins: true, peers: URLS, advertise: 'ws://127.0.0.1:7004', listen: { port: 7_004 } }),
    )
    expect(message).toMatch(/they do not know it/)
  }))
