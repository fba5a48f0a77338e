/**
 * Searches for two disjoint quorums if the structure alone does not prove that there are none.
 *
 * Two quorums are disjoint exactly if some set contains a write quorum while the nodes outside it contain a read
 * quorum. Nodes that can be swapped without changing either side are equivalent, so the search only counts them (zones
 * of 3 × 3 nodes are 64 cases, not 512). It leaves a branch as soon as one side cannot be met any more.
 */
import { append } from '../../base/append.ts'
import { QuorateError } from '../../base/errors.ts'
import { metBy, shrunk, thresholdsIn, type MaskNode } from './mask-node.ts'

export interface Masks {
  readonly read: number
  readonly write: number
}

interface Nodes {
  readonly read: MaskNode
  readonly write: MaskNode
}

/** The number of evaluated parts before the search gives up: some tenths of a second. */
const WORK_MAX = 20_000_000

/**
 * Returns a disjoint read and write quorum, or `undefined` if there are none. Throws `QUORATE_LIMIT` if the search
 * takes too long.
 */
export function searchDisjoint(nodes: Nodes): Masks | undefined {
  return guess(nodes) ?? new Search(nodes).run()
}

/** Tries a few likely quorums of each side, and checks whether the remaining replicas are a quorum of the other side. */
function guess({ read, write }: Nodes): Masks | undefined {
  const all = read.members | write.members
  for (const set of setsOf(read)) if (metBy(write, all & ~set)) return { read: set, write: all & ~set }
  for (const set of setsOf(write)) if (metBy(read, all & ~set)) return { read: all & ~set, write: set }
  return undefined
}

/** Some quorums of one side: its terms that are a plain `and` of names, and minimal quorums found greedily from several starts. */
function setsOf(node: MaskNode): number[] {
  if (node.exact) return [node.ones]
  const written = node.parts.flatMap((part) =>
    part.weight >= node.required && part.node.exact ? [part.node.ones] : [],
  )
  written.push(shrunk(node, node.members))
  for (let rest = node.members; rest !== 0; rest &= rest - 1) {
    const lowest = rest & -rest
    written.push(shrunk(node, node.members & ~lowest), shrunk(node, startingAt(node, lowest)))
  }
  return written.filter((set) => metBy(node, set))
}

/** The positions from `bit` upwards if they contain a quorum, and otherwise all. */
function startingAt(node: MaskNode, bit: number): number {
  const above = node.members & ~(bit - 1)
  return metBy(node, above) ? above : node.members
}

class Search {
  readonly #read: MaskNode
  readonly #write: MaskNode
  /** The positions of equivalent nodes. Those with the most occurrences come first. */
  readonly #classes: readonly (readonly number[])[]
  readonly #workOfStep: number
  #work = 0

  constructor({ read, write }: Nodes) {
    this.#read = read
    this.#write = write
    this.#classes = classesOf({ read, write })
    this.#workOfStep = 2 * (thresholdsIn(read) + thresholdsIn(write))
  }

  run(): Masks | undefined {
    return this.#from(0, { read: 0, write: 0 })
  }

  /** Decides the classes from `index` on; `taken` is decided. */
  #from(index: number, taken: Masks): Masks | undefined {
    this.#work += this.#workOfStep
    if (this.#work > WORK_MAX) throw tooHard()
    let open = 0
    for (let i = index; i < this.#classes.length; i++) for (const bit of this.#classes[i] ?? []) open |= bit
    if (!metBy(this.#write, taken.write | open) || !metBy(this.#read, taken.read | open)) return undefined
    if (metBy(this.#write, taken.write)) return { read: taken.read | open, write: taken.write }
    if (metBy(this.#read, taken.read)) return { read: taken.read, write: taken.write | open }
    const bits = this.#classes[index] ?? []
    let { read, write } = taken
    for (const bit of bits) read |= bit
    for (let i = 0; ; i++) {
      const found = this.#from(index + 1, { read, write })
      if (found !== undefined || i === bits.length) return found
      read &= ~(bits[i] as number)
      write |= bits[i] as number
    }
  }
}

/** Two nodes are equivalent if they have the same weights under the same thresholds, on both sides. */
function classesOf({ read, write }: Nodes): number[][] {
  const occurrences = new Map<number, string[]>()
  const visit = (node: MaskNode, side: string): void => {
    if (node.parts.length === 0) append(occurrences, node.members, `${side} itself`)
    for (const part of node.parts) {
      if (part.node.parts.length === 0) append(occurrences, part.node.members, `${side}${node.id}*${part.weight}`)
      else visit(part.node, side)
    }
  }
  visit(read, 'read')
  visit(write, 'write')
  const classes = new Map<string, number[]>()
  const byUse = [...occurrences].toSorted(([, a], [, b]) => b.length - a.length)
  for (const [bit, where] of byUse) append(classes, where.toSorted().join(' '), bit)
  return [...classes.values()]
}

function tooHard(): QuorateError {
  return new QuorateError(
    'QUORATE_LIMIT',
    'proving that these read and write quorums meet takes too long: derive one side from the other, name fewer ' +
      'nodes, or give nodes that play the same part the same weight',
  )
}
