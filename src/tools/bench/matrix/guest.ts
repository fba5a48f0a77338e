/**
 * The target that belongs to the user: a running cluster. Each run has a keyspace of its own, which is dropped afterwards, and no
 * fault is injected.
 */
import { randomBytes } from 'node:crypto'
import { UsageError } from '../../../api/service/environment.ts'
import { errorFrom } from '../../../core/base/shape.ts'
import { QuorateError, type Client } from '../../../index.ts'
import { localStation } from '../harness/station.ts'
import { CLUSTER_PART, GUEST_PACE } from '../report/options.ts'
import type { BenchProgress } from '../report/progress.ts'
import type { Part, Scale, Section } from '../report/section.ts'
import { comparedSections, comparisonsOf } from './comparison.ts'
import { play, realSleep, type Cell, type Observed } from './run.ts'
import { select, type Selection } from './selection.ts'
import { callOf } from './settings.ts'
import { CellTotals, type CellResult } from './tally.ts'

const PREFIX = 'quorate-bench-'
const SETTLE_MS = 500
const QUICK_MS = 1_000
/** The first calls of a process are slow, and would count against the first setting. */
const WARM_MS = 1_000

export interface Visit {
  /** Clients of the cluster in this process. The caller closes them. */
  readonly clients: readonly Client[]
  /** Ends the benchmark, which still drops its keyspace. */
  readonly signal: AbortSignal
}

export function guestPart(visit: Visit): Part {
  return {
    name: CLUSTER_PART,
    about: 'a running cluster',
    estimateMs: async (scale) => {
      const { runs = 1, load } = scale.matrix
      const durationMs = load?.durationMs ?? (scale.quick ? QUICK_MS : GUEST_PACE.durationMs)
      return runs * cellsFor(visit.clients[0] as Client, scale).cells.length * (durationMs + 2 * SETTLE_MS)
    },
    run: (scale, progress) => measure(visit, scale, progress),
  }
}

async function measure(visit: Visit, scale: Scale, progress: BenchProgress): Promise<Section[]> {
  const {
    seed,
    quick,
    matrix: { runs = 1 },
  } = scale
  const client = visit.clients[0] as Client
  const { cells, leftOut } = cellsFor(client, scale)
  progress.part(CLUSTER_PART, cells.length * runs)
  const left = (await client.listKeyspaces())
    .filter(({ name }) => name.startsWith(PREFIX))
    .map(({ name }) => `Another benchmark has left a keyspace. Unless it still runs, ${removal(name)}`)
  for (const line of left) progress.log(line)
  const durationMs = quick ? QUICK_MS : GUEST_PACE.durationMs
  // Replicas remember each name that was dropped, so all runs use the same one.
  const keyspace = `${PREFIX}${randomBytes(6).toString('hex')}`
  const first = cells[0] as Cell
  const { workload } = first
  const warming = {
    ...workload,
    keys: Math.min(100, workload.keys),
    durationMs: Math.min(WARM_MS, workload.durationMs ?? WARM_MS),
  }
  // A client without the right to drop fails here, before it has created anything.
  await client.dropKeyspace(keyspace)
  const results: CellResult[] = []
  const failures: string[] = []
  try {
    progress.log('warming up')
    await playOwn({ ...first, workload: warming }, visit, { seed, durationMs, keyspace })
    for (const [at, cell] of cells.entries()) {
      const tally = new CellTotals(cell, { firstSeed: seed })
      for (let run = 0; run < runs; run++) {
        progress.log(`${at * runs + run + 1} of ${cells.length * runs}, ${callOf(cell.setting)}`)
        tally.add(seed + run, await playOwn(cell, visit, { seed: seed + run, durationMs, keyspace }))
        results[at] = tally.result()
      }
    }
  } catch (error) {
    // The runs that have ended keep their figures.
    if (results.length === 0) throw error
    if (!visit.signal.aborted) failures.push(`The benchmark has ended early: ${errorFrom(error).message}`)
  } finally {
    await client.dropKeyspace(keyspace).catch((error: unknown) => {
      const line = `The benchmark has left its keyspace (${errorFrom(error).message}). Once a majority is up, ${removal(keyspace)}`
      progress.log(line)
      failures.push(line)
    })
  }
  const where = `Measured on a cluster of ${client.members().length}`
  const comparisons = comparisonsOf(cells, results)
  return comparedSections(comparisons, { part: CLUSTER_PART, where, leftOut }).map((section, at) =>
    at === 0
      ? { ...section, notes: [...section.notes, ...left], failures: [...(section.failures ?? []), ...failures] }
      : section,
  )
}

function removal(keyspace: string): string {
  return `remove it with 'quorate drop ${keyspace}' and the flags that name this cluster.`
}

/** Without a choice of settings, R and W are 1 and 2. */
function cellsFor(client: Client, { matrix: wanted }: Scale): Selection {
  if (wanted.callers?.includes('node') === true)
    throw new UsageError('a running cluster is measured from clients, so it takes no --caller node')
  const members = client.members().map(({ id, zone }) => ({ id, zone }))
  const counts = [1, 2].slice(0, members.length)
  const question = wanted.question ?? (wanted.settings === undefined ? { r: counts, w: counts } : undefined)
  const { cells, leftOut } = select({ ...wanted, question, callers: ['client'] }, { quick: false, extra: [], members })
  const own = cells.map((cell) => {
    if (cell.setting.exchanges === false) {
      throw new UsageError(
        `${cell.setting.name} turns anti-entropy off, which the benchmark cannot do to a running cluster`,
      )
    }
    const profile = { ...cell.profile, name: CLUSTER_PART, title: 'Your cluster' }
    return { ...cell, profile, situation: { ...cell.situation, title: 'no fault injected' } }
  })
  return { cells: own, leftOut }
}

async function playOwn(
  cell: Cell,
  { clients, signal }: Visit,
  { seed, durationMs, keyspace }: { readonly keyspace: string; readonly seed: number; readonly durationMs: number },
): Promise<Observed> {
  signal.throwIfAborted()
  // The first client drops the keyspace of the last run, and the others learn of that.
  for (const each of clients) await each.dropKeyspace(keyspace)
  const usualPace = { rate: GUEST_PACE.rate, durationMs }
  const sleep = (ms: number): Promise<void> => realSleep(ms, signal)
  try {
    return await play(
      cell,
      {
        loader: clients.at(-1) as Client,
        stations: clients.map(localStation),
        keyspace,
        usualPace,
        settleMs: SETTLE_MS,
        sleep,
        signal,
      },
      seed,
    )
  } catch (error) {
    throw error instanceof QuorateError
      ? new Error(`${callOf(cell.setting)}: ${error.message}`, { cause: error })
      : error
  }
}
