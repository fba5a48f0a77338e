/**
 * The part of `status()` that describes the replica in this process.
 */
import { isPresent } from '../../core/model/membership/layout.ts'
import { inEffect } from '../../core/model/membership/placement.ts'
import type { KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import type { ExchangeSummary, Standing } from '../../core/protocol/notice.ts'
import type { ReaperProgress } from '../../core/tombstones/tombstone-gc.ts'
import type { Duty } from '../../runtime/links/replica-refusals.ts'
import type { DamagedRecord } from '../../runtime/replica-host.ts'
import type { StoreStatus } from '../status/store-monitor.ts'
import type { NodeHost } from './node-host.ts'
import { runningOf, summaryOf, type RunningExchange } from './repair.ts'

export interface NodeStatus extends StoreStatus {
  /**
   * The WebSocket address of this replica. If the node uses the application's `server` and that server is not listening
   * yet, this is only the path.
   */
  readonly url: string
  /** The identity of this replica's data, chosen at random when its storage was created. */
  readonly incarnation: number
  /** Whether records are on disk. */
  readonly durable: boolean
  /** Keyspaces that are registered at this replica. */
  readonly registered: readonly KeyspaceDefinition[]
  /**
   * `serving`, or `catching-up` while this replica may have lost acknowledged writes and is recovering. It then takes
   * no part in reads.
   */
  readonly standing: Standing
  /**
   * The requests that this replica currently refuses: `writes` and votes while its disk is nearly full; `reads`, `cp-votes` and
   * `leader-votes` (for leaders and locks) while it recovers lost data. Each refusal ends automatically.
   */
  readonly refuses: readonly Duty[]
  /** The reason why the other replicas refuse this process: it was replaced, or another process runs under its id. */
  readonly refused?: string
  /** Keyspaces whose records are still being recovered. */
  readonly catchingUp: readonly string[]
  /** Responses that wait for a disk flush. */
  readonly held: number
  /**
   * Records that could not be read from the disk since the node started, at most 64. They are not served. See `Damaged
   * records` in the operations manual.
   */
  readonly damaged: readonly DamagedRecord[]
  /**
   * The last anti-entropy session that this replica started with each of the other replicas, and how long ago it ended.
   */
  readonly exchanges: Readonly<Record<string, ExchangeSummary & { readonly agoMs: number }>>
  /** The running anti-entropy session and its progress. Omitted while there is none. */
  readonly exchanging?: RunningExchange
  /** Tombstone garbage collection: the tombstones that wait for their grace period (`horizonMs`), and those that were removed. */
  readonly reaping: ReaperProgress
  /** Dropped keyspaces whose records are being erased from this replica. */
  readonly erasing: readonly string[]
}

/** @internal */
export function nodeStatusOf(status: StoreStatus, { wiring, storage, refusal }: NodeHost): NodeStatus {
  const { replica, engine, coordinator, membership, mesh } = wiring
  const { names } = coordinator.peers
  const keyspaces = replica?.keyspaces() ?? []
  const sessions = [...(replica?.antiEntropy.lastSessions ?? [])].filter(([peer]) => isPresent(membership, peer))
  const exchanges = sessions.map(([peer, last]) => {
    return [names[peer] as string, { ...summaryOf(last), agoMs: engine.now.monoMs - last.endedAtMs }] as const
  })
  const exchanging = replica?.antiEntropy && runningOf(replica.antiEntropy, names)
  const { disk } = wiring.localReports
  return {
    ...status,
    url: mesh.url,
    incarnation: storage.identity.incarnation,
    durable: storage.durable,
    ...(disk && { disk }),
    registered: keyspaces.map(({ definition }) => inEffect(definition, membership.layout)),
    standing: replica?.standing.isInSync === false || refusal !== undefined ? 'catching-up' : 'serving',
    refuses: status.replicas[status.id]?.refuses ?? [],
    ...(refusal && { refused: refusal.message }),
    catchingUp: keyspaces.flatMap(({ definition: { name }, isCatchingUp }) => (isCatchingUp === true ? [name] : [])),
    held: engine.host?.held ?? 0,
    damaged: [...(engine.host?.damaged ?? [])],
    exchanges: Object.fromEntries(exchanges),
    ...(exchanging && { exchanging }),
    reaping: replica?.tombstoneGc.progress ?? { waiting: 0, erased: 0 },
    erasing: replica?.erasing ?? [],
  }
}
