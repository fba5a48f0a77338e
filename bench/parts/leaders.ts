/**
 * Keyspaces with a leader: the latency of a read under the lease at the leader, and the outage when the
 * leader goes.
 */
import type { Client, CpKeyspace, Node } from '../../src/index.ts'
import { keyFor, VALUE } from '../harness/cells.ts'
import { startCluster } from '../../src/tools/bench/harness/cluster.ts'
import { LatencyRecorder, type Latencies } from '../../src/tools/bench/harness/latency-recorder.ts'
import type { BenchProgress } from '../../src/tools/bench/report/progress.ts'
import {
  GOAL_COLUMNS,
  goalRow,
  span,
  type Part,
  type Row,
  type Scale,
  type Section,
} from '../../src/tools/bench/report/section.ts'
import { measureContention } from './contention.ts'
import { median } from '../harness/statistics.ts'

/** Three heartbeats of a second, and the voters' margin for clock drift. */
const LEASE_MS = 3_000 * 1.01
/** A round of an election, twice. */
const ELECTIONS_MS = 400
const KEYS = 1_000
const POLL_MS = 5
const READS_A_TURN = 1_000
const WAIT_MS = 60_000

function ledOf(store: Client | Node, name = 'led'): CpKeyspace<string> {
  return store.keyspace<string>(name, { mode: 'cp', leader: true })
}

export const leaders: Part = {
  name: 'leaders',
  about: 'CP keyspaces: reads under a lease, failover of a leader, and updates of one contended key',
  run: async (scale, progress) => {
    progress.part('leaders', 0)
    return [await measureLeaders(scale, progress), await measureContention(scale, progress)]
  },
}

async function measureLeaders({ quick }: Scale, progress: BenchProgress): Promise<Section> {
  progress.step('reads under the lease')
  const read = await leaseRead(quick ? 400 : 2_000)
  const times = quick ? 1 : 5
  const killed: number[] = []
  const closed: number[] = []
  for (let time = 0; time < times; time++) {
    progress.step(`the leader is killed, and closes, ${time + 1} of ${times}`)
    killed.push(await withoutLeader('killed'))
    closed.push(await withoutLeader('closed'))
  }
  return section(read, killed, closed)
}

/** At the node that leads, which is in this process. */
async function leaseRead(forMs: number): Promise<Latencies> {
  const cluster = await startCluster({ storage: 'memory', embedded: true })
  try {
    const keyspace = await ledHere(cluster.node as Node)
    for (let i = 0; i < KEYS; i++) await keyspace.put(keyFor(0, i), VALUE)
    await reads(keyspace, new LatencyRecorder(), forMs / 4)
    const recorder = new LatencyRecorder()
    await reads(keyspace, recorder, forMs)
    return recorder.summary()
  } finally {
    await cluster.close()
  }
}

/** One after the other. They end in the turn in which they begin, so a turn has to end now and then for renewals. */
async function reads(keyspace: CpKeyspace<string>, recorder: LatencyRecorder, forMs: number): Promise<void> {
  const endsAt = performance.now() + forMs
  for (let turn = 0; ; turn++) {
    if (turn % READS_A_TURN === 0) await new Promise((resolve) => setImmediate(resolve))
    const startedAt = performance.now()
    if (startedAt >= endsAt) return
    await keyspace.get(keyFor(0, turn % KEYS))
    recorder.record((performance.now() - startedAt) * 1000)
  }
}

/** Any voter may be elected, so this opens keyspaces until this node leads one. */
async function ledHere(node: Node): Promise<CpKeyspace<string>> {
  for (let number = 0; ; number++) {
    const keyspace = ledOf(node, `led-${number}`)
    await keyspace.get('k', { timeoutMs: WAIT_MS })
    if (keyspace.leader?.id === node.id) return keyspace
  }
}

/** Milliseconds from the end of the leader to the next write that is acknowledged. */
async function withoutLeader(how: 'killed' | 'closed'): Promise<number> {
  const cluster = await startCluster({ storage: 'durable' })
  try {
    const keyspace = ledOf(await cluster.client())
    await keyspace.put('k', VALUE, { timeoutMs: WAIT_MS })
    const before = await leaderOf(keyspace)
    // The end may come at any moment between two renewals.
    await new Promise((resolve) => setTimeout(resolve, 1_000 * Math.random()))
    let left = performance.now()
    if (how === 'killed') cluster.signal(before, 'SIGKILL')
    else void cluster.stop(before)
    for (;;) {
      const startedAt = performance.now()
      await keyspace.put('k', VALUE, { timeoutMs: WAIT_MS })
      const endedAt = performance.now()
      if (keyspace.leader !== undefined && keyspace.leader.id !== before) return endedAt - left
      // The old leader still answered.
      if (how === 'closed') left = Math.max(left, startedAt)
    }
  } finally {
    await cluster.close()
  }
}

async function leaderOf(keyspace: CpKeyspace<string>): Promise<string> {
  while (keyspace.leader === undefined) await new Promise((resolve) => setTimeout(resolve, POLL_MS))
  return keyspace.leader.id
}

function section(read: Latencies, killed: readonly number[], closed: readonly number[]): Section {
  const gone = (what: string, tookMs: readonly number[], boundMs: number): Row =>
    goalRow({
      name: `next write after the leader ${what}, median and worst`,
      measured: `${span(1000 * median(tookMs))}, ${span(1000 * Math.max(...tookMs))}`,
      against: span(1000 * boundMs),
      goal: { ratio: Math.max(...tookMs) / boundMs, relation: 'at most', bound: 1 },
      figures: { tookMs },
    })
  const rows = [
    goalRow({
      name: 'read under the lease, at the leader, p50',
      measured: span(read.p50Us),
      against: span(5),
      goal: { ratio: read.p50Us / 5, relation: 'at most', bound: 1 },
      figures: { ...read },
    }),
    gone('was killed', killed, LEASE_MS + ELECTIONS_MS),
    gone('closed', closed, 200),
  ]
  const notes = [
    'Heartbeats of a second, leases of three; the write is by a client, which has to hear of the new leader.',
  ]
  return { part: 'leaders', title: 'Leaders: N = 3, values of 128 bytes', columns: GOAL_COLUMNS, rows, notes }
}
