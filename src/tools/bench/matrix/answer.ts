/**
 * The answer to the user's question, in virtual time. Without one it is the first question about quorums: what do R and W cost, and
 * what do they give? That is measured for maps and for `lww`, and compared with the model behind `quorate predict`.
 */
import { predict, type Prediction } from '../../predict/index.ts'
import { areApart } from '../harness/intervals.ts'
import { chosenFor } from '../report/options.ts'
import { span, type MatrixOptions, type Part, type Row, type Scale, type Section } from '../report/section.ts'
import { brokenPromises, comparedSections, comparisonsOf, conditionsOf, type Comparison } from './comparison.ts'
import { FIGURES_LEGEND, percentileText, rangeText, shareText, staleOf } from './figures.ts'
import { extraProfiles } from './part.ts'
import { boundPlots } from './pictures.ts'
import { estimateMs, playAll, type Job } from './pool.ts'
import { ATLANTIC } from './profiles.ts'
import type { Cell } from './run.ts'
import { select } from './selection.ts'
import type { AgeSlice, CellResult } from './tally.ts'

const PAIRS = [
  { r: 1, w: 1 },
  { r: 1, w: 2 },
  { r: 2, w: 2 },
] as const
const RUNS = { quick: 1, full: 3 } as const
const SOURCE = { part: 'answer' } as const
const GRID = { r: [1, 2, 3], w: [1, 2, 3] } as const
/** The settings of the pictures, besides two of the grid. */
const PICTURED = ['map-stale-100', 'map-stale-1000', 'cp', 'cp-leader']
const TRIALS = 200_000
/** From the end of a slice of ages to its middle: there are five in each power of ten. */
const MIDDLE = 10 ** -0.1
const COLUMNS = ['write p50', 'p99', 'read p99', 'stale'] as const

/** The cells of the grid, those of `lww`, and those of the pictures. All have the same load. */
export const ANSWER_CELLS: readonly MatrixOptions[] = [
  { question: GRID },
  { settings: PAIRS.map(({ r, w }) => `n3-r${r}-w${w}`) },
  { settings: PICTURED },
]

/** One pair of R and W. */
interface Compared {
  readonly name: string
  readonly map: CellResult
  readonly lww: CellResult
  /** For `lww`. Omitted for a network without published latencies of its replicas. */
  readonly predicted: Predicted | undefined
}

interface Predicted {
  readonly writeP50Ms: number
  readonly writeP99Ms: number
  readonly readP99Ms: number
  readonly staleShare: number
}

export const answer: Part = {
  name: 'answer',
  about: 'what R and W cost and give, or the settings and the load that you choose, in virtual time',
  byDefault: true,
  estimateMs: async (scale) => estimateMs((await jobsOf(scale)).jobs),
  run: async (scale, progress, watcher) => {
    const { jobs, leftOut, isAsked } = await jobsOf(scale)
    const cells = jobs.map(({ cell }) => cell)
    const source = { ...SOURCE, leftOut }
    progress.part('answer', jobs.length)
    const shown = new Set<string>()
    const unshown = (results: readonly (CellResult | undefined)[]): Comparison[] =>
      comparisonsOf(cells, results).filter(({ key }) => !shown.has(key))
    // Each comparison is shown once it is whole, in the order of the cells.
    const onResult = (results: readonly (CellResult | undefined)[]): void => {
      if (!isAsked || watcher === undefined) return
      const ended = results.includes(undefined) ? results.slice(0, results.indexOf(undefined)) : results
      for (const comparison of unshown(ended).filter(({ missing }) => missing === 0)) {
        watcher.show(comparedSections([comparison], source, shown.size === 0))
        shown.add(comparison.key)
      }
    }
    const results = await playAll(jobs, { progress, signal: watcher?.signal, onResult })
    return isAsked || results.includes(undefined)
      ? comparedSections(unshown(results), source, shown.size === 0)
      : answerSections(cells, results as CellResult[])
  },
}

async function jobsOf(scale: Scale): Promise<{ jobs: Job[]; leftOut: string[]; isAsked: boolean }> {
  const chosen = chosenFor(scale)
  // In one rack a write is everywhere about as soon as it is acknowledged, so all settings would look fresh.
  const usesRegions = chosen.question !== undefined && chosen.profiles === undefined
  const extra = await extraProfiles({
    ...chosen,
    roundTripsMs: chosen.roundTripsMs ?? (usesRegions ? ATLANTIC : undefined),
  })
  const { question, settings, situations, workloads, load, profiles, callers } = chosen
  const { runs = RUNS[scale.quick ? 'quick' : 'full'] } = chosen
  const hasSettings = (question ?? settings) !== undefined
  const hasSeveral = [profiles, callers].some(
    (names: readonly string[] = []) => names.length > 1 || names.includes('all'),
  )
  const isAsked = hasSettings || hasSeveral || (situations ?? workloads ?? load) !== undefined
  const wishes = isAsked
    ? [hasSettings ? chosen : { ...chosen, question: GRID }]
    : ANSWER_CELLS.map((some) => ({ ...some, profiles, callers }))
  const selections = wishes.map((wanted) => ({ wanted, ...select(wanted, { quick: false, extra }) }))
  return {
    jobs: selections.flatMap(({ cells, wanted }) =>
      cells.map((cell) => ({ cell, wanted, extra, firstSeed: scale.seed, runs })),
    ),
    leftOut: selections.flatMap(({ leftOut }) => leftOut),
    isAsked,
  }
}

/** The answer, the prediction if there is one, and all pairs. The cells are those of `ANSWER_CELLS`, in order. */
export function answerSections(cells: readonly Cell[], results: readonly CellResult[]): Section[] {
  const { profile } = cells[0] as Cell
  const { firstSeed: seed } = results[0] as CellResult
  const pairs = cells.slice(0, GRID.r.length * GRID.w.length)
  const [comparison] = comparisonsOf(pairs, results) as [Comparison]
  const [table, ...advice] = comparedSections([comparison], SOURCE) as [Section, ...Section[]]
  const { legs: latencies } = profile
  const resultOf = (name: string): CellResult => results.find(({ setting }) => setting === name) as CellResult
  const compared = PAIRS.map(({ r, w }): Compared => {
    const [map, lww] = [resultOf(`map-r${r}-w${w}`), resultOf(`n3-r${r}-w${w}`)]
    const prediction = latencies && predict({ n: 3, r, w, latencies, trials: TRIALS, seed, reads: 'quorum' })
    return { name: `R = ${r}, W = ${w}`, map, lww, predicted: prediction && predictedOf(lww, prediction) }
  })
  const measured: Section = {
    part: 'answer',
    title: 'What does W = 2 cost, and what does it give?',
    grids: table.grids,
    failures: results.slice(pairs.length).flatMap((result) => brokenPromises(result, SOURCE)),
    lead: sentencesOf(compared),
    groups: ['store.map', "conflicts: 'lww'"].map((title) => ({ title, columns: COLUMNS.length })),
    columns: ['N = 3', ...COLUMNS, ...COLUMNS],
    rows: compared.map(({ name, map, lww, predicted }) => {
      return { name, cells: [...cellTexts(map), ...cellTexts(lww)], figures: { ...lww, predicted, map } }
    }),
    notes: [
      `${comparison.title}. ${conditionsOf(comparison)}`,
      'R = 2, W = 2 is the default. A stale read misses a write that was acknowledged before it began. --profile-file FILE ' +
        `answers for your own latencies. ${FIGURES_LEGEND}`,
    ],
    opening: boundPlots(`Simulated: ${comparison.title}`, ['map-r2-w2', 'map-r1-w2', ...PICTURED].map(resultOf)),
  }
  const rows = compared.flatMap(predictedRows)
  const notes = [
    'These figures are computed, for calls from clients. In the model a write takes effect only when its whole delay is over, and ' +
      'no write waits for another one. In the store, writes queue for the disk, and a read waits for a write that is being flushed.',
  ]
  const title = 'What quorate predict expects of lww'
  return [
    measured,
    ...(rows.length > 0 ? [{ part: 'answer', title, columns: ['N = 3', ...COLUMNS], rows, notes }] : []),
    { ...table, title: 'All pairs of R and W', grids: undefined },
    ...advice,
  ]
}

/** Each sentence names a winner only if the intervals are apart. */
function sentencesOf(compared: readonly Compared[]): string[] {
  const [{ map: one }, { map: two }, { map: both }] = compared as readonly [Compared, Compared, Compared]
  const [staleOne, staleTwo] = [one, two].map((result) => shareText(staleOf(result)))
  const staleness = areApart(one.staleInterval, two.staleInterval)
    ? `With R = 1, stale reads are ${staleTwo} instead of ${staleOne}.`
    : `With R = 1, the runs cannot tell whether fewer reads are stale: ${staleTwo} with W = 2, and ${staleOne} with W = 1.`
  return [
    `Cost: ${medianSentence({ call: 'set', letter: 'W' }, one.write, two.write)}`,
    `Gain: an acknowledged write survives the loss of a replica. ${staleness}`,
    `With R = 2 as well, no read can be stale, and ${medianSentence({ call: 'get', letter: 'R' }, two.read, both.read)}`,
  ]
}

function medianSentence(
  { call, letter }: { readonly call: string; readonly letter: string },
  one: CellResult['read'],
  two: CellResult['read'],
): string {
  const [first, second] = [one, two].map((latencies) => percentileText(latencies, 'p50Us'))
  return areApart(one.p50IntervalUs, two.p50IntervalUs)
    ? `the median ${call} takes ${second} instead of ${first}.`
    : `the runs cannot tell the median ${call} with ${letter} = 2 (${second}) from that with ${letter} = 1 (${first}).`
}

function cellTexts(result: CellResult): string[] {
  const { write, read } = result
  return [
    percentileText(write, 'p50Us'),
    percentileText(write, 'p99Us'),
    percentileText(read, 'p99Us'),
    rangeText(staleOf(result)),
  ]
}

function predictedOf({ byAge }: CellResult, prediction: Prediction): Predicted {
  return {
    writeP50Ms: prediction.writeMs(0.5),
    writeP99Ms: prediction.writeMs(0.99),
    readP99Ms: prediction.readMs(0.99),
    staleShare: predictedStale(byAge, prediction),
  }
}

function predictedRows({ name, predicted, lww }: Compared): Row[] {
  if (predicted === undefined) return []
  const latencies = [predicted.writeP50Ms, predicted.writeP99Ms, predicted.readP99Ms].map((ms) => span(ms * 1000))
  const stale = lww.alwaysFresh ? 'none' : `${(100 * predicted.staleShare).toPrecision(2)} %`
  return [{ name, cells: [...latencies, stale], figures: { ...predicted, caller: 'client' } }]
}

/**
 * The model knows how likely a read is stale so long after a write. How many reads began how long after one is up to the
 * clients, so that is taken from the run.
 */
function predictedStale(byAge: readonly AgeSlice[], prediction: Prediction): number {
  let [reads, stale] = [0, 0]
  for (const { ageMs, reads: count } of byAge) {
    reads += count
    stale += count * (1 - prediction.pFresh(ageMs * MIDDLE))
  }
  return stale / reads
}
