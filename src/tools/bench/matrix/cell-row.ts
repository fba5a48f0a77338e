/**
 * A cell as a line of three tables: two that fit a terminal with what a setting costs and gives, and how reads and writes erred.
 */
import { span, type ColumnGroup, type MoreColumns, type Row } from '../report/section.ts'
import {
  failedOf,
  FIGURES_LEGEND,
  lostOf,
  NOT_MEASURED,
  percentileText,
  percentileUs,
  rangeText,
  shareOf,
  shortSpan,
  staleAfterWriteOf,
  staleOf,
} from './figures.ts'
import { PAUSE_MS_MAX } from './follow-ups.ts'
import type { CellResult } from './tally.ts'

export const CELL_GROUPS: readonly ColumnGroup[] = [
  { title: 'read', columns: 2 },
  { title: 'write', columns: 2 },
  { title: 'stale reads', columns: 2 },
]

export const CELL_COLUMNS = ['setting', 'p50', 'p99', 'p50', 'p99', 'in load', 'after a set', 'lost', 'failed'] as const

/** For the first screen. */
export const STALE_LEGEND =
  'Stale reads are counted in the load, and apart from it, just after a set through another process.'

export const CELL_LEGEND: string =
  'Stale: reads that missed an acknowledged write, by at most the time shown. After a set: a second workload, without faults, in which each ' +
  `read follows a write of its key through another process within ${PAUSE_MS_MAX} ms. ` +
  'Lost: acknowledged updates that the final ' +
  'value lacks, and sets that lost to an older one. Siblings, repairs: reads that found ' +
  `several values, or repaired a copy. Survive: replicas that may be down for reads, and for writes. ${FIGURES_LEGEND}`

export function cellRow(cell: CellResult): Row {
  const latencies = [cell.read, cell.write].flatMap((some) => [
    percentileText(some, 'p50Us'),
    percentileText(some, 'p99Us'),
  ])
  const shares = [staleOf(cell), staleAfterWriteOf(cell), lostOf(cell), failedOf(cell)].map(rangeText)
  return { name: cell.setting, label: cell.call, cells: [...latencies, ...shares], figures: { ...cell } }
}

/** A column stands only in the tables where some cell has a text for it. */
const COUNTS: readonly (readonly [head: string, textOf: (cell: CellResult) => string | undefined])[] = [
  ['setting', ({ setting }) => setting],
  ['calls/s', ({ callsPerSecond }) => callsPerSecond.toFixed(0)],
  ['p99.9 read', (cell) => farTail(cell, 'read')],
  ['p99.9 write', (cell) => farTail(cell, 'write')],
  ['stale', ({ staleReads, readsChecked }) => (readsChecked > 0 ? `${staleReads}/${readsChecked}` : undefined)],
  ['by', ({ staleReads, behindMaxMs }) => (staleReads > 0 ? shortSpan(1000 * behindMaxMs) : undefined)],
  ['siblings', ({ siblingReadShare, readsChecked }) => String(shareOf(siblingReadShare, readsChecked).count)],
  ['repairs', ({ readRepairs }) => String(readRepairs)],
  ['survive', ({ survives }) => `${survives.read}, ${survives.write}`],
  ['worst', ({ victims, victimsTried }) => (victimsTried > 1 ? victims.join('+') : undefined)],
  ['heals in', ({ recoveryMs }) => (recoveryMs === undefined ? undefined : shortSpan(1000 * recoveryMs))],
]

export function cellCounts(cells: readonly CellResult[]): Pick<MoreColumns, 'columns' | 'rows'> {
  const shown = COUNTS.filter(([, textOf]) => cells.some((cell) => textOf(cell) !== undefined))
  return {
    columns: shown.map(([head]) => head),
    rows: cells.map((cell) => shown.map(([, textOf]) => textOf(cell) ?? NOT_MEASURED)),
  }
}

function farTail(cell: CellResult, kind: 'read' | 'write'): string | undefined {
  const us = percentileUs(cell[kind], 'p999Us')
  return us === undefined ? undefined : shortSpan(us)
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
      'Versions behind: of stale reads, on average and at most. Stale for: since the missed write was acknowledged, at most. ' +
        'Went back: reads of less than the same caller had read or written. Siblings: reads with several values, and the ' +
        'most values. One order: whether all results fit a single register.',
    ],
  }
}

function detailsOf(cell: CellResult, seeds: boolean): string[] {
  const { versionsBehindMean, versionsBehindMax, behindMaxMs, siblingReadShare, siblingsMax, readsChecked } = cell
  const isStale = cell.staleReads > 0
  const broken = cell.breaches.map(({ guarantee, seed, promised }) => {
    return `${guarantee}${seeds ? ` (${seed})` : ''}${promised ? ' PROMISED' : ''}`
  })
  const siblings = rangeText(shareOf(siblingReadShare, readsChecked))
  return [
    cell.call,
    isStale ? `${versionsBehindMean.toFixed(1)}, ${versionsBehindMax}` : NOT_MEASURED,
    isStale ? span(behindMaxMs * 1000) : NOT_MEASURED,
    rangeText(shareOf(Math.min(1, cell.nonMonotonicShare + cell.ownMissedShare), cell.sessionReads)),
    rangeText(shareOf(cell.overwrittenShare, cell.acknowledged)),
    siblingsMax > 1 ? `${siblings}, ${siblingsMax}` : siblings,
    cell.linearizable,
    broken.join(', '),
  ]
}
