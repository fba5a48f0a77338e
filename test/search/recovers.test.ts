/** The judge of Recovers reports calls that break the law, and accepts the nearest ones that do not. */
import { expect, test } from 'vitest'
import { runVirtual } from '../../src/tools/virtual/world.ts'
import { inFolder } from './platform/platform.ts'
import type { Overlapping } from './plan.ts'
import { allowanceMs, judgeDeadlines, judgeRecovery, judgeTurns, type Attempt } from './recovers.ts'
import { Run } from './run.ts'
import { Site } from './site.ts'

const served = (by: string, length: number, tookMs = 100): Attempt[] =>
  Array.from({ length }, () => ({ by, beganAtMs: 0, tookMs }))
const failed = (by: string, length: number): Attempt[] =>
  served(by, length, 5_000).map((attempt) => ({ ...attempt, error: 'QUORATE_TIMEOUT' }))

test.for<[string, Attempt[], string?]>([
  ['is a little slower', served('b', 5, 450)],
  ['is much slower', served('b', 5, 451), 'recovers/slow'],
  ['has one failure', [...served('b', 4), ...failed('b', 1)], 'recovers/refused'],
  ['has a call without an end', [...served('b', 4), ...served('b', 1, Infinity)], 'recovers/refused'],
  ['no longer runs', [], 'recovers/refused'],
])('after the trouble: one of two processes %s', ([, own, kind]) => {
  const before = [...served('a', 5), ...served('b', 5)]
  expect(judgeRecovery({ before, after: [...served('a', 50), ...own] })?.kind).toBe(kind)
})

test.for<[string, Attempt[], number, boolean, string?]>([
  ['all are served', served('b', 30), 10, true],
  ['one fails, though all would fit', [...served('b', 29), ...failed('b', 1)], 10, true, 'recovers/crowd'],
  ['those fail that do not fit', [...served('b', 10), ...failed('b', 20)], 100, true],
  ['fewer are served than fit', [...served('b', 10), ...failed('b', 20)], 50, true, 'recovers/crowd'],
  ['a near process gets few turns', served('b', 2), 10, true, 'recovers/turns'],
  ['a far process gets few turns', served('b', 2), 10, false],
  ['a far process gets none', failed('b', 30), 100, false, 'recovers/turns'],
])('a crowd: %s', ([, own, aloneMs, isEven, kind]) => {
  expect(judgeTurns([...served('a', 30), ...own], { waiting: 60, aloneMs, isEven })?.kind).toBe(kind)
})

test('a single burst: a process may get no turn if one turn of each process takes too long', () => {
  const calls = [...served('a', 30), ...served('b', 30), ...failed('c', 30)]
  const verdicts = [800, 900].map((aloneMs) => judgeTurns(calls, { waiting: 90, aloneMs, isEven: false })?.kind)
  expect(verdicts).toEqual(['recovers/turns', undefined])
})

test('a call: may fail at its timeout, and must not succeed long after it', () => {
  expect([failed('a', 1), served('a', 1, 6_000)].map((calls) => judgeDeadlines(calls)?.kind)).toEqual([
    undefined,
    'recovers/late',
  ])
})

test('the time to recover: ten seconds, and what the spare bandwidth needs for the missed bytes', () => {
  expect([0, 0.25, 0.5].map((share) => allowanceMs({ missedMs: 3_000, share }))).toEqual([10_000, 11_000, 13_000])
})

const NARROWED: Overlapping = {
  seed: 1,
  setting: { storage: 'volume', pods: 2, hasIds: true },
  maps: {},
  load: { kind: 'steady writes', map: { mode: 'ap' }, by: 0, crowd: 1, everyMs: 320, bytes: 20_000, bytesPerMs: 125 },
  steps: [{ kind: 'narrow moment', at: 0, forMs: 3_000, atMs: 0 }],
}

test.for<[string, string[]]>([
  ['ends', []],
  ['goes on unknown to the judge', ['recovers/refused']],
])('a whole run: a narrow moment that %s', ([how, kinds]) =>
  inFolder((folder) =>
    runVirtual(NARROWED, async (world) => {
      const site = new Site(world, NARROWED, folder)
      const narrow = site.narrow.bind(site)
      site.narrow = (isOn) => narrow(isOn || how !== 'ends')
      await new Run(site).play()
      expect([site.findings.map(({ kind }) => kind), site.exceptions.has('overload')]).toEqual([kinds, false])
    }),
  ),
)
