/**
 * Quorums as predicates over sets of replicas.
 *
 * A set is a bit mask over the positions of a preference list. So a replica counts once, however often it answers, and
 * a decision takes a few machine instructions. A count is only one kind of quorum.
 */

/** A set of positions in one preference list, as a bit mask. Combined with `|`, `&` and `~`. */
export type PositionSet = number

/** The maximum number of positions: the bits of a JavaScript integer without its sign. */
export const POSITIONS_MAX = 31

/** A monotone predicate: a set that meets the quorum still does after replicas are added. */
export interface Quorum {
  /** The minimum number of replicas in a quorum. A lower bound for expressions that are too hard to compute. */
  readonly required: number
  /** Whether the replicas of the mask form a quorum. */
  met(replicas: PositionSet): boolean
  /** A description for error messages and receipts. */
  readonly text: string
  /** Whether it depends on which replicas answer, and not only on their number. */
  readonly names?: boolean
  /** The positions that count. All of them if omitted. */
  readonly members?: PositionSet
}

/** A quorum over one preference list. */
export interface ListQuorum extends Quorum {
  /** The positions that count. Others make no difference. */
  readonly members: PositionSet
  /**
   * The number of these replicas, whichever they are, that can be lost while the rest still form a quorum; -1 if they
   * form none. A lower bound for expressions that are too hard to compute.
   */
  spare(replicas: PositionSet): number
}

/** The number of set bits. */
export function count(mask: PositionSet): number {
  mask -= (mask >>> 1) & 0x55555555
  mask = (mask & 0x33333333) + ((mask >>> 2) & 0x33333333)
  return Math.imul((mask + (mask >>> 4)) & 0x0f0f0f0f, 0x01010101) >>> 24
}

/** The mask with the lowest `n` positions. */
export function firstPositions(n: number): number {
  return n >= POSITIONS_MAX ? 0x7fffffff : (1 << n) - 1
}

/** The smallest number that is more than half of `n`. */
export function majorityOf(n: number): number {
  return Math.floor(n / 2) + 1
}

/** Any `required` replicas out of those in `members`. */
export class CountQuorum implements ListQuorum {
  readonly required: number
  readonly text: string
  readonly members: PositionSet

  constructor(required: number, members: PositionSet, text: string = `${required} of ${count(members)}`) {
    this.required = required
    this.text = text
    this.members = members
  }

  met(replicas: PositionSet): boolean {
    return count(replicas & this.members) >= this.required
  }

  spare(replicas: PositionSet): number {
    return Math.max(-1, count(replicas & this.members) - this.required)
  }
}
