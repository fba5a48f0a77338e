/** From which clocks writes take their timestamps. */
import { expect, test } from 'vitest'
import { WriteClock } from '../../../../src/core/requests/write-clock.ts'

test('a clock that is decades ahead: writes are refused and say so, and go on once it is right', () => {
  const clock = new WriteClock({ driftMsMax: 10_000 })
  const at = (day: string): number => clock.next({ monoMs: 0, wallMs: Date.parse(day) })
  expect(at('2092-12-31')).toBeLessThan(Number.MAX_SAFE_INTEGER)
  const limit = {
    code: 'QUORATE_LIMIT',
    outcome: 'none',
    message: expect.stringContaining('the year 2101') as string,
  }
  expect(() => at('2101-02-03')).toThrow(expect.objectContaining(limit))
  expect(() => at('+275760-09-13')).toThrow('correct it')
  expect(at('2026-12-20')).toBeGreaterThan(0)
})
