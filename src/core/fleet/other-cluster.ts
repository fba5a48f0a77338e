/**
 * A process with data that finds another cluster of its name, and not its own.
 *
 * If that cluster has just been created, its founder has guessed wrongly: had all started together, it would have joined. So the
 * data challenges it. The replica starts, the clusters meet (rivals.ts), and the store stays closed until they have decided.
 * Data that comes later is refused, since nothing on a disk tells a late volume from one that was given up on purpose.
 *
 * The data also challenges an older and smaller cluster, which is a forgotten volume that has started first.
 */
import { readAddresses } from '../model/membership/addresses.ts'
import { readLayout, type ClusterLayout } from '../model/membership/layout.ts'
import type { RecordWrite } from '../model/records/record.ts'
import { hasLiveMajority, type FoundCluster, type Sighting } from './sighting.ts'
import { ESTABLISHED_BEATS } from './timing.ts'

/** Where the data of a replica was last used. */
export interface Origin {
  readonly service: string | undefined
  readonly url: string | undefined
  readonly voters: number
  /** When its cluster was created. */
  readonly createdAt: number | undefined
}

interface Clock {
  readonly wallMs: number
  readonly heartbeatMs: number
}

export function originOf(id: string, records: readonly RecordWrite[]): Origin {
  const layout = readLayout(records)
  const url = readAddresses(records).find((address) => address.id === id)?.url
  return {
    service: layout?.fleet?.service,
    url,
    voters: layout?.now.voters.length ?? 1,
    createdAt: layout?.fleet?.createdAt,
  }
}

/** False for the folder of a laptop, or the volume of another service. Without a DNS name, only the address can tell. */
export function isFromHere(origin: Origin, here: Pick<Origin, 'service' | 'url'>): boolean {
  return origin.service === here.service && (here.service !== undefined || origin.url === here.url)
}

export function mayBeChallenged({ layout }: FoundCluster, origin: Origin, { wallMs, heartbeatMs }: Clock): boolean {
  const { fleet, now } = layout
  if (fleet === undefined) return true
  const isYoung = (createdAt: number): boolean => Math.abs(wallMs - createdAt) < ESTABLISHED_BEATS * heartbeatMs
  // The cluster has to be young by its own word too, since the clock of this machine may be wrong.
  if (isYoung(fleet.createdAt)) return fleet.claim?.isEstablished !== true
  const { createdAt = -Infinity, voters } = origin
  return fleet.createdAt < createdAt && !isYoung(createdAt) && now.voters.length < voters
}

/**
 * - `undecided`: the store stays closed.
 * - `won`: it may open.
 * - `void`: the other cluster no longer runs within sight, or has become too old. A new search shows what holds now.
 *
 * @param challenged the bootstrap number of the other cluster
 */
export function stateOfChallenge(
  challenged: number,
  {
    layout,
    sighting,
    origin,
  }: { readonly layout: ClusterLayout; readonly sighting: Sighting; readonly origin: Origin },
  clock: Clock,
): 'undecided' | 'won' | 'void' {
  const other = sighting.clusters.find(({ bootstrapNumber }) => bootstrapNumber === challenged)
  const isStillLooking =
    sighting.listedAtMs === Infinity || sighting.probes.some(({ answer, isListed }) => isListed && answer === 'silence')
  const runs = other !== undefined && other.layout.fleet?.hasYielded !== true && hasLiveMajority(other)
  if (layout.fleet?.beaten?.includes(challenged) === true) return runs ? 'undecided' : 'won'
  if (!runs) return isStillLooking ? 'undecided' : 'void'
  return mayBeChallenged(other, origin, clock) ? 'undecided' : 'void'
}
