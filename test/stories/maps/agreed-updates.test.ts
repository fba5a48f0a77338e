/** The replicas agree on each update of a default map, so none that is acknowledged is lost, and none counts twice. */
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { Random } from '../../../src/core/base/random.ts'
import type { MapOptions, QuorateError, ReplicatedMap, Store } from '../../../src/index.ts'
import { checkLinearizable, type RegisterLine } from '../../../src/tools/check/index.ts'
import { inRack, KEYS, type Rack } from '../../support/rack.ts'

type Options = Parameters<ReplicatedMap<number>['update']>[2]

function inThree(story: (rack: Rack) => Promise<void>): Promise<void> {
  return inRack({}, async (rack) => {
    await rack.named('abc')
    await sleep(3_000)
    for (const name of 'abc') await on(rack, name, (counts) => counts.set('first', 0))
    await story(rack)
  })
}

function on<T>(rack: Rack, name: string, call: (counts: ReplicatedMap<number>) => Promise<T>): Promise<T> {
  return rack.machine(name).run(() => call(rack.node(name).map<number>('counts')))
}

const plusOne = (count = 0): number => count + 1
const increment = (rack: Rack, name: string, key: string, options?: Options): Promise<number> =>
  on(rack, name, (counts) => counts.update(key, plusOne, options))

const outcomeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'ok',
    (error: QuorateError) => error.outcome,
  )

async function timeOf(call: () => Promise<unknown>): Promise<number> {
  const beganAtMs = performance.now()
  await call()
  return performance.now() - beganAtMs
}

describe('a healthy cluster', () => {
  test.for<Options>([{}, { write: 'one' }, { read: 'one' }, { level: 'one' }, { level: 'all' }])(
    'one process counts with %j, and two with the defaults: the sum is exact',
    (options) =>
      inThree(async (rack) => {
        const count = async (name: string): Promise<void> => {
          for (let left = 60; left > 0; left--) await increment(rack, name, 'k', name === 'a' ? options : {})
        }
        await Promise.all(['a', 'b', 'c'].map(count))
        expect(await on(rack, 'b', (counts) => counts.get('k', { level: 'all' }))).toBe(180)
      }),
  )

  test('an update takes two flushes, and two round trips with a copy or three without', () =>
    inRack({}, async (rack) => {
      rack.spread(100)
      await rack.named('abc')
      const client = await rack.client('d', 'abc')
      await sleep(3_000)
      const fromClient = (): Promise<number> =>
        rack.machine('d').run(() => client.map<number>('counts').update('k', plusOne))
      await increment(rack, 'a', 'k')
      await fromClient()
      await sleep(500)
      for (const name of 'abc') rack.machine(name).disk.flushMs = 20
      const ofMember = await timeOf(() => increment(rack, 'a', 'k'))
      await sleep(500)
      expect([ofMember, await timeOf(fromClient)].map((ms) => 10 * Math.round(ms / 10))).toEqual([240, 340])
    }))

  test('a function that throws: holds its key no longer than a read', () =>
    inThree(async (rack) => {
      const refuse = (): never => {
        throw new RangeError('sold out')
      }
      const tries = async (name: string): Promise<void> => {
        for (let left = 20; left > 0; left--)
          await expect(on(rack, name, (counts) => counts.update('k', refuse))).rejects.toThrow('sold out')
      }
      expect(await timeOf(() => Promise.all(['a', 'b', 'c'].map(tries)))).toBeLessThan(1_000)
    }))

  test('updates at one wait for their turns on slow disks until they time out: none that is acknowledged is lost', () =>
    inThree(async (rack) => {
      for (const name of 'abc') rack.machine(name).disk.flushMs = 30
      const count = async (name: string): Promise<string[]> => {
        const outcomes: string[] = []
        while (outcomes.length < 40)
          outcomes.push(await outcomeOf(increment(rack, name, 'k', { level: 'one', timeoutMs: 200 })))
        return outcomes
      }
      const outcomes = (await Promise.all(['a', 'b', 'c'].map(count))).flat()
      const acknowledged = outcomes.filter((outcome) => outcome === 'ok').length
      const { value, siblings } = await on(rack, 'a', (counts) => counts.details('k', { level: 'all' }))
      expect([acknowledged > 20, siblings.length]).toEqual([true, 1])
      expect(value).toBeGreaterThanOrEqual(acknowledged)
    }))

  test('a distant client on a busy key: gets its turns', () =>
    inThree(async (rack) => {
      const counts = (await rack.client('d', 'abc')).map<number>('counts')
      for (const name of 'abc') rack.delay('d', name, 75)
      rack.delay('abc', 'd', 75)
      await sleep(5_000)
      const busy = { isOver: false, count: 10 }
      const near = ['a', 'b', 'c'].map(async (name) => {
        for (; !busy.isOver; await sleep(20)) await increment(rack, name, 'k').then(() => busy.count++)
      })
      for (let left = 10; left > 0; left--) await rack.machine('d').run(() => counts.update('k', plusOne))
      busy.isOver = true
      await Promise.all(near)
      expect(await on(rack, 'a', (map) => map.get('k'))).toBe(busy.count)
    }))
})

describe('setIfAbsent and getAndDelete in a default map', () => {
  test('of all callers at once, one wins each', () =>
    inThree(async (rack) => {
      const callers = ['a', 'b', 'c', 'a', 'b', 'c']
      for (const key of KEYS.slice(0, 10)) {
        const wins = await Promise.all(callers.map((name, at) => on(rack, name, (map) => map.setIfAbsent(key, at))))
        expect(wins.filter(Boolean)).toHaveLength(1)
        const taken = await Promise.all(callers.map((name) => on(rack, name, (map) => map.getAndDelete(key))))
        expect(taken.filter((value) => value !== undefined)).toEqual([wins.indexOf(true)])
        expect(await on(rack, 'b', (map) => map.has(key))).toBe(false)
      }
    }))

  test('calls that are not awaited: take effect in their order, each with its own expiry', () =>
    inThree(async (rack) => {
      const results = await on(rack, 'a', (map) =>
        Promise.all([
          map.setIfAbsent('k', 1, { ttlMs: 1_000 }),
          map.setIfAbsent('k', 2),
          map.getAndDelete('k'),
          map.getAndDelete('k'),
          map.setIfAbsent('k', 3),
          map.update('k', plusOne),
        ]),
      )
      await sleep(2_000)
      expect([...results, await on(rack, 'b', (map) => map.get('k'))]).toEqual([true, false, 1, undefined, true, 4, 4])
    }))

  test('a caller that has lost: reads the winner, also with a bound', () =>
    inThree(async (rack) => {
      const read = (): Promise<unknown> => on(rack, 'a', (map) => map.get('k', { maxStaleMs: 60_000 }))
      expect(await read()).toBeUndefined()
      await on(rack, 'b', (map) => map.set('k', 7))
      expect([await on(rack, 'a', (map) => map.setIfAbsent('k', 1)), await read()]).toEqual([false, 7])
    }))

  test('a key whose value has expired: is absent', () =>
    inThree(async (rack) => {
      expect(await on(rack, 'a', (map) => map.setIfAbsent('k', 1, { ttlMs: 1_000 }))).toBe(true)
      await sleep(5_000)
      expect(await on(rack, 'b', (map) => map.getAndDelete('k'))).toBeUndefined()
      expect(await on(rack, 'b', (map) => map.setIfAbsent('k', 2))).toBe(true)
    }))

  test('the small side of a partition: refuses both', () =>
    inThree(async (rack) => {
      rack.cutOff('a')
      await sleep(5_000)
      const calls = [on(rack, 'a', (map) => map.setIfAbsent('k', 1)), on(rack, 'a', (map) => map.getAndDelete('first'))]
      expect(await Promise.all(calls.map(outcomeOf))).toEqual(['none', 'none'])
    }))
})

test('a last-writer-wins map: refuses a strict update, and takes a weak one and a set that keeps the expiry', () =>
  inThree(async (rack) => {
    const marks = rack.node('a').map<number>('marks', { conflicts: 'lww' })
    await marks.set('k', 1, { ttlMs: 60_000 })
    await expect(marks.update('k', plusOne)).rejects.toMatchObject({ code: 'QUORATE_INVALID_OPTION', outcome: 'none' })
    expect(await marks.update('k', plusOne, { level: 'one' })).toBe(2)
    await marks.set('k', 5, { ttlMs: 'keep' })
    expect(await marks.details('k')).toMatchObject({ value: 5, expiresAt: expect.any(Date) as Date })
  }))

describe('faults', () => {
  /** The updates of `a` are accepted by its own replica, and by no other. */
  async function cutOffBetweenPhases(rack: Rack): Promise<readonly string[]> {
    let read = 0
    const cutting = async (count = 0): Promise<number> => {
      if (++read === KEYS.length) rack.cutOff('a')
      await sleep(20)
      return count + 1
    }
    return Promise.all(KEYS.map((key) => outcomeOf(on(rack, 'a', (counts) => counts.update(key, cutting)))))
  }
  const valuesAt = async (rack: Rack, name: string): Promise<Set<unknown>> =>
    new Set(await Promise.all(KEYS.map((key) => on(rack, name, (counts) => counts.get(key)))))

  test.for([false, true])(
    'a proposal that has stayed open, with a restart %s: is finished without a further call',
    (restarts) =>
      inThree(async (rack) => {
        expect(new Set(await cutOffBetweenPhases(rack))).toEqual(new Set(['unknown']))
        expect(await on(rack, 'a', (counts) => counts.get('key-0', { level: 'one' }))).toBeUndefined()
        if (restarts) rack.crash('a')
        rack.heal()
        if (restarts) await rack.named('a', 'abc')
        await sleep(restarts ? 120_000 : 10_000)
        expect(await valuesAt(rack, 'b')).toEqual(new Set([1]))
      }),
  )

  test('a proposal that others have overtaken: never takes effect', () =>
    inThree(async (rack) => {
      await cutOffBetweenPhases(rack)
      await Promise.all(KEYS.map((key) => on(rack, 'b', (counts) => counts.update(key, (count = 0) => count + 10))))
      rack.heal()
      await sleep(60_000)
      expect(await valuesAt(rack, 'a')).toEqual(new Set([10]))
    }))

  test('updates at one: go on at both sides of a partition that has just begun, and erase no strict update', () =>
    inThree(async (rack) => {
      rack.cutOff('a')
      const weak = on(rack, 'a', (counts) => counts.update('k', () => -1, { level: 'one' }))
      expect(await Promise.all([weak, increment(rack, 'b', 'k')])).toEqual([-1, 1])
      rack.heal()
      await sleep(5_000)
      const { value, siblings } = await on(rack, 'c', (counts) => counts.details('k', { level: 'all' }))
      expect([value, siblings.toSorted((a, b) => a - b)]).toEqual([1, [-1, 1]])
    }))

  test.for(['silent', 'stalled'])('the other replicas are %s: updates at one succeed once that is known', (how) =>
    inThree(async (rack) => {
      if (how === 'silent') rack.cutOff('a')
      else {
        for (const name of 'bc') rack.machine(name).disk.flushMs = 20_000
        await outcomeOf(on(rack, 'a', (counts) => counts.set('other', 1, { timeoutMs: 4_000 })))
      }
      const updates = (): Promise<unknown> =>
        Promise.all(KEYS.map((key) => increment(rack, 'a', key, { level: 'one' })))
      expect(await timeOf(updates)).toBeLessThan(2_200)
    }),
  )

  test('an update at one whose function outlasts the other replicas: succeeds without them', () =>
    inThree(async (rack) => {
      const slowly = (count = 0): Promise<number> => sleep(200, count + 1)
      const updated = on(rack, 'a', (counts) => counts.update('k', slowly, { level: 'one' }))
      await sleep(50)
      rack.crash('bc')
      expect(await updated).toBe(1)
    }))

  test('two replicas start empty at once: updates go on from the values of the third', () =>
    inThree(async (rack) => {
      await increment(rack, 'a', 'k', { level: 'all' })
      rack.crash('bc')
      for (const name of 'bc') rack.delete(name)
      await rack.named('bc', 'abc')
      await sleep(60_000)
      expect([await increment(rack, 'b', 'k'), await increment(rack, 'a', 'k')]).toEqual([2, 3])
    }))

  test('all replicas restart while a function runs, and another update comes first: both count', () =>
    inThree(async (rack) => {
      const counts = (await rack.client('d', 'abc')).map<number>('counts')
      const slowly = async (count = 0): Promise<number> => (await sleep(count === 0 ? 8_000 : 0), count + 10)
      const slow = rack.machine('d').run(() => counts.update('k', slowly, { timeoutMs: 30_000 }))
      await sleep(100)
      rack.crash('abc')
      await rack.named('abc')
      await sleep(3_000)
      await increment(rack, 'a', 'k')
      expect(await slow).toBe(11)
    }))
})

/** Calls on few keys while faults come and go. Every write has a value of its own. */
class Storm {
  readonly lines: RegisterLine[] = []
  acknowledged = 0
  isOver = false
  readonly #rack: Rack
  readonly #random: Random
  readonly #options: MapOptions<number>
  #calls = 0

  constructor(rack: Rack, seed: number, options: MapOptions<number>) {
    this.#rack = rack
    this.#random = new Random(seed)
    this.#options = options
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[Math.floor(this.#random.fraction() * choices.length)] as T
  }

  async calls(name: string, storeOf: () => Store | undefined): Promise<void> {
    for (; !this.isOver; await sleep(60 * this.#random.fraction())) {
      const store = storeOf()
      if (store !== undefined) await Promise.race([this.#call(name, store), sleep(6_000)])
    }
  }

  /** An update in doubt counts as a plain write, since its last read is unknown. */
  async #call(name: string, store: Store): Promise<void> {
    const [process, key] = [++this.#calls, this.#pick(['x', 'y', 'z'])]
    const kind = this.#pick(['update', 'update', 'update', 'update', 'set', 'delete'] as const)
    const line = (type: string, call: object): RegisterLine =>
      ({ process, key, time: Math.round(1e6 * performance.now()), type, ...call }) as RegisterLine
    const write = { f: 'write', value: kind === 'delete' ? null : process }
    const at = this.lines.push(line('invoke', write)) - 1
    let seen: number | null = null
    const outcome = await outcomeOf(
      this.#rack.machine(name).run((): Promise<unknown> => {
        const map = store.map<number>('storm', this.#options)
        if (kind !== 'update') return kind === 'set' ? map.set(key, process) : map.delete(key)
        return map.update(key, (before) => ((seen = before ?? null), process))
      }),
    )
    if (outcome === 'unknown') return
    const call = kind === 'update' && outcome === 'ok' ? { f: 'cas', value: [seen, process] } : write
    Object.assign(this.lines[at] as RegisterLine, call)
    this.lines.push(line(outcome === 'ok' ? 'ok' : 'fail', call))
    if (outcome === 'ok') this.acknowledged++
  }

  async fault(): Promise<void> {
    const rack = this.#rack
    const name = this.#pick(['a', 'b', 'c'])
    const other = name === 'a' ? 'b' : 'a'
    const forMs = this.#pick([50, 400, 2_500])
    const kind = this.#pick(['crash', 'cut', 'link', 'pause', 'disk', 'delay'] as const)
    const { disk } = rack.machine(name)
    const { flushMs } = disk
    if (kind === 'crash') rack.crash(name)
    else if (kind === 'cut') rack.cutOff(name)
    else if (kind === 'link') rack.cutLink(name, other)
    else if (kind === 'pause') rack.machine(name).pause()
    else if (kind === 'disk') disk.flushMs = forMs
    else rack.delay(name, other, 150)
    await sleep(forMs)
    rack.heal()
    disk.flushMs = flushMs
    if (kind === 'pause') rack.machine(name).resume()
    if (kind === 'crash') await rack.named(name, 'abc')
    await sleep(1_500 * this.#random.fraction())
  }
}

const STORMS = Number(process.env['TEST_STORMS'] ?? 4)

test.for(Array.from({ length: STORMS }, (_, at) => at + 1))(
  'updates, sets and deletes under the faults of seed %i: are linearizable',
  (seed) =>
    inThree(async (rack) => {
      const storm = new Storm(rack, seed, seed % 4 === 0 ? { r: 2, w: 3 } : {})
      const client = await rack.client('d', 'abc')
      const members = ['a', 'b', 'c'].map((name) =>
        storm.calls(name, () => (rack.isOpen(name) ? rack.node(name) : undefined)),
      )
      const callers = [...members, storm.calls('d', () => client)]
      for (let left = 8; left > 0; left--) await storm.fault()
      storm.isOver = true
      await Promise.all(callers)
      const { violations, undecided } = checkLinearizable(storm.lines, { workMax: 60_000_000 })
      expect([violations.map(({ lines }) => lines.map((number) => storm.lines[number - 1])), undecided]).toEqual([
        [],
        [],
      ])
      expect(storm.acknowledged).toBeGreaterThan(100)
    }),
)

test('a set whose quorum has a recovering replica: is written again without undoing an update that has read it', () =>
  inThree(async (rack) => {
    const setter = rack.node('a').map<number>('tallies')
    const updater = (await rack.client('f', 'abc')).map<number>('tallies')
    await Promise.all([setter.set('k', 0), updater.get('k')])
    rack.crash('c')
    rack.delete('c')
    // It cannot recover from one replica alone.
    rack.cutLink('b', 'c')
    void rack.named('c', 'abc').catch(() => {})
    await sleep(10_000)
    rack.delay('a', 'b', 100)
    const [, result] = await Promise.all([
      setter.set('k', 10),
      sleep(20).then(() => updater.update('k', (count = 0) => count + 1)),
    ])
    expect([result, await updater.get('k')]).toEqual([11, 11])
    rack.heal()
    await sleep(10_000)
  }))

test.for([10, 1_500])(
  'silent replicas lose their connections after %i ms: a weak update waits for two heartbeats in all',
  (afterMs) =>
    inThree(async (rack) => {
      rack.cutOff('a')
      const reset = sleep(afterMs).then(() => ['b', 'c'].forEach((other) => rack.resetConnections('a', other)))
      expect(await timeOf(() => increment(rack, 'a', 'k', { level: 'one' }))).toBeLessThan(2_200)
      await reset
    }),
)
