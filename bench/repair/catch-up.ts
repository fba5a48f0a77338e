/**
 * A replica that was down while many keys of a default map were set: how long it takes to hold them all, and what a client
 * notices of that.
 *
 * It is killed and comes back with its data on disk, or without. No read repairs it: the time is from its start until it
 * holds every key itself. Checking a key costs the replica more than receiving it, so only a sample is checked while it catches
 * up, and all keys once the sample is there.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { seesAll, startCluster, type BenchCluster } from '../../src/tools/bench/harness/cluster.ts'
import type { Latencies } from '../../src/tools/bench/harness/latency-recorder.ts'
import { countdown, paced, type Operation } from '../harness/load.ts'
import { KEYS, knownKey, present, userOf, type User } from '../peers/records.ts'

const MAP = 'users'
const IN_FLIGHT = 256
const CALLS_PER_SECOND = 500
const POLL_MS = 100
const SAMPLE_STRIDE = 31
const GIVE_UP_MS = 600_000
const DOWN = 'a'

export interface Absence {
  /** Keys that all replicas hold before it is down. */
  readonly keys?: number
  /** Keys that are set while it is down. */
  readonly writes: number
  /** Whether it comes back without its data. */
  readonly isWiped?: boolean
  readonly quietMs: number
}

export interface CaughtUp {
  /** The time to set `keys`, to set `writes`, and to catch up. */
  readonly fillMs: number
  readonly writeMs: number
  readonly ms: number
  readonly before: Latencies
  /** One for every two seconds. */
  readonly during: readonly Latencies[]
}

export function worstP99Us({ during }: CaughtUp): number {
  return Math.max(...during.map(({ p99Us }) => p99Us))
}

export async function measureCatchUp({ keys = 0, writes, isWiped = false, quietMs }: Absence): Promise<CaughtUp> {
  const cluster = await startCluster({ storage: 'durable' })
  try {
    const client = await cluster.client()
    const users = client.map<User>(MAP)
    const setAll = async (count: number, keyOf: (index: number) => string): Promise<number> => {
      const beganAt = performance.now()
      await countdown((index) => users.set(keyOf(index), userOf(index)), { count, inFlight: IN_FLIGHT })
      return performance.now() - beganAt
    }
    await setAll(2 * KEYS, knownKey)
    const fillMs = await setAll(keys, (index) => `held-${index}`)
    const call: Operation = (_, turn) => {
      return turn % 2 === 0 ? users.set(knownKey(turn), userOf(turn)) : users.get(knownKey(turn)).then(present)
    }
    await paced(call, { perSecond: 4 * CALLS_PER_SECOND, forMs: 1_500 })
    const before = await paced(call, { perSecond: CALLS_PER_SECOND, forMs: quietMs })
    cluster.signal(DOWN, 'SIGKILL')
    const writeMs = await setAll(writes, (index) => `missed-${index}`)
    const startedAt = performance.now()
    await cluster.restart(DOWN, { isWiped })
    const counts = { 'missed-': writes, 'held-': isWiped ? keys : 0 }
    const sampled = new AbortController()
    const polling = caughtUp(cluster, counts, SAMPLE_STRIDE).finally(() => sampled.abort())
    const during: Latencies[] = []
    const calls = async (): Promise<void> => {
      const { signal } = sampled
      do during.push(await paced(call, { perSecond: CALLS_PER_SECOND, forMs: 2_000, signal }))
      while (!signal.aborted)
    }
    await Promise.all([polling, calls()])
    await sleep(POLL_MS)
    const ms = (await caughtUp(cluster, counts, 1)) - startedAt
    await seesAll(client)
    return { fillMs, writeMs, ms, before, during }
  } finally {
    await cluster.close()
  }
}

/** Polls until the replica holds one in `stride` of the numbered keys of each prefix. Returns when the last poll began. */
async function caughtUp(
  cluster: BenchCluster,
  counts: Readonly<Record<string, number>>,
  stride: number,
): Promise<number> {
  let polledAt = performance.now()
  const giveUpAt = polledAt + GIVE_UP_MS
  for (const [prefix, count] of Object.entries(counts)) {
    for (let from = 0; from < count;) {
      from = (await cluster.ask(DOWN, { kind: 'holds', keyspace: MAP, prefix, from, stride })) as number
      if (from >= count) break
      if (polledAt > giveUpAt) throw new Error(`a replica that was down has not caught up after ${GIVE_UP_MS} ms`)
      await sleep(POLL_MS)
      polledAt = performance.now()
    }
  }
  return polledAt
}
