/**
 * Settings that ran under the same conditions, as sections of the report: the grids of R against W, and the table.
 */
import { CALLS_MAX } from '../report/options.ts'
import type { Grid, Section } from '../report/section.ts'
import { adviceSections, conclusionOf, levelCaveats } from './advice.ts'
import { CELL_COLUMNS, CELL_GROUPS, CELL_LEGEND, cellCounts, cellDetails, cellRow, STALE_LEGEND } from './cell-row.ts'
import { percentileText, percentileUs, shareText, staleAfterWriteOf, staleOf } from './figures.ts'
import { agePlots, boundPlots, distributionPlots, frontPlots, timelinePlots } from './pictures.ts'
import type { Cell } from './run.ts'
import { groupOf, type Group } from './selection.ts'
import type { CellResult } from './tally.ts'

/** A run that ends late with a median above this has not kept up with its rate. */
const QUEUED_US = 250_000
const SKEW_LEGEND = 'A few keys get most calls, so their writes can queue, which raises the p99.'

export interface Comparison extends Group {
  /** The first of its cells. The others differ only in their settings. */
  readonly cell: Cell
  readonly results: CellResult[]
  /** The number of its cells that have no result yet. */
  missing: number
}

/** @param results of the cells, in the same order. A comparison without any result is left out. */
export function comparisonsOf(cells: readonly Cell[], results: readonly (CellResult | undefined)[]): Comparison[] {
  const groups = new Map<string, Comparison>()
  const hasBoth = new Set(cells.map(({ caller }) => caller)).size > 1
  cells.forEach((cell, at) => {
    const { title, key: names } = groupOf(cell)
    const key = hasBoth && cell.caller === 'client' ? `${names}, client` : names
    const known = groups.get(key) ?? { key, title, cell, results: [], missing: 0 }
    const result = results[at]
    if (result === undefined) known.missing++
    else known.results.push(result)
    groups.set(key, known)
  })
  return [...groups.values()].filter((group) => group.results.length > 0)
}

export interface Source {
  readonly part: string
  /** The target, as the beginning of a sentence. Omitted for virtual time, where a seed replays a run. */
  readonly where?: string
  /** Sentences about the combinations that could not run. */
  readonly leftOut?: readonly string[]
}

/** The table of each comparison, and its advice. */
export function comparedSections(comparisons: readonly Comparison[], source: Source, isStart = true): Section[] {
  return comparisons.flatMap((comparison, at) => {
    const table = tableSection(comparison, source, isStart && at === 0)
    const failures = comparison.results.flatMap((result) => brokenPromises(result, source))
    return [{ ...table, failures }, ...adviceSections(comparison, source)]
  })
}

export function brokenPromises(result: CellResult, { where }: Source): string[] {
  const name = [result.setting, result.profile, result.situation, result.workload].join('/')
  const { rate, durationMs } = result.pace
  const load = `--caller ${result.caller} --keys ${result.keys}${rate === undefined ? '' : ` --rate ${rate}`}${durationMs === undefined ? '' : ` --duration ${durationMs / 1000}`}`
  return result.breaches
    .filter(({ promised }) => promised)
    .map(({ guarantee, seed }) =>
      where === undefined
        ? `The store broke a guarantee, ${guarantee}: --replay ${name} --seed ${seed} ${load}`
        : `The store broke a guarantee on real processes: ${guarantee}, ${result.setting}, ${result.situation}`,
    )
}

/** The first table of a part has the legends. */
export function tableSection(comparison: Comparison, { part, where, leftOut = [] }: Source, isFirst: boolean): Section {
  const { key, title, results } = comparison
  const { profile, workload } = comparison.cell
  const canQueue = workload.choice === 'zipfian' && workload.keys > 1 && results.some(({ write }) => write.samples > 0)
  const heals = results.some(({ recoveryMs }) => recoveryMs !== undefined)
  const conditions = conditionsOf(comparison, where)
  const hasBounds = results.some(({ options }) => 'maxStaleMs' in options)
  const sets = results.filter(({ setting }) => /-set\d/.test(setting))
  return {
    part,
    title,
    key,
    grids: gridsOf(comparison, conditions),
    opening: hasBounds ? boundPlots(`${where ?? 'Simulated'}: ${title}`, results) : [],
    groups: CELL_GROUPS,
    columns: CELL_COLUMNS,
    rows: results.map(cellRow),
    conclusion: [
      ...conclusionOf(results),
      ...sets.map(({ setting, call }) => `${setting} is ${call}.`),
      `${where ?? `Simulated, with ${profile.about}`}. ${STALE_LEGEND}${canQueue ? ` ${SKEW_LEGEND}` : ''}`,
    ],
    continued: cellCounts(results),
    notes: [conditions, ...results.flatMap(caveatsOf), ...(isFirst ? [...leftOut, CELL_LEGEND] : [])],
    plots: [
      ...frontPlots(title, results),
      ...(heals ? timelinePlots(title, results) : [...distributionPlots(title, results), ...agePlots(title, results)]),
    ],
    more: cellDetails(results, { seeds: where === undefined }),
  }
}

/** The target, the callers, the load and the fault. */
export function conditionsOf({ cell, results }: Comparison, where?: string): string {
  const { workload, situation, profile, caller } = cell
  const { pace, runs, callers } = results[0] as CellResult
  const { rate, inFlight, durationMs, calls } = pace
  const length = durationMs === undefined ? `${calls} calls` : `${durationMs / 1000} s`
  const nodes = `the nodes that ${situation.trouble === 'dead' ? 'survive' : 'hold the replicas'}`
  const isWorst = results.some(({ victimsTried }) => victimsTried > 1)
  return (
    `${where ?? `Simulated (${profile.about})`}: ${rate === undefined ? `${inFlight} calls in flight` : `${rate} calls a second`} ` +
    `in all, from ${caller === 'node' ? nodes : `${callers} clients`}, ` +
    `${workload.keys === 1 ? 'one key' : `${workload.keys} keys (${workload.choice})`}, values of ${workload.valueBytes} bytes, ` +
    `${runs === 1 ? 'one run' : `${runs} runs`} of ${length} for each setting.` +
    (situation.trouble === 'none' ? '' : ` Fault: ${situation.about}.`) +
    (isWorst ? ' The fault was tried in each place in turn, and a row shows the worst case.' : '')
  )
}

function caveatsOf(result: CellResult): string[] {
  const { setting, keysUnread, calls, runs, failedByReason, pace, all, callsPerSecond } = result
  const isBehind = callsPerSecond < (pace.rate ?? 0) / 2 && all.samples > calls / 2 && all.p50Us > QUEUED_US
  const reasons = failedByReason.map(
    ({ kind, code, count }) => `${count} ${kind}${count === 1 ? '' : 's'} with ${code}`,
  )
  return [
    ...levelCaveats(result),
    ...(reasons.length > 0 ? [`${setting} failed ${reasons.join(', ')}.`] : []),
    ...(reasons.length > 0 && pace.rate === undefined
      ? [
          `${setting}: with --in-flight, quick failures are counted too often, and slow ones too seldom. --rate gives their true share.`,
        ]
      : []),
    ...(isBehind
      ? [
          `${setting} served only ${callsPerSecond.toFixed(0)} of ${pace.rate} calls a second, so its times are those of a queue, in the store or in the benchmark.`,
        ]
      : []),
    ...(keysUnread > 0
      ? [`${setting}: ${keysUnread} keys could not be read at the end, so their losses are not counted.`]
      : []),
    ...(calls >= runs * CALLS_MAX ? [`${setting}: each run ended at the limit of ${CALLS_MAX} calls.`] : []),
  ]
}

/** A grid for each family of settings that differ only in the counts R and W, and has several of them. */
function gridsOf({ title: group, results }: Comparison, about: string): Grid[] {
  const families = new Map<string, Grid>()
  for (const result of results) {
    const majority = Math.floor(result.n / 2) + 1
    const { r = majority, w = majority, n: _n, ...others } = result.options
    const differences = Object.entries(others).map(([option, value]) => `, ${option}: ${String(value)}`)
    const title = `R against W, with N = ${result.n}${differences.join('')}: ${group}`
    const figures = [
      ...[result.read, result.write].map((some) => {
        return { value: percentileUs(some, 'p50Us') ?? NaN, text: percentileText(some, 'p50Us') }
      }),
      { value: result.staleShare, text: shareText(staleOf(result)) },
      ...(result.followUps === 0
        ? []
        : [{ value: result.staleFollowUps / result.followUps, text: shareText(staleAfterWriteOf(result)) }]),
    ]
    const isStrict = !('sloppy' in others || 'maxStaleMs' in others)
    const legend = `Right of the line R + W > N${isStrict ? ': every read meets every acknowledged write' : ''}.`
    const cells = [...(families.get(title)?.cells ?? []), { r: Number(r), w: Number(w), figures }]
    families.set(title, {
      title,
      about,
      legend,
      n: result.n,
      panels: ['read, p50', 'write, p50', 'stale in the load', 'stale after a set'].slice(0, figures.length),
      cells,
    })
  }
  return [...families.values()].filter(({ cells }) => cells.length > 1)
}
