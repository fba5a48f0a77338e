/**
 * Many calls and many clients at once, from several processes.
 */
import { Child } from '../../src/tools/processes/child.ts'
import { startCluster, type BenchCluster } from '../../src/tools/bench/harness/cluster.ts'
import type { ClientQuestion, Ended } from './client-process.ts'

/** Client processes, and the calls that each has in flight at the usual load and at ten times what the cluster can take. */
export const CROWD = { processes: 4, usual: 100, heavy: 8_000 } as const
const FOR_MS = 6_000
const WARM_MS = 2_000

export interface Load {
  readonly perSecond: number
  /** Calls that failed, by code of the error. */
  readonly failed: Readonly<Record<string, number>>
  readonly givenUp: number
}

/** Each process keeps so many calls in flight. */
export async function measureLoad(inFlight: number): Promise<Load> {
  return withProcesses(1, ({ ask }) => loadFor(ask, { inFlight, warmMs: WARM_MS, forMs: FOR_MS }))
}

export async function loadFor(
  ask: Ask,
  times: { readonly inFlight: number; readonly warmMs: number; readonly forMs: number },
): Promise<Load> {
  // The first load of a process fills its map, and all have to be done with that before any is timed.
  await ask({ kind: 'load', inFlight: 0, warmMs: 0, forMs: 0 })
  const ended = (await ask({ kind: 'load', ...times })) as Ended[]
  const sum = (of: 'perSecond' | 'givenUp'): number => ended.reduce((all, one) => all + one[of], 0)
  const failed = addCounts(ended.map((one) => one.failed))
  return { perSecond: sum('perSecond'), failed, givenUp: sum('givenUp') }
}

export function addCounts(all: readonly Readonly<Record<string, number>>[]): Record<string, number> {
  const sums: Record<string, number> = {}
  for (const [name, count] of all.flatMap((counts) => Object.entries(counts))) sums[name] = (sums[name] ?? 0) + count
  return sums
}

/** The time until all of so many clients reach every replica, in milliseconds. */
export async function connectCrowd(clients: number): Promise<number> {
  return withProcesses(clients / CROWD.processes, async ({ connectedMs }) => Math.max(...connectedMs))
}

/** Asks every process. */
type Ask = (question: ClientQuestion) => Promise<unknown[]>

export interface Crowd {
  readonly cluster: BenchCluster
  readonly ask: Ask
  /** The time that the clients of each process took to connect. */
  readonly connectedMs: readonly number[]
}

/** Runs with so many clients in each process, and three replicas on disk. */
export async function withProcesses<Of>(clients: number, run: (crowd: Crowd) => Promise<Of>): Promise<Of> {
  const cluster = await startCluster({ storage: 'durable' })
  const processes = Array.from({ length: CROWD.processes }, (_, index) => {
    return new Child({ module: 'client-process', beside: import.meta.url, name: `client ${index}` })
  })
  const ask: Ask = (question) => Promise.all(processes.map((child) => child.ask(question)))
  try {
    const connectedMs = await ask({ kind: 'connect', urls: cluster.urls, clients: Math.ceil(clients) })
    return await run({ cluster, ask, connectedMs: connectedMs as number[] })
  } finally {
    await Promise.all(processes.map((child) => child.stop()))
    await cluster.close()
  }
}
