/**
 * The answer to the user's question, in virtual time. Without one it is the first question about quorums: what do R and W cost, and
 * what do they give? That is measured for maps and for `lww`, and compared with the model behind `quorate predict`.
 */
import { predict, type Prediction } from '../../predict/index.ts'
import { chosenFor } from '../report/options.ts'
import { span, type MatrixOptions, type Part, type Row, type Section } from '../report/section.ts'
import { percent } from './cell-row.ts'
import { extraProfiles } from './part.ts'
import { dialPlots } from './pictures.ts'
import { askAll } from './pool.ts'
import { brokenPromises, comparedSections, comparisonsOf } from './comparison.ts'
import type { Cell } from './run.ts'
import { cellsOf, nameOf } from './selection.ts'
import type { AgeSlice, CellResult } from './tally.ts'

const PAIRS = [
  { r: 1, w: 1 },
  { r: 1, w: 2 },
  { r: 2, w: 2 },
] as const
const RUNS = { quick: 1, full: 3 } as const
const SOURCE = { part: 'answer' } as const
const GRID = { r: [1, 2, 3], w: [1, 2, 3] } as const
/** At this rate few writes of a key overlap, as the model of the prediction assumes. */
const LOAD = { rate: 400 } as const
/** The pictures have one run, which outlasts the longest bound. */
const DIAL = { workload: 'ycsb-b', load: { rate: 1_000, durationMs: 3_000, keys: 20 } } as const
const TRIALS = 200_000
/** From the end of a slice of ages to its middle: there are five in each power of ten. */
const MIDDLE = 10 ** -0.1
const COLUMNS = ['write p50', 'p99', 'read p99', 'stale'] as const

/** The cells of the grid, those of `lww`, and those of the pictures, where most calls are reads. */
export const ANSWER_CELLS: readonly MatrixOptions[] = [
  { question: GRID, load: LOAD },
  { settings: PAIRS.map(({ r, w }) => `n3-r${r}-w${w}`), load: LOAD },
  {
    settings: [
      'map-r2-w2',
      'map-stale-1',
      'map-stale-10',
      'map-stale-100',
      'map-stale-1000',
      'map-r1-w2',
      'cp',
      'cp-leader',
    ],
    workloads: [DIAL.workload],
    load: DIAL.load,
  },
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
  run: async (scale, progress) => {
    const { quick, seed } = scale
    const chosen = chosenFor(scale)
    const extra = await extraProfiles(chosen)
    const { runs = RUNS[quick ? 'quick' : 'full'], question, settings, situations, workloads, load, profiles } = chosen
    const hasSettings = (question ?? settings) !== undefined
    const hasNetworks = profiles !== undefined && (profiles.length > 1 || profiles.includes('all'))
    const isAsked = hasSettings || hasNetworks || (situations ?? workloads ?? load) !== undefined
    const wishes = isAsked
      ? [hasSettings ? chosen : { ...chosen, question: GRID }]
      : ANSWER_CELLS.map((some) => ({ ...some, profiles }))
    const jobs = wishes.flatMap((wanted) => cellsOf(wanted, { quick: false, extra }).map((cell) => ({ cell, wanted })))
    progress.part('answer', jobs.length)
    const questions = jobs.map(({ cell, wanted }) => {
      return {
        kind: 'cell' as const,
        name: nameOf(cell),
        extra,
        wanted,
        firstSeed: seed,
        runs: wanted.load === DIAL.load ? 1 : runs,
      }
    })
    const results = await askAll<CellResult>(questions, (at) => progress.step(questions[at]?.name ?? ''))
    const cells = jobs.map(({ cell }) => cell)
    return isAsked ? comparedSections(comparisonsOf(cells, results), SOURCE) : answerSections(cells, results)
  },
}

/** The answer, the prediction if there is one, and all pairs. The cells are those of `ANSWER_CELLS`, in order. */
export function answerSections(cells: readonly Cell[], results: readonly CellResult[]): Section[] {
  const { profile } = cells[0] as Cell
  const { firstSeed: seed } = results[0] as CellResult
  const pairs = cells.slice(0, GRID.r.length * GRID.w.length)
  const [table, ...advice] = comparedSections(comparisonsOf(pairs, results), SOURCE) as [Section, ...Section[]]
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
    grid: table.grid,
    failures: results.slice(pairs.length).flatMap((result) => brokenPromises(result, SOURCE)),
    lead: sentencesOf(compared),
    groups: ['store.map', "conflicts: 'lww'"].map((title) => ({ title, columns: COLUMNS.length })),
    columns: ['N = 3', ...COLUMNS, ...COLUMNS],
    rows: compared.map(({ name, map, lww, predicted }) => {
      return { name, cells: [...cellTexts(map), ...cellTexts(lww)], figures: { ...lww, predicted, map } }
    }),
    notes: [
      `R = 2, W = 2 is the default. ${profile.title} (${profile.about}), ${LOAD.rate} calls a second, half of them reads, in ` +
        'virtual time. A stale read misses a write that was acknowledged before it began. --profile-file FILE answers ' +
        'for your own latencies.',
    ],
    opening: dialPlots(
      `Simulated: ${profile.title}, three replicas, ${DIAL.load.rate} calls a second on ${DIAL.load.keys} keys, 95\u00a0% reads`,
      results.filter(({ workload }) => workload === DIAL.workload),
    ),
  }
  const rows = compared.flatMap(predictedRows)
  const notes = ['The model has no read repair: a read with R = 2 that finds an old copy repairs it first.']
  const title = 'What quorate predict expects of lww'
  return [
    measured,
    ...(rows.length > 0 ? [{ part: 'answer', title, columns: ['N = 3', ...COLUMNS], rows, notes }] : []),
    { ...table, title: 'All pairs of R and W', grid: undefined },
    ...advice,
  ]
}

function sentencesOf(compared: readonly Compared[]): string[] {
  const [{ map: one }, { map: two }, { map: both, lww }] = compared as readonly [Compared, Compared, Compared]
  const ms = (us: number): string => `${Number((us / 1000).toPrecision(2))} ms`
  const isBetter = two.staleShare < one.staleShare
  const fresher = isBetter
    ? `, and ${noneOr(two.staleShare)} of the reads are stale instead of ${percent(one.staleShare)}`
    : ''
  return [
    `Cost: a map's set takes ${ms(both.write.p50Us)} instead of ${ms(one.write.p50Us)}, and ${ms(both.write.p99Us)} instead ` +
      `of ${ms(one.write.p99Us)} at p99. With lww it takes ${ms(lww.write.p50Us)}, and the clock decides between concurrent sets.`,
    `Gain: an acknowledged write survives the loss of a replica${fresher}; with R = 2 as well, ` +
      `${both.staleShare === 0 ? 'no read is' : `${percent(both.staleShare)} are`} stale.`,
  ]
}

function cellTexts({ write, read, staleShare }: CellResult): string[] {
  return [span(write.p50Us), span(write.p99Us), span(read.p99Us), noneOr(staleShare)]
}

function predictedOf({ byAge }: CellResult, prediction: Prediction): Predicted {
  return {
    writeP50Ms: prediction.writeMs(0.5),
    writeP99Ms: prediction.writeMs(0.99),
    readP99Ms: prediction.readMs(0.99),
    staleShare: predictedStale(byAge, prediction),
  }
}

function predictedRows({ name, predicted }: Compared): Row[] {
  if (predicted === undefined) return []
  const latencies = [predicted.writeP50Ms, predicted.writeP99Ms, predicted.readP99Ms].map((ms) => span(ms * 1000))
  return [{ name, cells: [...latencies, noneOr(predicted.staleShare)], figures: { ...predicted } }]
}

function noneOr(share: number): string {
  return share === 0 ? 'none' : percent(share)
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
