/**
 * Measures one setting of the headline in virtual time: its calls in a healthy cluster, and which of them survive a fault.
 *
 * Each visitor has a key of its own and makes one request at a time. So a read is stale exactly if it lacks the visitor's last write.
 */
import type { MapOptions, ReplicatedMap } from '../../../api/maps/map.ts'
import { Random } from '../../../core/base/random.ts'
import { withWorlds, type RunWorld, type VirtualWorld } from '../../virtual/world.ts'
import { nowNs } from '../harness/caller.ts'
import { LatencyRecorder, type Latencies } from '../harness/latency-recorder.ts'
import { TIMING } from '../harness/station.ts'
import { openLab, type Lab } from '../matrix/lab.ts'
import type { Profile } from '../matrix/profiles.ts'
import { SITUATIONS, type Situation } from '../matrix/situations.ts'

export const PAUSE_MS_MAX = 50
const VISITORS = 30
const REQUESTS_OF_VISITOR = 40
export const REQUESTS: number = VISITORS * REQUESTS_OF_VISITOR
/** The time after which every process has noticed a fault. */
const NOTICED_MS = 4 * TIMING.heartbeatMs

const REPLICAS = ['dublin', 'frankfurt', 'virginia']

/** The round trips are those between three regions of AWS. docs/reference/benchmarks.md names their source. */
export const REGIONS: Profile = {
  name: 'atlantic',
  title: 'Dublin, Frankfurt and Virginia',
  about: 'round trips of 20, 81 and 89 ms',
  zones: ['ie', 'de', 'us'],
  nearMs: 0.25,
  farMs: 0,
  farMsBetween: { 'de ie': 20 / 2, 'ie us': 81 / 2, 'de us': 89 / 2 },
  flushMs: 0.5,
}

/** The calls that succeed, whichever replica the fault hits. */
export interface Served {
  readonly reads: boolean
  readonly writes: boolean
}

interface Visits {
  readonly read: Latencies
  readonly write: Latencies
  /** The mean time of a read and a write together. */
  readonly requestUs: number
  readonly staleReads: number
  /** Whether all receipts have said `strict`, which rules stale reads out. */
  readonly isStrict: boolean
}

export interface Trial extends Visits {
  /** What the other processes are served while one is dead. */
  readonly withReplicaDown: Served
  /** What a process is served while it is cut off from the others. */
  readonly inMinority: Served
}

interface Plan {
  readonly options: MapOptions<number>
  readonly seed: number
  /** Ends the visits early. Each visitor still makes one request. */
  readonly signal: AbortSignal | undefined
}

export function trialOf(plan: Plan): Promise<Trial> {
  return withWorlds(async (runWorld) => ({
    withReplicaDown: await servedDespite('dead', plan, runWorld),
    inMinority: await servedDespite('partition', plan, runWorld),
    ...(await runWorld(plan.seed, async (world) => visit(await openSite(world, plan, 'none'), plan))),
  }))
}

interface Site extends Pick<Lab, 'sleep' | 'faults'> {
  /** The handle of each replica's process. */
  readonly maps: readonly ReplicatedMap<number>[]
}

async function openSite(
  world: VirtualWorld,
  { options }: Plan,
  trouble: Situation['trouble'],
  victims: readonly string[] = [],
): Promise<Site> {
  const situation = SITUATIONS.find((one) => one.trouble === trouble) as Situation
  const setting = { replicas: REPLICAS.length, named: REPLICAS }
  const { stores, sleep, faults } = await openLab(
    world,
    { setting, profile: REGIONS, situation, caller: 'node' },
    { victims },
  )
  const maps = stores.map((store) => store.map<number>('sessions', options))
  for (const map of maps) await map.set('known', 0)
  await sleep(TIMING.heartbeatMs)
  return { maps, sleep, faults }
}

async function visit({ maps, sleep }: Site, { seed, signal }: Plan): Promise<Visits> {
  const random = new Random(seed)
  const [reads, writes] = [new LatencyRecorder(), new LatencyRecorder()]
  const sums = { us: 0, staleReads: 0, isStrict: true }
  const timed = async <T>(recorder: LatencyRecorder, call: () => Promise<T>): Promise<T> => {
    const startNs = nowNs()
    const result = await call()
    const us = (nowNs() - startNs) / 1000
    recorder.record(us)
    sums.us += us
    return result
  }
  const browse = async (visitor: number, draws: Random): Promise<void> => {
    const key = `visitor-${visitor}`
    let at = visitor % maps.length
    await maps[at]?.set(key, 0)
    for (let written = 0; written < REQUESTS_OF_VISITOR; written++) {
      await sleep(PAUSE_MS_MAX * draws.fraction())
      at = (at + 1 + Math.floor((maps.length - 1) * draws.fraction())) % maps.length
      const map = maps[at] as ReplicatedMap<number>
      const { value, receipt } = await timed(reads, () => map.details(key))
      const { strict } = await timed(writes, () => map.set(key, written + 1))
      if (value !== written) sums.staleReads++
      sums.isStrict &&= receipt.strict && strict
      if (signal?.aborted === true) return
    }
  }
  await Promise.all(Array.from({ length: VISITORS }, (_, visitor) => browse(visitor, random.fork())))
  const { us, staleReads, isStrict } = sums
  return { read: reads.summary(), write: writes.summary(), requestUs: us / reads.samples, staleReads, isStrict }
}

async function servedDespite(trouble: 'dead' | 'partition', plan: Plan, runWorld: RunWorld): Promise<Served> {
  const served = { reads: true, writes: true }
  for (const victim of REPLICAS) {
    await runWorld(plan.seed, async (world) => {
      const { maps, sleep, faults } = await openSite(world, plan, trouble, [victim])
      await faults[trouble]()
      await sleep(NOTICED_MS)
      for (const map of maps.filter((_, at) => (REPLICAS[at] === victim) === (trouble === 'partition'))) {
        const [read, write] = await Promise.allSettled([map.get('known'), map.set('new', 1)])
        served.reads &&= read.status === 'fulfilled'
        served.writes &&= write.status === 'fulfilled'
      }
    })
  }
  return served
}
