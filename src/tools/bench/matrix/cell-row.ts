/**
 * A cell as a line of two tables: what a setting costs and gives, which fits a terminal, and how reads and writes erred.
 */
import { span, type ColumnGroup, type MoreColumns, type Row } from '../report/section.ts'
import { callOf } from './settings.ts'
import type { CellResult, LatencySummary } from './tally.ts'

export const CELL_GROUPS: readonly ColumnGroup[] = [
  { title: 'read', columns: 2 },
  { title: 'write', columns: 2 },
]

export const CELL_LEGEND: string =
  'Stale: reads that missed an acknowledged write. Lost: acknowledged writes that a write which had not seen them ' +
  'replaced, or of which nothing is left. Unanswered: calls that failed.'

export function cellColumns(cells: readonly CellResult[]): string[] {
  const columns = ['setting', 'p50', 'p99', 'p50', 'p99', 'stale', 'lost', 'unanswered']
  return hasRecovery(cells) ? [...columns, 'heals in'] : columns
}

export function cellRow(cell: CellResult, isHealing: boolean = cell.recoveryMs !== undefined): Row {
  const { read, write, staleShare, lostShare, overwrittenShare, unavailableShare, recoveryMs } = cell
  return {
    name: cell.setting,
    label: callOf(cell.setting),
    cells: [
      ...latencies(read),
      ...latencies(write),
      percent(staleShare),
      percent(lostShare + overwrittenShare),
      percent(unavailableShare),
      ...(isHealing ? [recoveryMs === undefined ? '-' : span(recoveryMs * 1000)] : []),
    ],
    figures: { ...cell },
  }
}

/** @param seeds whether a seed replays a run. */
export function cellDetails(cells: readonly CellResult[], { seeds }: { readonly seeds: boolean }): MoreColumns {
  return {
    title: 'Staleness, siblings and broken guarantees',
    columns: [
      'setting',
      'read p99.9',
      'write p99.9',
      'versions behind',
      'stale for',
      'went back',
      'overwritten',
      'siblings',
      'one order',
      seeds ? 'broke, and the first seed' : 'broke',
    ],
    rows: cells.map((cell) => detailsOf(cell, seeds)),
    notes: [
      'Versions behind: of stale reads, on average and at most. Stale for: since the missed write was acknowledged, median ' +
        'and at most. Went back: reads of less than the same client had read or written. Siblings: reads with several ' +
        'values, and the most values. One order: whether all results fit a single register.',
    ],
  }
}

function detailsOf(cell: CellResult, seeds: boolean): string[] {
  const { versionsBehindMean, versionsBehindMax, behindP50Ms, behindMaxMs, siblingReadShare, siblingsMax } = cell
  const isStale = cell.staleShare > 0
  const broken = cell.breaches.map(({ guarantee, seed, promised }) => {
    return `${guarantee}${seeds ? ` (${seed})` : ''}${promised ? ' PROMISED' : ''}`
  })
  return [
    callOf(cell.setting),
    cell.read.samples === 0 ? '-' : span(cell.read.p999Us),
    cell.write.samples === 0 ? '-' : span(cell.write.p999Us),
    isStale ? `${versionsBehindMean.toFixed(1)}, ${versionsBehindMax}` : '-',
    isStale ? `${span(behindP50Ms * 1000)}, ${span(behindMaxMs * 1000)}` : '-',
    percent(cell.nonMonotonicShare + cell.ownMissedShare),
    percent(cell.overwrittenShare),
    siblingsMax > 1 ? `${percent(siblingReadShare)}, ${siblingsMax}` : '-',
    cell.linearizable,
    broken.join(', '),
  ]
}

function hasRecovery(cells: readonly CellResult[]): boolean {
  return cells.some(({ recoveryMs }) => recoveryMs !== undefined)
}

function latencies({ samples, p50Us, p99Us }: LatencySummary): string[] {
  return samples === 0 ? ['-', '-'] : [span(p50Us), span(p99Us)]
}

export function percent(share: number): string {
  return share === 0 ? '-' : `${(100 * share).toPrecision(2)} %`
}
