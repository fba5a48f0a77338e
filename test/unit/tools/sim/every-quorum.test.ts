/**
 * Every N, R and W up to five replicas: where read and write quorums meet no read is stale, and where they do not, stale
 * reads are found by the same judge.
 */
import { expect, test } from 'vitest'
import { checkStrictRegular } from '../../../../src/tools/check/index.ts'
import { simulate, type SimulationRun } from '../../../../src/tools/sim/index.ts'
import { faultsOf } from './judge.ts'

const N_MAX = 5
/** A partial quorum has to be seen stale within so many runs. */
const SEEDS = Array.from({ length: 20 }, (_, i) => i + 1)

interface Quorum {
  readonly n: number
  readonly r: number
  readonly w: number
}

const counts = (n: number): number[] => Array.from({ length: n }, (_, i) => i + 1)
const EVERY: Quorum[] = counts(N_MAX).flatMap((n) => counts(n).flatMap((r) => counts(n).map((w) => ({ n, r, w }))))

function runOf(seed: number, quorum: Quorum): SimulationRun {
  return simulate({
    seed,
    replicas: quorum.n,
    keyspace: { ...quorum, conflicts: 'siblings', repair: 'background' },
    workload: {
      operations: 200,
      durationMs: 20_000,
      keys: ['k1', 'k2'],
      mapRate: 0,
      levelRate: 0,
      weights: [
        ['get', 2],
        ['put', 2],
      ],
    },
  })
}

/** How many reads miss a write that was acknowledged before them: all are judged as if they had promised not to. */
function staleReadsOf({ history }: SimulationRun): number {
  const strict = history.map((line) => ('strict' in line ? { ...line, strict: true } : line))
  return checkStrictRegular(strict).violations.length
}

const promisesOf = ({ history }: SimulationRun): Set<unknown> =>
  new Set(history.flatMap((line) => ('strict' in line && line.f === 'get' ? [line.strict] : [])))

test.for(EVERY.filter(({ n, r, w }) => r + w > n))('n = $n, r = $r, w = $w: no read is stale', (quorum) => {
  const run = runOf(1, quorum)
  expect(faultsOf(run)).toEqual([])
  expect(promisesOf(run)).toEqual(new Set([true]))
  expect(staleReadsOf(run)).toBe(0)
})

test.for(EVERY.filter(({ n, r, w }) => r + w <= n))('n = $n, r = $r, w = $w: some reads are stale', (quorum) => {
  const isStale = (seed: number): boolean => {
    const run = runOf(seed, quorum)
    expect(faultsOf(run)).toEqual([])
    // The last reads of a run ask all replicas.
    expect(promisesOf(run)).toContain(false)
    return staleReadsOf(run) > 0
  }
  expect(SEEDS.some((seed) => isStale(seed))).toBe(true)
})
