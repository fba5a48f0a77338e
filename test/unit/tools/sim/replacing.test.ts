/** Replicas that get another process while the first one still runs, among all other faults. */
import { expect, test } from 'vitest'
import { checkedRun } from '../../../../src/cli/tools/sim-run.ts'
import { simulate } from '../../../../src/tools/sim/index.ts'
import { faultsOf } from './judge.ts'

/** Keyspaces of each kind, and leaders. */
const SEEDS = Array.from({ length: 8 }, (_, seed) => 500 + seed)

test('replicas are replaced: every promise holds', () => {
  const runs = SEEDS.map((seed) => checkedRun({ seed, profile: 'members', breakage: undefined }))
  const broken = runs.flatMap(({ verdict: { seed, violations } }) => {
    return violations.map((violation) => `npm run sim -- --profile members --seed ${seed}: ${violation}`)
  })
  expect(broken).toEqual([])
  const replaced = runs.reduce((sum, { run }) => sum + (run?.stats.replaced ?? 0), 0)
  expect(replaced).toBeGreaterThanOrEqual(SEEDS.length / 2)
})

test.for([
  [545, { mode: 'ap' }],
  [546, { mode: 'cp', leader: true }],
  [547, { mode: 'cp', leader: false }],
] as const)('a member is added beside, seed %i, %o: every promise holds', ([seed, kind]) => {
  const keyspace = { n: 3, r: 2, w: 2, sloppy: false, ...kind }
  const nemesis = { replaced: 3, permanent: false, adds: true }
  const run = simulate({ seed, replicas: 3, keyspace, nemesis, workload: { durationMs: 40_000 } })
  expect(faultsOf(run)).toEqual([])
  expect(run.stats.added).toBe(1)
})

test.for([
  { mode: 'ap', write: 'a and (b or c)' },
  { mode: 'cp', write: '2 of (a, b, c)' },
] as const)('a member is added beside quorums that name replicas, mode $mode: every promise holds', (keyspace) => {
  const run = simulate({ seed: 548, replicas: 3, keyspace, nemesis: { permanent: false, adds: true } })
  expect(faultsOf(run)).toEqual([])
  expect(run.stats.added).toBe(1)
})
