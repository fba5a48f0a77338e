import { expect, test } from 'vitest'
import { ConflictReports, reportIn } from '../../../../src/core/ap/conflict-reports.ts'
import { CountQuorum } from '../../../../src/core/model/quorum/quorum.ts'
import { clockContext, EMPTY_CONTEXT, withDot } from '../../../../src/core/model/records/causal-context.ts'
import { deltaOf } from '../../../../src/core/model/records/dotted-record.ts'

const TWO_OF_THREE = new CountQuorum(2, 0b111, '2 of 3')
const [OWN, OTHER] = [
  { actor: 1, counter: 1 },
  { actor: 2, counter: 1 },
]
const context = withDot(EMPTY_CONTEXT, OTHER)
const HIGHER = deltaOf({ op: 9, at: 500, value: null, context: EMPTY_CONTEXT }, OTHER)

test.for([
  ['nothing', undefined],
  ['recovering', EMPTY_CONTEXT],
  ['newer', clockContext({ at: 5, op: 6 })],
  ['siblings', context],
] as const)('an answer that reports %s: is decoded as that', ([kind, beside]) => {
  expect(reportIn({ beside }).kind).toBe(kind)
})

test.for([
  [0b011, false],
  [0b111, true],
] as const)('one replica is recovering, and %i have stored the write: the report is complete: %s', ([stored, is]) => {
  const reports = new ConflictReports()
  reports.add(0, { kind: 'recovering' })
  expect(reports.summary(TWO_OF_THREE, stored).isReported).toBe(is)
})

test('one replica has a higher version: it counts only unless the others are a quorum', () => {
  const reports = new ConflictReports()
  reports.addRanks(0, HIGHER, OWN)
  reports.add(0, { kind: 'siblings', context })
  expect(reports.summary(TWO_OF_THREE, 0b011)).toMatchObject({ beside: context, outrankedBy: { at: 500, actor: 2 } })
  expect(reports.summary(TWO_OF_THREE, 0b111)).toEqual({ beside: undefined, isReported: true })
})

test('several newer writes: the newest is kept', () => {
  const reports = new ConflictReports()
  for (const at of [5, 9, 7]) reports.add(0, { kind: 'newer', stamp: { at, op: 1 } })
  expect(reports.newer?.at).toBe(9)
})
