/** The result of `health()`: the metrics of one store, for dashboards and monitoring. */
import type { Leader } from '../../core/model/leases/group.ts'
import type { KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import type { BrokenLink } from '../../core/protocol/notice.ts'
import type { Obstacle } from './readiness.ts'
import type { CallSeries, Histogram } from '../../runtime/telemetry/call-times.ts'
import type { Margins } from './margins.ts'
import type { NotedEvent } from '../../runtime/telemetry/tallies.ts'
import type { KeyspaceSize } from '../../core/protocol/report-message.ts'

/** A group that this process leads, campaigns for, or has heard of. */
export interface GroupHealth {
  /** The name, prefixed with its kind: `group:reports`, `lock:nightly`. */
  readonly group: string
  readonly leader: Leader | undefined
  /** Whether this process leads, checked against the clock now. */
  readonly isHere: boolean
  /** Whether this process knows of a leader whose lease has not ended, wherever that runs. */
  readonly isLed?: boolean
  /** The remaining lease of this process; 0 if it does not lead. */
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
   * Whether traffic should come to this process. The process becomes ready when it can read and write every keyspace that it
   * knows, its handles fit their keyspaces, and it has no other `obstacles`. If it knows no keyspace, it must reach a majority of the replicas. In a fleet in which
   * more than three members hold keys, a process that reaches a majority of the voters is ready even if some keys have no quorum.
   * Once ready, the process stays ready while a majority of the replicas serves it. It also stays ready if it can serve some of
   * its maps, and the replicas that it cannot reach could serve none of its other maps. `warnings` then lists what the process
   * cannot serve.
   */
  readonly ready: boolean
  /** The reasons why the process is not ready. The list is empty while the process is ready. */
  readonly obstacles: readonly Obstacle[]
  /** Readable warnings about states that work but are at risk, such as too few copies of a key, or another cluster of this name. */
  readonly warnings: readonly string[]
  /** The known keyspaces, each with the number of further failures that it survives. */
  readonly keyspaces: readonly KeyspaceHealth[]
  /** The groups that this process leads, campaigns for, or has heard of, and the locks that it holds or waits for. */
  readonly groups: readonly GroupHealth[]
  /** Successful calls since the start. */
  readonly calls: readonly CallSeries[]
  /** Failed calls since the start, by code. */
  readonly failed: Readonly<Record<string, number>>
  /** Reads that repaired stale replicas, by keyspace. */
  readonly repairs: Readonly<Record<string, number>>
  /** Reads that found siblings, by keyspace. */
  readonly siblings: Readonly<Record<string, number>>
  /**
   * Results of `update` that a map without `resolve` has passed over for a concurrent version, by keyspace. Each process that reads
   * the key counts the loss once, and a chain of lost updates counts as one.
   */
  readonly lostUpdates?: Readonly<Record<string, number>>
  /** Anti-entropy sessions that found differences or failed, by outcome. */
  readonly exchanges: Readonly<Record<string, number>>
  /** Records received through anti-entropy. */
  readonly exchanged: number
  /** Hints that were delivered. */
  readonly handedOver: number
  /** Bytes of hints stored here for unreachable replicas, by id. */
  readonly hintBytes: Readonly<Record<string, number>>
  /** New leaders that this process heard of. */
  readonly leaderChanges: number
  /** The number of times that a majority of the replicas became unreachable. */
  readonly quorumLosses: number
  /** The number of times that a majority became reachable, the first time included. */
  readonly quorumRegained: number
  /**
   * The number of suspected partitions. A partition is suspected when a link seems broken after a time in which all
   * links worked.
   */
  readonly partitions: number
  /** Calls and tokens that were refused because a higher token had been seen. */
  readonly fenced: number
  /** Records that could not be read from the disk. */
  readonly damaged: number
  /** The other clusters of this name that this process has met. */
  readonly rivals?: number
  /** When the cluster of a fleet was created, in milliseconds since 1970. Nodes that differ in this are in two clusters. */
  readonly createdAt?: number
  /**
   * The number of members that the cluster lacks. It counts the members that hold keys and that this process cannot
   * reach. It also counts the additional members that the `size` of a fleet or the `n` of a keyspace calls for. A
   * client that uses no keyspace does not know `n`, so it omits the field instead of reporting 0.
   */
  readonly missingCopies?: number
  /** For a node: the copies of its data that were set aside and wait for an operator. */
  readonly setAsideCopies?: number
  /** For a replica on a disk: the durations of its flushes since the start. */
  readonly flushes?: Histogram
  /**
   * For a node: the size of each keyspace on its replica, as last counted. A count is started by `keyspaceSizes()`,
   * `/metrics` or the dashboard.
   */
  readonly sizes?: readonly KeyspaceSize[]
  /** Links that seem to be broken. */
  readonly broken: readonly BrokenLink[]
  /** The total adjustment of the wall clock since the process started. */
  readonly clockStepMs: number
  /** The latest notices. */
  readonly events: readonly NotedEvent[]
}
