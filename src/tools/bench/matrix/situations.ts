/**
 * The faults that happen while calls are made, in the simulator and among real processes alike, and the replicas that they hit.
 */
import type { ZonedReplica } from '../../../core/model/quorum/quorum-text.ts'

/** Milliseconds since the calls began. */
export interface Situation {
  readonly name: string
  /** Its name in titles. */
  readonly title: string
  readonly about: string
  readonly trouble: 'none' | 'slow' | 'dead' | 'partition'
  /** Whether it hits a whole zone. */
  readonly isZoneWide?: true
  /** Its start and its length. Without an end it lasts until the calls have stopped. */
  readonly fromMs: number
  readonly forMs: number
  /** The time for which calls are made. By default a run ends after a number of calls. */
  readonly durationMs: number | undefined
}

const FROM_MS = 2_000
const HEALS_MS = 4_000
const DURATION_MS = 10_000

export const SLOW_FACTOR = 20

export const SITUATIONS: readonly Situation[] = [
  {
    name: 'healthy',
    title: 'nothing wrong',
    about: 'none',
    trouble: 'none',
    fromMs: 0,
    forMs: 0,
    durationMs: undefined,
  },
  {
    name: 'one-slow',
    title: 'one slow replica',
    about: `one replica answers ${SLOW_FACTOR} times slower`,
    trouble: 'slow',
    fromMs: 0,
    forMs: Infinity,
    durationMs: undefined,
  },
  {
    name: 'one-dead',
    title: 'a replica dies',
    about: 'one replica is killed after 2 s, for good',
    trouble: 'dead',
    fromMs: FROM_MS,
    forMs: Infinity,
    durationMs: DURATION_MS,
  },
  {
    name: 'region-lost',
    title: 'a region is lost',
    about: 'all processes of one region are killed after 2 s, for good',
    trouble: 'dead',
    isZoneWide: true,
    fromMs: FROM_MS,
    forMs: Infinity,
    durationMs: DURATION_MS,
  },
  {
    name: 'partition',
    title: 'a partition',
    about: 'from 2 s on a minority of the replicas is cut off, with its share of the callers',
    trouble: 'partition',
    fromMs: FROM_MS,
    forMs: Infinity,
    durationMs: DURATION_MS,
  },
  {
    name: 'healing',
    title: 'a partition that heals',
    about: 'from 2 s to 6 s a minority of the replicas is cut off, with its share of the callers',
    trouble: 'partition',
    fromMs: FROM_MS,
    forMs: HEALS_MS,
    durationMs: DURATION_MS,
  },
]

/**
 * The groups of replicas that a fault is tried on, one after the other. A partition is tried on one group only if all replicas
 * have the same role, since it then makes no difference which of them are cut off.
 */
export function victimsOf(
  { trouble, isZoneWide }: Situation,
  { members, areAlike }: { readonly members: readonly ZonedReplica[]; readonly areAlike: boolean },
): (readonly string[])[] {
  const ids = members.map(({ id }) => id)
  if (trouble === 'none') return [[]]
  if (isZoneWide === true) {
    const zones = [...new Set(members.map(({ zone }) => zone))]
    return zones.map((lost) => members.filter(({ zone }) => zone === lost).map(({ id }) => id))
  }
  if (trouble !== 'partition') return ids.map((id) => [id])
  const minority = ids.length === 2 ? 1 : Math.floor((ids.length - 1) / 2)
  const neighbours = ids.map((_, first) => [...ids, ...ids].slice(first, first + minority).toSorted())
  return areAlike || minority === 0 ? neighbours.slice(0, 1) : neighbours
}
