/** Changing the quorums of a keyspace: that the rules are enough for strict reads, and that each of them is needed. */
import { describe, expect, test } from 'vitest'
import { Random } from '../../../../src/core/base/random.ts'
import { AlterModel, STRICT, type Omission } from './alter-model.ts'

const STEPS = 400

function play(seed: number, omits?: Omission): AlterModel {
  const random = new Random(seed)
  const model = new AlterModel(random, { before: random.pick(STRICT), after: random.pick(STRICT) }, omits)
  model.play(STEPS)
  return model
}

describe('quorums that change', () => {
  test('with all rules: no strict read misses an acknowledged write', () => {
    let reads = 0
    for (let seed = 1; seed <= 2_000; seed++) {
      const model = play(seed)
      expect(model.problems, `seed ${seed}`).toEqual([])
      reads += model.newReads
    }
    expect(reads).toBeGreaterThan(2_000)
  })

  test.for<Omission>(['both', 'confirmation', 'refusal', 'closing', 'copy'])(
    'without the rule of %s: a strict read misses one',
    (omits) => {
      let broken = 0
      for (let seed = 1; seed <= 3_000 && broken === 0; seed++) if (play(seed, omits).problems.length > 0) broken = seed
      expect(broken).toBeGreaterThan(0)
    },
  )
})
