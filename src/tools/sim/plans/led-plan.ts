/**
 * Leases and clock drift of runs whose keyspace has a leader, drawn from the seed.
 */
import type { Random } from '../../../core/base/random.ts'
import type { Breakage } from '../world/breakage.ts'
import type { ClusterPlan } from './cluster-plan.ts'
import { spanMs } from '../world/delays.ts'
import type { NemesisPlan } from './faults.ts'
import type { LeadershipPlan } from './leadership-plan.ts'

/** The maximum drift of clocks. */
const CLOCK_DRIFTS = [0.01, 0.2]
/** The minimum lease, in one-way delays. A round of an election has half as much time. */
const LEASE_TRIPS = 30

/** Draws leases that are long enough for elections on this network, and the clock drift. */
export function withLeases(
  cluster: ClusterPlan,
  { conditions }: NemesisPlan,
  { random, breakage }: { readonly random: Random; readonly breakage: Breakage | undefined },
): ClusterPlan {
  if (cluster.keyspace.definition.leader !== true) return cluster
  const clockDriftMax = random.pick(CLOCK_DRIFTS)
  const leaseMsMax = Math.max(spanMs(random, { min: 300, max: 4000 }), LEASE_TRIPS * conditions.farMs)
  const believed = breakage === 'lease-without-drift' ? 0 : clockDriftMax
  // A lease lasts three heartbeats at most.
  const heartbeatMs = Math.max(cluster.options.heartbeatMs, (LEASE_TRIPS * conditions.farMs) / 3)
  const options = { ...cluster.options, clockDriftMax: believed, leaseMsMax, heartbeatMs }
  return { ...cluster, clockDriftMax, options }
}

/** The limit for drawn clock rates. There is none without a leader. */
export function driftOf({ clockDriftMax }: ClusterPlan): Pick<LeadershipPlan, 'exclusive' | 'clockDriftMax'> {
  return { exclusive: clockDriftMax !== undefined, clockDriftMax: clockDriftMax ?? 0 }
}
