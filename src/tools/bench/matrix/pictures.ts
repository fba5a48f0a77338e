/**
 * Cells as pictures: latency against staleness with the Pareto front, distributions, staleness by age, and timelines.
 */
import { paretoFront, type Plot, type PlotPoint, type PlotSeries } from '../report/plot.ts'
import { span } from '../report/section.ts'
import { failedOf, percentileUs, shareText, staleOf } from './figures.ts'
import { optionsText } from './settings.ts'
import { SITUATIONS } from './situations.ts'
import type { CellResult } from './tally.ts'

/** Settings of which curves are drawn, as far as they were measured. */
const CURVES = ['map-r2-w2', 'n3-r1-w1', 'n3-r1-w2', 'n3-r2-w1', 'n3-r2-w2', 'cp', 'cp-leader', 'cp-stale-read']
const TIMELINES = ['n3-r1-w1', 'n3-r2-w2', 'n3-r1-w3', 'sloppy', 'cp', 'cp-leader']

const FAMILIES: readonly (readonly [string, (name: string) => boolean])[] = [
  ['store.map', (name) => name.startsWith('map-')],
  ['lww, N = 3', (name) => /^n3-r\d-w\d$/.test(name)],
  ['lww, N = 5', (name) => name.startsWith('n5-')],
  ['siblings, sloppy', (name) => /^(?:siblings|sloppy)/.test(name)],
  ['repair', (name) => /repair|background/.test(name)],
  ['levels, systems', (name) => /^(?:level|grid)/.test(name)],
  ['CP', (name) => name.startsWith('cp')],
]

/** The points of a picture in which lower is better on both axes. */
interface Rated extends PlotPoint {
  readonly setting: string
  readonly label: string
}

/**
 * The cost of settings against their share of stale reads. The cost is the latency, or the calls without an answer where some
 * had none: refusing takes no time. There is no picture for a single setting, or if all reads were fresh.
 */
export function frontPlots(group: string, cells: readonly CellResult[]): Plot[] {
  const measured = cells.filter(({ all }) => percentileUs(all, 'p99Us') !== undefined)
  const most = Math.max(0, ...measured.map(({ staleShare }) => staleShare))
  if (measured.length < 2 || most === 0) return []
  const refuses = measured.some(({ unavailableShare }) => unavailableShare > 0)
  const floor = floorOf(measured.map(({ staleShare }) => staleShare))
  const points = measured.map((cell): Rated => {
    const { setting, all, staleShare, unavailableShare } = cell
    const cost = refuses ? `unanswered ${shareText(failedOf(cell))}` : `p99 ${span(all.p99Us)}`
    const hint = `${setting}: ${cost}, stale ${shareText(staleOf(cell))}`
    return {
      x: refuses ? unavailableShare : all.p99Us / 1000,
      y: Math.max(floor, staleShare),
      setting,
      label: labelOf(cell),
      hint,
    }
  })
  const families = FAMILIES.map(([name, isOf], colour): PlotSeries => {
    return { name, style: 'points', colour, points: points.filter(({ setting }) => isOf(setting)) }
  })
  const front = paretoFront(points)
  const xs = points.map(({ x }) => x)
  const ends = { from: Math.min(...xs) * 0.8, to: Math.max(...xs) * 1.6 }
  const plot: Plot = {
    title: `${refuses ? 'Answers' : 'Latency'} against staleness: ${group}`,
    about:
      `Each setting by ${refuses ? 'the share of its calls without an answer' : 'the 99th percentile of its calls'} and the ` +
      'share of its reads that missed an acknowledged write. Further left and further down is better.' +
      (front.length > 1
        ? ' The line joins the settings that no other setting beat in both. Close points can swap in another run.'
        : ''),
    x: refuses
      ? { label: 'calls without an answer', scale: 'linear', unit: 'share' }
      : { label: 'p99 of all calls', scale: 'log', unit: 'ms', ...ends },
    y: { label: 'stale reads', scale: 'log', unit: 'share', from: floor, to: Math.min(1, 2 * most), floor: '0' },
    series: [
      ...(front.length > 1 ? [{ name: 'Pareto front', style: 'front', points: front } as const] : []),
      ...families.filter((one) => one.points.length > 0),
    ],
  }
  return [plot]
}

/** A quorum set is too long for a picture, so the name of its setting stands for it. */
function labelOf({ setting, options }: CellResult): string {
  const text = optionsText(options).replace("mode: 'cp', leader", 'leader').replace("mode: 'ap'", 'keyspace')
  return text.includes('(') ? setting : text || 'default map'
}

/** The time of a read against how often it is stale, and against how stale. */
export function boundPlots(conditions: string, all: readonly CellResult[]): Plot[] {
  const cells = all.filter(({ read }) => read.samples > 0)
  if (cells.length === 0) return []
  const msOf = ({ readMeanUs }: CellResult): number => readMeanUs / 1000
  const x = {
    label: 'mean time of a read',
    scale: 'linear',
    unit: 'ms',
    to: 1.3 * Math.max(0.01, ...cells.map(msOf)),
  } as const
  const seriesOf = (yOf: (cell: CellResult) => number): PlotSeries[] => {
    const pointsOf = (names: RegExp): PlotPoint[] =>
      cells
        .filter(({ setting }) => names.test(setting))
        .map((cell) => {
          const { readMeanUs, staleReads, behindMaxMs } = cell
          const stale = `stale ${shareText(staleOf(cell))}${staleReads === 0 ? '' : `, by up to ${span(1000 * behindMaxMs)}`}`
          return {
            x: msOf(cell),
            y: yOf(cell),
            label: labelOf(cell),
            hint: `${cell.call}: ${span(readMeanUs)}, ${stale}`,
          }
        })
    return [
      { name: 'AP with a bound', style: 'points', colour: 1, points: pointsOf(/stale-\d/) },
      { name: 'AP', style: 'points', colour: 0, points: pointsOf(/^(?!cp|.*stale-\d)/) },
      { name: 'CP', style: 'points', colour: 6, points: pointsOf(/^cp(?!.*stale-\d)/) },
    ]
  }
  const from = floorOf(cells.map(({ staleShare }) => staleShare))
  return [
    {
      title: 'How often is a read stale?',
      about: `${conditions}. Labels are options of store.map. Left and down is better.`,
      x,
      y: { label: 'reads that missed a write', scale: 'log', unit: 'share', from, to: 1, floor: '0' },
      series: seriesOf(({ staleShare }) => staleShare),
    },
    {
      title: 'How stale, at worst?',
      about: 'The same runs. A bound also holds in a partition, where a read of one replica can be of any age.',
      x,
      y: { label: 'age of the oldest missed write', scale: 'log', unit: 'ms', from: 0.1, to: 4_000, floor: '0' },
      series: seriesOf(({ behindMaxMs }) => behindMaxMs),
    },
  ]
}

/** The position of a share of zero on a logarithmic axis: a power of ten clearly below the least share. */
function floorOf(shares: readonly number[]): number {
  const least = Math.min(0.01, ...shares.filter((share) => share > 0))
  return 10 ** Math.floor(Math.log10(least) - 0.3)
}

export function distributionPlots(group: string, cells: readonly CellResult[]): Plot[] {
  const series = picked(cells, CURVES).map((cell): PlotSeries => {
    const points = cell.distribution
      .filter(({ share }) => share < 1)
      .map(({ share, us }) => ({ x: us / 1000, y: 1 - share }))
    return { name: labelOf(cell), style: 'line', points }
  })
  const plot: Plot = {
    title: `Latency of all calls: ${group}`,
    about: 'The share of calls that took longer. A line further to the left is a faster setting; at 1 % it shows p99.',
    x: { label: 'milliseconds', scale: 'log', unit: 'ms', ...xEnds(series) },
    y: { label: 'share of calls that took longer', scale: 'log', unit: 'share', from: 1e-3, to: 1 },
    series,
  }
  return series.some(({ points }) => points.length > 1) ? [plot] : []
}

export function agePlots(group: string, cells: readonly CellResult[]): Plot[] {
  const series = picked(cells, CURVES).map((cell): PlotSeries => {
    const points = cell.byAge
      .filter(({ reads }) => reads >= 30)
      .map(({ ageMs, reads, stale }) => ({ x: ageMs, y: stale / reads }))
    return { name: labelOf(cell), style: 'line', points }
  })
  const some = series.filter(({ points }) => points.length > 1)
  const plot: Plot = {
    title: `Staleness over time since the write: ${group}`,
    about:
      'The share of reads that were stale, by the time between the latest acknowledgement for their key and their beginning.',
    x: { label: 'since the latest acknowledged write of the key', scale: 'log', unit: 'ms', ...xEnds(some) },
    y: { label: 'stale reads', scale: 'linear', unit: 'share' },
    series: some,
  }
  return some.some(({ points }) => points.some(({ y }) => y > 0)) ? [plot] : []
}

export function timelinePlots(group: string, cells: readonly CellResult[]): Plot[] {
  return picked(cells, TIMELINES).map((cell): Plot => {
    const { byTime, situation, recoveryMs } = cell
    const { fromMs = 0, forMs = 0 } = SITUATIONS.find(({ name }) => name === situation) ?? {}
    const during = byTime.filter(({ ok, failed }) => ok + failed > 0)
    const lastMs = during.at(-1)?.atMs ?? fromMs
    const healed =
      recoveryMs === undefined ? '' : `. Its last trace was seen ${span(recoveryMs * 1000)} after it healed`
    return {
      title: `${labelOf(cell)}: a partition`,
      about: `${group}. Shares of calls without an answer and of stale reads, in each quarter of a second${healed}.`,
      small: true,
      x: { label: 'seconds', scale: 'linear' },
      y: { label: 'share', scale: 'linear', unit: 'share', to: 1 },
      bands: [{ from: fromMs / 1000, to: Math.min(fromMs + forMs, lastMs) / 1000, label: 'cut off' }],
      series: [
        {
          name: 'unanswered',
          style: 'step',
          colour: 1,
          points: during.map((at) => ({ x: at.atMs / 1000, y: at.failed / (at.ok + at.failed) })),
        },
        {
          name: 'stale reads',
          style: 'step',
          colour: 0,
          points: during.map((at) => ({ x: at.atMs / 1000, y: at.reads === 0 ? 0 : at.stale / at.reads })),
        },
      ],
    }
  })
}

function picked(cells: readonly CellResult[], names: readonly string[]): CellResult[] {
  const found = names.flatMap((name) => cells.filter(({ setting }) => setting === name))
  return found.length > 1 ? found : cells.slice(0, 6)
}

function xEnds(series: readonly PlotSeries[]): { readonly from?: number } {
  const xs = series.flatMap(({ points }) => points.map(({ x }) => x)).filter((x) => x > 0)
  return xs.length === 0 ? {} : { from: Math.min(...xs) }
}
