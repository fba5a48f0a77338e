/**
 * The groups and locks of a run, their candidates, and the lengths of their leases, drawn from the seed.
 */
import type { Random } from '../../../core/base/random.ts'
import { spanMs } from '../world/delays.ts'
import type { Fault } from './faults.ts'

export interface GroupPlan {
  readonly name: string
  /** Indexes of the hosts with a candidate. */
  readonly hosts: readonly number[]
}

export interface LeadershipPlan {
  readonly leaseMs: number
  /** The clock drift that the processes assume, as a share of the rate. */
  readonly clockDriftMax: number
  /**
   * Whether all clocks stay within it. Then there is one leader at a time. Otherwise there is only one leader in each
   * term.
   */
  readonly exclusive: boolean
  readonly groups: readonly GroupPlan[]
  readonly locks: readonly GroupPlan[]
  /** The mean time between two requests to a leader, and how long it works on one. */
  readonly askMs: number
  readonly workMs: number
  /** The mean time for which a lock is held. */
  readonly holdMs: number
}

/** The given values. The others are drawn. */
export type GivenLeadership = Partial<LeadershipPlan>

const WIDE_DRIFT = 0.2
const USUAL_DRIFT = 0.01

export function drawLeadership(
  random: Random,
  hosts: { readonly replicas: number; readonly all: number },
  given: GivenLeadership,
): LeadershipPlan {
  const drawn = {
    leaseMs: spanMs(random, { min: 300, max: 4000 }),
    clockDriftMax: random.chance(0.5) ? WIDE_DRIFT : USUAL_DRIFT,
    exclusive: random.chance(0.75),
    groups: drawGroups(random, hosts, ['g1', 'g2']),
    locks: drawGroups(random, hosts, ['l1', 'l2']),
    askMs: spanMs(random, { min: 20, max: 500 }),
    workMs: spanMs(random, { min: 1, max: 1000 }),
    holdMs: spanMs(random, { min: 20, max: 4000 }),
  }
  return { ...drawn, ...given }
}

/** One or two groups, with candidates on some hosts. */
function drawGroups(random: Random, hosts: { readonly all: number }, names: readonly string[]): GroupPlan[] {
  return names.slice(0, 1 + random.below(names.length)).map((name) => {
    const rate = 0.4 + random.fraction() * 0.6
    const seats = Array.from({ length: hosts.all }, (_, host) => host).filter(() => random.chance(rate))
    return { name, hosts: seats.length > 1 ? seats : [0, 1] }
  })
}

/** Scales the drawn clock rates (0.8 to 1.2) to the assumed drift. */
export function withinDrift(
  faults: readonly Fault[],
  { exclusive, clockDriftMax }: Pick<LeadershipPlan, 'exclusive' | 'clockDriftMax'>,
): readonly Fault[] {
  if (!exclusive) return faults
  return faults.map((fault) =>
    fault.kind === 'rate' ? { ...fault, rate: 1 + ((fault.rate - 1) / WIDE_DRIFT) * clockDriftMax } : fault,
  )
}
