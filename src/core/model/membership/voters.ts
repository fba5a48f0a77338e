/**
 * The voters: the members that choose layouts, elect leaders, register keyspaces, and store the keyspaces that stay on them
 * (placement.ts).
 */
import { BothQuorums } from '../quorum/both-quorums.ts'
import { count, CountQuorum, majorityOf, type ListQuorum } from '../quorum/quorum.ts'
import { rolesInUse, setOf, type ClusterLayout, type Roles } from './layout.ts'

const ELECTORS_MAX = 5

/** How many of these voters vote in the election of one group. Odd: an even number tolerates no more failures than one fewer. */
export function voterCount(voters: number): number {
  const most = Math.min(voters, ELECTORS_MAX)
  return most - ((most + 1) % 2)
}

/** The voters that calls ask: in the middle of a move those from before, and behind them the new ones. */
export function votersOf(layout: ClusterLayout): readonly number[] {
  return [...new Set(rolesInUse(layout).flatMap(({ voters }) => voters))]
}

/** Majorities of the voters, over the positions of this list. */
export function voterMajority(layout: ClusterLayout, list: readonly number[]): ListQuorum {
  const [now, next] = rolesInUse(layout).map(({ voters }) => {
    return new CountQuorum(majorityOf(voters.length), setOf(voters.map((voter) => list.indexOf(voter))))
  }) as [CountQuorum, CountQuorum?]
  return next === undefined || next.members === now.members ? now : new BothQuorums(now, next)
}

/** Whether every quorum of every election has a voter among these members. */
export function meetsAllElections({ voters }: Roles, members: number): boolean {
  return count(setOf(voters) & ~members) < majorityOf(voterCount(voters.length))
}
