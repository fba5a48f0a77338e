/** The quorums of a keyspace change again and again while calls and faults go on. */
import { expect, test } from 'vitest'
import { checkedRun } from '../../../../src/cli/tools/sim-run.ts'
import { simulate, type SimulateOptions } from '../../../../src/tools/sim/index.ts'
import { faultsOf } from './judge.ts'

/** Siblings or the last write, and registers. */
const SEEDS = [12, 14]

test('quorums change among all other faults: every promise holds', () => {
  const runs = SEEDS.map((seed) => checkedRun({ seed, profile: 'drops', breakage: undefined }))
  const broken = runs.flatMap(({ verdict: { seed, violations } }) => {
    return violations.map((violation) => `npm run sim -- --profile drops --seed ${seed}: ${violation}`)
  })
  expect(broken).toEqual([])
  for (const { run } of runs) expect(run?.stats.altered).toBeGreaterThan(1)
})

test('a write quorum that is an expression can be changed too', () => {
  expect(faultsOf(simulate({ seed: 71, drops: true, alters: true }))).toEqual([])
})

/** A network that loses much, and nothing that repairs what it has lost. */
const HARSH: Omit<SimulateOptions, 'seed'> = {
  replicas: 3,
  alters: true,
  exchangeMs: 0,
  horizonMs: 0,
  workload: { durationMs: 30_000, operations: 300, clients: 8, mapRate: 0, sessionRate: 0, thinkMs: 300 },
  keyspace: { mode: 'ap', n: 3, r: 2, w: 2, repair: 'off', sloppy: false },
  nemesis: { permanent: false, classes: ['partition', 'crash'], conditions: { lossRate: 0.15 } },
}
const REGISTERS = { replicas: 5, keyspace: { mode: 'cp', n: 5, r: 3, w: 3, repair: 'off', sloppy: false } } as const

test.for([
  ['alter-uncopied', 15, {}],
  ['alter-unrefused', 2, {}],
  ['alter-unrefused', 165, REGISTERS],
] as const)('%s is found out, with seed %i', ([breakage, seed, options]) => {
  const setting = { ...HARSH, ...options, seed }
  expect(faultsOf(simulate({ ...setting, breakage })).join('\n')).toMatch(/stale|linearizable/)
})
