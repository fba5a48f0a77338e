/** Expressions over positions instead of names, which are evaluated on bit masks. */
import { invalid } from '../../base/errors.ts'
import { namesOf, normalised, type Expression } from './expression.ts'
import { count, POSITIONS_MAX, type PositionSet } from './quorum.ts'

/** A threshold, or a name as a threshold of one position. */
export interface MaskNode {
  /** Its number in depth-first order. */
  readonly id: number
  readonly required: number
  /** All positions under it. */
  readonly members: PositionSet
  /** The positions that are direct parts with one vote. */
  readonly ones: number
  /** All parts, including those in `ones`; empty for a name. */
  readonly parts: readonly MaskPart[]
  /** The parts that are not in `ones`. */
  readonly rest: readonly MaskPart[]
  /** Whether it needs all of `ones` and nothing else. */
  readonly exact: boolean
}

export interface MaskPart {
  readonly node: MaskNode
  readonly weight: number
}

/** Positions by name. */
export type Positions = ReadonlyMap<string, number>

/** Assigns a position to each name. Throws `QUORATE_INVALID_OPTION` if there are more than a mask can hold. */
export function assignPositions(expressions: readonly Expression[]): Positions {
  const names = [...new Set(expressions.flatMap((expression) => namesOf(expression)))].toSorted()
  if (names.length > POSITIONS_MAX) {
    throw invalid(`a quorum system has at most ${POSITIONS_MAX} nodes, not ${names.length}`)
  }
  return new Map(names.map((name, position) => [name, position]))
}

/** The expression on masks. Every name must have a position. */
export function maskNode(expression: Expression, positions: Positions): MaskNode {
  let ids = 0
  const convert = (inner: Expression): MaskNode => {
    const id = ids++
    if (inner.kind === 'name') {
      const bit = 1 << (positions.get(inner.name) as number)
      return { id, required: 1, members: bit, ones: bit, parts: [], rest: [], exact: true }
    }
    let members = 0
    let ones = 0
    const parts: MaskPart[] = []
    const rest: MaskPart[] = []
    for (const { expression: below, weight } of inner.parts) {
      const part = { node: convert(below), weight }
      const single = below.kind === 'name' && weight === 1 && (ones & part.node.members) === 0
      if (single) ones |= part.node.members
      else rest.push(part)
      parts.push(part)
      members |= part.node.members
    }
    const exact = rest.length === 0 && inner.required === count(ones)
    return { id, required: inner.required, members, ones, parts, rest, exact }
  }
  return convert(normalised(expression))
}

/** Whether the positions form a quorum. Allocates nothing, since it runs for every answer of every call. */
export function metBy(node: MaskNode, set: PositionSet): boolean {
  if (node.exact) return (set & node.ones) === node.ones
  let missing = node.required - count(set & node.ones)
  if (missing <= 0) return true
  const { rest } = node
  for (let i = 0; i < rest.length; i++) {
    const part = rest[i] as MaskPart
    if (!metBy(part.node, set)) continue
    missing -= part.weight
    if (missing <= 0) return true
  }
  return false
}

/** Removes positions that the quorum does not need, the highest first. */
export function shrunk(node: MaskNode, set: PositionSet): number {
  for (let rest = set; rest !== 0;) {
    const bit = 1 << (31 - Math.clz32(rest))
    rest &= ~bit
    if (metBy(node, set & ~bit)) set &= ~bit
  }
  return set
}

/** The number of thresholds to evaluate for one set. */
export function thresholdsIn(node: MaskNode): number {
  return node.rest.reduce((sum, part) => sum + thresholdsIn(part.node), 1)
}
