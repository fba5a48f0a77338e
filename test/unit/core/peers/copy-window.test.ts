/** A copy through a bottleneck with a queue. */
import { expect, test } from 'vitest'
import { CopyWindow, type Flight } from '../../../../src/core/peers/copy-window.ts'
import { LinkEstimate } from '../../../../src/core/peers/link-estimate.ts'

/** Copies for 60 round trips. Returns the share of the bandwidth that the last 20 have used, and the longest delay in them. */
function copy(roundTripMs: number, mbitAt: (trips: number) => number): { share: number; delayMs: number } {
  const link = new LinkEstimate()
  link.ponged(-roundTripMs, 0)
  const window = new CopyWindow({ link: () => link })
  const flying: { flight: Flight; endsAtMs: number }[] = []
  let [nowMs, freeAtMs, sizeBytes, delayMs] = [0, 0, 0, 0]
  while (nowMs < 60 * roundTripMs) {
    while (window.hasRoom()) {
      const flight = window.sent(window.messageBytes, nowMs)
      freeAtMs = Math.max(freeAtMs, nowMs) + flight.sizeBytes / (125 * mbitAt(nowMs / roundTripMs))
      flying.push({ flight, endsAtMs: freeAtMs + roundTripMs })
    }
    const { flight, endsAtMs } = flying.shift() as (typeof flying)[number]
    window.answered(flight, (nowMs = endsAtMs))
    if (nowMs < 40 * roundTripMs) continue
    sizeBytes += flight.sizeBytes
    delayMs = Math.max(delayMs, nowMs - flight.sentAtMs)
  }
  return { share: sizeBytes / (20 * roundTripMs * 125 * mbitAt(60)), delayMs }
}

test.for([
  [150, 100, 100],
  [150, 5, 5],
  [70, 300, 300],
  [1_200, 20, 20],
  [150, 50, 5],
  [150, 5, 100],
] as const)(
  '%i ms, %i Mbit/s and then %i: the link is full, and its delay less than doubles',
  ([roundTripMs, first, later]) => {
    const { share, delayMs } = copy(roundTripMs, (trips) => (trips < 15 ? first : later))
    expect(share).toBeGreaterThan(0.95)
    expect(delayMs).toBeLessThan(2 * roundTripMs)
  },
)

test('a window of no bytes: takes one request at a time', () => {
  const window = new CopyWindow({ sizeBytesMax: 0 })
  window.answered(window.sent(10, 0), 1)
  expect(window.hasRoom()).toBe(true)
  window.sent(10, 1)
  expect(window.hasRoom()).toBe(false)
})
