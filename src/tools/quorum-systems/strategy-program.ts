/**
 * The linear program behind the best strategy: a variable for every quorum, how often it is asked.
 *
 * Load, messages and latency are all linear in these (quoracle, "Read-Write Quorum Systems Made Practical", 2021): the
 * load of each share of the workload is a variable of its own that no node may exceed. Everything is scaled to about 1,
 * since the solver takes what is tiny for zero.
 */
import { solve, type Constraint } from 'yalps'
import { count } from '../../core/model/quorum/quorum.ts'
import { tooMuch } from './sides.ts'
import type { Capacity, Objective, Workload } from './workload.ts'

export interface Candidate {
  readonly members: number
  readonly latencyMs: number | undefined
}

export interface Candidates {
  readonly reads: readonly Candidate[]
  readonly writes: readonly Candidate[]
}

export interface Limits {
  readonly load?: number | undefined
  readonly network?: number | undefined
  readonly latency?: number | undefined
}

/** The probability of asking each candidate. */
export interface Solution {
  readonly reads: readonly number[]
  readonly writes: readonly number[]
}

const NEGLIGIBLE = 1e-9
const PIVOTS_MAX = 100_000
/**
 * Smaller values count as zero. Nodes that differ by orders of magnitude need the first. With many ties it makes the solver divide by
 * its own rounding errors, so the others follow if it fails.
 */
const PRECISIONS = [1e-10, 1e-8, 1e-7] as const
/** A later stage that fails within the exact figures of the earlier ones may make those worse by this share. */
const SLACK = 1e-6
/** The solver's answer may miss a constraint by this much, since all figures are about 1. */
const TOLERANCE = 1e-7

interface Question {
  readonly workload: Workload
  readonly objective: Objective
  readonly limits: Limits
}

/**
 * The best strategy, or undefined when none keeps within the limits.
 *
 * Of those that are best for the objective, the one with the next best figure is wanted: each figure in turn is
 * minimised, and is then a limit for the next.
 */
export function solveStrategy(candidates: Candidates, question: Question): Solution | undefined {
  const scales = scalesOf(candidates, question.workload)
  const variables = variablesOf(candidates, { workload: question.workload, scales })
  const constraints = new Map(constraintsOf(question, scales))
  if (isOverloaded(constraints, variables)) return undefined
  const slackened = new Map(constraints)
  let solution: Values | undefined
  for (const figure of new Set<Objective>([question.objective, 'load', 'network'])) {
    let solved = least(figure, constraints, variables)
    if (typeof solved === 'string' && solution !== undefined) solved = least(figure, slackened, variables)
    if (solved === 'failed' && solution === undefined)
      throw tooMuch('the solver finds no valid answer to the linear program')
    // The optimum so far satisfies its own bound, and is kept if the solver cannot improve it.
    if (typeof solved === 'string') break
    solution = solved.values
    const limit = slackened.get(figure)?.max ?? Infinity
    // The solver rounds its result, which can then lie just below the optimum.
    constraints.set(figure, { max: Math.min(solved.result + PRECISIONS[0], limit) })
    slackened.set(figure, { max: Math.min(solved.result * (1 + SLACK), limit) })
  }
  if (solution === undefined) return undefined
  return { reads: drawn(candidates.reads, 'r', solution), writes: drawn(candidates.writes, 'w', solution) }
}

type Values = ReadonlyMap<string, number>

function least(
  figure: Objective,
  constraints: ReadonlyMap<string, Constraint>,
  variables: readonly [string, Coefficients][],
): { readonly result: number; readonly values: Values } | 'infeasible' | 'failed' {
  let refusals = 0
  for (const precision of PRECISIONS) {
    // The solver breaks ties by the order of the variables, and can go round in a cycle in one order only.
    for (const ordered of [variables, variables.toReversed()]) {
      const model = { direction: 'minimize', objective: figure, constraints, variables: ordered } as const
      const { status, result, variables: found } = solve(model, { maxPivots: PIVOTS_MAX, precision })
      // That verdict cannot be checked, so it takes two.
      if (status === 'infeasible' && ++refusals === 2) return status
      const values = new Map(found)
      if (status === 'optimal' && holds(constraints, variables, values)) return { result, values }
    }
  }
  return 'failed'
}

/** A limit on the load that is just too low sends the solver round in cycles. Without the limit, it finds the least load. */
function isOverloaded(
  constraints: ReadonlyMap<string, Constraint>,
  variables: readonly [string, Coefficients][],
): boolean {
  const { max } = constraints.get('load') ?? {}
  if (max === undefined) return false
  const lightest = least('load', new Map([...constraints, ['load', {}]]), variables)
  return lightest === 'infeasible' || (lightest !== 'failed' && lightest.result > max)
}

/** After many rounding errors, the solver calls a point optimal that breaks its constraints. */
function holds(
  constraints: ReadonlyMap<string, Constraint>,
  variables: readonly [string, Coefficients][],
  values: Values,
): boolean {
  const sums = new Map<string, number>()
  for (const [name, coefficients] of variables) {
    const value = Math.max(0, values.get(name) ?? 0)
    if (value > 0) for (const [row, factor] of coefficients) sums.set(row, (sums.get(row) ?? 0) + value * factor)
  }
  return [...constraints].every(([row, { equal, max = equal ?? Infinity }]) => {
    const sum = sums.get(row) ?? 0
    return sum <= max + TOLERANCE * Math.max(1, max) && sum >= (equal ?? -Infinity) - TOLERANCE
  })
}

function drawn(list: readonly Candidate[], letter: string, values: Values): number[] {
  const raw = list.map((_, index) => {
    const value = values.get(`${letter}${index}`) ?? 0
    return value > NEGLIGIBLE ? value : 0
  })
  const sum = raw.reduce((total, value) => total + value, 0)
  return raw.map((value) => value / sum)
}

/** The factor that scales each figure to about 1. */
type Scales = Readonly<Record<Objective, number>>

/** Scales by the best single pair of quorums: no strategy is better by more than a small factor. */
function scalesOf({ reads, writes }: Candidates, { meanReadFraction, capacities, latencies }: Workload): Scales {
  const best = (list: readonly Candidate[], costOf: (one: Candidate) => number): number => {
    return list.reduce((cost, one) => Math.min(cost, costOf(one)), Infinity)
  }
  const mean = (read: number, write: number): number => meanReadFraction * read + (1 - meanReadFraction) * write
  const slowness = (side: keyof Capacity) => {
    return ({ members }: Candidate): number =>
      Math.max(...capacities.map((speeds, node) => ((members & (1 << node)) === 0 ? 0 : 1 / speeds[side])))
  }
  const latencyOf = ({ latencyMs }: Candidate): number => latencyMs ?? 0
  const latency = mean(best(reads, latencyOf), best(writes, latencyOf)) || Math.max(...(latencies ?? [0])) || 1
  return {
    load: 1 / mean(best(reads, slowness('read')), best(writes, slowness('write'))),
    network: 1 / capacities.length,
    latency: 1 / latency,
  }
}

/** A hair above the limit, so that rounding does not forbid what just fits. */
function atMost(limit: number | undefined, scale: number): Constraint {
  return limit === undefined ? {} : { max: limit * scale * (1 + 1e-9) }
}

function constraintsOf({ workload, limits }: Question, scales: Scales): [string, Constraint][] {
  const { shares, capacities } = workload
  const constraints: [string, Constraint][] = [
    ['reads', { equal: 1 }],
    ['writes', { equal: 1 }],
    ['load', atMost(limits.load, scales.load)],
    ['network', atMost(limits.network, scales.network)],
    ['latency', atMost(limits.latency, scales.latency)],
  ]
  for (const share of shares.keys()) {
    for (const node of capacities.keys()) constraints.push([`${share}/${node}`, { max: 0 }])
  }
  return constraints
}

interface Pricing {
  readonly workload: Workload
  readonly scales: Scales
}

type Coefficients = [string, number][]

/** The scaled load that one operation adds to a node that it asks, during one share of the workload. */
interface Costs {
  readonly read: number
  readonly write: number
  /** The divisor of the node's row, so that no coefficient exceeds 1 however slow the node is. */
  readonly row: number
}

function costsOf({ workload: { shares, capacities }, scales }: Pricing): Costs[][] {
  return shares.map(({ readFraction }) =>
    capacities.map((speeds) => {
      const read = (readFraction * scales.load) / speeds.read
      const write = ((1 - readFraction) * scales.load) / speeds.write
      return { read, write, row: Math.max(1, read, write) }
    }),
  )
}

function variablesOf(candidates: Candidates, pricing: Pricing): [string, Coefficients][] {
  const { workload, scales } = pricing
  const costs = costsOf(pricing)
  const variable = ({ members, latencyMs }: Candidate, side: 'read' | 'write'): Coefficients => {
    const often = side === 'read' ? workload.meanReadFraction : 1 - workload.meanReadFraction
    const coefficients: Coefficients = [
      [`${side}s`, 1],
      ['network', often * count(members) * scales.network],
      ['latency', often * (latencyMs ?? 0) * scales.latency],
    ]
    for (const [share, nodes] of costs.entries()) {
      for (const [node, cost] of nodes.entries()) {
        if ((members & (1 << node)) !== 0) coefficients.push([`${share}/${node}`, cost[side] / cost.row])
      }
    }
    return coefficients
  }
  return [
    ...candidates.reads.map((one, index): [string, Coefficients] => [`r${index}`, variable(one, 'read')]),
    ...candidates.writes.map((one, index): [string, Coefficients] => [`w${index}`, variable(one, 'write')]),
    // The load of the busiest node during one share of the workload.
    ...workload.shares.map(({ weight }, share): [string, Coefficients] => [
      `l${share}`,
      [
        ['load', weight],
        ...(costs[share] ?? []).map(({ row }, node): [string, number] => [`${share}/${node}`, -1 / row]),
      ],
    ]),
  ]
}
