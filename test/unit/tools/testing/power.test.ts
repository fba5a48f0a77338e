/** What `explore` finds with its default options. With `TEST_EFFORT=long` it prints the runs that each bug takes. */
import { AssertionError } from 'node:assert'
import { describe, expect, test } from 'vitest'
import { explore } from '../../../../src/tools/testing/index.ts'
import { effort } from '../../../support/effort.ts'
import { BUGS } from './bugs.ts'

const RUNS = 100
const SEARCHES = effort({ quick: 1, long: 20 })

describe.for(Object.entries(BUGS))('%s', ([name, service]) => {
  test('is found within the default number of runs', async () => {
    // Each search begins at the seed after the last one's.
    const needed: number[] = []
    let runs = 0
    const searched = explore({ runs: RUNS * SEARCHES + 1 }, async (simulation) => {
      if (needed.length === SEARCHES) throw new Error('all searches have ended')
      const error: unknown = await service(simulation, false).catch((thrown: unknown) => thrown)
      const isFound = error instanceof AssertionError
      if (++runs < RUNS && !isFound) return
      needed.push(isFound ? runs : Infinity)
      runs = 0
    })
    await expect(searched).rejects.toThrow('all searches have ended')
    const sorted = needed.toSorted((a, b) => a - b)
    if (SEARCHES > 1) process.stdout.write(`| ${name} | ${sorted[SEARCHES / 2]} | ${sorted.at(-1)} |\n`)
    expect(needed.filter(Number.isFinite).length / SEARCHES).toBeGreaterThanOrEqual(19 / 20)
  })

  test('its mended twin is not blamed', async () => {
    const explored = explore({ runs: effort({ quick: 10, long: 2 * RUNS }) }, (simulation) => service(simulation, true))
    await expect(explored).resolves.toBeUndefined()
  })
})
