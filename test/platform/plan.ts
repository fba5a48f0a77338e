/** What a drawn platform is like, and what happens on it. */
import { Random } from '../../src/core/base/random.ts'

export interface Setting {
  /** `volume`: a StatefulSet. The others are Deployments, with a disk that ends with its pod or without any. */
  readonly storage: 'volume' | 'ephemeral' | 'memory'
  readonly pods: number
  readonly size?: number
  readonly hasZones?: boolean
  /** Whether the first pods start one after the other. */
  readonly isOrdered?: boolean
  /** Whether a pod counts as ready once its store has opened, as without a probe of `health().ready`. */
  readonly isUnprobed?: boolean
  /** The time for which DNS misses a new address, and keeps an old one. */
  readonly dnsLagMs?: number
  readonly preStopMs?: number
  /** Whether a copy of the data takes longer than the grace period. */
  readonly isLarge?: boolean
  /** Whether DNS hides the first pod from the others for a while. */
  readonly isHidden?: boolean
  /** Whether a program outside the fleet calls it all the time, as a client. */
  readonly hasClient?: boolean
}

export type Event =
  /** `lateMs`: the first new pod has no network for so long. */
  | { readonly kind: 'rollout'; readonly lateMs?: number }
  /** A release whose pods crash, or have another secret. It is rolled back. */
  | { readonly kind: 'bad release' | 'wrong secret' }
  /** `stallMs`: the pods that go get no processor for so long, just after their signal. */
  | { readonly kind: 'scale'; readonly pods: number; readonly stallMs?: number }
  | { readonly kind: 'recreate' | 'blue and green' | 'lost zone' }
  /** `at` chooses among the pods. A pod that crashes restarts on its disk, and a lost one loses it. */
  | { readonly kind: 'eviction' | 'crash' | 'lost pod' | 'full disk'; readonly at: number }
  | { readonly kind: 'pause' | 'cut'; readonly at: number; readonly forMs: number }

export interface Plan {
  readonly seed: number
  readonly setting: Setting
  readonly events: readonly Event[]
}

export function drawPlan(seed: number): Plan {
  const random = new Random(seed)
  const one = <T>(...choices: readonly T[]): T => choices[random.below(choices.length)] as T
  const oneIn = (count: number): boolean => random.below(count) === 0
  const isSized = oneIn(4)
  const count = (): number => (oneIn(40) ? one(8, 8, 12) : isSized ? one(3, 3, 4, 5) : one(1, 1, 2, 3, 3, 3, 4, 5, 6))
  const isLarge = oneIn(12)
  const setting: Setting = {
    storage: one('volume', 'volume', 'ephemeral', 'ephemeral', 'memory'),
    pods: isLarge ? one(3, isSized ? 3 : 1) : count(),
    ...(isSized && { size: 3 }),
    ...(oneIn(4) && { hasZones: true }),
    ...(!isSized && oneIn(4) && { isOrdered: true }),
    ...(isLarge ? { isLarge } : oneIn(4) && { isUnprobed: true }),
    ...(oneIn(2) && { dnsLagMs: one(500, 2_000, 5_000) }),
    ...(oneIn(4) && { preStopMs: 3_000 }),
    ...(!isSized && !isLarge && oneIn(12) && { isHidden: true }),
  }
  const event = (): Event => {
    const at = random.below(12)
    return one<Event>(
      { kind: 'rollout' },
      { kind: 'rollout' },
      { kind: 'rollout', lateMs: one(6_000, 20_000) },
      { kind: one('bad release', 'bad release', 'wrong secret') },
      { kind: 'scale', pods: count() },
      { kind: 'scale', pods: count(), ...(!isLarge && { stallMs: 5_000 }) },
      { kind: one('recreate', 'blue and green', 'lost zone') },
      { kind: one('eviction', 'eviction', 'full disk'), at },
      { kind: one('crash', 'lost pod'), at },
      { kind: one('pause', 'cut'), at, forMs: oneIn(8) ? 130_000 : one(4_000, 15_000) },
    )
  }
  const events = Array.from({ length: 1 + random.below(3) }, event)
  return { seed, setting: { ...setting, ...(oneIn(3) && { hasClient: true }) }, events }
}

/** Plans with one thing less, for shrinking. */
export function simplerThan({ seed, setting, events }: Plan): readonly Plan[] {
  const optional = Object.keys(setting).filter((name) => name !== 'storage' && name !== 'pods')
  const settings = optional.map((name) => Object.fromEntries(Object.entries(setting).filter(([key]) => key !== name)))
  const fewer = setting.pods > (setting.size ?? 1) ? [{ ...setting, pods: setting.pods - 1 }] : []
  return [
    ...events.map((_, at) => ({ seed, setting, events: events.toSpliced(at, 1) })),
    ...[...(settings as unknown as Setting[]), ...fewer].map((other) => ({ seed, setting: other, events })),
  ]
}
