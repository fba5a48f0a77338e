/** How long the place of a silent replica is kept for its process. */
import { expect, test } from 'vitest'
import { Vacancies } from '../../../src/runtime/membership/vacancies.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

test('the place of a replica: is free after a silence, and at once after a goodbye', () => {
  const silences = new Vacancies({ replicas: 2, freeAfterMs: 100, nowMs: 1_000 })
  // It may be starting.
  expect(silences.isFree(0, 1_099)).toBe(false)
  expect(silences.isFree(0, 1_100)).toBe(true)
  silences.heard(0, 1_150)
  silences.saidGoodbye(1)
  expect([0, 1].map((replica) => silences.isFree(replica, 1_160))).toEqual([false, true])
  silences.heard(1, 1_170)
  expect(silences.isFree(1, 1_180)).toBe(false)
})
