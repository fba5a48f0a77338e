/** The clock of a simulated test: what follows it, what a skip must not change, and how many tasks an hour takes. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { once } from '../../../../src/adapters/schedule.ts'
import { connect } from '../../../../src/index.ts'
import { explore } from '../../../../src/tools/testing/index.ts'
import { currentProcess } from '../../../../src/tools/virtual/process.ts'

const FEW = { runs: 3 } as const
const HOUR_MS = 3_600_000
/** With every heartbeat, an hour has some 200,000. */
const TASKS_MAX = 2_000

const tasks = (): number => currentProcess()?.hardware.scheduler.turns ?? Number.NaN

test('an hour: moves Date, performance.now and the timers of the service, in few tasks', async () => {
  await explore(FEW, async ({ nodes: [a], clock }) => {
    const [dateMs, monoMs, before] = [Date.now(), performance.now(), tasks()]
    const minutes: number[] = []
    await a.run(() => void setInterval(() => minutes.push(Math.round((Date.now() - dateMs) / 60_000)), 60_000))
    await clock.advance('1h')
    expect([new Date().getTime() - dateMs, Math.round(performance.now() - monoMs)]).toEqual([HOUR_MS, HOUR_MS])
    await clock.advance(1)
    expect(minutes).toEqual(Array.from({ length: 60 }, (_, at) => at + 1))
    expect(tasks() - before).toBeLessThan(TASKS_MAX)
  })
})

test.for([{ mode: 'ap' }, { mode: 'ap', conflicts: 'lww' }, { mode: 'cp' }, { mode: 'cp', leader: true }] as const)(
  'expiry in %o: not before its time, and a watcher is told',
  async (options) => {
    await explore(FEW, async ({ nodes: [a, b], clock }) => {
      const values: unknown[] = []
      await a.map('sessions', options).set('k', 'here', { ttlMs: HOUR_MS })
      void b.run(async () => {
        for await (const { value } of b.map('sessions', options).watch()) values.push(value)
      })
      await clock.advance('59m')
      expect(await b.map('sessions', options).get('k')).toBe('here')
      await clock.advance('2m')
      expect(values).toEqual(['here', undefined])
      expect(await b.map('sessions', options).get('k')).toBe(undefined)
      await clock.advance('30d')
      await a.map('sessions', options).set('k', 'again')
      expect(await b.map('sessions', options).get('k')).toBe('again')
    })
  },
)

test('a test that waits for an expiry without advance: is told, and is not taken for hanging', async () => {
  await explore(FEW, async ({ nodes: [a, b] }) => {
    const before = Date.now()
    await a.map('sessions').set('k', 'here', { ttlMs: 60_000 })
    for await (const { value } of b.map('sessions').watch()) if (value === undefined) break
    expect(Date.now() - before).toBeGreaterThanOrEqual(60_000)
  })
})

test('a job of all nodes: runs once at each due time, also while one is killed and after its restart', async () => {
  await explore(FEW, async ({ nodes, faults, clock }) => {
    const runs: number[][] = []
    const job = ({ due }: { readonly due: Date }): unknown => runs.push([due.getUTCHours(), new Date().getUTCMinutes()])
    for (const node of nodes) await node.onStart(() => once(node, 'report', { every: HOUR_MS, onError: () => {} }, job))
    await clock.advance('1m')
    const before = tasks()
    await clock.advance('1h')
    expect(tasks() - before).toBeLessThan(TASKS_MAX)
    faults.kill('a')
    await clock.advance('1h')
    await faults.heal()
    faults.partition(['b'])
    await clock.advance('2h')
    expect(runs).toEqual([1, 2, 3, 4].map((hour) => [hour, 0]))
  })
})

test('a leader and a lock: last through a day, and the timers of listeners follow the clock', async () => {
  await explore(FEW, async ({ nodes: [a, b], clock }) => {
    const events: string[] = []
    const seat = a.campaign('primary')
    seat.on('elected', () => setTimeout(() => events.push('noon'), 12 * HOUR_MS))
    const held = b.withLock('l', () => sleep(23 * HOUR_MS, 'done'))
    const before = tasks()
    await clock.advance('1d')
    expect([await held, seat.generation, events]).toEqual(['done', 1, ['noon']])
    expect(tasks() - before).toBeLessThan(3 * TASKS_MAX)
  })
})

test('the lease of a killed leader: runs out on time, however long it is', async () => {
  await explore(FEW, async ({ nodes: [a, b], faults, clock }) => {
    a.campaign('primary', { leaseMs: 50_000 })
    await clock.advance('1m')
    const next = b.campaign('primary', { leaseMs: 50_000 })
    await clock.advance('5m')
    faults.kill('a')
    await clock.advance('20s')
    expect(next.isLeader).toBe(false)
    await clock.advance('1m')
    expect(next.isLeader).toBe(true)
  })
})

test('a client that the service opens itself: keeps its lock, since nothing is skipped', async () => {
  await explore({ runs: 1 }, async ({ nodes }) => {
    const client = await connect({ replicas: Object.fromEntries(nodes.map(({ id, url }) => [id, url])) })
    expect(await client.withLock('l', () => sleep(30_000, 'done'))).toBe('done')
  })
})

test.for([-1, Number.NaN, Infinity, '1', '1 h', '1w', undefined])(
  'the span %o: gives QUORATE_INVALID_OPTION',
  async (span) => {
    await explore({ runs: 1 }, ({ clock }) =>
      expect(clock.advance(span as never)).rejects.toMatchObject({ code: 'QUORATE_INVALID_OPTION' }),
    )
  },
)
