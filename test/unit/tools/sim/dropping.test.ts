/** Keyspaces that are dropped and created again, among all other faults. */
import { expect, test } from 'vitest'
import { checkedRun } from '../../../../src/cli/tools/sim-run.ts'

/** Siblings and last writes, and registers with a leader. */
const SEEDS = [401, 403]

test('keyspaces are dropped: nothing comes back, and every other promise holds', () => {
  const runs = SEEDS.map((seed) => checkedRun({ seed, profile: 'drops', breakage: undefined }))
  const broken = runs.flatMap(({ verdict: { seed, violations } }) => {
    return violations.map((violation) => `npm run sim -- --profile drops --seed ${seed}: ${violation}`)
  })
  expect(broken).toEqual([])
  const dropped = runs.reduce((sum, { run }) => sum + (run?.stats.dropped ?? 0), 0)
  expect(dropped).toBeGreaterThanOrEqual(2 * SEEDS.length)
})

test('replicas that do not tell each other of a drop: are found out', () => {
  const { violations } = checkedRun({ seed: 402, profile: 'drops', breakage: 'drop-untold' }).verdict
  expect(violations.join('\n')).toContain('the replicas do not agree on passing')
})
