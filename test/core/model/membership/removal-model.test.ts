/** Removing a member that is being added: it is removed everywhere or stays, and each rule is needed for that. */
import { expect, test } from 'vitest'
import { Random } from '../../../../src/core/base/random.ts'
import { RemovalModel, type RemovalOmission } from './removal-model.ts'

const STEPS = 120
/** News need so long at most to reach all. */
const STEPS_MAX = 5_000

function outcomesOf(runs: number, omits?: RemovalOmission): ReadonlySet<string | undefined> {
  const outcomes = new Set<string | undefined>()
  for (let seed = 1; seed <= runs; seed++) {
    const model = new RemovalModel(new Random(seed), omits)
    for (let step = 0; step < STEPS && model.outcome !== 'both'; step++) model.step()
    for (let step = STEPS; step < STEPS_MAX && model.outcome === undefined; step++) model.step()
    outcomes.add(model.outcome)
  }
  return outcomes
}

test('a member that is removed while it joins: all agree on one of the two', () => {
  expect(outcomesOf(1_000)).toEqual(new Set(['joined', 'removed']))
})

test.for(['refusal', 'removing'] as const)('without the rule of %s: some remove it, and others use it', (omits) => {
  expect(outcomesOf(1_000, omits)).toContain('both')
})
