import { expect, test } from 'vitest'
import { needsFlushAt, type PutPlan } from '../../../../src/core/ap/put-plan.ts'
import { CountQuorum } from '../../../../src/core/model/quorum/quorum.ts'

test.for([
  ['held', 2, false],
  ['merges', 2, false],
  ['held', 1, true],
  ['current', 2, true],
] as const)('a write that replaces %s with W = %i: waits for its coordinating replica: %s', ([replaces, w, waits]) => {
  const plan: Partial<PutPlan> = { replaces, write: { quorum: new CountQuorum(w, 0b111, '') } as never }
  expect(needsFlushAt(0, plan as PutPlan)).toBe(waits)
})
