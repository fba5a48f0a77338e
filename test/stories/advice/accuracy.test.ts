/** Advice against what each setting really does. `table.ts` prints the same comparison for the manual. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { effort } from '../../support/effort.ts'
import { compare, TUNED, UNTUNED, verdictsOn } from './trials.ts'

const PAGE = readFileSync(new URL('../../../src/core/advice/README.md', import.meta.url), 'utf8')
const TRIALS = effort({
  quick: TUNED.filter(({ name }) => name === 'three regions, 10 hot keys'),
  long: [...TUNED, ...UNTUNED],
})

test.for(TRIALS)('$name: "never" is true, and the figures are as good as the manual says', async (trial) => {
  const comparisons = await compare(trial)
  const fresh = comparisons.filter(({ advised }) => advised.stale === 'never')
  expect(fresh.map(({ truth }) => truth.staleReads)).toEqual(Array.from({ length: 12 }, () => 0))
  const row = PAGE.split('\n').find((line) => line.startsWith(`| ${trial.name} |`)) ?? ''
  const published = [...row.matchAll(/(\d+) of (\d+)/g)]
  for (const [at, { cells, misses }] of Object.values(verdictsOn(comparisons)).entries()) {
    const [, hits, all] = published[at] ?? []
    expect(cells).toBe(Number(all))
    expect(cells - misses.length, misses.join('\n')).toBeGreaterThanOrEqual(Number(hits))
  }
})
