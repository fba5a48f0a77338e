/**
 * This store beside itself: what siblings cost, a hundred times the keys, and a replica that has been away.
 */
import { startCluster, type Cluster } from '../../src/bench/cluster.ts'
import type { Progress } from '../../src/bench/progress.ts'
import { GOAL_COLUMNS, goalRow, perSecond, span, type Row, type Scale, type Section } from '../../src/bench/section.ts'
import { IN_FLIGHT, KEYS, keyNamed, lwwOf, putOf, siblingPutOf, siblingsOf, STRIDE, VALUE } from '../cells.ts'
import { countdown, throughput, type Operation } from '../load.ts'
import { catchUp } from '../repair/catch-up.ts'
import { median, medianRatio } from '../statistics.ts'

/** Runs for so long, and gives a figure. */
type Measure = (forMs: number) => Promise<number>

export async function besideItself(scale: Scale, progress: Progress): Promise<Section> {
  progress.step('many keys')
  const rows = [await manyKeys(scale)]
  progress.step('siblings')
  rows.push(await siblings(scale), ...(await catchUp(scale, progress)))
  const notes = ['Processor time is that of the client and the three replicas together. Catching up is measured once.']
  return { part: 'peers', title: 'Beside itself', columns: GOAL_COLUMNS, rows, notes }
}

async function inPairs(one: Measure, other: Measure, { quick }: Scale): Promise<{ of: number[]; to: number[] }> {
  const forMs = quick ? 300 : 1000
  for (const warm of [one, other]) await warm(4 * forMs)
  const figures = { of: [] as number[], to: [] as number[] }
  for (let round = 0; round < (quick ? 3 : 9); round++) {
    figures.of.push(await one(forMs))
    figures.to.push(await other(forMs))
  }
  return figures
}

function rateOf(operation: Operation): Measure {
  return async (forMs) => (await throughput(operation, { inFlight: IN_FLIGHT, warmMs: forMs / 10, forMs })).perSecond
}

async function siblings(scale: Scale): Promise<Row> {
  const cluster = await startCluster({ storage: 'memory' })
  try {
    const client = await cluster.client()
    const put = siblingPutOf(siblingsOf(client), () => client.session())
    const figures = await inPairs(rateOf(put), rateOf(putOf(lwwOf(client))), scale)
    return goalRow({
      name: 'put with siblings (against lww)',
      measured: perSecond(median(figures.of)),
      against: perSecond(median(figures.to)),
      goal: { ratio: medianRatio(figures), relation: 'at least', bound: 0.6 },
      figures,
    })
  } finally {
    await cluster.close()
  }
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

/** Fills the cluster. The figure is in microseconds, for puts all over the keys. */
async function putCost(cluster: Cluster, keys: number): Promise<Measure> {
  const keyspace = lwwOf(await cluster.client())
  await countdown((index) => keyspace.put(keyNamed(index), VALUE), { count: keys, inFlight: IN_FLIGHT })
  let puts = 0
  const put: Operation = () => keyspace.put(keyNamed((puts++ * STRIDE) % keys), VALUE)
  return async (forMs) => {
    const [putsBefore, beforeUs] = [puts, await cluster.cpuUs()]
    const { cpuUsPerCall } = await throughput(put, { inFlight: IN_FLIGHT, warmMs: 0, forMs })
    return cpuUsPerCall + ((await cluster.cpuUs()) - beforeUs) / (puts - putsBefore)
  }
}
