/**
 * The workload in which stale reads show: each read follows a write of its key through another process, as the requests of one visitor do
 * behind a load balancer. Under a load on many keys few reads come that soon, so its share of stale reads can be 0 at any setting.
 */
import type { Random } from '../../../core/base/random.ts'
import type { OpenStation } from '../harness/station.ts'

/** The longest time between a write and its read. */
export const PAUSE_MS_MAX = 50
const VISITORS = 12
const VISITS = 16

export interface FollowUps {
  readonly followUps: number
  readonly staleFollowUps: number
}

interface Visiting {
  readonly stations: readonly OpenStation[]
  readonly random: Random
  readonly sleep: (ms: number) => Promise<void>
  readonly signal: AbortSignal | undefined
}

/** A pair of calls counts only if both have succeeded. With one process there are none. */
export async function followUpsOf({ stations, random, sleep, signal }: Visiting): Promise<FollowUps> {
  const counts = { followUps: 0, staleFollowUps: 0 }
  const visit = async (visitor: number, draws: Random): Promise<void> => {
    const key = `visitor-${visitor}`
    for (let [count, at] = [0, visitor % stations.length]; count < VISITS; count++) {
      if (signal?.aborted === true) return
      const writer = stations[at] as OpenStation
      at = (at + 1 + draws.below(stations.length - 1)) % stations.length
      const value = `visit-${count}`
      try {
        await writer.visit({ key, value })
        await sleep(PAUSE_MS_MAX * draws.fraction())
        const found = await (stations[at] as OpenStation).visit({ key })
        counts.followUps++
        if (found !== value) counts.staleFollowUps++
      } catch {
        // A write in doubt could take effect after the next one.
        return
      }
    }
  }
  if (stations.length > 1)
    await Promise.all(Array.from({ length: VISITORS }, (_, visitor) => visit(visitor, random.fork())))
  return counts
}
