/**
 * What a job promises, in simulated time: clocks that differ, lost answers, lost locks and deaths, drawn from a seed.
 */
import { property, constantFrom, integer, record } from 'fast-check'
import { expect, test } from 'vitest'
import { every } from '../../../../src/adapters/schedule/timetable.ts'
import type { ErrorCode } from '../../../../src/core/base/errors.ts'
import { holds } from '../../../support/property.ts'
import { START, World, type Run, type WorldOptions } from './world.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

const EVERY_MS = 60_000
const MINUTES = 8

const CALM: WorldOptions = {
  seed: 1,
  processes: 3,
  plan: { next: every(EVERY_MS), lateMs: Infinity, atLeastOnce: false },
  faults: 0,
  locks: true,
  compares: true,
  jobMs: 5_000,
  skewMs: 0,
}

const drawn = record({
  seed: integer({ min: 0, max: 2 ** 32 }),
  processes: integer({ min: 1, max: 4 }),
  faults: constantFrom(0.02, 0.2),
  jobMs: constantFrom(10, 20_000, 100_000),
  skewMs: constantFrom(0, 100, 90_000),
})

/** Kills one process on the way, and then leaves the others alone. */
async function troubled(options: WorldOptions): Promise<World> {
  const world = new World(options)
  await world.until(START + (MINUTES / 2) * EVERY_MS)
  if (options.processes > 1) world.kill(0)
  await world.until(START + MINUTES * EVERY_MS)
  world.heal()
  await world.until(START + (MINUTES + 4) * EVERY_MS)
  return world
}

function dueTwice(runs: readonly Run[]): readonly number[] {
  const dues = runs.map(({ due }) => due)
  return dues.filter((due, index) => dues.indexOf(due) !== index)
}

test('at most once: no due time begins twice, whatever becomes of clocks, answers, locks and processes', async () => {
  let runs = 0
  const law = property(drawn, constantFrom(true, false), async (options, locks) => {
    const world = await troubled({ ...CALM, ...options, locks })
    runs += world.runs.length
    expect(dueTwice(world.runs)).toEqual([])
    const healed = START + MINUTES * EVERY_MS
    expect(world.runs.some(({ startedAt }) => startedAt > healed)).toBe(true)
  })
  await holds(law, { numRuns: 40 })
  expect(runs).toBeGreaterThan(40 * 4)
})

test('at most once: writes that do not compare are noticed', async () => {
  const found: number[] = []
  for (let seed = 0; seed < 10 && found.length === 0; seed++) {
    const world = await troubled({ ...CALM, seed, locks: false, compares: false })
    found.push(...dueTwice(world.runs))
  }
  expect(found.length).toBeGreaterThan(0)
})

test('at least once: the job ends for each due time, or for a later one that came meanwhile', async () => {
  let repeated = 0
  const law = property(drawn, async (options) => {
    const plan = { ...CALM.plan, atLeastOnce: true }
    const { runs } = await troubled({ ...CALM, ...options, plan })
    repeated += dueTwice(runs).length
    const ended = runs.filter(({ endedAt }) => endedAt !== undefined)
    for (const { due } of runs.slice(0, -1)) expect(ended.some((run) => run.due >= due)).toBe(true)
    expect(ended.some(({ due }) => due >= START + MINUTES * EVERY_MS - options.skewMs)).toBe(true)
  })
  await holds(law, { numRuns: 40 })
  expect(repeated).toBeGreaterThan(0)
})

test('locks that hold: runs do not overlap', async () => {
  const law = property(drawn, constantFrom(true, false), async (options, atLeastOnce) => {
    const { runs } = await troubled({ ...CALM, ...options, plan: { ...CALM.plan, atLeastOnce } })
    for (const { startedAt, endedAt = startedAt } of runs) {
      expect(runs.filter((other) => other.startedAt > startedAt && other.startedAt < endedAt)).toEqual([])
    }
  })
  await holds(law, { numRuns: 20 })
})

test.for([true, false])('without faults, at least once %s: each due time has one run', async (atLeastOnce) => {
  const world = new World({ ...CALM, skewMs: 2_000, plan: { ...CALM.plan, atLeastOnce } })
  await world.until(START + MINUTES * EVERY_MS)
  const first = every(EVERY_MS)(START)
  const expected = Array.from({ length: MINUTES }, (_, index) => first + index * EVERY_MS)
  expect(world.runs.map(({ due }) => due)).toEqual(expected)
  expect(world.told).toEqual([])
})

test.for([
  { lateMs: Infinity, pauseMs: 0 },
  { lateMs: 5_000, pauseMs: EVERY_MS },
])(
  'a job longer than its interval, late by $lateMs ms at most: catches up the latest due time, or skips it',
  async (row) => {
    const world = new World({ ...CALM, processes: 1, jobMs: 1, plan: { ...CALM.plan, lateMs: row.lateMs } })
    world.lastsMs = 2.5 * EVERY_MS
    await world.until(START + 12 * EVERY_MS)
    const [first, second] = world.runs as [Run, Run]
    const due = first.due + 2 * EVERY_MS + row.pauseMs
    expect([second.due, second.startedAt >= due]).toEqual([due, true])
    expect(second.startedAt - (first.endedAt as number) < 1_000).toBe(row.pauseMs === 0)
  },
)

test('close: interrupts the run, and the others go on', async () => {
  const world = new World({ ...CALM, plan: { ...CALM.plan, atLeastOnce: true } })
  world.lastsMs = 30_000
  const first = every(EVERY_MS)(START)
  await world.until(first + 10_000)
  world.close((world.runs[0] as Run).process)
  await world.until(first + 50_000)
  expect(world.runs.map(({ due, endedAt }) => [due, endedAt !== undefined])).toEqual([
    [first, false],
    [first, true],
  ])
  expect(new Set(world.runs.map(({ process }) => process)).size).toBe(2)
})

test.for([true, false])(
  'a lock that is lost at any moment, at least once %s: no run begins under it',
  async (atLeastOnce) => {
    const first = every(EVERY_MS)(START)
    const ends = new Set<string>()
    for (let heldMs = 0; heldMs < 130; heldMs += 5) {
      const world = new World({ ...CALM, processes: 1, plan: { ...CALM.plan, atLeastOnce } })
      world.lastsMs = 1_000
      world.locksEndMs.push(heldMs)
      await world.until(first + 30_000)
      const [run] = world.runs
      const isInterrupted = run?.endedAt === undefined
      ends.add(isInterrupted ? 'interrupted' : 'whole')
      expect(run).toMatchObject({ due: first, beganLost: false })
      // Only a run that was under way is a reason for a warning.
      expect(world.told.length).toBe(isInterrupted ? 1 : 0)
    }
    expect(ends.size).toBe(2)
  },
)

test('a lock that is lost every time: is told', async () => {
  const world = new World({ ...CALM, processes: 1 })
  world.locksEndMs.push(...Array.from({ length: 100 }, () => 0))
  await world.until(every(EVERY_MS)(START) + 50_000)
  expect(world.told.map(String)).toEqual([expect.stringContaining('lost before the run began')])
})

const OUTAGES: readonly { readonly codes: readonly ErrorCode[] }[] = [
  { codes: ['QUORATE_TIMEOUT'] },
  { codes: ['QUORATE_UNAVAILABLE'] },
  { codes: ['QUORATE_UNAVAILABLE', 'QUORATE_TIMEOUT', 'QUORATE_PREEMPTED'] },
]

test.for(OUTAGES)('an outage with $codes: is told once, when it has lasted half a minute', async ({ codes }) => {
  const world = new World({ ...CALM, processes: 1 })
  for (const told of [0, 1]) {
    const due = every(EVERY_MS)(world.nowMs)
    await world.until(due - 1)
    world.outage = codes
    await world.until(due + 29_000)
    expect(world.told).toHaveLength(told)
    await world.until(due + 45_000)
    expect(world.told).toHaveLength(told + 1)
    await world.until(due + 3 * EVERY_MS)
    world.outage = []
    await world.until(due + 3.5 * EVERY_MS)
    expect(world.told).toHaveLength(told + 1)
    expect(world.runs.at(-1)?.due).toBe(due + 3 * EVERY_MS)
  }
})

test.for([-3_600_000, 3_600_000])('a clock that is set by %i ms in an outage: does not move its report', async (ms) => {
  const world = new World({ ...CALM, processes: 1 })
  world.outage = ['QUORATE_UNAVAILABLE']
  await world.until(START + 8_000)
  world.stepMs = ms
  await world.until(START + 29_000)
  expect(world.told).toEqual([])
  await world.until(START + 45_000)
  expect(world.told).toHaveLength(1)
})

test('an outage that outlasts lateMs: is told, and the next due time has its run', async () => {
  const world = new World({ ...CALM, processes: 1, plan: { ...CALM.plan, lateMs: 2_000 } })
  const due = every(EVERY_MS)(START)
  await world.until(due - 1)
  world.outage = ['QUORATE_UNAVAILABLE']
  await world.until(due + 45_000)
  expect(world.told).toHaveLength(1)
  world.outage = []
  await world.until(due + 1.5 * EVERY_MS)
  expect(world.runs.map((run) => run.due)).toEqual([due + EVERY_MS])
})

test('runs in a row that end although their lock is lost: are told once', async () => {
  const world = new World({ ...CALM, processes: 1, plan: { ...CALM.plan, next: every(1_000), atLeastOnce: true } })
  world.lastsMs = 500
  world.jobsIgnoreLoss = true
  world.locksEndMs.push(...Array.from({ length: 100 }, () => 200))
  await world.until(START + 20_000)
  expect(world.runs.length).toBeGreaterThan(5)
  expect(world.told).toMatchObject([{ code: 'QUORATE_FENCED' }])
})

test('short outages before and after a long run: are not told', async () => {
  const world = new World({ ...CALM, processes: 1, plan: { ...CALM.plan, atLeastOnce: true } })
  const due = every(EVERY_MS)(START)
  world.lastsMs = 40_000
  for (const from of [due - 1, due + 44_000]) {
    await world.until(from)
    world.outage = ['QUORATE_TIMEOUT']
    await world.until(from + 4_000)
    world.outage = []
  }
  await world.until(due + 59_000)
  expect(world.runs).toMatchObject([{ due, endedAt: expect.closeTo(due + 46_000, -3) as number }])
  expect(world.told).toEqual([])
})

test('a long wait for the lock of a run in another process: is not told', async () => {
  const world = new World({ ...CALM, plan: { ...CALM.plan, atLeastOnce: true } })
  world.lastsMs = 5 * EVERY_MS
  await world.until(START + 5 * EVERY_MS)
  expect(world.runs).toHaveLength(1)
  expect(world.told).toEqual([])
})

test('a clock that is ahead: others say so, and go on once the register is deleted', async () => {
  const world = new World({ ...CALM, processes: 2 })
  await world.until(START + EVERY_MS)
  const before = world.runs.length
  world.store({ due: START + 365 * 24 * 3_600_000, by: 'ahead' })
  await world.until(START + 3 * EVERY_MS)
  expect(world.runs.length).toBe(before)
  expect(world.told.map(String)).toContainEqual(expect.stringContaining('more than an hour ahead'))
  world.store(undefined)
  await world.until(START + 7 * EVERY_MS)
  expect(world.runs.length).toBeGreaterThan(before + 1)
  expect(dueTwice(world.runs)).toEqual([])
})

test('a clock that was ahead by less than an hour: each process says once that runs are skipped, and they resume', async () => {
  const world = new World({ ...CALM, processes: 2 })
  await world.until(START + EVERY_MS)
  const [before, due] = [world.runs.length, START + 1_200_000]
  world.store({ due, by: 'ahead' })
  await world.until(due)
  expect(world.runs.length).toBe(before)
  expect(world.told.map(String)).toEqual(
    [0, 1].map(() => expect.stringContaining('skips all runs until then') as string),
  )
  await world.until(due + 3 * EVERY_MS)
  expect(world.runs.length).toBeGreaterThan(before)
})
