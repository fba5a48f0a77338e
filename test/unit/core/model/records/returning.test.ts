import { expect, test } from 'vitest'
import { EMPTY_CONTEXT } from '../../../../../src/core/model/records/causal-context.ts'
import { deltaOf, mergeDotted } from '../../../../../src/core/model/records/dotted-record.ts'
import { highestOf, LOWEST_RANK, placed } from '../../../../../src/core/model/records/rank.ts'
import type { DottedRecord } from '../../../../../src/core/model/records/record.ts'
import { belowLaterWrites } from '../../../../../src/core/model/records/returning.ts'

function written(actor: number, at: number, by?: string): DottedRecord {
  return deltaOf({ op: actor, at, by, value: Uint8Array.of(actor), context: EMPTY_CONTEXT }, { actor, counter: 1 })
}

function updated(actor: number, at: number, mayBeStale = false): DottedRecord {
  return written(actor, at, placed({ op: actor, at }, { kind: 'update', rank: LOWEST_RANK, mayBeStale }))
}

const OLD = written(1, 100)
const lowered = (held: DottedRecord): DottedRecord => belowLaterWrites({ returning: OLD, held }) as DottedRecord

test.for<[string, DottedRecord]>([
  ['an update of the absent key', updated(2, 200)],
  ['such an update at a weak level', updated(2, 200, true)],
  [
    'such an update of 0.5.0',
    written(2, 200, placed({ op: 2, at: 200 }, { kind: 'update', rank: { at: 0, actor: 0, step: 0 } })),
  ],
])('a value that returns after %s: is its sibling, and ranks lower', ([, held]) => {
  const { siblings } = mergeDotted(held, lowered(held))
  expect([siblings.length, highestOf(siblings)?.op]).toEqual([2, 2])
})

test.for<[string, DottedRecord | undefined]>([
  ['nothing', undefined],
  ['a later set', written(2, 200)],
  ['an earlier update', updated(2, 50)],
  ['itself', mergeDotted(OLD, updated(2, 200))],
])('a value that returns beside %s: is unchanged', ([, held]) => {
  expect(belowLaterWrites({ returning: OLD, held })).toBe(OLD)
})

test('replicas that have taken the original and the copy: converge on the copy', () => {
  const held = updated(2, 200)
  const withCopy = mergeDotted(held, lowered(held))
  expect(mergeDotted(mergeDotted(held, OLD), withCopy)).toEqual(withCopy)
  expect(mergeDotted(withCopy, lowered(withCopy))).toEqual(withCopy)
})
