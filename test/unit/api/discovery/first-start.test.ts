import { expect, test } from 'vitest'
import { dayIn, whyNotToday } from '../../../../src/api/discovery/first-start.ts'

test.for([
  ['2027-01-30T23:59:59+14:00', false],
  ['2027-01-31T00:00:00+14:00', true],
  ['2027-01-31T23:59:59-12:00', true],
  ['2027-02-01T00:00:00-12:00', false],
] as const)('a start at %s may create the cluster of 31 January: %s', ([instant, may]) => {
  expect(whyNotToday('2027-01-31', Date.parse(instant)) === undefined).toBe(may)
})

test.for(['2027-01-31', ' 2027-01-31\r', '2027-01-31T00:00:00Z', '2027-01-31 00:00:00 +0000 UTC'])(
  'the text %j names that day',
  (text) => {
    expect(dayIn(text)).toBe('2027-01-31')
  },
)
