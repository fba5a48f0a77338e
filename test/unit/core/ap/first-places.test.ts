/** Which writes have ranked highest at a replica. */
import { expect, test } from 'vitest'
import { FirstPlaces } from '../../../../src/core/ap/first-places.ts'
import { EMPTY_CONTEXT } from '../../../../src/core/model/records/causal-context.ts'
import { EMPTY_RECORD, mergeDotted, assign } from '../../../../src/core/model/records/dotted-record.ts'
import type { DottedRecord } from '../../../../src/core/model/records/record.ts'

function write(op: number, at: number): DottedRecord {
  return assign(EMPTY_RECORD, op, { op, at, value: Uint8Array.of(op), context: EMPTY_CONTEXT })
}

test('first places: the highest write of each record is remembered with its rivals, and without values', () => {
  const places = new FirstPlaces()
  const both = mergeDotted(write(1, 20), write(2, 10))
  places.note(EMPTY_RECORD)
  places.note(both)
  places.note(mergeDotted(both, write(3, 30)))
  expect(places.of(1)?.siblings).toMatchObject([
    { op: 1, value: null },
    { op: 2, value: null },
  ])
  expect([places.of(2), places.of(3)?.siblings.length]).toEqual([undefined, 3])
})
