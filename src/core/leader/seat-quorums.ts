/** The quorums that elect the leader of a keyspace, and which of its voters are at home. */
import type { Electorate } from '../model/leases/candidate.ts'
import { majorityIn } from '../model/membership/placement.ts'
import { BothQuorums } from '../model/quorum/both-quorums.ts'
import { findPhasesProblem, phasesOf } from '../registers/register-operation.ts'
import type { Keyspace } from '../requests/keyspace.ts'

/**
 * Both kinds of quorum are majorities, so there is one leader in each term. An electing quorum also contains a phase-1
 * quorum, and a granting quorum a phase-2 quorum.
 *
 * @param candidate the index of its replica
 */
export function quorumsOf(keyspace: Keyspace, candidate: number): Omit<Electorate, 'voters'> {
  const list = keyspace.listOf('')
  const { phase1, phase2 } = phasesOf(keyspace, list)
  const majority = majorityIn(list)
  return {
    electing: new BothQuorums(majority, phase1),
    granting: new BothQuorums(majority, phase2),
    isAbroad: isAbroad(keyspace, candidate),
  }
}

export function hasQuorums(keyspace: Keyspace): boolean {
  return findPhasesProblem(keyspace, keyspace.listOf('')) === undefined
}

/** Whether a voter counts for no phase-2 quorum. As the leader, it would make every call travel to it and back. */
export function isAbroad(keyspace: Keyspace, voter: number): boolean {
  const list = keyspace.listOf('')
  const position = list.replicas.indexOf(voter)
  return position >= 0 && (phasesOf(keyspace, list).phase2.members & (1 << position)) === 0
}
