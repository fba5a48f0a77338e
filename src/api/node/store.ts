/** The API that nodes and clients share: keyspaces, maps, sessions, locks, members and status. */
import type { Advice } from '../../core/advice/advice.ts'
import { invalid } from '../../core/base/errors.ts'
import type { LatencySamples } from '../../core/base/latency-samples.ts'
import { checkObject, shown } from '../../core/base/shape.ts'
import { Voters } from '../../core/model/leases/group.ts'
import type { Membership } from '../../core/model/membership/membership.ts'
import { inEffect, settledIn, wantedCopies } from '../../core/model/membership/placement.ts'
import { grownFleet, proveInFleet } from '../../core/model/membership/grown-fleet.ts'
import { proveQuorums } from '../../core/model/membership/prove-quorums.ts'
import { alteredDefinition, type AlterOptions } from '../../core/model/options/alter-options.ts'
import { withCopies } from '../../core/model/options/copies.ts'
import { definitionFingerprint, type KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import {
  checkName,
  type AnyKeyspaceOptions,
  type CpKeyspaceOptions,
  type KeyspaceOptions,
  type TypedKeyspaceOptions,
} from '../../core/model/options/options.ts'
import { isBarred } from '../../core/peers/peers.ts'
import type { Notice } from '../../core/protocol/notice.ts'
import type { DropResult } from '../../core/registry/drop.ts'
import type { EnumerateResult } from '../../core/registry/enumerate.ts'
import { firstStep, stepAfter, type WantedOptions } from '../../core/registry/revision-steps.ts'
import type { Caller } from '../../runtime/access/granted-rights.ts'
import { traced } from '../../runtime/telemetry/telemetry.ts'
import { checked, NOTHING, optionsOf, type ApHandleOptions, type CallOptions } from '../calls/call-options.ts'
import { PassThrough, start } from '../calls/tickets.ts'
import { lowerSurvival, outdatedOptions, survivalIfFormed, withLevelsThatServe } from '../keyspaces/alter-remarks.ts'
import type { Survival } from '../../core/advice/survival.ts'
import type { HandleLevel } from '../../core/model/quorum/level.ts'
import { alter } from '../keyspaces/alter.ts'
import { ApKeyspace } from '../keyspaces/ap-keyspace.ts'
import { CpKeyspace } from '../keyspaces/cp-keyspace.ts'
import type { KeyspaceConfig } from '../keyspaces/keyspace-calls.ts'
import { Session } from '../keyspaces/session.ts'
import { withLock, type Lock, type LockOptions } from '../leadership/lock.ts'
import type { LockQueue, Reach } from '../leadership/lock-queue.ts'
import { raise } from '../leadership/raise-generation.ts'
import { lockGroup, GroupObserver, Seat, type CampaignOptions, type SeatSetting } from '../leadership/seat.ts'
import { KeyspaceHandles, type AnyTyped } from '../maps/handles.ts'
import { ReplicatedMap, type MapOptions } from '../maps/map.ts'
import type { CounterKeyspace, MapKeyspace, SetKeyspace } from '../maps/typed-keyspace.ts'
import type { AddOptions, MemberChanges } from '../members/member-changes.ts'
import type { SetAsideResult } from '../members/set-aside-order.ts'
import { membersOf, type ClusterMember, type ReplaceOptions } from '../members/members.ts'
import type { Health, KeyspaceHealth } from '../status/health.ts'
import type { Obstacle } from '../status/readiness.ts'
import { StoreMonitor, type StoreStatus } from '../status/store-monitor.ts'
import { inspectKey, type InspectedCopy } from './inspect.ts'
import type { Wiring } from './wiring.ts'
import type { BusyKey, KeyspaceSizes, LargeKey, TopKeys } from '../../core/protocol/report-message.ts'
import { advise, durationOf } from '../reports/advise.ts'
import type { ClusterReports, Question } from '../reports/cluster-reports.ts'
import { busyKeys, keyspaceSizes, largeKeys } from '../reports/stored-data.ts'

const CALL_FIELDS = ['signal', 'timeoutMs'] as const

/** The result of `dropKeyspace`. */
export interface DroppedKeyspace {
  /** Whether a keyspace of this name existed. */
  readonly dropped: boolean
  /** The replicas that have not stored the drop yet. They erase their records once they are reachable. */
  readonly waiting: readonly string[]
}

/** The options of `advise`. */
export interface AdviseOptions {
  /** How long the calls are watched: a minute by default, at least a second, and at most an hour. */
  readonly durationMs?: number | undefined
  /** Ends the call with `QUORATE_ABORTED`. */
  readonly signal?: AbortSignal | undefined
}

/** The result of `alterKeyspace`. */
export interface AlteredKeyspace {
  /** Whether anything was changed. */
  readonly changed: boolean
  /** The options that are registered now. */
  readonly definition: KeyspaceDefinition
  /**
   * Says which failures the keyspace no longer survives, and how to go back. After a second change it also says that programs with
   * the first options no longer start. Each warning has a line. Omitted if there is none.
   */
  readonly warning?: string
}

/** @internal The cluster details that backup and restore need. */
export interface BackupAccess {
  readonly clusterId: string
  readonly membership: Membership
  readonly incarnations: readonly number[]
  /** Looks a name up, with `n` and the quorums as they were registered. */
  readonly registered: (name: string) => Promise<KeyspaceDefinition | undefined>
  readonly alter: (present: KeyspaceDefinition, wanted: WantedOptions) => Promise<KeyspaceDefinition>
}

/** A process's access to the cluster. `open()` returns a store, and every node and client is one. */
export abstract class Store {
  readonly #parts: Wiring
  readonly #handles: KeyspaceHandles
  readonly #monitor: StoreMonitor
  readonly #lockQueues = new Map<string, LockQueue>()
  #voters: Voters | undefined

  constructor(parts: Wiring) {
    this.#parts = parts
    this.#handles = new KeyspaceHandles(parts)
    this.#monitor = new StoreMonitor(parts, this.#handles)
    parts.notices.observe((notice) => {
      const definition =
        notice.kind === 'altered' && this.definitions().findLast(({ name }) => name === notice.keyspace)
      if (definition) this.#handles.held.altered(definition)
    })
  }

  /**
   * The id of this replica or client. With `discover`, the id changes if the process joins the cluster again, or takes
   * the place of a member that has left.
   */
  get id(): string {
    return this.#parts.name
  }

  /** Closes the store. */
  abstract close(): Promise<void>

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  /**
   * Opens a keyspace with the low-level API, which exposes causal contexts, revisions and receipts. Nothing is sent until the
   * first call on the keyspace. A new keyspace is registered with these options, and with defaults for the rest. An existing
   * keyspace keeps its options, and a call fails with `QUORATE_KEYSPACE_MISMATCH` if an option given here differs from them.
   *
   * Throws `QUORATE_INVALID_OPTION` for invalid options, and `QUORATE_QUORUMS_DISJOINT` if quorum expressions, or the two phases
   * of a CP keyspace, do not overlap.
   */
  keyspace<V = unknown>(name: string, options: CpKeyspaceOptions): CpKeyspace<V>
  /** Opens a keyspace of counters. */
  keyspace(name: string, options: TypedKeyspaceOptions<'counter'>): CounterKeyspace
  /** Opens a keyspace of sets. */
  keyspace<V = unknown>(name: string, options: TypedKeyspaceOptions<'set'>): SetKeyspace<V>
  /** Opens a keyspace of objects whose fields are written separately. */
  keyspace<V = unknown>(name: string, options: TypedKeyspaceOptions<'map'>): MapKeyspace<V>
  keyspace<V = unknown>(name: string, options?: KeyspaceOptions<V>): ApKeyspace<V>
  keyspace<V = unknown>(
    name: string,
    options?: AnyKeyspaceOptions<V> | TypedKeyspaceOptions,
  ): ApKeyspace<V> | CpKeyspace<V> | AnyTyped<V> {
    return checked(() => this.#handles.keyspace(name, options, 'program'))
  }

  /** @internal Opens a keyspace as it is registered. `undefined` if it has no type. */
  typedAs(definition: KeyspaceDefinition): AnyTyped<unknown> | undefined {
    return this.#handles.typedAs(definition)
  }

  /** @internal A handle of this AP keyspace that names no options, and whose reads wait for no repair. */
  withBackgroundRepair(definition: KeyspaceDefinition): ApKeyspace | AnyTyped<unknown> {
    return this.#handles.withBackgroundRepair(definition)
  }

  /** Opens a keyspace of counters. */
  map(name: string, options: TypedKeyspaceOptions<'counter'> & ApHandleOptions<HandleLevel>): CounterKeyspace
  /** Opens a keyspace of sets. */
  map<V = unknown>(name: string, options: TypedKeyspaceOptions<'set'> & ApHandleOptions<HandleLevel>): SetKeyspace<V>
  /** Opens a keyspace of objects whose fields are written separately. */
  map<V = unknown>(name: string, options: TypedKeyspaceOptions<'map'> & ApHandleOptions<HandleLevel>): MapKeyspace<V>
  /**
   * Opens a replicated map, which has `get`, `set`, `update` and `delete` for plain values. It takes the options of a keyspace.
   * Options that you omit, including `mode`, have the values that are registered with the cluster. A new map has `mode: 'ap'` by
   * default. `level` sets the default level of the map's calls, or one for its reads and one for its writes.
   */
  map<V = unknown>(name: string, options?: MapOptions<V, HandleLevel>): ReplicatedMap<V>
  map<V = unknown>(
    name: string,
    options?: MapOptions<V, HandleLevel> | TypedKeyspaceOptions,
  ): ReplicatedMap<V> | AnyTyped<V> {
    return checked(() => this.#handles.map(name, options, 'program'))
  }

  /**
   * @internal A request from outside calls this before it would create a keyspace. With other options than those of the
   * program's handle, that keyspace would fail all calls of the program, and keep its processes from starting.
   */
  createAsHeld(name: string, call: CallOptions): Promise<void> {
    return this.#handles.held.create(name, call)
  }

  /** @internal Opens keyspaces for requests from outside. Whatever they ask for, the process stays as ready as it is. */
  get forRequests(): Pick<Store, 'map' | 'keyspace'> {
    const handles = this.#handles
    return {
      map: (name: string, options: never) => checked(() => handles.map(name, options, 'request')),
      keyspace: (name: string, options: never) => checked(() => handles.keyspace(name, options, 'request')),
    } as Pick<Store, 'map' | 'keyspace'>
  }

  /**
   * Opens a keyspace with the options that the cluster has registered, in either mode. Resolves to `undefined` if no
   * keyspace of this name is registered.
   */
  adopt<V = unknown>(name: string): Promise<ApKeyspace<V> | CpKeyspace<V> | undefined> {
    return this.#handles.adopt(name)
  }

  /** @internal As `adopt`, as the first step of a call with these options. */
  adoptFor(name: string, call: CallOptions): Promise<ApKeyspace | CpKeyspace | undefined> {
    return this.#handles.adopt(name, call)
  }

  /** @internal Opens a keyspace with records of this kind, for a backup or restore. Registers these options if the cluster has none. */
  handle(definition: KeyspaceDefinition): KeyspaceConfig {
    return this.#handles.configFor(definition)
  }

  /**
   * Returns the registered options of a keyspace, or `undefined` if there is no such keyspace. The call never creates
   * the keyspace.
   */
  registered(name: string): Promise<KeyspaceDefinition | undefined> {
    return this.registeredFor(name, {})
  }

  /** @internal As `registered`, as the first step of a call with these options. */
  async registeredFor(name: string, call: CallOptions): Promise<KeyspaceDefinition | undefined> {
    const definition = await this.#handles.registered(name, call)
    return definition && this.#inEffect(definition)
  }

  /** @internal Each replica's copy of a key, or `undefined` if the keyspace is not registered. Repairs and registers nothing. */
  async inspectKey(name: string, key: string): Promise<readonly InspectedCopy[] | undefined> {
    const definition = await this.#handles.registered(name)
    return definition && inspectKey(this.#parts, definition, key)
  }

  /** Applications see the `n` and the quorums that calls currently use. */
  #inEffect(definition: KeyspaceDefinition): KeyspaceDefinition {
    return inEffect(definition, this.#parts.membership.layout)
  }

  /**
   * Lists all keyspaces of the cluster with their options, sorted by name. `status().keyspaces` lists only the
   * keyspaces that this program uses.
   *
   * Throws `QUORATE_UNAVAILABLE` without a majority of the voters, `QUORATE_FORBIDDEN` for a client with restricted rights,
   * `QUORATE_TIMEOUT`, `QUORATE_ABORTED`, `QUORATE_CLOSED`.
   */
  async listKeyspaces(given: CallOptions = NOTHING): Promise<readonly KeyspaceDefinition[]> {
    return (await this.registeredKeyspaces(given)).map((definition) => this.#inEffect(definition))
  }

  /** @internal Like `listKeyspaces`, but with `n` and the quorums as they were registered. */
  async registeredKeyspaces(
    given: CallOptions = NOTHING,
    { amongReachable = false } = {},
  ): Promise<readonly KeyspaceDefinition[]> {
    const { signal, timeoutMs } = checked(() => optionsOf(given, CALL_FIELDS, 'a list of keyspaces'))
    const call = { kind: 'enumerate', tag: new PassThrough<EnumerateResult>(), timeoutMs, amongReachable } as const
    const { definitions } = await start(this.#parts.gate, call, signal)
    return definitions
  }

  /**
   * Counts the keys, tombstones and bytes of one keyspace, or of all keyspaces, and reports how full each replica's
   * disk is. To count them, each replica reads all records of those keyspaces in the background. Replicas that are not
   * done after `timeoutMs` are listed as unknown.
   *
   * Throws `QUORATE_UNAVAILABLE` if no replica reports, `QUORATE_FORBIDDEN` for a client with restricted rights,
   * `QUORATE_INVALID_OPTION` for an unknown keyspace, `QUORATE_ABORTED`, `QUORATE_CLOSED`.
   */
  async keyspaceSizes(keyspace?: string, options: CallOptions = NOTHING): Promise<KeyspaceSizes> {
    this.reports.checkRights('the sizes of keyspaces')
    return keyspaceSizes(this.reports, await this.#question('the sizes of keyspaces', keyspace, options))
  }

  /**
   * Finds the ten largest keys of one keyspace, or of all keyspaces. The call has the same cost and throws the same
   * errors as `keyspaceSizes`. However, a client with restricted rights can ask about a keyspace if it may read every
   * key of that keyspace.
   */
  async largeKeys(keyspace?: string, options: CallOptions = NOTHING): Promise<TopKeys<LargeKey>> {
    return largeKeys(this.reports, await this.#question('a list of large keys', keyspace, options))
  }

  /**
   * Counts the requests at each replica for two seconds, and returns the ten busiest keys of one keyspace, or of all
   * keyspaces. A key's rates come from the replica that gets the most requests for that key. The call needs the same
   * rights and throws the same errors as `largeKeys`.
   */
  async busyKeys(keyspace?: string, options: CallOptions = NOTHING): Promise<TopKeys<BusyKey>> {
    return busyKeys(this.reports, await this.#question('a list of busy keys', keyspace, options))
  }

  /**
   * Watches the calls that the application makes on a map, in all members and in this process. Resolves with what each pair of R and W
   * would have done to those calls: their latency, and the share of stale reads. The call writes nothing and changes no setting. It does
   * not see the calls of other clients, and says so if they write. A client with restricted rights has to be allowed to read every key of the map.
   *
   * Throws `QUORATE_INVALID_OPTION` for an unknown map, `QUORATE_FORBIDDEN`, `QUORATE_KEYSPACE_DROPPED`, `QUORATE_UNAVAILABLE`,
   * `QUORATE_TIMEOUT`, `QUORATE_ABORTED`, `QUORATE_CLOSED`.
   */
  async advise(name: string, given: AdviseOptions = NOTHING): Promise<Advice> {
    const { signal, durationMs } = checked(() => {
      checkName(name)
      const options = optionsOf(given, ['durationMs', 'signal'], 'advice')
      return { signal: options.signal, durationMs: durationOf(options.durationMs) }
    })
    const { engine, membership, coordinator, reports, zone, isFleet, mesh } = this.#parts
    reports.checkRights('advice', name)
    reports.checkOpen(signal)
    const registered = (): Promise<KeyspaceDefinition | undefined> => this.#handles.registered(name)
    const definition = await registered()
    if (definition === undefined) throw invalid(`there is no map ${name}`)
    const { frameBytesMax } = mesh.settings.sizes
    const own = { name: this.id, zone, isFleet, frameBytesMax, registered }
    return advise({ engine, membership, reports, peers: coordinator.peers, ...own }, definition, { signal, durationMs })
  }

  async #question(what: string, name: string | undefined, given: CallOptions): Promise<Omit<Question, 'topic'>> {
    const options = checked(() => {
      if (name !== undefined) checkName(name)
      return optionsOf(given, CALL_FIELDS, what)
    })
    this.reports.checkRights(what, name)
    if (name === undefined) return options
    const keyspace = await this.#handles.registered(name, options)
    if (keyspace === undefined) throw invalid(`there is no keyspace ${name}`)
    return { ...options, keyspace }
  }

  /** @internal */
  get reports(): ClusterReports {
    return this.#parts.reports
  }

  /**
   * Drops a keyspace: the replicas erase its records and forget its options. Its handles, watchers and leaders end with
   * `QUORATE_KEYSPACE_DROPPED`, and the name can be reused at once, with any options.
   *
   * Resolves once all reachable replicas have stored the drop, or a majority of the voters if the others are slow. An unreachable
   * replica erases its records when it returns. Only a backup can undo a drop.
   *
   * Throws `QUORATE_UNAVAILABLE` without a majority of the voters, `QUORATE_TIMEOUT` if the outcome is in doubt,
   * `QUORATE_FORBIDDEN`, `QUORATE_ABORTED`, `QUORATE_CLOSED`.
   */
  async dropKeyspace(name: string, given: CallOptions = NOTHING): Promise<DroppedKeyspace> {
    const { signal, timeoutMs } = checked(() => {
      checkName(name)
      return optionsOf(given, CALL_FIELDS, 'a drop')
    })
    const { gate, coordinator } = this.#parts
    const call = { kind: 'drop', tag: new PassThrough<DropResult>(), name, timeoutMs } as const
    const { isDropped, waiting } = await start(gate, call, signal)
    return { dropped: isDropped, waiting: waiting.map((index) => coordinator.peers.names[index] as string) }
  }

  /**
   * Changes the `n`, the quorums, `sloppy` or `requireFence` of a keyspace while it is in use. A keyspace with a leader cannot be
   * changed. Calls continue, and if the old and the new quorums are both strict and not sloppy, reads at those quorums return
   * every write that was acknowledged at them. Applications that still pass the old options keep working, and use the new options.
   * After the next change that lasts only until they restart.
   *
   * A change of `n` moves keys between replicas, and needs only majorities of the replicas to be reachable. Any other
   * change needs every replica. If a replica becomes unreachable half-way, reads and writes need both the old and the
   * new quorums. That lasts until the nodes finish the change by themselves, or you repeat the call. `timeoutMs`
   * applies to each step. Keys move for as long as it takes, unless unreachable members hold the move up for that time, or by default for
   * 140 seconds.
   *
   * Throws `QUORATE_INVALID_OPTION` for an option that cannot be changed and for an unknown keyspace, `QUORATE_QUORUMS_DISJOINT`,
   * `QUORATE_UNAVAILABLE`, `QUORATE_TIMEOUT`, `QUORATE_FORBIDDEN`, `QUORATE_ABORTED`, `QUORATE_CLOSED`.
   */
  alterKeyspace(name: string, options: AlterOptions, given: CallOptions = NOTHING): Promise<AlteredKeyspace> {
    return this.alterFor(undefined, name, options, given)
  }

  /** @internal As `alterKeyspace`, if a sender from outside has the right to it too. */
  async alterFor(
    sender: Caller | undefined,
    name: string,
    options: AlterOptions,
    given: CallOptions,
  ): Promise<AlteredKeyspace> {
    const how = checked(() => optionsOf(given, CALL_FIELDS, 'an alteration'))
    const { coordinator, gate, limits, membership, changes } = this.#parts
    const present = await this.#handles.registered(name, how)
    if (present === undefined) {
      throw invalid(`keyspace ${name} is not registered: it gets its options when it is first used`)
    }
    const { layout } = membership
    // A client can reach a fleet by the address of one member too.
    const isFleet = this.#parts.isFleet || layout.fleet !== undefined
    const before =
      present.leader === true ? this.#inEffect(present) : withCopies(present, wantedCopies(present, layout.now))
    const wanted = checked(() => {
      checkObject(options, 'the argument with the new options')
      const { members } = isFleet
        ? grownFleet({ ...options, n: options.n ?? before.n } as KeyspaceOptions, membership)
        : membership
      const definition = alteredDefinition(before, options, { ...membership, members }, { isFleet })
      // The keys stay on the same members, which may differ from those of a new keyspace with these options.
      const now = { ...layout.now, copies: { [definitionFingerprint(present)]: definition.n } }
      const prove = isFleet ? proveInFleet : proveQuorums
      prove({ definition: firstStep(present, definition) }, settledIn(layout, now))
      return definition
    })
    const moves = wanted.n !== before.n
    for (const caller of [sender, gate.granted])
      caller?.check(name, moves ? `changing n of ${name}` : `alter in ${name}`, (rights) =>
        rights.toAlter({ changesCopies: moves }),
      )
    const survived = survivalIfFormed(present, this.#parts)
    if (moves) await changes.setCopies(present, wanted.n, how)
    // A change of n alone needs no step that involves all replicas.
    const isDone = moves && stepAfter(present, wanted, false) === undefined
    const definition = isDone
      ? present
      : await alter({ coordinator, config: { gate, limits }, present, wanted, hasMoved: moves }, how).catch(
          (error: unknown) => {
            throw withLevelsThatServe(error, wanted, (levels) => this.#monitor.levelsThatServe(present, levels))
          },
        )
    const ofHandles = this.#handles.held.altered(definition)
    const remarks = [
      ofHandles === undefined ? outdatedOptions(present, definition) : undefined,
      lowerSurvival({ before, survived, wanted, survives: survivalIfFormed(definition, this.#parts) }),
    ].filter((remark) => remark !== undefined)
    for (const remark of remarks) this.#parts.notices.warn(remark)
    const warning = [...(ofHandles ?? []), ...remarks].join('\n')
    return {
      changed: moves || definition.revised?.number !== present.revised?.number,
      definition: this.#inEffect(definition),
      ...(warning !== '' && { warning }),
    }
  }

  /** @internal The failures that a registered keyspace survives, if all members run. */
  survival(definition: KeyspaceDefinition): Survival | undefined {
    return survivalIfFormed(definition, this.#parts)
  }

  /**
   * Starts a session, or continues a session whose `token` comes from another process. To use the session, pass it to
   * the `with` method of a map or keyspace.
   */
  session(token?: string): Session {
    return checked(() => new Session(token))
  }

  /**
   * Enters this process in the election for the leader of a group, until the returned `Seat` is closed. Any number of nodes and
   * clients can campaign. Up to five of the cluster's replicas vote, and a majority of them elects the leader.
   *
   * Throws `QUORATE_INVALID_OPTION`, `QUORATE_OVERLOADED` if the process exceeds `seatsMax`, `QUORATE_ABORTED` or
   * `QUORATE_CLOSED`.
   */
  campaign(group: string, options: CampaignOptions = {}): Seat {
    return checked(() => new Seat(this.#seatSetting, 'group', group, options))
  }

  /**
   * Acquires the cluster-wide lock with this name, runs the function, and releases the lock. Resolves with the
   * function's result.
   *
   * Rejects with `QUORATE_TIMEOUT` if the lock was not acquired in time, or with `QUORATE_UNAVAILABLE` if the reason is
   * that too few voters can be reached. Rejects with `QUORATE_FENCED` if the lock was lost before the function ended.
   */
  async withLock<T>(name: string, work: (lock: Lock) => T | PromiseLike<T>, options: LockOptions = {}): Promise<T> {
    const watch = (refused: () => void): (() => void) => {
      return this.#parts.notices.observe((notice) => void (notice.kind === 'refused' && refused()))
    }
    const { closed } = this.#parts
    const setting = { ...this.#seatSetting, queues: this.#lockQueues, reach: () => this.#reach(name), closed, watch }
    return traced({ method: 'withLock', keyspace: 'locks' }, () => withLock(setting, name, work, options))
  }

  /** The reachability of the voters of a lock. In a large cluster only some replicas vote. */
  #reach(lock: string): Reach {
    const { coordinator, membership, gate } = this.#parts
    const { peers } = coordinator
    const { monoMs } = gate.now
    this.#voters ??= new Voters(membership)
    const voters = this.#voters.listOf(lockGroup(lock)).replicas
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
    const { clusterId, coordinator, gate, limits, membership } = this.#parts
    return {
      clusterId,
      membership,
      incarnations: coordinator.peers.incarnations(),
      registered: (name) => this.#handles.registered(name),
      alter: async (known, wanted) => {
        const present = (await this.#handles.registered(known.name)) ?? known
        return alter({ coordinator, config: { gate, limits }, present, wanted }, NOTHING)
      },
    }
  }

  /** @internal Makes later tokens of a lock, or generations of a group, higher than this one. */
  raise(kind: 'lock' | 'group', name: string, above: number): Promise<void> {
    return raise({ ...this.#seatSetting, above }, kind, name)
  }

  /**
   * Calls the listener for every event in the cluster that this process learns of (a `Notice`), until the returned
   * function is called.
   */
  observe(listener: (notice: Notice) => void): () => void
  /** Watches who leads a group, without campaigning. */
  observe(group: string): GroupObserver
  observe(what: string | ((notice: Notice) => void)): GroupObserver | (() => void) {
    if (typeof what === 'string') return new GroupObserver(this.#seatSetting, what)
    if (typeof what !== 'function')
      throw invalid(`${shown(what)} cannot be observed: give a function, or a group's name`)
    return this.#parts.notices.observe(what)
  }

  get #seatSetting(): SeatSetting {
    const { gate, limits } = this.#parts
    return { gate, limits, id: this.id }
  }

  /** Returns the state of the replicas as seen from this process, and the keyspaces in use. */
  status(): StoreStatus {
    return this.#monitor.status(this.#handles.opened)
  }

  /** Lists the replicas of the cluster, each with its current process. */
  members(): readonly ClusterMember[] {
    return membersOf(this.status(), this.#parts.membership)
  }

  /**
   * In a cluster with fixed ids, makes these replicas the members that hold keys, and resolves when rebalancing is complete.
   * Calls continue meanwhile. Start new members with `join`, before or after this call. Members that are left out hand their keys
   * over once all listed members are running, and then stop. The set of voters is adjusted to match.
   *
   * A majority of the voters has to agree, and each key that moves needs a quorum of its replicas. The members finish the change
   * even if this process ends.
   *
   * Throws `QUORATE_INVALID_OPTION` if these members cannot satisfy the settings of a keyspace, or if acknowledged
   * writes would be lost. Throws `QUORATE_UNAVAILABLE` if too few voters agree, and `QUORATE_PREEMPTED` if another
   * process sets other members meanwhile. The call times out only if you pass `timeoutMs`. A change that has started
   * continues even if the call fails with `QUORATE_TIMEOUT`, `QUORATE_ABORTED` or `QUORATE_CLOSED`.
   */
  setMembers(ids: readonly string[], options: CallOptions = {}): Promise<void> {
    return this.#parts.changes.set(ids, options)
  }

  /**
   * Tells every member to merge the data that it has set aside, and then to erase that data. `health().warnings` lists such data.
   * **Keys that were deleted after the data was set aside can come back.** Newer writes are kept, and data of another cluster is
   * never merged.
   *
   * After a restore from volume snapshots, so many replicas may have set their data aside that too few can vote. The call then
   * also lets those replicas vote again, which takes `leaseMsMax`. If the call fails with `QUORATE_TIMEOUT` (only with
   * `timeoutMs`) or `QUORATE_ABORTED`, the members continue the merge.
   */
  mergeSetAside(options: CallOptions = {}): Promise<SetAsideResult> {
    return this.#parts.changes.setAside('merge', options)
  }

  /**
   * Tells every member to erase all data that it has set aside. **Writes that exist only in this data are lost.** In
   * other respects the call works like `mergeSetAside`.
   */
  discardSetAside(options: CallOptions = {}): Promise<SetAsideResult> {
    return this.#parts.changes.setAside('discard', options)
  }

  /**
   * Adds a member at a known address. The call resolves before the new member has any keys. Start the member's process
   * afterwards, with `join` or `joins`. `members()` and notices of the kind `member` report its progress. If the member
   * is being removed, the call cancels the removal.
   *
   * Throws as `setMembers` does, and `QUORATE_INVALID_OPTION` for an id or address that is in use.
   */
  addMember(id: string, options: AddOptions): Promise<void> {
    return this.#parts.changes.add(id, options)
  }

  /**
   * Removes a member, whether it is reachable or not. The call resolves once the other members have its keys, and the member's
   * process then stops. A running process of a fleet joins again, so stop that process instead.
   *
   * `id` can also be a name such as `former-c` from `health().warnings`, which stands for a replaced member of a fleet. The call
   * then gives up the writes that only that member may have.
   *
   * Throws the same errors as `setMembers`.
   */
  removeMember(id: string, options: CallOptions = {}): Promise<void> {
    return this.#parts.changes.remove(id, options)
  }

  /** @internal */
  get memberChanges(): MemberChanges {
    return this.#parts.changes
  }

  /**
   * Replaces the process of a replica that will not return. Start the new process afterwards, without data, with
   * `openNode({ id, process, advertise: url })`. The members refuse the old process from now on, wherever it still
   * runs. Starting the new process has the same effect, so you need this call only if a machine is lost before its
   * replacement exists.
   *
   * Throws `QUORATE_UNAVAILABLE` if members object, for example because the old process still runs or another replica
   * is recovering. The error gives each objection. Throws `QUORATE_INVALID_OPTION` for a process name that was used
   * before, and can also throw `QUORATE_ABORTED` or `QUORATE_CLOSED`.
   */
  replaceMember(id: string, options: ReplaceOptions): Promise<void> {
    return this.#parts.changes.replace(id, options)
  }

  /**
   * Returns recent round-trip times, sampled from calls: up to 1,024 writes and 1,024 reads for each replica. Replicas
   * are numbered in the order of `status().replicas`, and removed replicas keep their numbers. The returned object
   * keeps being updated. Pass it to `latenciesFrom` of `quorate/predict`.
   *
   * ```ts
   * const latencies = latenciesFrom(node.latencies(), [0, 1, 2])
   * predict({ n: 3, r: 1, w: 1, latencies, reads: 'quorum' }).pFresh(10)
   * ```
   */
  latencies(): LatencySamples {
    return this.#parts.coordinator.peers.roundTrips.samples
  }

  /**
   * Returns figures for dashboards and monitoring: counters, latencies, and how many more failures each keyspace
   * survives.
   */
  health(): Health {
    return this.#monitor.health(this.definitions(), (keyspaces, nowMs) => this.obstacles(keyspaces, nowMs))
  }

  /** The reasons why this process cannot serve its keyspaces. */
  protected obstacles(keyspaces: readonly KeyspaceHealth[], nowMs: number): readonly Obstacle[] {
    return this.#monitor.obstacles(keyspaces, nowMs)
  }

  /** The keyspaces that this process knows. */
  protected definitions(): readonly KeyspaceDefinition[] {
    return this.#handles.opened
  }
}
