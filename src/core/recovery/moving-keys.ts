/**
 * The keys that move to other replicas now, because a member is added or leaves: who has to know of it, and from whom the
 * replicas that take them over get what they lack.
 *
 * While keys move, the list of each differs from the earlier one by one replica. All rules are about quorums of the earlier list:
 * calls that these have completed must not be missed.
 */
import { isLostAt } from '../model/membership/departure.ts'
import {
  earlierMembers,
  partitionOf,
  placementOf,
  PARTITIONS,
  type PreferenceList,
} from '../model/membership/placement.ts'
import type { Membership } from '../model/membership/membership.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import { firstPositions, type Quorum } from '../model/quorum/quorum.ts'
import { intersects, positionsOf, quorumsOn, type Sessions } from './recovery-quorum.ts'

/** Keys of a keyspace whose replicas were, and are, the same. */
interface Part {
  readonly definition: KeyspaceDefinition
  readonly before: PreferenceList
  /** The replicas that had the keys and no longer do, and those that have them now instead, as sets of indexes. */
  readonly losing: number
  readonly gaining: number
  readonly reads: readonly Quorum[]
  readonly writes: readonly Quorum[]
}

export interface GatheredFrom extends Sessions {
  /** Those of them that vote in a CP keyspace. */
  readonly votersOf: (definition: KeyspaceDefinition) => number
}

export class MovingKeys {
  readonly #parts: readonly Part[]
  /** Members that will tell nobody anything any more, as a set. */
  readonly #lost: number
  /** By partition: the members that take it over in some keyspace, as a set. */
  readonly #gaining: readonly number[]

  constructor(definitions: Iterable<KeyspaceDefinition>, membership: Membership) {
    const earlier = { ...membership, members: earlierMembers(membership.members) }
    const parts = new Map<string, Part>()
    const gaining = Array.from({ length: PARTITIONS }, () => 0)
    for (const definition of definitions) {
      const [former, present] = [placementOf(definition, earlier), placementOf(definition, membership)]
      for (let partition = 0; partition < PARTITIONS; partition++) {
        const [had, have] = [former.holdersOf(partition), present.holdersOf(partition)]
        if ((have & ~had) === 0) continue
        gaining[partition] = (gaining[partition] as number) | (have & ~had)
        const name = `${definition.name} ${had} ${have}`
        if (parts.has(name)) continue
        const part = { definition, before: former.listAt(partition), losing: had & ~have, gaining: have & ~had }
        parts.set(name, { ...part, ...quorumsOn(part.before, definition, earlier) })
      }
    }
    this.#parts = [...parts.values()]
    this.#lost = membership.members.reduce(
      (set, { leaves = 0 }, member) => (isLostAt(leaves) ? set | (1 << member) : set),
      0,
    )
    this.#gaining = gaining
  }

  /**
   * Whether so many members know that the keys move that no call with the earlier replicas can be completed without one of them.
   * Quorums of replicas that stay are quorums of the present list as well.
   */
  isKnownTo(members: number): boolean {
    return this.#parts.every(({ before, losing, reads, writes }) => {
      if ((losing & ~members) === 0) return true
      const positions = positionsOf(before, members)
      return [...reads, ...writes].every((quorum) => intersects(quorum, positions, before))
    })
  }

  /** Whether a member that takes keys over has everything that was acknowledged before. */
  hasGathered(member: number, { inSync, all, votersOf }: GatheredFrom): boolean {
    return this.#parts.every(({ definition, before, gaining, reads, writes }) => {
      if ((gaining & (1 << member)) === 0) return true
      // Where one replica alone is a quorum, one that lost its data never votes again.
      const isVoted = definition.mode === 'cp' && definition.read !== '1' && definition.write !== '1'
      if (isVoted) {
        const voters = positionsOf(before, votersOf(definition))
        return [...reads, ...writes].every((quorum) => intersects(quorum, voters, before))
      }
      // Then no more exists.
      if (positionsOf(before, all | this.#lost) === firstPositions(before.replicas.length)) return true
      return writes.every((write) => intersects(write, positionsOf(before, inSync), before))
    })
  }

  /** The partitions that this member takes over. */
  gainedBy(member: number): readonly number[] {
    return this.#gaining.flatMap((members, partition) => (members & (1 << member) ? [partition] : []))
  }
}

/** A set of partitions, to tell quickly whether it has that of a key. */
export class PartitionSet {
  readonly partitions: readonly number[]
  readonly #has = new Uint8Array(PARTITIONS)

  constructor(partitions: readonly number[]) {
    this.partitions = partitions
    for (const partition of partitions) this.#has[partition] = 1
  }

  hasKey(key: string): boolean {
    return this.#has[partitionOf(key)] === 1
  }
}
