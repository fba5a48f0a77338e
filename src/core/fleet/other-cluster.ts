/**
 * A process with data that finds another cluster of its name, and not its own.
 *
 * If that cluster has just been created, its founder has guessed wrongly: had all started together, it would have joined. So the
 * data challenges it. The replica starts, the clusters meet (rivals.ts), and the store stays closed until they have decided.
 * Data that comes later is refused, since nothing on a disk tells a late volume from one that was given up on purpose.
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
}

interface Clock {
  readonly wallMs: number
  readonly heartbeatMs: number
}

export function originOf(id: string, records: readonly RecordWrite[]): Origin {
  const layout = readLayout(records)
  const url = readAddresses(records).find((address) => address.id === id)?.url
  return { service: layout?.fleet?.service, url, voters: layout?.now.voters.length ?? 1 }
}

/** False for the folder of a laptop, or the volume of another service. Without a DNS name, only the address can tell. */
export function isFromHere(origin: Origin, here: Pick<Origin, 'service' | 'url'>): boolean {
  return origin.service === here.service && (here.service !== undefined || origin.url === here.url)
}

/** The cluster has to be young by its own word too, since the clock of this machine may be wrong. */
export function mayBeChallenged({ layout: { fleet } }: FoundCluster, { wallMs, heartbeatMs }: Clock): boolean {
  if (fleet === undefined) return true
  return Math.abs(wallMs - fleet.createdAt) < ESTABLISHED_BEATS * heartbeatMs && fleet.claim?.isEstablished !== true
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
  { layout, sighting }: { readonly layout: ClusterLayout; readonly sighting: Sighting },
  clock: Clock,
): 'undecided' | 'won' | 'void' {
  const other = sighting.clusters.find(({ bootstrapNumber }) => bootstrapNumber === challenged)
  const isStillLooking =
    sighting.listedAtMs === Infinity || sighting.probes.some(({ answer, isListed }) => isListed && answer === 'silence')
  const runs = other !== undefined && other.layout.fleet?.hasYielded !== true && hasLiveMajority(other)
  if (layout.fleet?.beaten?.includes(challenged) === true) return runs ? 'undecided' : 'won'
  if (!runs) return isStillLooking ? 'undecided' : 'void'
  return mayBeChallenged(other, clock) ? 'undecided' : 'void'
}
