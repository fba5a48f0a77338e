/**
 * A replica that was down while many keys were written: how long it takes to hold them all, and what the others' clients
 * notice of that.
 *
 * It is killed and comes back with its data on disk, or without. Nobody reads to repair it: the time is from its start
 * until it holds every key itself. Looking at a key costs the replica more than taking it, so only a sample is looked at
 * while it catches up, and all keys once the sample is there.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { fill, keyAt, lwwOf, VALUE } from '../harness/cells.ts'
import { seesAll, startCluster, type Cluster } from '../../src/tools/bench/harness/cluster.ts'
import type { Latencies } from '../../src/tools/bench/harness/latency-recorder.ts'
import { countdown, paced, type Operation } from '../harness/load.ts'
import type { Progress } from '../../src/tools/bench/report/progress.ts'
import { goalRow, span, type Row, type Scale } from '../../src/tools/bench/report/section.ts'
import { median, medianRatio } from '../harness/statistics.ts'

const PUTS = 100_000
const IN_FLIGHT = 256
/** The goals: catching up takes at most so many times as long as the puts, and slows calls by at most this. */
const TIME_RATIO_MAX = 2
const P99_RATIO_MAX = 2
const CALLS_PER_SECOND = 500
const LOOK_MS = 100
const SAMPLE_STRIDE = 31
const GIVE_UP_MS = 180_000
const DOWN = 'a'

/** What a replica misses, and what it took to bring it back. */
export interface Absence {
  /** Keys that all replicas hold before it is down. */
  readonly keys?: number
  readonly puts: number
  /** Whether it comes back without its data. */
  readonly isWiped?: boolean
  readonly quietMs: number
}

export interface CaughtUp {
  readonly puts: number
  readonly putMs: number
  readonly ms: number
  readonly before: Latencies
  readonly during: readonly Latencies[]
}

/** Each round has a new cluster, and its own puts and quiet calls to be compared with. */
export async function catchUp({ quick }: Scale, progress: Progress, rounds = 1): Promise<Row[]> {
  const puts = quick ? PUTS / 10 : PUTS
  progress.step(`a replica that was down for ${puts} puts`)
  const measured: CaughtUp[] = []
  for (let round = 0; round < rounds; round++) {
    if (rounds > 1) progress.tell(`catching up, round ${round + 1} of ${rounds}`)
    measured.push(await measureCatchUp({ puts, quietMs: quick ? 1_500 : 4_000 }))
  }
  return rowsOf(puts, measured)
}

export async function measureCatchUp({ keys = 0, puts, isWiped = false, quietMs }: Absence): Promise<CaughtUp> {
  const cluster = await startCluster({ storage: 'durable' })
  try {
    const client = await cluster.client()
    const keyspace = lwwOf(client)
    await fill(keyspace)
    await countdown((index) => keyspace.put(`held-${index}`, VALUE), { count: keys, inFlight: IN_FLIGHT })
    const call: Operation = (_, turn) => (turn % 2 === 0 ? keyspace.put(keyAt(turn), VALUE) : keyspace.get(keyAt(turn)))
    await paced(call, { perSecond: CALLS_PER_SECOND, forMs: 1_000 })
    const before = await paced(call, { perSecond: CALLS_PER_SECOND, forMs: quietMs })
    cluster.signal(DOWN, 'SIGKILL')
    const putAt = performance.now()
    await countdown((index) => keyspace.put(`missed-${index}`, VALUE), { count: puts, inFlight: IN_FLIGHT })
    const putMs = performance.now() - putAt
    const startedAt = performance.now()
    await cluster.restart(DOWN, { isWiped })
    const counts = { 'missed-': puts, 'held-': isWiped ? keys : 0 }
    const sampled = new AbortController()
    const looking = caughtUp(cluster, counts, SAMPLE_STRIDE).finally(() => sampled.abort())
    const during: Latencies[] = []
    const calls = async (): Promise<void> => {
      const { signal } = sampled
      do during.push(await paced(call, { perSecond: CALLS_PER_SECOND, forMs: 2_000, signal }))
      while (!signal.aborted)
    }
    await Promise.all([looking, calls()])
    await sleep(LOOK_MS)
    const ms = (await caughtUp(cluster, counts, 1)) - startedAt
    await seesAll(client)
    return { puts, putMs, ms, before, during }
  } finally {
    await cluster.close()
  }
}

/** When the look began that found the replica to hold so many numbered keys of each prefix, of which it tries one in `stride`. */
async function caughtUp(cluster: Cluster, counts: Readonly<Record<string, number>>, stride: number): Promise<number> {
  let lookedAt = performance.now()
  const giveUpAt = lookedAt + GIVE_UP_MS
  for (const [prefix, count] of Object.entries(counts)) {
    for (let from = 0; from < count;) {
      from = (await cluster.ask(DOWN, { kind: 'holds', keyspace: 'lww', prefix, from, stride })) as number
      if (from >= count) break
      if (lookedAt > giveUpAt) throw new Error(`a replica that was down has not caught up after ${GIVE_UP_MS} ms`)
      await sleep(LOOK_MS)
      lookedAt = performance.now()
    }
  }
  return lookedAt
}

function rowsOf(puts: number, rounds: readonly CaughtUp[]): Row[] {
  const times = { of: rounds.map(({ ms }) => ms), to: rounds.map(({ putMs }) => putMs) }
  const tails = {
    of: rounds.map(({ during }) => Math.max(...during.map(({ p99Us }) => p99Us))),
    to: rounds.map(({ before }) => before.p99Us),
  }
  return [
    goalRow({
      name: `caught up after ${puts} puts`,
      measured: span(median(times.of) * 1_000),
      against: span(median(times.to) * 1_000),
      goal: { ratio: medianRatio(times), relation: 'at most', bound: TIME_RATIO_MAX },
      figures: { puts, putMs: times.to, catchUpMs: times.of },
    }),
    goalRow({
      name: `p99 of calls meanwhile, the worst two seconds, ${CALLS_PER_SECOND} a second`,
      measured: span(median(tails.of)),
      against: span(median(tails.to)),
      goal: { ratio: medianRatio(tails), relation: 'at most', bound: P99_RATIO_MAX },
      figures: { before: rounds.map(({ before }) => before), during: rounds.map(({ during }) => during) },
    }),
  ]
}
