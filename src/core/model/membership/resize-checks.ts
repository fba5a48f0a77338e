/**
 * Whether a keyspace keeps its promises when a member is added, or leaves.
 *
 * Some keys then have another replica in place of one that they had. With counts as quorums, those of before and after have a
 * replica in common that stayed. The same holds for quorums over zones, if each zone keeps its number of replicas.
 */
import { isChangingMember, nameIn, placedIn, type Member, type Membership } from './membership.ts'
import {
  earlierMembers,
  placementOf,
  staysOnVoters,
  withoutLeaving,
  type Placement,
  type PreferenceList,
} from './placement.ts'
import { heirFor, VOTERS_MIN, votersOf } from './voters.ts'
import type { KeyspaceDefinition } from '../options/keyspace-definition.ts'
import { stepOf } from '../options/revision.ts'
import { namesReplicas } from '../quorum/quorum-text.ts'

/** Why the member cannot be added while there is this keyspace; `undefined` if it can. */
export function whyNotAdded(
  definition: KeyspaceDefinition,
  membership: Membership,
  member: Pick<Member, 'id' | 'zone'>,
): string | undefined {
  const { name, read, write, revised } = definition
  if (stepOf(revised) !== 0) return isChanging(name)
  if (staysOnVoters(definition, membership) || (isCount(read) && isCount(write))) return undefined
  if (namesReplicas(read) || namesReplicas(write)) {
    return `the quorums of keyspace ${name} name replicas, and would not fit keys on ${member.id}`
  }
  const later = { ...membership, members: [...placedIn(membership), member] }
  if (keepsZones(placementOf(definition, membership), placementOf(definition, later))) return undefined
  return `the quorums of keyspace ${name} (${read}, ${write}) would no longer meet: keys would move to other zones`
}

/** Why the member with this index cannot leave while there is this keyspace; `undefined` if it can. */
export function whyNotLeft(definition: KeyspaceDefinition, membership: Membership, member: number): string | undefined {
  const { name, n, read, write, revised } = definition
  if (stepOf(revised) !== 0) return isChanging(name)
  if (staysOnVoters(definition, membership)) {
    // The heir of a voter is in its zone.
    const isNamed = votersOf(membership).includes(member) && (namesReplicas(read) || namesReplicas(write))
    return isNamed ? `the quorums of keyspace ${name} name replicas: use counts or zones` : undefined
  }
  const members = membership.members.map((one, index) => (index === member ? { ...one, leaves: 0 } : one))
  const later = { ...membership, members: withoutLeaving(members) }
  const { length } = placedIn(later)
  if (n > length) return `keyspace ${name} has ${n} copies of each key, and ${length} replicas would be left`
  if (isCount(read) && isCount(write)) return undefined
  const id = nameIn(membership, member)
  if (namesReplicas(read) || namesReplicas(write)) {
    return `the quorums of keyspace ${name} name replicas, and would not fit keys that ${id} has`
  }
  return keepsZones(placementOf(definition, membership), placementOf(definition, later))
    ? undefined
    : `the quorums of keyspace ${name} (${read}, ${write}) would no longer meet: keys would move to other zones`
}

/** Why this member cannot be removed while it is away, and so hands nothing over; `undefined` if it can. */
export function whyNotGivenUp(
  definition: KeyspaceDefinition,
  membership: Membership,
  member: number,
): string | undefined {
  const { lists } = placementOf(definition, membership)
  if (!lists.some(({ replicas }) => replicas.length === 1 && replicas[0] === member)) return undefined
  return (
    `it cannot be reached, and holds the only copy of keys of keyspace ${definition.name}: start it, and remove it then. ` +
    'If its data is lost for good, drop that keyspace or use replaceMember first'
  )
}

/** Why there cannot be such a keyspace during the change of the members that is under way; `undefined` if there can. */
export function whyNotDuringChange(definition: KeyspaceDefinition, membership: Membership): string | undefined {
  const member = membership.members.findIndex(isChangingMember)
  const changing = membership.members[member]
  if (changing === undefined || stepOf(definition.revised) !== 0) return undefined
  const before = { ...membership, members: earlierMembers(membership.members) }
  const { id, zone, leaves } = changing
  const why =
    leaves === undefined ? whyNotAdded(definition, before, { id, zone }) : whyNotLeft(definition, before, member)
  return why && `${id} is being ${leaves === undefined ? 'added' : 'removed'}, and ${why}`
}

/** Why this member cannot leave whatever the keyspaces are; `undefined` if it can. */
export function whyVoterStays(membership: Membership, member: number): string | undefined {
  const { members, founders } = membership
  if (!votersOf(membership).includes(member)) return undefined
  const replace = 'have another process take its place with replaceMember'
  if (founders < VOTERS_MIN) return `it is a voter, and the cluster began with fewer than ${VOTERS_MIN}: ${replace}`
  if (heirFor(member, membership) >= 0) return undefined
  const { zone } = members[member] as Member
  const where = zone === '' ? '' : ` in zone ${zone}`
  return `it is one of ${founders} voters, and no other member${where} can take its place: add one first, or ${replace}`
}

function isChanging(name: string): string {
  return `the options of keyspace ${name} are being changed: finish that first`
}

function keepsZones({ lists: before }: Placement, { lists: after }: Placement): boolean {
  return before.every((list, partition) => zonesOf(list) === zonesOf(after[partition] as PreferenceList))
}

function isCount(text: string): boolean {
  return /^\d+$/.test(text)
}

function zonesOf({ zones }: PreferenceList): string {
  return zones.toSorted().join(' ')
}
