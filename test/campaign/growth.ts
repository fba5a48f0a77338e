/**
 * `npm run campaign -- growth`: one replica becomes three, five, and three without the first, by the commands of an operator. All
 * have disks, clients read and write all the while, and a replica is killed in the middle of each change.
 *
 * In the end one more is killed, and a new client with one address has to find every write that was acknowledged.
 */
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { promisify } from 'node:util'
import { connect, type Client, type ReplicatedMap } from '../../src/index.ts'
import type { Output } from '../../src/cli/terminal/output.ts'
import type { Latencies } from '../../src/tools/bench/harness/latency-recorder.ts'
import { until } from '../support/patience.ts'
import { buildCli } from '../support/built-cli.ts'
import { freePorts } from '../support/ports.ts'
import { killAll, Replica } from '../real/process/replica.ts'
import { RisingLoad } from '../real/process/rising-load.ts'
import { inParts, timesText } from './addition.ts'
import { sleep } from './time.ts'

interface GrowthSetting {
  /** How many there are before. */
  readonly keys: number
  readonly kills: boolean
}

interface Change {
  readonly members: readonly string[]
  /** Whose address the commands are given. */
  readonly via: string
  /** Killed once keys move. It is started again if it is to stay. */
  readonly victim: string
}

interface Changed extends Change {
  readonly commands: readonly string[]
  /** From the first command until the last one has ended. */
  readonly seconds: number
  readonly calls: number
  readonly failed: number
  readonly times: Latencies
}

const IDS = ['a', 'b', 'c', 'd', 'e']
const CHANGES: readonly Change[] = [
  { members: ['a', 'b', 'c'], via: 'a', victim: 'c' },
  { members: IDS, via: 'c', victim: 'b' },
  { members: ['c', 'd', 'e'], via: 'e', victim: 'a' },
]
const VALUE = 'x'.repeat(100)
const PATIENT = { timeoutMs: 60_000 } as const
const CHANGE_MS_MAX = 600_000
const AWAY_MS = 1_000
const PAUSE_MS = 5
const SHOWN_MAX = 10

/** The processes, and the commands that were given. */
class Site {
  readonly #commands: string[] = []
  readonly #main: string
  readonly #folder = mkdtempSync(path.join(tmpdir(), 'quorate-growth-'))
  readonly #ports: readonly number[]
  readonly #replicas = new Map<string, { readonly replica: Replica; readonly options: readonly string[] }>()

  constructor(main: string, ports: readonly number[]) {
    this.#main = main
    this.#ports = ports
  }

  urlOf(id: string): string {
    return `ws://127.0.0.1:${this.#portOf(id)}`
  }

  #portOf(id: string): number {
    return this.#ports[IDS.indexOf(id)] as number
  }

  /** Starts one that has not been started yet. */
  async serve(id: string, ...options: readonly string[]): Promise<void> {
    if (this.#replicas.has(id)) return
    this.#commands.push(['quorate serve --id', id, '--listen', this.#portOf(id), '--data', id, ...options].join(' '))
    await this.#start(id, options)
  }

  async #start(id: string, options: readonly string[]): Promise<void> {
    const dataDir = path.join(this.#folder, id)
    const replica = new Replica({ main: this.#main, id, ports: { [id]: this.#portOf(id) }, dataDir, options })
    this.#replicas.set(id, { replica, options })
    await replica.ready
  }

  async kill(id: string, { returns }: { readonly returns: boolean }): Promise<void> {
    const { replica, options = [] } = this.#replicas.get(id) ?? {}
    await replica?.kill('SIGKILL')
    if (returns) await sleep(AWAY_MS).then(() => this.#start(id, options))
  }

  async quorate(...args: readonly string[]): Promise<void> {
    this.#commands.push(`quorate ${args.join(' ')}`)
    await promisify(execFile)(process.execPath, [this.#main, ...args], { timeout: CHANGE_MS_MAX })
  }

  /** Those since this was asked last. */
  takeCommands(): readonly string[] {
    return this.#commands.splice(0)
  }

  close(): void {
    killAll()
    rmSync(this.#folder, { recursive: true, force: true, maxRetries: 5, retryDelay: 200 })
  }
}

/** The keyspaces of every kind, with their default `n`. */
function mapsOf(client: Client): readonly ReplicatedMap<number>[] {
  return [
    client.map<number>('carts'),
    client.map<number>('accounts', { mode: 'cp' }),
    client.map<number>('ledger', { mode: 'cp', leader: true }),
  ]
}

/** Beside the rising numbers it writes each key once, so that no later write hides a loss. */
class Load {
  readonly rising: RisingLoad
  /** By keyspace. */
  readonly acknowledged: readonly number[][]
  readonly #failures: string[] = []
  readonly #writers: readonly Promise<void>[]
  #calls = 0
  #isOver = false

  constructor(maps: readonly ReplicatedMap<number>[]) {
    this.rising = new RisingLoad(maps)
    this.acknowledged = maps.map(() => [])
    this.#writers = maps.map((map, at) => this.#write(map, this.acknowledged[at] as number[]))
  }

  get calls(): number {
    return this.#calls + this.rising.calls
  }

  get failures(): readonly string[] {
    return [...this.#failures, ...this.rising.failures]
  }

  async #write(map: ReplicatedMap<number>, acknowledged: number[]): Promise<void> {
    while (!this.#isOver) {
      const value = this.#calls++
      await map.set(`once${value}`, value).then(
        () => acknowledged.push(value),
        (error: unknown) => this.#failures.push(String(error)),
      )
      await sleep(PAUSE_MS)
    }
  }

  async end(): Promise<void> {
    this.#isOver = true
    await Promise.all([...this.#writers, this.rising.end()])
  }
}

interface Scene {
  readonly site: Site
  readonly client: Client
  readonly load: Load
  readonly kills: boolean
}

async function change(wanted: Change, { site, client, load, kills }: Scene): Promise<Changed> {
  const { members, via, victim } = wanted
  // Each change begins with a cluster that tolerates a failure again.
  await until(() => client.members().every(({ state, refuses }) => state === 'reachable' && refuses.length === 0))
  const [calls, failed, startedAtMs] = [load.calls, load.failures.length, performance.now()]
  load.rising.takeTimes()
  let isOver = false
  const started = Promise.all(members.map((id) => site.serve(id, '--join', site.urlOf(via))))
  const setting = site
    .quorate('members', '--set', members.join(','), '--replica', site.urlOf(via))
    .then(() => performance.now())
    .finally(() => (isOver = true))
  const strike = async (): Promise<void> => {
    await started
    if (!kills) return
    await until(() => isOver || client.memberChanges.layout.next !== undefined)
    await site.kill(victim, { returns: members.includes(victim) })
  }
  const [endedAtMs] = await Promise.all([setting, strike()])
  return {
    ...wanted,
    commands: site.takeCommands(),
    seconds: (endedAtMs - startedAtMs) / 1_000,
    calls: load.calls - calls,
    failed: load.failures.length - failed,
    times: load.rising.takeTimes(),
  }
}

function textOf({ members, victim, commands, seconds, calls, failed, times }: Changed, kills: boolean): string {
  const head = `${members.length} members after ${seconds.toFixed(1)} s${kills ? `, ${victim} killed meanwhile` : ''}`
  return [
    ...commands.map((command) => `$ ${command}`),
    `${head}: ${calls} calls, ${failed} failed; ${timesText(times)}`,
  ].join('\n')
}

/** What a new client misses. */
async function missing(site: Site, keys: number, { acknowledged }: Load): Promise<readonly string[]> {
  await using client = await connect({ replicas: { e: site.urlOf('e') }, ...PATIENT })
  const lost: string[] = []
  const pages = client.map<string>('pages')
  await inParts(keys, async (key) => (await pages.get(`k${key}`)) === VALUE || lost.push(`pages k${key} is lost`))
  for (const [at, map] of mapsOf(client).entries()) {
    const values = acknowledged[at] as number[]
    await inParts(values.length, async (index) => {
      const value = values[index] as number
      if ((await map.get(`once${value}`)) !== value) lost.push(`${map.name} once${value} is lost`)
    })
  }
  return lost
}

async function play(site: Site, { keys, kills }: GrowthSetting, output: Output): Promise<void> {
  await site.serve('a')
  await using client = await connect({ replicas: { a: site.urlOf('a') } })
  const pages = client.map<string>('pages')
  await inParts(keys, (key) => pages.set(`k${key}`, VALUE, PATIENT))
  const maps = mapsOf(client)
  for (const map of maps) await map.set('first', 0, PATIENT)
  const load = new Load(maps)
  const changes: Changed[] = []
  try {
    await until(() => load.calls > 2_000)
    output.remark(`${keys} keys are written; ${timesText(load.rising.takeTimes())}`)
    for (const wanted of CHANGES) {
      changes.push(await change(wanted, { site, client, load, kills }))
      output.remark(textOf(changes.at(-1) as Changed, kills))
    }
  } finally {
    await load.end()
  }
  await site.kill('c', { returns: false })
  const lost = await missing(site, keys, load)
  const { calls, failures } = load
  // A killed process can leave calls in doubt, but no read may be stale.
  const broken = [...lost, ...failures.filter((failure) => !kills || !failure.startsWith('QuorateError'))]
  const checked = keys + load.acknowledged.flat().length
  const verdict = broken.length === 0 ? output.style('green', 'nothing was lost') : output.style('red', 'broken')
  for (const failure of new Set(failures.slice(0, SHOWN_MAX))) output.remark(`failed: ${failure}`)
  output.print(
    { target: 'growth', keys, kills, changes, calls, failed: failures.length, checked, lost: lost.length },
    `${calls} calls, ${failures.length} failed; ${checked} acknowledged writes read from d and e alone: ${verdict}`,
  )
  for (const one of broken.slice(0, SHOWN_MAX)) output.fail(one)
  if (broken.length > 0) process.exitCode = 1
}

export async function grow(setting: GrowthSetting, output: Output): Promise<void> {
  const built = buildCli()
  const site = new Site(built.main, await freePorts(IDS.length))
  try {
    await play(site, setting, output)
  } finally {
    site.close()
    built.remove()
  }
}
