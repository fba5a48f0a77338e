/**
 * How the tests assert a fast-check property: the same examples in every run, and a failure says what replays it.
 *
 * `PROPERTY_SEED` draws other examples; `PROPERTY_RUNS` multiplies how many.
 */
import path from 'node:path'
import { assert, type Parameters, type Property } from 'fast-check'
import { expect } from 'vitest'

const SEED = Number(process.env['PROPERTY_SEED'] ?? 20_071_014)
const RUNS = Number(process.env['PROPERTY_RUNS'] ?? 1)

/** Rejects with the smallest counterexample and a command that replays it when `property` does not hold. */
export async function holds<Example>(
  property: Property<Example>,
  options: Omit<Parameters<Example>, 'seed'> = {},
): Promise<void> {
  const replay = replayOf()
  try {
    await assert(property, given(options))
  } catch (error) {
    throw failure(error, replay)
  }
}

/** It begins with what the example threw, since a JSON report and the summary of `.ci/run` leave causes out. */
function failure(error: unknown, replay: string): Error {
  const { cause } = error as Error
  const thrown = cause instanceof Error ? `${cause.message.split('\n', 1).join('')}\n` : ''
  return new Error(`${thrown}${String(error)}\n\n${replay}`, { cause: error })
}

function given<Example>(options: Parameters<Example>): Parameters<Example> {
  return { ...options, seed: SEED, numRuns: (options.numRuns ?? 100) * RUNS }
}

/** What runs the test again that is under way. */
function replayOf(): string {
  const { testPath, currentTestName } = expect.getState()
  const name = currentTestName
    ?.split(' > ')
    .at(-1)
    ?.replaceAll(/[^\w ,:'-]/g, '.')
  const environment = `PROPERTY_SEED=${SEED} PROPERTY_RUNS=${RUNS}`
  return `Replay: ${environment} npm run test:only -- ${path.relative('.', testPath ?? '')} -t "${name ?? ''}"`
}
