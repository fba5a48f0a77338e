/**
 * The voters: the members that elect leaders, register keyspaces, and store the keyspaces that stay on them (placement.ts).
 *
 * There are always as many as the cluster began with, and at first they are these members. When one leaves, a member that does not
 * vote takes its position: its *heir*. Quorums refer to positions, so to them this is the same as a replica that lost its disk.
 */
import { hasReached } from './departure.ts'
import type { Member, Membership } from './membership.ts'

/** With fewer, the others do not know every term in which one that leaves has voted. */
export const VOTERS_MIN = 3

const VOTERS = new WeakMap<readonly Member[], readonly number[]>()

/** The indexes of the voters, by position. An heir has its position as soon as calls no longer use the voter that leaves. */
export function votersOf({ members, founders }: Membership): readonly number[] {
  let voters = VOTERS.get(members)
  if (voters === undefined) {
    voters = Array.from({ length: founders }, (_, position) => holderOf(position, members))
    VOTERS.set(members, voters)
  }
  return voters
}

function holderOf(index: number, members: readonly Member[]): number {
  const { heir, isRemoved, leaves = 0 } = members[index] as Member
  return heir !== undefined && (isRemoved === true || hasReached(leaves, 'placed')) ? holderOf(heir, members) : index
}

/** The voters as a set of indexes, without the change that is under way. */
export function settledVoters(membership: Membership): number {
  const { members } = membership
  return votersOf(membership).reduce((set, voter) => {
    const leaving = predecessorOf(voter, members)
    return set | (1 << (leaving < 0 ? voter : leaving))
  }, 0)
}

/** The index of the voter whose position this member is taking, until that one is removed; else -1. */
export function predecessorOf(member: number, members: readonly Member[]): number {
  return members.findIndex(({ heir, leaves }) => heir === member && leaves !== undefined)
}

export function isVoterLeaving(members: readonly Member[]): boolean {
  return members.some(({ heir, leaves }) => heir !== undefined && leaves !== undefined)
}

/** Whether a voter does not answer yet, since it has yet to gather what its predecessor has. */
export function isOpeningVoter(voter: number, members: readonly Member[]): boolean {
  const leaves = members[predecessorOf(voter, members)]?.leaves
  return leaves !== undefined && !hasReached(leaves, 'joined')
}

/** Whether a member is a voter, and not the heir of one that is still there. */
export function isFullVoter(member: number, membership: Membership): boolean {
  return votersOf(membership).includes(member) && predecessorOf(member, membership.members) < 0
}

/** The member that would take the position of this voter: the first one in its zone that serves and does not vote. -1 if none does, or if the member is no voter. */
export function heirFor(voter: number, membership: Membership): number {
  const { members } = membership
  const voters = votersOf(membership)
  if (!voters.includes(voter)) return -1
  return members.findIndex(({ zone, isJoining, isOpening, leaves }, index) => {
    const serves = isJoining !== true && isOpening !== true && leaves === undefined
    return serves && !voters.includes(index) && zone === members[voter]?.zone
  })
}
