/**
 * What a node and a client have in common for the application: keyspaces, sessions, status, observing.
 */
import { EventEmitter } from 'node:events'
import { invalid, QuorateError } from '../../core/base/errors.ts'
import type { LatencySamples } from '../../core/base/latency-samples.ts'
import { checkObject, shown } from '../../core/base/shape.ts'
import type { Coordinator } from '../../core/coordinator/coordinator.ts'
import type { Datatype } from '../../core/model/datatypes/datatype.ts'
import type { Notice, Reachability } from '../../core/protocol/notice.ts'
import { isBarred } from '../../core/peers/peers.ts'
import type { Keyspace } from '../../core/requests/keyspace.ts'
import type { DropResult } from '../../core/registry/drop.ts'
import type { EnumerateResult } from '../../core/registry/enumerate.ts'
import type { OpenResult } from '../../core/registry/open.ts'
import {
  resolveKeyspace,
  resolveTyped,
  checkName,
  type AnyKeyspaceOptions,
  type CpKeyspaceOptions,
  type KeyspaceOptions,
  type ResolvedCore,
  type ResolvedKeyspace,
  type TypedKeyspaceOptions,
} from '../../core/model/options/options.ts'
import { alteredDefinition, type AlterOptions } from '../../core/model/options/alter-options.ts'
import { firstStep, stepAfter } from '../../core/registry/revision-steps.ts'
import { proveQuorums } from '../../core/model/membership/prove-quorums.ts'
import {
  definitionFingerprint,
  definitionText,
  type KeyspaceDefinition,
} from '../../core/model/options/keyspace-definition.ts'
import { groupName, Voters } from '../../core/model/leases/group.ts'
import { isPresent, isSpare, stageOf } from '../../core/model/membership/layout.ts'
import { inEffect, settledIn, wantedCopies } from '../../core/model/membership/placement.ts'
import { withCopies } from '../../core/model/options/copies.ts'
import { indexOf, nameIn, type Membership } from '../../core/model/membership/membership.ts'
import { majorityOf } from '../../core/model/quorum/quorum.ts'
import { alter } from '../keyspaces/alter.ts'
import { ApKeyspace, type ApKeyspaceConfig } from '../keyspaces/ap-keyspace.ts'
import { ApMap } from '../maps/ap-map.ts'
import { levelIn, type GetOptions, checked, NOTHING, optionsOf, type CallOptions } from '../calls/call-options.ts'
import { CpKeyspace, type CpKeyspaceConfig } from '../keyspaces/cp-keyspace.ts'
import type { KeyspaceConfig } from '../keyspaces/keyspace-calls.ts'
import { raise } from '../leadership/raise-generation.ts'
import { CpMap } from '../maps/cp-map.ts'
import type { Duty } from '../../runtime/links/replica-refusals.ts'
import type { Engine } from '../../runtime/engine.ts'
import type { GroupHealth, Health, KeyspaceHealth } from '../status/health.ts'
import { withLock, type Lock, type LockOptions, type Reach } from '../leadership/lock.ts'
import { ReplicatedMap, type MapBackend, type MapOptions } from '../maps/map.ts'
import { MapMemory } from '../maps/map-memory.ts'
import type { AddOptions, MemberChanges } from '../members/member-changes.ts'
import type { ClusterMember, ReplaceOptions } from '../members/members.ts'
import { GroupObserver, Seat, type CampaignOptions, type SeatSetting } from '../leadership/seat.ts'
import { obstaclesOf, type Obstacle } from '../status/readiness.ts'
import { Session } from '../keyspaces/session.ts'
import { fewCopies } from '../status/few-copies.ts'
import { MarginGauge } from '../status/margins.ts'
import { Plain, start } from '../calls/tickets.ts'
import { Feeds } from '../keyspaces/watch-feed.ts'
import {
  typedKeyspace,
  type CounterKeyspace,
  type MapKeyspace,
  type SetKeyspace,
  type TypedKeyspaces,
} from '../maps/typed-keyspace.ts'
import type { Level } from '../../core/model/quorum/level.ts'
import type { WantedOptions } from '../../core/registry/revision-steps.ts'

/** What a coordinator knows of one replica. */
export interface ReplicaStatus {
  /** Whether the replica can be reached. */
  readonly state: Reachability
  /** Why it cannot be asked, for people; nothing while it can. */
  readonly reason: string | undefined
  /** The address at which this process dialed it last. `undefined` for the replica in this process. */
  readonly url: string | undefined
  /** The name of its process: the id of the replica, until that was replaced. */
  readonly process: string
  /** Smoothed round trip. 0 for the replica in this process, and before the first answer. */
  readonly latencyMs: number
  /** Messages that could not be sent because there was no link or its buffer was full. */
  readonly dropped: number
  readonly zone: string
  /**
   * What the replica refuses although it can be reached, as it last told: because its disk is nearly full, or while it
   * recovers lost data. Empty for a replica of a version that does not tell.
   */
  readonly refuses: readonly Duty[]
}

export interface StoreStatus {
  readonly id: string
  readonly role: 'node' | 'client'
  readonly clusterId: string
  /** The fingerprint of the members that the cluster began with. It is equal in all processes of a cluster. */
  readonly epoch: number
  readonly zone: string
  readonly replicas: Readonly<Record<string, ReplicaStatus>>
  /** Calls that have not ended. */
  readonly inFlight: number
  /** Keyspaces opened through this store. */
  readonly keyspaces: readonly KeyspaceDefinition[]
}

export interface StoreParts {
  readonly id: string
  readonly role: 'node' | 'client'
  readonly clusterId: string
  readonly zone: string
  readonly membership: Membership
  readonly limits: ResolvedCore
  readonly coordinator: Coordinator
  readonly engine: Engine
  /** Told to by the engine. */
  readonly notices: EventEmitter<{ notice: [Notice] }>
  readonly replace: (id: string, options: ReplaceOptions) => Promise<void>
  readonly changes: MemberChanges
}

const DROP_FIELDS = ['signal', 'timeoutMs'] as const

/** What came of dropping a keyspace. */
export interface DroppedKeyspace {
  /** Whether there was one of this name. */
  readonly dropped: boolean
  /** The replicas that have not stored it yet. They erase their records when they can be reached. */
  readonly waiting: readonly string[]
}

/** What came of changing the options of a keyspace. */
export interface AlteredKeyspace {
  /** Whether anything was changed. */
  readonly changed: boolean
  /** The options that are registered now. */
  readonly definition: KeyspaceDefinition
}

/** One keyspace name in one store: opened once, whoever asks. */
interface Opening {
  /** The options' canonical text, or nothing where they were left out. */
  readonly text: string | undefined
  opening: Promise<Keyspace> | undefined
  opened: Keyspace | undefined
}

/** @internal What backup and restore need of a store beyond its keyspaces. */
export interface BackupAccess {
  readonly membership: Membership
  readonly incarnations: readonly number[]
  readonly alter: (present: KeyspaceDefinition, wanted: WantedOptions) => Promise<KeyspaceDefinition>
}

/** How a member that does not serve yet is listed. */
const JOINS = {
  known: 'copying',
  placed: 'moving',
  closed: 'moving',
  removing: 'leaving',
  leaving: 'leaving',
  removed: 'leaving',
} as const

export abstract class Store {
  readonly id: string
  readonly #parts: StoreParts
  readonly #openings = new Map<string, Opening>()
  /** What maps remember, by keyspace. */
  readonly #maps = new Map<string, MapMemory>()
  readonly #margins: MarginGauge
  readonly #feeds: Feeds
  #voters: Voters | undefined

  constructor(parts: StoreParts) {
    this.id = parts.id
    this.#parts = parts
    this.#margins = new MarginGauge(parts)
    this.#feeds = new Feeds(parts.engine, { clusterId: parts.clusterId, epoch: parts.membership.epoch })
  }

  /** Closes the store. Nodes and clients say how. */
  abstract close(): Promise<void>

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  /**
   * Opens a keyspace with causal contexts, revisions and receipts. Nothing is sent before its first call: then the
   * members register the options, or refuse other than the registered ones with `QUORATE_KEYSPACE_MISMATCH`. Without
   * options the registered ones are used, or the defaults are registered.
   *
   * Throws `QUORATE_INVALID_OPTION` for invalid options and `QUORATE_QUORUMS_DISJOINT` for sets of replicas that do not
   * meet.
   */
  keyspace<V = unknown>(name: string, options: CpKeyspaceOptions): CpKeyspace<V>
  /** A keyspace whose values are numbers that are added to. */
  keyspace(name: string, options: TypedKeyspaceOptions<'counter'>): CounterKeyspace
  /** A keyspace whose values are sets. */
  keyspace<V = unknown>(name: string, options: TypedKeyspaceOptions<'set'>): SetKeyspace<V>
  /** A keyspace whose values are objects that are written field by field. */
  keyspace<V = unknown>(name: string, options: TypedKeyspaceOptions<'map'>): MapKeyspace<V>
  keyspace<V = unknown>(name: string, options?: KeyspaceOptions<V>): ApKeyspace<V>
  keyspace<V = unknown>(
    name: string,
    options?: AnyKeyspaceOptions<V> | TypedKeyspaceOptions,
  ): ApKeyspace<V> | CpKeyspace<V> | AnyTyped<V> {
    return checked(() => (isTyped(options) ? this.#typed<V>(name, options) : this.#keyspace(name, options)))
  }

  #typed<V>(name: string, options: TypedKeyspaceOptions, level?: Level): AnyTyped<V> {
    checkName(name)
    return this.#typedBy(name, resolveTyped(name, options, this.#parts.membership), level)
  }

  #typedBy<V>(name: string, resolved: ResolvedKeyspace, level?: Level): AnyTyped<V> {
    const handle = this.#handleOf(name, this.#openingOf(name, resolved), resolved)
    const type = resolved.definition.type as Datatype
    return typedKeyspace<V>({ ...handle, type, coordinator: this.#parts.coordinator, session: undefined, level })
  }

  /** @internal Opens a keyspace as it is registered. `undefined` if it has no type. */
  typedAs(definition: KeyspaceDefinition): AnyTyped<unknown> | undefined {
    return definition.type === undefined ? undefined : this.#typedBy(definition.name, adopted(definition))
  }

  #keyspace<V>(name: string, options: AnyKeyspaceOptions<V> | undefined): ApKeyspace<V> | CpKeyspace<V> {
    checkName(name)
    if (options?.mode !== 'cp') return new ApKeyspace<V>(this.#apConfig(name, options))
    const resolved = resolveKeyspace(name, options, this.#parts.membership)
    return new CpKeyspace<V>(this.#handleOf(name, this.#openingOf(name, resolved), resolved))
  }

  /** A keyspace whose values are numbers that are added to. */
  map(name: string, options: TypedKeyspaceOptions<'counter'> & Pick<GetOptions, 'level'>): CounterKeyspace
  /** A keyspace whose values are sets. */
  map<V = unknown>(name: string, options: TypedKeyspaceOptions<'set'> & Pick<GetOptions, 'level'>): SetKeyspace<V>
  /** A keyspace whose values are objects that are written field by field. */
  map<V = unknown>(name: string, options: TypedKeyspaceOptions<'map'> & Pick<GetOptions, 'level'>): MapKeyspace<V>
  /**
   * Opens a replicated map: `get`, `set`, `update` and `delete` with plain values. Takes the options of a keyspace,
   * with `mode: 'ap'` by default. Without options it uses what is registered under the name, in either mode.
   * `level` is the default of its calls.
   */
  map<V = unknown>(name: string, options?: MapOptions<V>): ReplicatedMap<V>
  map<V = unknown>(name: string, options?: MapOptions<V> | TypedKeyspaceOptions): ReplicatedMap<V> | AnyTyped<V> {
    return checked(() => {
      checkName(name)
      if (options === undefined) return this.#map<V>(name, undefined, undefined)
      checkObject(options, 'the argument with the options of a map')
      const { level: given, ...others } = options as MapOptions<V>
      const level = given === undefined ? undefined : levelIn({ level: given })
      if (isTyped(others)) return this.#typed<V>(name, others, level)
      // A level alone says nothing about the keyspace.
      return this.#map(name, level !== undefined && Object.keys(others).length === 0 ? undefined : others, level)
    })
  }

  #map<V>(name: string, options: MapOptions<V> | undefined, level: Level | undefined): ReplicatedMap<V> {
    const { limits } = this.#parts
    const settings = { inFlightMax: limits.inFlightMax, level }
    if (options === undefined) return new ReplicatedMap(name, this.#adoptedMap<V>(name), limits.timeoutMs, settings)
    const chosen = { ...options, mode: options.mode ?? 'ap' } as AnyKeyspaceOptions<V>
    const backend =
      chosen.mode === 'cp'
        ? new CpMap<V>(this.keyspace<V>(name, chosen), limits)
        : this.#apMap(name, this.#apConfig(name, chosen))
    return new ReplicatedMap(name, () => backend, chosen.timeoutMs ?? limits.timeoutMs, settings)
  }

  /** Asks the cluster what is registered with the first call, and again if it could not be told. */
  #adoptedMap<V>(name: string): () => MapBackend<V> | Promise<MapBackend<V>> {
    let known: MapBackend<V> | undefined
    let asked: Promise<MapBackend<V>> | undefined
    return () => {
      if (known !== undefined) return known
      asked ??= this.adopt<V>(name).then(
        (keyspace) => {
          known =
            keyspace?.mode === 'cp'
              ? new CpMap(keyspace, this.#parts.limits)
              : this.#apMap(name, this.#apConfig<V>(name, undefined))
          return known
        },
        (error: unknown) => {
          asked = undefined
          throw error
        },
      )
      return asked
    }
  }

  #apMap<V>(name: string, config: ApKeyspaceConfig<V>): ApMap<V> {
    let memory = this.#maps.get(name)
    if (memory === undefined) this.#maps.set(name, (memory = new MapMemory()))
    return new ApMap<V>({ ...config, coordinator: this.#parts.coordinator, memory })
  }

  #apConfig<V>(name: string, options: KeyspaceOptions<V> | undefined): ApKeyspaceConfig<V> {
    const resolved = options === undefined ? undefined : resolveKeyspace(name, options, this.#parts.membership)
    const opening = this.#openingOf(name, resolved)
    return { ...this.#handleOf(name, opening, resolved), resolve: options?.resolve, session: undefined }
  }

  /**
   * Opens a keyspace with the options that the cluster has registered, in either mode. `undefined` if none are
   * registered.
   */
  async adopt<V = unknown>(name: string): Promise<ApKeyspace<V> | CpKeyspace<V> | undefined> {
    const definition = await this.registered(name)
    if (definition?.mode !== 'cp') return definition && this.keyspace<V>(name)
    const resolved = adopted(definition)
    return new CpKeyspace<V>(this.#handleOf(name, this.#openingOf(name, resolved), resolved))
  }

  /** @internal A keyspace for backups: with these options, which are registered if the cluster has none. */
  handle(definition: KeyspaceDefinition): KeyspaceConfig {
    const resolved = adopted(definition)
    return this.#handleOf(definition.name, this.#openingOf(definition.name, resolved), resolved)
  }

  #handleOf(name: string, opening: Opening, resolved: ResolvedKeyspace | undefined): CpKeyspaceConfig {
    const { coordinator, engine, limits } = this.#parts
    return {
      name,
      engine,
      limits,
      open: () => this.#open(name, opening, resolved),
      opened: () => opening.opened,
      newOperation: (keyspace, key) => coordinator.newOperation(keyspace, key, engine.now),
      feeds: this.#feeds,
      leader: () => opening.opened && coordinator.leaders.leader(opening.opened, engine.system.steadyMs()),
    }
  }

  /** The options that the cluster has registered for a keyspace, or `undefined`. Registers nothing. */
  async registered(name: string): Promise<KeyspaceDefinition | undefined> {
    const definition = await this.#register(
      checked(() => checkName(name)),
      undefined,
    )
    return definition && this.#inEffect(definition)
  }

  /** Programs see the `n` and the quorums that calls count with now. */
  #inEffect(definition: KeyspaceDefinition): KeyspaceDefinition {
    return inEffect(definition, this.#parts.membership.layout)
  }

  /**
   * Lists all keyspaces of the cluster with their options, by name. `status().keyspaces` has those that this program uses.
   *
   * Throws `QUORATE_UNAVAILABLE` without a majority of the replicas, `QUORATE_FORBIDDEN` for a client with rights of its own,
   * `QUORATE_TIMEOUT`, `QUORATE_ABORTED`, `QUORATE_CLOSED`.
   */
  async listKeyspaces(given: CallOptions = NOTHING): Promise<readonly KeyspaceDefinition[]> {
    return (await this.registeredKeyspaces(given)).map((definition) => this.#inEffect(definition))
  }

  /** @internal The same with the `n` and the quorums that were registered. */
  async registeredKeyspaces(given: CallOptions = NOTHING): Promise<readonly KeyspaceDefinition[]> {
    const { signal, timeoutMs } = checked(() => optionsOf(given, DROP_FIELDS, 'a list of keyspaces'))
    const call = { kind: 'enumerate', tag: new Plain<EnumerateResult>(), timeoutMs } as const
    const { definitions } = await start(this.#parts.engine, call, signal)
    return definitions
  }

  /**
   * Drops a keyspace: the replicas erase its records and forget its options. Its handles, watchers and leaders end with
   * `QUORATE_KEYSPACE_DROPPED`, and the name can be used again at once, with any options.
   *
   * Resolves once all replicas that can be reached have stored it, or a majority if others take long. A replica that is away
   * erases its records when it returns. There is no way back but a backup.
   *
   * Throws `QUORATE_UNAVAILABLE` without a majority of the replicas, `QUORATE_TIMEOUT` if it is in doubt,
   * `QUORATE_FORBIDDEN`, `QUORATE_ABORTED`, `QUORATE_CLOSED`.
   */
  async dropKeyspace(name: string, given: CallOptions = NOTHING): Promise<DroppedKeyspace> {
    const { signal, timeoutMs } = checked(() => {
      checkName(name)
      return optionsOf(given, DROP_FIELDS, 'a drop')
    })
    const { engine, membership } = this.#parts
    const call = { kind: 'drop', tag: new Plain<DropResult>(), name, timeoutMs } as const
    const { isDropped, waiting } = await start(engine, call, signal)
    return { dropped: isDropped, waiting: waiting.map((index) => nameIn(membership, index)) }
  }

  /**
   * Changes options of a keyspace while it is in use: its `n`, its quorums, `sloppy` and `requireFence`. Calls go on, and strict reads
   * show every acknowledged write throughout. Programs that name the options from before keep working, and use the new ones.
   *
   * For another `n` keys move, which needs majorities. In all else every replica has to take part.
   * If one cannot be reached in the middle, calls need the quorums from before and the new ones
   * until the change is finished: the nodes do that later, or the same call does. `timeoutMs` is for each step.
   *
   * Throws `QUORATE_INVALID_OPTION` for an option that cannot be changed and for an unknown keyspace, `QUORATE_QUORUMS_DISJOINT`,
   * `QUORATE_UNAVAILABLE`, `QUORATE_TIMEOUT`, `QUORATE_FORBIDDEN`, `QUORATE_ABORTED`, `QUORATE_CLOSED`.
   */
  async alterKeyspace(name: string, options: AlterOptions, given: CallOptions = NOTHING): Promise<AlteredKeyspace> {
    const how = checked(() => optionsOf(given, DROP_FIELDS, 'an alteration'))
    const { coordinator, engine, limits, membership, changes } = this.#parts
    const present = await this.#register(
      checked(() => checkName(name)),
      undefined,
    )
    if (present === undefined) {
      throw invalid(`keyspace ${name} is not registered: it gets its options when it is first used`)
    }
    const { layout } = membership
    const before =
      present.leader === true ? this.#inEffect(present) : withCopies(present, wantedCopies(present, layout.now))
    const wanted = checked(() => {
      const definition = alteredDefinition(before, options, membership)
      // The keys stay among the same members, which can be others than those of a new keyspace with these options.
      const now = { ...layout.now, copies: { [definitionFingerprint(present)]: definition.n } }
      proveQuorums({ definition: firstStep(present, definition) }, settledIn(layout, now))
      return definition
    })
    const moves = wanted.n !== before.n
    if (moves) await changes.setCopies(present, wanted.n, how)
    // Another n alone needs no step of all replicas.
    const isDone = moves && stepAfter(present, wanted, false) === undefined
    const definition = isDone ? present : await alter({ coordinator, config: { engine, limits }, present, wanted }, how)
    return {
      changed: moves || definition.revised?.number !== present.revised?.number,
      definition: this.#inEffect(definition),
    }
  }

  /**
   * A new session, or one that continues from the `token` of another process. Pass it to `with` of a map or keyspace.
   */
  session(token?: string): Session {
    return checked(() => new Session(token))
  }

  /**
   * Campaigns to lead a group until the seat is closed. Any number of nodes and clients can campaign; a majority of the
   * group's voters, at most five of the cluster's replicas, elects one leader.
   *
   * Throws `QUORATE_INVALID_OPTION`, `QUORATE_OVERLOADED` above `seatsMax`, `QUORATE_ABORTED`, `QUORATE_CLOSED`.
   */
  campaign(group: string, options: CampaignOptions = {}): Seat {
    return checked(() => new Seat(this.#seatSetting, 'group', group, options))
  }

  /**
   * Runs a function while no other process in the cluster runs one under the same name, and resolves with its result.
   *
   * Rejects with `QUORATE_TIMEOUT` or `QUORATE_UNAVAILABLE` if the lock was not free in time, and with `QUORATE_FENCED`
   * if it was lost before the function ended.
   */
  async withLock<T>(name: string, work: (lock: Lock) => T | PromiseLike<T>, options: LockOptions = {}): Promise<T> {
    const watch = (refused: () => void): (() => void) => {
      return this.#observe((notice) => void (notice.kind === 'refused' && refused()))
    }
    return withLock({ ...this.#seatSetting, reach: () => this.#reach(name), watch }, name, work, options)
  }

  /** Of the replicas that vote for the holder of this lock: not all of them, where there are many. */
  #reach(lock: string): Reach {
    const { coordinator, membership, engine } = this.#parts
    const { peers } = coordinator
    const { monoMs } = engine.now
    this.#voters ??= new Voters(membership)
    const voters = this.#voters.listOf(groupName('lock', lock)).replicas
    const away = voters.flatMap((index) => {
      return peers.usable(index, monoMs)
        ? []
        : [[peers.names[index] as string, peers.reason(index, monoMs) ?? ''] as const]
    })
    return {
      voters: voters.length,
      reached: voters.length - away.length,
      refusing: voters.filter((index) => isBarred(peers.absences[index])).length,
      reasons: Object.fromEntries(away),
    }
  }

  /** @internal */
  get backupAccess(): BackupAccess {
    const { coordinator, engine, limits, membership } = this.#parts
    return {
      membership,
      incarnations: coordinator.peers.incarnations(),
      alter: async (known, wanted) => {
        const present = (await this.#register(known.name, undefined)) ?? known
        return this.#inEffect(await alter({ coordinator, config: { engine, limits }, present, wanted }, NOTHING))
      },
    }
  }

  /** @internal Makes later tokens of a lock, or generations of a group, higher than this one. */
  raise(kind: 'lock' | 'group', name: string, above: number): Promise<void> {
    return raise({ ...this.#seatSetting, above }, kind, name)
  }

  /** Calls the listener with every notice, until the returned function is called. */
  observe(listener: (notice: Notice) => void): () => void
  /** Watches who leads a group, without campaigning. */
  observe(group: string): GroupObserver
  observe(what: string | ((notice: Notice) => void)): GroupObserver | (() => void) {
    if (typeof what === 'string') return new GroupObserver(this.#seatSetting, what)
    if (typeof what !== 'function')
      throw invalid(`${shown(what)} cannot be observed: give a function, or a group's name`)
    return this.#observe(what)
  }

  get #seatSetting(): SeatSetting {
    const { engine, limits, id } = this.#parts
    return { engine, limits, id }
  }

  #observe(listener: (notice: Notice) => void): () => void {
    this.#parts.notices.on('notice', listener)
    return () => void this.#parts.notices.off('notice', listener)
  }

  /** The replicas as seen from here, and the keyspaces in use. */
  status(): StoreStatus {
    const { id, role, clusterId, zone, membership, coordinator, engine } = this.#parts
    const { monoMs } = engine.now
    const replicas: Record<string, ReplicaStatus> = {}
    membership.members.forEach((member, index) => {
      if (!isPresent(membership, index)) return
      replicas[member.id] = {
        state: coordinator.peers.state(index, monoMs),
        reason: coordinator.peers.reason(index, monoMs),
        url: engine.addressOf(member.id),
        process: engine.processOf(index),
        latencyMs: coordinator.peers.latencyMs(index),
        dropped: engine.droppedTo(index),
        zone: member.zone,
        refuses: engine.duties.refusedBy(index, monoMs),
      }
    })
    const keyspaces = this.#opened().map((definition) => this.#inEffect(definition))
    const { epoch } = membership
    return { id, role, clusterId, epoch, zone, replicas, inFlight: coordinator.inFlight, keyspaces }
  }

  #opened(): readonly KeyspaceDefinition[] {
    const { coordinator } = this.#parts
    return [...this.#openings.values()].flatMap(({ opened }) => {
      return opened === undefined || coordinator.hasDropped(opened) ? [] : [coordinator.present(opened).definition]
    })
  }

  /** The replicas of the cluster, and which process each of them has now. */
  members(): readonly ClusterMember[] {
    const { layout } = this.#parts.membership
    return Object.entries(this.status().replicas).map(([id, { process, url, zone, state, refuses }]) => {
      const stage = stageOf(layout, indexOf(layout, id))
      const about = { id, process, url, zone, state, refuses }
      if (isSpare(layout, indexOf(layout, id))) return { ...about, spare: true }
      return stage === 'joined' ? about : { ...about, joins: JOINS[stage] }
    })
  }

  /**
   * Makes these replicas the members with keys, while calls go on, and resolves once they are. Those that are new start with `join`,
   * before or after this call. The others hand their keys over once all are there, and then stop. The voters follow.
   *
   * A majority of the voters has to agree, and each key that moves needs a quorum of its replicas. The members see to the rest,
   * whatever becomes of this process.
   *
   * Throws `QUORATE_INVALID_OPTION` if a keyspace would not fit these members, or acknowledged writes would be given up;
   * `QUORATE_UNAVAILABLE` if too few voters agree; `QUORATE_PREEMPTED` if another process sets other members meanwhile. After
   * `QUORATE_TIMEOUT`, which needs `timeoutMs`, `QUORATE_ABORTED` and `QUORATE_CLOSED`, what has begun goes on.
   */
  setMembers(ids: readonly string[], options: CallOptions = {}): Promise<void> {
    return this.#parts.changes.set(ids, options)
  }

  /**
   * Adds a member at a known address, and resolves before it has keys. Its process is started afterwards, with `join` or `joins`.
   * `members()` and notices of the kind `member` tell how far it is.
   *
   * Throws as `setMembers` does, and `QUORATE_INVALID_OPTION` for an id or address that is in use.
   */
  addMember(id: string, options: AddOptions): Promise<void> {
    return this.#parts.changes.add(id, options)
  }

  /**
   * Removes a member, whether it can be reached or not, and resolves once the others have its keys. Its process then stops.
   *
   * Throws as `setMembers` does.
   */
  removeMember(id: string, options: CallOptions = {}): Promise<void> {
    return this.#parts.changes.remove(id, options)
  }

  /** @internal */
  get memberChanges(): MemberChanges {
    return this.#parts.changes
  }

  /**
   * Gives the place of a replica whose process will not return to another process, which is started afterwards with
   * `openNode({ id, process, advertise: url })` and no data. The earlier process is refused from now on, wherever it still
   * runs. `openNode` alone does the same; this is for a machine that is lost before there is another one.
   *
   * Throws `QUORATE_UNAVAILABLE` with the objection of each member, for example if the process still runs or another replica
   * recovers, `QUORATE_INVALID_OPTION` for a name that another process had, `QUORATE_ABORTED`, `QUORATE_CLOSED`.
   */
  replaceMember(id: string, options: ReplaceOptions): Promise<void> {
    return this.#parts.replace(id, options)
  }

  /**
   * The latest round trips that were measured to each replica, at most 1,024 writes and as many reads of each, of a few of the
   * calls. Replicas are numbered in the order of `status().replicas`, where those that were removed keep their numbers. It goes on
   * filling. For `latenciesFrom` of `quorate/predict`:
   *
   * ```ts
   * const latencies = latenciesFrom(node.latencies(), [0, 1, 2])
   * predict({ n: 3, r: 1, w: 1, latencies, reads: 'quorum' }).pFresh(10)
   * ```
   */
  latencies(): LatencySamples {
    return this.#parts.coordinator.peers.roundTrips.samples
  }

  /** Counters, quorum margins and latencies, for dashboards and monitoring. */
  health(): Health {
    const { telemetry } = this.#parts.engine
    const { tallies, times, fenced, clockStepMs } = telemetry
    const { monoMs } = this.#parts.engine.now
    const definitions = new Map(this.definitions().map((definition) => [definitionText(definition), definition]))
    const keyspaces = [...definitions.values()].map((definition) => {
      return { definition, margins: this.#margins.of(definition, monoMs) }
    })
    const obstacles = this.obstacles(keyspaces, monoMs)
    const counted = keyspaces.map(({ definition, margins }) => ({ definition: this.#inEffect(definition), margins }))
    return {
      ready: obstacles.length === 0,
      obstacles,
      warnings: fewCopies(
        counted.map(({ definition }) => definition),
        this.#parts.membership.layout,
      ),
      keyspaces: counted,
      groups: this.#groups(monoMs),
      calls: times.series,
      failed: Object.fromEntries(tallies.failed),
      repairs: Object.fromEntries(tallies.repairs),
      siblings: Object.fromEntries(tallies.siblings),
      exchanges: Object.fromEntries(tallies.exchanges),
      exchanged: tallies.exchanged,
      handedOver: tallies.handedOver,
      hintBytes: {},
      leaderChanges: tallies.leaderChanges,
      quorumLosses: tallies.quorumLosses,
      quorumRegained: tallies.quorumRegained,
      partitions: tallies.partitions,
      fenced: fenced + (tallies.failed.get('QUORATE_FENCED') ?? 0),
      damaged: tallies.damaged,
      broken: tallies.broken,
      clockStepMs,
      events: [...tallies.events],
    }
  }

  /** What keeps this process from serving its keyspaces. */
  protected obstacles(keyspaces: readonly KeyspaceHealth[], nowMs: number): readonly Obstacle[] {
    const { coordinator, engine, membership } = this.#parts
    if (!engine.takesCalls) return [{ code: 'closing', message: 'this process is closing, and accepts no more calls' }]
    if (keyspaces.length === 0) {
      const present = membership.layout.now.holders
      const [members, reached] = [
        present.length,
        present.filter((index) => coordinator.peers.usable(index, nowMs)).length,
      ]
      if (reached >= majorityOf(members)) return []
      return [{ code: 'no-quorum', message: `${reached} of ${members} replicas can be reached: no majority` }]
    }
    const refusing = Object.fromEntries(
      membership.members.flatMap(({ id }, index) => {
        const duties = coordinator.peers.usable(index, nowMs) ? engine.duties.refusedBy(index, nowMs) : []
        return duties.length === 0 ? [] : [[id, duties] as const]
      }),
    )
    return keyspaces.flatMap(({ definition, margins }) => {
      const fingerprint = definitionFingerprint(definition)
      const isLed = coordinator.leaders.leader({ fingerprint }, nowMs) !== undefined
      return obstaclesOf(definition, { margins, isLed, refusing })
    })
  }

  /** Keyspaces that are known here. */
  protected definitions(): readonly KeyspaceDefinition[] {
    return this.#opened()
  }

  #groups(nowMs: number): readonly GroupHealth[] {
    const { engine, coordinator } = this.#parts
    const groups = new Map<string, GroupHealth>()
    for (const [group, leader] of engine.telemetry.tallies.leaders) {
      groups.set(group, { group, leader, isHere: false, leaseLeftMs: 0 })
    }
    for (const { group, candidate } of coordinator.seats.standing) {
      const leader = candidate.leader(nowMs) ?? groups.get(group)?.leader
      const leaseLeftMs = candidate.leads(nowMs) ? candidate.leftMs(nowMs) : 0
      const known = groups.get(group)
      if (known?.isHere === true && leaseLeftMs === 0) continue
      groups.set(group, { group, leader, isHere: candidate.leads(nowMs), leaseLeftMs })
    }
    return [...groups.values()]
  }

  #openingOf(name: string, resolved: ResolvedKeyspace | undefined): Opening {
    const text = resolved === undefined ? undefined : definitionText(resolved.definition)
    const key = JSON.stringify([name, text, resolved?.repair, resolved?.timeoutMs, resolved?.strategy])
    const known = this.#openings.get(key)
    const isOver = known?.opened !== undefined && this.#parts.coordinator.hasDropped(known.opened)
    if (known !== undefined && !isOver) return known
    if (resolved !== undefined) proveQuorums(resolved, this.#parts.membership)
    const opening: Opening = { text, opening: undefined, opened: undefined }
    this.#openings.set(key, opening)
    return opening
  }

  /** A failed opening is forgotten, so that the next call tries again. */
  #open(name: string, opening: Opening, resolved: ResolvedKeyspace | undefined): Promise<Keyspace> {
    opening.opening ??= this.#agree(name, resolved).then(
      (keyspace) => (opening.opened = keyspace),
      (error: unknown) => {
        opening.opening = undefined
        throw error
      },
    )
    return opening.opening
  }

  async #agree(name: string, resolved: ResolvedKeyspace | undefined): Promise<Keyspace> {
    const { coordinator, membership } = this.#parts
    const registered = await this.#register(name, resolved?.definition)
    if (resolved !== undefined)
      return coordinator.keyspace({ ...resolved, definition: registered ?? resolved.definition })
    if (registered !== undefined) {
      if (registered.mode === 'cp') throw holdsRegisters(name)
      if (registered.type !== undefined) throw hasType(name, registered.type)
      const resolvedThere = adopted(registered)
      proveQuorums(resolvedThere, membership)
      return coordinator.keyspace(resolvedThere)
    }
    const fallback = resolveKeyspace(name, { mode: 'ap' }, membership)
    const definition = (await this.#register(name, fallback.definition)) ?? fallback.definition
    return coordinator.keyspace({ ...fallback, definition })
  }

  #register(name: string, definition: KeyspaceDefinition | undefined): Promise<KeyspaceDefinition | undefined> {
    const tag = new Plain<OpenResult>()
    const opened = start(this.#parts.engine, { kind: 'open', tag, name, definition }, undefined)
    return opened.then((result) => result.definition)
  }
}

function holdsRegisters(name: string): QuorateError {
  const message = `keyspace ${name} stores registers: open it with { mode: 'cp' } and its other options, or by store.map without options`
  return new QuorateError('QUORATE_KEYSPACE_MISMATCH', message)
}

function hasType(name: string, type: Datatype): QuorateError {
  const message = `the values of keyspace ${name} have the type ${type}: open it with { type: '${type}' } and its other options`
  return new QuorateError('QUORATE_KEYSPACE_MISMATCH', message)
}

type AnyTyped<V> = TypedKeyspaces<V>[Datatype]

/** A type that is not known counts as well: it is refused, and not taken for an option that does not exist. */
function isTyped(options: object | undefined): options is TypedKeyspaceOptions {
  return (Object(options) as { readonly type?: unknown }).type !== undefined
}

function adopted(definition: KeyspaceDefinition): ResolvedKeyspace {
  return { definition, repair: undefined, timeoutMs: undefined }
}
