/**
 * The members of the cluster: those that it began with, and those that were added since (additions.ts).
 *
 * A replica's *index* is its place among the first members sorted by id, or behind them in the order of the additions. So it
 * never changes. The epoch identifies the first members in every frame.
 */
import { invalid } from '../../base/errors.ts'
import { fingerprint } from '../../base/hash.ts'
import { shown } from '../../base/shape.ts'
import { POSITIONS_MAX } from '../quorum/quorum.ts'

export interface Member {
  readonly id: string
  /** The zone; empty if unknown. Zones are used only if every member has one. */
  readonly zone: string
  /** Whether it was added, and no keys are placed there yet. */
  readonly isJoining?: true
  /** Whether keys are placed there, and it does not answer yet. */
  readonly isOpening?: true
  /** Whether it was removed. */
  readonly isRemoved?: true
  /** How many steps it has taken to leave the cluster (departure.ts). Until it is removed it holds keys. */
  readonly leaves?: number
  /** If it is a voter that leaves, or has left: the index of the member that takes its place (voters.ts). */
  readonly heir?: number
}

/** What one process knows of the members. */
export interface Membership {
  /** By index. Replaced by another list when a member is added, so whatever was derived from it can be derived anew. */
  members: readonly Member[]
  /** How many members the cluster began with. It always has as many voters (voters.ts). */
  readonly founders: number
  /** Identifies these. Nodes with different ones refuse each other's connections. */
  readonly epoch: number
}

const ID = /^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$/

/** Checks an id of a node or client. Throws `QUORATE_INVALID_OPTION`. */
export function checkId(id: unknown, what: string): void {
  if (typeof id === 'string' && ID.test(id)) return
  throw invalid(`${shown(id)} is not ${what}: use up to 64 letters, digits, dots, dashes, underscores`)
}

/** Checks and sorts the members. Throws `QUORATE_INVALID_OPTION` for duplicate ids and invalid names. */
export function membershipOf(members: readonly Member[]): Membership {
  if (members.length === 0) throw invalid('a cluster needs at least one replica')
  if (members.length > POSITIONS_MAX) {
    throw invalid(`${members.length} replicas are more than the ${POSITIONS_MAX} that a cluster can have`)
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
  const epoch = fingerprint(JSON.stringify(sorted.map(({ id, zone }) => [id, zone])))
  return { members: sorted, founders: sorted.length, epoch }
}

/** Whether it is being added or removed. */
export function isChangingMember({ isJoining, isOpening, isRemoved, leaves }: Member): boolean {
  return ((isJoining === true || isOpening === true) && isRemoved !== true) || leaves !== undefined
}

/** The members with keys. */
export function placedIn({ members }: Membership): readonly Member[] {
  return members.filter(({ isJoining }) => isJoining !== true)
}

/** The index of a replica; -1 if it is not a member. */
export function indexOf(membership: Membership, id: string): number {
  return membership.members.findIndex((member) => member.id === id)
}

/** The id of the replica with this index. */
export function nameIn({ members }: Membership, index: number): string {
  return (members[index] as Member).id
}
