/**
 * Recovery quorums: the replicas that a replica must hear from before it can rely on its own data again.
 *
 * All rules are about one preference list and rest on one predicate, `intersects`: a set of replicas intersects a
 * quorum system if no quorum can be formed without it.
 *
 * - `coversWrites`: no earlier incarnation had acknowledged writes, if the replicas that know of none form a write
 *   quorum together with this one.
 * - `isRecovered`: every acknowledged write is here again after sessions with replicas that are in sync and intersect
 *   every write quorum. If too many replicas are recovering or lost for that, sessions with all other replicas are
 *   enough, since no more data exists.
 * - `isAcceptorQuorum`: an acceptor can vote again (acceptor-recovery.ts).
 */
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import { expressionsPerZone, layoutOf, pairsOn } from '../model/membership/prove-quorums.ts'
import { only, type MemberSet } from '../model/membership/member-set.ts'
import type { ClusterLayout } from '../model/membership/layout.ts'
import type { Membership } from '../model/membership/membership.ts'
import { partsOf, placementOf, positionsOf, type PreferenceList } from '../model/membership/placement.ts'
import { isCount } from '../model/options/copies.ts'
import { compile } from '../model/quorum/compile.ts'
import { count, CountQuorum, firstPositions, type Quorum, type PositionSet } from '../model/quorum/quorum.ts'

/** The replicas with which sessions have completed since they began to count, as sets of member indexes. */
export interface Sessions {
  /** The peers that were in sync. */
  readonly inSync: MemberSet
  /** All peers, in sync or not. */
  readonly all: MemberSet
}

/** The quorums of a keyspace on one list. */
export interface ListQuorums {
  readonly list: PreferenceList
  /**
   * The write quorums as seen from each zone. Includes those from before an option change, since records can be on them
   * alone.
   */
  readonly writes: readonly Quorum[]
  /** The read quorums; in CP keyspaces, those of the first phase. */
  readonly reads: readonly Quorum[]
}

interface RecoveringRange extends ListQuorums {
  /** The position of this replica, as a set. Empty in the list from which keys move to it. */
  readonly self: number
}

/** The rules for one keyspace, which have to hold in every preference list that contains this replica. */
export class RecoveryQuorum {
  readonly #parts: readonly RecoveringRange[]

  constructor(definition: KeyspaceDefinition, membership: Membership, self: number) {
    const lists = placementOf(definition, membership).distinct.filter(({ replicas }) => replicas.includes(self))
    this.#parts = lists.flatMap((whole) => {
      // Keys that move to this replica alone are entirely on the old replicas.
      const parts = partsOf(whole).filter(
        ({ replicas }, at) => at === 0 || (replicas.length > 1 && replicas.includes(self)),
      )
      return parts.map((list) => ({ ...quorumsOn(list, definition, membership), self: positionsOf(list, only(self)) }))
    })
  }

  /**
   * Whether these members and this replica contain a write quorum. Then at least one of them would know of an earlier
   * incarnation, as long as fewer copies are lost at once than a write quorum has.
   */
  coversWrites(members: MemberSet): boolean {
    return this.#parts.every(({ list, self, writes }) => {
      const positions = positionsOf(list, members) | self
      return writes.every((write) => write.met(positions))
    })
  }

  /** Whether every write acknowledged before the sessions began is stored here. */
  isRecovered({ inSync, all }: Sessions): boolean {
    return this.#parts.every(({ list, self, writes }) => {
      if ((positionsOf(list, all) | self) === firstPositions(list.replicas.length)) return true
      const sources = positionsOf(list, inSync) & ~self
      // If this replica alone is a write quorum, no other replica is certain to have its writes.
      return writes.every((write) => (write.met(self) ? sources !== 0 : intersects(write, sources, list)))
    })
  }

  /**
   * Whether these other replicas have every write that a read has to find, whatever this one has lost. A write that only this
   * replica has acknowledged does not count if reads can do without this replica anyway.
   */
  hasEveryWrite(inSync: MemberSet): boolean {
    return this.#parts.every(({ list, self, reads, writes }) => {
      const sources = positionsOf(list, inSync) & ~self
      const isOptional = reads.every((read) => read.met(sources))
      return writes.every((write) => (write.met(self) ? isOptional : intersects(write, sources, list)))
    })
  }

  /**
   * Whether these members are a majority of the other replicas and intersect every quorum of both phases. Any two
   * such sets have a member in common. All other replicas together need not intersect phase 1: a round that has counted only lost
   * promises then finds no acceptor that still takes it.
   */
  isAcceptorQuorum(members: MemberSet): boolean {
    return this.#parts.every(({ list, self, reads, writes }) => {
      const others = positionsOf(list, members) & ~self
      const isMajority = 2 * count(others) > list.replicas.length - count(self)
      const isAll = (others | self) === firstPositions(list.replicas.length)
      return isMajority && [...(isAll ? [] : reads), ...writes].every((quorum) => intersects(quorum, others, list))
    })
  }
}

/** The quorums of a keyspace on one list, as seen from each zone. */
export function quorumsOn(
  list: PreferenceList,
  definition: KeyspaceDefinition,
  membership: Pick<Membership, 'layout' | 'members'> | ClusterLayout,
): ListQuorums {
  const { length } = list.replicas
  const compiled = (text: string): readonly Quorum[] => {
    if (isCount(text)) return [new CountQuorum(Number(text), firstPositions(length))]
    const layout = layoutOf(list, membership, '')
    return expressionsPerZone(text, layout).map((expression) => compile(expression, { names: layout.replicas }))
  }
  const pairs = pairsOn(list, definition, membership)
  const quorums = (side: 'read' | 'write'): Quorum[] => pairs.flatMap((pair) => compiled(pair[side]))
  return { list, reads: quorums('read'), writes: quorums('write') }
}

/** The rules by keyspace definition. */
export class RecoveryQuorums {
  readonly #known = new Map<KeyspaceDefinition, RecoveryQuorum>()
  readonly #membership: Membership
  readonly #self: number

  constructor(membership: Membership, self: number) {
    this.#membership = membership
    this.#self = self
  }

  /** Clears the cache after keys have moved. */
  forget(): void {
    this.#known.clear()
  }

  of(definition: KeyspaceDefinition): RecoveryQuorum {
    let known = this.#known.get(definition)
    if (known === undefined)
      this.#known.set(definition, (known = new RecoveryQuorum(definition, this.#membership, this.#self)))
    return known
  }
}

/** Whether no quorum can be formed without these positions. */
export function intersects(quorum: Quorum, positions: PositionSet, { replicas }: PreferenceList): boolean {
  return !quorum.met(firstPositions(replicas.length) & ~positions)
}
