import { expect, test } from 'vitest'
import { TransferWindow } from '../../../src/core/anti-entropy/transfer-window.ts'

test.each([
  ['a fast link gets the largest', 1_000, [100, 200, 400, 800, 1_000, 1_000]],
  ['a slow one what it carries in a round', 1, [100, 200, 400, 200, 400, 200]],
  ['a very slow one the smallest', 0.1, [100, 100, 100, 100, 100, 100]],
])('the size of answers: %s', (_, bytesPerMs, expected) => {
  const window = new TransferWindow({ sizeBytesMin: 100, sizeBytesMax: 1_000, roundMsMax: 250 })
  let atMs = 0
  const sizes = expected.map(() => {
    const sizeBytes = window.sizeBytesFor(1, atMs)
    window.answered(1, { sizeBytes, atMs })
    atMs += sizeBytes / bytesPerMs
    return sizeBytes
  })
  expect([sizes, window.sizeBytesFor(2, atMs)]).toEqual([expected, 100])
})
