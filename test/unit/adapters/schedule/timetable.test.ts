/**
 * Due times: against a slow search, and over the ends of daylight saving.
 */
import { Cron } from 'croner'
import { integer, property } from 'fast-check'
import { expect, test } from 'vitest'
import { at, every, latestDue } from '../../../../src/adapters/schedule/timetable.ts'
import { holds } from '../../../support/property.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

test('latestDue: equals a search step by step', async () => {
  const times = integer({ min: 0, max: 2_000 })
  const slow = (length: number, after: number, until: number): number | undefined => {
    for (let one = until; one > after; one--) if (one % length === 0) return one
    return undefined
  }
  await holds(
    property(integer({ min: 1, max: 500 }), times, times, (length, after, until) => {
      expect(latestDue(every(length), after, until)).toBe(slow(length, after, until))
    }),
  )
})

/** All due times between two instants, found from both ends: forwards, and as the latest before each. */
function between(pattern: string, from: string, to: string): readonly string[] {
  const next = at(new Cron(pattern, { timezone: 'Europe/Berlin' }))
  const forwards: number[] = []
  for (let due = next(Date.parse(from)); due < Date.parse(to); due = next(due)) forwards.push(due)
  const backwards: number[] = []
  let due = latestDue(next, Date.parse(from), Date.parse(to) - 1)
  while (due !== undefined) {
    backwards.unshift(due)
    due = latestDue(next, Date.parse(from), due - 1)
  }
  expect(backwards).toEqual(forwards)
  return forwards.map((time) => new Date(time).toISOString())
}

test.for([
  {
    pattern: '30 2 * * *',
    year: 'the hour that is left out',
    from: '2026-03-28T12:00Z',
    days: ['2026-03-29T01:00:00.000Z', '2026-03-30T00:30:00.000Z'],
  },
  {
    pattern: '30 2 * * *',
    year: 'the hour that comes twice',
    from: '2026-10-24T12:00Z',
    days: ['2026-10-25T00:30:00.000Z', '2026-10-26T01:30:00.000Z'],
  },
])('a time of day in $year: is due once on each day', ({ pattern, from, days }) => {
  const to = new Date(Date.parse(from) + 48 * 3_600_000).toISOString()
  expect(between(pattern, from, to)).toEqual(days)
})

test('a cron expression that has passed: is never due again', () => {
  expect(at(new Cron('0 0 0 1 1 * 2020', { timezone: 'UTC' }))(Date.parse('2026-01-01'))).toBe(Infinity)
})
