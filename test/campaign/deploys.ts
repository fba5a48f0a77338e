/**
 * `npm run campaign -- deploys`: deploys of three processes without names and without disks, in turn by surge, one by one and all
 * at once. Every process is new, and has to find its place.
 *
 * Meanwhile a client counts in registers, writes values that it never touches again, and a job is due every few seconds.
 */
import { fork, type ChildProcess } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { fileURLToPath } from 'node:url'
import { buildSync } from 'esbuild'
import { connect, type Client } from '../../src/index.ts'
import type { Output } from '../../src/cli/terminal/output.ts'
import { freePorts } from '../support/ports.ts'
import { inParts } from './addition.ts'
import type { DeployedOptions, ReadRegisterOk } from './deployed.ts'
import { within } from './time.ts'

interface DeploysSetting {
  /** The program of the processes, compiled. */
  readonly program: string
  readonly deploys: number
  readonly progress: (done: number) => void
}

interface DeploysResult {
  readonly deploys: number
  /** How many processes there were in all. */
  readonly processes: number
  /** Increments that were acknowledged. */
  readonly counted: number
  /** Due times at which the job ran. */
  readonly runs: number
  /** Due times without a run during which the counter had to wait as well, for as long as a call of the processes can take, or nobody had the job. */
  readonly skipped: number
  /** Values that were written once, and read in the end. */
  readonly values: number
  /** By way: how long its slowest deploy took. */
  readonly slowestMs: Readonly<Record<string, number>>
  readonly violations: readonly string[]
}

const PROGRAM = fileURLToPath(new URL('deployed.ts', import.meta.url))
const SIZE = 3
const EVERY_MS = 5_000
const KEYS = 8
/** Written before each deploy. */
const VALUES = 20
const DEPLOY_MS_MAX = 300_000
const TIMES = { heartbeatMs: 200, timeoutMs: 500, leaseMsMax: 1_000 } as const

/** One process, from its start to its end. */
class Deployed {
  readonly joined: Promise<{ readonly id: string; readonly url: string }>
  readonly ready: Promise<unknown>
  readonly #child: ChildProcess
  readonly #ended: Promise<number | null>

  constructor(program: string, options: DeployedOptions, ran: (due: number) => void) {
    const child = fork(program, [JSON.stringify(options)], { execArgv: [] })
    this.#child = child
    this.#ended = new Promise((resolve) => child.once('exit', resolve))
    const gone = this.#ended.then((code) =>
      Promise.reject(new Error(`a process ended with ${code} before it was told to`)),
    )
    const told = <Kind extends ReadRegisterOk['kind']>(
      kind: Kind,
    ): Promise<Extract<ReadRegisterOk, { kind: Kind }>> => {
      const heard = new Promise<Extract<ReadRegisterOk, { kind: Kind }>>((resolve) => {
        child.on('message', (message: ReadRegisterOk) => message.kind === kind && resolve(message as never))
      })
      return Promise.race([heard, gone])
    }
    this.joined = told('joined')
    this.ready = told('ready')
    for (const promise of [this.joined, this.ready, gone]) promise.catch(() => {})
    child.on('message', (message: ReadRegisterOk) => message.kind === 'ran' && ran(message.due))
  }

  stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<number | null> {
    this.#child.kill(signal)
    return this.#ended
  }
}

/** Counts in registers until it is told to stop. */
class Counter {
  readonly #counts: { acknowledged: number; unknown: number }[] = Array.from({ length: KEYS }, () => {
    return { acknowledged: 0, unknown: 0 }
  })
  readonly #client: Client
  readonly #done: Promise<void>
  /** When nothing was acknowledged for as long as a call of the processes can take. */
  readonly pauses: { readonly fromMs: number; readonly toMs: number }[] = []
  #isOver = false

  constructor(client: Client) {
    this.#client = client
    this.#done = this.#count()
  }

  get acknowledged(): number {
    return this.#counts.reduce((sum, { acknowledged }) => sum + acknowledged, 0)
  }

  async #count(): Promise<void> {
    const registers = this.#client.keyspace<number>('counts', { mode: 'cp' })
    let fromMs = Date.now()
    for (let turn = 0; !this.#isOver; turn++) {
      const count = this.#counts[turn % KEYS] as { acknowledged: number; unknown: number }
      try {
        await registers.update(`k${turn % KEYS}`, (value = 0) => value + 1)
        count.acknowledged++
        const toMs = Date.now()
        if (toMs - fromMs >= TIMES.timeoutMs) this.pauses.push({ fromMs, toMs })
        fromMs = toMs
      } catch (error) {
        if ((error as { readonly outcome?: string }).outcome !== 'none') count.unknown++
      }
      await new Promise((resolve) => setTimeout(resolve, 20))
    }
  }

  abandon(): void {
    this.#isOver = true
  }

  /** What the registers lack, or have too much. */
  async stop(): Promise<readonly string[]> {
    this.#isOver = true
    await this.#done
    const registers = this.#client.keyspace<number>('counts', { mode: 'cp' })
    const violations: string[] = []
    for (const [at, { acknowledged, unknown }] of this.#counts.entries()) {
      const { value = 0 } = await registers.get(`k${at}`, { timeoutMs: 60_000 })
      if (value >= acknowledged && value <= acknowledged + unknown) continue
      violations.push(`register k${at} is ${value} after ${acknowledged} increments, and ${unknown} in doubt`)
    }
    return violations
  }
}

/** Replaces these processes by new ones, and gives those once they are ready. */
type Way = (
  before: readonly Deployed[],
  start: () => Deployed,
  pauses: Counter['pauses'],
) => Promise<readonly Deployed[]>

async function end(old: Deployed): Promise<void> {
  const code = await old.stop()
  if (code !== 0) throw new Error(`a process that was told to stop ended with ${code}`)
}

function inTurn(replace: (old: Deployed, next: Deployed) => Promise<unknown>): Way {
  return async (before, start) => {
    const after: Deployed[] = []
    for (const old of before) {
      const next = start()
      after.push(next)
      await replace(old, next)
    }
    return after
  }
}

const WAYS: readonly (readonly [name: string, Way])[] = [
  ['by surge', inTurn((old, next) => next.ready.then(() => end(old)))],
  ['one by one', inTurn((old, next) => end(old).then(() => next.ready))],
  [
    'all at once',
    async (before, start, pauses) => {
      const [fromMs, after] = [Date.now(), before.map(() => start())]
      const ready = after.map((next) => next.ready)
      // The old ones close their job first, so nobody has it until a new one is there.
      const paused = Promise.race(ready).then(() => pauses.push({ fromMs, toMs: Date.now() }))
      await Promise.all([...before.map(end), ...ready, paused])
      return after
    },
  ],
]

async function runDeploys({ program, deploys, progress }: DeploysSetting): Promise<DeploysResult> {
  const discover = (await freePorts(2 * SIZE)).map((port) => `ws://127.0.0.1:${port}`)
  const runs = new Map<number, number>()
  const all = new Set<Deployed>()
  const start = (): Deployed => {
    const options = { everyMs: EVERY_MS, cluster: 'shop', discover, size: SIZE, ...TIMES }
    const one = new Deployed(program, options, (due) => runs.set(due, (runs.get(due) ?? 0) + 1))
    all.add(one)
    return one
  }
  let client: Client | undefined
  let counter: Counter | undefined
  try {
    let running: readonly Deployed[] = Array.from({ length: SIZE }, start)
    const places = await Promise.all(running.map(({ joined }) => joined))
    const replicas = Object.fromEntries(places.map(({ id, url }) => [id, url]))
    client = await connect({ replicas, clusterId: 'shop', heartbeatMs: TIMES.heartbeatMs, timeoutMs: 20_000 })
    counter = new Counter(client)
    const notes = client.map<number>('notes')
    const slowestMs: Record<string, number> = {}
    for (let deploy = 0; deploy < deploys; deploy++) {
      const [name, way] = WAYS[deploy % WAYS.length] as (typeof WAYS)[number]
      await inParts(VALUES, (at) => notes.set(`k${deploy * VALUES + at}`, deploy * VALUES + at))
      const startedAtMs = performance.now()
      running = await within(DEPLOY_MS_MAX, `deploy ${deploy + 1}, ${name}`, way(running, start, counter.pauses))
      slowestMs[name] = Math.max(slowestMs[name] ?? 0, Math.round(performance.now() - startedAtMs))
      progress(deploy + 1)
    }
    const lost = [...(await counter.stop())]
    const values = deploys * VALUES
    await inParts(values, async (at) => (await notes.get(`k${at}`)) === at || lost.push(`value k${at} is lost`))
    const { broken, skipped } = judge(runs, counter.pauses)
    const counts = { processes: all.size, counted: counter.acknowledged, values, runs: runs.size, skipped }
    return { deploys, ...counts, slowestMs, violations: [...lost, ...broken] }
  } finally {
    counter?.abandon()
    await client?.close()
    await Promise.all([...all].map((one) => one.stop('SIGKILL')))
  }
}

/** A due time has one run, and none only if it passed while nothing could run. */
function judge(
  runs: ReadonlyMap<number, number>,
  pauses: Counter['pauses'],
): { readonly broken: readonly string[]; readonly skipped: number } {
  const broken = [...runs]
    .filter(([, count]) => count > 1)
    .map(([due, count]) => `the job of ${due} ran ${count} times`)
  let skipped = 0
  for (let due = Math.min(...runs.keys()); due < Math.max(...runs.keys()); due += EVERY_MS) {
    if (runs.has(due)) continue
    if (pauses.some(({ fromMs, toMs }) => fromMs < due + EVERY_MS && toMs > due)) skipped++
    else broken.push(`the job of ${due} did not run`)
  }
  return { broken, skipped }
}

export async function deployAll(deploys: number, output: Output): Promise<void> {
  output.remark(`${deploys} deploys of ${SIZE} processes`)
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-deploys-'))
  try {
    const program = path.join(folder, 'deployed.mjs')
    const target = { platform: 'node' as const, format: 'esm' as const, external: ['classic-level'] }
    buildSync({ entryPoints: [PROGRAM], outfile: program, bundle: true, ...target })
    const startedAtMs = performance.now()
    const seconds = (): number => Math.round((performance.now() - startedAtMs) / 1_000)
    const progress = (done: number): void => output.progress(`${done} of ${deploys} deploys in ${seconds()} s`)
    const result = await runDeploys({ program, deploys, progress })
    const { processes, counted, values, runs, skipped, slowestMs, violations } = result
    const verdict = violations.length === 0 ? output.style('green', 'nothing was lost') : output.style('red', 'broken')
    const slowest = Object.entries(slowestMs).map(([way, ms]) => `${way} ${ms} ms`)
    const text =
      `${deploys} deploys, ${processes} processes, in ${seconds()} s; the slowest: ${slowest.join(', ')}\n` +
      `${counted} increments and ${values} values acknowledged, ${runs} jobs run, ${skipped} skipped while calls had to wait or no process had the job: ${verdict}`
    output.print({ target: 'deploys', seconds: seconds(), ...result }, text)
    for (const violation of violations) output.fail(violation)
    if (violations.length > 0) process.exitCode = 1
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}
