/**
 * The minimum number of replicas in a quorum. For the dual it is the minimum number of failures that can prevent one.
 *
 * A `MaskNode` is a node of the expression's tree. Its leaves name replicas, each by the bit of its position.
 *
 * If every name occurs once, this is computed from the leaves up. Repeated names make it a hitting-set problem, so
 * their combinations are searched, within a limit.
 */
import { metBy, shrunk, type MaskNode } from './mask-node.ts'
import { count, type PositionSet } from './quorum.ts'

/** Positions that are present already and cost nothing, and positions that can be added at a cost of one each. */
export interface Stock {
  readonly free: PositionSet
  readonly usable: PositionSet
}

/**
 * The minimum number of usable positions that have to be added; `Infinity` if all of them are too few.
 *
 * Exact, unless repeated names would make the search take more than a few milliseconds. Then it is a lower bound.
 */
export function fewest(node: MaskNode, stock: Stock): number {
  if (!metBy(node, stock.free | stock.usable)) return Infinity
  // Any part of an `or` is enough, so names that it shares with other parts do not matter.
  if (node.parts.length > 0 && node.parts.every((part) => part.weight >= node.required)) {
    return Math.min(...node.parts.map((part) => fewest(part.node, stock)))
  }
  const uses = usesOf(node)
  const shared = [...uses].filter(([bit, times]) => times > 1 && (bit & stock.usable) !== 0)
  if (shared.length === 0) return leastCost(node, stock)
  const bits = shared.toSorted(([, a], [, b]) => b - a).map(([bit]) => bit)
  return new SharedSearch(node, { uses, bits }).run(stock)
}

/** The number of occurrences of each position. */
function usesOf(node: MaskNode, uses = new Map<number, number>()): Map<number, number> {
  if (node.parts.length === 0) uses.set(node.members, (uses.get(node.members) ?? 0) + 1)
  for (const part of node.parts) usesOf(part.node, uses)
  return uses
}

/** Exact if no usable name occurs twice. */
function leastCost(node: MaskNode, stock: Stock): number {
  if (node.parts.length === 0) return leafCost(node, stock, 1)
  const costs = node.parts.map((part) => leastCost(part.node, stock))
  const costMax = Math.max(0, ...costs.filter((cost) => cost !== Infinity))
  // A 0/1 knapsack over the parts: `weights[cost]` is the most weight that this many replicas can reach.
  const weights = new Float64Array(costMax * costs.length + 1)
  node.parts.forEach(({ weight }, i) => {
    const cost = costs[i] as number
    for (let sum = weights.length - 1; sum >= cost; sum--) {
      weights[sum] = Math.max(weights[sum] as number, (weights[sum - cost] as number) + weight)
    }
  })
  const least = weights.findIndex((weight) => weight >= node.required)
  return least === -1 ? Infinity : least
}

function leafCost(node: MaskNode, { free, usable }: Stock, price: number): number {
  if ((node.members & free) !== 0) return 0
  return (node.members & usable) === 0 ? Infinity : price
}

interface SharedNodes {
  readonly uses: ReadonlyMap<number, number>
  readonly bits: readonly number[]
}

/** The number of evaluated parts before the search gives up. */
const WORK_MAX = 30_000

/** Branch and bound over the repeated names, each of which is taken or left out. `leastCost` then solves the rest exactly. */
class SharedSearch {
  readonly #node: MaskNode
  readonly #uses: ReadonlyMap<number, number>
  readonly #bits: readonly number[]
  #best = Infinity
  #work = 0

  constructor(node: MaskNode, { uses, bits }: SharedNodes) {
    this.#node = node
    this.#uses = uses
    this.#bits = bits
  }

  run(stock: Stock): number {
    const least = roundedUp(this.#bound(this.#node, stock))
    // A minimal quorum, found greedily, is the first upper bound.
    this.#best = count(shrunk(this.#node, stock.free | stock.usable) & ~stock.free)
    this.#from({ index: 0, taken: 0 }, stock)
    return this.#work > WORK_MAX ? least : this.#best
  }

  #from({ index, taken }: { readonly index: number; readonly taken: number }, stock: Stock): void {
    const bit = this.#bits[index]
    const bound = bit === undefined ? leastCost(this.#node, stock) : this.#bound(this.#node, stock)
    if (taken + roundedUp(bound) >= this.#best || this.#work > WORK_MAX) return
    if (bit === undefined || bound === 0) {
      this.#best = taken + bound
      return
    }
    const usable = stock.usable & ~bit
    this.#from({ index: index + 1, taken: taken + 1 }, { free: stock.free | bit, usable })
    this.#from({ index: index + 1, taken }, { free: stock.free, usable })
  }

  /** A lower bound of the cost, as a fractional knapsack. A name that occurs k times costs 1/k at each occurrence. */
  #bound(node: MaskNode, stock: Stock): number {
    this.#work++
    if (node.parts.length === 0) return leafCost(node, stock, 1 / (this.#uses.get(node.members) ?? 1))
    const offers: { cost: number; weight: number }[] = []
    for (const part of node.parts) {
      const cost = this.#bound(part.node, stock)
      if (cost !== Infinity) offers.push({ cost, weight: part.weight })
    }
    offers.sort((a, b) => a.cost / a.weight - b.cost / b.weight)
    let missing = node.required
    let sum = 0
    for (const { cost, weight } of offers) {
      if (weight >= missing) return sum + (cost * missing) / weight
      missing -= weight
      sum += cost
    }
    return Infinity
  }
}

/** Rounds up to whole nodes, and ignores rounding errors in the sum of shares. */
function roundedUp(bound: number): number {
  return Math.ceil(bound - 1e-6)
}
