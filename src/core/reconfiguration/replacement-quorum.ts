/**
 * The members that must know of a replacement before the new process starts (membership/process-replacements.ts).
 *
 * The old process may still answer coordinators that cannot reach these members. So it must be unable to complete any
 * of these quorums without one of them:
 *
 * - majorities of each preference list, which calls can request in any keyspace
 * - the quorums of registers, and of other keyspaces whose reads intersect their writes
 * - majorities of the voters
 *
 * A quorum of the old process alone is exempt, since no other replica can prevent it.
 */
import { QuorateError } from '../base/errors.ts'
import type { Membership } from '../model/membership/membership.ts'
import type { MemberSet } from '../model/membership/member-set.ts'
import { partsOf, Placement, placementOf, positionsOf, type PreferenceList } from '../model/membership/placement.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { QuorumPair } from '../model/options/revision.ts'
import { compile } from '../model/quorum/compile.ts'
import { findDisjoint, type Sides } from '../model/quorum/intersect.ts'
import { CountQuorum, firstPositions, majorityOf, type Quorum } from '../model/quorum/quorum.ts'
import { expressionsPerZone, layoutOf, pairsOn } from '../model/membership/prove-quorums.ts'
import { intersects } from '../recovery/recovery-quorum.ts'
import { voterCount } from '../model/membership/voters.ts'

export interface ReplacementQuery {
  readonly membership: Membership
  readonly definitions: Iterable<KeyspaceDefinition>
  /** The index of the replica whose process is replaced. */
  readonly replica: number
  /** The members that know of the replacement. */
  readonly informed: MemberSet
}

/** Whether enough members know of a replacement that the old process completes no quorum without them. */
export function isReplacementKnown({ membership, definitions, replica, informed }: ReplacementQuery): boolean {
  const holds = (placement: Placement, quorumsOf: (list: PreferenceList) => readonly Quorum[]): boolean => {
    const lists = placement.distinct.flatMap(partsOf).filter(({ replicas }) => replicas.includes(replica))
    return lists.every((list) => {
      const self = 1 << list.replicas.indexOf(replica)
      const others = positionsOf(list, informed) & ~self
      return [majority(list.replicas.length), ...quorumsOf(list)].every(
        (quorum) => quorum.met(self) || intersects(quorum, others, list),
      )
    })
  }
  if (!holds(new Placement(membership, ({ voters }) => voterCount(voters.length), 'voters'), () => [])) return false
  return [...definitions].every((definition) =>
    holds(placementOf(definition, membership), (list) =>
      pairsOn(list, definition, membership).flatMap((pair) => strictQuorums(pair, list, membership)),
    ),
  )
}

function majority(n: number): Quorum {
  return new CountQuorum(majorityOf(n), firstPositions(n))
}

/** Empty if reads of the keyspace can miss writes anyway. */
function strictQuorums({ read, write }: QuorumPair, list: PreferenceList, membership: Membership): Quorum[] {
  const layout = layoutOf(list, membership, '')
  const [reads, writes] = [expressionsPerZone(read, layout), expressionsPerZone(write, layout)]
  const isStrict = reads.every((one) => writes.every((other) => quorumsIntersect({ reads: one, writes: other })))
  return isStrict ? [...reads, ...writes].map((text) => compile(text, { names: layout.replicas })) : []
}

/** False if the check exceeds its limits, in which case calls are not strict either. */
function quorumsIntersect(sides: Sides): boolean {
  try {
    return findDisjoint(sides) === undefined
  } catch (error) {
    if (error instanceof QuorateError && error.code === 'QUORATE_LIMIT') return false
    throw error
  }
}
