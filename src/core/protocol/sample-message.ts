/**
 * The messages with which a process asks a member to sample the calls that its application makes on one keyspace (core/advice).
 *
 * A sample has no key and no value. All its instants are on the monotonic clock of the process that took it.
 */
import type { PositionSet } from '../model/quorum/quorum.ts'

/** The most writes that one sample may have. */
export const SAMPLED_WRITES_MAX = 4_096

/** `put` replaces only what its caller has seen, or merges. The order is that of the numbers on the wire. */
export const WRITE_KINDS = ['set', 'update', 'put'] as const

export interface SampledRead {
  /** The `positionHash` of the key, without a sign. */
  readonly key: number
  /** 0 for the keyspace's own quorum. Otherwise the place of its level in `TrafficSample.levels`, counted from 1. */
  readonly level: number
  /** When the application made the call. */
  readonly atMs: number
  readonly timeoutMs: number
}

/** How the replicas have answered a write. The times count from when it was sent. */
export interface WriteTiming {
  /** The positions that could be reached then. */
  readonly usable: PositionSet
  /** The position of the coordinating replica; `undefined` for a write without a dot. */
  readonly first: number | undefined
  /** When the dot came; 0 without one. */
  readonly dotMs: number
  /** By position: when the replica confirmed the write, also after the end of the call. */
  readonly storedMs: readonly (number | undefined)[]
}

export interface SampledWrite extends SampledRead {
  readonly kind: 'set' | 'update' | 'put'
  /** What the clock for timestamps showed at `atMs`, in Unix milliseconds. */
  readonly clockMs: number
  /** `undefined` if a later write of the key has stood for it. */
  readonly timing: WriteTiming | undefined
}

/** A request for the digest of a key, sent to all its replicas beside a read of the application. */
export interface Probe {
  readonly key: number
  readonly atMs: number
  /** The round trips, by position. */
  readonly tookMs: readonly (number | undefined)[]
  /** Whether the replicas had different versions. */
  readonly differs: boolean
}

/** What a process knows of its link to a member. */
export interface SampledLink {
  /** The estimate by which reads choose their replicas. */
  readonly latencyMs: number
  readonly pingMs: number
}

export interface TrafficSample {
  /** The number of the layout to which positions and indexes refer; `undefined` if it has changed meanwhile. */
  readonly layout: number | undefined
  readonly fromMs: number
  /** Up to this instant the sample has every write, and reads at even steps. */
  readonly completeUntilMs: number
  /** Up to this instant calls were counted. */
  readonly untilMs: number
  readonly readCount: number
  readonly writeCount: number
  /** How many of those calls have failed. */
  readonly failedCount: number
  /** Whether some reads had a `maxStaleMs`. The sample has only the strict reads behind them. */
  readonly hasBoundedReads: boolean
  readonly levels: readonly string[]
  /** By index of the member; `undefined` if it could not be reached. */
  readonly links: readonly (SampledLink | undefined)[]
  readonly reads: readonly SampledRead[]
  readonly writes: readonly SampledWrite[]
  readonly probes: readonly Probe[]
}

export interface SampleRequest {
  readonly kind: 'sample'
  /** A random number. The first request with it starts the sample, and the sender repeats it until the sample is there. */
  readonly id: number
  /** The fingerprint of the keyspace's records. */
  readonly keyspace: number
  readonly spanMs: number
  readonly writesMax: number
}

export interface Sampled {
  readonly kind: 'sampled'
  readonly id: number
  /** The clock of the member, which the receiver compares with its own. */
  readonly nowMs: number
  /** True if the member takes too many samples for others. */
  readonly isBusy: boolean
  /** `undefined` until it is complete. */
  readonly sample: TrafficSample | undefined
}

/** Comes ahead of a complete sample if a client other than the one that asks has sent writes for its keyspace meanwhile. */
export interface Unwatched {
  readonly kind: 'unwatched'
  readonly id: number
}
