/** Keys that move to another member: that the rules are enough for strict reads, and that each of them is needed. */
import { describe, expect, test } from 'vitest'
import { Random } from '../../../../src/core/base/random.ts'
import { EnlargeModel, type Omission } from './enlarge-model.ts'

const STEPS = 600

function play(seed: number, omits?: Omission): EnlargeModel {
  const model = new EnlargeModel(new Random(seed), omits)
  model.play(STEPS)
  return model
}

describe('a member that takes a key over', () => {
  test('with all rules: no strict read misses an acknowledged write', () => {
    let reads = 0
    for (let seed = 1; seed <= 500; seed++) {
      const model = play(seed)
      expect(model.problems, `seed ${seed}`).toEqual([])
      reads += model.readsWithNew
    }
    expect(reads).toBeGreaterThan(500)
  })

  /** Each search begins near what it finds. */
  test.for<readonly [Omission, from: number]>([
    ['confirmation', 90_000],
    ['end', 850],
    ['silence', 100],
    ['session', 7_000],
    ['late-session', 750],
  ])('without the rule of %s: a strict read misses one', ([omits, from]) => {
    let broken = 0
    for (let seed = from; seed < from + 1_500 && broken === 0; seed++) {
      if (play(seed, omits).problems.length > 0) broken = seed
    }
    expect(broken).toBeGreaterThan(0)
  })
})
