/**
 * This store beside itself: a hundred times the keys, and a replica that has been away.
 */
import { startCluster, type Cluster } from '../../src/tools/bench/harness/cluster.ts'
import type { Progress } from '../../src/tools/bench/report/progress.ts'
import {
  GOAL_COLUMNS,
  goalRow,
  span,
  type Row,
  type Scale,
  type Section,
} from '../../src/tools/bench/report/section.ts'
import { IN_FLIGHT, KEYS, keyNamed, lwwOf, STRIDE, VALUE } from '../harness/cells.ts'
import { countdown, throughput, type Operation } from '../harness/load.ts'
import { catchUp } from '../repair/catch-up.ts'
import { median, medianRatio } from '../harness/statistics.ts'

/** Runs for so long, and gives a figure. */
type Measure = (forMs: number) => Promise<number>

export function roundsOf({ quick }: Pick<Scale, 'quick'>): number {
  return quick ? 3 : 9
}

/** What cannot be measured is told, and the other rows stay. */
export async function besideItself(scale: Scale, progress: Progress): Promise<Section> {
  const rows: Row[] = []
  const failures: string[] = []
  const attempt = async (what: string, measure: () => Promise<Row | Row[]>): Promise<void> => {
    progress.tell(what)
    try {
      rows.push(...[await measure()].flat())
    } catch (error) {
      failures.push(`The rows of ${what} are left out: ${(error as Error).message}`)
    }
  }
  await attempt('many keys', () => manyKeys(scale))
  await attempt('catching up', () => catchUp(scale, progress, scale.quick ? 1 : roundsOf(scale)))
  const notes = ['Processor time is that of the three replicas together.']
  return { part: 'peers', title: 'Beside itself', columns: GOAL_COLUMNS, rows, notes, failures }
}

async function inPairs(one: Measure, other: Measure, { quick }: Scale): Promise<{ of: number[]; to: number[] }> {
  const forMs = quick ? 300 : 1000
  for (const warm of [one, other]) await warm(3 * forMs)
  const figures = { of: [] as number[], to: [] as number[] }
  for (let round = 0; round < roundsOf({ quick }); round++) {
    figures.of.push(await one(forMs))
    figures.to.push(await other(forMs))
  }
  return figures
}

async function manyKeys(scale: Scale): Promise<Row> {
  const keys = KEYS * (scale.quick ? 10 : 100)
  const [large, small] = [await startCluster({ storage: 'memory' }), await startCluster({ storage: 'memory' })]
  try {
    const figures = await inPairs(await putCost(large, keys), await putCost(small, KEYS), scale)
    return goalRow({
      name: `processor time of a put with ${keys} keys (against ${KEYS})`,
      measured: span(median(figures.of)),
      against: span(median(figures.to)),
      goal: { ratio: medianRatio(figures), relation: 'at most', bound: 1.3 },
      figures,
    })
  } finally {
    await Promise.all([large.close(), small.close()])
  }
}

/** Fills the cluster. The figure is for puts all over the keys, in microseconds of the replicas, which alone hold them. */
async function putCost(cluster: Cluster, keys: number): Promise<Measure> {
  const keyspace = lwwOf(await cluster.client())
  const count = Math.max(keys, 10 * KEYS)
  await countdown((index) => keyspace.put(keyNamed(index % keys), VALUE), { count, inFlight: IN_FLIGHT })
  let puts = 0
  const put: Operation = () => keyspace.put(keyNamed((puts++ * STRIDE) % keys), VALUE)
  return async (forMs) => {
    const [putsBefore, beforeUs] = [puts, await cluster.cpuUs()]
    await throughput(put, { inFlight: IN_FLIGHT, warmMs: 0, forMs })
    return ((await cluster.cpuUs()) - beforeUs) / (puts - putsBefore)
  }
}
