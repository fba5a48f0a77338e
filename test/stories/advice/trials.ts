/** Asks for advice under a load of the benchmark, then runs each setting under that load, and compares (src/core/advice/README.md). */
import type { Advice, AdvisedSetting } from '../../../src/index.ts'
import { openLab, type Lab } from '../../../src/tools/bench/matrix/lab.ts'
import { PROFILES } from '../../../src/tools/bench/matrix/profiles.ts'
import { play, type Cell } from '../../../src/tools/bench/matrix/run.ts'
import type { Setting } from '../../../src/tools/bench/matrix/settings.ts'
import { SITUATIONS } from '../../../src/tools/bench/matrix/situations.ts'
import { CellTotals, type CellResult } from '../../../src/tools/bench/matrix/tally.ts'
import { WORKLOADS, type Workload } from '../../../src/tools/bench/matrix/workloads.ts'
import { runVirtual } from '../../../src/tools/virtual/world.ts'

export interface Trial {
  readonly name: string
  readonly profile: string
  readonly load: Pick<Workload, 'keys' | 'choice'> & { readonly name?: string }
  readonly hasSlowReplica?: boolean
  /** How far the clocks of the first and the last replica are apart. */
  readonly skewMs?: number
  readonly isLww?: boolean
}

const RATE = 300
const DURATION_MS = 10_000
const SPREAD = { keys: 1_000, choice: 'uniform' } as const
const HOT = { keys: 10, choice: 'uniform' } as const

const NETWORKS = {
  'one rack': { profile: 'LAN' },
  'three regions': { profile: 'three-regions' },
  'one slow replica': { profile: 'LAN', hasSlowReplica: true },
  'clocks 50 ms apart': { profile: 'three-regions', skewMs: 50 },
}

/** The model was built against these. */
export const TUNED: readonly Trial[] = Object.entries(NETWORKS).flatMap(([name, network]) => [
  { name: `${name}, 1,000 keys`, ...network, load: SPREAD },
  { name: `${name}, 10 hot keys`, ...network, load: HOT },
])

/** The model was not fitted to these. */
export const UNTUNED: readonly Trial[] = [
  { name: "LinkedIn's disks, Zipfian keys", profile: 'LNKD-DISK', load: { keys: 1_000, choice: 'zipfian' } },
  { name: 'disks 75 ms apart, 95 % reads', profile: 'WAN', load: { name: 'ycsb-b', keys: 100, choice: 'zipfian' } },
  { name: 'one rack, lww, clocks 50 ms apart', profile: 'LAN', load: HOT, skewMs: 50, isLww: true },
]

type Pair = readonly [r: number, w: number]

const PAIRS: readonly Pair[] = [1, 2, 3].flatMap((r) => [1, 2, 3].map((w) => [r, w] as const))
/** The settings under which advice is asked: the default, and the weakest. */
const WATCHED: readonly Pair[] = [
  [2, 2],
  [1, 1],
]

/** One row of advice, beside what its setting really did. */
export interface Comparison {
  readonly label: string
  readonly advised: AdvisedSetting
  readonly truth: CellResult
}

export async function compare(trial: Trial): Promise<Comparison[]> {
  const truths = new Map<string, CellResult>()
  for (const pair of PAIRS) truths.set(pair.join(), (await run(trial, pair, 1)).result)
  const comparisons: Comparison[] = []
  for (const watched of WATCHED) {
    // Another seed gives other calls of the same load.
    const { advice } = await run(trial, watched, 2, (lab) =>
      lab.loader.advise(lab.keyspace, { durationMs: DURATION_MS }),
    )
    for (const advised of advice?.settings ?? []) {
      const truth = truths.get([advised.read, advised.write].join())
      const label = `r ${advised.read}, w ${advised.write} seen from ${watched.join(', ')}`
      if (truth !== undefined) comparisons.push({ label, advised, truth })
    }
  }
  return comparisons
}

function cellOf({ profile, load, hasSlowReplica, isLww }: Trial, [r, w]: Pair): Cell {
  const keyspace = { mode: 'ap', n: 3, r, w, conflicts: isLww === true ? 'lww' : 'siblings' } as const
  const setting: Setting = { name: 'trial', about: '', replicas: 3, keyspace, isMap: true, promises: [] }
  const workload = { ...named(WORKLOADS, load.name ?? 'ycsb-a'), ...load, rate: RATE, durationMs: DURATION_MS }
  const situation = named(SITUATIONS, hasSlowReplica === true ? 'one-slow' : 'healthy')
  return { setting, profile: named(PROFILES, profile), situation, workload, caller: 'node' }
}

function named<Item extends { readonly name: string }>(items: readonly Item[], name: string): Item {
  return items.find((item) => item.name === name) as Item
}

function run(
  trial: Trial,
  pair: Pair,
  seed: number,
  ask?: (lab: Lab) => Promise<Advice>,
): Promise<{ readonly result: CellResult; readonly advice: Advice | undefined }> {
  const cell = cellOf(trial, pair)
  const victims = trial.hasSlowReplica === true ? ['c'] : []
  return runVirtual({ seed }, async (world) => {
    const { skewMs = 0 } = trial
    for (const [at, id] of ['a', 'b', 'c'].entries()) world.machine(id).clock.setOffset((at * skewMs) / 2)
    const lab = await openLab(world, cell, { victims })
    let advice: Promise<Advice> | undefined
    // The run makes its callers when the keys are loaded.
    const stations = lab.stations.map((station): typeof station => async (opening, log) => {
      const opened = await station(opening, log)
      const newCaller = (): ReturnType<typeof opened.newCaller> => {
        advice ??= ask?.(lab)
        return opened.newCaller()
      }
      return { ...opened, newCaller }
    })
    const tally = new CellTotals(cell, { firstSeed: seed, victims })
    tally.add(seed, await play(cell, { ...lab, stations }, seed))
    return { result: tally.result(), advice: await advice }
  })
}

/** For each goal, the cells to which it applies, and those that miss it. */
export function verdictsOn(comparisons: readonly Comparison[]): Record<'inRange' | 'narrow' | 'medians', Verdict> {
  const ranges = comparisons.flatMap(({ label, advised: { stale }, truth: { staleShare } }) => {
    if (stale === 'never') return []
    const [low, high, truth] = [stale.low, stale.high, staleShare].map((share) => (100 * share).toFixed(2))
    return [{ ...stale, truth: staleShare, text: `${label}: ${low} to ${high} %, truly ${truth} %` }]
  })
  const medians = comparisons.flatMap(({ label, advised, truth }) =>
    (['read', 'write'] as const).map((side) => {
      const [ms = NaN, trueMs] = [advised[`${side}Ms`].p50, truth[side].p50Us / 1_000]
      return { ms, trueMs, text: `${label}: a ${side} takes ${ms} ms, truly ${trueMs.toFixed(3)} ms` }
    }),
  )
  const verdict = <One extends { text: string }>(all: One[], holds: (one: One) => boolean): Verdict => {
    return { cells: all.length, misses: all.filter((one) => !holds(one)).map(({ text }) => text) }
  }
  return {
    inRange: verdict(ranges, ({ low, high, truth }) => low <= truth && truth <= high),
    narrow: verdict(ranges, ({ high, truth }) => high <= 3 * truth + 0.005),
    medians: verdict(medians, ({ ms, trueMs }) => Math.abs(ms - trueMs) <= Math.max(0.2, 0.15 * trueMs)),
  }
}

export interface Verdict {
  readonly cells: number
  readonly misses: readonly string[]
}
