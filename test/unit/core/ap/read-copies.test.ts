import { expect, test } from 'vitest'
import { ReadCopies } from '../../../../src/core/ap/read-copies.ts'
import { ABSENT, digestOf } from '../../../../src/core/model/records/merge.ts'
import type { LwwRecord } from '../../../../src/core/model/records/record.ts'

const recordAt = (at: number): LwwRecord => ({ kind: 'lww', op: 1, at, value: new Uint8Array(1) })
const [OLD, NEW] = [recordAt(1), recordAt(2)]
const full = (record: LwwRecord) => ({ digest: digestOf(record), record })
const digest = (record: LwwRecord) => ({ digest: digestOf(record), record: undefined })

function merged(...answers: Parameters<ReadCopies['add']>[1][]): ReadCopies {
  const copies = new ReadCopies(3)
  answers.forEach((answer, position) => copies.add(position, answer))
  copies.merge((1 << answers.length) - 1, (record) => record)
  return copies
}

test('a record and an equal digest: both replicas are current', () => {
  expect(merged(full(NEW), digest(NEW))).toMatchObject({ merged: NEW, current: 0b11, stale: 0, known: 0b11 })
})

test('a record and another digest: the second replica is neither current nor stale, since it may be newer', () => {
  expect(merged(full(OLD), digest(NEW))).toMatchObject({ merged: OLD, current: 0b01, stale: 0, known: 0b01 })
})

test('an old record, none, and a new one: the first two replicas are stale', () => {
  const copies = merged(full(OLD), { digest: ABSENT, record: undefined }, full(NEW))
  expect(copies).toMatchObject({ merged: NEW, current: 0b100, stale: 0b011 })
})

test('a merged record that is left out: the next merge has the others', () => {
  const copies = merged(full(OLD), full(NEW))
  copies.leaveOutMerged()
  copies.merge(copies.full, (record) => record)
  expect(copies).toMatchObject({ merged: OLD, current: 0b01, leftOut: 0b10 })
})
