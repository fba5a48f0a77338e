/**
 * Creates the keyspace and map handles of one store. Handles with the same name and options share one registration, which is sent
 * with the first call; a handle without registered options sends it with its first write.
 * A handle asserts only the options that it names (core/model/options/named-options.ts).
 */
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { RecentMap } from '../../core/base/recent-map.ts'
import { checkObject, shown } from '../../core/base/shape.ts'
import type { Coordinator } from '../../core/coordinator/coordinator.ts'
import type { Datatype } from '../../core/model/datatypes/datatype.ts'
import { grownFleet, withAbsentMembers } from '../../core/model/membership/grown-fleet.ts'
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
import { plainLevel, readLevelOf, type Level } from '../../core/model/quorum/level.ts'
import type { OpenResult } from '../../core/registry/open.ts'
import type { OpenCall } from '../../core/requests/coordinator-calls.ts'
import { Keyspace } from '../../core/requests/keyspace.ts'
import { inBackground } from '../../runtime/async-context.ts'
import type { CallGate } from '../../runtime/calls/call-gate.ts'
import { checkBound, checked, levelIn, type ApHandleOptions, type CallDefaults } from '../calls/call-options.ts'
import { PassThrough, start } from '../calls/tickets.ts'
import { ApKeyspace } from '../keyspaces/ap-keyspace.ts'
import { CpKeyspace, type CpKeyspaceConfig } from '../keyspaces/cp-keyspace.ts'
import type { KeyspaceConfig } from '../keyspaces/keyspace-calls.ts'
import { OpeningOrder } from '../calls/opening-order.ts'
import { WriteOrder } from '../calls/write-order.ts'
import { Feeds } from '../keyspaces/watch-feed.ts'
import { placementWarnings } from '../status/placement-warnings.ts'
import { copyOfValue } from '../values/value-codec.ts'
import { ApMap, type ApMapConfig } from './ap-map.ts'
import { CpMap } from './cp-map.ts'
import { MapMemory } from './map-memory.ts'
import { ReplicatedMap, type Copier, type MapBackend, type MapOptions } from './map.ts'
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
}

const NO_LOCAL_OPTIONS: LocalOptions = { repair: undefined, timeoutMs: undefined }

/** The registration of one keyspace name with one set of options. */
interface Opening {
  readonly name: string
  finder?: KeyspaceFinder
  opening: Promise<Keyspace> | undefined
  opened: Keyspace | undefined
}

/** The levels of the handles of one name, and the warnings that were logged for them. */
interface Usage {
  readonly levels: Set<Level | undefined>
  readonly warnings: Set<string>
}

/** The application chooses names and levels, so only so many are remembered. */
const USAGES_MAX = 1_024
const LEVELS_MAX = 16
/** The openings that are kept for one name. An application may compute the `ttlMs` of a handle for each request. */
const OPENED_MAX = 256

export class KeyspaceHandles {
  readonly #parts: HandleParts
  readonly #openings = new Map<string, Opening>()
  /** State shared by all maps of a keyspace, by name. */
  readonly #maps = new Map<string, MapMemory>()
  #contexts: WriteContexts | undefined
  readonly #usages = new RecentMap<string, Usage>(USAGES_MAX)
  readonly #orders = new Map<string, WriteOrder>()
  readonly #turns: OpeningOrder
  readonly #feeds: Feeds

  constructor(parts: HandleParts) {
    this.#parts = parts
    this.#turns = new OpeningOrder(parts.gate, (name) => this.#orderOf(name))
    this.#feeds = new Feeds(parts.gate, { clusterId: parts.clusterId, epoch: parts.membership.epoch })
  }

  /** The current definitions of the keyspaces that were opened and not dropped. */
  get opened(): readonly KeyspaceDefinition[] {
    const { coordinator } = this.#parts
    const definitions = [...this.#openings.values()].flatMap(({ opened }) => {
      return opened === undefined || coordinator.hasDropped(opened) ? [] : [coordinator.present(opened).definition]
    })
    return [...new Map(definitions.map((definition) => [definition.name, definition])).values()]
  }

  /** The levels of this store's handles of a keyspace. `undefined` stands for the keyspace's own. */
  levelsOf(name: string): readonly (Level | undefined)[] {
    return [...(this.#usages.get(name)?.levels ?? [])]
  }

  #use(name: string, level: Level | undefined): void {
    const usage = this.#usages.get(name) ?? { levels: new Set(), warnings: new Set() }
    if (usage.levels.has(level) || usage.levels.size >= LEVELS_MAX) return
    this.#usages.set(name, usage)
    usage.levels.add(level)
    const definition = level === undefined ? undefined : this.opened.find((other) => other.name === name)
    if (definition !== undefined) this.#warnOf(definition)
  }

  #warnOf(definition: KeyspaceDefinition): void {
    const { membership, zone, notices } = this.#parts
    const usage = this.#usages.get(definition.name)
    if (usage === undefined) return
    for (const warning of placementWarnings(definition, membership.layout, { levels: [...usage.levels], zone })) {
      if (!usage.warnings.has(warning)) notices.warn(warning)
      usage.warnings.add(warning)
    }
  }

  /** Looks a name up in the registry. Registers nothing. */
  registered(name: string): Promise<KeyspaceDefinition | undefined> {
    checked(() => checkName(name))
    return this.#register({ name, named: {}, local: NO_LOCAL_OPTIONS }, undefined).then(({ definition }) => definition)
  }

  keyspace<V>(
    name: string,
    options: AnyKeyspaceOptions<V> | TypedKeyspaceOptions | undefined,
  ): ApKeyspace<V> | CpKeyspace<V> | AnyTyped<V> {
    checkName(name)
    this.#use(name, undefined)
    if (options === undefined) return this.#ap<V>(withoutOptions(name, 'ap'), undefined)
    if (isTyped(options)) return this.#typed<V>(this.#requestFor(name, options))
    checkObject(options, 'the argument with the options of a keyspace')
    checkMode(options.mode)
    const request = this.#requestFor(name, options)
    return options.mode === 'cp' ? new CpKeyspace<V>(this.#config(request)) : this.#ap(request, options.resolve)
  }

  async adopt<V>(name: string): Promise<ApKeyspace<V> | CpKeyspace<V> | undefined> {
    const definition = await this.registered(name)
    if (definition?.mode !== 'cp') return definition && this.#ap<V>(withoutOptions(name, 'ap'), undefined)
    return new CpKeyspace<V>(this.configFor(definition))
  }

  typedAs(definition: KeyspaceDefinition): AnyTyped<unknown> | undefined {
    return definition.type === undefined ? undefined : this.#typed(likeDefinition(definition))
  }

  /** For a keyspace with records of the same kind. The definition is registered if the name has none. */
  configFor(definition: KeyspaceDefinition): CpKeyspaceConfig {
    return this.#config(likeDefinition(definition))
  }

  #ap<V>(request: Request, resolve: KeyspaceOptions<V>['resolve']): ApKeyspace<V> {
    return new ApKeyspace<V>({ ...this.#config(request), resolve, session: undefined })
  }

  #typed<V>(request: Request, defaults?: CallDefaults): AnyTyped<V> {
    const { coordinator } = this.#parts
    const type = request.named.type as Datatype
    const turns = this.#turns
    return typedKeyspace<V>({ ...this.#config(request), type, coordinator, turns, session: undefined, ...defaults })
  }

  map<V>(name: string, options: MapOptions<V> | TypedKeyspaceOptions | undefined): ReplicatedMap<V> | AnyTyped<V> {
    checkName(name)
    if (options !== undefined) checkObject(options, 'the argument with the options of a map')
    const {
      level: given,
      maxStaleMs,
      readFirst,
      ...others
    } = (options ?? {}) as MapOptions<V> & Pick<ApHandleOptions, 'readFirst'>
    checkBound(maxStaleMs)
    checkReadFirst(readFirst, others.mode)
    const level = plainLevel(levelIn({ level: given }), this.#parts.membership.members)
    // A handle without options asks the registry before its first call, which a bounded read must not wait for.
    const request =
      Object.values(others).every((value) => value === undefined) && maxStaleMs === undefined
        ? withoutOptions(name)
        : this.#requestFor(name, others)
    const apLevel = level === 'stale' || level === 'linearizable' ? undefined : level
    this.#use(name, apLevel)
    if (isTyped(others)) return this.#typed<V>(request, { level, maxStaleMs, readFirst })
    const { inFlightMax, timeoutMs, valueBytesMax } = this.#parts.limits
    const { resolve } = others as KeyspaceOptions<V>
    const backend = this.#backendFor(request, { resolve, level: apLevel, readFirst })
    const copierUntilOpen = (): Copier | undefined =>
      backend.isOpen() && this.#turns.isIdle(name) ? undefined : (value) => copyOfValue(value, valueBytesMax)
    const settings = {
      inFlightMax,
      storeMs: timeoutMs,
      level,
      maxStaleMs,
      copierUntilOpen,
      turns: this.#turns,
      reader: backend.reader,
      gate: this.#parts.gate,
    }
    return new ReplicatedMap(name, backend.get, request.local.timeoutMs ?? timeoutMs, settings)
  }

  /** A map that names no mode learns it with its first call, and tries again with the next if that fails. */
  #backendFor<V>(request: Request, own: OwnOptions<V>): LazyBackend<V> {
    const backendIn = (mode: NamedOptions['mode'], config: CpKeyspaceConfig): MapBackend<V> =>
      mode === 'cp' ? new CpMap(new CpKeyspace<V>(config)) : this.#apMap(config, own)
    const { named, adopts = false } = request
    /** A map that names its mode has a backend before it is open. */
    const early = named.mode === undefined ? undefined : this.#config(request)
    let known = early && backendIn(named.mode, early)
    let asked: Promise<MapBackend<V>> | undefined
    /** The last read that looks for the keyspace. A write does not overtake it. */
    let looking: Promise<unknown> | undefined
    let checking: Promise<unknown> | undefined
    // The keyspace that other handles have opened may have been dropped without this process hearing of it.
    const check = (): Promise<unknown> | undefined =>
      adopts && this.#openings.get(keyOf(request))?.opened !== undefined
        ? (checking ??= this.registered(request.name).finally(() => (checking = undefined)))
        : undefined
    const open = async (): Promise<MapBackend<V>> => {
      try {
        const before = looking ?? check()
        if (before !== undefined) await before
        const config = this.#config(request)
        return (known = backendIn((await config.open()).definition.mode, config))
      } finally {
        asked = undefined
      }
    }
    const get = (): MapBackend<V> | Promise<MapBackend<V>> => {
      if (known !== undefined || asked !== undefined) return known ?? (asked as Promise<MapBackend<V>>)
      const opened = adopts ? undefined : this.#openingOf(request).opened
      return opened === undefined
        ? (asked = inBackground(open))
        : (known = backendIn(opened.definition.mode, this.#config(request)))
    }
    const look = async (asking: Looking): Promise<MapBackend<V>> => {
      const before = check()
      if (before !== undefined) await before
      const config = this.#config(request)
      const absence = await config.finder?.absence(asking)
      if (absence !== undefined && !(await createsFor(own.level, config, absence)))
        return this.#apMap(absent(config, absence), own)
      const found = backendIn((config.opened() as Keyspace).definition.mode, config)
      if (asked === undefined) known ??= found
      return found
    }
    const reader: LazyBackend<V>['reader'] = (asking) => {
      if (
        (known ?? asked) !== undefined ||
        namesOptions(request) ||
        (!adopts && this.#openingOf(request).opened !== undefined)
      )
        return get()
      const looked = (looking = inBackground(() => look(asking)))
      const forget = (): void => void (looking === looked && (looking = undefined))
      looked.then(forget, forget)
      return looked
    }
    return { get, reader, isOpen: () => (early === undefined ? known : early.opened()) !== undefined }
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
      // The keyspace may have got these quorums before members were lost, or left a pinned fleet. The first call finds that out.
      const { lossIn = 0, fleet, now } = membership.layout
      const hasVacancy = fleet?.isPinned === true && now.holders.length !== fleet.size
      const earlier = lossIn > 0 || hasVacancy ? withAbsentMembers(options, membership) : undefined
      if (earlier === undefined) throw error
      return { name, ...splitOptions(name, options, earlier.cluster) }
    }
  }

  #provedRequest<V>(name: string, options: HandleOptions<V>): Request {
    const { membership, isFleet } = this.#parts
    const { cluster, awaitsMembers } = isFleet
      ? grownFleet(options, membership)
      : { cluster: membership, awaitsMembers: false }
    const request = { name, ...splitOptions(name, options, cluster) }
    if (awaitsMembers || this.#openings.has(keyOf(request))) return request
    const { named, local } = request
    const strategy = named.read === undefined ? undefined : local.strategy
    withSomeCopies(named, cluster, (counted) => {
      const definition = definitionFor(name, counted, { cluster: membership, isFleet })
      proveQuorums({ definition, strategy }, membership)
    })
    return request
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
      feeds: this.#feeds,
      order: () => this.#orderOf(request.name),
      timeouts: { handleMs: request.local.timeoutMs ?? limits.timeoutMs, storeMs: limits.timeoutMs },
      checkLevel: (key, level) => this.#checkLevel(request, key, level),
      finder: namesOptions(request)
        ? undefined
        : (opening.finder ??= new KeyspaceFinder((absentAt) => this.#lookUp(request, opening, absentAt))),
      leader: () => opening.opened && coordinator.leaders.leader(opening.opened, gate.system.monotonicMs()),
    }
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

  #openingOf(request: Request): Opening {
    const key = keyOf(request)
    const known = this.#openings.get(key)
    const isOver = known?.opened !== undefined && this.#parts.coordinator.hasDropped(known.opened)
    if (known !== undefined && !isOver) return known
    const opening: Opening = { name: request.name, opening: undefined, opened: undefined }
    this.#openings.set(key, opening)
    return opening
  }

  /** Opens the keyspace if it is registered, or a write is registering it. Otherwise resolves to the receipt of its absence. */
  async #lookUp(request: Request, opening: Opening, absentAt: OpenCall['absentAt']): Promise<Receipt | undefined> {
    const result = opening.opening === undefined ? await this.#register(request, undefined, absentAt) : undefined
    if (result?.absence === undefined) await this.#open(request, opening, result?.definition)
    return result?.absence
  }

  /** A failed opening is forgotten, so that the next call tries again. */
  #open(request: Request, opening: Opening, found?: KeyspaceDefinition): Promise<Keyspace> {
    opening.opening ??= inBackground(() =>
      this.#agree(request, found).then(
        (keyspace) => {
          this.#warnOf(keyspace.definition)
          this.#hasOpened(request.name)
          return (opening.opened = keyspace)
        },
        (error: unknown) => {
          opening.opening = undefined
          throw error
        },
      ),
    )
    return opening.opening
  }

  /** Tells the other openings of the name, and forgets the oldest. Its handles keep it, and a later one registers again. */
  #hasOpened(name: string): void {
    const opened: string[] = []
    for (const [key, other] of this.#openings) {
      if (other.name !== name) continue
      other.finder?.created()
      if (other.opened !== undefined) opened.push(key)
    }
    for (const key of opened.slice(0, 1 - OPENED_MAX)) this.#openings.delete(key)
  }

  /** Options that do not work with the defaults can still fit a keyspace that is registered. */
  async #agree(request: Request, found: KeyspaceDefinition | undefined): Promise<Keyspace> {
    const { coordinator, membership } = this.#parts
    const opened = (definition: KeyspaceDefinition): ResolvedKeyspace => {
      const { timeoutMs, ttlMs } = request.local
      return definition.mode === 'cp'
        ? { definition, repair: undefined, timeoutMs, ttlMs }
        : { ...request.local, definition }
    }
    let offer = request.adopts === true || found !== undefined ? undefined : this.#offerOf(request)
    if (offer === undefined || offer instanceof QuorateError) {
      const registered = found ?? (await this.#register(request, undefined)).definition
      if (registered !== undefined) {
        if (fitsAllKeys(registered, membership.layout)) proveQuorums(opened(registered), membership)
        return coordinator.keyspace(opened(registered))
      }
      offer = this.#offerOf(request)
      if (offer instanceof QuorateError) throw offer
    }
    return coordinator.keyspace(opened((await this.#register(request, offer)).definition ?? offer))
  }

  /** The definition to register among the present members, or the reason why there is none. */
  #offerOf({ name, named, local, offer }: Request): KeyspaceDefinition | QuorateError {
    const { membership, isFleet } = this.#parts
    try {
      const definition = offer ?? definitionFor(name, named, { cluster: membership, isFleet })
      proveQuorums({ definition, strategy: local.strategy }, membership)
      return definition
    } catch (error) {
      if (error instanceof QuorateError) return error
      throw error
    }
  }

  #register(
    { name, named, local }: Pick<Request, 'name' | 'named' | 'local'>,
    definition: KeyspaceDefinition | undefined,
    absentAt?: OpenCall['absentAt'],
  ): Promise<OpenResult> {
    const tag = new PassThrough<OpenResult>()
    // A short timeout of the handle is meant for calls, which take fewer round trips than a registration.
    const timeoutMs = Math.max(local.timeoutMs ?? 0, this.#parts.limits.timeoutMs)
    return start(this.#parts.gate, { kind: 'open', tag, timeoutMs, name, definition, named, absentAt }, undefined)
  }
}

/** The options of one handle of an AP map. */
type OwnOptions<V> = Pick<ApMapConfig<V>, 'resolve' | 'level' | 'readFirst'>

function checkReadFirst(readFirst: unknown, mode: unknown): void {
  if (readFirst === undefined) return
  if (typeof readFirst !== 'boolean') throw invalid(`readFirst is ${shown(readFirst)}: use true or false`)
  if (mode === 'cp')
    throw invalid("readFirst is not an option of a map with mode 'cp', whose writes are always ordered")
}

interface LazyBackend<V> {
  readonly get: () => MapBackend<V> | Promise<MapBackend<V>>
  /** As `MapSettings.reader`. */
  readonly reader: (looking: Looking) => MapBackend<V> | Promise<MapBackend<V>>
  readonly isOpen: () => boolean
}

/** Whether the handle names an option that is registered, so that its reads create the keyspace too. */
function namesOptions({ named: { type, ...others }, adopts, offer }: Request): boolean {
  if (adopts === true) return offer !== undefined
  return type !== false || Object.values(others).some((value) => value !== undefined)
}

/** Calls at these levels need a majority in any case. */
const MAJORITY_LEVELS: ReadonlySet<unknown> = new Set([undefined, 'quorum', 'each-quorum', 'all'])

/**
 * A handle with a weaker level is meant to go on in a partition, where no keyspace can be created. So its read creates the keyspace
 * while a majority answers. Resolves to false if it has not, as for a misspelt level or a client that may only read.
 */
async function createsFor(level: Level | undefined, config: KeyspaceConfig, absence: Receipt): Promise<boolean> {
  if (MAJORITY_LEVELS.has(level) || !absence.strict) return false
  try {
    config.checkLevel?.('any key', readLevelOf(level))
    await config.open()
    return true
  } catch (error) {
    if (error instanceof QuorateError) return false
    throw error
  }
}

/** The keyspace as one read has found it: absent. */
function absent(config: KeyspaceConfig, absence: Receipt): KeyspaceConfig {
  const finder = { absence: async () => absence, pause: async () => config.finder?.pause() }
  return { ...config, opened: () => undefined, finder }
}

/** Equal for requests that can share an opening. JSON has no `Infinity`. */
function keyOf({ name, named, local, adopts, offer }: Request): string {
  const { repair, timeoutMs, ttlMs, strategy } = local
  return JSON.stringify([name, named, adopts, offer, repair, timeoutMs, String(ttlMs), strategy])
}

/** For a handle of opaque values, in this mode or in either. */
function withoutOptions(name: string, mode?: 'ap'): Request {
  return { name, named: { mode, type: false }, local: NO_LOCAL_OPTIONS, adopts: true }
}

function likeDefinition(offer: KeyspaceDefinition): Request {
  return { name: offer.name, named: kindOf(offer), local: NO_LOCAL_OPTIONS, adopts: true, offer }
}
