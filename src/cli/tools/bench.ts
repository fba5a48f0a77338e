/**
 * `quorate bench`: what each setting costs and what it gives, in virtual time, on processes that it starts, or on a running cluster.
 */
import type { Client } from '../../api/node/client.ts'
import type { Part } from '../../tools/bench/report/section.ts'
import { CLIENT_OPTIONS, withClient } from '../connection/cluster-client.ts'
import { BENCH_OPTIONS, CLUSTER_PART, planOf, type BenchPlan } from '../../tools/bench/report/options.ts'
import { usage, type Command, type Input } from '../terminal/command.ts'
import { UsageError, Failed } from '../terminal/failure.ts'
import type { Output } from '../terminal/output.ts'

/** Only these flags lead to a running cluster. Variables alone never do. */
const CLUSTER_FLAGS = ['discover', 'replica', 'port']
const CLIENTS = 3
const SIGNALS = { SIGINT: 130, SIGTERM: 143, SIGHUP: 129 } as const

export const benchCommand: Command = {
  name: 'bench',
  summary: 'Compare settings by their latency, stale reads and lost writes.',
  positionals: [],
  options: {
    ...BENCH_OPTIONS,
    ...CLIENT_OPTIONS,
    port: { value: 'N', help: 'port of a quorate start on this machine' },
  },
  notes: `Parts: answer (R against W in virtual time), matrix (presets, networks, faults and workloads in virtual time) and real
(replica processes on this machine) run by default. headline prints README's two tables within seconds, also for your own
--round-trips and --read-percent, and prediction compares predicted freshness with measured freshness.
If you give any of the flags from --n to --duration above, only the part answer runs, with every combination of the values.
It compares settings over the three regions of the headline, unless --round-trips, --profiles or --profile-file
name another network. Add --only real to run those combinations on real processes.
--discover, --replica or --port measure a running cluster instead, from clients, in keyspaces that the command creates and drops.
Environment variables alone never select a running cluster. If the cluster has a secret, set QUORATE_SECRET.
A combination that cannot run is left out with a note. Ctrl-C prints what has been measured.
Lists are separated by commas, and the word all selects all NAMES. The command exits with 1 if the store broke a guarantee,
or if a run could not be completed. To compare levels for the calls that your own program makes, use quorate advise.`,
  examples: [
    'quorate bench --only headline',
    'quorate bench --only headline --round-trips 12,70,75 --read-percent 90',
    'quorate bench --n 3 --r 1,2,3 --w 1,2,3',
    'quorate bench --r 1,2 --w 1,2 --round-trips 20,81,89',
    'quorate bench --r 1,2 --w 1,2 --caller node,client',
    "quorate bench --write '2 of (a, b, c) or 1 of (d, e)'",
    'quorate bench --discover shop:7101 --r 1,2 --w 2 --rate 500',
    'quorate bench --quick --html report.html',
    'quorate bench --only answer --profile-file latencies.json',
    'quorate bench --only matrix --settings map-r2-w2,n3-r1-w1,cp --situations all',
  ],
  run: async (input, output) => {
    try {
      await bench(input, output)
    } catch (error) {
      throw error instanceof UsageError && !error.message.endsWith('--help.')
        ? usage(benchCommand, error.message)
        : error
    }
  },
}

async function bench(input: Input, output: Output): Promise<void> {
  // Loaded here, so that the other commands do without the simulator.
  const { PARTS, checkWritable } = await import('../../tools/bench/suite.ts')
  const named = CLUSTER_FLAGS.find((flag) => input.has(flag))
  const idle = Object.keys(CLIENT_OPTIONS).find((flag) => input.has(flag))
  if (named !== undefined) input.rejectConflicts(named, ['only', 'replay'])
  else if (idle !== undefined)
    throw new UsageError(`--${idle} needs a running cluster: name it with --discover, --replica or --port`)
  const plan = named === undefined ? planOf(input, PARTS) : planOf(input, [{ name: CLUSTER_PART }], [CLUSTER_PART])
  const html = input.text('html')
  if (html !== undefined) await checkWritable(html)
  if (plan.replay !== undefined) return printReplay(plan.replay, { plan, output })
  const job = { plan, html, output }
  return named === undefined
    ? untilSignal((signal) => report(PARTS, job, signal))
    : withClients(input, (clients) => visit(clients, job))
}

interface Job {
  readonly plan: BenchPlan
  readonly html: string | undefined
  readonly output: Output
}

function withClients(
  input: Input,
  run: (clients: readonly Client[]) => Promise<void>,
  clients: readonly Client[] = [],
): Promise<void> {
  return clients.length === CLIENTS
    ? run(clients)
    : withClient(input, (client) => withClients(input, run, [...clients, client]))
}

async function visit(clients: readonly Client[], job: Job): Promise<void> {
  const { guestPart } = await import('../../tools/bench/suite.ts')
  await untilSignal((signal) => report([guestPart({ clients, signal })], job, signal))
}

/**
 * A signal ends the run, which still reports its figures and drops its keyspace. So does a second one, since npx passes on what the
 * terminal has sent too.
 */
async function untilSignal(run: (signal: AbortSignal) => Promise<void>): Promise<void> {
  const stop = new AbortController()
  const interrupt = (signal: keyof typeof SIGNALS): void => {
    stop.abort(new Error(`${signal} was received`))
    process.once('exit', () => (process.exitCode = SIGNALS[signal]))
  }
  for (const signal of Object.keys(SIGNALS)) process.on(signal, interrupt)
  try {
    await run(stop.signal)
  } finally {
    if (!stop.signal.aborted) for (const signal of Object.keys(SIGNALS)) process.off(signal, interrupt)
  }
}

async function report(parts: readonly Part[], { plan, html, output }: Job, signal: AbortSignal): Promise<void> {
  const { runSuite, documentOf, pageOf, writeResult, renderEnd, renderSections, BenchProgress } =
    await import('../../tools/bench/suite.ts')
  const startedAt = new Date()
  const colour = { colour: output.forPerson && !process.env['NO_COLOR'] }
  const print = (text: string): void => {
    if (!output.json && text !== '') output.print({}, text.trimEnd() + '\n')
  }
  const sections = await runSuite({
    parts,
    plan,
    signal,
    progress: new BenchProgress(process.stderr),
    onSections: (some) => print(renderSections(some, colour)),
  })
  print(renderEnd(sections, colour))
  const command = ['quorate', ...process.argv.slice(2)].join(' ')
  const results = { command, plan, startedAt, tookMs: Date.now() - startedAt.getTime(), sections }
  const unwritten = html === undefined ? undefined : await writeResult(html, pageOf(results))
  const failures = sections.flatMap((section) => section.failures ?? [])
  const problem = unwritten ?? failures[0]
  if (problem !== undefined) throw new Failed(problem, documentOf(results))
  if (output.json) output.print(documentOf(results), '')
}

/** With `--json`, the history of the run as lines that `quorate/check` reads. */
async function printReplay(
  cell: string,
  { plan, output }: { readonly plan: BenchPlan; readonly output: Output },
): Promise<void> {
  const { replay } = await import('../../tools/bench/matrix/replay.ts')
  const { text, history } = await replay(cell, plan)
  if (!output.json) return output.print({}, text)
  for (const line of history.trim().split('\n')) output.print(JSON.parse(line), '')
}
