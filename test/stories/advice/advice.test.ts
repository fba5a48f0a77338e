/** `store.advise()` among real nodes that are 40 ms apart: what it reports, what it leaves alone, and what it admits. */
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { adviceText } from '../../../src/cli/keys/advise.ts'
import {
  connect,
  type Advice,
  type AdvisedSetting,
  type Level,
  type MapOptions,
  type Store,
} from '../../../src/index.ts'
import { inRack, urlOf, type Rack } from '../../support/rack.ts'

const WATCH = { durationMs: 3_000 }
const KEYS = ['secret-0', 'secret-1', 'secret-2']

function inRegions(story: (rack: Rack) => Promise<void>, options: MapOptions<string> = {}): Promise<void> {
  return inRack({ exchangeMs: 0 }, async (rack) => {
    rack.spread(40)
    await rack.named('abc')
    await sleep(2_000)
    for (const key of KEYS) await rack.node('a').map<string>('carts', options).set(key, 'milk')
    await sleep(200)
    await story(rack)
  })
}

interface Load {
  readonly writes?: boolean
  readonly level?: Level
}

/** Each store makes a call every 10 ms or so until `work` is done, and every fourth call is a write. */
async function under<T>(stores: readonly Store[], work: Promise<T>, { writes = true, level }: Load = {}): Promise<T> {
  const state = { isOver: false }
  const calls: Promise<unknown>[] = []
  const loops = stores.map(async (store, at) => {
    const carts = store.map<string>('carts')
    for (let turn = 0; !state.isOver; turn++) {
      const key = KEYS[turn % KEYS.length] as string
      calls.push((writes && turn % 4 === 0 ? carts.set(key, 'tea') : carts.get(key, { level })).catch(() => {}))
      await sleep(9 + at)
    }
  })
  try {
    return await work
  } finally {
    state.isOver = true
    await Promise.all([...loops, ...calls])
  }
}

const nodesOf = (rack: Rack, names = 'abc'): Store[] => names.split('').map((name) => rack.node(name))
const watch = (rack: Rack, names = 'abc', load: Load = {}): Promise<Advice> =>
  under(nodesOf(rack, names), rack.node('a').advise('carts', WATCH), load)
const codesOf = ({ notes }: Advice): string[] => notes.map(({ code }) => code)
const rowOf = ({ settings }: Advice, r: Level, w: Level): AdvisedSetting =>
  settings.find(({ read, write }) => read === r && write === w) as AdvisedSetting
const lowOf = (stale: AdvisedSetting['stale']): number => (stale === 'never' ? -1 : stale.low)
const highOf = (stale: AdvisedSetting['stale']): number => (stale === 'never' ? -1 : stale.high)

test('the default map: has a row for each pair, and no key or value', () =>
  inRegions(async (rack) => {
    const advice = await watch(rack)
    const rows = advice.settings.map(({ read, write, stale, survives, isCurrent }) =>
      [read, write, stale === 'never', survives.reads, survives.writes, isCurrent].join(' '),
    )
    expect(rows).toEqual([
      '2 2 true 1 1 true',
      '1 1 false 2 2 false',
      '1 2 false 2 1 false',
      '1 3 true 2 0 false',
      '2 1 false 1 2 false',
      '2 3 true 1 0 false',
      '3 1 true 0 2 false',
      '3 2 true 0 1 false',
      '3 3 true 0 0 false',
    ])
    expect(advice).toMatchObject({ processes: ['a', 'b', 'c'], unknown: {}, today: { stale: 'never' } })
    expect((advice.reads + advice.writes) / 100).toBeCloseTo(9, 0)
    expect([rowOf(advice, 1, 1).readMs.p50, codesOf(advice)]).toEqual([0, ['period']])
    expect(rowOf(advice, 1, 2).writeMs.p50).toBeGreaterThan(38)
    expect(lowOf(rowOf(advice, 1, 1).stale)).toBeGreaterThan(0.05)
    expect(JSON.stringify(advice)).not.toMatch(/secret|milk|tea/)
    expect(adviceText(advice)).toMatch(/^ {2}r 2, w 2 +\d+ \/ - ms +\d+ \/ - ms +never +1, 1 +now$/m)
    expect(adviceText(advice)).toContain(
      "survives as many failures: what you have.\nFor reads that may be stale, add this to the options of the handle: { level: { read: 'one' } }",
    )
  }))

test('a weak map: learns how stale its reads are, and what fresh ones cost', () =>
  inRegions(
    async (rack) => {
      const advice = await watch(rack)
      expect(lowOf(advice.today.stale)).toBeGreaterThan(0.05)
      expect(advice.today.behindMs?.max).toBeGreaterThan(10)
      expect(advice.recommended).toMatchObject({ read: 2, write: 2 })
      expect(advice.givesUp).toContain('reads survive 1 failed replica instead of 2')
      expect(adviceText(advice)).toMatch(
        /Stale reads today: [\d.]+ to [\d.]+ %, typically by [^]*survives a failure: r 2, w 2\..*\nThe price: reads survive 1/,
      )
    },
    { r: 1, w: 1 },
  ))

test('reads that name a weak level: count for today, and not for the rows', () =>
  inRegions(async (rack) => {
    const advice = await watch(rack, 'abc', { level: 'one' })
    expect([advice.today.stale === 'never', rowOf(advice, 2, 2).stale]).toEqual([false, 'never'])
    expect(codesOf(advice)).toContain('own-levels')
  }))

test('a replica that is behind: is not repaired by the watch, and widens the ranges', () =>
  inRegions(
    async (rack) => {
      const client = await rack.machine('d').run(() => connect({ replicas: { a: urlOf('a') } }))
      await sleep(1_000)
      client.cutOff(['c'])
      for (const key of KEYS) await client.map('carts').set(key, 'newer')
      rack.crash('a')
      await sleep(5_000)
      const advice = await under(nodesOf(rack, 'bc'), rack.node('b').advise('carts', WATCH), { writes: false })
      expect(rack.node('c').copy('carts', 'secret-0')?.values).toEqual(['milk'])
      expect(codesOf(advice)).toEqual(expect.arrayContaining(['copies-differ', 'unknown-members', 'few-calls']))
      expect([advice.unknown, highOf(advice.today.stale)]).toEqual([{ a: 'does not answer' }, 1])
      expect(rowOf(advice, 3, 1)).toMatchObject({ failedShare: 1, readMs: { p50: undefined } })
    },
    { r: 1, w: 2 },
  ))

test.for<[string, MapOptions<string>, 'set' | 'update']>([
  ['sets at W = 3', { r: 1, w: 3 }, 'set'],
  ['updates at R = 3', { r: 3, w: 1 }, 'update'],
])(
  '%s that fail beside a dead replica: are counted, and a smaller quorum would have served them',
  ([, options, call]) =>
    inRegions(async (rack) => {
      rack.crash('c')
      await sleep(3_000)
      const carts = rack.node('a').map<string>('carts')
      const asking = rack.node('a').advise('carts', WATCH)
      await sleep(200)
      for (let at = 0; at < 120; at++) {
        await Promise.allSettled([
          call === 'set' ? carts.set(`${at}`, 'tea') : carts.update(`${at}`, () => 'tea'),
          sleep(10),
        ])
      }
      const advice = await asking
      expect([advice.writes, advice.failed, advice.settings[0]?.failedShare]).toEqual([120, 120, 1])
      expect(advice.recommended).toMatchObject({ read: 2, write: 2, failedShare: 0 })
      expect(adviceText(advice)).toMatch(
        /now, 100 % would fail[^]*once all replicas are there: quorate alter carts --read 2 --write 2[^]*120 of the 120 calls failed/,
      )
    }, options),
)

test('a timeout that is shorter than a round trip: fails the settings that need one', () =>
  inRegions(async (rack) => {
    const asking = rack.node('a').advise('carts', WATCH)
    await sleep(200)
    for (let at = 0; at < 120; at++)
      await Promise.allSettled([rack.node('a').map('carts').get('secret-0', { timeoutMs: 15 }), sleep(20)])
    const advice = await asking
    expect([advice.failed, rowOf(advice, 2, 2).failedShare, rowOf(advice, 1, 2).failedShare]).toEqual([120, 1, 0])
    expect(advice.recommended).toBeUndefined()
  }))

test.for<[string, (store: Store) => Promise<unknown>]>([
  ['setting-changed', (store) => store.alterKeyspace('carts', { r: 1, w: 3 })],
  ['bounded-reads', (store) => store.map('carts').get('secret-0', { maxStaleMs: 1_000 })],
])('%s: leaves open how many reads were stale', ([code, act]) =>
  inRegions(async (rack) => {
    const asking = watch(rack)
    await sleep(500)
    await act(rack.node('b'))
    const advice = await asking
    expect([advice.today.stale, codesOf(advice)]).toEqual([{ low: 0, high: 1 }, [code, 'period']])
  }),
)

test('a watched read: asks the replicas that it would have asked', () =>
  inRegions(
    async (rack) => {
      const advice = rack.node('b').advise('carts', WATCH)
      await sleep(500)
      const { receipt } = await rack.node('a').map('carts').details('secret-0')
      expect([receipt.ms, receipt.reached, (await advice).reads]).toEqual([0, 1, 1])
    },
    { r: 1, w: 3 },
  ))

test('a client: sees its own calls, which no member does', () =>
  inRegions(async (rack) => {
    const client = await rack.machine('d').run(() => connect({ id: 'shop', replicas: { a: urlOf('a') } }))
    await sleep(1_000)
    const asking = Promise.all([client.advise('carts', WATCH), rack.node('a').advise('carts', WATCH)])
    const [own, others] = await under([client], asking)
    expect([own.processes, others.processes, codesOf(others)]).toEqual([
      ['shop'],
      [],
      ['no-calls', 'unwatched-clients'],
    ])
    expect(codesOf(own)).not.toContain('unwatched-clients')
    expect(others.recommended).toBeUndefined()
    expect(rowOf(own, 1, 1).readMs.p50).toBeGreaterThan(38)
    expect(rowOf(others, 1, 1)).toMatchObject({ stale: { low: 0, high: 1 }, readMs: { p50: undefined } })
  }))

test.for<MapOptions<string>>([
  { r: 1, w: 1 },
  { r: 1, w: 1, conflicts: 'lww' },
])('a client that reads what another client writes, with %j: does not know how many reads are stale', (options) =>
  inRegions(async (rack) => {
    const clientOn = (name: string): Promise<Store> =>
      rack.machine(name).run(() => connect({ replicas: { a: urlOf('a') } }))
    const [reader, writer] = [await clientOn('d'), await clientOn('e')]
    await sleep(1_000)
    const advice = await under([writer], under([reader], reader.advise('carts', WATCH), { writes: false }))
    expect([advice.today.stale, rowOf(advice, 1, 2).stale]).toEqual([
      { low: 0, high: 1 },
      { low: 0, high: 1 },
    ])
    expect(rowOf(advice, 2, 2).stale).toBe('never')
    expect(codesOf(advice)).toContain('unwatched-clients')
  }, options),
)

test('five copies in three zones, which are only read: keep the quorums that survive a zone', () =>
  inRack({}, async (rack) => {
    for (const [from, others] of Object.entries({ ab: 'cde', cd: 'abe', e: 'abcd' }))
      for (const to of others) rack.delay(from, to, 20)
    await Promise.all(
      Object.entries({ eu: 'ab', us: 'cd', asia: 'e' }).map(([zone, names]) => rack.fleet(names, { zone, size: 5 })),
    )
    await sleep(5_000)
    await rack.node('a').map('carts', { n: 5 }).set('secret-0', 'milk')
    const advice = await watch(rack, 'abcd', { writes: false })
    expect(rowOf(advice, 2, 4).readMs.p50).toBeLessThan((rowOf(advice, 3, 3).readMs.p50 ?? 0) / 2)
    expect(rowOf(advice, 2, 4).survivesZones).toMatchObject({ writes: ['asia'] })
    expect(advice.recommended).toMatchObject({ read: 3, write: 3 })
    const { warning } = await rack.node('a').alterKeyspace('carts', { r: 2, w: 4 })
    expect(warning).toContain('writes no longer survive the loss of zone "eu" or "us"')
  }))

test('more writes than a sample holds: are all counted, with those that were folded', () =>
  inRegions(async (rack) => {
    const carts = rack.node('b').map<number>('carts')
    const advice = rack.node('a').advise('carts', WATCH)
    await sleep(200)
    for (let round = 0; round < 10; round++)
      await Promise.all(Array.from({ length: 500 }, (_, at) => carts.set(KEYS[at % 3] as string, at)))
    await Promise.all([1, 2, 3].map(() => carts.update('count', (count = 0) => count + 1)))
    expect(await advice).toMatchObject({ reads: 0, writes: 5_003 })
  }))

test('zones: add the local levels', () =>
  inRack({}, async (rack) => {
    await Promise.all(['eu', 'us', 'asia'].map((zone, at) => rack.fleet('abc'.charAt(at), { zone })))
    await sleep(32_000)
    await rack.node('a').map('carts').set('secret-0', 'milk')
    const advice = await watch(rack)
    expect(rowOf(advice, 'local-quorum', 'each-quorum').stale).toBe('never')
    expect(rowOf(advice, 'local-quorum', 'local-quorum').stale).not.toBe('never')
  }))

test('a fleet with fewer processes than copies: gets no recommendation', () =>
  inRack({}, async (rack) => {
    await rack.fleet('ab')
    await sleep(32_000)
    await rack.node('a').map('carts').set('secret-0', 'milk')
    const advice = await watch(rack, 'ab')
    expect([advice.n, advice.recommended, codesOf(advice)]).toEqual([2, undefined, ['few-copies', 'period']])
  }))

test('a sloppy map: is never called always fresh', () =>
  inRegions(
    async (rack) => {
      const advice = await watch(rack)
      expect([advice.settings.filter(({ stale }) => stale === 'never'), advice.recommended]).toEqual([[], undefined])
      expect(codesOf(advice)).toContain('sloppy')
    },
    { sloppy: true },
  ))

test('a CP map: gets its answer at once', () =>
  inRegions(
    async (rack) => {
      const beganAtMs = performance.now()
      const advice = await rack.node('a').advise('carts')
      expect([advice.settings, codesOf(advice), performance.now() - beganAtMs < 1_000]).toEqual([[], ['cp'], true])
      expect(adviceText(advice)).toContain('R and W do not apply')
    },
    { mode: 'cp' },
  ))

describe('a call that cannot go on', () => {
  test('bad arguments: are refused', () =>
    inRegions(async (rack) => {
      const bad = [{ durationMs: 0 }, { durationMs: '5' }, { durationMs: NaN }, { duration: 5 }]
      const calls = [
        rack.node('a').advise('nothing'),
        ...bad.map((options) => rack.node('a').advise('carts', options as {})),
      ]
      for (const end of await Promise.allSettled(calls))
        expect(end).toMatchObject({ reason: { code: 'QUORATE_INVALID_OPTION' } })
    }))

  test.for<[string, (store: Store, controller: AbortController) => unknown]>([
    ['QUORATE_ABORTED', (_, controller) => controller.abort()],
    ['QUORATE_CLOSED', (store) => store.close()],
    ['QUORATE_KEYSPACE_DROPPED', (store) => store.dropKeyspace('carts')],
  ])('%s: ends it', ([code, interrupt]) =>
    inRegions(async (rack) => {
      const controller = new AbortController()
      const ended = Promise.allSettled([rack.node('a').advise('carts', { ...WATCH, signal: controller.signal })])
      await sleep(1_000)
      await interrupt(rack.node('a'), controller)
      expect(await ended).toMatchObject([{ reason: { code } }])
    }),
  )

  test('a long pause of the caller: is its error, and no fault of the members', () =>
    inRegions(async (rack) => {
      const ended = Promise.allSettled([rack.machine('a').run(() => rack.node('a').advise('carts', WATCH))])
      await sleep(1_000)
      rack.machine('a').pause()
      await sleep(12_000)
      rack.machine('a').resume()
      expect(await ended).toMatchObject([{ reason: { code: 'QUORATE_TIMEOUT', retry: 'safe' } }])
    }))

  test('too many at once: a member says so, and forgets those whose callers have gone', () =>
    inRegions(async (rack) => {
      const long = { durationMs: 3_600_000, signal: AbortSignal.timeout(2_000) }
      const others = Promise.allSettled(Array.from({ length: 8 }, () => rack.node('b').advise('carts', long)))
      await sleep(500)
      expect((await rack.node('a').advise('carts', WATCH)).unknown['c']).toBe('is being watched by too many others')
      await Promise.all([others, sleep(15_000)])
      expect((await rack.node('a').advise('carts', WATCH)).unknown).toEqual({})
    }))
})
