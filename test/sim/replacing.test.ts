/** Replicas that get another process while the first one still runs, among all other faults. */
import { expect, test } from 'vitest'
import { judgedRun } from '../../src/cli/tools/sim-run.ts'
import { simulate } from '../../src/tools/sim/index.ts'
import { faultsOf } from './judge.ts'

/** With a member that is added beside: siblings, registers with a leader, and registers. */
const ADDING = [545, 546, 547]

/** Keyspaces of each kind, and leaders. */
const SEEDS = Array.from({ length: 8 }, (_, seed) => 500 + seed)

test('replicas are replaced: every promise holds', () => {
  const runs = SEEDS.map((seed) => judgedRun({ seed, profile: 'members', breakage: undefined }))
  const broken = runs.flatMap(({ verdict: { seed, violations } }) => {
    return violations.map((violation) => `npm run sim -- --profile members --seed ${seed}: ${violation}`)
  })
  expect(broken).toEqual([])
  const replaced = runs.reduce((sum, { run }) => sum + (run?.stats.replaced ?? 0), 0)
  expect(replaced).toBeGreaterThanOrEqual(SEEDS.length / 2)
})

test('a member is added beside: every promise holds', () => {
  const runs = ADDING.map((seed) => judgedRun({ seed, profile: 'members', breakage: undefined }))
  expect(runs.flatMap(({ verdict: { seed, violations } }) => violations.map((one) => `${seed}: ${one}`))).toEqual([])
  expect(runs.map(({ run }) => run?.stats.added)).toEqual(ADDING.map(() => 1))
})

test.for([
  { mode: 'ap', write: 'a and (b or c)' },
  { mode: 'cp', write: '2 of (a, b, c)' },
] as const)('a member is added beside quorums that name replicas, mode $mode: every promise holds', (keyspace) => {
  const run = simulate({ seed: 548, replicas: 3, keyspace, nemesis: { permanent: false, adds: true } })
  expect(faultsOf(run)).toEqual([])
  expect(run.stats.added).toBe(1)
})
