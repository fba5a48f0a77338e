/** `quorate predict`: the freshness of reads and the latency of reads and writes, for given replica latencies. */
import { QuorateError } from '../../core/base/errors.ts'
import type {
  Comparison,
  FreshnessPromise,
  Latencies,
  Prediction,
  ReplicaLatencies,
  Trials,
  TrialsOptions,
} from '../../tools/predict/index.ts'
import { decimalOf, usage, type Command, type Input } from '../terminal/command.ts'
import { Failed } from '../terminal/failure.ts'
import type { Output } from '../terminal/output.ts'
import { readText } from '../../runtime/system/text-file.ts'
import { DECIMAL_OPTION, ENCODING_OPTION, encodingIn } from '../terminal/file-options.ts'
import { DECIMAL_MARKS } from '../../core/base/number-text.ts'
import { unitMsOf } from '../../tools/predict/latency-cell.ts'
import type { TableOptions, TakenColumn } from '../../tools/predict/latency-table.ts'
import { LATENCY_FILE } from '../../tools/predict/file-limits.ts'

export const predictCommand: Command = {
  name: 'predict',
  summary: 'Predict how fresh reads are, and how long reads and writes take.',
  positionals: [],
  options: {
    profile: {
      value: 'NAME',
      help: 'published latencies: LNKD-SSD, LNKD-DISK, YMMR or WAN; with --file, a profile of the file',
    },
    file: { value: 'FILE', help: 'your own latencies: a profile in JSON, or a column of measured milliseconds' },
    column: {
      value: 'TITLE',
      multiple: true,
      help: 'title or number of the column with the round trips; if given twice, those of writes and then of reads',
    },
    unit: {
      value: 'UNIT',
      help: 'unit of the numbers in the file: ns, us, ms or s; that of the title, or ms, by default',
    },
    decimal: DECIMAL_OPTION,
    encoding: ENCODING_OPTION,
    n: { value: 'N', help: 'replicas of a key, 3 by default' },
    r: { value: 'N', help: 'responses that a read waits for; all pairs of r and w if both are left out' },
    w: { value: 'N', help: 'acknowledgements that a write waits for' },
    trials: { value: 'N', help: '100000 by default, with --published 1000000' },
    seed: { value: 'N', help: '1 by default; the same seed gives the same figures' },
    after: { value: 'MS,…', help: 'times after the write at which P(fresh) is computed, 0 to 1000 by default' },
    reads: { value: 'KIND', help: 'all, the default: a read asks every replica; quorum: r of them' },
    writes: { value: 'KIND', help: 'all, the default: a write goes to all at once; home: to one first' },
    recommend: { value: 'PROMISE', help: "the cheapest r and w for a promise such as '99.9 % within 10 ms'" },
    'read-fraction': { value: 'F', help: 'with --recommend: share of reads among the operations, 0.5 by default' },
    'w-min': { value: 'N', help: 'with --recommend: lowest w, 1 by default' },
    published: { help: 'recompute the table of the PBS paper (Bailis et al.), and compare the two' },
  },
  notes: `A profile is {"w": …, "a": …, "r": …, "s": …}. A distribution is {"kind": "exponential", "lambda": 0.2},
{"kind": "pareto", "xm": 1, "alpha": 2}, uniform with minMs and maxMs, constant with ms, samples with a list ms, or
{"mixture": [{"weight": 0.9, "kind": …}, …]}; all in milliseconds. docs/tools/prediction.md says what is modelled.
With --published, the command exits with 1 if a figure does not agree.`,
  examples: [
    'quorate predict --profile LNKD-DISK --n 3 --r 1 --w 1',
    'quorate predict --profile YMMR --trials 1000000',
    "quorate predict --profile WAN --recommend '99.9 % within 10 ms' --read-fraction 0.9",
    'quorate predict --file hey.csv --column response-time --unit s',
    'quorate predict --file latencies.json --profile mine --n 5 --r 2 --w 2 --json',
  ],
  run: runPredict,
}

const AFTER_MS = [0, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1000]
/** Trials between two turns of the event loop: tens of milliseconds. */
const TRIALS_A_STEP = 20_000
const QUIET_MS = 2000
const TRIALS_MAX = 10_000_000

type OnColumn = (column: TakenColumn) => void
type Module = typeof import('../../tools/predict/index.ts')

async function runPredict(input: Input, output: Output): Promise<void> {
  // Imported lazily, so that other commands start faster.
  const predict = await import('../../tools/predict/index.ts')
  if (input.flag('published')) return printPublished({ input, output, predict })
  const columns: TakenColumn[] = []
  const options = await optionsOf(input, predict, (column) => columns.push(column))
  const name = nameOf(input)
  const taken = columns.length === 0 ? {} : { columns }
  if (columns.length > 0 && !output.json) output.print(taken, columnsText(columns))
  if (input.text('recommend') !== undefined) return printRecommended({ input, output, predict, options, name })
  for (const option of ['read-fraction', 'w-min']) {
    if (input.text(option) !== undefined) throw wrong(`--${option} is for --recommend`)
  }
  const { n } = options
  const [r, w] = [input.number('r', { min: 1, max: n }), input.number('w', { min: 1, max: n })]
  if ((r === undefined) !== (w === undefined))
    throw wrong('--r and --w go together: give both, or neither for all pairs')
  const times = timesOf(input)
  const chosen = r === undefined || w === undefined ? {} : { rs: [r], ws: [w] }
  const trials = attempt(() => new predict.Trials({ ...options, ...chosen }))
  await finish(trials, output, '')
  const text = await import('./predict-text.ts')
  if (r !== undefined && w !== undefined) {
    const cell = trials.cell({ r, w })
    return output.print({ ...cellData(cell, times), ...taken }, text.cellText({ name, cell, times }, output))
  }
  const pairs = Array.from({ length: n * n }, (_, at) => trials.cell({ r: Math.floor(at / n) + 1, w: (at % n) + 1 }))
  const cells = pairs.map((cell) => cellData(cell, times))
  output.print({ n, trials: trials.trials, cells, ...taken }, text.tableText({ name, cells: pairs }, output))
}

interface Asked {
  readonly input: Input
  readonly output: Output
  readonly predict: Module
}

async function printRecommended(
  asked: Asked & { readonly options: TrialsOptions; readonly name: string },
): Promise<void> {
  const { input, output, predict, options, name } = asked
  input.rejectConflicts('recommend', ['r', 'w', 'after'])
  const wMin = input.number('w-min', { min: 1, max: options.n })
  const fraction = input.text('read-fraction')
  const advice = {
    promise: promiseOf(input.text('recommend') ?? ''),
    ...(wMin !== undefined && { wMin }),
    ...(fraction !== undefined && { readFraction: decimalOf(predictCommand, fraction, '--read-fraction') }),
  }
  const trials = attempt(() => new predict.Trials(options))
  await finish(trials, output, '')
  const found = attempt(() => predict.adviceFrom(trials, advice))
  const { adviceText, survivedBy } = await import('./predict-text.ts')
  const { n } = options
  const data = { n, trials: trials.trials, promise: advice.promise, ...found, ...survivedBy({ n, ...found.best }) }
  output.print(data, adviceText({ name, n, promise: advice.promise, found }, output))
}

async function printPublished({ input, output, predict }: Asked): Promise<void> {
  const others = Object.keys(predictCommand.options).filter((name) => !['published', 'trials', 'seed'].includes(name))
  input.rejectConflicts('published', others)
  const { trials = 1_000_000, seed = 1 } = countsOf(input)
  const comparisons: Comparison[] = []
  for (const profile of predict.profileNames) {
    const run = predict.publishedTrials(profile, { trials, seed })
    await finish(run, output, `${profile}: `)
    for (const cell of predict.published) if (cell.profile === profile) comparisons.push(predict.compare(cell, run))
  }
  const { publishedText } = await import('./predict-text.ts')
  const apart = comparisons.filter(({ agrees }) => !agrees).length
  const data = { n: 3, trials, seed, agrees: apart === 0, cells: comparisons }
  if (apart === 0 || !output.json) output.print(data, publishedText({ trials, comparisons }, output))
  if (apart > 0) throw new Failed(`${apart} of ${comparisons.length} pairs do not agree with the published table`, data)
}

/** Runs the trials in steps that yield to the event loop, and shows progress if that takes long. */
async function finish(trials: Trials, output: Output, before: string): Promise<void> {
  const startedAtMs = performance.now()
  while (trials.done < trials.trials) {
    trials.advance(TRIALS_A_STEP)
    if (performance.now() - startedAtMs > QUIET_MS) {
      output.progress(`${before}${Math.floor((100 * trials.done) / trials.trials)} % of ${trials.trials} trials`)
    }
    await new Promise((resolve) => setImmediate(resolve))
  }
  output.clearProgress()
}

type Choice<Name extends 'reads' | 'writes'> = NonNullable<TrialsOptions[Name]>

async function optionsOf(input: Input, predict: Module, onColumn: OnColumn): Promise<TrialsOptions> {
  const [reads, writes] = [input.text('reads'), input.text('writes')]
  return {
    n: input.number('n', { min: 1, max: 31 }) ?? 3,
    latencies: await latenciesOf(input, predict, onColumn),
    ...(reads !== undefined && { reads: reads as Choice<'reads'> }),
    ...(writes !== undefined && { writes: writes as Choice<'writes'> }),
    ...countsOf(input),
  }
}

function countsOf(input: Input): { readonly trials?: number; readonly seed?: number } {
  const trials = input.number('trials', { min: 1, max: TRIALS_MAX })
  const seed = input.number('seed', { min: 0, max: Number.MAX_SAFE_INTEGER })
  return { ...(trials !== undefined && { trials }), ...(seed !== undefined && { seed }) }
}

async function latenciesOf(
  input: Input,
  predict: Module,
  onColumn: OnColumn,
): Promise<Latencies | readonly ReplicaLatencies[]> {
  const [file, profile] = [input.text('file'), input.text('profile')]
  if (file !== undefined) {
    const table = { ...tableOptionsOf(input), onColumn }
    const text = await textIn(file, encodingIn(input, predictCommand))
    const { readLatencies } = await import('../../tools/predict/latency-file.ts')
    return attempt(() => readLatencies(text, profile, table), `${file}: `)
  }
  for (const flag of ['column', 'unit', 'decimal', 'encoding'])
    if (input.has(flag)) throw wrong(`--${flag} is for --file`)
  if (profile !== undefined) return attempt(() => predict.profile(profile), '--profile: ')
  throw wrong(`no latencies are given: use --profile with ${predict.profileNames.join(', ')}, or --file`)
}

function tableOptionsOf(input: Input): TableOptions {
  const [columns, unit] = [input.texts('column'), input.text('unit')]
  if (columns.length > 2)
    throw wrong('--column is given more than twice: name one column, or those of writes and of reads')
  const unitMs = unit === undefined ? undefined : unitMsOf(unit)
  if (unit !== undefined && unitMs === undefined) throw wrong(`--unit is ${JSON.stringify(unit)}: use ns, us, ms or s`)
  return { columns, unitMs, decimal: input.choice('decimal', DECIMAL_MARKS) }
}

async function textIn(file: string, encoding: string | undefined): Promise<string> {
  try {
    return await readText(file, { ...LATENCY_FILE, encoding, takesEncoding: true })
  } catch (error) {
    throw wrong(`--file cannot be read: ${(error as Error).message}`)
  }
}

function columnsText(columns: readonly TakenColumn[]): string {
  const lines = columns.map(({ title, skipped, use, unitMs }) => {
    const unit = ['ns', 'µs', 'ms', 's'][Math.round(Math.log10(unitMs) / 3) + 2]
    const note = skipped === 0 ? '' : `. Cells without a value are left out: ${skipped}`
    return `column ${title === '' ? 'without a title' : JSON.stringify(title)}: ${use}, in ${unit} unless a cell has a unit${note}\n`
  })
  return lines.join('')
}

function nameOf(input: Input): string {
  return [input.text('file'), input.text('profile')].filter((part) => part !== undefined).join(' ')
}

function timesOf(input: Input): readonly number[] {
  const text = input.text('after')
  if (text === undefined) return AFTER_MS
  const times = text.split(',').map((part) => decimalOf(predictCommand, part.trim(), '--after'))
  return [...new Set(times)].toSorted((a, b) => a - b)
}

function promiseOf(text: string): FreshnessPromise {
  const match =
    /^(\d{1,3}(?:\.\d{1,12})?) *% *(?:fresh +)?(?:with)?in +(\d{1,12}(?:\.\d{1,6})?) *ms(?:, *cheapest)?$/.exec(text)
  const percent = Number(match?.[1])
  if (match === null || !(percent > 0 && percent <= 100)) {
    throw wrong(`--recommend is ${JSON.stringify(text)}: use a promise such as '99.9 % within 10 ms'`)
  }
  // Rounded, because 99.9 / 100 is not 0.999.
  return { probability: Number((percent / 100).toPrecision(12)), withinMs: Number(match[2]) }
}

/** One pair of r and w as JSON. Probabilities have nine digits, so that one below 1 is not rounded to 1. */
function cellData(cell: Prediction, times: readonly number[]): object {
  const ms = (value: number): number => Number(value.toPrecision(6))
  const latency = (at: (p: number) => number): object => ({ p50: ms(at(0.5)), p99: ms(at(0.99)), p999: ms(at(0.999)) })
  return {
    n: cell.n,
    r: cell.r,
    w: cell.w,
    trials: cell.trials,
    readMs: latency((p) => cell.readMs(p)),
    writeMs: latency((p) => cell.writeMs(p)),
    tVisibilityMs: {
      p90: ms(cell.tVisibility(0.9)),
      p99: ms(cell.tVisibility(0.99)),
      p999: ms(cell.tVisibility(0.999)),
    },
    pFresh: Object.fromEntries(times.map((tMs) => [tMs, Number(cell.pFresh(tMs).toFixed(9))])),
  }
}

/** Turns the library's option errors into usage errors. */
function attempt<Result>(run: () => Result, before = ''): Result {
  try {
    return run()
  } catch (error) {
    const known = error instanceof QuorateError && ['QUORATE_INVALID_OPTION', 'QUORATE_LIMIT'].includes(error.code)
    throw known ? wrong(before + error.message) : error
  }
}

function wrong(problem: string): Error {
  return usage(predictCommand, problem)
}
