import { expect, test } from 'vitest'
import { MapMemory } from '../../src/api/maps/map-memory.ts'

const [FIRST, SECOND] = [
  { vector: [1, 1], cloud: [] },
  { vector: [1, 2], cloud: [] },
]

test.for([10, 500])(
  'a large import of keys with %d characters: pushes out no key in use, and leaves no old context',
  (length) => {
    const memory = new MapMemory()
    memory.see('in use', FIRST)
    memory.see('imported too', FIRST)
    for (let at = 0; at < 20_000; at++) memory.seeIfRoom(String(at).padEnd(length), FIRST)
    memory.seeIfRoom('imported too', SECOND)
    expect([memory.seen('in use'), memory.seen('imported too')]).toEqual([FIRST, SECOND])
    memory.see('later', FIRST)
    expect(memory.seen('later')).toBe(FIRST)
  },
)
