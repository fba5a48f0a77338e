/**
 * Deletes the keys of a map that have a prefix.
 */
import type { ReplicatedMap } from '../api/maps/map.ts'

const AT_ONCE = 512

/** Keys that are written meanwhile may stay. */
export async function deleteKeys(map: ReplicatedMap, prefix: string): Promise<void> {
  let batch: Promise<unknown>[] = []
  for await (const key of map.keys({ prefix })) {
    batch.push(map.delete(key))
    if (batch.length < AT_ONCE) continue
    await Promise.all(batch)
    batch = []
  }
  await Promise.all(batch)
}
