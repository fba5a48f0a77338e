/** The steps of the everyday calls, counted in virtual time. The goals are in bench/peers/counts.ts. */
import { expect, test } from 'vitest'
import { COUNTS, measureCount } from '../../../bench/peers/counts.ts'

test.each(COUNTS.map((count) => [`${count.unit}: ${count.call}, ${count.caller}`, count] as const))(
  '%s: meets its goal',
  async (_, count) => {
    const measured = await measureCount(count)
    expect(measured).toBeLessThanOrEqual(count.goal)
    // No call can do without the step, so a counter that sees nothing is broken.
    expect(measured).toBeGreaterThanOrEqual(Math.min(1, count.goal))
  },
)
