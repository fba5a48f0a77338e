/**
 * `npm run sim`: `quorate sim` from the sources, with two more profiles that are not in the package. `library` runs the model of
 * the public API, and `platform` deploys fleets (test/platform).
 */
import { randomInt } from 'node:crypto'
import { availableParallelism } from 'node:os'
import type { Command, Input } from '../../src/cli/terminal/command.ts'
import type { Output } from '../../src/cli/terminal/output.ts'
import { runInPool } from '../../src/tools/processes/pool.ts'
import { runScript } from '../script.ts'
import { programOf } from './draw.ts'
import type { Question } from './sim-process.ts'

const WHOLE = { min: 1, max: 10 ** 15 - 1 }
const SHORT_GRACE = {
  'short-grace': { help: 'skip the seeds of programs with the default grace period of tombstones' },
}

const library: Command = {
  name: 'sim',
  call: 'npm run sim -- --profile library',
  summary: 'Draw programs over the public API, run them on real nodes in virtual time, and check what they return.',
  positionals: [],
  options: {
    profile: { value: 'NAME', help: 'library; npm run sim -- --help describes the others' },
    seed: { value: 'N', help: 'seed of the first program; each further one adds 1. Random by default' },
    runs: { value: 'N', help: 'number of programs, 1 by default' },
    workers: { value: 'N', help: 'number of processes; one for each core by default' },
    whole: { help: 'print programs that break a rule as they were drawn, without shrinking them' },
  },
  notes: 'The command exits with 1 if a program breaks a rule of the manual, and prints it shrunk.',
  examples: ['npm run sim -- --profile library --runs 200'],
  run: search,
}

const platform: Command = {
  ...library,
  call: 'npm run sim -- --profile platform',
  summary: 'Draw platforms that deploy, scale and break a fleet in virtual time, and check its laws.',
  options: {
    ...library.options,
    profile: { value: 'NAME', help: 'platform; npm run sim -- --help describes the others' },
  },
  notes: 'The command exits with 1 if a law is broken, and prints the shrunk run as a timeline of pods.',
  examples: ['npm run sim -- --profile platform --runs 100'],
}

async function search(input: Input, output: Output): Promise<void> {
  const profile = input.text('profile')
  const what = profile === 'platform' ? 'platforms' : 'programs'
  const first = input.number('seed', WHOLE) ?? randomInt(1, 2 ** 31)
  const runs = input.number('runs', WHOLE) ?? 1
  const size = Math.min(runs, input.number('workers', WHOLE) ?? availableParallelism())
  const pool = {
    module: 'sim-process',
    beside: new URL(`../${profile}/sim.ts`, import.meta.url).href,
    name: 'worker',
    size,
  }
  const findings: { readonly seed: number; readonly found: string }[] = []
  const startedAtMs = performance.now()
  const needsShortGrace = profile === 'library' && input.flag('short-grace')
  const isWanted = (seed: number): boolean => !needsShortGrace || programOf(seed).hasShortGrace
  let ended = 0
  await runInPool(seedsFrom(first, runs, isWanted), pool, async (seed, worker) => {
    const question: Question = { seed, shrinks: !input.flag('whole') }
    // A worker that dies, as by an unhandled rejection, is a finding of its seed.
    const found = (await worker.ask(question).catch((error: Error) => error.message)) as string | undefined
    if (found !== undefined) findings.push({ seed, found })
    if (found !== undefined && !output.json) output.print(undefined, `seed ${seed}: ${found}`)
    output.progress(`${++ended} of ${runs} ${what}, ${findings.length} with findings`)
  })
  const seconds = Math.round((performance.now() - startedAtMs) / 1_000)
  const summary = `${ended} ${what} from seed ${first} in ${seconds} s: ${findings.length} with findings`
  output.print({ profile, seed: first, runs: ended, seconds, findings }, summary)
  if (findings.length > 0) process.exitCode = 1
}

function* seedsFrom(first: number, runs: number, isWanted: (seed: number) => boolean): Generator<number> {
  for (let [seed, left] = [first, runs]; left > 0; seed++) {
    if (!isWanted(seed)) continue
    left--
    yield seed
  }
}

if (/ --profile[ =]library( |$)/.test(process.argv.join(' ')))
  await runScript({ ...library, options: { ...library.options, ...SHORT_GRACE } })
else if (/ --profile[ =]platform( |$)/.test(process.argv.join(' '))) await runScript(platform)
else {
  if (process.argv[2] !== 'sim') process.argv.splice(2, 0, 'sim')
  await import('../../src/cli/main.ts')
}
