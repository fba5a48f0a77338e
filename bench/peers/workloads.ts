/**
 * The rows that are no single call: an import, and the default map under pressure beside itself at rest.
 */
import { startCluster, type BenchCluster } from '../../src/tools/bench/harness/cluster.ts'
import type { Latencies } from '../../src/tools/bench/harness/latency-recorder.ts'
import { span } from '../../src/tools/bench/report/section.ts'
import { IN_FLIGHT, STRIDE } from '../harness/cells.ts'
import { countdown, throughput } from '../harness/load.ts'
import { perSecond } from '../harness/units.ts'
import { measureCatchUp, worstP99Us, type Absence, type CaughtUp } from '../repair/catch-up.ts'
import { CROWD, loadFor, withProcesses, type Load } from '../scale/crowd.ts'
import { handOver } from '../scale/hints.ts'
import type { PacedLoad } from './caller-process.ts'
import { measureImport } from './import.ts'
import { MANY, userKey, userOf, type User } from './records.ts'
import type { Result, WorkloadPlan } from './result.ts'
import { Stores } from './stores.ts'

export interface Workload {
  /** Its name for `--rows`. */
  readonly id: string
  /** The rounds of a full run. Those that take many seconds have fewer than nine. */
  readonly rounds: number
  /** Programs that have to be installed. It reads their processor time from Linux's `/proc`. */
  readonly programs?: readonly string[]
  /** Whether it runs only when `--rows` names it. */
  readonly isOptional?: true
  readonly measure: (plan: WorkloadPlan) => Promise<Result[]>
}

export const WORKLOADS: readonly Workload[] = [
  { id: 'import', rounds: 3, programs: ['redis-server', 'redis-cli'], measure: measureImport },
  { id: 'overload', rounds: 5, measure: overload },
  { id: 'catch-up', rounds: 3, measure: catchUp },
  { id: 'million-keys', rounds: 9, measure: millionKeys },
  { id: 'tail', rounds: 5, isOptional: true, measure: tail },
  { id: 'wiped', rounds: 1, isOptional: true, measure: wiped },
  { id: 'hints', rounds: 1, isOptional: true, measure: hints },
]

const count = (value: number): string => value.toLocaleString('en')
const spanOfMs = (ms: number): string => span(1_000 * ms)

async function inRounds<Figures>(
  { rounds, onRound }: WorkloadPlan,
  measure: () => Promise<Figures>,
): Promise<Figures[]> {
  const all: Figures[] = []
  for (let round = 0; round < rounds; round++) {
    onRound(round)
    all.push(await measure())
  }
  return all
}

function overload(plan: WorkloadPlan): Promise<Result[]> {
  // Calls time out after five seconds, and the queue is in its steady state only then.
  const heavyTimes = plan.quick ? { warmMs: 1_000, forMs: 2_000 } : { warmMs: 4_000, forMs: 5_000 }
  return withProcesses(1, async ({ ask }) => {
    await loadFor(ask, { inFlight: CROWD.usual, warmMs: 0, forMs: plan.quick ? 1_000 : 2_000 })
    const rounds = await inRounds(plan, async (): Promise<{ usual: Load; heavy: Load }> => ({
      usual: await loadFor(ask, { inFlight: CROWD.usual, warmMs: 1_500, forMs: 1_500 }),
      heavy: await loadFor(ask, { inFlight: CROWD.heavy, ...heavyTimes }),
    }))
    const result: Result = {
      title: `good answers with ${CROWD.processes} × ${count(CROWD.heavy)} in flight`,
      against: `${CROWD.processes} × ${CROWD.usual}`,
      of: rounds.map(({ heavy }) => heavy.perSecond),
      to: rounds.map(({ usual }) => usual.perSecond),
      show: perSecond,
      compared: 'rate',
      details: rounds,
    }
    return [result]
  })
}

/** Without another build, the 99th percentile stands against the median. */
async function tail(plan: WorkloadPlan): Promise<Result[]> {
  const load: PacedLoad = { kind: 'paced', perSecond: 500, forMs: plan.quick ? 1_000 : 4_000 }
  const stores = new Stores('disk', plan.otherBuild)
  const measure = async (isOtherBuild: boolean): Promise<Latencies> => {
    const { callers } = await stores.get('fleet', isOtherBuild)
    return (await callers.client.ask(load)) as Latencies
  }
  const pair = async (): Promise<{ readonly ours: number; readonly theirs: number }> => {
    const { p50Us, p99Us } = await measure(false)
    return { ours: p99Us, theirs: plan.otherBuild === undefined ? p50Us : (await measure(true)).p99Us }
  }
  try {
    // The first pair warms up.
    await pair()
    const rounds = await inRounds(plan, pair)
    const result: Result = {
      title: `open() in a fleet: p99 at ${load.perSecond} calls a second`,
      against: plan.otherBuild === undefined ? 'their median' : 'other build',
      of: rounds.map(({ ours }) => ours),
      to: rounds.map(({ theirs }) => theirs),
      show: span,
    }
    return [result]
  } finally {
    await stores.close()
  }
}

async function catchUp(plan: WorkloadPlan): Promise<Result[]> {
  const absence: Absence = { writes: plan.quick ? 10_000 : 30_000, quietMs: plan.quick ? 1_500 : 3_000 }
  const rounds = await inRounds(plan, () => measureCatchUp(absence))
  const time: Result = {
    title: `catching up on ${count(absence.writes)} missed sets`,
    against: 'writing them',
    of: rounds.map(({ ms }) => ms),
    to: rounds.map(({ writeMs }) => writeMs),
    show: spanOfMs,
    compared: 'time',
  }
  return [time, tailOf('p99 of calls while a replica catches up', rounds)]
}

async function wiped(plan: WorkloadPlan): Promise<Result[]> {
  const keys = plan.quick ? 20_000 : 1_000_000
  const rounds = await inRounds(plan, () => measureCatchUp({ keys, writes: 1, isWiped: true, quietMs: 3_000 }))
  const time: Result = {
    title: `refilling a wiped replica with ${count(keys)} keys`,
    against: 'writing them',
    of: rounds.map(({ ms }) => ms),
    to: rounds.map(({ fillMs }) => fillMs),
    show: spanOfMs,
  }
  return [time, tailOf('p99 of calls while a wiped replica refills', rounds)]
}

/** The worst two seconds of each round. */
function tailOf(title: string, rounds: readonly CaughtUp[]): Result {
  const [of, to] = [rounds.map(worstP99Us), rounds.map(({ before }) => before.p99Us)]
  return { title, against: 'at rest', of, to, show: span, compared: 'time', details: rounds }
}

async function hints(plan: WorkloadPlan): Promise<Result[]> {
  const writes = plan.quick ? 10_000 : 100_000
  const rounds = await inRounds(plan, () => handOver(writes))
  const [of, to] = [rounds.map((one) => one.handedOverPerSecond), rounds.map((one) => one.writtenPerSecond)]
  return [{ title: `hinted handoff after ${count(writes)} sets`, against: 'writing them', of, to, show: perSecond }]
}

const FEW_KEYS = 10_000

async function millionKeys(plan: WorkloadPlan): Promise<Result[]> {
  const keys = plan.quick ? 50_000 : 1_000_000
  const [large, small] = await Promise.all([startCluster({ storage: 'memory' }), startCluster({ storage: 'memory' })])
  try {
    const [amongMany, amongFew] = [await setCost(large, keys), await setCost(small, FEW_KEYS)]
    const forMs = plan.quick ? 200 : 400
    for (const warm of [amongMany, amongFew]) await warm(5 * forMs)
    const rounds = await inRounds(plan, async () => ({ many: await amongMany(forMs), few: await amongFew(forMs) }))
    const result: Result = {
      title: `processor time of a set in the replicas, ${count(keys)} keys`,
      against: `${count(FEW_KEYS)} keys`,
      of: rounds.map(({ many }) => many),
      to: rounds.map(({ few }) => few),
      show: span,
      compared: 'time',
    }
    return [result]
  } finally {
    await Promise.all([large.close(), small.close()])
  }
}

/** Fills the cluster. The function that it returns sets keys from all over the map, and gives the replicas' µs for each. */
async function setCost(cluster: BenchCluster, keys: number): Promise<(forMs: number) => Promise<number>> {
  const users = (await cluster.client()).map<User>('users')
  const batchOf = (batch: number) =>
    Array.from({ length: MANY }, (_, at) => [userKey(batch * MANY + at), userOf(at)] as const)
  await countdown((batch) => users.setMany(batchOf(batch)), { count: keys / MANY, inFlight: 8 })
  let sets = 0
  const set = () => users.set(userKey((sets++ * STRIDE) % keys), userOf(sets))
  return async (forMs) => {
    const [setsBefore, beforeUs] = [sets, await cluster.cpuUs()]
    await throughput(set, { inFlight: IN_FLIGHT, warmMs: 0, forMs })
    return ((await cluster.cpuUs()) - beforeUs) / (sets - setsBefore)
  }
}
