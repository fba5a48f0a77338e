/** Where the picture of the page puts what it draws. */
import { expect, test } from 'vitest'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

/** The page is plain JavaScript, for browsers. */
const places = new URL('../../../../src/http/dashboard/page/places.js', import.meta.url).href
const { shiftInside } = (await import(places)) as {
  readonly shiftInside: (x: number, widths: { readonly text: number; readonly picture: number }) => number
}

test.each([
  ['in the middle', 180, 0],
  ['too near to the right border', 310, -16],
  ['too near to the left border', 50, 16],
] as const)('a text of 120 pixels %s of 360: stays inside', (_, x, shift) => {
  expect(shiftInside(x, { text: 120, picture: 360 })).toBe(shift)
})
