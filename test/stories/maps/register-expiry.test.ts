/** Registers that expire: for every reader at once and for good, whatever the clocks say afterwards. */
import { afterAll, describe, expect, test, vi } from 'vitest'
import { startLocalCluster, type CpKeyspace, type CpKeyspaceOptions } from '../../../src/index.ts'
import { errorOf, listOf, sharedCluster } from '../../support/clusters.ts'
import { until } from '../../support/patience.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const HOUR_MS = 3_600_000
/** The clock of the virtual world, which does not exist yet when this file is loaded. */
let now: (() => number) | undefined
let aheadMs = 0

/** All replicas are in this process, and so are their clocks. They are read once in each turn of the event loop. */
function clocksMove(ms: number): Promise<void> {
  aheadMs += ms
  const clock = (now ??= Date.now)
  vi.spyOn(Date, 'now').mockImplementation(() => clock() + aheadMs)
  return new Promise((resolve) => setImmediate(resolve))
}

afterAll(() => vi.restoreAllMocks())

const cluster = sharedCluster({ replicas: 3 })
let keyspaces = 0

describe.for([{ leader: false }, { leader: true }])('registers, %o', ({ leader }) => {
  /** The keyspace through two processes: one of them is not the leader. */
  function pair(options: Partial<CpKeyspaceOptions> = {}): readonly [CpKeyspace<number>, CpKeyspace<number>] {
    const name = `expiring-${++keyspaces}`
    const through = (id: string): CpKeyspace<number> => {
      return cluster()
        .node(id)
        .keyspace<number>(name, { mode: 'cp', leader, ...options })
    }
    return [through('a'), through('b')]
  }

  test('a value: is found until its time is over, and does not come back when clocks are set back', async () => {
    for (const keyspace of pair()) {
      await keyspace.put('k', 1, { ttlMs: HOUR_MS })
      const { revision, value, expiresAt } = await keyspace.get('k')
      expect(value).toBe(1)
      expect(Math.abs(Number(expiresAt) - Date.now() - HOUR_MS)).toBeLessThan(HOUR_MS / 2)
      await clocksMove(2 * HOUR_MS)
      expect(await keyspace.get('k', { level: 'stale' })).toMatchObject({ found: false })
      expect(await keyspace.get('k')).toMatchObject({ found: false, revision: 0, expiresAt: undefined })
      await clocksMove(-2 * HOUR_MS)
      expect(await keyspace.get('k')).toMatchObject({ found: false, revision: 0 })
      expect((await keyspace.put('k', 2, { ifRevision: 0 })).revision).toBeGreaterThan(revision)
      expect(await keyspace.get('k')).toMatchObject({ value: 2, expiresAt: undefined })
      await keyspace.delete('k')
    }
  })

  test('a change after the end: meets no value, and a scan does not list it', async () => {
    for (const keyspace of pair()) {
      await keyspace.put('k', 1, { ttlMs: HOUR_MS })
      await keyspace.put('stays', 1)
      await clocksMove(2 * HOUR_MS)
      expect((await listOf(keyspace.scan())).map(({ key }) => key)).toEqual(['stays'])
      expect((await keyspace.update('k', (value) => (value ?? 10) + 1)).value).toBe(11)
      await keyspace.delete('k')
    }
  })

  test('an update: keeps the time that was left, unless it says another', async () => {
    for (const keyspace of pair()) {
      const later = async (value: number | undefined): Promise<number> => Promise.resolve((value ?? 0) + 1)
      await keyspace.put('k', 1, { ttlMs: HOUR_MS })
      const { expiresAt } = await keyspace.get('k')
      await keyspace.update('k', (value) => (value ?? 0) + 1)
      await keyspace.update('k', later)
      expect(await keyspace.get('k')).toMatchObject({ value: 3, expiresAt })
      await keyspace.update('k', later, { ttlMs: 2 * HOUR_MS })
      expect(Number((await keyspace.get('k')).expiresAt)).toBeGreaterThan(Number(expiresAt) + HOUR_MS / 2)
      await keyspace.update('k', (value) => (value ?? 0) + 1, { ttlMs: Infinity })
      expect(await keyspace.get('k')).toMatchObject({ value: 5, expiresAt: undefined })
      await keyspace.put('k', 1, { ttlMs: HOUR_MS })
      await keyspace.put('k', 2)
      expect((await keyspace.get('k')).expiresAt).toBeUndefined()
    }
  })

  test("a keyspace's ttlMs: is for new values; an update of one that stays leaves it so", async () => {
    for (const keyspace of pair({ ttlMs: HOUR_MS })) {
      await keyspace.delete('k')
      await keyspace.update('k', () => 1)
      expect((await keyspace.get('k')).expiresAt).toBeInstanceOf(Date)
      await keyspace.put('k', 2, { ttlMs: Infinity })
      await keyspace.update('k', () => 3)
      await keyspace.update('k', () => Promise.resolve(4))
      expect(await keyspace.get('k')).toMatchObject({ value: 4, expiresAt: undefined })
    }
  })

  test('a span that is none: is refused', async () => {
    const [keyspace] = pair()
    for (const ttlMs of [0, NaN, '9', -1]) {
      const error = await errorOf(keyspace.put('k', 1, { ttlMs: ttlMs as number }))
      expect(error).toMatchObject({ code: 'QUORATE_INVALID_OPTION' })
    }
    expect(() => pair({ ttlMs: 0 })).toThrow(expect.objectContaining({ code: 'QUORATE_INVALID_OPTION' }) as Error)
  })
})

test('expired registers that nobody reads: are deleted and erased on every replica', async () => {
  const options = { heartbeatMs: 250, exchangeMs: 100, horizonMs: 2_000, hintAgeMsMax: 1_000 } as const
  await using own = await startLocalCluster({ replicas: 3, ...options })
  const keyspace = own.store.keyspace<number>('sessions', { mode: 'cp', ttlMs: 100 })
  for (let i = 0; i < 20; i++) await keyspace.put(`k${i}`, i)
  const erased = (): number => own.ids.reduce((sum, id) => sum + own.node(id).status().reaping.erased, 0)
  await until(() => erased() === 60)
  expect(await keyspace.get('k3')).toMatchObject({ found: false, revision: 0 })
})
