/**
 * The voters: the members that choose layouts, elect leaders, register keyspaces, and store the keyspaces that stay on them
 * (placement.ts).
 */
import { BothQuorums } from '../quorum/both-quorums.ts'
import { countIn, setOf, type MemberQuorum, type MemberSet } from './member-set.ts'
import { CountQuorum, majorityOf, type ListQuorum } from '../quorum/quorum.ts'
import { ELECTION_VOTERS_MAX, rolesInUse, type ClusterLayout, type Roles } from './layout.ts'
import { positionsOf } from './placement.ts'

/**
 * The number of voters in one group's election. Odd, since an even number tolerates no more failures than one fewer.
 */
export function voterCount(voters: number): number {
  const most = Math.min(voters, ELECTION_VOTERS_MAX)
  return most - ((most + 1) % 2)
}

/** The voters that calls ask. During a move: the old ones, followed by the new ones. */
export function votersOf(layout: ClusterLayout): readonly number[] {
  if (layout.jointSince === undefined) return layout.now.voters
  return [...new Set(rolesInUse(layout).flatMap(({ voters }) => voters))]
}

/** Majorities of the voters, over the positions of this list. */
export function voterMajority(layout: ClusterLayout, list: readonly number[]): ListQuorum {
  const [now, next] = rolesInUse(layout).map(({ voters }) => {
    const positions = voters.reduce((all, voter) => all | (1 << list.indexOf(voter)), 0)
    return new CountQuorum(majorityOf(voters.length), positions)
  }) as [CountQuorum, CountQuorum?]
  return next === undefined || next.members === now.members ? now : new BothQuorums(now, next)
}

/** `voterMajority` over member sets. */
export function voterMajorityOfAll(layout: ClusterLayout): MemberQuorum {
  const voters = votersOf(layout)
  const majority = voterMajority(layout, voters)
  const met = (members: MemberSet): boolean => majority.met(positionsOf({ replicas: voters }, members))
  return { required: majority.required, text: majority.text, members: setOf(voters), met }
}

/** Whether every quorum of every election has a voter among these members. */
export function meetsAllElections({ voters }: Roles, members: MemberSet): boolean {
  return countIn(~members, voters) < majorityOf(voterCount(voters.length))
}

/**
 * How many of the voters that `count` may fail before the others are a majority, which could change a fleet's members without them.
 * Negative if the others are one already. Without a fleet, members change only on request.
 */
export function spareVoters({ fleet, now }: ClusterLayout, count: (voter: number) => boolean): number {
  return fleet === undefined ? Infinity : now.voters.filter(count).length - Math.ceil(now.voters.length / 2)
}
