/** Which options count as the same, and how long an entry lasts. */
import { expect, test } from 'vitest'
import { HandleCache } from '../../../../src/api/maps/handle-cache.ts'

const CURRENT = { isCurrent: () => true }

test.for<[unknown, unknown, boolean]>([
  [undefined, undefined, true],
  [undefined, {}, false],
  [{ r: 1, w: 3 }, { w: 3, r: 1 }, true],
  [{ r: 1 }, { r: 1, w: 3 }, false],
  [{ r: 1, w: 3 }, { r: 1 }, false],
  [{ r: 1 }, { r: '1' }, false],
  [{ r: 1 }, Object.create({ r: 1 }), false],
  [{ quorums: { read: 'a' } }, { quorums: { read: 'a' } }, true],
  [{ quorums: { read: 'a' } }, { quorums: { read: 'b' } }, false],
  [{ strategy: [['a', 'b']] }, { strategy: [['a', 'b']] }, true],
  [{ strategy: [['a', 'b']] }, { strategy: [['a', 'b', 'c']] }, false],
  [{ resolve: Math.min }, { resolve: Math.max }, true],
  [{ resolve: Math.min }, { resolve: 'max' }, false],
])('%j, and then %j: is found: %s', ([kept, given, isFound]) => {
  const cache = new HandleCache({ layout: 1 })
  cache.add('carts', kept, () => CURRENT)
  expect([cache.get('carts', given) === CURRENT, cache.get('other', given)]).toEqual([isFound, undefined])
})

test('an entry: ends with its keyspace, with the layout, and behind eight newer ones', () => {
  const membership = { layout: 1 }
  const cache = new HandleCache<{ isCurrent(): boolean }>(membership)
  cache.add('dropped', undefined, () => ({ isCurrent: () => false }))
  for (let ttlMs = 0; ttlMs <= 8; ttlMs++) cache.add('codes', { ttlMs }, () => CURRENT)
  const found = (): unknown[] => [0, 1].map((ttlMs) => cache.get('codes', { ttlMs }))
  expect([cache.get('dropped', undefined), ...found()]).toEqual([undefined, undefined, CURRENT])
  membership.layout = 2
  expect(found()).toEqual([undefined, undefined])
  cache.add('other', undefined, () => CURRENT)
  expect(found()).toEqual([undefined, undefined])
})
