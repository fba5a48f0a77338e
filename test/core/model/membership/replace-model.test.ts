/** Replacing a member, as it is to be built: that the rules are enough, and that each of them is needed. */
import { describe, expect, test } from 'vitest'
import { Random } from '../../../../src/core/base/random.ts'
import { ReplaceModel, type Omission, type Setting } from './replace-model.ts'

const THREE = { seats: 3, phase1: 2, phase2: 2 }
const FIVE = { seats: 5, phase1: 3, phase2: 3 }

describe('members that are replaced', () => {
  test.for<Setting>([
    { ...THREE, overlaps: false },
    { ...THREE, overlaps: true },
    { ...FIVE, overlaps: false },
    { ...FIVE, overlaps: true },
    { seats: 5, phase1: 4, phase2: 2, overlaps: false },
  ])('$seats, quorums of $phase1 and $phase2, overlaps $overlaps: nothing is lost, and one leads', (setting) => {
    const sums = { joins: 0, terms: 0, observed: 0 }
    for (let seed = 1; seed <= 300; seed++) {
      const model = new ReplaceModel(new Random(seed), setting)
      model.play()
      expect(model.problems, `seed ${seed}`).toEqual([])
      sums.joins += model.joins
      sums.terms += model.terms
      sums.observed += model.observed
    }
    expect(Math.min(sums.joins, sums.terms, sums.observed)).toBeGreaterThan(100)
  })

  test.for<Omission>(['agreement', 'seal', 'session', 'disk', 'since', 'generation', 'lease'])(
    'without the rule of $0: something is lost, or two lead',
    (omits) => {
      let broken = 0
      for (let seed = 1; seed <= 1_500 && broken === 0; seed++) {
        const model = new ReplaceModel(new Random(seed), { ...THREE, overlaps: false, omits })
        model.play()
        if (model.problems.length > 0) broken = seed
      }
      expect(broken).toBeGreaterThan(0)
    },
  )
})
