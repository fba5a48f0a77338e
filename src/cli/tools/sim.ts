/** `quorate sim`: runs the core in the simulator with many seeds, and checks every run against the guarantees. */
import { randomInt } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { runInPool } from '../../tools/processes/pool.ts'
import type { Breakage } from '../../tools/sim/index.ts'
import type { Command, Input } from '../terminal/command.ts'
import { EXIT_FAILED, Failed } from '../terminal/failure.ts'
import { isInClone } from '../terminal/invocation.ts'
import type { Output } from '../terminal/output.ts'
import type { Batch } from './sim-process.ts'
import type { CheckedRun, Profile, Verdict } from './sim-run.ts'
import { SimTally, type SimSummary } from './sim-tally.ts'

const SEED_MAX = Number.MAX_SAFE_INTEGER - 10_000_000
const RUNS_MAX = 10_000_000
const WORKERS_MAX = 256
/** Fewer runs finish before a second process has started. */
const RUNS_FOR_WORKERS = 50
/** Seeds that a worker takes at once: about half a second of work. */
const BATCH = 10
/** In MiB. Most runs then end before the garbage collector copies their cluster. */
const YOUNG_MEMORY = '--max-semi-space-size=64'

export const simCommand: Command = {
  name: 'sim',
  summary: 'Simulate clusters with faults, and check their histories.',
  positionals: [],
  options: {
    profile: {
      value: 'NAME',
      help:
        'workload: ap, the default; sloppy, with fallback replicas; cp, registers; led, registers with a leader; ' +
        'leader, elections and locks; datatypes, counters and sets; watch, with watchers of all keys; ' +
        'members, replicas that are replaced, added and removed; drops, keyspaces that are dropped and created again',
    },
    seed: { value: 'N', help: 'seed of the first run; each further run adds 1. Random by default' },
    runs: { value: 'N', help: 'number of runs, 1 by default' },
    workers: { value: 'N', help: 'number of processes; one for each core by default, if there are 50 runs or more' },
    history: {
      value: 'FILE',
      help: 'write a history to this file: of the first run with a violation, else of the first run',
    },
    break: { value: 'NAME', help: 'add a deliberate fault to the core, to test the checkers' },
  },
  notes: `The seed determines a run: the same seed gives the same trace hash. The command exits with 1 if a run violates a
guarantee, and prints how to replay it. A history has one line of JSON for each event, for other checkers.`,
  examples: [
    'quorate sim --runs 5000',
    'quorate sim --seed 42 --history run.jsonl',
    'quorate sim --runs 20 --break no-repair',
  ],
  run: sim,
}

interface SimPlan {
  readonly first: number
  readonly runs: number
  readonly workers: number
  readonly profile: Profile
  readonly breakage: Breakage | undefined
  readonly historyFile: string | undefined
}

async function sim(input: Input, output: Output): Promise<void> {
  const plan = await planOf(input)
  writeHistory(plan, '')
  const tally = new SimTally()
  const startedAtMs = performance.now()
  if (plan.runs > 1) announce(plan, output)
  const onVerdict = (verdict: Verdict): boolean => {
    tally.add(verdict)
    printVerdict(verdict, plan, output)
    const perSecond = rate(tally.runs, performance.now() - startedAtMs)
    output.progress(`${tally.runs} of ${plan.runs} runs, ${perSecond} a second, ${tally.violations} with violations`)
    return !tally.enough
  }
  if (plan.workers > 1) await runInWorkers(plan, onVerdict)
  else await runHere(plan, output, onVerdict)
  const ms = performance.now() - startedAtMs
  const summary = tally.summary()
  if (plan.historyFile !== undefined) {
    const { historyText } = await import('./sim-run.ts')
    const { profile, breakage } = plan
    writeHistory(plan, historyText({ seed: summary.failures[0]?.seed ?? plan.first, profile, breakage }))
  }
  printSummary({ plan, summary, ms }, output)
}

async function planOf(input: Input): Promise<SimPlan> {
  // Imported lazily, so that other commands do not load the simulator.
  const { BREAKAGES } = await import('../../tools/sim/index.ts')
  const { PROFILES } = await import('./sim-run.ts')
  const profile = input.choice('profile', PROFILES) ?? 'ap'
  const breakage = input.choice('break', BREAKAGES)
  const runs = input.number('runs', { min: 1, max: RUNS_MAX }) ?? 1
  const usual = runs < RUNS_FOR_WORKERS ? 1 : availableParallelism()
  return {
    first: input.number('seed', { min: 0, max: SEED_MAX }) ?? randomInt(2 ** 32),
    runs,
    workers: Math.min(runs, input.number('workers', { min: 1, max: WORKERS_MAX }) ?? usual),
    profile,
    breakage,
    historyFile: input.text('history'),
  }
}

/** Runs the seeds in this process, and yields between them for signals and the terminal. */
async function runHere(plan: SimPlan, output: Output, onVerdict: (verdict: Verdict) => boolean): Promise<void> {
  const { checkedRun } = await import('./sim-run.ts')
  const { first, runs, profile, breakage } = plan
  for (let index = 0; index < runs; index++) {
    const result = checkedRun({ seed: first + index, profile, breakage })
    if (runs === 1) printDrawn(result, output)
    if (!onVerdict(result.verdict)) return
    await new Promise((resolve) => setImmediate(resolve))
  }
}

/** Verdicts come in any order. Once `onVerdict` returns false, no more batches start. */
async function runInWorkers(plan: SimPlan, onVerdict: (verdict: Verdict) => boolean): Promise<void> {
  const { first, runs, profile, breakage, workers: size } = plan
  let end = first + runs
  function* batches(): Generator<Batch> {
    for (let seed = first; seed < end; seed += BATCH) {
      yield Array.from({ length: Math.min(BATCH, end - seed) }, (_, at) => ({ seed: seed + at, profile, breakage }))
    }
  }
  const nodeOptions = [YOUNG_MEMORY, ...process.execArgv.filter((option) => !option.startsWith('--inspect'))]
  const pool = { module: 'sim-process', beside: import.meta.url, name: 'worker', size, nodeOptions }
  await runInPool(batches(), pool, async (batch, worker) => {
    const verdicts = await worker.ask(batch).catch((error: Error) => {
      throw new Error(`${error.message}; try --workers 1`)
    })
    for (const verdict of verdicts as readonly Verdict[]) if (!onVerdict(verdict)) end = first
  })
}

function announce({ first, runs, workers, breakage }: SimPlan, output: Output): void {
  if (output.json) return
  const broken = breakage === undefined ? '' : `, with a deliberate fault: ${breakage}`
  output.print(
    undefined,
    `seeds ${first} to ${first + runs - 1}, ${workers} ${workers === 1 ? 'process' : 'processes'}${broken}`,
  )
}

/** Prints the seed, and everything that was drawn from it. */
function printDrawn({ verdict, run }: CheckedRun, output: Output): void {
  if (output.json) return
  output.print(undefined, `seed ${verdict.seed}: ${JSON.stringify(run?.drawn ?? 'nothing was drawn')}`)
}

function printVerdict({ seed, violations }: Verdict, { runs }: SimPlan, output: Output): void {
  if (violations.length === 0 || output.json) return
  const shown = runs === 1 ? violations : violations.slice(0, 1)
  for (const violation of shown) output.print(undefined, `${output.style('red', `seed ${seed}`)} ${violation}`)
}

/** Also called with an empty text before the first run, so that an unwritable file does not show only after an hour. */
function writeHistory({ historyFile }: SimPlan, text: string): void {
  if (historyFile === undefined) return
  try {
    writeFileSync(historyFile, text)
  } catch (error) {
    const message = `the history cannot be written: ${(error as Error).message}. Name another file with --history.`
    throw new Failed(message, { error: { code: 'QUORATE_STORAGE', message } })
  }
}

function printSummary(
  { plan, summary, ms }: { readonly plan: SimPlan; readonly summary: SimSummary; readonly ms: number },
  output: Output,
): void {
  const { first, workers, profile } = plan
  const { runs, operations, faults, virtualSeconds, violations, traceHash, failures } = summary
  const [failure] = failures
  const replay = failure === undefined ? undefined : replayOf(failure.seed, plan)
  const perSecond = rate(runs, ms)
  const perCore = rate(runs / workers, ms)
  const checked = Object.values(summary.checked).reduce((sum, count) => sum + count, 0)
  const data = {
    profile,
    seed: first,
    workers,
    seconds: Number((ms / 1000).toFixed(3)),
    historiesPerSecond: perSecond,
    historiesPerSecondPerCore: perCore,
    ...summary,
    replay,
  }
  const what = `${runs} ${runs === 1 ? 'run' : 'runs'} in ${(ms / 1000).toFixed(1)} s`
  const speed = runs === 1 ? '' : `, ${perSecond} histories a second (${perCore} a core)`
  const work = `${operations} operations and ${faults} faults in ${virtualSeconds} s of virtual time, ${checked} observations checked`
  const end =
    violations === 0 ? output.style('green', 'no violations') : output.style('red', `${violations} with violations`)
  output.print(data, `${what}${speed}: ${work}\ntrace ${traceHash}: ${end}`)
  if (failure === undefined) return
  const [rule = ''] = (failure.violations[0] ?? '').split(':')
  output.fail(
    `${violations} of ${runs} runs violated a guarantee, the first with seed ${failure.seed} (${rule}). Replay: ${replay}`,
  )
  process.exitCode = EXIT_FAILED
}

function replayOf(seed: number, { profile, breakage }: SimPlan): string {
  const quorate = isInClone() ? 'npm run sim --' : 'npx quorate sim'
  const profiled = profile === 'ap' ? '' : ` --profile ${profile}`
  return `${quorate} --seed ${seed}${profiled}${breakage === undefined ? '' : ` --break ${breakage}`}`
}

function rate(count: number, ms: number): number {
  return Number(((count * 1000) / Math.max(ms, 1)).toFixed(1))
}
