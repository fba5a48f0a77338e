/**
 * How a store is, in numbers: what dashboards show and monitoring stores.
 */
import type { Leader } from '../../core/model/leases/group.ts'
import type { KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import type { BrokenLink } from '../../core/protocol/notice.ts'
import type { Obstacle } from './readiness.ts'
import type { CallSeries } from '../../runtime/telemetry/call-times.ts'
import type { Margins } from './margins.ts'
import type { NotedEvent } from '../../runtime/telemetry/tallies.ts'

/** A group that this process leads, stands in, or has heard of. */
export interface GroupHealth {
  /** With its kind in front: `group:reports`, `lock:nightly`. */
  readonly group: string
  readonly leader: Leader | undefined
  /** Whether this process leads, checked against the clock now. */
  readonly isHere: boolean
  /** How long this process leads if no renewal succeeds any more; 0 if it does not lead. */
  readonly leaseLeftMs: number
}

export interface KeyspaceHealth {
  readonly definition: KeyspaceDefinition
  /**
   * Further replica failures that the keyspace survives, as seen from here; `undefined` if its quorums cannot be
   * formed.
   */
  readonly margins: Margins | undefined
}

export interface Health {
  /**
   * Whether this process serves reads and writes of every keyspace that it knows, at the keyspace's own levels, as far as can be
   * seen from here. Before it knows any: whether it can reach the majority that opens one.
   */
  readonly ready: boolean
  /** Why not; empty while it is ready. */
  readonly obstacles: readonly Obstacle[]
  /** What works, but should be changed, for people: keyspaces with `n` below three in a cluster of more members. */
  readonly warnings: readonly string[]
  /** Known keyspaces with their quorum margins. */
  readonly keyspaces: readonly KeyspaceHealth[]
  /** Groups and locks that this process leads, campaigns for, or has heard of. */
  readonly groups: readonly GroupHealth[]
  /** Successful calls since the start. */
  readonly calls: readonly CallSeries[]
  /** Failed calls since the start, by code. */
  readonly failed: Readonly<Record<string, number>>
  /** Reads that repaired stale replicas, by keyspace. */
  readonly repairs: Readonly<Record<string, number>>
  /** Reads that found siblings, by keyspace. */
  readonly siblings: Readonly<Record<string, number>>
  /** Anti-entropy sessions that found differences or failed, by outcome. */
  readonly exchanges: Readonly<Record<string, number>>
  /** Records that anti-entropy brought here. */
  readonly exchanged: number
  /** Hints that were delivered. */
  readonly handedOver: number
  /** Bytes of hints stored here for replicas that are away, by id. */
  readonly hintBytes: Readonly<Record<string, number>>
  /** New leaders that this process heard of. */
  readonly leaderChanges: number
  /** How often a majority of the replicas could not be reached. */
  readonly quorumLosses: number
  /** How often a majority could be reached again, the first time included. */
  readonly quorumRegained: number
  /** How often links that had been there seemed to be broken, after all had worked. */
  readonly partitions: number
  /** Calls and tokens that were refused because a higher token had been seen. */
  readonly fenced: number
  /** Records that could not be read from the disk. */
  readonly damaged: number
  /** Links that seem to be broken. */
  readonly broken: readonly BrokenLink[]
  /** How far the time of day was set since the process began. */
  readonly clockStepMs: number
  /** The latest notices. */
  readonly events: readonly NotedEvent[]
}
