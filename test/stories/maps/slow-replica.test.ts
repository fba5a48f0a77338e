/** One of three replicas stalls, goes silent, restarts or has a slow disk. The writes of an AP map go on, and lose nothing in silence. */
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { connect, type MapOptions, type QuorateError, type ReplicatedMap } from '../../../src/index.ts'
import { inRack, KEYS, urlOf, type Rack } from '../../support/rack.ts'

type Carts = ReplicatedMap<string[]>
type End = QuorateError | undefined

const union = (siblings: string[][]): string[] => [...new Set(siblings.flat())]
const endOf = (call: Promise<unknown>): Promise<End> =>
  call.then(
    () => undefined,
    (error: QuorateError) => error,
  )

function onCarts<Out>(rack: Rack, name: string, call: (carts: Carts) => Out, options: MapOptions<string[]> = {}): Out {
  return rack.machine(name).run(() => call(rack.node(name).map<string[]>('carts', options)))
}

function add(rack: Rack, name: string, item: string, options: MapOptions<string[]> = {}): Promise<End[]> {
  const update = (key: string): Promise<unknown> =>
    onCarts(rack, name, (carts) => carts.update(key, (cart = []) => [...cart, item]), options)
  return Promise.all(KEYS.map((key) => endOf(update(key))))
}

/** The acknowledged items that are missing. */
async function missing(rack: Rack, added: Record<string, readonly End[]>): Promise<string[]> {
  await sleep(5_000)
  const carts = await onCarts(rack, 'b', (map) => map.getMany(KEYS))
  return Object.entries(added).flatMap(([item, ends]) =>
    KEYS.filter((key, at) => ends[at] === undefined && carts.get(key)?.includes(item) !== true).map(
      (key) => `${item} in ${key}`,
    ),
  )
}

function inThree(story: (rack: Rack) => Promise<void>): Promise<void> {
  return inRack({}, async (rack) => {
    await rack.named('abc')
    await sleep(3_000)
    for (const name of 'abc') await add(rack, name, 'milk')
    await sleep(500)
    await story(rack)
  })
}

async function stall(rack: Rack, name: string, forMs: number): Promise<void> {
  rack.machine(name).pause()
  await sleep(forMs)
  rack.machine(name).resume()
}

function stallDisk(rack: Rack, name: string, forMs: number): Promise<void> {
  const endsAtMs = performance.now() + forMs
  rack.machine(name).disk.nextFlushMs = () => Math.max(1, endsAtMs - performance.now())
  return sleep(forMs)
}

/** Starts one update of a new key after each pause, and returns the longest time that one took. */
async function slowestOf(rack: Rack, { count, everyMs, level }: { count: number; everyMs: number; level?: string }) {
  const timed = async (key: string, beganAtMs = performance.now()): Promise<number> => {
    const end = await endOf(onCarts(rack, 'b', (carts) => carts.update(key, () => [], { level })))
    return end === undefined ? performance.now() - beganAtMs : Infinity
  }
  const times: Promise<number>[] = []
  for (; times.length < count; await sleep(everyMs)) times.push(timed(`new-${times.length}`))
  return Math.max(...(await Promise.all(times)))
}

const lostOf = (rack: Rack): number =>
  ['a', 'b', 'c'].reduce((sum, name) => sum + (rack.node(name).health().lostUpdates?.['carts'] ?? 0), 0)

test('a member goes silent, and then the caller stalls for eight seconds: it waits no longer for the member than without a stall', () =>
  inThree(async (rack) => {
    rack.cutOff('c')
    await sleep(600)
    await stall(rack, 'a', 8_000)
    await sleep(2_000)
    const beganAtMs = performance.now()
    const end = await endOf(onCarts(rack, 'a', (carts) => carts.set('k', [], { level: 'all' })))
    expect([end?.code, performance.now() - beganAtMs < 100]).toEqual(['QUORATE_UNAVAILABLE', true])
  }))

describe('a process stalls for three seconds', () => {
  test('updates that begin meanwhile: all succeed, and count', () =>
    inThree(async (rack) => {
      void stall(rack, 'a', 3_000)
      const [tea, jam] = await Promise.all([
        sleep(300).then(() => add(rack, 'b', 'tea')),
        sleep(2_500).then(() => add(rack, 'c', 'jam')),
      ])
      expect([...tea, ...jam].filter(Boolean)).toEqual([])
      expect(await missing(rack, { tea, jam })).toEqual([])
      expect(lostOf(rack)).toBe(0)
    }))

  test('updates that have read before, and write during the stall: all succeed, and count', () =>
    inThree(async (rack) => {
      const slowly = async (cart: string[] = []): Promise<string[]> => {
        if (!cart.includes('jam')) await sleep(100)
        return [...cart, 'tea']
      }
      const tea = Promise.all(KEYS.map((key) => endOf(onCarts(rack, 'b', (carts) => carts.update(key, slowly)))))
      await sleep(50)
      void stall(rack, 'a', 3_000)
      const jam = await sleep(2_500).then(() => add(rack, 'c', 'jam'))
      expect([...(await tea), ...jam].filter(Boolean)).toEqual([])
      expect(await missing(rack, { tea: await tea, jam })).toEqual([])
    }))

  test.for(['a', 'b'])(
    'updates of %s that it has accepted: count once, although others have overtaken them',
    (caller) =>
      inThree(async (rack) => {
        rack.machine('a').disk.flushMs = 100
        if (caller === 'a') await sleep(11_000)
        const adding = add(rack, caller, 'tea')
        await sleep(50)
        void stall(rack, 'a', 3_000)
        const jam = await sleep(2_500).then(() => add(rack, 'c', 'jam'))
        const tea = await adding
        expect(await missing(rack, { tea, jam })).toEqual([])
        expect(jam.filter(Boolean)).toEqual([])
        expect(tea.filter(Boolean)).toEqual([])
        const carts = await onCarts(rack, 'c', (map) => map.getMany(KEYS))
        expect([...carts.values()].filter((cart) => cart.filter((item) => item === 'tea').length !== 1)).toEqual([])
      }),
  )

  test.for([
    ['no other update follows', {}, false],
    ['the map has resolve', { resolve: union }, true],
  ] as const)('updates that it has accepted: succeed if %s', ([, options, isFollowed]) =>
    inThree(async (rack) => {
      rack.machine('a').disk.flushMs = 100
      const tea = add(rack, 'b', 'tea', options)
      await sleep(50)
      void stall(rack, 'a', 3_000)
      if (isFollowed) await sleep(2_500).then(() => add(rack, 'c', 'jam', options))
      expect((await tea).filter(Boolean)).toEqual([])
      const carts = await onCarts(rack, 'c', (map) => map.getMany(KEYS), options)
      expect([...carts.values()].filter((cart) => !cart.includes('tea'))).toEqual([])
    }),
  )

  test('an update with a short timeout: does not wait for it', () =>
    inThree(async (rack) => {
      void stall(rack, 'a', 3_000)
      const hurried = (key: string): Promise<End> =>
        endOf(onCarts(rack, 'b', (carts) => carts.update(key, () => [], { timeoutMs: 400 })))
      expect((await Promise.all(KEYS.map(hurried))).filter(Boolean)).toEqual([])
    }))
})

test('a disk stalls for four seconds: every acknowledged update counts', () =>
  inThree(async (rack) => {
    void stallDisk(rack, 'a', 4_000)
    const [tea, jam] = await Promise.all([
      sleep(300).then(() => add(rack, 'b', 'tea')),
      sleep(3_500).then(() => add(rack, 'c', 'jam')),
    ])
    expect(await missing(rack, { tea, jam })).toEqual([])
  }))

test.for([
  [1_300, 30],
  [1_600, 2],
  [1_400, 200],
] as const)('an event loop is blocked for %i ms with gaps of %i ms: no update fails', ([blockMs, gapMs]) =>
  inThree(async (rack) => {
    const blocks = async (): Promise<void> => {
      for (let count = 0; count < 10; count++) await stall(rack, 'a', blockMs).then(() => sleep(gapMs))
    }
    const [slowestMs] = await Promise.all([slowestOf(rack, { count: 100, everyMs: 100 }), blocks()])
    expect(slowestMs).toBeLessThan(2 * blockMs + 500)
  }),
)

test('a member goes silent: no update waits for it', () =>
  inThree(async (rack) => {
    rack.cutOff('a')
    await sleep(20)
    expect(await slowestOf(rack, { count: 100, everyMs: 30 })).toBeLessThan(200)
  }))

test('two members are killed: updates at one go on at once, also when they return', () =>
  inThree(async (rack) => {
    rack.crash('ac')
    await sleep(20)
    const back = sleep(4_000).then(() => rack.named('ac', 'abc'))
    expect(await slowestOf(rack, { count: 60, everyMs: 60, level: 'one' })).toBeLessThan(200)
    await back
  }))

test('a pod restarts at another address: no update waits for it', () =>
  inRack({}, async (rack) => {
    await rack.fleet('abc')
    await add(rack, 'b', 'milk')
    await rack.stop('a')
    await sleep(500)
    const [slowestMs] = await Promise.all([slowestOf(rack, { count: 200, everyMs: 20 }), rack.fleet('a')])
    expect(slowestMs).toBeLessThan(300)
  }))

test('an update at one, whose own replica has restarted and waits for distant ones: does not spin', () =>
  inRack({}, async (rack) => {
    rack.spread(200)
    await rack.named('abc')
    await sleep(3_000)
    await add(rack, 'b', 'milk')
    await rack.stop('a')
    await rack.named('a', 'abc')
    let mostRuns = 0
    const update = async (key: string): Promise<void> => {
      let runs = 0
      const change = (cart: string[] = []): string[] => (runs++, cart)
      await endOf(onCarts(rack, 'a', (carts) => carts.update(key, change), { level: 'one' }))
      mostRuns = Math.max(mostRuns, runs)
    }
    for (let round = 0; round < 20; round++) await Promise.all([...KEYS.slice(0, 6).map(update), sleep(100)])
    expect(mostRuns).toBe(1)
  }))

describe("a process's own disk takes 300 ms for a flush", () => {
  const timeOf = async (call: Promise<unknown>, beganAtMs = performance.now()): Promise<number> => {
    await call
    return performance.now() - beganAtMs
  }

  test.for([
    ['quorum', 0, 50],
    ['one', 300, 700],
    ['all', 300, 700],
  ] as const)('a set at %s: takes %i to %i ms', ([level, leastMs, mostMs]) =>
    inThree(async (rack) => {
      // The first write of a replica reserves its dots on disk.
      await onCarts(rack, 'a', (carts) => carts.set('first', []))
      await sleep(100)
      rack.machine('a').disk.flushMs = 300
      const ms = await timeOf(onCarts(rack, 'a', (carts) => carts.set('new', [], { level })))
      expect(ms).toBeGreaterThanOrEqual(leastMs)
      expect(ms).toBeLessThan(mostMs)
    }),
  )

  test('it crashes before the flush: strict reads find the set, and a later set replaces it', () =>
    inThree(async (rack) => {
      rack.machine('a').disk.flushMs = 300
      await onCarts(rack, 'a', (carts) => carts.set('new', ['tea']))
      rack.crash('a')
      rack.machine('a').disk.flushMs = 1
      await rack.named('a', 'abc')
      expect(await onCarts(rack, 'a', (carts) => carts.get('new'))).toEqual(['tea'])
      await onCarts(rack, 'a', (carts) => carts.set('new', ['jam']))
      expect((await onCarts(rack, 'b', (carts) => carts.details('new', { level: 'all' }))).siblings).toEqual([['jam']])
    }))
})

test.for([
  ['without resolve', {}],
  ['with resolve', { resolve: union }],
] as const)(
  'a replica crashes while it flushes the sets of a client %s: all succeed, and deleted carts stay deleted',
  (row) =>
    inThree(async (rack) => {
      const [, options] = row
      const client = await rack.machine('f').run(() => connect({ replicas: { a: urlOf('a') } }))
      const onAll = <Out>(keys: readonly string[], call: (carts: Carts, key: string) => Promise<Out>): Promise<Out[]> =>
        rack.machine('f').run(() => Promise.all(keys.map((key) => call(client.map<string[]>('carts', options), key))))
      await onAll(KEYS, (carts, key) => carts.get(key))
      for (let round = 0; round < 3; round++) {
        rack.machine('c').disk.flushMs = 20
        const keys = KEYS.map((key) => `${key}-${round}`)
        setTimeout(() => rack.crash('c'), 15)
        const ends = await onAll(keys, (carts, key) => endOf(carts.set(key, ['milk'])))
        expect(ends.find(Boolean)).toBeUndefined()
        const acknowledged = keys.filter((_, at) => ends[at] === undefined)
        await onAll(acknowledged, (carts, key) => carts.delete(key))
        rack.machine('c').disk.flushMs = 1
        await rack.named('c', 'abc')
        await sleep(12_000)
        expect((await onAll(acknowledged, (carts, key) => carts.get(key))).filter(Boolean)).toEqual([])
      }
    }),
)

describe('the report of lost updates', () => {
  const linesOf = (rack: Rack): string[] => rack.log.filter((line) => line.includes('has lost an update'))
  const inPartition = async (rack: Rack, write: (carts: Carts, key: string, name: string) => Promise<unknown>) => {
    rack.cutOff('a')
    await sleep(3_000)
    for (const name of 'ab') {
      for (const key of KEYS) await onCarts(rack, name, (carts) => write(carts, key, name), { level: 'one' })
      await sleep(2_000)
    }
    rack.heal()
    await sleep(5_000)
  }
  const updating = (carts: Carts, key: string, name: string): Promise<unknown> => carts.update(key, () => [name])

  test.for<[string, (carts: Carts) => Promise<unknown>]>([
    ['get', (carts) => Promise.all(KEYS.map((key) => carts.get(key)))],
    ['getMany', (carts) => carts.getMany(KEYS)],
    ['details', (carts) => Promise.all(KEYS.map((key) => carts.details(key)))],
    ['update', (carts) => Promise.all(KEYS.map((key) => carts.update(key, () => [])))],
    ['clear', (carts) => carts.clear()],
  ])(
    'updates on both sides of a partition, then %s twice: each loss counts once, and one line names the ways out',
    (row) =>
      inThree(async (rack) => {
        await inPartition(rack, updating)
        await onCarts(rack, 'c', row[1])
        await onCarts(rack, 'c', row[1])
        expect(rack.node('c').health().lostUpdates).toEqual({ carts: KEYS.length })
        expect(linesOf(rack)).toEqual([expect.stringMatching(/map carts .* strict level.* resolve.* set or a counter/)])
      }),
  )

  test('a set behind a cut, and later updates: the updates count as lost', () =>
    inThree(async (rack) => {
      await inPartition(rack, (carts, key, name) => (name === 'a' ? carts.set(key, []) : updating(carts, key, name)))
      await onCarts(rack, 'c', (carts) => carts.getMany(KEYS))
      expect(lostOf(rack)).toBe(KEYS.length)
    }))

  test('concurrent sets, and updates in a map with resolve: nothing is reported', () =>
    inThree(async (rack) => {
      await inPartition(rack, updating)
      await onCarts(rack, 'c', (carts) => carts.getMany(KEYS), { resolve: union })
      await inPartition(rack, (carts, key, name) => carts.set(key, [name]))
      const { siblings } = await onCarts(rack, 'c', (carts) => carts.details(KEYS[0] as string))
      expect([siblings.length, lostOf(rack), linesOf(rack)]).toEqual([2, 0, []])
    }))

  test('updates, sets and deletes that contend for one key of a healthy cluster: nothing is reported', () =>
    inThree(async (rack) => {
      const contend = async (carts: Carts): Promise<void> => {
        for (let count = 0; count < 200; count++) {
          if (count % 7 === 0) await (count % 2 === 0 ? carts.set('busy', []) : carts.delete('busy'))
          else await carts.update('busy', (cart = []) => [...cart, 'tea'])
        }
      }
      await Promise.all(['a', 'b', 'c'].map((name) => onCarts(rack, name, contend)))
      expect(rack.node('a').health().siblings['carts']).toBeGreaterThan(0)
      expect(lostOf(rack)).toBe(0)
    }))
})

describe('the warning about clocks', () => {
  const warningsOf = (rack: Rack, name: string): string[] =>
    rack
      .node(name)
      .health()
      .warnings.filter((warning) => warning.includes('clock'))

  test('a member is two hours ahead: every process warns once, until the clock is corrected', () =>
    inThree(async (rack) => {
      rack.machine('a').clock.setOffset(7_200_000)
      await sleep(20_000)
      expect(warningsOf(rack, 'b')).toEqual([expect.stringContaining('a is 2 hours ahead')])
      expect(warningsOf(rack, 'a')).toEqual([expect.stringMatching(/[bc] is 2 hours behind, [bc] is 2 hours behind/)])
      expect(rack.log.filter((line) => line.includes('b: clocks disagree'))).toHaveLength(1)
      rack.machine('a').clock.setOffset(2_000)
      await sleep(6_000)
      expect(['a', 'b', 'c'].flatMap((name) => warningsOf(rack, name))).toEqual([])
    }))

  test('an idle client is a minute behind: it warns, until its clock is corrected', () =>
    inThree(async (rack) => {
      const machine = rack.machine('f')
      const client = await machine.run(() => connect({ replicas: { a: urlOf('a') } }))
      const warningsAfter = async (offsetMs: number): Promise<readonly string[]> => {
        machine.clock.setOffset(offsetMs)
        await sleep(6_000)
        return machine.run(() => client.health().warnings)
      }
      expect(await warningsAfter(-60_000)).toEqual([expect.stringContaining('a is 60 seconds ahead')])
      expect(await warningsAfter(0)).toEqual([])
    }))

  test('long stalls and a slow link: cause none', () =>
    inThree(async (rack) => {
      rack.delay('c', 'b', 6_000)
      await stall(rack, 'a', 12_000)
      await sleep(20_000)
      expect(rack.log.filter((line) => line.includes('clocks disagree'))).toEqual([])
    }))
})
