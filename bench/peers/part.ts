/**
 * This store beside others, in one run: the same keys and values, the same durability, in turn, each store with one client
 * in a process of its own.
 *
 * Every round measures every cell once, those that are compared one after another, and a ratio is the median of its rounds.
 */
import { IN_FLIGHT } from '../harness/cells.ts'
import { Child } from '../../src/tools/bench/harness/child.ts'
import type { Progress } from '../../src/tools/bench/report/progress.ts'
import {
  GOAL_COLUMNS,
  goalRow,
  perSecond,
  span,
  type Part,
  type Row,
  type Scale,
  type Section,
} from '../../src/tools/bench/report/section.ts'
import { median, medianRatio } from '../harness/statistics.ts'
import { besideItself, roundsOf } from './itself.ts'
import type { Kind, PeerCell } from './peer.ts'
import { OURS, quorate, quorateCp, quorateSiblings } from './quorate.ts'
import { within } from './server.ts'
import type { StartedStore, StoreQuestion } from './store-process.ts'

const OURSELVES: readonly string[] = [quorate.name, quorateSiblings.name, quorateCp.name]
const PEERS: readonly string[] = ['Redis', 'NATS KV', 'etcd', 'ZooKeeper']
/** Nobody takes so long for one cell who still works. */
const STUCK_MS = 60_000
/** While the others have their turn, a client's heap shrinks and some of its compiled code is dropped. */
const WARM_MS = 500
/** What is compared is measured within seconds, and what keeps the disk busy afterwards comes last. */
const ORDER: readonly Kind[] = ['siblings', 'put', 'get', 'register', 'durable', 'led']
/** Our own `lww` put is what siblings are compared with. */
const SIBLINGS = { name: OURS.put, kind: 'siblings', goal: 0.6 } as const

export const peers: Part = {
  name: 'peers',
  about: 'stores of others beside this one, where their programs are installed: with --peers',
  run: async (scale, progress) => {
    progress.part('peers', 0)
    const sections: Section[] = []
    const bed = new TestBed()
    try {
      await bed.open(progress)
      sections.push(await measure(bed, scale, progress))
    } finally {
      await bed.close()
    }
    return [...sections, await besideItself(scale, progress)]
  },
}

/** A cell, and the process that measures it. */
interface Cell extends Omit<PeerCell, 'operation'> {
  readonly ask: (question: StoreQuestion) => Promise<number>
}

class TestBed {
  readonly ours: Cell[] = []
  readonly cells: Cell[] = []
  readonly notes: string[] = []
  readonly failures: string[] = []
  readonly #stores: Child[] = []

  async open(progress: Progress): Promise<void> {
    for (const name of [...PEERS, ...OURSELVES]) {
      progress.tell(`starting ${name}`)
      const store = new Child({ module: 'store-process', beside: import.meta.url, name, hasServers: true })
      try {
        const started = (await store.ask({ kind: 'start', name } satisfies StoreQuestion)) as StartedStore
        const ask = (question: StoreQuestion): Promise<number> => store.ask(question) as Promise<number>
        const cells = started?.cells.map((cell) => ({ ...cell, ask })) ?? []
        ;(OURSELVES.includes(name) ? this.ours : this.cells).push(...cells)
        this.notes.push(...(started?.notes ?? [`${name} is left out: it is not installed here.`]))
        this.#stores.push(store)
      } catch (error) {
        await store.stop()
        if (OURSELVES.includes(name)) throw error
        this.failures.push(`${name} is left out: ${(error as Error).message}`)
      }
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.#stores.map((store) => store.stop()))
  }
}

interface Rounds {
  /** Calls per second with many in flight, and the median of one after the other in µs. */
  readonly many: number[]
  readonly aloneUs: number[]
}

async function measure(bed: TestBed, { quick }: Scale, progress: Progress): Promise<Section> {
  const rounds = roundsOf({ quick })
  const all = [...bed.ours, ...bed.cells].toSorted((a, b) => ORDER.indexOf(a.kind) - ORDER.indexOf(b.kind))
  const figures = new Map(all.map(({ name }): [string, Rounds] => [name, { many: [], aloneUs: [] }]))
  const failed = new Map<string, string>()
  /** A peer that fails now is left out; the others go on. */
  const attempt = async (cell: Cell, run: () => Promise<void>): Promise<void> => {
    if (failed.has(cell.name)) return
    try {
      await within(STUCK_MS, run)
    } catch (error) {
      if (bed.ours.includes(cell)) throw error
      failed.set(cell.name, `${cell.name} is left out, it failed while it was measured: ${(error as Error).message}`)
    }
  }
  // Clients in JavaScript become faster for seconds, with each path that is compiled anew.
  progress.tell('warming up')
  for (const cell of all) {
    await attempt(cell, async () => {
      await cell.ask({ kind: 'many', cell: cell.name, warmMs: 0, forMs: quick ? 300 : 3000 })
    })
  }
  for (let round = 0; round < rounds; round++) {
    progress.tell(`round ${round + 1} of ${rounds}`)
    for (const cell of all) {
      const of = figures.get(cell.name) as Rounds
      await attempt(cell, async () => {
        of.many.push(
          await cell.ask({ kind: 'many', cell: cell.name, warmMs: quick ? 100 : WARM_MS, forMs: quick ? 350 : 1000 }),
        )
        of.aloneUs.push(await cell.ask({ kind: 'alone', cell: cell.name, forMs: quick ? 150 : 400 }))
      })
    }
  }
  for (const name of failed.keys()) figures.delete(name)
  const cells = bed.cells.filter(({ name }) => !failed.has(name))
  return sectionOf({ cells, notes: bed.notes, failures: [...bed.failures, ...failed.values()] }, figures)
}

function sectionOf(
  { cells, notes, failures }: Pick<TestBed, 'cells' | 'notes' | 'failures'>,
  figures: ReadonlyMap<string, Rounds>,
): Section {
  const compared = cells.flatMap((cell) => (cell.also === undefined ? [cell] : [cell, { ...cell, ...cell.also }]))
  const rows = [...compared, SIBLINGS].map(({ name, kind, goal }): Row => {
    const of = (figures.get(OURS[kind]) as Rounds).many
    const to = (figures.get(name) as Rounds).many
    const shown = {
      name: `${OURS[kind]} (against ${name})`,
      measured: perSecond(median(of)),
      against: perSecond(median(to)),
      figures: { perSecond: of, againstPerSecond: to },
    }
    const ratio = medianRatio({ of, to })
    if (goal !== undefined) return goalRow({ ...shown, goal: { ratio, relation: 'at least', bound: goal } })
    return {
      name: shown.name,
      cells: [shown.measured, shown.against, ratio.toFixed(2), '', ''],
      figures: shown.figures,
    }
  })
  const alone = [...figures].map(([name, { aloneUs }]): Row => {
    return { name: `${name}, 1 in flight, p50`, cells: [span(median(aloneUs)), '', '', '', ''], figures: { aloneUs } }
  })
  return {
    part: 'peers',
    title: `Beside other stores: three servers each, values of 128 bytes, ${IN_FLIGHT} in flight`,
    columns: GOAL_COLUMNS,
    rows: [...rows, ...cells.flatMap((cell) => aloneRows(cell, figures)), ...alone],
    notes: ['Ratios are medians of the ratios of each round. ioredis, with automatic pipelines for GET.', ...notes],
    failures,
  }
}

function aloneRows({ name, kind, aloneGoal }: Cell, figures: ReadonlyMap<string, Rounds>): Row[] {
  if (aloneGoal === undefined) return []
  const of = (figures.get(OURS[kind]) as Rounds).aloneUs
  const to = (figures.get(name) as Rounds).aloneUs
  const row = goalRow({
    name: `${OURS[kind]}, 1 in flight, p50 (against ${name})`,
    measured: span(median(of)),
    against: span(median(to)),
    goal: { ratio: medianRatio({ of, to }), relation: 'at most', bound: aloneGoal },
    figures: { aloneUs: of, againstUs: to },
  })
  return [row]
}
