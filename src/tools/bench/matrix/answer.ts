/**
 * The first question about quorums: what does W = 2 cost, and what does it give? Measured in virtual time, beside what the
 * model behind `quorate predict` says about the same latencies.
 */
import { predict, type Prediction } from '../../predict/index.ts'
import { span, type Part, type Row, type Section } from '../report/section.ts'
import { percent } from './cell-row.ts'
import { extraProfiles } from './part.ts'
import { askAll } from './pool.ts'
import type { Profile } from './profiles.ts'
import { cellsOf, nameOf } from './selection.ts'
import type { AgeSlice, CellResult } from './tally.ts'

const PAIRS = [
  { r: 1, w: 1 },
  { r: 1, w: 2 },
  { r: 2, w: 2 },
] as const
const RUNS = 20
const TRIALS = 200_000
/** From the end of a slice of ages to its middle: there are five in each power of ten. */
const MIDDLE = 10 ** -0.1
const COLUMNS = ['write p50', 'p99', 'read p99', 'stale reads'] as const

/** One of the pairs, measured and predicted. */
interface Compared {
  readonly pair: (typeof PAIRS)[number]
  readonly cell: CellResult
  /** Nothing for a network without published latencies of its replicas. */
  readonly prediction: Prediction | undefined
}

export const answer: Part = {
  name: 'answer',
  about: 'what W = 2 costs and gives, measured and predicted',
  byDefault: true,
  run: async ({ seed, matrix: wanted }, progress) => {
    const extra = await extraProfiles(wanted)
    const { runs = RUNS } = wanted
    const settings = PAIRS.map(({ r, w }) => `n3-r${r}-w${w}`)
    const profiles = wanted.profiles?.slice(0, 1)
    const cells = cellsOf({ settings, profiles }, { quick: false, extra }).slice(0, PAIRS.length)
    progress.part('answer', cells.length)
    const questions = cells.map((cell) => {
      return { kind: 'cell' as const, name: nameOf(cell), extra, firstSeed: seed, runs }
    })
    const results = await askAll<CellResult>(questions, (at) => progress.step(questions[at]?.name ?? ''))
    const { profile } = cells[0] as (typeof cells)[number]
    return [answerSection(results, { profile, runs, seed })]
  },
}

export interface AnswerConditions {
  readonly profile: Profile
  readonly runs: number
  readonly seed: number
}

/** @param results of R = 1 with W = 1, of R = 1 with W = 2, and of R = 2 with W = 2. */
export function answerSection(results: readonly CellResult[], { profile, runs, seed }: AnswerConditions): Section {
  const { legs: latencies } = profile
  const how = { n: 3, trials: TRIALS, seed, reads: 'quorum' } as const
  const compared = PAIRS.map((pair, at): Compared => {
    const cell = results[at] as CellResult
    return { pair, cell, prediction: latencies === undefined ? undefined : predict({ ...how, ...pair, latencies }) }
  })
  const isPredicted = compared.every(({ prediction }) => prediction !== undefined)
  const groups = [{ title: 'measured', columns: COLUMNS.length }]
  return {
    part: 'answer',
    title: 'What does W = 2 cost, and what does it give?',
    lead: sentencesOf(results),
    groups: isPredicted ? [...groups, { title: 'predicted', columns: COLUMNS.length }] : groups,
    columns: ['N = 3', ...COLUMNS, ...(isPredicted ? COLUMNS : [])],
    rows: compared.map(rowOf),
    notes: [
      `${profile.title} (${profile.about}), half reads and half writes, ${runs} runs in virtual time. A stale read misses a ` +
        'write that was acknowledged before it began. --profile-file FILE answers for your own latencies.',
      ...(isPredicted
        ? ['The model has no read repair: a read with R = 2 that finds an old copy repairs it first.']
        : []),
    ],
  }
}

/** What it costs, and what it gives. */
function sentencesOf(cells: readonly CellResult[]): string[] {
  const [one, two, both] = cells as readonly [CellResult, CellResult, CellResult]
  const ms = (us: number): string => `${Number((us / 1000).toPrecision(2))} ms`
  const isBetter = two.staleShare < one.staleShare
  const fresher = isBetter
    ? `, and ${noneOr(two.staleShare)} of the reads are stale instead of ${percent(one.staleShare)}`
    : ''
  return [
    `Cost: a write takes ${ms(two.write.p50Us)} instead of ${ms(one.write.p50Us)}, and ${ms(two.write.p99Us)} instead of ` +
      `${ms(one.write.p99Us)} at p99.`,
    `Gain: an acknowledged write survives the loss of a replica${fresher}; with R = 2 as well, ` +
      `${both.staleShare === 0 ? 'no read is' : `${percent(both.staleShare)} are`} stale.`,
  ]
}

function rowOf({ pair: { r, w }, cell, prediction }: Compared): Row {
  const measured = [span(cell.write.p50Us), span(cell.write.p99Us), span(cell.read.p99Us), noneOr(cell.staleShare)]
  const figures = { ...cell }
  const name = `R = ${r}, W = ${w}`
  if (prediction === undefined) return { name, cells: measured, figures }
  const ms = (value: number): string => span(value * 1000)
  const staleShare = predictedStale(cell.byAge, prediction)
  const latencies = [prediction.writeMs(0.5), prediction.writeMs(0.99), prediction.readMs(0.99)] as const
  return {
    name,
    cells: [...measured, ...latencies.map(ms), noneOr(staleShare)],
    figures: {
      ...figures,
      predicted: { writeP50Ms: latencies[0], writeP99Ms: latencies[1], readP99Ms: latencies[2], staleShare },
    },
  }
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
