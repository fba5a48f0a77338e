/** The estimate of one link: its round trip, when a call hedges, and when a request counts as lost. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { LinkEstimate } from '../../../../src/core/peers/link-estimate.ts'
import { holds } from '../../../support/property.ts'

/** A link whose pings have taken these times, again and again. */
function linkWith(...times: readonly number[]): LinkEstimate {
  const link = new LinkEstimate()
  for (let i = 0; i < 200; i++) for (const ms of times) link.ponged(-ms, 0)
  return link
}

describe('latency', () => {
  test('no answer: 0; one answer: its time; more: move it an eighth of the way', () => {
    const link = new LinkEstimate()
    expect(link.latencyMs).toBe(0)
    link.answered(0, 8)
    expect(link.latencyMs).toBe(8)
    link.answered(100, 116)
    expect(link.latencyMs).toBe(9)
  })

  test('silence: counts as an answer that took as long, and never as a faster one', () => {
    const link = linkWith(8)
    link.overdue(88)
    expect(link.latencyMs).toBe(18)
    link.overdue(10)
    expect(link.latencyMs).toBe(18)
  })

  test('any answers: stays between the shortest and the longest', async () => {
    await holds(
      fc.property(fc.array(fc.integer({ min: 1, max: 1_000 }), { minLength: 1 }), (times) => {
        const link = new LinkEstimate()
        for (const ms of times) link.answered(5_000, 5_000 + ms)
        expect(link.latencyMs).toBeGreaterThanOrEqual(Math.min(...times) - 1e-9)
        expect(link.latencyMs).toBeLessThanOrEqual(Math.max(...times) + 1e-9)
      }),
    )
  })

  test('a longer route: becomes the shortest round trip within a minute', () => {
    const link = linkWith(10)
    const least = [20_000, 40_000, 61_000].map((atMs) => (link.ponged(atMs, atMs + 200), link.leastMs))
    expect(least).toEqual([10, 10, 200])
  })
})

test.each([
  { times: [], from: 10, to: 10 },
  { times: [1], from: 10, to: 10 },
  { times: [80], from: 100, to: 100 },
  { times: [20, 80], from: 120, to: 200 },
  { times: [1, 60_000], from: 1_001, to: 1_001 },
  { times: [1_200], from: 1_500, to: 1_500 },
])('round trips of $times ms: a call hedges after $from to $to ms', ({ times, from, to }) => {
  const { hedgeMs } = linkWith(...times)
  expect(hedgeMs).toBeGreaterThanOrEqual(from)
  expect(hedgeMs).toBeLessThanOrEqual(to)
})

describe('a request without an answer', () => {
  test('over an idle link: is lost after two round trips', () => {
    expect([599, 600].map((ms) => linkWith(300).isLost(0, ms))).toEqual([false, true])
  })

  test('while the link has a queue: waits for that too', () => {
    const link = linkWith(300)
    link.congestion = { lagMs: 2_000, callsLagMs: 0, isReceiving: false }
    expect([2_599, 2_600].map((ms) => link.isLost(0, ms))).toEqual([false, true])
  })

  test('while a ping is overdue: is not lost', () => {
    const link = linkWith(300)
    link.pinged(100)
    expect(link.isLost(0, 4_000)).toBe(false)
    link.ponged(100, 4_000)
    expect(link.isLost(0, 4_000)).toBe(true)
  })

  test('after its connection has ended: is lost at once', () => {
    const link = linkWith(300)
    link.reconnected(10)
    expect([0, 11].map((sentAtMs) => link.isLost(sentAtMs, 12))).toEqual([true, false])
  })
})
