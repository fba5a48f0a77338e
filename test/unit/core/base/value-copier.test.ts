import { expect, test } from 'vitest'
import { ValueCopier } from '../../../../src/core/base/value-copier.ts'

test('values of any size: share no memory with the original, and little with each other', () => {
  const copier = new ValueCopier()
  const frame = Buffer.alloc(64 * 1024)
  for (let size = 0; size < 3000; size += 7) {
    frame.fill(size & 255)
    const copy = copier.copy(frame.subarray(0, size))
    frame.fill(255 - (size & 255))
    expect(Buffer.from(copy).equals(Buffer.alloc(size, size & 255))).toBe(true)
    expect(copy.buffer.byteLength).toBeLessThanOrEqual(Math.max(size, 1024))
  }
})
