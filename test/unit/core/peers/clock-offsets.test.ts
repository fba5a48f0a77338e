import { expect, test } from 'vitest'
import { ClockOffsets } from '../../../../src/core/peers/clock-offsets.ts'

const WALL_MS = 1_800_000_000_000

/** A reading of a clock that is so far ahead, taken at the start of a round trip that ends now. */
function hear(offsets: ClockOffsets, aheadMs: number, tookMs = 2): boolean {
  const reading = { kind: 'clock', sentAt: 100_000 - tookMs, wallMs: WALL_MS - tookMs + aheadMs } as const
  return offsets.heard(1, reading, { monoMs: 100_000, wallMs: WALL_MS })
}

test.for([
  [4_900, undefined],
  [5_100, 'b is 5 seconds ahead'],
  [-600_000, 'b is 10 minutes behind'],
  [3 * 86_400_000, 'b is 3 days ahead'],
] as const)('a clock that is %i ms ahead: the warning says %s', ([aheadMs, text]) => {
  const offsets = new ClockOffsets(() => true)
  expect([hear(offsets, aheadMs), hear(offsets, aheadMs)]).toEqual([text !== undefined, false])
  expect(offsets.warning(['a', 'b'])).toEqual(text && expect.stringContaining(text))
})

test('a reading that took half a minute: neither causes a warning nor ends one', () => {
  const offsets = new ClockOffsets(() => true)
  expect(hear(offsets, 0, 30_000)).toBe(false)
  hear(offsets, 10_000)
  hear(offsets, 10_000, 30_000)
  expect(offsets.warning(['a', 'b'])).toContain('b is 10 seconds ahead')
})
