/**
 * Compiles an expression to the quorum that the coordinator evaluates: names become positions in a preference list.
 *
 * A simple count stays a count. Other expressions are evaluated on bit masks. If that takes too long for every answer,
 * and there are few replicas, the results are cached for each set.
 */
import { invalid } from '../../base/errors.ts'
import { dual, namesOf, type Expression } from './expression.ts'
import { fewest } from './fewest.ts'
import { maskNode, metBy, thresholdsIn, type MaskNode } from './mask-node.ts'
import { printExpression } from './print-expression.ts'
import { CountQuorum, firstPositions, type ListQuorum, type PositionSet } from './quorum.ts'

export interface CompileOptions {
  /** The name at each position, at most 31. */
  readonly names: readonly string[]
  /** A description of the quorum. By default the count or the expression. */
  readonly text?: string
}

/** Throws `QUORATE_INVALID_OPTION` if the expression contains a node that is not in the list. */
export function compile(expression: Expression, { names, text }: CompileOptions): ListQuorum {
  const positions = new Map(names.map((name, position) => [name, position]))
  const unknown = namesOf(expression).filter((name) => !positions.has(name))
  if (unknown.length > 0) {
    throw invalid(`the quorum system names ${unknown.join(', ')}, and the key is stored on ${names.join(', ')}`)
  }
  const node = maskNode(expression, positions)
  if (node.rest.length === 0) return new CountQuorum(node.required, node.ones, text)
  const parts: Compiled = {
    node,
    opposite: maskNode(dual(expression), positions),
    all: firstPositions(names.length),
    text: text ?? printExpression(expression),
  }
  return thresholdsIn(node) > WALKED_MAX && names.length <= CACHED_POSITIONS_MAX
    ? new CachedQuorum(parts)
    : new WalkedQuorum(parts)
}

/** The number of thresholds to evaluate for one answer: about 200 ns. */
const WALKED_MAX = 24
/** 2 ^ 15 sets take 32 kB. */
const CACHED_POSITIONS_MAX = 15

interface Compiled {
  readonly node: MaskNode
  /** The dual, for `spare`. */
  readonly opposite: MaskNode
  readonly all: number
  readonly text: string
}

class WalkedQuorum implements ListQuorum {
  readonly text: string
  readonly names = true
  #required: number | undefined
  readonly #node: MaskNode
  readonly #opposite: MaskNode
  readonly #all: number

  constructor({ node, opposite, all, text }: Compiled) {
    this.text = text
    this.#node = node
    this.#opposite = opposite
    this.#all = all
  }

  /** Computed on demand, since only errors contain it, and a keyspace has a quorum for each order of replicas. */
  get required(): number {
    return (this.#required ??= fewest(this.#node, { free: 0, usable: this.#node.members }))
  }

  get members(): number {
    return this.#node.members
  }

  met(replicas: PositionSet): boolean {
    return metBy(this.#node, replicas)
  }

  /**
   * The quorum is lost if the missing replicas form a quorum of the dual. Those that never answered are missing
   * already.
   */
  spare(replicas: PositionSet): number {
    const free = this.#all & ~replicas
    return fewest(this.#opposite, { free, usable: this.#all & replicas }) - 1
  }
}

/** The cached result for a set. */
const MET = 1
const NOT_MET = 2

class CachedQuorum extends WalkedQuorum {
  readonly #sets = new Uint8Array(2 ** CACHED_POSITIONS_MAX)

  override met(mask: PositionSet): boolean {
    const replicas = mask & (this.#sets.length - 1)
    const known = this.#sets[replicas]
    if (known === MET || known === NOT_MET) return known === MET
    const met = super.met(replicas)
    this.#sets[replicas] = met ? MET : NOT_MET
    return met
  }
}
