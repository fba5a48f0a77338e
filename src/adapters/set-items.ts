/** Bulk writes of the adapters, whose items each have a time to live. */
import type { ReplicatedMap } from '../api/maps/map.ts'

export interface Item {
  readonly key: string
  readonly value: unknown
  readonly ttlMs: number | undefined
}

/** Keyv and unstorage both take a time to live of 0 for none. */
export function ttlOf(ttlMs: number | undefined): { readonly ttlMs?: number } {
  return ttlMs === undefined || ttlMs <= 0 ? {} : { ttlMs }
}

/** For a duplicate key the last value wins. */
export async function setItems(map: ReplicatedMap, items: readonly Item[]): Promise<void> {
  const writes = items.map(({ key, value, ttlMs }) => [key, { kind: 'set', value, options: ttlOf(ttlMs) }] as const)
  await map.batch([...new Map(writes)])
}
