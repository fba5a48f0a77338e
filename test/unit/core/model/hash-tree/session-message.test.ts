/** Which ranges an answer may tell of, and what it costs to find out. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { PositionRange } from '../../../../../src/core/model/hash-tree/hash-tree.ts'
import { isSoundAnswer } from '../../../../../src/core/model/hash-tree/session-message.ts'
import { holds } from '../../../../support/property.ts'

/** Whether the answer to a `list` of these ranges may leave those for later. */
function mayLeave(ranges: readonly PositionRange[], left: readonly PositionRange[]): boolean {
  const lists = [{ ...(ranges[0] as PositionRange), entries: [] }]
  const answer = { kind: 'differing', id: 1, nodes: [], hashes: [], lists, left, done: 0 } as const
  return isSoundAnswer(answer, { kind: 'list', id: 1, copies: 3, ranges }, () => [0, 1, 2])
}

test('a range of an answer lies within one that was asked for, however those overlap', async () => {
  const [partition, from] = [fc.nat({ max: 2 }), fc.nat({ max: 12 })]
  const anyAsked = fc
    .record({ partition, from, width: fc.integer({ min: 1, max: 12 }) })
    .map(({ width, ...start }) => ({ ...start, to: start.from + width }))
  const anyTold = fc.record({ partition, from: fc.oneof(from, fc.constant(NaN)), to: fc.nat({ max: 24 }) })
  await holds(
    fc.property(fc.array(anyAsked, { minLength: 1 }), anyTold, (asked, told) => {
      const contains = (outer: PositionRange): boolean =>
        outer.partition === told.partition && outer.from <= told.from && told.from < told.to && told.to <= outer.to
      expect(mayLeave(asked, [told])).toBe(asked.some(contains))
    }),
    { numRuns: 2_000 },
  )
})

test('with ten times the ranges, each is looked at less than twice as often', () => {
  const [few = 0, many = 0] = [200, 2_000].map((count) => {
    let looks = 0
    const ranges = Array.from({ length: count }, (_, i) => {
      const from = (i * 7_919) % count
      return {
        get partition(): number {
          looks++
          return 0
        },
        from,
        to: from + 1,
      }
    })
    expect(mayLeave(ranges, ranges)).toBe(true)
    return looks / count
  })
  expect(many).toBeLessThan(2 * few)
})
