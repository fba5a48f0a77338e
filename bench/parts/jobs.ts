/** The round trips and bytes of calls that touch many keys, large values or one set. */
import { setTimeout as sleep } from 'node:timers/promises'
import { QuorateRateLimit, type Hits } from '../../src/adapters/express-rate-limit.ts'
import type { Node } from '../../src/index.ts'
import type { Part, Row } from '../../src/tools/bench/report/section.ts'
import { inRegions, THREE_REGIONS, type Regions } from '../links/regions.ts'
import { atMost, countedPart } from './counted.ts'

const ROUND_TRIP_MS = 20
const KEYS = 4_000
const MODES = ['ap', 'cp'] as const
type Mode = (typeof MODES)[number]
/** A CP write has two phases, and a CP scan needs three steps to leave out deleted keys (core/ap/register-scan.ts). */
const ROUND_TRIPS_MAX = {
  ap: { start: 24, follow: 26, clear: 22, beside: 5 },
  cp: { start: 24, follow: 32, clear: 24, beside: 8 },
} as const

const numbers = (length: number): number[] => Array.from({ length }, (_, at) => at)
const entries = (prefix: string, length: number): [string, number][] => numbers(length).map((at) => [prefix + at, at])

interface Fleet {
  readonly regions: Regions
  readonly caller: Node
  readonly other: Node
}

function inFleet(story: (fleet: Fleet) => Promise<readonly Row[]>): () => Promise<readonly Row[]> {
  const roundTrips = { 'eu-us': ROUND_TRIP_MS, 'as-us': ROUND_TRIP_MS, 'as-eu': ROUND_TRIP_MS }
  return () =>
    inRegions(async (regions) => {
      const { eu1: caller, us1: other } = await regions.members(THREE_REGIONS)
      return story({ regions, caller, other })
    }, roundTrips)
}

/** What the job has cost, once the replicas have come to rest. A failure ends the run. */
async function costOf(regions: Regions, job: () => Promise<unknown>): Promise<{ roundTrips: number; kB: number }> {
  await sleep(2_000)
  const { nowMs, crossedBytes } = regions
  await job()
  return { roundTrips: (regions.nowMs - nowMs) / ROUND_TRIP_MS, kB: (regions.crossedBytes - crossedBytes) / 1_000 }
}

function tripsAtMost(bound: number, name: string, { roundTrips }: { readonly roundTrips: number }): Row {
  return atMost(bound, { name, value: roundTrips, unit: 'round trips' })
}

async function take(events: AsyncIterator<unknown>, count: number): Promise<void> {
  for (let taken = 0; taken < count; taken++) await events.next()
}

async function watchers({ regions, caller, other }: Fleet, mode: Mode): Promise<readonly Row[]> {
  const [map, written] = [caller.map<number>('watched', { mode }), other.map<number>('watched', { mode })]
  await written.setMany(entries('key ', KEYS))
  const events = map.watch()
  const start = await costOf(regions, () => take(events, KEYS))
  const changed = entries('key ', KEYS).map(([key]) => [key, -1] as const)
  const follow = await costOf(regions, () => Promise.all([written.setMany(changed), take(events, KEYS)]))
  await events.return(undefined)
  const clear = await costOf(regions, () => map.clear())
  await written.setMany(entries('key 5 ', 10))
  const few = map.watch()
  const beside = await costOf(regions, () => take(few, 10))
  await few.return(undefined)
  const [of, most] = [mode.toUpperCase(), ROUND_TRIPS_MAX[mode]]
  return [
    tripsAtMost(most.start, `${of}: a watcher starts on 4,000 keys`, start),
    tripsAtMost(most.follow, `${of}: 4,000 writes, until it has shown them`, follow),
    tripsAtMost(most.clear, `${of}: clear of 4,000 keys`, clear),
    tripsAtMost(most.beside, `${of}: a watcher starts beside their tombstones`, beside),
  ]
}

async function burst({ regions, caller }: Fleet): Promise<readonly Row[]> {
  const set = caller.map<string>('sets', { type: 'set' })
  const add = (prefix: string, count: number): Promise<unknown> =>
    Promise.all(numbers(count).map((at) => set.add('key', prefix + at)))
  await add('old ', 1_000)
  const one = await costOf(regions, () => add('one ', 1))
  const many = await costOf(regions, () => add('new ', 200))
  return [atMost(4, { name: 'bytes of 200 additions to a set at once', value: many.kB / one.kB, unit: 'times one' })]
}

async function presence({ regions, caller }: Fleet): Promise<readonly Row[]> {
  await caller.map('files').set('file', new Uint8Array(1_000_000))
  const files = (await regions.client('eu-app', THREE_REGIONS)).map('files')
  await files.has('none')
  const { kB } = await costOf(regions, () => files.has('file'))
  return [atMost(2, { name: "a client's has of 1 MB", value: kB, unit: 'kB' })]
}

async function limiter({ regions, caller }: Fleet): Promise<readonly Row[]> {
  const store = new QuorateRateLimit(caller.keyspace<Hits>('hits', { mode: 'cp' }))
  await Promise.all(numbers(256).map((at) => store.increment(`client ${at}`)))
  return [tripsAtMost(6, "the rate limiter's resetAll of 256 keys", await costOf(regions, () => store.resetAll()))]
}

export const jobs: Part = countedPart({
  name: 'jobs',
  about: 'the round trips and bytes of watchers, clear, has and bursts on one set, in virtual time',
  title: 'Large jobs',
  note: `Three members are ${ROUND_TRIP_MS} ms apart, and all options have their defaults.`,
  stories: {
    ...Object.fromEntries(MODES.map((mode) => [`watchers, ${mode}`, inFleet((fleet) => watchers(fleet, mode))])),
    'a burst on one set': inFleet(burst),
    'a large value': inFleet(presence),
    'a rate limiter': inFleet(limiter),
  },
})
