/**
 * The partitions that two replicas have in common, which are those that a session compares.
 *
 * Both replicas derive them from the same membership, so they are not transmitted. A member that will hold a partition copies it
 * from those that hold it now.
 */
import { append } from '../base/append.ts'
import { hasFirstPlacement, hasPlannedMoves, type ClusterLayout } from '../model/membership/layout.ts'
import { isIn } from '../model/membership/member-set.ts'
import type { Membership } from '../model/membership/membership.ts'
import { PARTITIONS, Placement, staysOnVoters, wantedCopies } from '../model/membership/placement.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import { POSITIONS_MAX } from '../model/quorum/quorum.ts'

/** Added to n for keyspaces that stay on the voters, once other keyspaces with the same n have keys elsewhere. */
const ON_VOTERS = POSITIONS_MAX + 1

/**
 * Selects the hash tree of a keyspace. Keyspaces with the same number have their keys on the same members. While `n`
 * changes, the higher value applies.
 */
export function treeNumberOf(definition: KeyspaceDefinition, { layout }: Pick<Membership, 'layout'>): number {
  const { now, next = now } = layout
  // Until a move is planned, the registered `n` applies. All replicas have to compute the same numbers.
  const n = hasPlannedMoves(layout)
    ? Math.max(wantedCopies(definition, now), wantedCopies(definition, next))
    : definition.n
  return !hasFirstPlacement(layout) && staysOnVoters(definition, layout) ? n + ON_VOTERS : n
}

/** The placement for a tree number. */
export function placementFor(copies: number, membership: Membership): Placement {
  return copies > ON_VOTERS
    ? new Placement(membership, copies - ON_VOTERS, 'voters')
    : new Placement(membership, copies)
}

export class SharedPartitions {
  readonly #membership: Membership
  readonly #self: number
  /** The layout for which `#known` is valid. */
  #layout: ClusterLayout
  readonly #known = new Map<number, Map<number, readonly number[]>>()

  /** @param self The index of this replica. */
  constructor(membership: Membership, self: number) {
    this.#membership = membership
    this.#layout = membership.layout
    this.#self = self
  }

  /**
   * The common partitions of `peer` and this replica for keyspaces with this result of `treeNumberOf`, in ascending
   * order. Empty if that number is invalid.
   */
  of(copies: number, { peer }: { readonly peer: number }): readonly number[] {
    const { layout } = this.#membership
    const n = copies > ON_VOTERS ? copies - ON_VOTERS : copies
    if (!Number.isInteger(n) || n < 1 || n > POSITIONS_MAX || peer === this.#self) return []
    if (this.#layout !== layout) this.#known.clear()
    this.#layout = layout
    let byPeer = this.#known.get(copies)
    if (byPeer === undefined) this.#known.set(copies, (byPeer = this.#compute(copies)))
    return byPeer.get(peer) ?? []
  }

  #compute(copies: number): Map<number, readonly number[]> {
    const byPeer = new Map<number, number[]>()
    const placement = placementFor(copies, this.#membership)
    for (let partition = 0; partition < PARTITIONS; partition++) {
      const holders = placement.holdersOf(partition)
      if (!isIn(holders, this.#self)) continue
      for (const peer of this.#layout.members.keys()) if (isIn(holders, peer)) append(byPeer, peer, partition)
    }
    return byPeer
  }
}
