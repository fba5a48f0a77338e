/**
 * Updates of one CP key by 16 callers: of one client, which queues them, and of 16 clients, whose ballots compete.
 */
import type { Client } from '../../src/index.ts'
import { startCluster } from '../../src/tools/bench/harness/cluster.ts'
import type { BenchProgress } from '../../src/tools/bench/report/progress.ts'
import { GOAL_COLUMNS, goalRow, type Row, type Scale, type Section } from '../../src/tools/bench/report/section.ts'
import { throughput } from '../harness/load.ts'
import { perSecond } from '../harness/units.ts'

const CALLERS = 16
const PER_SECOND_MIN = 1_000

export async function measureContention({ quick }: Scale, progress: BenchProgress): Promise<Section> {
  progress.step('updates of one key')
  const cluster = await startCluster({ storage: 'memory' })
  try {
    const clients = await Promise.all(Array.from({ length: CALLERS }, () => cluster.client()))
    const forMs = quick ? 500 : 5_000
    const rows = [
      await increments(`${CALLERS} callers of one client`, clients.slice(0, 1), forMs),
      await increments(`${CALLERS} clients`, clients, forMs),
    ]
    return { part: 'leaders', title: 'Updates of one key in memory', columns: GOAL_COLUMNS, rows, notes: [] }
  } finally {
    await cluster.close()
  }
}

/** Throws unless each increment was applied exactly once. */
async function increments(name: string, clients: readonly Client[], forMs: number): Promise<Row> {
  const maps = clients.map((client) => client.map<number>('counters', { mode: 'cp' }))
  let acknowledged = 0
  const increment = async (worker: number): Promise<void> => {
    await maps[worker % maps.length]?.update(name, (n = 0) => n + 1, { timeoutMs: 60_000 })
    acknowledged++
  }
  const speed = await throughput(increment, { inFlight: CALLERS, warmMs: forMs / 2, forMs })
  const applied = await maps[0]?.get(name)
  if (applied !== acknowledged)
    throw new Error(`${name}: ${acknowledged} increments were acknowledged, and ${applied} applied`)
  return goalRow({
    name,
    measured: perSecond(speed.perSecond),
    against: perSecond(PER_SECOND_MIN),
    goal: { ratio: speed.perSecond / PER_SECOND_MIN, relation: 'at least', bound: 1 },
    figures: { ...speed },
  })
}
