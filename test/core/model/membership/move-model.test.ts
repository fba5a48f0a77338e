/** Moving a group by numbered layouts, as it is to be built: that the rules are enough, and that each of them is needed. */
import { expect, test } from 'vitest'
import { effort } from '../../../effort.ts'
import { runMoves, type Variant } from './move-model.ts'

const SEEDS = Array.from({ length: effort({ quick: 3_000, long: 100_000 }) }, (_, at) => at + 1)

test('any moves among calls, stale layouts and lost disks: break nothing', () => {
  const counts = { moves: 0, reads: 0, rounds: 0, leases: 0, collected: 0 }
  for (const seed of SEEDS) {
    const run = runMoves(seed)
    expect([...run.broken], `seed ${seed}`).toEqual([])
    for (const name of Object.keys(counts) as (keyof typeof counts)[]) counts[name] += run.counts[name]
  }
  expect(Math.min(...Object.values(counts))).toBeGreaterThan(SEEDS.length)
})

test.for<readonly [Variant, string]>([
  ['no-seal', 'a write is lost'],
  ['seal-of-too-few', 'a write is lost'],
  ['no-floor', 'a chosen change is lost'],
  ['lease-not-copied', 'two hold one lease'],
  ['identity-over-empty-disk', 'a chosen change is lost'],
  ['switch-before-gather', 'a write is lost'],
  ['taken-again-without-free', 'a deleted value is back'],
  ['collected-without-seal', 'a deleted value is back'],
])('%s: %s', ([variant, harm]) => {
  expect(SEEDS.some((seed) => runMoves(seed, variant).broken.has(harm))).toBe(true)
})
