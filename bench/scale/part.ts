/**
 * Ten times the keys and ten times the load: what grows with them, and by how much. Then what callers notice of outages,
 * of viewers that do not read, and of HTTP.
 *
 * A quick run only counts: calls in virtual time, bytes, round trips and pages are the same on every machine, and a bound
 * that is passed fails the part.
 */
import {
  GOAL_COLUMNS,
  goalRow,
  span,
  type Part,
  type Row,
  type Scale,
  type Section,
} from '../../src/tools/bench/report/section.ts'
import type { BenchProgress } from '../../src/tools/bench/report/progress.ts'
import { bytes, perSecond } from '../harness/units.ts'
import { measureCatchUp, worstP99Us, type CaughtUp } from '../repair/catch-up.ts'
import { countedSection } from './counts.ts'
import { connectCrowd, measureLoad, type Load } from './crowd.ts'
import { handOver } from './hints.ts'
import { measureGetCosts } from './http.ts'
import { backAfterOutage } from './outages.ts'
import { firstBehindDeleted } from './scans.ts'
import { grownRow, SCALE_COLUMNS, TIMES } from './table.ts'
import { measureViewers } from './viewers.ts'

type Measure = () => Promise<Row[]>

export const scale: Part = {
  name: 'scale',
  about: 'ten times the keys and the load, outages, viewers and HTTP; with --quick by counts alone',
  run: async ({ quick }: Scale, progress: BenchProgress): Promise<Section[]> => {
    const grown: readonly Measure[] = [loads, crowds, hints, scans, missed, wiped]
    const hard: readonly Measure[] = [outage, viewers, overHttp]
    progress.part('scale', quick ? 1 : 1 + grown.length + hard.length)
    progress.step('counts')
    const counted = await countedSection()
    if (quick) return [counted]
    const measure = async (all: readonly Measure[]): Promise<Row[]> => {
      const rows: Row[] = []
      for (const one of all) {
        progress.step(one.name)
        rows.push(...(await one()))
      }
      return rows
    }
    const notes = ['Growth: ten times the size against the usual one. Replicas and clients share the processors.']
    const title = 'Ten times the keys, ten times the load'
    return [
      counted,
      { part: 'scale', title, columns: SCALE_COLUMNS, rows: await measure(grown), notes },
      {
        part: 'scale',
        title: 'Outages, viewers and HTTP',
        columns: GOAL_COLUMNS,
        rows: await measure(hard),
        notes: [],
      },
    ]
  },
}

/** Measures at both sizes, one after the other. */
async function both<Of>(size: number, measure: (size: number) => Promise<Of>): Promise<readonly [Of, Of]> {
  return [await measure(size), await measure(TIMES * size)]
}

async function loads(): Promise<Row[]> {
  const [usual, tenfold] = await both(800, measureLoad)
  const name = 'calls answered a second, 800 in flight in each of 4 processes'
  const errors = ({ failed }: Load): number => Object.values(failed).reduce((sum, count) => sum + count, 0)
  const figures = { usual, tenfold }
  return [
    grownRow({ name, usual: usual.perSecond, tenfold: tenfold.perSecond, show: perSecond, figures }),
    {
      name: 'calls refused, replicas given up',
      cells: [usual, tenfold].map((load) => `${errors(load)}, ${load.givenUp}`).concat(''),
      figures,
    },
  ]
}

async function crowds(): Promise<Row[]> {
  const name = '90 clients connect at once'
  const usual = await connectCrowd(90)
  const tenfold = await connectCrowd(TIMES * 90).catch((error: unknown) => String(error))
  if (typeof tenfold === 'string') {
    return [{ name, cells: [span(usual * 1_000), 'not all can', ''], figures: { usual, tenfold } }]
  }
  return [grownRow({ name, usual: usual * 1_000, tenfold: tenfold * 1_000, show: span })]
}

async function hints(): Promise<Row[]> {
  const [usual, tenfold] = await both(50_000, handOver)
  const row = (name: string, of: keyof typeof usual): Row => {
    return grownRow({ name, usual: usual[of], tenfold: tenfold[of], show: perSecond })
  }
  return [
    row('writes while a replica is down, 50,000', 'writtenPerSecond'),
    row('hints of these handed over', 'handedOverPerSecond'),
  ]
}

async function scans(): Promise<Row[]> {
  const [usual, tenfold] = await both(10_000, firstBehindDeleted)
  const name = 'the first key behind 10,000 deleted ones'
  return [grownRow({ name, usual: usual * 1_000, tenfold: tenfold * 1_000, show: span })]
}

async function missed(): Promise<Row[]> {
  const writes = 10_000
  const measured = await both(100_000, (keys) => measureCatchUp({ keys, writes, quietMs: 3_000 }))
  return caughtUpRows(`a replica with 100,000 keys that missed ${writes} writes`, measured)
}

async function wiped(): Promise<Row[]> {
  const measured = await both(10_000, (keys) => measureCatchUp({ keys, writes: 1, isWiped: true, quietMs: 3_000 }))
  return caughtUpRows('a replica without its 10,000 keys', measured)
}

function caughtUpRows(name: string, [usual, tenfold]: readonly [CaughtUp, CaughtUp]): Row[] {
  const slower = (caughtUp: CaughtUp): number => worstP99Us(caughtUp) / caughtUp.before.p99Us
  const figures = { usual, tenfold }
  return [
    grownRow({ name, usual: usual.ms * 1_000, tenfold: tenfold.ms * 1_000, show: span, figures }),
    grownRow({
      name: 'p99 of calls meanwhile, against quiet',
      usual: slower(usual),
      tenfold: slower(tenfold),
      show: (ratio) => ratio.toFixed(2),
    }),
  ]
}

async function outage(): Promise<Row[]> {
  const ms = await backAfterOutage()
  return [
    goalRow({
      name: 'a loop that retries at once succeeds after 9 s without replicas',
      measured: span(ms * 1_000),
      against: span(1e6),
      goal: { ratio: ms / 1_000, relation: 'at most', bound: 1 },
      figures: { ms },
    }),
  ]
}

async function viewers(): Promise<Row[]> {
  const { alone, watched, heldBytes } = await measureViewers(100)
  return [
    goalRow({
      name: `processor time of a call with 100 viewers of /events that read nothing (${bytes(heldBytes)} held)`,
      measured: span(watched.cpuUs),
      against: span(alone.cpuUs),
      goal: { ratio: watched.cpuUs / alone.cpuUs, relation: 'at most', bound: 2 },
      figures: { alone, watched, heldBytes },
    }),
  ]
}

async function overHttp(): Promise<Row[]> {
  const costs = await measureGetCosts(20_000)
  const { library, http, node } = costs
  return [
    goalRow({
      name: `processor time of a get over HTTP beyond Node's server (${span(node)}), against the library's`,
      measured: span(http - node),
      against: span(library),
      goal: { ratio: (http - node) / library, relation: 'at most', bound: 2 },
      figures: { ...costs },
    }),
  ]
}
