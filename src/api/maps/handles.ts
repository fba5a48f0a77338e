/**
 * Creates the keyspace and map handles of one store. Handles with the same name and options share one registration, which is sent
 * with the first call; a handle without registered options sends it with its first write.
 * A further handle with the same options costs only its own object (handle-cache.ts, map-binding.ts).
 * A handle asserts only the options that it names (core/model/options/named-options.ts).
 */
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { RecentMap } from '../../core/base/recent-map.ts'
import { checkObject, shown } from '../../core/base/shape.ts'
import type { Coordinator } from '../../core/coordinator/coordinator.ts'
import type { Datatype } from '../../core/model/datatypes/datatype.ts'
import { grownFleet, proveNewInFleet, withAbsentMembers } from '../../core/model/membership/grown-fleet.ts'
import type { Membership } from '../../core/model/membership/membership.ts'
import { fitsAllKeys, proveQuorums } from '../../core/model/membership/prove-quorums.ts'
import type { KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import {
  definitionFor,
  isTyped,
  kindOf,
  splitOptions,
  withSomeCopies,
  type HandleOptions,
  type LocalOptions,
  type NamedOptions,
} from '../../core/model/options/named-options.ts'
import {
  checkMode,
  checkName,
  type AnyKeyspaceOptions,
  type KeyspaceOptions,
  type ResolvedCore,
  type ResolvedKeyspace,
  type TypedKeyspaceOptions,
} from '../../core/model/options/options.ts'
import { withPlainLevels } from '../../core/model/options/quorum-options.ts'
import type { HandleLevel, Level, Levels } from '../../core/model/quorum/level.ts'
import type { OpenResult } from '../../core/registry/open.ts'
import type { OpenCall } from '../../core/requests/coordinator-calls.ts'
import { Keyspace } from '../../core/requests/keyspace.ts'
import { inBackground } from '../../runtime/async-context.ts'
import type { CallGate } from '../../runtime/calls/call-gate.ts'
import {
  checkBound,
  checked,
  type ApHandleOptions,
  type CallDefaults,
  type DefaultTimeouts,
  type CallOptions,
} from '../calls/call-options.ts'
import { handleLevelsOf, inApMap, OWN_QUORUMS, type HandleLevels } from '../calls/handle-levels.ts'
import { PassThrough, start } from '../calls/tickets.ts'
import { ApKeyspace } from '../keyspaces/ap-keyspace.ts'
import { claim, mayClaim } from '../keyspaces/first-owner.ts'
import { findMismatch } from '../../core/registry/mismatch.ts'
import { CpKeyspace, type CpKeyspaceConfig } from '../keyspaces/cp-keyspace.ts'
import type { KeyspaceConfig } from '../keyspaces/keyspace-calls.ts'
import { OpeningDeadline } from '../calls/opening-deadline.ts'
import { OpeningOrder } from '../calls/opening-order.ts'
import { WriteOrder } from '../calls/write-order.ts'
import { Feeds } from '../keyspaces/watch-feed.ts'
import { placementWarnings } from '../status/placement-warnings.ts'
import { copyOfValue } from '../values/value-codec.ts'
import { ApMap } from './ap-map.ts'
import type { ApMapConfig } from './map-write.ts'
import { CpMap } from './cp-map.ts'
import { GatheredChanges } from './gathered-changes.ts'
import { FoldedChanges } from './folded-changes.ts'
import { HandleCache, type Prepared } from './handle-cache.ts'
import { HeldHandles } from './held-handles.ts'
import { RepeatOrder } from './repeat-order.ts'
import { MapBinding, type SharedBackend } from './map-binding.ts'
import { BackendOpening } from './backend-opening.ts'
import { MapMemory } from './map-memory.ts'
import { ReplicatedMap, type Copier, type MapOptions } from './map.ts'
import { typedKeyspace, type TypedKeyspaces } from './typed-keyspace.ts'
import type { Receipt } from '../../core/requests/receipt.ts'
import { KeyspaceFinder, type Looking } from '../keyspaces/keyspace-finder.ts'
import { WriteContexts } from './write-contexts.ts'

export type AnyTyped<V> = TypedKeyspaces<V>[Datatype]

export interface HandleParts {
  readonly clusterId: string
  readonly membership: Membership
  readonly limits: ResolvedCore
  readonly coordinator: Coordinator
  readonly gate: CallGate
  readonly isFleet: boolean
  readonly zone: string
  readonly replica: { keyspaces(): readonly { readonly definition: KeyspaceDefinition }[] } | undefined
  readonly notices: { warn(text: string): void }
}

/** What a handle asks for. */
interface Request {
  readonly name: string
  readonly named: NamedOptions
  readonly local: LocalOptions
  /** Whether the name is looked up before anything is offered, since the handle expects a keyspace there. */
  readonly adopts?: true
  /** The definition to offer in place of the named options and the defaults. */
  readonly offer?: KeyspaceDefinition
  /** Whether a keyspace that it creates is left to an owner (keyspaces/first-owner.ts). */
  readonly isUnclaimed?: true
  readonly levels?: HandleLevels
}

const NO_LOCAL_OPTIONS: LocalOptions = { repair: undefined, timeoutMs: undefined }

/** The registration of one keyspace name with one set of options. */
interface Opening {
  /** Equal for the openings of a name that differ only in options which are not registered. */
  readonly asserted: string
  finder?: KeyspaceFinder
  opening: Promise<Keyspace> | undefined
  opened: Keyspace | undefined
}

/** The openings of one name, and the one that has opened last. */
interface Openings {
  readonly byOptions: Map<string, Opening>
  latest: Opening | undefined
  readonly repeats: RepeatOrder
  readonly deadline: OpeningDeadline
}

/** Makes the handles of one name and one set of options. Only `resolve` differs between them. */
interface Maker<V = unknown> extends Prepared {
  make(resolve: KeyspaceOptions<V>['resolve']): unknown
  readonly backend?: SharedBackend<V>
  /** What its handles ask for, until the program has taken the first of them. */
  unheld?: Request | undefined
}

/** Who asks for a handle: the program that has opened the store, or a request from outside. */
export type Asker = 'program' | 'request'

/** The levels of the handles of one name, and the warnings that were logged for them. */
interface Usage {
  readonly levels: Map<string, HandleLevels>
  readonly warnings: Set<string>
}

/** The application chooses names and levels, so only so many are remembered. */
const USAGES_MAX = 1_024
const LEVELS_MAX = 16
/** The openings that are kept for one name. An application may compute the `ttlMs` of a handle for each request. */
const OPENED_MAX = 256

export class KeyspaceHandles {
  readonly #parts: HandleParts
  readonly #openings = new Map<string, Openings>()
  readonly #mapMakers: HandleCache<Maker>
  readonly #keyspaceMakers: HandleCache<Maker>
  /** State shared by all maps of a keyspace, by name. */
  readonly #maps = new Map<string, MapMemory>()
  #contexts: WriteContexts | undefined
  readonly #usages = new RecentMap<string, Usage>(USAGES_MAX)
  readonly #orders = new Map<string, WriteOrder>()
  readonly #folds = new Map<string, FoldedChanges>()
  readonly #gathered = new Map<string, GatheredChanges>()
  readonly #turns: OpeningOrder
  readonly #feeds: Feeds
  readonly held: HeldHandles<Request>

  constructor(parts: HandleParts) {
    this.#parts = parts
    this.#mapMakers = new HandleCache(parts.membership)
    this.#keyspaceMakers = new HandleCache(parts.membership)
    this.#turns = new OpeningOrder(parts.gate, (name) => this.#orderOf(name))
    this.#feeds = new Feeds(parts.gate, { clusterId: parts.clusterId, epoch: parts.membership.epoch })
    this.held = new HeldHandles({
      ...parts,
      assertedBy,
      isOpen: (request) => this.#openingOf(request).opened !== undefined,
      isOpening: (request) => this.#openingOf(request).opening !== undefined,
      open: (request, found) => this.#open(request, this.#openingOf(request), found),
      timeoutsOf: (request) => this.#timeoutsOf(request),
      mayClaim: async (request, present) => {
        const offer = this.#offerOf(request)
        const { coordinator, gate, limits, membership } = parts
        return (
          !(offer instanceof QuorateError) &&
          mayClaim({ coordinator, config: { gate, limits }, membership, present, offer })
        )
      },
      registered: (name) => this.registered(name),
      warnOnce: (name, warning) => this.warnOnce(name, warning),
    })
  }

  /** The current definitions of the keyspaces that were opened and not dropped. */
  get opened(): readonly KeyspaceDefinition[] {
    const { coordinator } = this.#parts
    return [...this.#openings.values()].flatMap(({ latest }) => {
      const opened = latest?.opened
      return opened === undefined || coordinator.hasDropped(opened) ? [] : [coordinator.present(opened).definition]
    })
  }

  /** The levels of the program's handles of a keyspace. One that only requests from outside use counts with its own. */
  levelsOf(name: string): readonly HandleLevels[] {
    const levels = this.#usages.get(name)?.levels
    return levels?.size === 0 ? [OWN_QUORUMS] : [...(levels?.values() ?? [])]
  }

  #usageOf(name: string): Usage {
    let usage = this.#usages.get(name)
    if (usage === undefined) this.#usages.set(name, (usage = { levels: new Map(), warnings: new Set() }))
    return usage
  }

  #use({ name, levels = OWN_QUORUMS }: Request): void {
    const usage = this.#usageOf(name)
    const key = JSON.stringify(levels)
    if (usage.levels.has(key) || usage.levels.size >= LEVELS_MAX) return
    usage.levels.set(key, levels)
    const hasLevel = (levels.read ?? levels.write) !== undefined
    const definition = hasLevel ? this.opened.find((other) => other.name === name) : undefined
    if (definition !== undefined) this.#warnOf(definition)
  }

  #warnOf(definition: KeyspaceDefinition): void {
    const { membership, zone } = this.#parts
    const levels = this.levelsOf(definition.name).flatMap(({ read, write }) => [read, write])
    if (levels.length === 0) return
    for (const warning of placementWarnings(definition, membership.layout, { levels, zone }))
      this.warnOnce(definition.name, warning)
  }

  /** Logs a warning about a keyspace that has handles, unless it was logged before. */
  warnOnce(name: string, warning: string): void {
    const warnings = this.#usages.get(name)?.warnings
    if (warnings?.has(warning) === false) this.#parts.notices.warn(warning)
    warnings?.add(warning)
  }

  /** A handle that names no mode, or no `conflicts`, can have options that are of no use in the map that it finds. */
  #warnOfUnused({ name, mode, conflicts }: KeyspaceDefinition, given: Readonly<Record<string, unknown>>): void {
    const unused =
      mode === 'cp' ? ['resolve', 'readFirst', 'repair', 'strategy'] : conflicts === 'lww' ? ['resolve'] : []
    const registered = mode === 'cp' ? "mode 'cp'" : "conflicts 'lww'"
    for (const option of unused.filter((one) => given[one] !== undefined))
      this.warnOnce(name, `the option ${option} of map ${name} has no effect, since the map has ${registered}`)
  }

  /** Looks a name up in the registry, for as long as the store's timeout or the caller's allows. Registers nothing. */
  registered(
    name: string,
    { timeoutMs: callMs = 0, signal }: CallOptions = {},
  ): Promise<KeyspaceDefinition | undefined> {
    checked(() => checkName(name))
    const timeoutMs = Math.max(callMs, this.#parts.limits.timeoutMs)
    return this.#ask({ timeoutMs, name, definition: undefined, named: {} }, signal).then(({ definition }) => definition)
  }

  keyspace<V>(
    name: string,
    options: AnyKeyspaceOptions<V> | TypedKeyspaceOptions | undefined,
    asker: Asker,
  ): ApKeyspace<V> | CpKeyspace<V> | AnyTyped<V> {
    const makers = this.#keyspaceMakers
    const maker = makers.get(name, options) ?? makers.add(name, options, (copy) => this.#keyspaceMaker(name, copy))
    this.#hand(maker, asker)
    return maker.make(resolveIn(options)) as ApKeyspace<V> | CpKeyspace<V> | AnyTyped<V>
  }

  #hand(maker: Maker, asker: Asker): void {
    const { unheld } = maker
    if (unheld === undefined) return
    if (asker === 'request') return void this.#usageOf(unheld.name)
    maker.unheld = undefined
    this.#use(unheld)
    this.held.hold(unheld, { namesOptions: namesOptions(unheld) })
  }

  #keyspaceMaker<V>(name: string, options: AnyKeyspaceOptions<V> | TypedKeyspaceOptions | undefined): Maker {
    checkName(name)
    if (options === undefined) return this.#apMaker(withoutOptions(name, 'ap'))
    if (isTyped(options)) return this.#typedMaker(this.#requestFor(name, options))
    checkObject(options, 'the argument with the options of a keyspace')
    checkMode(options.mode)
    const request = this.#requestFor(name, options)
    if (options.mode !== 'cp') return this.#apMaker(request)
    const config = this.#config(request)
    return { isCurrent: () => this.#isCurrent(config), make: () => new CpKeyspace(config), unheld: request }
  }

  #apMaker(request: Request): Maker {
    const config = { ...this.#config(request), resolve: undefined, session: undefined }
    const make: Maker['make'] = (resolve) => new ApKeyspace(resolve === undefined ? config : { ...config, resolve })
    return { isCurrent: () => this.#isCurrent(config), make, unheld: request }
  }

  #typedMaker(request: Request, defaults?: CallDefaults): Maker {
    const { coordinator, gate, limits } = this.#parts
    const { name, named } = request
    const folds = this.#folds.get(name) ?? new FoldedChanges({ gate, order: this.#orderOf(name), ...limits })
    const gathered = this.#gathered.get(name) ?? new GatheredChanges(gate)
    this.#folds.set(name, folds)
    this.#gathered.set(name, gathered)
    const own = { type: named.type as Datatype, coordinator, turns: this.#turns, folds, gathered, session: undefined }
    const config = { ...this.#config(request), ...own, ...defaults }
    return { isCurrent: () => this.#isCurrent(config), make: () => typedKeyspace(config), unheld: request }
  }

  #isCurrent(config: Pick<KeyspaceConfig, 'opened'> | undefined): boolean {
    const keyspace = config?.opened()
    return keyspace === undefined || !this.#parts.coordinator.hasDropped(keyspace)
  }

  async adopt<V>(name: string, call?: CallOptions): Promise<ApKeyspace<V> | CpKeyspace<V> | undefined> {
    const definition = await this.registered(name, call)
    if (definition?.mode !== 'cp')
      return definition && (this.#apMaker(withoutOptions(name, 'ap')).make(undefined) as ApKeyspace<V>)
    return new CpKeyspace<V>(this.configFor(definition))
  }

  typedAs(definition: KeyspaceDefinition): AnyTyped<unknown> | undefined {
    if (definition.type === undefined) return undefined
    return this.#typedMaker(likeDefinition(definition)).make(undefined) as AnyTyped<unknown>
  }

  /** As `adopt` or `typedAs` for an AP keyspace, but its reads wait for no repair. */
  withBackgroundRepair(definition: KeyspaceDefinition): ApKeyspace | AnyTyped<unknown> {
    const local = { ...NO_LOCAL_OPTIONS, repair: 'background' } as const
    const maker =
      definition.type === undefined
        ? this.#apMaker({ ...withoutOptions(definition.name, 'ap'), local })
        : this.#typedMaker({ ...likeDefinition(definition), local })
    return maker.make(undefined) as ApKeyspace | AnyTyped<unknown>
  }

  /** For a keyspace with records of the same kind. The definition is registered if the name has none. */
  configFor(definition: KeyspaceDefinition): CpKeyspaceConfig {
    return this.#config(likeDefinition(definition))
  }

  map<V>(
    name: string,
    options: MapOptions<V, HandleLevel> | TypedKeyspaceOptions | undefined,
    asker: Asker,
  ): ReplicatedMap<V> | AnyTyped<V> {
    const maker = this.#mapMakerOf(name, options)
    this.#hand(maker, asker)
    const resolve = options !== undefined && Object.hasOwn(options, 'resolve') ? resolveIn(options) : undefined
    return maker.make(resolve) as ReplicatedMap<V> | AnyTyped<V>
  }

  #mapMakerOf<V>(name: string, options: MapOptions<V, HandleLevel> | TypedKeyspaceOptions | undefined): Maker {
    const makers = this.#mapMakers
    return makers.get(name, options) ?? makers.add(name, options, (copy) => this.#mapMaker(name, copy))
  }

  #mapMaker<V>(name: string, options: MapOptions<V, HandleLevel> | TypedKeyspaceOptions | undefined): Maker {
    checkName(name)
    if (options !== undefined) checkObject(options, 'the argument with the options of a map')
    const {
      level: given,
      maxStaleMs,
      readFirst,
      ...others
    } = (options ?? {}) as MapOptions<V, HandleLevel> & Pick<ApHandleOptions, 'readFirst'>
    checkBound(maxStaleMs)
    checkReadFirst(readFirst, others.mode)
    const levels = handleLevelsOf(given, this.#parts.membership.members)
    const level = levels.areSeparate ? levels : (levels.write ?? levels.read)
    // A watcher of a handle without options asks the registry first, and a handle with a bound has to work without it.
    const asked =
      Object.values(others).every((value) => value === undefined) && maxStaleMs === undefined
        ? withoutOptions(name)
        : this.#requestFor(name, others)
    const apLevels = inApMap(levels)
    const request = {
      ...asked,
      levels: { ...apLevels, isBounded: maxStaleMs !== undefined },
      ...(leavesQuorumsOpen(asked, apLevels) && { isUnclaimed: true as const }),
    }
    if (isTyped(others)) return this.#typedMaker(request, { levels, maxStaleMs, readFirst })
    this.#openLikeLatest(request)
    const backend = this.#backendFor(request, {
      own: { resolve: undefined, levels: apLevels, readFirst },
      onOpen: ({ definition }) => this.#warnOfUnused(definition, { ...others, readFirst }),
      successor: () => this.#mapMakerOf(name, options).backend as SharedBackend<unknown>,
    })
    const { limits, gate } = this.#parts
    const [turns, timeouts] = [this.#turns, this.#timeoutsOf(request)]
    const { repeats } = this.#openingsOf(name)
    const copier: Copier = (value) => copyOfValue(value, limits.valueBytesMax)
    const make: Maker['make'] = (resolve) => {
      const binding = new MapBinding(backend, repeats, resolve)
      const copierUntilOpen = (): Copier | undefined => (binding.isOpen && turns.isIdle(name) ? undefined : copier)
      const reader = (looking: Looking): unknown => binding.reader(looking)
      const settings = {
        limits,
        timeouts,
        level,
        maxStaleMs,
        copierUntilOpen,
        turns,
        reader,
        binding,
        copier,
        gate,
      }
      return new ReplicatedMap(name, () => binding.backend(), timeouts.handleMs, settings)
    }
    return { isCurrent: () => backend.isCurrent(), make, backend, unheld: request }
  }

  /** A map that names no mode learns it with its first call. */
  #backendFor<V>(request: Request, { own, onOpen, successor }: BackendPlan<V>): SharedBackend<V> {
    const { name, named, adopts = false } = request
    const opening = new BackendOpening<V>({
      namesMode: named.mode !== undefined,
      namesOptions: namesOptions(request),
      deadline: () => this.#openingsOf(name).deadline,
      config: () => this.#config(request),
      isOpened: () => this.#openingOf(request).opened !== undefined,
      opensOnlyForReads: () => this.#opensOnlyForReads(name),
      backendOf: (config) => {
        const opened = config.opened()
        if (opened !== undefined) onOpen(opened)
        const mode = opened?.definition.mode ?? named.mode
        return mode === 'cp' ? new CpMap(new CpKeyspace<V>(config)) : this.#apMap(config, own)
      },
      emptyOf: (config, absence) => this.#apMap(absent(config, absence), own),
      creates: (absence) => this.#createsFor(request, own.levels, absence),
    })
    return {
      get: () => opening.forWrite(),
      reader: (looking) => opening.forRead(looking),
      isOpen: () => opening.isOpen(),
      hasKeyspace: () => opening.config !== undefined,
      isCurrent: () => this.#isCurrent(opening.config),
      check: () => (adopts && opening.isOpen() ? this.registered(name) : undefined),
      successor,
    }
  }

  /**
   * A handle with a weaker level is meant to go on in a partition, where no keyspace can be created. So its read creates the keyspace
   * while a majority answers. Resolves to false if it has not, as for a misspelt level or a client that may only read.
   */
  async #createsFor(request: Request, levels: Levels | undefined, absence: Receipt): Promise<boolean> {
    if (!hasWeakLevel(levels) || !absence.strict) return false
    try {
      this.#checkLevel(request, 'any key', levels?.read)
      await this.#open(request, this.#openingOf(request))
      return true
    } catch (error) {
      if (error instanceof QuorateError) return false
      throw error
    }
  }

  #apMap<V>(config: KeyspaceConfig, own: OwnOptions<V>): ApMap<V> {
    this.#contexts ??= new WriteContexts()
    let memory = this.#maps.get(config.name)
    if (memory === undefined) this.#maps.set(config.name, (memory = new MapMemory(this.#contexts)))
    return new ApMap<V>({ ...config, ...own, session: undefined, coordinator: this.#parts.coordinator, memory })
  }

  /** Throws for options that no keyspace of this cluster can have. */
  #requestFor<V>(name: string, given: HandleOptions<V>): Request {
    const { membership } = this.#parts
    const options = withPlainLevels(given, membership)
    try {
      return this.#provedRequest(name, options)
    } catch (error) {
      const earlier = this.#mayHaveOutlived(name) ? withAbsentMembers(options, membership) : undefined
      if (earlier === undefined) throw error
      return { name, ...splitOptions(name, options, earlier) }
    }
  }

  /** Whether a keyspace may have got its quorums among other members. Its first call finds that out. */
  #mayHaveOutlived(name: string): boolean {
    const { membership, replica } = this.#parts
    const { layout } = membership
    const { lossIn = 0, fleet, now } = layout
    if (lossIn > 0 || (fleet?.isPinned === true && now.holders.length !== fleet.size)) return true
    const known = replica?.keyspaces().find(({ definition }) => definition.name === name)
    return known !== undefined && !fitsAllKeys(known.definition, layout)
  }

  /** A client can reach a fleet by the address of one member too. */
  get #isFleet(): boolean {
    return this.#parts.isFleet || this.#parts.membership.layout.fleet !== undefined
  }

  #provedRequest<V>(name: string, options: HandleOptions<V>): Request {
    const { membership } = this.#parts
    const cluster = this.#isFleet ? grownFleet(options, membership) : membership
    const request = { name, ...splitOptions(name, options, cluster) }
    if (this.#isProved(request)) return request
    const { named, local } = request
    const strategy = named.read === undefined ? undefined : local.strategy
    withSomeCopies(named, cluster, (counted) => this.#proved({ name, named: counted }, strategy))
    return request
  }

  /** The definition for a request. Throws if the cluster cannot have it. */
  #proved({ name, named, offer }: Omit<Request, 'local'>, strategy: LocalOptions['strategy']): KeyspaceDefinition {
    const { membership } = this.#parts
    const isFleet = this.#isFleet
    const { n, read, write } = named
    const { members } = isFleet ? grownFleet({ n, read, write }, membership) : membership
    const definition = offer ?? definitionFor(name, named, { cluster: { ...membership, members }, isFleet })
    const prove = isFleet ? proveNewInFleet : proveQuorums
    prove({ definition, strategy }, membership)
    return definition
  }

  #isProved(request: Request): boolean {
    const openings = this.#openings.get(request.name)
    if (request.local.strategy === undefined && openings?.latest?.asserted === assertedBy(request)) return true
    return openings?.byOptions.has(keyOf(request)) === true
  }

  #config(request: Request): CpKeyspaceConfig {
    const { coordinator, gate, limits } = this.#parts
    const opening = this.#openingOf(request)
    return {
      name: request.name,
      gate,
      limits,
      open: () => this.#open(request, opening),
      opened: () => opening.opened,
      opening: () => opening.opening,
      newOperation: (keyspace, key) => coordinator.newOperation(keyspace, key, gate.now),
      expiredUpToMs: () => coordinator.peers.clockOffsets.expiredUpToMs(gate.now),
      feeds: this.#feeds,
      order: () => this.#orderOf(request.name),
      timeouts: this.#timeoutsOf(request),
      checkLevel: (key, level) => this.#checkLevel(request, key, level),
      finder: namesOptions(request)
        ? undefined
        : (opening.finder ??= new KeyspaceFinder((...asked) => this.#lookUp(request, opening, ...asked))),
      leader: () => opening.opened && coordinator.leaders.leader(opening.opened, gate.system.monotonicMs()),
    }
  }

  #timeoutsOf({ name, local }: Request): DefaultTimeouts {
    const storeMs = this.#parts.limits.timeoutMs
    return { handleMs: local.timeoutMs ?? storeMs, storeMs, opening: this.#openingsOf(name).deadline }
  }

  #orderOf(name: string): WriteOrder {
    let order = this.#orders.get(name)
    if (order === undefined) this.#orders.set(name, (order = new WriteOrder(this.#parts.gate, this.#parts.limits)))
    return order
  }

  #checkLevel(request: Request, key: string, level: Level | undefined): void {
    if (level === undefined || level === 'stale' || level === 'linearizable') return
    const definition = this.#offerOf(request)
    if (definition instanceof QuorateError) return
    const { membership, zone, isFleet, limits } = this.#parts
    const keyspace = new Keyspace(
      { ...request.local, definition },
      { membership, zone, isFleet, timeoutMs: limits.timeoutMs },
    )
    keyspace.readChoice(keyspace.listOf(key), level)
  }

  /** Forgets the oldest opening of a name that has too many. Its handles keep it, and a later one registers again. */
  #openingOf(request: Request): Opening {
    const { byOptions } = this.#openingsOf(request.name)
    const key = keyOf(request)
    const known = byOptions.get(key)
    if (known !== undefined && this.#isCurrent({ opened: () => known.opened })) return known
    const opening: Opening = { asserted: assertedBy(request), opening: undefined, opened: undefined }
    if (byOptions.set(key, opening).size > OPENED_MAX) byOptions.delete(byOptions.keys().next().value as string)
    return opening
  }

  #openingsOf(name: string): Openings {
    let openings = this.#openings.get(name)
    if (openings === undefined) {
      openings = {
        byOptions: new Map(),
        latest: undefined,
        repeats: new RepeatOrder(),
        deadline: new OpeningDeadline(),
      }
      this.#openings.set(name, openings)
    }
    return openings
  }

  /** A map whose `ttlMs` or `timeoutMs` is computed for each call needs no registration of its own. */
  #openLikeLatest(request: Request): void {
    const { coordinator } = this.#parts
    const latest = this.#openings.get(request.name)?.latest
    const { opened } = latest ?? {}
    if (
      opened === undefined ||
      coordinator.hasDropped(opened) ||
      opened.definition !== coordinator.present(opened).definition
    )
      return
    if (request.local.strategy !== undefined || latest?.asserted !== assertedBy(request)) return
    const opening = this.#openingOf(request)
    if (opening.opening !== undefined) return
    opening.opened = coordinator.keyspace(resolvedFor(request, opened.definition))
    opening.opening = Promise.resolve(opening.opened)
  }

  /** Whether an opening has outlasted its usual time and all its writes. Further reads then look for the keyspace themselves. */
  #opensOnlyForReads(name: string): boolean {
    return this.#openingsOf(name).deadline.failure !== undefined && this.#turns.isIdle(name)
  }

  /** Opens the keyspace if it is registered, or a write is registering it. Otherwise resolves to the receipt of its absence. */
  async #lookUp(
    request: Request,
    opening: Opening,
    absentAt: OpenCall['absentAt'],
    deadline: OpeningDeadline,
  ): Promise<Receipt | undefined> {
    const refused = (error: unknown): never => {
      this.held.failed(request, error)
      throw error
    }
    const result =
      opening.opening === undefined || this.#opensOnlyForReads(request.name)
        ? await this.#register(request, undefined, { absentAt, deadline }).catch(refused)
        : undefined
    if (result?.absence === undefined) await this.#open(request, opening, result?.definition)
    return result?.absence
  }

  /** A failed opening is forgotten, so that the next call tries again. */
  #open(request: Request, opening: Opening, found?: KeyspaceDefinition): Promise<Keyspace> {
    opening.opening ??= inBackground(() =>
      this.#agree(request, found).then(
        (keyspace) => {
          this.#warnOf(keyspace.definition)
          const openings = this.#openingsOf(request.name)
          for (const other of openings.byOptions.values()) other.finder?.created()
          openings.latest = opening
          return (opening.opened = keyspace)
        },
        (error: unknown) => {
          opening.opening = undefined
          this.held.failed(request, error)
          throw error
        },
      ),
    )
    return opening.opening
  }

  /** Options that do not work with the defaults can still fit a keyspace that is registered. */
  async #agree(request: Request, found: KeyspaceDefinition | undefined): Promise<Keyspace> {
    const { coordinator, membership } = this.#parts
    let offer = request.adopts === true || found !== undefined ? undefined : this.#offerOf(request)
    if (offer === undefined || offer instanceof QuorateError) {
      const registered = found ?? (await this.#register(request, undefined)).definition
      if (registered !== undefined) {
        const resolved = resolvedFor(request, registered)
        if (fitsAllKeys(registered, membership.layout)) proveQuorums(resolved, membership)
        return coordinator.keyspace(resolved)
      }
      offer = this.#offerOf(request)
      if (offer instanceof QuorateError) throw offer
    }
    const made = request.isUnclaimed === true ? { ...offer, isUnclaimed: true as const } : offer
    const { definition } = await this.#register(request, made).catch((error: unknown) =>
      this.#claim(request, made, error),
    )
    return coordinator.keyspace(resolvedFor(request, definition ?? made))
  }

  /** Registers again after a mismatch, if no program has chosen the registered options, or if they have changed meanwhile. */
  async #claim(request: Request, offer: KeyspaceDefinition, error: unknown): Promise<OpenResult> {
    if (!(error instanceof QuorateError) || error.code !== 'QUORATE_KEYSPACE_MISMATCH') throw error
    const { coordinator, gate, limits, membership } = this.#parts
    const present = await this.registered(request.name).catch(() => undefined)
    if (present?.isUnclaimed === true)
      await claim({ coordinator, config: { gate, limits }, membership, present, offer })
    else if (present === undefined || findMismatch(request.named, present, membership.layout) !== undefined) throw error
    return this.#register(request, offer)
  }

  /** The definition to register among the present members, or the reason why there is none. */
  #offerOf(request: Request): KeyspaceDefinition | QuorateError {
    try {
      return this.#proved(request, request.local.strategy)
    } catch (error) {
      if (error instanceof QuorateError) return error
      throw error
    }
  }

  /** @param lookUp for the look-up of reads, which later calls do not share */
  #register(
    request: Request,
    definition: KeyspaceDefinition | undefined,
    lookUp?: Pick<OpenCall, 'absentAt'> & { readonly deadline: OpeningDeadline },
  ): Promise<OpenResult> {
    const { name, named, local } = request
    const { absentAt, deadline = this.#openingsOf(name).deadline } = lookUp ?? {}
    const ask = (timeoutMs: number, signal?: AbortSignal): Promise<OpenResult> =>
      this.#ask({ timeoutMs, name, definition, named, absentAt }, signal)
    // A short timeout of the handle is meant for calls, which take fewer round trips than a registration.
    return deadline.run(ask, Math.max(local.timeoutMs ?? 0, this.#parts.limits.timeoutMs))
  }

  #ask(call: Omit<OpenCall, 'kind' | 'tag'>, signal?: AbortSignal): Promise<OpenResult> {
    return start(this.#parts.gate, { ...call, kind: 'open', tag: new PassThrough<OpenResult>() }, signal)
  }
}

/** The options of one handle of an AP map. */
type OwnOptions<V> = Pick<ApMapConfig<V>, 'resolve' | 'levels' | 'readFirst'>

function checkReadFirst(readFirst: unknown, mode: unknown): void {
  if (readFirst === undefined) return
  if (typeof readFirst !== 'boolean') throw invalid(`readFirst is ${shown(readFirst)}: use true or false`)
  if (mode === 'cp')
    throw invalid("readFirst is not an option of a map with mode 'cp', whose writes are always ordered")
}

interface BackendPlan<V> {
  readonly own: OwnOptions<V>
  readonly onOpen: (keyspace: Keyspace) => void
  readonly successor: () => SharedBackend<V>
}

function resolveIn(options: unknown): KeyspaceOptions['resolve'] {
  return (options as KeyspaceOptions | undefined)?.resolve
}

function resolvedFor({ local }: Request, definition: KeyspaceDefinition): ResolvedKeyspace {
  const { timeoutMs, ttlMs } = local
  return definition.mode === 'cp' ? { definition, repair: undefined, timeoutMs, ttlMs } : { ...local, definition }
}

/** Whether the handle names an option that is registered, so that its reads create the keyspace too. */
function namesOptions({ named: { type, ...others }, adopts, offer }: Request): boolean {
  if (adopts === true) return offer !== undefined
  return type !== false || Object.values(others).some((value) => value !== undefined)
}

/** Calls at these levels need a majority in any case. */
const MAJORITY_LEVELS: ReadonlySet<unknown> = new Set([undefined, 'quorum', 'each-quorum', 'all'])

function hasWeakLevel(levels: Levels | undefined): boolean {
  return !MAJORITY_LEVELS.has(levels?.read) || !MAJORITY_LEVELS.has(levels?.write)
}

/** Whether a handle has a weak level, and names none of the options that an owner may choose later. */
function leavesQuorumsOpen({ named: { mode, n, read, write, sloppy } }: Request, levels: Levels): boolean {
  return hasWeakLevel(levels) && mode !== 'cp' && (n ?? read ?? write ?? sloppy) === undefined
}

/** The keyspace as one read has found it: absent. */
function absent(config: KeyspaceConfig, absence: Receipt): KeyspaceConfig {
  const finder = { find: () => ({ absence: Promise.resolve(absence) }), pause: async () => config.finder?.pause() }
  return { ...config, opened: () => undefined, finder }
}

function assertedBy({ named, adopts, offer }: Request): string {
  return JSON.stringify([named, adopts, offer])
}

/** Equal for the requests of a name that can share an opening. JSON has no `Infinity`. */
function keyOf(request: Request): string {
  const { repair, timeoutMs, ttlMs, strategy } = request.local
  return assertedBy(request) + JSON.stringify([repair, timeoutMs, String(ttlMs), strategy])
}

/** For a handle of opaque values, in this mode or in either. */
function withoutOptions(name: string, mode?: 'ap'): Request {
  return { name, named: { mode, type: false }, local: NO_LOCAL_OPTIONS, adopts: true }
}

function likeDefinition(offer: KeyspaceDefinition): Request {
  return { name: offer.name, named: kindOf(offer), local: NO_LOCAL_OPTIONS, adopts: true, offer }
}
