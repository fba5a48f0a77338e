/**
 * Transactions in simulated runs: clients move amounts between keys while processes crash, pause and lose messages. Every
 * look at all keys has to find the same sum, and each acknowledged transfer is applied once.
 */
import { expect, test } from 'vitest'
import { simulate, type Breakage, type Fault, type SimulationRun } from '../../../../src/tools/sim/index.ts'

/** About one run in fifty has a crash between a commit and the writes of its keys. The first of these seeds is known to. */
const SEEDS = { first: 146, last: 346 }
const WORKLOAD = {
  transfers: true,
  operations: 1_500,
  durationMs: 30_000,
  clients: 10,
  hasteRate: 0,
  homeRate: 0.5,
  burstRate: 0.5,
  timeoutMs: 3_000,
} as const
/** Each replica in turn, and so whichever leads. */
const CRASHES: readonly Fault[] = Array.from({ length: 28 }, (_, i) => {
  return { kind: 'crash', host: i % 3, moment: 'now', wipes: false, atMs: 1_500 + i * 1_000, forMs: 400 }
})

function crashed(seed: number, breakage?: Breakage): SimulationRun {
  const keyspace = { mode: 'cp', leader: true, r: 2, w: 2 } as const
  const nemesis = { faults: CRASHES, permanent: false }
  return simulate({ seed, replicas: 3, keyspace, workload: WORKLOAD, nemesis, ...(breakage && { breakage }) })
}

test.for([1, 2, 3])('seed %i, whatever is drawn: the sum never changes', (seed) => {
  const workload = { transfers: true, operations: 300, durationMs: 20_000 }
  expect(simulate({ seed, keyspace: { mode: 'cp', leader: true }, workload }).problems).toEqual([])
})

test('leaders that crash: leave every transaction whole, and without their journal they do not', () => {
  let caughtAt: number | undefined
  for (let seed = SEEDS.first; seed <= SEEDS.last && caughtAt === undefined; seed++) {
    if (crashed(seed, 'journal-forgotten').problems.length > 0) caughtAt = seed
  }
  expect(caughtAt).toBeDefined()
  expect(crashed(caughtAt ?? 1).problems).toEqual([])
})
