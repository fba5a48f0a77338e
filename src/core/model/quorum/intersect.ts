/**
 * Proves that every read quorum intersects every write quorum. All guarantees of strict quorums depend on it.
 *
 * The same proof serves consensus, where every phase-1 quorum must intersect every phase-2 quorum, and quorums of one
 * phase need not intersect each other (Howard, Malkhi, Spiegelman, "Flexible Paxos", OPODIS 2016): phase 1 corresponds
 * to reads, and phase 2 to writes. Most systems are proved from their structure, in time quadratic in the length of the
 * text. The others are searched, within a limit.
 */
import { append } from '../../base/append.ts'
import { QuorateError } from '../../base/errors.ts'
import type { Expression } from './expression.ts'
import { dual } from './expression.ts'
import { searchDisjoint } from './disjoint-search.ts'
import { maskNode, metBy, assignPositions, shrunk, type MaskNode, type MaskPart } from './mask-node.ts'
import { count } from './quorum.ts'

/** A read and a write quorum without a common node. Both are minimal and sorted. */
export interface Disjoint {
  readonly read: readonly string[]
  readonly write: readonly string[]
}

export interface Sides {
  readonly reads: Expression
  readonly writes: Expression
}

/**
 * Returns a disjoint read and write quorum, or `undefined` if all intersect. Throws `QUORATE_LIMIT` if neither the
 * structure nor a limited search decides.
 */
export function findDisjoint({ reads, writes }: Sides): Disjoint | undefined {
  const positions = assignPositions([reads, writes])
  const read = maskNode(reads, positions)
  const write = maskNode(writes, positions)
  if (new Proof().meet(read, write)) return undefined
  const found = searchDisjoint({ read, write })
  if (found === undefined) return undefined
  const names = [...positions.keys()]
  const namesIn = (set: number): string[] => names.filter((_, position) => set & (1 << position))
  return { read: namesIn(shrunk(read, found.read)), write: namesIn(shrunk(write, found.write)) }
}

/**
 * Whether every set that meets `outer` also meets `inner`. Otherwise the nodes outside such a set meet the dual of
 * `inner`.
 */
export function implies({ outer, inner }: { readonly outer: Expression; readonly inner: Expression }): boolean {
  return findDisjoint({ reads: dual(inner), writes: outer }) === undefined
}

/** The error for quorums that do not intersect, with both sets as fields. */
export function disjointError({ read, write }: Disjoint): QuorateError {
  const sets = `the read quorum (${read.join(', ')}) and the write quorum (${write.join(', ')})`
  return new QuorateError(
    'QUORATE_QUORUMS_DISJOINT',
    `${sets} do not meet: a read could miss a write. Ask for more on one side, or leave one side out to have it derived.`,
    { read, write },
  )
}

/** Proofs from the structure. If it finds none, the quorums can still intersect. */
class Proof {
  readonly #known = new Map<number, boolean>()

  meet(read: MaskNode, write: MaskNode): boolean {
    if ((read.members & write.members) === 0) return false
    // A single set intersects all quorums of the other side exactly if that side has no quorum without it.
    if (read.exact) return !metBy(write, ~read.ones)
    if (write.exact) return !metBy(read, ~write.ones)
    if (read.rest.length === 0 && write.rest.length === 0 && read.ones === write.ones) {
      return read.required + write.required > count(read.ones)
    }
    const key = read.id * 2 ** 20 + write.id
    const known = this.#known.get(key)
    if (known !== undefined) return known
    const proved =
      this.#enoughMeet(read, (part) => this.meet(part, write)) ||
      this.#enoughMeet(write, (part) => this.meet(read, part)) ||
      this.#pairsMeet(read, write)
    this.#known.set(key, proved)
    return proved
  }

  /** Whether every quorum of `node` contains a part that intersects the other side by itself. */
  #enoughMeet(node: MaskNode, meets: (part: MaskNode) => boolean): boolean {
    let without = 0
    for (const part of node.parts) {
      if (meets(part.node)) continue
      without += part.weight
      if (without >= node.required) return false
    }
    return true
  }

  /**
   * Counts votes, as Gifford does for nodes. Parts over the same nodes are paired. If the parts of a pair intersect,
   * disjoint sets cannot meet both, so the lower of their weights does not count. A dual is proved by this in one pass.
   */
  #pairsMeet(read: MaskNode, write: MaskNode): boolean {
    const partners = new Map<number, MaskPart[]>()
    for (const part of write.parts) append(partners, part.node.members, part)
    let votes = 0
    for (const part of write.parts) votes += part.weight
    for (const part of read.parts) {
      votes += part.weight
      const partner = partners.get(part.node.members)?.shift()
      if (partner === undefined || !this.meet(part.node, partner.node)) continue
      votes -= Math.min(part.weight, partner.weight)
    }
    return read.required + write.required > votes
  }
}
