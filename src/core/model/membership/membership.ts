/**
 * What one process knows of the members: the latest layout that it has heard of (layout.ts).
 */
import { invalid } from '../../base/errors.ts'
import { MEMBERS_MAX } from './member-set.ts'
import { fingerprint } from '../../base/hash.ts'
import { shown } from '../../base/shape.ts'
import { firstLayout, presentIn, rolesInUse, type ClusterLayout, type Member } from './layout.ts'

export interface Membership {
  /** Replaced by `adopt`, so whatever was derived from it can be derived anew. */
  layout: ClusterLayout
  /** Those of the layout, by index. */
  members: readonly Member[]
  /** How many members the cluster began with. */
  readonly founders: number
  /** Identifies these. Processes with different ones refuse each other's connections. */
  readonly epoch: number
}

/** What a later layout means for those who knew the one before. */
export interface LayoutChange {
  readonly before: ClusterLayout
  /** Whether members share other partitions now. */
  readonly hasMoved: boolean
  /** Whether calls need other quorums now. */
  readonly hasOtherQuorums: boolean
  /** Indexes whose member was removed, or is another one now. What was known of it is void. */
  readonly gone: readonly number[]
  /** Members whose data is another one now. Their answers so far are worth nothing beside later ones of others. */
  readonly renewed: readonly number[]
}

const ID = /^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$/

/** Checks an id of a node or client. Throws `QUORATE_INVALID_OPTION`. */
export function checkId(id: unknown, what: string): void {
  if (typeof id === 'string' && ID.test(id)) return
  throw invalid(`${shown(id)} is not ${what}: use up to 64 letters, digits, dots, dashes, underscores`)
}

/** Checks and sorts the members. Throws `QUORATE_INVALID_OPTION` for duplicate ids and invalid names. */
export function membershipOf(members: readonly Pick<Member, 'id' | 'zone'>[]): Membership {
  if (members.length === 0) throw invalid('a cluster needs at least one replica')
  if (members.length > MEMBERS_MAX) {
    throw invalid(`${members.length} replicas are more than the ${MEMBERS_MAX} that a cluster can have`)
  }
  for (const { id, zone } of members) {
    checkId(id, 'a replica id')
    if (zone !== '' && (typeof zone !== 'string' || !ID.test(zone))) {
      throw invalid(`${shown(zone)} is not a zone: use up to 64 letters, digits, dots, dashes, underscores`)
    }
  }
  const zoned = members.every(({ zone }) => zone !== '')
  const sorted = members
    .map(({ id, zone }) => ({ id, zone: zoned ? zone : '' }))
    .toSorted((a, b) => (a.id < b.id ? -1 : 1))
  for (let i = 1; i < sorted.length; i++) {
    const id = (sorted[i] as Member).id
    if (id === sorted[i - 1]?.id) throw invalid(`replica id ${JSON.stringify(id)} is given twice`)
  }
  return membershipFor(firstLayout(sorted))
}

export function membershipFor(layout: ClusterLayout): Membership {
  const epoch = fingerprint(JSON.stringify(layout.founders.map(({ id, zone }) => [id, zone])))
  return { layout, members: layout.members, founders: layout.founders.length, epoch }
}

/** Takes a later layout over. The host tells the machines before their next message. */
export function adopt(membership: Membership, layout: ClusterLayout): LayoutChange {
  const before = membership.layout
  membership.layout = layout
  membership.members = layout.members
  const known = [...before.members.keys()]
  const differs = (field: 'since' | 'incarnation' | 'removedIn', member: number): boolean =>
    before.members[member]?.[field] !== layout.members[member]?.[field]
  const gone = known.filter((member) => differs('since', member) || differs('removedIn', member))
  const changes = (of: (one: ClusterLayout) => unknown): boolean =>
    JSON.stringify(of(before)) !== JSON.stringify(of(layout))
  // Whole moves can lie between two layouts that do not follow each other.
  const hasOtherQuorums =
    changes(rolesInUse) || changes(({ jointSince }) => jointSince) || layout.number > before.number + 1
  return {
    before,
    hasMoved: hasOtherQuorums || changes(({ next }) => next),
    hasOtherQuorums,
    gone,
    renewed: known.filter((member) => differs('incarnation', member)),
  }
}

/** The sender of each frame is looked up here. */
const INDEXES = new WeakMap<readonly Member[], ReadonlyMap<string, number>>()

/** The index of a replica; -1 if it is not a member, or no longer. */
export function indexOf(membership: Pick<Membership, 'members'>, id: string): number {
  const { members } = membership
  let indexes = INDEXES.get(members)
  if (indexes === undefined) {
    indexes = new Map(presentIn(membership).map((index) => [(members[index] as Member).id, index]))
    INDEXES.set(members, indexes)
  }
  return indexes.get(id) ?? -1
}

/** The id of the replica with this index. */
export function nameIn({ members }: Membership, index: number): string {
  return (members[index] as Member).id
}
