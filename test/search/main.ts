/** `npm run search`: draws runs over the public API, and judges them in worker processes (docs/internals/search.md). */
import { randomInt } from 'node:crypto'
import { symlinkSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import path from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { build } from 'esbuild'
import { usage, type Command, type Input } from '../../src/cli/terminal/command.ts'
import type { Output } from '../../src/cli/terminal/output.ts'
import { runInPool, type Pool } from '../../src/tools/processes/pool.ts'
import { inFolder } from './platform/platform.ts'
import { runScript } from '../support/script.ts'
import { branchesOf, linesOf } from './branches.ts'
import { drawPlan } from './draw.ts'
import { EXCEPTIONS } from './history.ts'
import { KINDS, kindsOf, tableOf } from './kinds.ts'
import { isAmong, STYLES, type Plan, type Style } from './plan.ts'
import { SHRINK_MS, type Verdict } from './search.ts'
import type { Question } from './worker.ts'

const WHOLE = { min: 1, max: 10 ** 15 - 1 }
/** Without a terminal, progress is a line after so many runs. */
const PROGRESS_RUNS = 50
const SKIPS_MAX = 20_000

/** A run has no hot spot, so inlining costs V8 more time than it saves. */
const NODE_OPTIONS = ['--no-turbo-inlining', '--min-semi-space-size=32']

const command: Command = {
  name: 'search',
  call: 'npm run search --',
  summary: 'Draw deployments, settings, calls, networks and events, run them in virtual time, and check the laws.',
  positionals: [],
  options: {
    seed: { value: 'N', help: 'seed of the first run; each further one adds 1. Random by default' },
    runs: { value: 'N', help: 'number of runs, 1 by default' },
    workers: { value: 'N', help: 'number of processes; one for each core by default' },
    style: { value: 'NAME', help: `one of ${STYLES.join(', ')}; by default the seed chooses` },
    'short-grace': { help: 'skip the seeds of runs with the default grace period of tombstones' },
    with: { value: 'KINDS', help: 'skip the seeds of runs that lack one of these kinds of the table, as in cut+lww' },
    shrink: { value: 'SECONDS', help: `time for shrinking each finding, ${SHRINK_MS / 1_000} by default` },
    branches: { help: 'list the branches of src/core that concern stored data, and that no run has taken' },
    plan: { value: 'JSON', help: 'run this plan, as a finding has printed it' },
  },
  notes:
    'The command exits with 1 if a law is broken. A single run prints its timeline, and several print which kinds met.',
  examples: ['npm run search -- --seed 1 --runs 1000', 'npm run search -- --seed 42 --style program --shrink 0'],
  run: (input, output) => inFolder((folder) => search(input, output, folder)),
}

function parsePlan(text: string): Plan {
  try {
    const plan = JSON.parse(text) as Plan | null
    if (plan !== null && isAmong(STYLES, plan.style)) return plan
  } catch (error) {
    throw usage(command, `--plan is not JSON: ${(error as Error).message}`)
  }
  throw usage(command, '--plan has no style: copy it from the last line of a finding')
}

function* plansOf(
  input: Input,
  { seed: first, runs }: { readonly seed: number; readonly runs: number },
): Generator<Plan> {
  const [style, needsShortGrace] = [input.text('style'), input.flag('short-grace')]
  if (style !== undefined && !isAmong(STYLES, style))
    throw usage(command, `--style is ${style}: use ${STYLES.join(', ')}`)
  const wanted = input.text('with')?.split('+') ?? []
  const unknown = wanted.find((kind) => !KINDS.includes(kind))
  if (unknown !== undefined) throw usage(command, `--with names ${unknown}: use ${KINDS.join('; ')}`)
  for (let [seed, last, left] = [first, first, runs]; left > 0; seed++) {
    if (seed - last > SKIPS_MAX) throw usage(command, `none of ${SKIPS_MAX} seeds draws such a run: ask for less`)
    const plan = drawPlan(seed, style as Style | undefined)
    if (needsShortGrace && (plan.style === 'program' ? plan : plan.setting).hasShortGrace !== true) continue
    const kinds = new Set(plan.style === 'overlapping' ? plan.steps.flatMap((step) => kindsOf(step, plan)) : [])
    if (!wanted.every((kind) => kinds.has(kind))) continue
    last = seed
    left--
    yield plan
  }
}

/** Workers run one bundle, so a long search is not disturbed by edits of the sources. */
async function poolIn(folder: string, size: number): Promise<Pool> {
  const near = (name: string): string => fileURLToPath(new URL(name, import.meta.url))
  const outfile = path.join(folder, 'worker.js')
  symlinkSync(near('../../node_modules'), path.join(folder, 'node_modules'), 'junction')
  writeFileSync(path.join(folder, 'package.json'), '{ "type": "module" }')
  await build({
    entryPoints: [near('worker.ts')],
    absWorkingDir: near('../..'),
    outfile,
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    target: 'node26',
  })
  return {
    module: 'worker',
    beside: pathToFileURL(outfile).href,
    name: 'worker',
    size,
    nodeOptions: NODE_OPTIONS,
  }
}

type Counts = Record<string, number>

function count(counts: Counts, names: readonly string[] = []): void {
  for (const name of new Set(names)) counts[name] = (counts[name] ?? 0) + 1
}

const row = (runs: number | undefined, text: string): string => `${String(runs ?? 0).padStart(6)}  ${text}`

/** A worker that dies, as by an unhandled rejection, is a finding of its plan. */
function deathOf({ seed, style }: Plan, { message }: Error): Verdict {
  const story = `alive/worker: ${message}\nnpm run search -- --seed ${seed} --style ${style}`
  return { findings: [{ kind: 'alive/worker', what: message }], timeline: [], story }
}

async function search(input: Input, output: Output, folder: string): Promise<void> {
  const text = input.text('plan')
  if (text !== undefined) input.rejectConflicts('plan', ['seed', 'runs', 'style', 'short-grace', 'with'])
  const given = text === undefined ? undefined : parsePlan(text)
  const seed = given?.seed ?? input.number('seed', WHOLE) ?? randomInt(1, 2 ** 31)
  const runs = input.number('runs', WHOLE) ?? 1
  const shrinkMs = 1_000 * (input.number('shrink', { min: 0, max: 86_400 }) ?? SHRINK_MS / 1_000)
  const pool = await poolIn(folder, Math.min(runs, input.number('workers', WHOLE) ?? availableParallelism()))
  const counted = { bundle: fileURLToPath(pool.beside), folder: path.join(folder, 'counts') }
  if (input.flag('branches')) process.env['NODE_V8_COVERAGE'] = counted.folder
  const [styles, kinds, exceptions, pairs, reached]: [Counts, Counts, Counts, Counts, Counts] = [{}, {}, {}, {}, {}]
  const findings: { readonly seed: number; readonly story: string }[] = []
  const startedAtMs = performance.now()
  let [ended, writes, served, calls, excused] = [0, 0, 0, 0, 0]
  await runInPool(given === undefined ? plansOf(input, { seed, runs }) : [given], pool, async (plan, worker) => {
    const verdict = (await worker
      .ask({ plan, shrinkMs } satisfies Question)
      .catch((error: Error) => deathOf(plan, error))) as Verdict
    const { story, timeline } = verdict
    count(styles, [plan.style])
    count(
      kinds,
      verdict.findings.map(({ kind }) => kind),
    )
    count(exceptions, verdict.exceptions)
    count(pairs, verdict.pairs)
    count(reached, verdict.reached)
    writes += verdict.writes ?? 0
    served += verdict.served ?? 0
    calls += verdict.calls ?? 0
    excused += verdict.excused ?? 0
    if (story !== undefined) findings.push({ seed: plan.seed, story })
    if (!output.json && (story !== undefined || runs === 1))
      output.print(undefined, `seed ${plan.seed}: ${story ?? timeline.join('\n')}\n`)
    const progress = `${++ended} of ${runs} runs, ${findings.length} with findings`
    output.progress(progress)
    if (!process.stderr.isTTY && ended % PROGRESS_RUNS === 0) console.error(progress)
  })
  const seconds = Math.round((performance.now() - startedAtMs) / 1_000)
  const excepted = Object.entries(EXCEPTIONS).filter(([name]) => name in exceptions)
  const branches = input.flag('branches') ? branchesOf(counted) : undefined
  const lines = [
    ...(runs > 1 && writes > 0 ? [tableOf(pairs), ''] : []),
    ...(branches === undefined ? [] : linesOf(branches)),
    ...Object.entries(styles).map(([style, all]) => row(all, `runs of the style ${style}`)),
    ...(writes > 0
      ? [
          row(writes, 'acknowledged writes in the overlapping runs'),
          row(served, 'calls that had to succeed or to fail'),
          row(excused, `of ${calls} calls were excused by an exception: ${((100 * excused) / calls).toFixed(2)} %`),
        ]
      : []),
    ...Object.entries(reached).map(([what, all]) => row(all, `runs ${what}`)),
    ...excepted.map(([name, why]) => row(exceptions[name], `runs with the exception "${name}": ${why}`)),
    ...Object.entries(kinds).map(([kind, all]) => row(all, `runs break ${kind}`)),
    `${ended} runs from seed ${seed} in ${seconds} s: ${findings.length} with findings`,
  ]
  output.print(
    {
      seed,
      runs: ended,
      seconds,
      styles,
      writes,
      served,
      calls,
      excused,
      kinds,
      exceptions,
      reached,
      findings,
      pairs,
      branches,
    },
    lines.join('\n'),
  )
  if (findings.length > 0) process.exitCode = 1
}

await runScript(command)
