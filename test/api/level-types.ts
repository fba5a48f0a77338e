/** Checked by `npm run check:types`: the types refuse a misspelt level word, and take every other level. */
import type { GetOptions, Level, MapSetOptions, Store } from '../../src/index.ts'

export async function misspelt(store: Store): Promise<void> {
  const carts = store.map<string>('carts')
  // @ts-expect-error
  await carts.get('a', { level: 'quorom' })
  // @ts-expect-error
  await carts.set('a', 'b', { level: 'QUORUM' })
  // @ts-expect-error
  await carts.update('a', () => 'b', { level: 'local_quorum' })
  // @ts-expect-error
  await carts.get('a', { level: 'linearisable' })
  // @ts-expect-error
  await store.keyspace<string>('raw').put('a', 'b', { level: 'oen' })
  // @ts-expect-error
  await store.map('likes', { type: 'counter' }).add('a', 1, { level: 'alll' })
  // @ts-expect-error
  await carts.get('a', { levle: 'one' })
}

export async function right(
  store: Store,
  text: string,
  level: Level,
  get: GetOptions,
  set: MapSetOptions,
): Promise<void> {
  const carts = store.map<string>('carts')
  await carts.get('a', { level: text })
  await carts.get('a', { level })
  await carts.get('a', get)
  await carts.get('a', { level: 2 })
  await carts.get('a', { level: 'a' })
  await carts.get('a', { level: 'on' })
  await carts.get('a', { level: 'node-1' })
  await carts.get('a', { level: 'stale' })
  await carts.get('a', { level: 'linearizable' })
  await carts.get('a', { level: '2 of (a, b, c) or all of @eu' })
  await carts.set('a', 'b', { level: text === '' ? 'any' : 'local-quorum' })
  await carts.set('a', 'b', set)
  await carts.set('a', 'b', { ...set, ttlMs: 1 })
  const passOn = (...given: Parameters<typeof carts.get>): Promise<unknown> => carts.get(...given)
  await passOn('a', { level: 'one' })
}
