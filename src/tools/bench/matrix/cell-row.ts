/**
 * A cell as a line of three tables: two that fit a terminal with what a setting costs and gives, and how reads and writes erred.
 */
import { span, type ColumnGroup, type MoreColumns, type Row } from '../report/section.ts'
import type { CellResult, LatencySummary } from './tally.ts'

export const CELL_GROUPS: readonly ColumnGroup[] = [
  { title: 'read', columns: 2 },
  { title: 'write', columns: 2 },
]

export const CELL_LEGEND: string =
  'Stale: reads that missed an acknowledged write, by at most the time shown. Lost: acknowledged updates that the final ' +
  'value lacks, and sets that lost to an older one. Unanswered: calls that failed. Siblings, repairs: reads that found ' +
  'several values, or repaired a copy. Survive: replicas that may be down for reads, and for writes.'

export function cellColumns(cells: readonly CellResult[]): string[] {
  const columns = ['setting', 'p50', 'p99', 'p50', 'p99', 'stale', 'lost', 'unanswered']
  return hasRecovery(cells) ? [...columns, 'heals in'] : columns
}

export function cellRow(cell: CellResult, isHealing: boolean = cell.recoveryMs !== undefined): Row {
  const { read, write, staleShare, lostShare, overwrittenShare, unavailableShare, recoveryMs } = cell
  return {
    name: cell.setting,
    label: cell.call,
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

export function cellCounts(cells: readonly CellResult[]): Pick<MoreColumns, 'columns' | 'rows'> {
  return {
    columns: ['setting', 'calls/s', 'p99.9 read', 'write', 'stale', 'by', 'siblings', 'repairs', 'survive'],
    rows: cells.map((cell) => [
      cell.setting,
      cell.callsPerSecond.toFixed(0),
      ...[cell.read, cell.write].map(({ samples, p999Us }) => (samples === 0 ? '-' : shortSpan(p999Us))),
      `${cell.staleReads}/${cell.readsChecked}`,
      cell.staleReads === 0 ? '-' : shortSpan(1000 * cell.behindMaxMs),
      percent(cell.siblingReadShare),
      String(cell.readRepairs),
      `${cell.survives.read}, ${cell.survives.write}`,
    ]),
  }
}

/** A duration in at most seven characters. */
export function shortSpan(us: number): string {
  return us >= 99_950 && us < 1e6 ? `${(us / 1000).toFixed(0)} ms` : span(us)
}

/** @param seeds whether a seed replays a run. */
export function cellDetails(cells: readonly CellResult[], { seeds }: { readonly seeds: boolean }): MoreColumns {
  return {
    title: 'Staleness, siblings and broken guarantees',
    columns: [
      'setting',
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
    cell.call,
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
  return share === 0 ? '-' : `${(100 * share).toPrecision(share < 0.995 ? 2 : 3)} %`
}
