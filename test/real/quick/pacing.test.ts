/** How often the page draws on a slow device. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest'

/** The page is plain JavaScript, for browsers. */
const dom = new URL('../../../src/http/dashboard/page/dom.js', import.meta.url).href
const { paced } = (await import(dom)) as { readonly paced: (draw: (value: number) => void) => (value: number) => void }

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

/** Offers the values 1 to 5 at once, and gives those that were drawn by then, and after a second. */
function drawnOf(drawMs: number): readonly (readonly number[])[] {
  const drawn: number[] = []
  const show = paced((value) => {
    drawn.push(value)
    vi.advanceTimersByTime(drawMs)
  })
  for (const value of [1, 2, 3, 4, 5]) show(value)
  const atOnce = [...drawn]
  vi.advanceTimersByTime(1_000)
  return [atOnce, drawn]
}

test('drawing takes no time: every value is drawn at once', () => {
  expect(drawnOf(0)[0]).toEqual([1, 2, 3, 4, 5])
})

test('drawing is slow: the first value is drawn at once, and the last one after a rest', () => {
  expect(drawnOf(100)).toEqual([[1], [1, 5]])
})
