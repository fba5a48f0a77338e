/** The failures that the quorums of a keyspace survive on the present members, and the calls that stay in their zone. */
import { staysInZone } from '../ap/coordinating-replica.ts'
import type { Membership } from '../model/membership/membership.ts'
import type { PreferenceList } from '../model/membership/placement.ts'
import { spareVoters } from '../model/membership/voters.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import { firstPositions } from '../model/quorum/quorum.ts'
import { Keyspace, type LevelQuorum } from '../requests/keyspace.ts'

interface ReadsAndWrites<T> {
  readonly reads: T
  readonly writes: T
}

export interface Survival {
  /** How many of a key's replicas can fail, whichever they are. */
  readonly replicas: ReadsAndWrites<number>
  /** The zones of which any one can be lost, while the calls of the others go on. `undefined` with a single zone. */
  readonly zones: ReadsAndWrites<readonly string[]> | undefined
  /** A name for each kind of call that waits for no other zone, by its zone and its key's replicas. */
  readonly localCalls: ReadonlySet<string>
}

/** The members in one layout, which must not change meanwhile. */
export interface FrozenCluster {
  readonly membership: Membership
  readonly isFleet: boolean
}

/** The keyspace as the coordinators of a zone see it. */
export type KeyspaceIn = (zone: string) => Keyspace

/** The quorums of one zone's calls on the keys of one list. */
interface Choice extends ReadsAndWrites<LevelQuorum> {
  readonly zone: string
  readonly list: PreferenceList
}

export function keyspaceByZone(definition: KeyspaceDefinition, { membership, isFleet }: FrozenCluster): KeyspaceIn {
  const byZone = new Map<string, Keyspace>()
  const resolved = { definition, repair: undefined, timeoutMs: undefined }
  return (zone) => {
    if (!byZone.has(zone)) byZone.set(zone, new Keyspace(resolved, { membership, zone, isFleet, timeoutMs: 1 }))
    return byZone.get(zone) as Keyspace
  }
}

export function distinctZonesOf({ layout, members }: Membership): readonly string[] {
  return [...new Set(layout.now.holders.map((holder) => members[holder]?.zone ?? ''))].toSorted()
}

/**
 * Throws `QUORATE_INVALID_OPTION` if a zone cannot form the quorums. Fallback replicas are not counted.
 *
 * @param callers the zones of the processes that make calls
 */
export function survivalOf(
  keyspaceIn: KeyspaceIn,
  membership: Membership,
  callers: readonly string[] = distinctZonesOf(membership),
): Survival {
  const { layout, members } = membership
  const isCp = keyspaceIn('').definition.mode === 'cp'
  const lists = keyspaceIn('').coveringLists()
  const choices = callers.flatMap((zone) =>
    lists.map((list): Choice => {
      const keyspace = keyspaceIn(zone)
      return { zone, list, reads: keyspace.readChoice(list, undefined), writes: keyspace.writeChoice(list, undefined) }
    }),
  )
  /** The further failures that each side survives after the loss of a zone, or -1. */
  const spareWithout = (lost: string | undefined): ReadsAndWrites<number> => {
    const left = choices.filter(({ zone }) => zone !== lost)
    const spare = (side: keyof ReadsAndWrites<unknown>): number =>
      Math.min(...left.map((one) => one[side].quorum.spare(allOf(one.list) & ~inZone(one.list, lost))))
    const needsVoters = !isCp && left.some(({ reads }) => reads.isReplaceable)
    const voters = needsVoters ? spareVoters(layout, (voter) => members[voter]?.zone !== lost) : Infinity
    const [reads, writes] = [Math.min(spare('reads'), voters), spare('writes')]
    // A call of a CP keyspace needs both phases.
    return isCp ? { reads: Math.min(reads, writes), writes: Math.min(reads, writes) } : { reads, writes }
  }
  const zones = distinctZonesOf(membership)
  const losses = zones.map((zone) => ({ zone, ...spareWithout(zone) }))
  const survived = (side: keyof ReadsAndWrites<unknown>): string[] =>
    losses.filter((loss) => loss[side] >= 0).map(({ zone }) => zone)
  return {
    replicas: spareWithout(undefined),
    zones: zones.length > 1 ? { reads: survived('reads'), writes: survived('writes') } : undefined,
    localCalls: new Set(choices.flatMap(localCallsOf)),
  }
}

function localCallsOf({ zone, list, reads: read, writes: write }: Choice): string[] {
  const own = inZone(list, zone)
  const [gets, puts] = [read.quorum.met(own), write.quorum.met(own)]
  const sets = puts && (gets || !write.strict || write.seesEarlierWrites)
  const updates = gets && puts && (own === allOf(list) || staysInZone({ read, write }))
  const kinds = Object.entries({ gets, sets, updates }).filter(([, isLocal]) => isLocal)
  return kinds.map(([kind]) => `${kind} ${zone} ${list.replicas.join(' ')}`)
}

/** The failures that only the first setting survives, each as a phrase. */
export function survivalLost(before: Survival, after: Survival): string[] {
  return (['reads', 'writes'] as const).flatMap((side) => {
    const [had, has] = [before.replicas[side], after.replicas[side]]
    const zones = before.zones?.[side].filter((zone) => after.zones?.[side].includes(zone) !== true) ?? []
    const restart = has === 0 ? ' (they also fail while one restarts)' : ''
    return [
      ...(has < had ? [`${side} survive ${failedText(has)} instead of ${had}${restart}`] : []),
      ...(zones.length > 0 ? [`${side} no longer survive the loss of ${zonesText(zones)}`] : []),
    ]
  })
}

/** What the second setting gives up, each as a phrase: failures that are survived, and calls that stay in their zone. */
export function givenUp(before: Survival, after: Survival): string[] {
  const leaving = [...before.localCalls].filter((call) => !after.localCalls.has(call))
  const kinds = [...new Set(leaving.map((call) => call.slice(0, call.indexOf(' '))))]
  const local = kinds.length > 0 ? [`some ${kinds.join(' and ')} no longer stay in their zone`] : []
  return [...survivalLost(before, after), ...local]
}

export function isAsSturdy(before: Survival, after: Survival): boolean {
  return givenUp(before, after).length === 0
}

/** Whether the second setting survives the loss of each zone that both the reads and the writes of the first survive. */
export function keepsZones(before: Survival, after: Survival): boolean {
  const [had = [], has = []] = [before, after].map((survival) => survivedByAllCalls(survival).zones?.reads)
  return had.every((zone) => has.includes(zone))
}

/** The failures that reads and writes both survive. */
export function survivedByAllCalls({ replicas, zones, localCalls }: Survival): Survival {
  const count = Math.min(replicas.reads, replicas.writes)
  const shared = zones?.reads.filter((zone) => zones.writes.includes(zone))
  return { replicas: { reads: count, writes: count }, zones: shared && { reads: shared, writes: shared }, localCalls }
}

function failedText(count: number): string {
  return `${count} failed replica${count === 1 ? '' : 's'}`
}

function zonesText(zones: readonly string[]): string {
  return `zone ${zones.map((zone) => JSON.stringify(zone)).join(' or ')}`
}

function allOf({ replicas }: PreferenceList): number {
  return firstPositions(replicas.length)
}

function inZone({ zones }: PreferenceList, zone: string | undefined): number {
  return zones.reduce((mask, other, position) => (other === zone ? mask | (1 << position) : mask), 0)
}
