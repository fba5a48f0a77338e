/** The position of a scan over the records of several keyspaces. */
import { expect, test } from 'vitest'
import type { RecordWrite } from '../../../../../src/core/model/records/record.ts'
import { ScanCursor } from '../../../../../src/core/model/records/scan-cursor.ts'

const entry = (key: string): RecordWrite => ({ keyspace: 2, key, record: { kind: 'lww', op: 1, at: 1, value: null } })

test('scan: goes through each keyspace, the last one first, one page at a time', () => {
  const cursor = new ScanCursor([1, 2])
  expect(cursor.request(1)).toEqual({ id: 1, keyspace: 2, after: '' })
  expect(cursor.request(2)).toBeUndefined()
  expect([cursor.expects(1), cursor.expects(2)]).toEqual([true, false])
  cursor.advance({ entries: [entry('a'), entry('b')], done: false })
  expect(['b', 'c'].map((key) => cursor.hasPassed(2, key))).toEqual([true, false])
  expect(cursor.request(3)).toEqual({ id: 3, keyspace: 2, after: 'b' })
  cursor.advance({ entries: [], done: true })
  expect([cursor.hasPassed(2, 'z'), cursor.hasPassed(1, 'a')]).toEqual([true, false])
  expect(cursor.request(4)).toEqual({ id: 4, keyspace: 1, after: '' })
  cursor.advance({ entries: [], done: true })
  expect(cursor.keyspace).toBeUndefined()
})

test('scan: a page that could not be read is requested again', () => {
  const cursor = new ScanCursor([2])
  cursor.request(1)
  cursor.retry()
  expect(cursor.request(2)).toEqual({ id: 2, keyspace: 2, after: '' })
})

test('scan: a page with nothing but damaged records is passed', () => {
  const cursor = new ScanCursor([2])
  cursor.request(1)
  cursor.advance({ entries: [], damaged: ['a', 'b'], done: false })
  expect(cursor.request(2)).toEqual({ id: 2, keyspace: 2, after: 'b' })
})
