/**
 * The target of real processes: replicas that the benchmark starts, over WebSockets on loopback.
 */
import { UsageError } from '../../../api/service/environment.ts'
import { connect, type Client } from '../../../index.ts'
import { seesAll, startCluster, type Cluster } from '../harness/cluster.ts'
import { chosenFor } from '../report/options.ts'
import type { Part, Scale } from '../report/section.ts'
import { comparedSections, comparisonsOf } from './comparison.ts'
import { DelayingProxy } from './delaying-proxy.ts'
import { CLIENT_IDS, play, realSleep, TIMING, type Cell, type Observed } from './run.ts'
import { cellsOf } from './selection.ts'
import { membersOf, SETTINGS } from './settings.ts'
import { minorityOf, SLOW_FACTOR } from './situations.ts'
import { Tally, type CellResult } from './tally.ts'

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
const AT_ONCE = 4
/** Calls in a second: fewer where several clusters share the machine. */
const RATE = { calm: 360, troubled: 150 } as const
const HEALTHY_MS = { quick: 1_000, full: 2_000 } as const
/** The delay of a slow replica's answers. Calls take about a millisecond. */
const SLOW_MS = SLOW_FACTOR
const SETTLE_MS = { calm: 500, troubled: 4_500 } as const

export const real: Part = {
  name: 'real',
  about: 'a part of the matrix on replica processes of this machine',
  byDefault: true,
  run: async (scale, progress) => {
    const { quick, seed } = scale
    const { runs = 1, load } = scale.matrix
    const cells = cellsFor(scale)
    progress.part('real', cells.length)
    const results: CellResult[] = []
    const measure = async (at: number): Promise<void> => {
      const cell = cells[at] as Cell
      progress.step(`${cell.setting.name}, ${cell.situation.name}`)
      const tally = new Tally(cell, seed)
      // Beside a simulated part, the number of runs is meant for that.
      for (let run = 0; run < (scale.only.length === 1 ? runs : 1); run++) {
        tally.add(seed + run, await playReal(cell, { seed: seed + run, quick }))
      }
      results[at] = tally.result()
    }
    // Latencies count in cells without faults, so each runs alone.
    const calm = cells.filter(({ situation }) => situation.trouble === 'none').length
    // The first calls of this process are slow, and would count against the first setting.
    const first = cells[0] as Cell
    if (calm > 0) await playReal({ ...first, workload: { ...first.workload, durationMs: undefined } }, { seed, quick })
    for (let at = 0; at < calm; at++) await measure(at)
    let next = calm
    const work = async (): Promise<void> => {
      while (next < cells.length) await measure(next++)
    }
    await Promise.all(Array.from({ length: load === undefined ? AT_ONCE : 1 }, work))
    const comparisons = comparisonsOf(cells, results).map((comparison) => ({
      ...comparison,
      key: `real processes on ${comparison.key}`,
    }))
    return comparedSections(comparisons, SOURCE)
  },
}

/** Cells without faults come first. */
function cellsFor(scale: Scale): Cell[] {
  const chosen = chosenFor(scale)
  const { question, settings, situations, workloads, load } = chosen
  const isAsked = (question ?? settings ?? situations ?? workloads ?? load) !== undefined
  const usual = scale.quick ? [...QUICK] : SETTINGS.filter((setting) => setting.real === true).map(({ name }) => name)
  const wanted = {
    ...chosen,
    profiles: ['loopback'],
    settings: question === undefined ? (settings ?? usual) : settings,
    situations: isAsked || scale.quick ? situations : ['all'],
  }
  return cellsOf(wanted, { quick: false, extra: [] })
    .filter(({ situation, setting }) => isAsked || FEATURED.has(situation.name) || FEATURED_SETTINGS.has(setting.name))
    .map((cell) => {
      if (cell.setting.zones !== undefined)
        throw new UsageError(`${cell.setting.name} needs zones, which the part real does not have`)
      return { ...cell, profile: { ...cell.profile, title: 'Real processes' } }
    })
}

async function playReal(
  cell: Cell,
  { seed, quick }: { readonly seed: number; readonly quick: boolean },
): Promise<Observed> {
  const ids = membersOf(cell.setting, ['']).map(({ id }) => id)
  const cluster = await startCluster({
    storage: 'memory',
    faulty: true,
    ids,
    ...(cell.setting.exchanges === false && { exchangeMs: 0 }),
  })
  const links = new CutLinks(cluster, cell.situation.trouble === 'partition')
  try {
    const clients = await links.clients()
    for (const client of clients) await seesAll(client, { inSync: true })
    const mood = cell.situation.trouble === 'none' ? 'calm' : 'troubled'
    const usualPace = { rate: RATE[mood], durationMs: HEALTHY_MS[quick ? 'quick' : 'full'] }
    return await play(
      cell,
      { clients, keyspace: 'bench', usualPace, settleMs: SETTLE_MS[mood], sleep: realSleep, faults: links },
      seed,
    )
  } finally {
    await links.close()
    await cluster.close()
  }
}

/**
 * The clients and how they reach the replicas: directly, and through proxies that can drop everything where a partition
 * will run between the two. The smaller side has the first replica and the first client.
 */
class CutLinks {
  readonly #cluster: Cluster
  readonly #cuts: boolean
  readonly #proxies: DelayingProxy[] = []
  readonly #clients: Client[] = []

  constructor(cluster: Cluster, cuts: boolean) {
    this.#cluster = cluster
    this.#cuts = cuts
  }

  async clients(): Promise<readonly Client[]> {
    for (const [at, client] of CLIENT_IDS.entries()) {
      const replicas: Record<string, string> = {}
      for (const [id, url] of Object.entries(this.#cluster.urls)) {
        const isAcross = this.#isSmall(id) !== (at === 0)
        replicas[id] = this.#cuts && isAcross ? await this.#through(url) : url
      }
      this.#clients.push(await connect({ id: client, replicas, ...TIMING }))
    }
    return this.#clients
  }

  async #through(url: string): Promise<string> {
    const none = (): number => 0
    const proxy = await DelayingProxy.to(url, { there: none, back: none })
    this.#proxies.push(proxy)
    return proxy.url
  }

  /** The first replica answers late. */
  async slow(): Promise<void> {
    const [first = '', ...others] = this.#cluster.ids
    for (const to of [...others, ...CLIENT_IDS]) await this.#cluster.ask(first, { kind: 'slow', to, ms: SLOW_MS })
  }

  dead(): void {
    this.#cluster.signal(this.#cluster.ids[0] as string, 'SIGKILL')
  }

  async partition(): Promise<void> {
    const { ids } = this.#cluster
    for (const proxy of this.#proxies) proxy.isCut = true
    for (const id of ids) {
      const to = ids.filter((other) => this.#isSmall(other) !== this.#isSmall(id))
      await this.#cluster.ask(id, { kind: 'cut', to })
    }
  }

  async heal(): Promise<void> {
    for (const proxy of this.#proxies) proxy.isCut = false
    for (const id of this.#cluster.ids) await this.#cluster.ask(id, { kind: 'heal' })
  }

  #isSmall(id: string): boolean {
    return this.#cluster.ids.indexOf(id) < minorityOf(this.#cluster.ids.length)
  }

  async close(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()))
    await Promise.all(this.#proxies.map((proxy) => proxy.close()))
  }
}
