/** What a platform is like, and the events that it plays one after the other. */

export interface Setting {
  /** `volume`: a StatefulSet. The others are Deployments, with a disk that ends with its pod or without any. */
  readonly storage: 'volume' | 'ephemeral' | 'memory'
  readonly pods: number
  readonly size?: number
  /** With volumes. By default it is the number of pods that start together, and at most 3. */
  readonly minProcesses?: number
  /** Whether the pods of a StatefulSet have fixed ids and addresses, in place of discovery. */
  readonly hasIds?: boolean
  /** Whether tombstones are collected after eight seconds, and not after a day. */
  readonly hasShortGrace?: boolean
  /** Whether a new pod gets the address of the last one on its volume, as under Docker Compose. */
  readonly keepsAddresses?: boolean
  /** Whether silent members are replaced sooner, leases are shorter and redials rarer than by default. */
  readonly isTuned?: boolean
  readonly hasZones?: boolean
  /** Whether only the pods of later releases name their zones. */
  readonly hasLateZones?: boolean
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
