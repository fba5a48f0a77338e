/** The model test of the public API. `npm run test:long` tries the seeds up to 2,000. */
import { aroundAll, expect, test } from 'vitest'
import { withWorlds, type RunWorld } from '../../../src/tools/virtual/world.ts'
import { drawPlan } from '../draw.ts'
import { examine } from '../search.ts'

const SEEDS = Array.from({ length: 40 }, (_, at) => at + 1)

let runWorld: RunWorld

aroundAll((runFile) =>
  withWorlds((given) => {
    runWorld = given
    return runFile()
  }),
)

/** Programs with a large `setMany`. */
const WITH_FILLERS = [60, 117, 182]

test.for([...new Set([...SEEDS, ...WITH_FILLERS])])(
  'the program of seed %i: returns only what the manual allows',
  async (seed) => {
    expect((await examine(drawPlan(seed, 'program'), runWorld)).story).toBeUndefined()
  },
)
