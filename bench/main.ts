/**
 * The benchmark in a clone: the parts that the package has, and those that need development tools or other stores.
 */
import { readFile } from 'node:fs/promises'
import { UsageError } from '../src/api/service/environment.ts'
import { killChildren } from '../src/tools/processes/child.ts'
import { replay } from '../src/tools/bench/matrix/replay.ts'
import { pictureFile } from '../src/tools/bench/report/html.ts'
import { BenchProgress } from '../src/tools/bench/report/progress.ts'
import { renderEnd, renderSections } from '../src/tools/bench/report/report.ts'
import { checkWritable, documentOf, pageOf, writeResult, type Results } from '../src/tools/bench/report/results.ts'
import { LAST_REPORT_MS, PARTS as PACKAGED, runSuite } from '../src/tools/bench/suite.ts'
import type { Part, Section } from '../src/tools/bench/report/section.ts'
import { compareSection, gateFailures, isEarlierRun, type EarlierRun } from './compare.ts'
import { busyKeys } from './parts/busy-keys.ts'
import { distance } from './parts/distance.ts'
import { instructions } from './instructions/part.ts'
import { leaders } from './parts/leaders.ts'
import { jobs } from './parts/jobs.ts'
import { links } from './parts/links.ts'
import { memory } from './parts/memory.ts'
import { micro } from './micro/part.ts'
import { helpText, parseOptions, type BenchOptions } from './options.ts'
import { overload } from './parts/overload.ts'
import { peers } from './peers/part.ts'
import { ratios } from './parts/ratios.ts'
import { repair } from './repair/part.ts'
import { scale } from './scale/part.ts'
import { soak } from './parts/soak.ts'
import { trouble } from './parts/trouble.ts'

const PARTS: readonly Part[] = [
  ...PACKAGED,
  trouble,
  leaders,
  memory,
  repair,
  micro,
  ratios,
  instructions,
  busyKeys,
  links,
  jobs,
  distance,
  scale,
  overload,
  soak,
]
/** The benchmark could not do all, an invalid command line, a gate that is shut, and a signal. */
const EXIT = { failed: 1, usage: 2, gate: 3, interrupted: 130 } as const
/** After a signal, a part has this long to report what it has measured. */
const REPORT_MS = LAST_REPORT_MS + 1_500
const PICTURE = 'trade-off.svg'
const stop = new AbortController()

async function main(): Promise<number> {
  const args = process.argv.slice(2)
  const options = parseOptions(args.length === 0 ? ['--only', 'headline'] : args, [...PARTS, peers({})])
  const parts = [...PARTS, peers(options.peers)]
  const { plan, json, html, compare, gatePercent } = options
  if (options.help) {
    process.stdout.write(helpText(parts))
    return 0
  }
  const earlier = compare === undefined ? undefined : await earlierRun(compare)
  for (const file of [json, html, options.peers.markdown]) if (file !== undefined) await checkWritable(file)
  if (plan.replay !== undefined) return replayed(plan.replay, options)
  const startedAt = new Date()
  const colour = { colour: process.stdout.isTTY }
  const sections = await runSuite({
    parts,
    plan,
    signal: stop.signal,
    progress: new BenchProgress(process.stderr),
    onSections: (some) => process.stdout.write(renderSections(some, colour)),
  })
  const shut = earlier === undefined ? [] : gateFailures(earlier, sections, gatePercent)
  if (earlier !== undefined) {
    const compared = compareSection(earlier, sections)
    sections.push(compared)
    process.stdout.write(renderSections([compared], colour))
  }
  process.stdout.write(renderEnd(sections, colour))
  for (const line of shut) process.stdout.write(`${line}\n`)
  const command = ['npm run bench', ...(args.length > 0 ? ['--', ...args] : [])].join(' ')
  const isWritten = await write(
    { command, plan, startedAt, tookMs: Date.now() - startedAt.getTime(), sections },
    options,
  )
  if (args.length === 0 && !(await concludeHeadline(sections))) return EXIT.failed
  if (!isWritten || sections.some(({ failures = [] }) => failures.length > 0)) return EXIT.failed
  return shut.length > 0 ? EXIT.gate : 0
}

/** Writes the picture, and says what else there is. Returns whether it was written. */
async function concludeHeadline(sections: readonly Section[]): Promise<boolean> {
  if (!(await isSaved(PICTURE, pictureFile(sections)))) return false
  const suite = PARTS.filter(({ byDefault }) => byDefault).map(({ name }) => name)
  const lines = [
    `The picture of both tables is in ${PICTURE}.`,
    `The whole suite takes about 20 minutes: npm run bench -- --only ${suite.join(',')}`,
    'Your own settings, and further parts: npm run bench -- --help',
  ]
  process.stdout.write(`${lines.join('\n')}\n`)
  return true
}

async function replayed(cell: string, { plan, json }: BenchOptions): Promise<number> {
  const { text, history } = await replay(cell, plan)
  process.stdout.write(`${text}\n`)
  return json === undefined || (await isSaved(json, history)) ? 0 : EXIT.failed
}

async function write(results: Results, { json, html }: BenchOptions): Promise<boolean> {
  const written = await Promise.all([
    json === undefined || isSaved(json, `${JSON.stringify(documentOf(results), undefined, 1)}\n`),
    html === undefined || isSaved(html, pageOf(results)),
  ])
  return written.every(Boolean)
}

async function isSaved(file: string, text: string): Promise<boolean> {
  const problem = await writeResult(file, text)
  if (problem !== undefined) process.stderr.write(`${problem}\n`)
  return problem === undefined
}

async function earlierRun(file: string): Promise<EarlierRun> {
  try {
    const run: unknown = JSON.parse(await readFile(file, 'utf8'))
    if (isEarlierRun(run)) return run
  } catch (error) {
    throw new UsageError(`--compare ${file} cannot be read: ${(error as Error).message}`)
  }
  throw new UsageError(`--compare ${file} is no report: give a file that --json wrote`)
}

for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.on(signal, () => {
    stop.abort(new Error(`${signal} was received`))
    setTimeout(() => process.exit(EXIT.interrupted), REPORT_MS)
  })
}

main().then(
  (status) => process.exit(stop.signal.aborted ? EXIT.interrupted : status),
  (error: unknown) => {
    killChildren()
    const text = error instanceof UsageError ? error.message : error instanceof Error ? error.stack : String(error)
    process.stderr.write(`\nThe benchmark could not run: ${text}\n`)
    process.exit(error instanceof UsageError ? EXIT.usage : EXIT.failed)
  },
)
