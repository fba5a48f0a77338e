/** One call of each kind on a map, to see which of them its reachable replicas serve. */
import type { QuorateError, ReplicatedMap } from '../../src/index.ts'

export const CALLS = ['get', 'watch', 'set', 'update'] as const

/** Gives each call a key of its own, on all replicas. */
export async function prepare(map: ReplicatedMap<number>): Promise<void> {
  await map.setMany(
    CALLS.map((call) => [call, 1] as const),
    { level: 'all' },
  )
}

/** For each of `CALLS`: `ok`, `refused` for lack of replicas and without an effect, or what else happened. */
export function tryCalls(map: ReplicatedMap<number>): Promise<string[]> {
  const calls = [
    map.get('get'),
    firstWatched(map),
    map.set('set', 1).then(() => 1),
    map.update('update', (value = 0) => value),
  ]
  return Promise.all(
    calls.map((call) =>
      call.then(
        (value) => (value === 1 ? 'ok' : `returned ${value}`),
        ({ code, outcome, message }: QuorateError) =>
          code === 'QUORATE_UNAVAILABLE' && outcome === 'none' ? 'refused' : message,
      ),
    ),
  )
}

async function firstWatched(map: ReplicatedMap<number>): Promise<number | undefined> {
  for await (const { value } of map.watch({ key: 'watch', signal: AbortSignal.timeout(20_000) })) return value
  return undefined
}
