import { expect, test } from 'vitest'
import { MapMemory } from '../../src/api/maps/map-memory.ts'
import { WriteContexts } from '../../src/api/maps/write-contexts.ts'

const [FIRST, SECOND] = [
  { vector: [1, 1], cloud: [] },
  { vector: [1, 2], cloud: [] },
]

test.for([10, 500])(
  'a large import of keys with %d characters: pushes out no key in use, and leaves no old context',
  (length) => {
    const memory = new MapMemory(new WriteContexts())
    memory.see('in use', FIRST)
    memory.see('imported too', FIRST)
    for (let at = 0; at < 20_000; at++) memory.seeIfRoom(String(at).padEnd(length), FIRST)
    memory.seeIfRoom('imported too', SECOND)
    expect([memory.seen('in use'), memory.seen('imported too')]).toEqual([FIRST, SECOND])
    memory.see('later', FIRST)
    expect(memory.seen('later')).toBe(FIRST)
  },
)

test('the maps of a store: keep their own contexts of one key, and share one limit, also for contexts that grow', () => {
  const contexts = new WriteContexts()
  const [one, other] = [new MapMemory(contexts), new MapMemory(contexts)]
  const large = { vector: Array.from({ length: 1_000 }, () => 1), cloud: [] }
  one.see('k', FIRST)
  expect(other.seen('k')).toBeUndefined()
  other.see('k', SECOND)
  one.see('k', large)
  expect([one.seen('k'), other.seen('k')]).toEqual([large, SECOND])
  for (const context of [FIRST, large]) for (let at = 0; at < 600; at++) other.see(String(at), context)
  expect(one.seen('k')).toBeUndefined()
})
