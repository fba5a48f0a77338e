/**
 * Chooses the fallback replicas of one write in a sloppy keyspace.
 *
 * A write has one list of positions: first the *primaries*, which are the key's own replicas, then the *fallbacks* in
 * rank order (Dynamo 4.6). Each fallback replaces one primary only, so w copies are always on w disks.
 */
import type { PreferenceList } from '../model/membership/placement.ts'
import { choose } from '../model/quorum/tally.ts'
import { count, firstPositions, type Quorum, type PositionSet } from '../model/quorum/quorum.ts'

/** The quorum to be met, and the primaries that it already has without a fallback. */
export interface Need {
  readonly quorum: Quorum
  readonly have: PositionSet
}

export class Fallbacks {
  /** The positions of the key's own replicas. */
  readonly primaries: PositionSet
  readonly #list: PreferenceList
  /** By position of the fallback: the position of the primary that it replaces. */
  readonly #ownerOf = new Map<number, number>()

  constructor(list: PreferenceList, copies: number) {
    this.#list = list
    this.primaries = firstPositions(copies)
  }

  /** The index of the replica that this position holds a hint for; `undefined` for a primary. */
  ownerAt(position: number): number | undefined {
    const owner = this.#ownerOf.get(position)
    return owner === undefined ? undefined : this.#list.replicas[owner]
  }

  /** The primaries in a set of positions, and those that fallbacks in the set replace. */
  cover(positions: PositionSet): PositionSet {
    let covered = positions & this.primaries
    for (const [fallback, owner] of this.#ownerOf) if (positions & (1 << fallback)) covered |= 1 << owner
    return covered
  }

  /** The primaries of `needy` that members in `able` could replace. Primaries that the quorum needs come first. */
  coverable(needy: PositionSet, able: PositionSet, need: Need): PositionSet {
    const free = this.#freeOf(able).length
    if (count(needy) <= free) return needy
    let wanted = choose(need.quorum, positionsOf(needy), need.have) ?? 0
    for (const position of positionsOf(needy & ~wanted)) if (count(wanted) < free) wanted |= 1 << position
    while (count(wanted) > free) wanted &= ~highest(wanted)
    return wanted
  }

  /**
   * Assigns fallbacks in `able` to as many primaries of `needy` as possible, and returns the positions of these
   * fallbacks.
   */
  assign(needy: PositionSet, able: PositionSet, need: Need): PositionSet {
    if (needy === 0) return 0
    const free = this.#freeOf(able)
    let assigned = 0
    for (const owner of positionsOf(this.coverable(needy, able, need))) {
      const fallback = free.shift() as number
      this.#ownerOf.set(fallback, owner)
      assigned |= 1 << fallback
    }
    return assigned
  }

  #freeOf(able: PositionSet): number[] {
    return positionsOf(able & ~this.primaries).filter((position) => !this.#ownerOf.has(position))
  }

  /** By id of each fallback in the set: the id of the replica that it holds a hint for. */
  names(positions: PositionSet, ids: readonly string[]): Readonly<Record<string, string>> {
    const names: Record<string, string> = {}
    for (const fallback of positionsOf(positions & ~this.primaries)) {
      const owner = this.ownerAt(fallback)
      if (owner !== undefined) names[ids[this.#list.replicas[fallback] as number] as string] = ids[owner] as string
    }
    return names
  }
}

function positionsOf(mask: PositionSet): number[] {
  const positions: number[] = []
  for (let rest = mask; rest !== 0; rest &= rest - 1) positions.push(31 - Math.clz32(rest & -rest))
  return positions
}

function highest(mask: PositionSet): number {
  return 1 << (31 - Math.clz32(mask))
}
