/**
 * The zones of the members over time.
 *
 * The zone of a holder decides where keys are, and what quorums of zones mean. So a process with another zone only records the wish
 * (`Member.wantedZone`), and a move carries it out (`Roles.zones`).
 *
 * A fleet goes on without members that stay silent, although they may run behind a partition. If they were the last of their zone,
 * it remembers that zone, so that a call at a level which needs it keeps failing.
 */
import { hasRole, presentIn, type ClusterLayout, type Member, type Roles } from './layout.ts'

/** The zone of each holder. */
export function zonesOfHolders({ now, members }: Pick<ClusterLayout, 'now' | 'members'>): readonly string[] {
  return now.holders.map((holder) => members[holder]?.zone ?? '')
}

/** Whether zones count, which takes one for every holder. "No zone" is not a further zone. */
export function hasZones(layout: ClusterLayout): boolean {
  return !zonesOfHolders(layout).includes('')
}

/** Whether the member has never named a zone. */
export function lacksZone({ members }: ClusterLayout, index: number): boolean {
  return members[index]?.zone === '' && members[index].wantedZone === undefined
}

/** The members with the zones that they have in these roles. */
export function withZonesOf(
  roles: Roles,
  layout: ClusterLayout,
  members: readonly Member[] = layout.members,
): readonly Member[] {
  // The previous release can end such a move without the zones, and then leaves them in the present roles.
  const zones = roles === layout.now ? undefined : roles.zones
  if (zones === undefined) return members
  return members.map((before, at): Member => {
    const { wantedZone, ...member } = before
    const zone = zones[at]
    return zone === undefined ? before : { ...member, zone, ...(wantedZone && wantedZone !== zone && { wantedZone }) }
  })
}

/** The entry that a member wants if its process has this zone, which is empty if it names none. The same object if it has that. */
export function inZone(zone: string, index: number, layout: ClusterLayout): Member {
  const before = layout.members[index] as Member
  const { wantedZone, ...member } = before
  const isAlone = layout.next === undefined && String(layout.now.holders) === String(index)
  const isFree = layout.fleet !== undefined && ((!hasRole(layout, index) && hasZones(layout)) || isAlone)
  if (zone === '' || zone === before.zone) return wantedZone === undefined ? before : member
  if (isFree) return { ...member, zone }
  return zone === wantedZone ? before : { ...member, wantedZone: zone }
}

/**
 * The holders without a zone for which the others wait. The first one to get a zone would otherwise get a copy of every key.
 */
export function awaitedForZones(layout: ClusterLayout): readonly number[] {
  return layout.now.holders.filter((holder) => lacksZone(layout, holder))
}

/** The zones that the next move can give the holders; `undefined` if there are none. */
export function wantedZones(layout: ClusterLayout): Roles['zones'] {
  const wanted = layout.now.holders.flatMap((holder) => {
    const zone = layout.members[holder]?.wantedZone
    return zone === undefined ? [] : [[holder, zone] as const]
  })
  return wanted.length === 0 || awaitedForZones(layout).length > 0 ? undefined : Object.fromEntries(wanted)
}

/** The members whose process has another zone than the one that counts. */
export function misplacedIn(layout: ClusterLayout): readonly number[] {
  return presentIn(layout).filter((at) => layout.members[at]?.wantedZone !== undefined && hasRole(layout, at))
}

const NONE: readonly string[] = []

/** The zones that a fleet has dropped in silence, and in which it has had no holder since. */
export function lostZonesIn(layout: ClusterLayout): readonly string[] {
  return layout.fleet?.lostZones?.filter((zone) => !zonesOfHolders(layout).includes(zone)) ?? NONE
}

/** The layout at the end of a move, which has gone on without these members. */
export function withLostZones(layout: ClusterLayout, silent: readonly Member[]): ClusterLayout {
  const zones = silent.flatMap(({ zone, intent, isGivenUp }) => (zone === '' || intent || isGivenUp ? [] : [zone]))
  const remaining = zonesOfHolders(layout)
  return remembering(
    layout,
    [...new Set([...lostZonesIn(layout), ...zones])].filter((zone) => !remaining.includes(zone)),
  )
}

/** `undefined` if no lost zone has this name. */
export function withoutLostZone(layout: ClusterLayout, name: string): ClusterLayout | undefined {
  const others = lostZonesIn(layout).filter((zone) => nameOfLost(zone) !== name)
  return others.length === lostZonesIn(layout).length ? undefined : remembering(layout, others)
}

function remembering(layout: ClusterLayout, lostZones: readonly string[]): ClusterLayout {
  if (layout.fleet === undefined || String(layout.fleet.lostZones ?? []) === String(lostZones)) return layout
  const { lostZones: _, ...fleet } = layout.fleet
  return { ...layout, fleet: lostZones.length === 0 ? fleet : { ...fleet, lostZones } }
}

const ID_CHARS_MAX = 64

/** The name by which an operator gives a lost zone up. It is a valid id. */
export function nameOfLost(zone: string): string {
  return `zone-${zone}`.slice(0, ID_CHARS_MAX)
}

/** What an operator can do about a lost zone. */
export function remedyForLost(zone: string): string {
  return `start a process there, or give the zone up with quorate recover --confirm ${nameOfLost(zone)}`
}
