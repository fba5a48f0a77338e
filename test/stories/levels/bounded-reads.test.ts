/** Reads with `maxStaleMs`, by what callers see. */
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { connect, openNode } from '../../../src/index.ts'
import { checkApHistory, checkLinearizable, type HistoryLine } from '../../../src/tools/check/index.ts'
import { explore, type SimulatedNode, type Simulation } from '../../../src/tools/testing/index.ts'
import { runVirtual } from '../../../src/tools/virtual/world.ts'
import { effort } from '../../support/effort.ts'

const ONCE = { seed: '1:none' }
const SECOND = { maxStaleMs: 1_000 }
const INVALID = { code: 'QUORATE_INVALID_OPTION' }

function spoil(value: unknown): void {
  if (typeof value !== 'object' || value === null) return
  if (Buffer.isBuffer(value)) return void value.fill(0)
  if (value instanceof Date) return void value.setTime(0)
  for (const part of Object.values(value)) spoil(part)
  Object.assign(value, { 0: 'spoilt' })
}

describe.for([
  ['AP', { mode: 'ap' }],
  ['lww', { conflicts: 'lww' }],
  ['CP', { mode: 'cp' }],
  ['CP with a leader', { mode: 'cp', leader: true }],
] as const)('%s', ([name, options]) => {
  const at = (node: SimulatedNode) => node.map('flags', options)
  const isCp = name.startsWith('CP')

  test("misses another's write within the bound, and never its own", () =>
    explore(ONCE, async ({ nodes: [a, b] }) => {
      const flags = a.map('flags', { ...options, ...SECOND })
      await at(b).set('k', [1])
      ;((await flags.get('k')) as number[]).push(9)
      await at(b).set('k', [2])
      const { value, receipt } = await flags.details('k')
      expect([value, receipt.ms, (await flags.getMany(['k'])).get('k')]).toEqual([[1], 0, [1]])
      expect(receipt.staleMs).toBeGreaterThan(0)
      expect(await flags.get('k', { level: isCp ? 'linearizable' : 'quorum' })).toEqual([2])
      expect(await flags.get('k', { maxStaleMs: 0 })).toEqual([2])
      await at(a).delete('k')
      expect(await flags.has('k')).toBe(false)
    }))

  test.for([
    ['nested', () => ({ user: { roles: ['admin'], name: 'Alice' }, lists: [[1], []] })],
    ['with a date and bytes', () => ({ user: { roles: ['admin'] }, at: new Date(5), bytes: Buffer.from('a') })],
    ['with a key __proto__', () => JSON.parse('{ "user": { "roles": [] }, "__proto__": { "roles": [1] } }') as object],
    ['with many parts', () => ({ user: { roles: Array.from({ length: 20 }, () => ['admin']) } })],
  ] as const)('a value %s: each reader gets its own', ([, make]) =>
    explore(ONCE, async ({ nodes: [a] }) => {
      await at(a).set('k', make())
      for (let read = 0; read < 3; read++) {
        const value = (await at(a).get('k', SECOND)) as object
        expect(value).toEqual(make())
        expect(Object.getPrototypeOf(value)).toBe(Object.prototype)
        spoil(value)
      }
    }),
  )

  test('a key in use: its callers never wait, and it is read twice for each bound', () =>
    explore(ONCE, async ({ nodes: [a] }) => {
      await at(a).get('k', SECOND)
      const begun = new Set<number>()
      for (let count = 0; count < 60; count++) {
        const { receipt } = await at(a).details('k', SECOND)
        expect(receipt.ms).toBe(0)
        begun.add(Math.round(performance.now() - (receipt.staleMs as number)))
        await sleep(50)
      }
      expect(begun.size).toBe(6)
    }))

  test('cut off: answers until the bound ends, and then each call fails in its own time', () =>
    explore(ONCE, async ({ nodes: [a], faults }) => {
      await at(a).set('k', 1)
      await at(a).get('k', SECOND)
      faults.partition(['a'])
      expect(await at(a).get('k', SECOND)).toBe(1)
      await sleep('leader' in options ? 3_000 : 1_000)
      const patient = at(a)
        .get('k', SECOND)
        .catch((error: unknown) => error)
      const before = performance.now()
      await expect(at(a).get('k', { ...SECOND, timeoutMs: 50 })).rejects.toMatchObject({ outcome: 'none' })
      await expect(at(a).get('k', { ...SECOND, signal: AbortSignal.timeout(20) })).rejects.toThrow(/^get in flags/)
      expect(performance.now() - before).toBeLessThan(80)
      expect(await patient).toMatchObject({ retry: 'safe' })
    }))

  test("another caller's timeout, and a refused write: take no answer away", () =>
    explore(ONCE, async ({ nodes: [a], faults }) => {
      const flags = a.map('flags', { ...options, maxStaleMs: 60_000 })
      await flags.set('k', 1)
      for (const from of ['b', 'c']) faults.slow({ from, to: 'a', delayMs: 200 })
      const [, patient] = await Promise.allSettled([flags.get('k', { timeoutMs: 50 }), flags.get('k')])
      expect(patient).toMatchObject({ value: 1 })
      faults.partition(['a'])
      await sleep(8_000)
      await expect(flags.set('k', 2)).rejects.toMatchObject({ outcome: 'none' })
      expect(await flags.get('k')).toBe(1)
    }))

  test('a session: sees what it wrote in another process', () =>
    explore(ONCE, async ({ nodes: [a, b] }) => {
      const session = b.session()
      await at(a).get('k', SECOND)
      await at(b).with(session).set('k', 1)
      expect(await at(a).with(session).get('k', SECOND)).toBe(1)
    }))

  test('expiry, a drop and a closed store: count at once', () =>
    explore(ONCE, async ({ nodes: [a] }) => {
      const flags = a.map('flags', { ...options, maxStaleMs: 60_000 })
      await flags.set('k', 1, { ttlMs: 200 })
      await flags.set('stays', 1)
      expect([await flags.get('k'), await flags.get('stays')]).toEqual([1, 1])
      await sleep(250)
      expect(await flags.get('k')).toBeUndefined()
      await a.dropKeyspace('flags')
      await expect(flags.get('stays')).rejects.toThrow(/dropped/)
      const again = a.map('flags', { ...options, maxStaleMs: 60_000 })
      expect(await again.get('stays')).toBeUndefined()
      await a.close()
      await expect(again.get('stays')).rejects.toMatchObject({ code: 'QUORATE_CLOSED' })
    }))

  test('a login that another process renews: is never missing', () =>
    explore(ONCE, async ({ nodes: [a, b] }) => {
      await at(b).set('k', 'alice', { ttlMs: 300 })
      await at(a).get('k', SECOND)
      await at(b).set('k', 'alice', { ttlMs: 60_000 })
      await sleep(350)
      expect(await at(a).get('k', SECOND)).toBe('alice')
    }))

  test('keys that another process has deleted first: are gone after the own clear or getAndDelete', () =>
    explore(ONCE, async ({ nodes: [a, b] }) => {
      await at(b).setMany({ 'user:1': 1, taken: 1, other: 1 })
      const left = async () => [...(await at(a).getMany(['user:1', 'taken', 'other'], SECOND)).keys()]
      await left()
      await at(b).clear()
      expect(await at(a).clear({ prefix: 'user:' })).toBe(0)
      await (isCp ? at(a).getAndDelete('taken') : at(a).delete('taken'))
      expect(await left()).toEqual(['other'])
    }))

  test('a bad bound, and a level that is not strict: are refused', () =>
    explore(ONCE, async ({ nodes: [a] }) => {
      await at(a).get('k', SECOND)
      for (const maxStaleMs of [-1, Number.NaN, Infinity, '5', null] as number[]) {
        await expect(at(a).get('k', { maxStaleMs })).rejects.toMatchObject(INVALID)
        expect(() => a.map('flags', { maxStaleMs })).toThrow('maxStaleMs is')
      }
      await expect(at(a).get('k', { ...SECOND, level: isCp ? 'stale' : 'one' })).rejects.toMatchObject(INVALID)
    }))
})

test('a session, a counter and a transaction: are seen at once', () =>
  explore(ONCE, async ({ nodes: [a, b] }) => {
    const [notes, session] = [a.map('notes', SECOND), b.session()]
    const counts = a.map('counts', { type: 'counter', ...SECOND })
    const accounts = a.map('accounts', { mode: 'cp', leader: true, ...SECOND })
    const read = (): Promise<unknown> =>
      Promise.all([notes.with(session).get('k'), counts.get('k'), accounts.get('to')])
    await read()
    await b.map('notes').with(session).set('k', 1, { level: 'one' })
    await counts.add('k', 1)
    await accounts.transact(['from', 'to'], () => [0, 1])
    expect(await read()).toEqual([1, 1, 1])
    expect((await counts.details('k')).receipt.ms).toBe(0)
  }))

test('a read from memory: heeds its signal, is counted, and leaves turns to timers', () =>
  runVirtual({ seed: 1 }, async () => {
    const node = await openNode({ id: 'a' })
    const flags = node.map('flags', { maxStaleMs: 60_000 })
    await flags.set('k', 1)
    let hasTurned = false
    for (let read = 0; read < 5_000; read++) {
      if (read === 2) setImmediate(() => (hasTurned = true))
      await flags.get('k')
    }
    expect(hasTurned).toBe(true)
    const gets = node.wiring.gate.telemetry.times.series.filter(({ operation }) => operation === 'get')
    expect(gets.map(({ times }) => times.count)).toEqual([5_000])
    await expect(flags.get('k', { signal: AbortSignal.abort() })).rejects.toMatchObject({ code: 'QUORATE_ABORTED' })
  }))

test('more values than the cache takes: the key in use stays, and the same key of another map is another one', () =>
  runVirtual({ seed: 1 }, async () => {
    const node = await openNode({ id: 'a' })
    const [files, flags] = [node.map('files', { maxStaleMs: 60_000 }), node.map('flags', { maxStaleMs: 60_000 })]
    await flags.set('0', 'flag')
    await flags.get('0')
    await sleep(1_000)
    for (let at = 0; at < 40; at++) {
      await files.set(`${at}`, Buffer.alloc(1_000_000))
      await files.get(`${at}`)
      expect(await flags.get('0')).toBe('flag')
    }
    await sleep(10)
    expect((await flags.details('0')).receipt.staleMs).toBeGreaterThan(1_000)
    expect((await files.details('39')).receipt.staleMs).toBeGreaterThan(0)
    expect((await files.details('0')).receipt.staleMs).toBe(0)
  }))

test('a client that is removed: no longer answers from memory', () =>
  runVirtual({ seed: 1 }, async () => {
    const secret = 'the secret of the reader'
    const node = await openNode({
      id: 'a',
      secret: 'the secret of the cluster',
      clients: [{ name: 'reader', secret, may: ['read *'] }],
    })
    await node.map('flags').set('k', 1)
    const flags = (await connect({ replicas: { a: node.url }, secret })).map('flags', { maxStaleMs: 60_000 })
    expect(await flags.get('k')).toBe(1)
    node.setClients([])
    await sleep(1_000)
    await expect(flags.get('k')).rejects.toThrow(/secret/)
  }))

/** One node counts up, and all read, over a slow link and under faults. */
async function historyOf({ nodes, faults }: Simulation, mode: 'ap' | 'cp'): Promise<readonly HistoryLine[]> {
  const lines: object[] = []
  const latest = new Map<string, number>()
  const maxStaleMs = 100
  const call = async (node: SimulatedNode, value?: number): Promise<void> => {
    const map = node.map<number>('count', { mode })
    const [process, seen] = [lines.length, latest.get(node.id) ?? 0]
    const f = { ap: ['get', 'put'], cp: ['read', 'write'] }[mode][value === undefined ? 0 : 1]
    const note = (type: string, more = {}): unknown =>
      lines.push({ type, f, process, node: node.id, key: 'k', strict: true, time: performance.now() * 1e6, ...more })
    if (value !== undefined) {
      note('invoke', { value: `${value}`, replaces: true })
      await map.set('k', value).then(
        () => note('ok'),
        () => note('info'),
      )
      return
    }
    note('invoke', { maxStaleMs })
    const read = await map.details('k', { maxStaleMs }).catch(() => void note('fail'))
    if (read === undefined) return
    const texts = read.siblings.map(String)
    note('ok', { value: mode === 'ap' ? texts : (texts[0] ?? null) })
    expect(read.revision ?? 0).toBeGreaterThanOrEqual(seen)
    latest.set(node.id, Math.max(latest.get(node.id) ?? 0, read.revision ?? 0))
  }
  const repeat = async (everyMs: number, work: (count: number) => Promise<void>): Promise<void> => {
    for (let count = 1; count <= 20; count++) await work(count).then(() => sleep(everyMs))
  }
  for (const node of nodes) await call(node)
  for (const from of ['a', 'b']) faults.slow({ from, to: 'c', delayMs: 80 })
  const readers = [...nodes, nodes[2]]
  await faults.during(() =>
    Promise.all([
      repeat(30, (count) => call(nodes[0], count)),
      ...readers.map((node, at) => repeat(20 + 7 * at, () => call(node))),
    ]),
  )
  return lines as HistoryLine[]
}

test.for([
  ['ap', checkApHistory],
  ['cp', checkLinearizable],
] as const)('%s under faults: the checker confirms the bound, and no smaller one', async ([mode, check]) => {
  let tooOld = 0
  await explore({ runs: effort({ quick: 8, long: 200 }) }, async (simulation) => {
    const history = await historyOf(simulation, mode)
    expect(check(history).violations).toEqual([])
    tooOld += check(history.map((line) => ('maxStaleMs' in line ? { ...line, maxStaleMs: 10 } : line))).violations
      .length
  })
  expect(tooOld).toBeGreaterThan(0)
})
