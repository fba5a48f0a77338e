/**
 * The model test of the public API: drawn programs on real nodes in virtual time, judged by the values that their callers see.
 * `PROPERTY_SEED=7 PROPERTY_RUNS=20 npm run test:only -- test/library/model` tries more.
 */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { effort } from '../effort.ts'
import { holdsAsync } from '../property.ts'
import { faultyProgram, healthyProgram } from './programs.ts'
import { findings } from './rules.ts'
import { run } from './run.ts'

test.for([
  ['slow links and wrong clocks', healthyProgram, true],
  ['cuts, pauses, crashes and drains', faultyProgram, false],
] as const)(
  'any program under %s: returns only what the manual allows',
  { timeout: 3_600_000 },
  async ([, programs, isHealthy]) => {
    const property = fc.asyncProperty(programs, async (program) => {
      const found = findings(await run(program), { isHealthy })
      expect(found.length, found.join('\n')).toBe(0)
    })
    await holdsAsync(property, { numRuns: effort({ quick: 10, long: 500 }), includeErrorInReport: true })
  },
)
