/**
 * A storm: all kinds of faults, one after the other, on real replica processes, while clients work on keyspaces of every
 * kind. After each round the judges of src/tools/check look at what the clients saw.
 */
import {
  checkApHistory,
  checkLinearizable,
  drawViolation,
  type HistoryLine,
  type Verdict,
  type Violation,
} from '../../src/tools/check/index.ts'
import { Random } from '../../src/core/base/random.ts'
import type { Client } from '../../src/index.ts'
import { Cluster } from '../real/process/cluster.ts'
import { Historian } from '../real/process/historian.ts'
import { Writer } from '../real/process/writer.ts'
import { RegisterLoad } from './register-load.ts'
import type { Strike, StrikeKind } from './schedule.ts'
import { CAN_BE_STRUCK, strike } from './strikes.ts'
import { nowMs, sleep, within } from './time.ts'

export interface StormSetting {
  /** The compiled command line of quorate. */
  readonly main: string
  readonly ids: readonly string[]
  readonly seed: number
  /** Called before each strike. */
  readonly progress?: (done: number, all: number, next: Strike) => void
}

/** What a client or replica learned, or what was done to it. */
export interface Noted {
  /** By the clock that all processes share. */
  readonly atMs: number
  readonly who: string
  readonly what: string
}

export interface Broken {
  readonly message: string
  /** The operations that contradict each other. */
  readonly drawn: string
}

export interface RoundResult {
  readonly broken: readonly Broken[]
  readonly strikes: Readonly<Partial<Record<StrikeKind, number>>>
  /** Until all replicas served again, each kind's longest. */
  readonly healthyMs: Readonly<Partial<Record<StrikeKind, number>>>
  readonly calls: { readonly ok: number; readonly fail: number; readonly info: number }
  /** Answers that could have been wrong. */
  readonly checked: number
  readonly keys: number
  readonly notes: readonly Noted[]
  readonly histories: Readonly<Record<string, readonly HistoryLine[]>>
}

const CLIENTS = ['left', 'right'] as const
const CALL_MS = 3_000
const CONNECT_MS = 60_000
const LEASE_MS_MAX = 10_000
const HEALTHY_MS = 300_000
const POLL_MS = 100
const WRITERS = 4
const CALLS_A_BURST = 10
const REST_MS = 100
const CLOCKS_MS = 600_000
const WORK_MAX = 20_000_000

/** A cluster that takes one schedule after the other. */
export class Storm {
  readonly #setting: StormSetting
  readonly #cluster: Cluster
  readonly #clients: readonly Client[]
  readonly #random: Random
  #notes: Noted[] = []
  #rounds = 0

  private constructor(setting: StormSetting, cluster: Cluster, clients: readonly Client[]) {
    this.#setting = setting
    this.#cluster = cluster
    this.#clients = clients
    this.#random = new Random(setting.seed)
    for (const client of clients) {
      client.observe((notice) => {
        if (notice.kind === 'reachability') this.#note(client.id, `${notice.replica} is ${notice.state}`)
        if (notice.kind === 'leader') this.#note(client.id, `${notice.leader?.id ?? 'nobody'} leads ${notice.group}`)
      })
    }
  }

  static async start(setting: StormSetting): Promise<Storm> {
    const { main, ids } = setting
    // A replica without its disk does not vote for as long as the longest lease.
    const serve = ['--heartbeat-ms', '300', '--exchange-ms', '2000', '--lease-ms-max', String(LEASE_MS_MAX)]
    let hear: (id: string, line: string) => void = () => {}
    const cluster = await Cluster.start({
      main,
      ids,
      serve,
      execArgv: CAN_BE_STRUCK,
      hear: (id, line) => hear(id, line),
    })
    try {
      const options = {
        heartbeatMs: 300,
        leaseMsMax: LEASE_MS_MAX,
        timeoutMs: CONNECT_MS,
        transport: { backoffMsMax: 100 },
      }
      const clients = await Promise.all(CLIENTS.map((name) => cluster.client(name, options)))
      const storm = new Storm(setting, cluster, clients)
      hear = (id, line) => storm.#hear(id, line)
      await storm.#healthy()
      return storm
    } catch (error) {
      await cluster.close()
      throw error
    }
  }

  close(): Promise<void> {
    return this.#cluster.close()
  }

  /** Plays one schedule under load, and judges. Everything is well again before it ends, or that is a finding. */
  async round(schedule: readonly Strike[]): Promise<RoundResult> {
    this.#notes = []
    const load = new Load(this.#clients, `${++this.#rounds}-`, this.#random)
    const strikes: Partial<Record<StrikeKind, number>> = {}
    const healthyMs: Partial<Record<StrikeKind, number>> = {}
    const problems: Broken[] = []
    try {
      for (const [done, one] of schedule.entries()) {
        const { kind, victim } = one
        this.#setting.progress?.(done, schedule.length, one)
        this.#note(victim, `--- ${kind} ---`)
        const said = await strike(one, this.#cluster, this.#random)
        this.#note(victim, `--- ${kind} is over${said === undefined ? '' : `: ${said}`} ---`)
        const sinceMs = nowMs()
        await this.#healthy()
        load.turnTo(done + 1)
        strikes[kind] = (strikes[kind] ?? 0) + 1
        healthyMs[kind] = Math.max(healthyMs[kind] ?? 0, Math.round(nowMs() - sinceMs))
      }
    } catch (error) {
      // Not to go on is a finding as well; what was seen until then is judged all the same.
      problems.push({ message: error instanceof Error ? error.message : String(error), drawn: '' })
      this.#cluster.proxies.heal()
    }
    const judged = await load.end(problems.length === 0)
    const broken = [...problems, ...judged.broken]
    return { ...judged, broken, strikes, healthyMs, notes: this.#notes }
  }

  /** A line of a replica: what it tells of itself and of the others. */
  #hear(id: string, line: string): void {
    const { event, at: _, ...fields } = JSON.parse(line) as Readonly<Record<string, unknown>>
    // Clients tell who leads.
    if (event === 'ready' || event === 'leader') return
    this.#note(id, `${String(event)}: ${Object.values(fields).map(textOf).join(' ')}`)
  }

  #note(who: string, what: string): void {
    this.#notes.push({ atMs: nowMs(), who, what })
  }

  /** Waits until every replica takes part in everything, and the clients reach it. */
  #healthy(): Promise<void> {
    const missing = async (): Promise<string> => {
      for (const id of this.#cluster.ids) {
        const status = await this.#cluster.status(id).catch(() => undefined)
        if (status === undefined) return `${id} does not answer`
        if (status.standing !== 'serving' || status.catchingUp.length > 0) return `${id} is catching up`
        if (status.refuses.length > 0) return `${id} refuses ${status.refuses.join()}`
        const away = this.#clients.find((client) => client.status().replicas[id]?.state !== 'reachable')
        if (away !== undefined) return `${away.id} does not reach ${id}`
      }
      return ''
    }
    let last = ''
    const wait = async (): Promise<void> => {
      while ((last = await missing()) !== '') await sleep(POLL_MS)
    }
    return within(HEALTHY_MS, 'all replicas serve again', wait()).catch((error: unknown) => {
      throw new Error(`${(error as Error).message}: ${last}`)
    })
  }
}

function textOf(value: unknown): string {
  return typeof value === 'number' ? value.toFixed(0) : typeof value === 'string' ? value : JSON.stringify(value)
}

/** Clients at work on four keyspaces: siblings, the last write wins, registers, and registers with a leader. */
class Load {
  readonly #siblings = new Historian()
  readonly #stamped = new Historian()
  readonly #registers: { readonly lines: HistoryLine[]; readonly load: RegisterLoad }[]
  readonly #writers: readonly Writer[]
  readonly #running: Promise<unknown>
  readonly #prefix: string
  #isOver = false

  constructor(clients: readonly Client[], prefix: string, random: Random) {
    this.#prefix = prefix
    const through = <K>(open: (client: Client) => K): K[] => clients.map(open)
    this.#registers = [{}, { leader: true } as const].map((kind) => {
      const lines: HistoryLine[] = []
      const name = 'leader' in kind ? 'led' : 'accounts'
      const keyspaces = through((client) => client.keyspace<string>(name, { mode: 'cp', ...kind, timeoutMs: CALL_MS }))
      const tell = (line: HistoryLine): void => void lines.push(line)
      return { lines, load: new RegisterLoad({ keyspaces, workers: 2, seed: random.below(1e9), prefix, tell }) }
    })
    this.#writers = Array.from({ length: WRITERS }, (_, process) => {
      const isStamped = process % 2 === 1
      const client = clients[(process >> 1) % clients.length] as Client
      const keyspace = client.keyspace<string>(isStamped ? 'stamped' : 'siblings', {
        mode: 'ap',
        conflicts: isStamped ? 'lww' : 'siblings',
        timeoutMs: CALL_MS,
      })
      const historian = isStamped ? this.#stamped : this.#siblings
      return new Writer({ process, writers: WRITERS, keyspace, historian, random: random.fork(), blind: true, prefix })
    })
    this.#running = Promise.all(this.#writers.map((writer) => this.#work(writer)))
    this.#running.catch(() => {})
  }

  /** Other registers from now on, so that the history of none grows too long to be judged. */
  turnTo(part: number): void {
    for (const { load } of this.#registers) load.turnTo(`${this.#prefix}${part}-`)
  }

  async #work(writer: Writer): Promise<void> {
    while (!this.#isOver) {
      await writer.burst(CALLS_A_BURST)
      await sleep(REST_MS)
    }
  }

  /** @param isHealthy whether every key can be read at all replicas once more. */
  async end(isHealthy: boolean): Promise<Omit<RoundResult, 'strikes' | 'healthyMs' | 'notes'>> {
    this.#isOver = true
    await this.#running
    await Promise.all(this.#registers.map(({ load }) => load.stop()))
    if (isHealthy) await Promise.all(this.#writers.map((writer) => writer.readAll()))
    const [accounts = [], led = []] = this.#registers.map(({ lines }) => lines)
    const histories = { siblings: this.#siblings.lines, stamped: this.#stamped.lines, accounts, led }
    const verdicts = {
      siblings: checkApHistory(histories.siblings, { conflicts: 'siblings', monotonic: true }),
      stamped: checkApHistory(histories.stamped, { conflicts: 'lww', skewMs: CLOCKS_MS, monotonic: true }),
      accounts: checkLinearizable(accounts, { workMax: WORK_MAX }),
      led: checkLinearizable(led, { workMax: WORK_MAX }),
    }
    const names = Object.keys(verdicts) as (keyof typeof verdicts)[]
    const brokenOf = (name: keyof typeof verdicts) => (violation: Violation) => ({
      message: `${name}, key ${violation.key}: ${violation.message}`,
      drawn: drawViolation(histories[name], violation),
    })
    const all = Object.values(histories).flat()
    const count = (type: string): number => all.filter((line) => line.type === type).length
    return {
      broken: names.flatMap((name) => {
        const { violations } = verdicts[name]
        const undecided = openIn(verdicts[name])
        const open = undecided.map((key) => ({
          message: `${name}, key ${key}: took too many steps to judge`,
          drawn: '',
        }))
        return [...violations.map(brokenOf(name)), ...open]
      }),
      calls: { ok: count('ok'), fail: count('fail'), info: count('info') },
      checked: names.reduce((sum, name) => sum + verdicts[name].checked, 0),
      keys: new Set(all.flatMap((line) => ('key' in line ? [line.key] : []))).size,
      histories,
    }
  }
}

/** Keys that took too many steps to judge. */
function openIn(verdict: Verdict & { readonly undecided?: readonly string[] }): readonly string[] {
  return verdict.undecided ?? []
}
