/** The strategy for the least load is beaten by no other, also where many nodes are alike and the solver has many ties. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { grid, majority } from '../../../../src/tools/quorum-systems/index.ts'
import { holds } from '../../../support/property.ts'

const [LARGE, SMALL] = [
  { read: 40_000, write: 3_000 },
  { read: 10_000, write: 1_000 },
]
const NODES = 'abcdefghi'.split('')
const rowsOf = (width: number, count: number): string[][] =>
  Array.from({ length: count }, (_, row) => NODES.slice(row * width, (row + 1) * width))
const SYSTEMS = [
  majority(NODES),
  majority(NODES.slice(0, 7)),
  grid(rowsOf(3, 2)),
  grid(rowsOf(2, 3)),
  grid(rowsOf(3, 3)),
]

test('nine nodes that mostly write: have the capacity that the solver HiGHS finds', () => {
  const capacities = { a: LARGE, b: 2_000, c: 1_000, d: LARGE, e: SMALL, f: LARGE, g: SMALL, h: 2_000, i: LARGE }
  expect(majority(NODES).strategy({ readFraction: 0.1, capacities }).capacity).toBeCloseTo(4_185, 0)
})

test('any workload: has a strategy, and none that a bound on the load forces is better', async () => {
  const speeds = fc.array(fc.constantFrom(LARGE, SMALL, 1_000, 2_000, 5_000), { minLength: 9, maxLength: 9 })
  const shares = fc.constantFrom(0, 0.1, 0.25, 0.5, 0.9, 0.99, 1)
  await holds(
    fc.property(fc.constantFrom(...SYSTEMS), speeds, shares, (system, drawn, readFraction) => {
      const capacities = Object.fromEntries(system.nodes.map((node, at) => [node, drawn[at] ?? 1]))
      const workload = { readFraction, capacities }
      const { load } = system.strategy(workload)
      const within = (share: number): number =>
        system.strategy({ ...workload, objective: 'network', loadMax: share * load }).load
      expect(within(1.001)).toBeLessThanOrEqual(1.0011 * load)
      expect(() => within(0.999)).toThrow(/no strategy/i)
    }),
    { numRuns: 200 },
  )
})
