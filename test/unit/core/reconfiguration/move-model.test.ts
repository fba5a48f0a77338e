/** Moving a group by numbered layouts: that the rules are enough, and that each of them is needed. */
import { expect, test } from 'vitest'
import { effort } from '../../../support/effort.ts'
import { runMoves, type Subject, type Variant } from './move-model.ts'

const seeds = (length: number): number[] => Array.from({ length }, (_, at) => at + 1)
const RUNS = effort({ quick: 60, long: 10_000 })

test.for<Subject>(['values', 'register', 'lease'])(
  '%s: any moves, stale layouts and a lost disk break nothing',
  (subject) => {
    const counts = { moves: 0, calls: 0, jointCalls: 0 }
    for (const seed of seeds(RUNS)) {
      const run = runMoves(seed, subject)
      expect([...run.broken], `seed ${seed}`).toEqual([])
      for (const name of Object.keys(counts) as (keyof typeof counts)[]) counts[name] += run.counts[name]
    }
    expect(Math.min(counts.moves, counts.calls)).toBeGreaterThan(RUNS)
    expect(counts.jointCalls).toBeGreaterThan(RUNS / 4)
  },
)

test.for<readonly [Variant, Subject, string]>([
  ['no-seal', 'values', 'a write is lost'],
  ['no-seal', 'register', 'a chosen change is lost'],
  ['no-seal', 'lease', 'two hold one lease'],
  ['seal-of-too-few', 'values', 'a write is lost'],
  ['seal-of-too-few', 'register', 'a chosen change is lost'],
  ['no-floor', 'register', 'a chosen change is lost'],
  ['lease-not-copied', 'lease', 'two hold one lease'],
  ['term-not-copied', 'lease', 'a token does not rise'],
  ['identity-over-empty-disk', 'values', 'a write is lost'],
  ['identity-over-empty-disk', 'register', 'a chosen change is lost'],
  ['switch-before-gather', 'values', 'a write is lost'],
  ['switch-before-gather', 'lease', 'two hold one lease'],
  ['taken-again-without-free', 'values', 'a deleted value is back'],
])('%s, with %s: %s', ([variant, subject, harm]) => {
  expect(seeds(2_000).some((seed) => runMoves(seed, subject, variant).broken.has(harm))).toBe(true)
})
