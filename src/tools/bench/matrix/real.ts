/**
 * The target of real processes: replicas that the benchmark starts, over WebSockets on loopback.
 */
import { UsageError } from '../../../api/service/environment.ts'
import { connect, type Client } from '../../../index.ts'
import { seesAll, startCluster, type BenchCluster } from '../harness/cluster.ts'
import { localStation, remoteStation, TIMING, type Station } from '../harness/station.ts'
import { chosenFor, USUAL_PACE } from '../report/options.ts'
import type { Part, Scale } from '../report/section.ts'
import { comparedSections, comparisonsOf } from './comparison.ts'
import { DelayingProxy } from './delaying-proxy.ts'
import { CLIENT_IDS, LOADER_ID, play, realSleep, type Cell, type Observed } from './run.ts'
import { select, type Selection } from './selection.ts'
import { membersOf, SETTINGS } from './settings.ts'
import { SITUATIONS, SLOW_FACTOR } from './situations.ts'
import type { CellResult } from './tally.ts'
import { victimsIn, worstCase } from './worst-case.ts'

const SOURCE = { part: 'real', where: 'Replica processes on this machine, in memory' } as const
/** Situations of all settings, and settings of all situations. */
const FEATURED: ReadonlySet<string> = new Set(['healthy', 'healing'])
const FEATURED_SETTINGS: ReadonlySet<string> = new Set([
  'map-r2-w2',
  'n3-r1-w1',
  'n3-r2-w2',
  'siblings-r2-w2',
  'cp',
  'cp-leader',
])
/** The settings of a quick run, which has no faults. */
const QUICK: ReadonlySet<string> = new Set(['map-r2-w2', 'n3-r1-w1', 'n3-r1-w2', 'n3-r2-w2'])
/** Cells with faults that run at once, since at the usual rate they mostly wait. */
const AT_ONCE = 3
const HEALTHY_MS = { quick: 3_000, full: (1000 * USUAL_PACE.calls) / USUAL_PACE.rate } as const
/** The first calls of a process are slow, and would count against the setting. */
const WARMING = { inFlight: 6, durationMs: 500 } as const
/** About the time to start and stop a cluster. */
const STARTING_MS = 1_500
/** A call is handed to a replica process so much before it is due, so that its way there does not make it late. */
const HANDING_MS = 3
/** The delay of a slow replica's answers. Calls take about a millisecond. */
const SLOW_MS = SLOW_FACTOR
const SETTLE_MS = { calm: 500, troubled: 4_500 } as const

export const real: Part = {
  name: 'real',
  about: 'a part of the matrix on replica processes of this machine',
  byDefault: true,
  estimateMs: async (scale) => {
    const cellsMs = cellsFor(scale).cells.map((cell) => {
      const { workload, situation } = cell
      const durationMs = workload.durationMs ?? situation.durationMs ?? HEALTHY_MS[scale.quick ? 'quick' : 'full']
      const runMs = STARTING_MS + WARMING.durationMs + durationMs + SETTLE_MS[moodOf(cell)]
      return (runsOf(scale) * victimsIn(cell).length * runMs) / (moodOf(cell) === 'calm' ? 1 : lanesOf(scale))
    })
    return cellsMs.reduce((sum, ms) => sum + ms, 0)
  },
  run: async (scale, progress, watcher) => {
    const { quick, seed: firstSeed } = scale
    const { cells, leftOut } = cellsFor(scale)
    const signal = watcher?.signal ?? new AbortController().signal
    progress.part('real', cells.length)
    const results: CellResult[] = []
    const measure = async (cell: Cell): Promise<void> => {
      progress.step(`${cell.setting.name}, ${cell.situation.name}`)
      const runs = { firstSeed, runs: runsOf(scale), signal }
      try {
        results[cells.indexOf(cell)] = await worstCase(cell, runs, (seed, victims) =>
          playReal(cell, { seed, quick, victims, signal }),
        )
      } catch (error) {
        if (!signal.aborted) throw error
      }
    }
    const troubled = cells.filter((cell) => moodOf(cell) === 'troubled').values()
    const work = async (): Promise<void> => {
      for (const cell of troubled) await measure(cell)
    }
    // Latencies count in cells without faults, so each runs alone.
    for (const cell of cells) if (moodOf(cell) === 'calm') await measure(cell)
    await Promise.all(Array.from({ length: lanesOf(scale) }, work))
    const comparisons = comparisonsOf(cells, results).map((comparison) => ({
      ...comparison,
      key: `real processes on ${comparison.key}`,
    }))
    return comparedSections(comparisons, { ...SOURCE, leftOut })
  },
}

function moodOf({ situation }: Cell): keyof typeof SETTLE_MS {
  return situation.trouble === 'none' ? 'calm' : 'troubled'
}

/** Beside a simulated part, the number of runs is meant for that. */
function runsOf({ only, matrix: { runs = 1 } }: Scale): number {
  return only.length === 1 ? runs : 1
}

function lanesOf({ matrix }: Scale): number {
  return matrix.load === undefined ? AT_ONCE : 1
}

function cellsFor(scale: Scale): Selection {
  const chosen = chosenFor(scale)
  const { question, settings, situations, workloads, load } = chosen
  const isAsked = (question ?? settings ?? situations ?? workloads ?? load) !== undefined
  const usual = scale.quick ? [...QUICK] : SETTINGS.filter((setting) => setting.real === true).map(({ name }) => name)
  const possible = SITUATIONS.filter(({ isZoneWide }) => isZoneWide !== true).map(({ name }) => name)
  const wanted = {
    ...chosen,
    profiles: ['loopback'],
    settings: question === undefined ? (settings ?? usual) : settings,
    situations: isAsked || scale.quick ? situations : possible,
  }
  const { cells, leftOut } = select(wanted, { quick: false, extra: [] })
  const own = cells
    .filter(({ situation, setting }) => isAsked || FEATURED.has(situation.name) || FEATURED_SETTINGS.has(setting.name))
    .map((cell) => {
      if (cell.setting.zones !== undefined)
        throw new UsageError(`${cell.setting.name} needs zones, which the part real does not have`)
      return { ...cell, profile: { ...cell.profile, title: 'Real processes' } }
    })
  return { cells: own, leftOut }
}

interface RealRun {
  readonly seed: number
  readonly quick: boolean
  readonly victims: readonly string[]
  readonly signal: AbortSignal
}

async function playReal(cell: Cell, { seed, quick, victims, signal }: RealRun): Promise<Observed> {
  const { setting, situation, workload, caller } = cell
  const ids = membersOf(setting, ['']).map(({ id }) => id)
  const exchanges = setting.exchanges === false && { exchangeMs: 0 }
  const cluster = await startCluster({ storage: 'memory', faulty: true, ids, timing: TIMING, ...exchanges })
  const faults = new Faults(cluster, victims)
  try {
    const loader = await cluster.client({ id: LOADER_ID, ...TIMING })
    await seesAll(loader, { inSync: true })
    const nodeOf = (id: string): Station => remoteStation((question) => cluster.ask(id, question))
    const stations =
      caller === 'node' ? ids.map(nodeOf) : (await faults.clients(situation.trouble === 'partition')).map(localStation)
    const isKilled = (at: number): boolean =>
      caller === 'node' && situation.trouble === 'dead' && victims.includes(ids[at] as string)
    const sleep = (ms: number): Promise<void> => realSleep(caller === 'node' ? ms - HANDING_MS : ms, signal)
    const usualPace = { rate: USUAL_PACE.rate, durationMs: HEALTHY_MS[quick ? 'quick' : 'full'] }
    const target = { loader, stations, usualPace, sleep, signal }
    const warming = { ...workload, ...WARMING, rate: undefined, keys: Math.min(100, workload.keys) }
    const healthy = SITUATIONS[0] as Cell['situation']
    await play(
      { ...cell, situation: healthy, workload: warming },
      { ...target, keyspace: 'warming', settleMs: 0 },
      seed,
    )
    const doomed = new Set(stations.filter((_, at) => isKilled(at)))
    return await play(cell, { ...target, doomed, faults, keyspace: 'bench', settleMs: SETTLE_MS[moodOf(cell)] }, seed)
  } finally {
    await faults.close()
    await cluster.close()
  }
}

/**
 * The faults of one run, and the clients that they affect. Where a partition will run between a client and a replica, the link passes
 * a proxy that can drop everything. The smaller side has the victims and the first client.
 */
class Faults {
  readonly #cluster: BenchCluster
  readonly #victims: readonly string[]
  readonly #proxies: DelayingProxy[] = []
  readonly #clients: Client[] = []

  constructor(cluster: BenchCluster, victims: readonly string[]) {
    this.#cluster = cluster
    this.#victims = victims
  }

  async clients(willCut: boolean): Promise<readonly Client[]> {
    for (const [at, id] of CLIENT_IDS.entries()) {
      const replicas: Record<string, string> = {}
      for (const [replica, url] of Object.entries(this.#cluster.urls)) {
        const isAcross = this.#victims.includes(replica) !== (at === 0)
        replicas[replica] = willCut && isAcross ? await this.#through(url) : url
      }
      const client = await connect({ id, replicas, ...TIMING })
      this.#clients.push(client)
      await seesAll(client, { inSync: true })
    }
    return this.#clients
  }

  async #through(url: string): Promise<string> {
    const none = (): number => 0
    const proxy = await DelayingProxy.to(url, { there: none, back: none })
    this.#proxies.push(proxy)
    return proxy.url
  }

  /** The victim answers late. */
  async slow(): Promise<void> {
    const [victim = ''] = this.#victims
    for (const to of [...this.#cluster.ids, ...CLIENT_IDS])
      if (to !== victim) await this.#cluster.ask(victim, { kind: 'slow', to, ms: SLOW_MS })
  }

  dead(): void {
    for (const id of this.#victims) this.#cluster.signal(id, 'SIGKILL')
  }

  async partition(): Promise<void> {
    const { ids } = this.#cluster
    for (const proxy of this.#proxies) proxy.isCut = true
    for (const id of ids) {
      const to = ids.filter((other) => this.#victims.includes(other) !== this.#victims.includes(id))
      await this.#cluster.ask(id, { kind: 'cut', to })
    }
  }

  async heal(): Promise<void> {
    for (const proxy of this.#proxies) proxy.isCut = false
    for (const id of this.#cluster.ids) await this.#cluster.ask(id, { kind: 'heal' })
  }

  async close(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()))
    await Promise.all(this.#proxies.map((proxy) => proxy.close()))
  }
}
