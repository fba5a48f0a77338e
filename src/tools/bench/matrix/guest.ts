/**
 * The target that belongs to the user: a running cluster. Each run has a keyspace of its own, which is dropped afterwards, and no
 * fault is injected.
 */
import { randomBytes } from 'node:crypto'
import { UsageError } from '../../../api/service/environment.ts'
import { errorFrom } from '../../../core/base/shape.ts'
import { QuorateError, type Client } from '../../../index.ts'
import { CLUSTER_PART, GUEST_PACE } from '../report/options.ts'
import type { Progress } from '../report/progress.ts'
import type { Part, Scale, Section } from '../report/section.ts'
import { comparedSections, comparisonsOf } from './comparison.ts'
import { play, realSleep, type Cell, type Observed } from './run.ts'
import { cellsOf } from './selection.ts'
import { callOf } from './settings.ts'
import { Tally, type CellResult } from './tally.ts'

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
  return { name: CLUSTER_PART, about: 'a running cluster', run: (scale, progress) => measure(visit, scale, progress) }
}

async function measure(visit: Visit, scale: Scale, progress: Progress): Promise<Section[]> {
  const {
    seed,
    quick,
    matrix: { runs = 1 },
  } = scale
  const client = visit.clients[0] as Client
  const cells = cellsFor(client, scale)
  progress.part(CLUSTER_PART, cells.length * runs)
  const left = (await client.listKeyspaces())
    .filter(({ name }) => name.startsWith(PREFIX))
    .map(
      ({ name }) => `Another benchmark has left a keyspace. Unless it still runs, remove it with: quorate drop ${name}`,
    )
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
  progress.log('warming up')
  await playOwn({ ...first, workload: warming }, visit, { seed, durationMs, keyspace })
  const results: CellResult[] = []
  for (const [at, cell] of cells.entries()) {
    const tally = new Tally(cell, seed)
    for (let run = 0; run < runs; run++) {
      progress.log(`${at * runs + run + 1} of ${cells.length * runs}, ${callOf(cell.setting)}`)
      tally.add(seed + run, await playOwn(cell, visit, { seed: seed + run, durationMs, keyspace }))
    }
    results.push(tally.result())
  }
  const where = `Measured on a cluster of ${client.members().length}`
  const sections = comparedSections(comparisonsOf(cells, results), { part: CLUSTER_PART, where })
  return sections.map((section, at) => (at === 0 ? { ...section, notes: [...section.notes, ...left] } : section))
}

/** Without a choice of settings, R and W are 1 and 2. */
function cellsFor(client: Client, { matrix: wanted }: Scale): Cell[] {
  const members = client.members().map(({ id, zone }) => ({ id, zone }))
  const counts = [1, 2].slice(0, members.length)
  const question = wanted.question ?? (wanted.settings === undefined ? { r: counts, w: counts } : undefined)
  return cellsOf({ ...wanted, question }, { quick: false, extra: [], members }).map((cell) => {
    if (cell.setting.exchanges === false) {
      throw new UsageError(
        `${cell.setting.name} turns anti-entropy off, which the benchmark cannot do to a running cluster`,
      )
    }
    const profile = { ...cell.profile, name: CLUSTER_PART, title: 'Your cluster' }
    return { ...cell, profile, situation: { ...cell.situation, title: 'no fault injected' } }
  })
}

async function playOwn(
  cell: Cell,
  { clients, signal }: Visit,
  { seed, durationMs, keyspace }: { readonly keyspace: string; readonly seed: number; readonly durationMs: number },
): Promise<Observed> {
  signal.throwIfAborted()
  const client = clients[0] as Client
  // Each client learns of the last drop. One without the right to drop fails here, before it has created anything.
  for (const each of clients) await each.dropKeyspace(keyspace)
  const usualPace = { rate: GUEST_PACE.rate, durationMs }
  const sleep = (ms: number): Promise<void> => realSleep(ms, signal)
  try {
    return await play(cell, { clients, keyspace, usualPace, settleMs: SETTLE_MS, sleep, signal }, seed)
  } catch (error) {
    throw error instanceof QuorateError
      ? new Error(`${callOf(cell.setting)}: ${error.message}`, { cause: error })
      : error
  } finally {
    await client.dropKeyspace(keyspace).catch((error: unknown) => {
      throw new Error(`its keyspace is left (${errorFrom(error).message}). Remove it with: quorate drop ${keyspace}`)
    })
  }
}
