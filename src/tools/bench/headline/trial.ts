/**
 * Measures one setting of the headline in virtual time: its calls in a healthy cluster, and which of them survive a fault.
 *
 * Each visitor has a key of its own and makes one request at a time. So a read is stale exactly if it lacks the visitor's last write.
 */
import type { MapOptions, ReplicatedMap } from '../../../api/maps/map.ts'
import { Random } from '../../../core/base/random.ts'
import type { RunWorld, VirtualWorld } from '../../virtual/world.ts'
import { nowNs } from '../harness/caller.ts'
import { LatencyRecorder, type Latencies } from '../harness/latency-recorder.ts'
import { TIMING } from '../harness/station.ts'
import { openLab, type Lab } from '../matrix/lab.ts'
import { PAUSE_MS_MAX } from '../matrix/follow-ups.ts'
import { profileOf, type RoundTrips } from '../matrix/profiles.ts'
import { SITUATIONS, type Situation } from '../matrix/situations.ts'

const VISITORS = 30
const REQUESTS_OF_VISITOR = 40
export const REQUESTS: number = VISITORS * REQUESTS_OF_VISITOR
/** The time after which every process has noticed a fault. */
const NOTICED_MS = 4 * TIMING.heartbeatMs
/** So many keys are tried after a fault, since not all have the same replicas. */
const TRIED_KEYS = 12

export interface Plan {
  readonly options: MapOptions<number>
  /** The zone of each replica. Their ids are a, b, c and so on. */
  readonly zones: readonly string[]
  readonly roundTripsMs: RoundTrips
  readonly readPercent: number
  readonly seed: number
  /** Ends the visits early. Each visitor still makes one request. */
  readonly signal: AbortSignal | undefined
}

/** The calls of some processes. */
export interface Times {
  readonly read: Latencies
  readonly write: Latencies
  readonly meanUs: number
}

export interface Visits extends Times {
  readonly requests: number
  /** The mean time of a request. */
  readonly requestUs: number
  readonly staleReads: number
  /** Whether all receipts have said `strict`, which rules stale reads out. */
  readonly isStrict: boolean
  readonly byZone: Readonly<Record<string, Times>>
}

/** The shares of the calls that succeed. */
export interface Served {
  readonly reads: number
  readonly writes: number
}

interface Site extends Pick<Lab, 'sleep' | 'faults'> {
  /** The handle of each replica's process. */
  readonly maps: readonly ReplicatedMap<number>[]
}

const idAt = (at: number): string => String.fromCharCode(97 + at)

async function openSite(
  world: VirtualWorld,
  { options, zones, roundTripsMs }: Plan,
  trouble: Situation['trouble'],
  victims: readonly number[] = [],
): Promise<Site> {
  const situation = SITUATIONS.find((one) => one.trouble === trouble) as Situation
  const setting = { replicas: zones.length, zones }
  const { stores, sleep, faults } = await openLab(
    world,
    { setting, profile: profileOf(roundTripsMs), situation, caller: 'node' },
    { victims: victims.map(idAt) },
  )
  const maps = stores.map((store) => store.map<number>('sessions', options))
  for (const map of maps) await map.set('known', 0)
  await sleep(TIMING.heartbeatMs)
  return { maps, sleep, faults }
}

class Stopwatch {
  readonly #recorders = { read: new LatencyRecorder(), write: new LatencyRecorder() }
  us = 0

  record(side: 'read' | 'write', us: number): void {
    this.#recorders[side].record(us)
    this.us += us
  }

  get times(): Times {
    const { read, write } = this.#recorders
    return { read: read.summary(), write: write.summary(), meanUs: this.us / (read.samples + write.samples) }
  }
}

/** With as many reads as writes, each request makes both. Otherwise some requests leave the rarer call out. */
export function visitsOf(plan: Plan, runWorld: RunWorld): Promise<Visits> {
  const { seed, signal, zones, readPercent } = plan
  return runWorld(seed, async (world) => {
    const { maps, sleep } = await openSite(world, plan, 'none')
    const random = new Random(seed)
    const [all, byZone] = [new Stopwatch(), new Map(zones.map((zone) => [zone, new Stopwatch()]))]
    const sums = { requests: 0, staleReads: 0, isStrict: true }
    const timed = async <T>(side: 'read' | 'write', at: number, call: () => Promise<T>): Promise<T> => {
      const startNs = nowNs()
      const result = await call()
      for (const watch of [all, byZone.get(zones[at] as string)]) watch?.record(side, (nowNs() - startNs) / 1000)
      return result
    }
    const browse = async (visitor: number, draws: Random): Promise<void> => {
      const key = `visitor-${visitor}`
      const makes = (percent: number): boolean => percent >= 50 || draws.chance(percent / (100 - percent))
      let [at, written] = [visitor % maps.length, 0]
      await maps[at]?.set(key, written)
      for (let request = 0; request < REQUESTS_OF_VISITOR; request++) {
        await sleep(PAUSE_MS_MAX * draws.fraction())
        at = (at + 1 + Math.floor((maps.length - 1) * draws.fraction())) % maps.length
        const map = maps[at] as ReplicatedMap<number>
        const read = makes(readPercent) ? await timed('read', at, () => map.details(key)) : undefined
        if (read !== undefined && read.value !== written) sums.staleReads++
        const write = makes(100 - readPercent) ? await timed('write', at, () => map.set(key, ++written)) : undefined
        sums.isStrict &&= read?.receipt.strict !== false && write?.strict !== false
        sums.requests++
        if (signal?.aborted === true) return
      }
    }
    await Promise.all(Array.from({ length: VISITORS }, (_, visitor) => browse(visitor, random.fork())))
    const ofZones = Object.fromEntries([...byZone].map(([zone, { times }]) => [zone, times]))
    return { ...all.times, ...sums, requestUs: all.us / sums.requests, byZone: ofZones }
  })
}

/** What each process is served after these replicas were killed, or cut off from the others. A dead one is served nothing. */
export function servedDespite(
  { trouble, victims }: { readonly trouble: 'dead' | 'partition'; readonly victims: readonly number[] },
  plan: Plan,
  runWorld: RunWorld,
): Promise<readonly Served[]> {
  return runWorld(plan.seed, async (world) => {
    const { maps, sleep, faults } = await openSite(world, plan, trouble, victims)
    await faults[trouble]()
    await sleep(NOTICED_MS)
    const shareOf = async (call: (key: number) => Promise<unknown>): Promise<number> => {
      const outcomes = await Promise.allSettled(Array.from({ length: TRIED_KEYS }, (_, key) => call(key)))
      return outcomes.filter(({ status }) => status === 'fulfilled').length / TRIED_KEYS
    }
    const served: Served[] = []
    for (const [at, map] of maps.entries()) {
      if (trouble === 'dead' && victims.includes(at)) served.push({ reads: 0, writes: 0 })
      else {
        const reads = await shareOf((key) => map.get(`old-${key}`))
        served.push({ reads, writes: await shareOf((key) => map.set(`new-${at}-${key}`, 1)) })
      }
    }
    return served
  })
}
