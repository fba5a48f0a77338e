/** Programs over the public API, as fast-check draws them: calls of several processes at once, and faults between them. */
import fc from 'fast-check'
import { MACHINES, REPLICAS, type MachineName, type ReplicaId } from './fleet.ts'

export const MAPS = {
  plain: {},
  registers: { mode: 'cp' },
  led: { mode: 'cp', leader: true },
} as const

export type MapName = keyof typeof MAPS

export type Call =
  /** `slow-update` has a function that takes 15 ms. */
  | { readonly kind: 'get' | 'set' | 'delete' | 'update' | 'slow-update'; readonly map: MapName }
  /** A value that expires, under a key of its own. */
  | { readonly kind: 'set-brief'; readonly map: MapName }
  | { readonly kind: 'count' | 'tag' | 'transfer' | 'lock' | 'alter' }

export type Fault =
  | { readonly kind: 'slow'; readonly from: MachineName; readonly to: MachineName; readonly delayMs: number }
  | { readonly kind: 'skew'; readonly machine: MachineName; readonly aheadMs: number }
  | { readonly kind: 'cut'; readonly from: MachineName; readonly to: MachineName }
  | { readonly kind: 'isolate' | 'pause' | 'crash' | 'drain'; readonly replica: ReplicaId }
  | { readonly kind: 'heal' }

/** A call does not wait for the ones before it. */
export type Step = { readonly afterMs: number } & (
  | { readonly by: MachineName; readonly call: Call }
  | { readonly fault: Fault }
)

export interface Program {
  readonly seed: number
  readonly steps: readonly Step[]
}

const machine = fc.constantFrom(...MACHINES)
const map = fc.constantFrom<MapName>('plain', 'plain', 'plain', 'plain', 'registers', 'led')

const call = fc.oneof<fc.WeightedArbitrary<Call>[]>(
  {
    weight: 12,
    arbitrary: fc.record({ kind: fc.constantFrom('set', 'set', 'update', 'slow-update', 'get', 'delete'), map }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant('set-brief'),
      map: fc.constantFrom<MapName>('plain', 'registers', 'led'),
    }),
  },
  { weight: 3, arbitrary: fc.record({ kind: fc.constantFrom('count', 'tag', 'transfer', 'lock') }) },
)

/** Every process still reaches every replica. */
const nuisance = fc.oneof<fc.Arbitrary<Fault>[]>(
  fc.record({ kind: fc.constant('slow'), from: machine, to: machine, delayMs: fc.constantFrom(5, 12, 30, 100) }),
  fc.record({ kind: fc.constant('skew'), machine, aheadMs: fc.constantFrom(-200, -20, 20, 200) }),
)

const failure = fc.oneof<fc.Arbitrary<Fault>[]>(
  nuisance,
  fc.record({ kind: fc.constant('cut'), from: machine, to: machine }),
  fc.record({ kind: fc.constantFrom('isolate', 'pause', 'crash', 'drain'), replica: fc.constantFrom(...REPLICAS) }),
  fc.constant({ kind: 'heal' }),
)

function programOf(
  calls: fc.Arbitrary<Call>,
  fault: fc.Arbitrary<Fault>,
  afterMs: fc.Arbitrary<number>,
): fc.Arbitrary<Program> {
  const step = fc.oneof<fc.WeightedArbitrary<Step>[]>(
    { weight: 5, arbitrary: fc.record({ afterMs, by: machine, call: calls }) },
    { weight: 1, arbitrary: fc.record({ afterMs, fault }) },
  )
  return fc.record({ seed: fc.noShrink(fc.nat(1_000_000)), steps: fc.array(step, { maxLength: 60, size: 'max' }) })
}

/** Slow links and wrong clocks, with calls so close that they overlap. */
export const healthyProgram: fc.Arbitrary<Program> = programOf(call, nuisance, fc.constantFrom(0, 1, 3, 6, 12, 40, 300))

export const faultyProgram: fc.Arbitrary<Program> = programOf(
  fc.oneof<fc.WeightedArbitrary<Call>[]>(
    { weight: 30, arbitrary: call },
    { weight: 1, arbitrary: fc.constant({ kind: 'alter' }) },
  ),
  failure,
  fc.constantFrom(0, 2, 6, 20, 300, 1_500),
)
