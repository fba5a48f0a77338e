/** Simulated elections: one leader at a time and one in each term, with lost messages, restarts and pauses. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { holds } from '../../../support/property.ts'
import { playElections, type PlayResult, type PlaySetting } from './election-play.ts'

const CALM = { voters: 3, candidates: 3, drift: 0.01, spread: 0.01, lossRate: 0, isRough: false }

function rough(changes: Partial<PlaySetting>, seeds = 60): PlayResult[] {
  const setting = { ...CALM, lossRate: 0.1, isRough: true, ...changes }
  return Array.from({ length: seeds }, (_, seed) => playElections({ ...setting, seed }))
}

describe('elections', () => {
  test('clocks within the drift bound: one leader at a time, one in each term, and terms increase', async () => {
    const world = fc.record({
      seed: fc.nat(),
      voters: fc.constantFrom(1, 3, 5),
      candidates: fc.integer({ min: 1, max: 4 }),
      drift: fc.constantFrom(0.01, 0.2),
      lossRate: fc.constantFrom(0, 0.1, 0.3),
      isRough: fc.boolean(),
    })
    const property = fc.property(world, (drawn) => {
      const { overlaps, doubles, generations, unfenced } = playElections({ ...drawn, spread: drawn.drift })
      expect({ overlaps, doubles, unfenced }).toEqual({ overlaps: 0, doubles: 0, unfenced: 0 })
      expect(generations).toEqual(generations.toSorted((a, b) => a - b))
    })
    await holds(property, { numRuns: 150 })
  })

  test('clocks beyond the drift bound: each term still has one leader', () => {
    for (const { doubles } of rough({ spread: 0.5 })) expect(doubles).toBe(0)
  })

  test('no faults: a leader is elected soon, and stays', () => {
    for (let seed = 0; seed < 20; seed++) expect(playElections({ ...CALM, seed, voters: 5 }).elected).toBe(1)
  })

  test('restarts and pauses: leaders are elected', () => {
    for (const { elected } of rough({})) expect(elected).toBeGreaterThan(0)
  })

  test('clocks beyond the drift bound: the test detects two leaders', () => {
    expect(rough({ spread: 0.5 }).some(({ overlaps }) => overlaps > 0)).toBe(true)
  })

  test('voters that lose their votes: the test detects two leaders, or two in one term', () => {
    const results = rough({ wrong: 'vote-not-kept' })
    expect(results.some(({ overlaps, doubles }) => overlaps + doubles > 0)).toBe(true)
  })

  test('voters that do not wait after a restart: the test detects two leaders', () => {
    expect(rough({ wrong: 'no-wait-after-restart' }, 300).some(({ overlaps }) => overlaps > 0)).toBe(true)
  })
})
