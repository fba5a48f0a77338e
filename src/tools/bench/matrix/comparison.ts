/**
 * Settings that ran under the same conditions, as sections of the report: the grid of R against W, the table, and which to choose.
 */
import { CALLS_MAX } from '../report/options.ts'
import { span, type Grid, type Row, type Section } from '../report/section.ts'
import {
  CELL_GROUPS,
  CELL_LEGEND,
  cellColumns,
  cellCounts,
  cellDetails,
  cellRow,
  percent,
  shortSpan,
} from './cell-row.ts'
import { IN_FLIGHT } from './pace.ts'
import { agePlots, dialPlots, distributionPlots, frontPlots, timelinePlots } from './pictures.ts'
import type { Cell } from './run.ts'
import { groupOf, type Group } from './selection.ts'
import type { CellResult } from './tally.ts'

export interface Comparison extends Group {
  /** The first of its cells. The others differ only in their settings. */
  readonly cell: Cell
  readonly results: CellResult[]
}

/** @param results of the cells, in the same order. */
export function comparisonsOf(cells: readonly Cell[], results: readonly CellResult[]): Comparison[] {
  const groups = new Map<string, Comparison>()
  cells.forEach((cell, at) => {
    const group = groupOf(cell)
    const known = groups.get(group.key) ?? { ...group, cell, results: [] }
    known.results.push(results[at] as CellResult)
    groups.set(group.key, known)
  })
  return [...groups.values()]
}

export interface Source {
  readonly part: string
  /** The target, as the beginning of a sentence. Omitted for virtual time, where a seed replays a run. */
  readonly where?: string
}

/** The table of each comparison, and its advice. */
export function comparedSections(comparisons: readonly Comparison[], source: Source): Section[] {
  return comparisons.flatMap((comparison, at) => {
    const table = tableSection(comparison, source, at === 0)
    const failures = comparison.results.flatMap((result) => brokenPromises(result, source))
    return [{ ...table, failures }, ...adviceSections(comparison, source)]
  })
}

export function brokenPromises(result: CellResult, { where }: Source): string[] {
  const name = [result.setting, result.profile, result.situation, result.workload].join('/')
  // The answer has loads of its own, which a replay needs too.
  const { rate, durationMs } = result.pace
  const load = `--keys ${result.keys}${rate === undefined ? '' : ` --rate ${rate}`}${durationMs === undefined ? '' : ` --duration ${durationMs / 1000}`}`
  return result.breaches
    .filter(({ promised }) => promised)
    .map(({ guarantee, seed }) =>
      where === undefined
        ? `The store broke a guarantee, ${guarantee}: --replay ${name} --seed ${seed} ${load}`
        : `The store broke a guarantee on real processes: ${guarantee}, ${result.setting}, ${result.situation}`,
    )
}

/** The first table of a part has the legends. */
export function tableSection(comparison: Comparison, { part, where }: Source, isFirst: boolean): Section {
  const { key, title, results, cell } = comparison
  const heals = results.some(({ recoveryMs }) => recoveryMs !== undefined)
  const conditions = `${where ?? `Simulated (${cell.profile.about})`}: ${loadText(comparison)}`
  const hasBounds = results.some(({ options }) => 'maxStaleMs' in options)
  const sets = results.filter(({ setting }) => /-set\d/.test(setting))
  return {
    part,
    title,
    key,
    grid: gridOf(results, `${title}. ${conditions}`),
    opening: hasBounds ? dialPlots(`${where ?? 'Simulated'}: ${title}`, results) : [],
    groups: CELL_GROUPS,
    columns: cellColumns(results),
    rows: results.map((result) => cellRow(result, heals)),
    continued: cellCounts(results),
    notes: [
      conditions,
      ...sets.map(({ setting, call }) => `${setting} is ${call}.`),
      ...results.flatMap(caveatsOf),
      ...(isFirst ? [CELL_LEGEND] : []),
    ],
    plots: [
      ...frontPlots(title, results),
      ...(heals ? timelinePlots(title, results) : [...distributionPlots(title, results), ...agePlots(title, results)]),
    ],
    more: cellDetails(results, { seeds: where === undefined }),
  }
}

function loadText({ cell: { workload, situation }, results }: Comparison): string {
  const { pace, runs } = results[0] as CellResult
  const { rate, inFlight = IN_FLIGHT, durationMs, calls } = pace
  const length = durationMs === undefined ? `${calls} calls` : `${durationMs / 1000} s`
  return (
    `three clients with ${rate === undefined ? `${inFlight} calls in flight` : `${rate} calls a second`} in all, ` +
    `${workload.keys === 1 ? 'one key' : `${workload.keys} keys (${workload.choice})`}, values of ${workload.valueBytes} bytes, ` +
    `${runs === 1 ? 'one run' : `${runs} runs`} of ${length} for each setting.${situation.trouble === 'none' ? '' : ` Fault: ${situation.about}.`}`
  )
}

function caveatsOf({ setting, keysUnread, calls, runs }: CellResult): string[] {
  return [
    ...(keysUnread > 0
      ? [`${setting}: ${keysUnread} keys could not be read at the end, so their losses are not counted.`]
      : []),
    ...(calls >= runs * CALLS_MAX ? [`${setting}: each run ended at the limit of ${CALLS_MAX} calls.`] : []),
  ]
}

/** The largest family of settings that differ only in the counts R and W, if it has several. */
function gridOf(results: readonly CellResult[], about: string): Grid | undefined {
  const families = new Map<string, Grid>()
  for (const result of results) {
    const majority = Math.floor(result.n / 2) + 1
    const { r = majority, w = majority, n: _n, ...others } = result.options
    const differences = Object.entries(others).map(([option, value]) => `, ${option}: ${String(value)}`)
    const title = `R against W, with N = ${result.n}${differences.join('')}`
    const [read, write] = [result.read, result.write].map(({ samples, p50Us }) => (samples === 0 ? NaN : p50Us))
    const stale = result.readsChecked === 0 ? NaN : result.staleShare
    const figures = [
      ...[read, write].map((us = NaN) => ({ value: us, text: shortSpan(us) })),
      { value: stale, text: stale === 0 ? 'none' : percent(stale || 0) },
    ]
    const cells = [...(families.get(title)?.cells ?? []), { r: Number(r), w: Number(w), figures }]
    families.set(title, { title, about, n: result.n, panels: ['read, p50', 'write, p50', 'stale reads'], cells })
  }
  return [...families.values()]
    .filter(({ cells }) => cells.length > 1)
    .toSorted((a, b) => b.cells.length - a.cells.length)[0]
}

/** The fastest setting that is always fresh and survives a failure, and the fastest of all. */
export function adviceSections({ title, results }: Pick<Comparison, 'title' | 'results'>, { part }: Source): Section[] {
  // Refusing its slow calls must not make a setting the fastest.
  const failed = ({ unavailableShare }: CellResult): number => Math.round(100 * unavailableShare)
  const ranked = results
    .filter(({ all }) => all.samples > 0)
    .toSorted((a, b) => failed(a) - failed(b) || a.meanUs - b.meanUs)
  const [fastest] = ranked
  if (fastest === undefined) return []
  const safe = ranked.find(({ alwaysFresh, survives }) => alwaysFresh && Math.min(survives.read, survives.write) > 0)
  const rowOf = (name: string, { setting, call, meanUs }: CellResult): Row => {
    return { name, cells: [span(meanUs), `store.${call}`], figures: { choice: setting, call, meanUs } }
  }
  return [
    {
      part,
      title: `Which setting to choose: ${title}`,
      lead: ['The fastest setting that is always fresh and survives a failure, and the fastest of all.'],
      columns: ['the fastest', 'mean', 'code'],
      endsInWords: true,
      isClosing: true,
      rows: [...(safe === undefined ? [] : [rowOf('always fresh', safe)]), rowOf('of all', fastest)],
      notes: [
        ...(ranked.some((result) => failed(result) > 0) ? ['Settings with fewer failed calls rank first.'] : []),
        ...(safe === undefined || safe === fastest ? [] : [`What the fresh one gives up: ${pricesOf(safe)}.`]),
        ...(safe === undefined ? ['None of these settings is always fresh and survives a failure.'] : []),
        `What the fastest of all gives up: ${pricesOf(fastest)}.`,
      ],
    },
  ]
}

/** What a setting gives up, also where no run has shown it. */
export function pricesOf(result: CellResult): string {
  const { options, alwaysFresh, survives, staleReads, readsChecked, behindMaxMs, unavailableShare } = result
  const lost = result.lostShare + result.overwrittenShare
  const age = staleReads > 0 ? `, by up to ${span(1000 * behindMaxMs)}` : ''
  const prices = [
    !alwaysFresh && `reads can be stale (${staleReads} of ${readsChecked} were${age})`,
    lost > 0 && `${percent(lost)} of the acknowledged writes were lost`,
    unavailableShare > 0 && `${percent(unavailableShare)} of the calls failed`,
    result.copiesMin === 1 && 'one lost disk can lose acknowledged writes',
    survives.read < 1 && 'one replica that is down can stop reads',
    survives.write < 1 && 'one replica that is down can stop writes',
    options['conflicts'] === 'lww' && 'of concurrent writes only one is kept',
    'leader' in options && 'calls wait for an election when the leader fails',
    options['mode'] === 'cp' ? 'a minority refuses all writes' : 'during a failure, an update can be lost',
  ]
  return prices.filter(Boolean).join('; ')
}
