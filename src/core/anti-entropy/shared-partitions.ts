/**
 * The partitions that two replicas have in common, which are those that a session compares.
 *
 * Both replicas derive them from the same membership, so they are not transmitted. A member that will hold a partition copies it
 * from those that hold it now.
 */
import { append } from '../base/append.ts'
import type { Member, Membership } from '../model/membership/membership.ts'
import { PARTITIONS, Placement, staysOnVoters, withoutLeaving } from '../model/membership/placement.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import { POSITIONS_MAX } from '../model/quorum/quorum.ts'

/** Added to n for keyspaces that stay on the voters, once other keyspaces with the same n have keys elsewhere. */
const ON_VOTERS = POSITIONS_MAX + 1

/** Which hash tree has the records of a keyspace: keyspaces with the same number have their keys on the same members. */
export function treeNumberOf(definition: KeyspaceDefinition, membership: Membership): number {
  const hasAdded = membership.members.length > membership.founders
  return hasAdded && staysOnVoters(definition, membership) ? definition.n + ON_VOTERS : definition.n
}

/** The placement that such a number stands for. */
export function placementFor(copies: number, membership: Membership): Placement {
  return copies > ON_VOTERS
    ? new Placement(membership, copies - ON_VOTERS, 'voters')
    : new Placement(membership, copies)
}

export class SharedPartitions {
  readonly #membership: Membership
  readonly #self: number
  /** Of which members `#known` is. */
  #members: readonly Member[]
  readonly #known = new Map<number, Map<number, readonly number[]>>()

  /** @param self The index of this replica. */
  constructor(membership: Membership, self: number) {
    this.#membership = membership
    this.#members = membership.members
    this.#self = self
  }

  /**
   * The common partitions of `peer` and this replica for keyspaces with this n, in ascending order. Empty if n is
   * invalid.
   */
  of(copies: number, { peer }: { readonly peer: number }): readonly number[] {
    const { members } = this.#membership
    const n = copies > ON_VOTERS ? copies - ON_VOTERS : copies
    if (!Number.isInteger(n) || n < 1 || n > members.length || peer === this.#self) return []
    if (this.#members !== members) this.#known.clear()
    this.#members = members
    let byPeer = this.#known.get(copies)
    if (byPeer === undefined) this.#known.set(copies, (byPeer = this.#work(copies)))
    return byPeer.get(peer) ?? []
  }

  #work(copies: number): Map<number, readonly number[]> {
    const byPeer = new Map<number, number[]>()
    const placements = [this.#members, ...this.#otherMembers].map((members) => {
      return placementFor(copies, { ...this.#membership, members })
    })
    for (let partition = 0; partition < PARTITIONS; partition++) {
      const holders = placements.reduce((all, placement) => all | placement.holdersOf(partition), 0)
      if (!(holders & (1 << this.#self))) continue
      for (let peer = 0; peer < this.#members.length; peer++) if (holders & (1 << peer)) append(byPeer, peer, partition)
    }
    return byPeer
  }

  /** The members before and after a change that is under way. Whoever holds a partition in either case has a part in it. */
  get #otherMembers(): readonly (readonly Member[])[] {
    const members = this.#members
    if (members.some(({ isJoining, isRemoved }) => isJoining === true && isRemoved !== true)) {
      return [members.map((member) => (member.isRemoved === true ? member : { id: member.id, zone: member.zone }))]
    }
    if (members.some(({ isOpening }) => isOpening === true)) {
      return [members.map(({ isOpening, ...member }) => (isOpening === true ? { ...member, isJoining: true } : member))]
    }
    if (members.every(({ leaves }) => leaves === undefined)) return []
    return [members.map(({ leaves: _steps, ...member }) => member), withoutLeaving(members)]
  }
}
