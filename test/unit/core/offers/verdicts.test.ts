/** The tables of docs/internals/offers.md: receipts, deleted keys, and what a sender may erase. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { EMPTY_CONTEXT } from '../../../../src/core/model/records/causal-context.ts'
import { assign, EMPTY_RECORD, mergeDotted } from '../../../../src/core/model/records/dotted-record.ts'
import { digestOf } from '../../../../src/core/model/records/merge.ts'
import type { DottedRecord, LwwRecord, RegisterRecord } from '../../../../src/core/model/records/record.ts'
import {
  fateOf,
  isCovered,
  mayResurrect,
  type Fate,
  type RecordKind,
  type OfferReply,
} from '../../../../src/core/offers/verdicts.ts'
import { holds } from '../../../support/property.ts'

const VALUE = new Uint8Array([1])

function written(
  before: DottedRecord,
  actor: number,
  value: Uint8Array | null = VALUE,
  context = before.context,
): DottedRecord {
  return mergeDotted(before, assign(before, actor, { op: 1, at: 900, value, context }))
}

const lww = (at: number, value: Uint8Array | null = VALUE): LwwRecord => ({ kind: 'lww', op: 1, at, value })
const FIRST = written(EMPTY_RECORD, 1)
const DELETED = written(FIRST, 1, null)

test('a receipt: is given exactly if merging would change nothing', async () => {
  const steps = fc.array(fc.tuple(fc.nat(2), fc.constantFrom('write', 'blind', 0, 1, 2)), { maxLength: 12 })
  await holds(
    fc.property(steps, (drawn) => {
      const copies: [DottedRecord, DottedRecord, DottedRecord] = [FIRST, FIRST, FIRST]
      for (const [at, step] of drawn) {
        const own = copies[at] as DottedRecord
        copies[at] =
          typeof step === 'number'
            ? mergeDotted(own, copies[step] as DottedRecord)
            : written(own, at + 1, VALUE, step === 'blind' ? EMPTY_CONTEXT : own.context)
      }
      const [offered, held] = copies
      expect(isCovered({ offered, held })).toBe(digestOf(mergeDotted(held, offered)) === digestOf(held))
    }),
  )
})

function register(counter: number, revision: number): RegisterRecord {
  const ballot = { counter, proposer: 1, step: 0 }
  const state = { value: VALUE, revision, operations: [], forgottenAt: 0, proposers: [], token: 0 }
  return { kind: 'register', promised: ballot, accepted: ballot, state }
}

test.for([
  ['the same version', FIRST, FIRST, true],
  ['a delete', FIRST, DELETED, true],
  ['nothing', FIRST, undefined, false],
  ['an older value', lww(2), lww(1), false],
  ['the same value', lww(2), lww(2), true],
  ['a newer value', lww(2), lww(3), true],
  ['a later state', register(2, 2), register(3, 3), true],
  ['a lower ballot', register(2, 2), register(1, 2), false],
  ['an earlier state at a higher ballot', register(2, 2), register(3, 1), false],
  ['nothing, for a register that was only promised', register(0, 0), undefined, true],
] as const)('the receipt of a replica that holds %s', ([, offered, held, receipt]) => {
  expect(isCovered({ offered, held })).toBe(receipt)
})

test.for([
  ['nothing was collected', FIRST, undefined, undefined, false],
  ['a value, even one that is newer than all tombstones', FIRST, undefined, 5, true],
  ['a value beside one that was written anew', FIRST, written(EMPTY_RECORD, 2), 5, true],
  ['a value that has seen the stored one', written(FIRST, 2), FIRST, 5, false],
  ['a value that has seen only a tombstone', written(DELETED, 2), DELETED, 5, true],
  ['a delete', DELETED, undefined, 5, false],
  ['an lww value up to the newest tombstone', lww(5), undefined, 5, true],
  ['an lww value above it', lww(6), undefined, 5, false],
  ['an lww delete', lww(4, null), undefined, 5, false],
] as const)('whether a merge may bring a deleted key back: %s', ([, offered, held, collectedUpTo, may]) => {
  expect(mayResurrect({ offered, held }, { collectedUpTo, wallMs: 0 })).toBe(may)
})

/** A star marks a replica in memory. */
test.for<[string, RecordKind, Fate]>([
  ['stored conflict', 'ap', 'diverged'],
  ['undecided undecided', 'register', 'diverged'],
  ['stored deleted stored', 'ap', 'safe'],
  ['stored stored refused', 'ap', 'placed'],
  ['stored stored*', 'ap', 'placed'],
  ['deleted deleted*', 'ap', 'safe'],
  ['stored unknown', 'ap', 'placed'],
  ['stored undecided', 'ap', 'placed'],
  ['refused undecided', 'ap', 'unplaced'],
  ['undecided undecided', 'ap', 'undecided'],
  ['', 'agreed', 'unplaced'],
  ['undecided undecided', 'agreed', 'safe'],
  ['undecided undecided*', 'agreed', 'placed'],
  ['undecided refused', 'agreed', 'placed'],
  ['refused refused', 'agreed', 'unplaced'],
])('the answers "%s" about a record of kind %s: it is %s', ([answers, kind, fate]) => {
  const replies = (answers.match(/\S+/g) ?? []).map((answer) => ({
    verdict: answer.replace('*', '') as OfferReply['verdict'],
    isLessDurable: answer.endsWith('*'),
  }))
  expect(fateOf(replies, kind)).toBe(fate)
})
