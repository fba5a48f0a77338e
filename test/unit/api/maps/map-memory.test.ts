import { expect, test } from 'vitest'
import { MapMemory } from '../../../../src/api/maps/map-memory.ts'
import { WriteContexts } from '../../../../src/api/maps/write-contexts.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

const [ONE, OTHER] = [{ storageId: 1 }, { storageId: 2 }]
const [FIRST, SECOND] = [
  { vector: [1, 1], cloud: [] },
  { vector: [1, 2], cloud: [] },
]

test.for([10, 500])(
  'a large import of keys with %d characters: pushes out no key in use, and leaves no old context',
  (length) => {
    const memory = new MapMemory(new WriteContexts())
    memory.see(ONE, 'in use', FIRST)
    memory.see(ONE, 'imported too', FIRST)
    for (let at = 0; at < 20_000; at++) memory.seeIfRoom(ONE, String(at).padEnd(length), FIRST)
    memory.seeIfRoom(ONE, 'imported too', SECOND)
    expect([memory.seen(ONE, 'in use'), memory.seen(ONE, 'imported too')]).toEqual([FIRST, SECOND])
    memory.see(ONE, 'later', FIRST)
    expect(memory.seen(ONE, 'later')).toBe(FIRST)
  },
)

test('the maps of a store: keep their own contexts of one key, and share one limit, also for contexts that grow', () => {
  const contexts = new WriteContexts()
  const [one, other] = [new MapMemory(contexts), new MapMemory(contexts)]
  const large = { vector: Array.from({ length: 1_000 }, () => 1), cloud: [] }
  one.see(ONE, 'k', FIRST)
  expect(other.seen(OTHER, 'k')).toBeUndefined()
  other.see(OTHER, 'k', SECOND)
  one.see(ONE, 'k', large)
  expect([one.seen(ONE, 'k'), other.seen(OTHER, 'k')]).toEqual([large, SECOND])
  for (const context of [FIRST, large]) for (let at = 0; at < 600; at++) other.see(OTHER, String(at), context)
  expect(one.seen(ONE, 'k')).toBeUndefined()
})
