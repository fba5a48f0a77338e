/** Programs over the public API, as fast-check draws them: calls of several processes at once, and faults between them. */
import fc from 'fast-check'
import { MACHINES, NEWCOMERS, REPLICAS, type MachineName, type ReplicaId } from './fleet.ts'

export const MAPS = {
  plain: {},
  registers: { mode: 'cp' },
  led: { mode: 'cp', leader: true },
  latest: { conflicts: 'lww' },
  sloppy: { sloppy: true },
} as const

export type MapName = keyof typeof MAPS

/** The way of a call to the map: its method, its bulk call, or an adapter. */
export type Way = 'map' | 'many' | 'keyv' | 'unstorage'

const FEATURES = [
  'count',
  'tag',
  'tag-many',
  'transfer',
  'lock',
  'hit',
  'job',
  'merge',
  'session',
  'note',
  'drop',
  'alter',
  'restore',
] as const

export type Call =
  | { readonly kind: 'get' | 'set' | 'delete'; readonly map: MapName; readonly way: Way }
  /** `slow-update` has a function that takes 15 ms. `set-brief` writes a value that expires, under a key of its own. */
  | { readonly kind: 'update' | 'slow-update' | 'set-brief' | 'scan' | 'clear'; readonly map: MapName }
  /** calls.ts says what each one does. */
  | { readonly kind: (typeof FEATURES)[number] }

export type Fault =
  | { readonly kind: 'slow'; readonly from: MachineName; readonly to: MachineName; readonly delayMs: number }
  | { readonly kind: 'skew'; readonly machine: MachineName; readonly aheadMs: number }
  | { readonly kind: 'cut'; readonly from: MachineName; readonly to: MachineName }
  | { readonly kind: 'isolate' | 'pause' | 'crash' | 'drain' | 'wipe'; readonly replica: ReplicaId }
  | { readonly kind: 'heal' }
  /** New members are started, and removed ones join again as spares. */
  | { readonly kind: 'members'; readonly ids: readonly ReplicaId[] }

/** A call does not wait for the ones before it. */
export type Step = { readonly afterMs: number } & (
  | { readonly by: MachineName; readonly call: Call }
  | { readonly fault: Fault }
)

export interface Program {
  readonly seed: number
  /** Whether every process reaches every replica all the time. */
  readonly isHealthy: boolean
  readonly steps: readonly Step[]
}

export interface ProgramSetting extends Pick<Program, 'isHealthy'> {
  readonly changesMembers: boolean
}

const SOME = { minLength: 1, maxLength: 3 }

const machine = fc.constantFrom(...MACHINES)

/** A program keeps to a few maps and features, so that their calls meet (Groce et al., "Swarm Testing", 2012). */
function callOf(maps: readonly MapName[], features: readonly (typeof FEATURES)[number][]): fc.Arbitrary<Call> {
  const map = fc.constantFrom(...maps)
  const way = fc.constantFrom<Way>('map', 'map', 'map', 'many', 'keyv', 'unstorage')
  const others = features.includes('drop') ? [...features, 'note' as const] : features
  return fc.oneof<fc.WeightedArbitrary<Call>[]>(
    { weight: 8, arbitrary: fc.record({ kind: fc.constantFrom('set', 'set', 'get', 'get', 'delete'), map, way }) },
    { weight: 4, arbitrary: fc.record({ kind: fc.constantFrom('update', 'slow-update'), map }) },
    { weight: 1, arbitrary: fc.record({ kind: fc.constantFrom('set-brief', 'scan', 'clear'), map }) },
    { weight: 4, arbitrary: fc.record({ kind: fc.constantFrom(...others) }) },
  )
}

/** Every process still reaches every replica. */
const nuisance = fc.oneof<fc.Arbitrary<Fault>[]>(
  fc.record({ kind: fc.constant('slow'), from: machine, to: machine, delayMs: fc.constantFrom(5, 12, 30, 100) }),
  fc.record({ kind: fc.constant('skew'), machine, aheadMs: fc.constantFrom(-200, -20, 20, 200) }),
)

const replica = fc.constantFrom(...REPLICAS)

const failure = fc.oneof<fc.WeightedArbitrary<Fault>[]>(
  { weight: 10, arbitrary: nuisance },
  { weight: 10, arbitrary: fc.record({ kind: fc.constant('cut'), from: machine, to: machine }) },
  { weight: 10, arbitrary: fc.record({ kind: fc.constantFrom('isolate', 'pause', 'crash', 'drain'), replica }) },
  { weight: 10, arbitrary: fc.constant({ kind: 'heal' }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('wipe'), replica }) },
)

/** In a healthy cluster the processes that make calls stay. */
function membersOf(isHealthy: boolean): fc.Arbitrary<Fault> {
  const ids = isHealthy
    ? fc.subarray([...NEWCOMERS]).map((more) => [...REPLICAS, ...more])
    : fc.subarray([...REPLICAS, ...NEWCOMERS], { minLength: 3 })
  return fc.record({ kind: fc.constant('members'), ids })
}

/** Slow links and wrong clocks, with calls so close that they overlap; or also cuts, pauses, crashes, drains and a lost disk. */
export function programs({ isHealthy, changesMembers }: ProgramSetting): fc.Arbitrary<Program> {
  const afterMs = isHealthy ? fc.constantFrom(0, 1, 3, 6, 12, 40, 300) : fc.constantFrom(0, 2, 6, 20, 300, 1_500)
  const maps = fc.array(fc.constantFrom<MapName>('plain', 'plain', 'plain', ...(Object.keys(MAPS) as MapName[])), SOME)
  const features = fc.array(fc.constantFrom(...FEATURES.filter((kind) => !isHealthy || kind !== 'alter')), SOME)
  return fc.noShrink(fc.tuple(fc.nat(1_000_000), maps, features)).chain(([seed, ...chosen]) => {
    const step = fc.oneof<fc.WeightedArbitrary<Step>[]>(
      { weight: 5, arbitrary: fc.record({ afterMs, by: machine, call: callOf(...chosen) }) },
      { weight: 1, arbitrary: fc.record({ afterMs, fault: isHealthy ? nuisance : failure }) },
      ...(changesMembers ? [{ weight: 1, arbitrary: fc.record({ afterMs, fault: membersOf(isHealthy) }) }] : []),
    )
    return fc.array(step, { maxLength: 50, size: 'max' }).map((steps) => ({ seed, isHealthy, steps }))
  })
}
