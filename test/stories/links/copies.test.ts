/** Copies fill a long link, leave room on a narrow one, and send each record once. */
import { expect, test } from 'vitest'
import { farCopy, type CopyStory } from '../../../bench/links/copies.ts'

test.for<Pick<CopyStory, 'cause' | 'valueBytes' | 'map'>>([
  { cause: 'new member', valueBytes: 20_000 },
  { cause: 'new member', valueBytes: 1_000_000 },
  { cause: 'lost disk', valueBytes: 20_000, map: { mode: 'cp' } },
  { cause: 'absence', valueBytes: 20_000 },
])('100 Mbit/s, %j: half of the link is used, and calls take at most twice as long', async (story) => {
  const { mbit, copies, slowdown, failures } = await farCopy({ ...story, mbit: 100, megabytes: 30 })
  expect(failures).toEqual([])
  expect(mbit).toBeGreaterThan(50)
  expect(copies).toBeLessThan(1.1)
  expect(slowdown).toBeLessThan(2)
})

test.for<Omit<CopyStory, 'megabytes'>>([
  { cause: 'new member', mbit: 5, valueBytes: 2_000 },
  { cause: 'lost disk', mbit: 5, valueBytes: 20_000 },
  { cause: 'new member', mbit: 2, valueBytes: 1_000_000 },
  { cause: 'absence', mbit: 2, valueBytes: 20_000 },
])('a narrow link, %j: no call fails, and nothing is sent again', async (story) => {
  const { mbit, copies, failures } = await farCopy({ ...story, megabytes: 4 })
  expect(failures).toEqual([])
  expect(mbit).toBeGreaterThan(0.7 * story.mbit)
  expect(copies).toBeLessThan(1.2)
})

test('hints on a narrow link: no call fails, and a write travels as a hint and as a missed write at most', async () => {
  const story = { cause: 'absence', map: { sloppy: true }, mbit: 5, megabytes: 4, valueBytes: 200_000 } as const
  const { mbit, copies, failures } = await farCopy(story)
  expect(failures).toEqual([])
  expect(mbit).toBeGreaterThan(2)
  expect(copies).toBeLessThan(2.2)
})
