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

/** One `setMany` for each time to live. For a duplicate key the last value wins. */
export async function setItems(map: ReplicatedMap, items: readonly Item[]): Promise<void> {
  const groups = new Map<number | undefined, Map<string, unknown>>()
  for (const { key, value, ttlMs } of new Map(items.map((item) => [item.key, item])).values()) {
    groups.set(ttlMs, (groups.get(ttlMs) ?? new Map<string, unknown>()).set(key, value))
  }
  for (const [ttlMs, values] of groups) await map.setMany(values, ttlOf(ttlMs))
}
