/**
 * Answers the request `report` for the replica in this process.
 *
 * Work that takes time starts with the first request of an id. Each repetition gets the progress, and the last one the result. The
 * result is chosen by the topic and the keyspace of that repetition, whose rights have just been checked.
 */
import { hostname } from 'node:os'
import { presentIn } from '../../core/model/membership/layout.ts'
import { NO_MEMBERS, setOf, type MemberSet } from '../../core/model/membership/member-set.ts'
import type { Membership } from '../../core/model/membership/membership.ts'
import { definitionFingerprint, type KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import { isJournalKey } from '../../core/model/records/journal-key.ts'
import type { Peers } from '../../core/peers/peers.ts'
import type { BusyKey, DiskStatus, ReplicaState, Reported, ReportRequest } from '../../core/protocol/report-message.ts'
import type { Replica } from '../../core/replica/replica.ts'
import { KeyRequestCounts } from '../../core/reports/key-traffic.ts'
import { topKeys } from '../../core/reports/record-tally.ts'
import { inBackground } from '../../runtime/async-context.ts'
import type { Engine } from '../../runtime/engine.ts'
import { NO_CHANGE } from '../../runtime/storage/storage.ts'
import { KeyCensus } from './key-census.ts'
import { performance, setTimeout } from '../../runtime/system/timers.ts'

export interface LocalReportsConfig {
  readonly engine: Engine
  readonly membership: Membership
  readonly peers: Peers
  /** Whether data that was set aside may have records that the cluster lacks and would take. */
  readonly hasUnoffered: () => boolean
}

/** Tells how far the work for one request has come. */
type Work = () => { readonly isDone: boolean; readonly progress: number; readonly synced?: MemberSet }

const DONE: Work = () => ({ isDone: true, progress: 0 })
/** The work of older requests is forgotten, and starts again if they are repeated. */
const REQUESTS_MAX = 64
/** How long the requests for keys are counted. */
const WATCH_MS = 2_000

export class LocalReports {
  readonly census: KeyCensus
  /** Set once the process has begun to close. */
  isClosing = false
  readonly #config: LocalReportsConfig
  readonly #work = new Map<number, Work>()
  #watch: { isDone: boolean } | undefined
  /** The busiest keys of each keyspace in the last watch, by the fingerprint of the keyspace. */
  #busy: ReadonlyMap<number, readonly BusyKey[]> = new Map()

  constructor(config: LocalReportsConfig) {
    this.#config = config
    this.census = new KeyCensus(config.engine, config.membership)
  }

  /** `undefined` without a replica on a disk. */
  get disk(): DiskStatus | undefined {
    const { local, isStalled } = this.#config.engine.refusals
    const { flushTimes, space } = local?.storage ?? {}
    if (flushTimes === undefined) return undefined
    return {
      freeBytes: space?.freeBytes,
      sizeBytes: space?.sizeBytes,
      flushP50Ms: flushTimes.recentMs(0.5),
      flushP99Ms: flushTimes.recentMs(0.99),
      flushingMs: flushTimes.runningMs,
      isStalled,
    }
  }

  /** `undefined` while the process has no replica. */
  answer(request: ReportRequest): Reported | undefined {
    const { id, topic, keyspace } = request
    const { replica } = this.#config.engine.refusals.local ?? {}
    if (replica === undefined) return undefined
    const definitions = keyspace === 0 ? this.census.definitions : [replica.definitionOf(keyspace) ?? []].flat()
    const work = this.#work.get(id) ?? this.#begin(request, definitions, replica)
    const { isDone, progress, synced = NO_MEMBERS } = work()
    if (isDone) this.#work.delete(id)
    const counted = isDone && !this.#config.engine.refusals.isStalled ? this.census.tallies(definitions) : []
    const busy = isDone ? definitions.flatMap((one) => this.#busy.get(definitionFingerprint(one)) ?? []) : []
    const large = counted.flatMap((tally) => tally.large)
    return {
      kind: 'reported',
      id,
      isDone,
      progress,
      state: topic === 'large-keys' || topic === 'busy-keys' ? undefined : this.#state(replica, synced),
      sizes: topic === 'sizes' ? counted.map(({ size }) => size) : [],
      large: topic === 'large-keys' ? topKeys(large, ({ bytes }) => bytes) : [],
      busy: topic === 'busy-keys' ? topKeys(busy, requestsOf) : [],
    }
  }

  #begin({ id, topic }: ReportRequest, definitions: readonly KeyspaceDefinition[], replica: Replica): Work {
    // A scan, a session or a flush would wait for a disk that has stalled.
    if (topic === 'state' || (topic !== 'busy-keys' && this.#config.engine.refusals.isStalled)) return DONE
    const work = {
      flush: () => this.#flush(),
      sync: () => this.#sync(replica),
      sizes: () => this.#count(definitions),
      'large-keys': () => this.#count(definitions),
      'busy-keys': () => this.#watchKeys(replica),
    }[topic]()
    const [oldest = id] = this.#work.keys()
    if (this.#work.size >= REQUESTS_MAX) this.#work.delete(oldest)
    this.#work.set(id, work)
    return work
  }

  /** A disk that is nearly full is left alone: it counts for no write anyway, and a flush that fails stops the replica. */
  #flush(): Work {
    const { engine } = this.#config
    const { durable = false, full = false } = engine.refusals.local?.storage ?? {}
    if (!durable || full) return DONE
    let isFlushed = false
    engine.toReplica(
      (_, step) => void step.writes.push(NO_CHANGE),
      () => (isFlushed = true),
    )
    return () => ({ isDone: isFlushed || engine.refusals.isStalled, progress: 0 })
  }

  #count(definitions: readonly KeyspaceDefinition[]): Work {
    const { census } = this
    const before = census.progress
    let isDone = false
    void census.count(definitions).then(() => (isDone = true))
    return () => ({ isDone, progress: census.progress - before })
  }

  /** Does not wait for a peer that is away or refuses writes, since that peer can take no records. */
  #sync({ antiEntropy }: Replica): Work {
    const { engine, peers: links } = this.#config
    const { peers, from } = engine.repair()
    return () => {
      const nowMs = engine.system.monotonicMs()
      const takesRecords = (peer: number): boolean =>
        links.usable(peer, nowMs) && !engine.refusals.refusedBy(peer, nowMs).includes('writes')
      const lastWith = (peer: number): string | undefined => {
        const last = antiEntropy.lastSessions.get(peer)
        return last !== undefined && last.sequence >= from ? last.outcome : undefined
      }
      const { offered = 0, received = 0 } = antiEntropy.running?.progress ?? {}
      return {
        isDone: peers.every((peer) => lastWith(peer) !== undefined || !takesRecords(peer)),
        progress: offered + received,
        synced: setOf(peers.filter((peer) => lastWith(peer) === 'done')),
      }
    }
  }

  /** Requests that come during a watch share it. */
  #watchKeys(replica: Replica): Work {
    const { host, system } = this.#config.engine
    const watch = this.#watch?.isDone === false ? this.#watch : { isDone: false }
    if (watch !== this.#watch) {
      const [traffic, beganAtMs] = [new KeyRequestCounts((named) => replica.recordsOf(named)), performance.now()]
      const end = (): void => {
        host?.watchKeys(undefined)
        this.#busy = busiestIn(traffic, replica, performance.now() - beganAtMs)
        watch.isDone = true
      }
      this.#watch = watch
      host?.watchKeys(traffic)
      inBackground(() => setTimeout(end, WATCH_MS).unref(), system)
    }
    return () => ({ isDone: watch.isDone, progress: 0 })
  }

  #state(replica: Replica, synced: MemberSet): ReplicaState {
    const { engine, membership, peers, hasUnoffered } = this.#config
    const { localIndex } = engine.refusals
    const nowMs = engine.system.monotonicMs()
    const refused = engine.refusals.refusedBy(localIndex, nowMs)
    const present = presentIn(membership)
    const { antiEntropy, reconfiguration, offers, hintBytes } = replica
    const syncedAgoMs = (member: number): number | undefined => {
      const last = antiEntropy.lastSessions.get(member)
      return last?.outcome === 'done' ? Math.max(0, nowMs - last.endedAtMs) : undefined
    }
    return {
      host: hostname(),
      layout: membership.layout.number,
      disk: this.disk,
      refusesReads: refused.includes('reads'),
      refusesWrites: refused.includes('writes'),
      refusesRegisters: refused.includes('cp-votes'),
      refusesElections: refused.includes('leader-votes'),
      isClosing: this.isClosing,
      reaches: setOf(present.filter((member) => peers.usable(member, nowMs))),
      synced,
      peers: present
        .filter((member) => member !== localIndex)
        .map((member) => ({
          member,
          pingMs: peers.linkTo(member).pingMs,
          hintBytes: Math.max(0, Math.ceil(hintBytes[member] ?? 0)),
          syncedAgoMs: syncedAgoMs(member),
        })),
      hasUnplaced: offers.leftovers.isHandingOver || hasUnoffered(),
      copied: reconfiguration.copiedShare,
      waitsFor: reconfiguration.waitsFor,
    }
  }
}

export function requestsOf({ readsPerSecond, writesPerSecond }: BusyKey): number {
  return readsPerSecond + writesPerSecond
}

function busiestIn(
  traffic: KeyRequestCounts,
  replica: Replica,
  tookMs: number,
): ReadonlyMap<number, readonly BusyKey[]> {
  const byKeyspace = new Map<number, BusyKey[]>()
  const perSecond = (count: number): number => Math.round((count * 10_000) / Math.max(1, tookMs)) / 10
  for (const { keyspace, key, reads, writes } of traffic.counts) {
    const definition = replica.definitionOf(keyspace)
    if (definition === undefined || (definition.leader === true && isJournalKey(key))) continue
    const keys = byKeyspace.get(keyspace) ?? []
    keys.push({ keyspace: definition.name, key, readsPerSecond: perSecond(reads), writesPerSecond: perSecond(writes) })
    byKeyspace.set(keyspace, keys)
  }
  return new Map([...byKeyspace].map(([keyspace, keys]) => [keyspace, topKeys(keys, requestsOf)]))
}
