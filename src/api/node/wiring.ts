/**
 * Machines, engine and links of one process, put together: what nodes and clients are made of.
 */
import { EventEmitter } from 'node:events'
import { randomBytes } from 'node:crypto'
import { QuorateError } from '../../core/base/errors.ts'
import { Random } from '../../core/base/random.ts'
import {
  isPresent,
  presentIn,
  readLayout,
  stageOf,
  type Member,
  type Stage,
} from '../../core/model/membership/layout.ts'
import { Addresses, readAddresses, type AdvertisedAddress } from '../../core/model/membership/addresses.ts'
import { readSuccessions, Successions, type Succession } from '../../core/model/membership/successions.ts'
import { Coordinator } from '../../core/coordinator/coordinator.ts'
import type { Life } from '../../core/protocol/message.ts'
import type { Notice } from '../../core/protocol/notice.ts'
import type { ResolvedCore } from '../../core/model/options/options.ts'
import { indexOf, nameIn, type LayoutChange, type Membership } from '../../core/model/membership/membership.ts'
import { Replica } from '../../core/replica/replica.ts'
import { Malformed } from '../../runtime/codec/bytes.ts'
import type { MessageLimits } from '../../runtime/codec/message-codec.ts'
import { ClientTable, type ClientAccess } from '../../runtime/access/client-table.ts'
import { Engine, type StopOptions } from '../../runtime/engine.ts'
import { MemberChanges } from '../members/member-changes.ts'
import { checkReplacement, type ReplaceOptions } from '../members/members.ts'
import type { Storage } from '../../runtime/storage/storage.ts'
import type { StoreParts } from './store.ts'
import { succeed } from '../../runtime/membership/take-over.ts'
import { surface } from '../../runtime/system/uncaught-errors.ts'
import { Telemetry } from '../../runtime/telemetry/telemetry.ts'
import { advertisedProblem } from '../../runtime/transport/advertised.ts'
import { askingFor, nameAskedFor, type Certificates } from '../../runtime/transport/certificates.ts'
import { CLOSE } from '../../runtime/transport/close-codes.ts'
import type { LinkFaults } from '../../runtime/transport/faults.ts'
import { ANYBODY } from '../../runtime/transport/transport.ts'
import type {
  Dialer,
  DialOptions,
  Link,
  LinkIdentity,
  Listener,
  ListenOptions,
  Network,
  TransportLimits,
} from '../../runtime/transport/transport.ts'
import { webSockets } from '../../runtime/transport/web-sockets.ts'
import { currentSystem } from '../../runtime/host-system.ts'
import { RemovedFounders } from '../../runtime/membership/removed-founders.ts'
import { resolveLimits } from '../../runtime/transport/limits.ts'
import type { ReplicaSettings } from '../../runtime/transport/transport.ts'
import type { Secret } from '../../runtime/transport/key-id.ts'
import { logNotice, type Logger } from '../../runtime/telemetry/log.ts'

export interface WiringConfig {
  readonly identity: LinkIdentity
  readonly membership: Membership
  readonly zone: string
  readonly limits: ResolvedCore
  readonly storage: Storage | undefined
  readonly secret: Secret | undefined
  /** Clients with a secret of their own. None by default. */
  readonly clients?: ClientTable | undefined
  readonly encrypt: boolean | undefined
  readonly tls: Certificates | undefined
  readonly faults: LinkFaults | undefined
  readonly transport: Partial<TransportLimits>
  /** Where others can reach the replica here. */
  readonly advertise?: string | undefined
  /** WebSockets by default. */
  readonly network?: Network
  readonly onFatal: (error: QuorateError) => void
  /** A member refuses this process: another one runs under its id. */
  readonly onIdInUse?: (member: string) => void
  /** The data of the replica here is an older copy. */
  readonly onOlderCopy?: () => void
  /** What is known beside what the storage has. */
  readonly successions?: readonly Succession[]
  /** Another process of this name is the replica now. */
  readonly onSucceeded?: (process: string) => void
  /** The replica here was removed from the cluster. */
  readonly onRemoved?: () => void
  /** Where processes have no names: how many hold keys, and how long the place of a silent one is kept. */
  readonly place?: { readonly size: number; readonly keepsPlacesMs: number } | undefined
  readonly logger?: Logger | undefined
  /** Whether calls wait for a replica whose link has just ended, since another process is about to run it. */
  readonly awaitsReturn?: boolean | undefined
}

/** The reason of a goodbye after which no request is in doubt. Earlier releases take it for any other. */
const DRAINED = 'the replica has drained'
const PARTITIONED = { reason: 'it is on the other side of a partition', isRefusal: false, isCutOff: true } as const
const PROTOCOL_ERROR = 1002
const IN_DOUBT = 'members may have begun to refuse its earlier process'
/** Siblings in a record: what every replica of a key has taken at its bound, once they are joined. */
const ENTRIES_MAX = 16_384
const PAGE_ENTRIES_MAX = 1_024

/** A number that no other process draws: seeds its random choices and names its incarnation. */
export function drawIdentity(): number {
  return randomBytes(6).readUIntLE(0, 6) + 1
}

export class Wiring {
  readonly coordinator: Coordinator
  readonly engine: Engine
  readonly telemetry: Telemetry
  readonly notices: EventEmitter<{ notice: [Notice] }> = new EventEmitter()
  /** Another takes its place when its data is found to be an older copy. */
  replica: Replica | undefined
  readonly #config: WiringConfig
  readonly #dialers = new Map<number, Dialer>()
  /** Links from processes that have dialed this one. */
  readonly #guests = new Set<Link>()
  readonly #addresses: Addresses<Link>
  readonly #successions: Successions
  readonly changes: MemberChanges
  readonly #removedFounders: RemovedFounders
  /** By id: where members are, as options and other members have said. */
  #urls: Readonly<Record<string, string>> = {}
  readonly settings: ReplicaSettings
  /** Called when the clients were replaced. */
  readonly clientListeners: Set<() => void> = new Set()
  #listener: Listener | undefined
  #certificates: Certificates | undefined
  #clients: ClientTable | undefined
  /** Replicas behind a cut that a host has told of. */
  #cutOff: ReadonlySet<number> = new Set()
  #isClosed = false
  /** Whether it dials others. */
  #isOpen = false
  /** What was noticed while the store opens. */
  #early: Notice[] | undefined

  constructor(config: WiringConfig) {
    const { membership, zone, limits, storage, identity } = config
    this.#config = config
    const { keyBytesMax, valueBytesMax } = limits
    const { frameBytesMax } = resolveLimits(config.transport)
    this.settings = { sizes: { keyBytesMax, valueBytesMax, frameBytesMax }, isHttpOpen: false }
    this.#certificates = config.tls
    this.#clients = config.clients
    // Observers end with `stop`, and a program may have any number of them.
    this.notices.setMaxListeners(0)
    const local = storage === undefined ? -1 : indexOf(membership, identity.id)
    const random = new Random(drawIdentity())
    const life = storage && { incarnation: storage.identity.incarnation, run: drawIdentity() }
    this.coordinator = new Coordinator({ name: identity.id, membership, local, life, zone, options: limits, random })
    if (storage !== undefined && life !== undefined) this.replica = this.#replicaOver(storage, life)
    const { replica } = this
    this.telemetry = new Telemetry(identity.id)
    this.#addresses = new Addresses({
      membership,
      self: storage && identity.id,
      advertised: config.advertise ?? '',
      stored: readAddresses(storage?.own() ?? []),
      mayReplace: (url, configured) => this.#addressProblem(url, configured) === undefined,
    })
    const stored = [...readSuccessions(storage?.own() ?? []), ...(config.successions ?? [])]
    this.#successions = new Successions(membership, stored)
    this.engine = new Engine({
      system: currentSystem(),
      coordinator: this.coordinator,
      local: replica && storage ? { replica, index: local, storage } : undefined,
      membership,
      limits: messageLimits(limits),
      heartbeatMs: limits.heartbeatMs,
      telemetry: this.telemetry,
      addresses: this.#addresses,
      onAddress: (told) => this.#learn(told),
      successions: this.#successions,
      onSucceeded: (index) => this.#succeeded(index),
      onLayout: (change) => this.#reconfigured(change),
      onNotice: (notice) => this.tell(notice),
      onFatal: config.onFatal,
      keepsPlacesMs: config.place?.keepsPlacesMs,
      awaitsReturn: config.awaitsReturn,
      onNamesake: (link) => this.#refuse(link),
      clientOf: (name) => this.#clients?.get(name),
    })
    for (const { definition, confirmed } of replica?.keyspaces() ?? []) {
      if (confirmed) this.coordinator.leaders.registered(definition)
    }
    this.changes = this.#memberChanges()
    this.#removedFounders = this.#tellingRemoved(local)
    this.#keepKnown(storage)
  }

  #memberChanges(): MemberChanges {
    const { membership, limits, secret } = this.#config
    const handlers = { up: () => {}, down: () => {}, frame: () => {}, refused: () => {} }
    return new MemberChanges({
      membership,
      engine: this.engine,
      peers: this.coordinator.peers,
      heartbeatMs: limits.heartbeatMs,
      secret,
      addressOf: (id) => this.#addressOf(id),
      dial: (remoteId, url) => this.#dialAsClient({ url, remoteId, handlers }),
      isClosed: () => this.#isClosed,
    })
  }

  #tellingRemoved(local: number): RemovedFounders {
    const { membership, limits, transport } = this.#config
    return new RemovedFounders({
      membership,
      local,
      heartbeatMs: limits.heartbeatMs,
      addressOf: (id) => this.#addressOf(id),
      dial: (url, own, handlers) =>
        this.#dialAsClient({ url, remoteId: ANYBODY, handlers, limits: { ...transport, ...own } }),
    })
  }

  #dialAsClient(options: Pick<DialOptions, 'url' | 'remoteId' | 'handlers' | 'limits'>): Dialer {
    const { identity, secret, encrypt, faults, transport, network = webSockets } = this.#config
    const { clusterId, id, epoch } = identity
    const local = { clusterId, id, role: 'client', incarnation: drawIdentity(), epoch } as const
    const links = { secret, encrypt, tls: () => this.#certificates, faults, limits: transport }
    return this.engine.system.run(() => network.dial({ ...links, local, ...options }))
  }

  /** Where this process reaches a member, or has reached one that was removed; empty if it does not know. */
  #addressOf(id: string): string {
    const { identity, membership, advertise, storage } = this.#config
    const isHere = storage !== undefined && id === identity.id
    const known = isHere ? (advertise ?? fromHere(this.url)) : (this.engine.addressOf(id) ?? this.#urls[id])
    return known ?? membership.members.find((member) => member.id === id)?.url ?? ''
  }

  /** Successions come first: a process that has lost this record begins anew, and so must have no other. */
  #keepKnown(storage: Storage | undefined): void {
    for (const succession of this.#successions.all) this.engine.keepSuccession(succession)
    for (const address of this.#addresses.all) this.engine.keepAddress(address)
    if (storage?.durable !== true) return
    const { layout } = this.#config.membership
    if (JSON.stringify(readLayout(storage.own())) !== JSON.stringify(layout)) this.engine.keepLayout()
  }

  #reconfigured({ before, gone }: LayoutChange): void {
    const { membership, identity, onRemoved } = this.#config
    const { layout } = membership
    for (const member of gone) {
      void this.#dialers.get(member)?.close()
      this.#dialers.delete(member)
      if (isPresent(before, member))
        this.#tell({ kind: 'member', replica: before.members[member]?.id ?? '', stage: 'removed' })
    }
    for (const member of presentIn(layout)) {
      const { id, url } = layout.members[member] as Member
      const isNew = member >= before.members.length || gone.includes(member)
      for (const stage of stagesBetween(isNew ? undefined : stageOf(before, member), stageOf(layout, member))) {
        this.#tell({ kind: 'member', replica: id, stage })
      }
      if (!isNew || url === undefined) continue
      this.#urls = { ...this.#urls, [id]: url }
      // What an earlier member with this id has advertised would be dialed first.
      const isStale = this.#addresses.all.some((known) => known.id === id && known.url !== url)
      const isHere = this.replica !== undefined && id === identity.id
      if (isStale && !isHere) this.engine.keepAddress(this.#addresses.succeeded(id, url))
    }
    if (this.replica !== undefined && gone.includes(indexOf(before, identity.id))) onRemoved?.()
    else if (this.#isOpen && !this.#isClosed) this.dialAll({})
  }

  /** Keeps links to all members: at these addresses, by id, or else at those in the layout. */
  dialAll(urls: Readonly<Record<string, string>>): void {
    const { identity, storage, membership } = this.#config
    this.#isOpen = true
    this.#urls = { ...this.#urls, ...urls }
    for (const member of presentIn(membership)) {
      const { id, url: added } = membership.members[member] as Member
      const url = this.#urls[id] ?? added ?? (this.#addresses.preferred(id) || undefined)
      const isHere = storage !== undefined && id === identity.id
      if (url !== undefined && !isHere && !this.#dialers.has(member)) this.#dial(member, url)
    }
    this.#removedFounders.follow()
  }

  /** What a store needs of this. */
  get storeParts(): Pick<StoreParts, 'coordinator' | 'engine' | 'notices' | 'replace' | 'changes'> {
    const { coordinator, engine, notices, changes } = this
    return { coordinator, engine, notices, changes, replace: (id, how) => this.replace(id, how) }
  }

  #succeeded(index: number): void {
    const { identity } = this.#config
    const { replica, processes, url, number } = this.#successions.all.find(({ replica: id }) => {
      return indexOf(this.#config.membership, id) === index
    }) as Succession
    const process = processes.at(-1) as string
    this.#tell({ kind: 'replaced', replica, successor: process, url })
    if (identity.role === 'node' && identity.id === replica) {
      if (number > (identity.succession ?? 0)) this.#config.onSucceeded?.(process)
      return
    }
    this.engine.keepAddress(this.#addresses.succeeded(replica, url))
    this.#dialers.get(index)?.hasten?.({ anew: true })
  }

  #addressProblem(url: string, configured: string): string | undefined {
    return advertisedProblem(url, { configured, secret: this.#config.secret })
  }

  /** Another process told where a replica can be reached. */
  #learn(told: AdvertisedAddress): void {
    const { id } = told
    const before = this.#addresses.preferred(id)
    const known = this.#addresses.learn(told)
    if (known === undefined) return
    this.engine.keepAddress(known)
    if (this.#addresses.preferred(id) !== before) this.#moved(id)
    else if (known.url !== '' && known.url !== before) this.#ignored(known, before)
  }

  /** A link that is up is kept: if it is silent for long, it ends by itself. */
  #moved(id: string): void {
    const dialer = this.#dialers.get(indexOf(this.#config.membership, id))
    if (dialer === undefined) return
    this.#tell({ kind: 'moved', replica: id, url: this.#addresses.preferred(id) })
    dialer.hasten?.({ anew: true })
  }

  #ignored({ id, url }: AdvertisedAddress, configured: string): void {
    const problem = this.#addressProblem(url, configured)
    if (problem === undefined) return
    this.#tell({ kind: 'refused', replica: id, reason: `the address that it advertises is not used: it ${problem}` })
  }

  /** The replica here stops for good; another may begin. */
  stopReplica(): void {
    this.engine.stopReplica()
  }

  /** A replica over other data takes the place of the one that was stopped. */
  beginReplica(storage: Storage): void {
    const life = { incarnation: storage.identity.incarnation, run: drawIdentity() }
    const replica = this.#replicaOver(storage, life)
    this.replica = replica
    this.coordinator.peers.reborn(life)
    this.engine.replaceReplica({ replica, storage })
    this.#keepKnown(storage)
  }

  #replicaOver(storage: Storage, life: Life): Replica {
    const { membership, limits, identity, place } = this.#config
    const { peers } = this.coordinator
    const usable = (index: number, nowMs: number): boolean => peers.usable(index, nowMs)
    const breaksOf = (index: number): number => peers.breaksOf(index)
    const local = indexOf(membership, identity.id)
    const asOf = (index: number, sinceMs: number, nowMs: number): number => peers.asOf(index, sinceMs, nowMs)
    return new Replica({
      index: local,
      // The first tick is before there is an engine.
      places: place && {
        size: place.size,
        hasGone: (member, nowMs) => (this.engine as Engine | undefined)?.hasGone(member, nowMs) === true,
      },
      whoLacks: (feature) => this.#whoLacks(feature),
      life,
      succession: identity.succession,
      membership,
      records: storage,
      own: storage.own(),
      options: limits,
      antiEntropy: { random: new Random(drawIdentity()), usable, breaksOf, asOf, keepsChanges: storage.durable },
    })
  }

  #whoLacks(feature: number): string | undefined {
    const links = [...this.#guests, ...[...this.#dialers.values()].flatMap(({ link }) => link ?? [])]
    return links.find(({ features }) => (features & feature) === 0)?.remote.id
  }

  /** For observers of this process. */
  tell(notice: Notice): void {
    if (notice.kind === 'older-copy') this.#config.onOlderCopy?.()
    this.#tell(notice)
  }

  /**
   * A store can only be observed once it is open, and much is noticed before: those who observe it right away are told
   * that too.
   */
  async opening<T>(opened: Promise<T>): Promise<T> {
    this.#early = []
    try {
      return await opened
    } finally {
      setImmediate(() => {
        const early = this.#early ?? []
        this.#early = undefined
        for (const notice of early) this.#emit(notice)
      })
    }
  }

  #tell(notice: Notice): void {
    const { logger, identity } = this.#config
    this.telemetry.noted(notice)
    // Each store tells that it has a majority when it first gets one.
    const isFirst = notice.kind === 'quorum' && this.telemetry.tallies.quorumLosses === 0
    if (logger !== undefined && !isFirst) logNotice(logger, identity.id, notice)
    if (this.#early === undefined) this.#emit(notice)
    else this.#early.push(notice)
  }

  /** An observer that throws must stop neither the machines half-way nor the other observers: its error surfaces alone. */
  #emit(notice: Notice): void {
    for (const listener of this.notices.listeners('notice')) {
      try {
        listener(notice)
      } catch (error) {
        surface(error)
      }
    }
  }

  /** A second process under the id of another replica. */
  #refuse(link: Link): void {
    const { id } = link.remote
    const at = this.#dialers.get(indexOf(this.#config.membership, id))?.url ?? 'its address'
    const reason = `another process runs as replica ${id} and answers at ${at}`
    link.close(CLOSE.idInUse, reason)
    this.#tell({ kind: 'refused', replica: id, reason: `a second process under its id was refused: ${reason}` })
  }

  /** Whether each replica that is dialed has taken this process in, or cannot be linked now. */
  get hasMet(): boolean {
    return [...this.#dialers].every(([index, { problem }]) => problem !== undefined || this.engine.isAcquainted(index))
  }

  /** Where the replica here can be reached from this machine. */
  get url(): string {
    return this.#listener?.url ?? ''
  }

  /** For new links; those that are up go on. */
  renew(certificates: Certificates): void {
    this.#certificates = askingFor(nameAskedFor(this.#certificates), certificates)
    this.#listener?.renew?.(certificates)
  }

  /** For new links. Those of clients whose secret or rights have changed end, and are dialed again. */
  replaceClients(given: readonly ClientAccess[]): void {
    const before = this.#clients
    const clients = new ClientTable(given, this.#config.secret)
    this.#clients = clients
    this.engine.expelClients((name) => !clients.hasSame(before?.get(name)))
    for (const listener of this.clientListeners) listener()
  }

  /** Clients with a secret of their own. */
  get clients(): ClientTable | undefined {
    return this.#clients
  }

  /** Accepts links from members and clients. */
  async listen(address: Pick<ListenOptions, 'host' | 'port' | 'shared'>): Promise<void> {
    const { identity, secret, encrypt, faults, transport, membership, network = webSockets } = this.#config
    this.#listener = await network.listen({
      ...address,
      local: { ...identity, settings: this.settings },
      secret,
      clients: (keyId) => this.#clients?.withKey(keyId),
      encrypt,
      tls: () => this.#certificates,
      faults,
      limits: transport,
      handlers: {
        up: (link) => {
          const member = memberBehind(link, membership)
          this.#guests.add(link)
          this.engine.accepted(link, member)
          // A replica that was away is back: it is dialed now, and not when the wait for the next attempt is over.
          if (member >= 0) this.#dialers.get(member)?.hasten?.({ anew: false })
        },
        down: (link) => {
          this.#guests.delete(link)
          this.engine.gone(link)
        },
        frame: (link, bytes) => {
          guarded(link, () => this.engine.requests(link, bytes))
        },
      },
    })
  }

  #dial(index: number, url: string): void {
    const { identity, secret, encrypt, faults, transport, membership, network = webSockets } = this.#config
    const { awaitsReturn = false, limits } = this.#config
    const id = nameIn(membership, index)
    // The link to a member that was removed closes while its index may have another one.
    const isOurs = (): boolean => this.#dialers.get(index) === dialer
    const isCut = (): boolean => this.#cutOff.has(index)
    let awaitedUntilMs = -Infinity
    this.#addresses.configure(id, url)
    const options: DialOptions = {
      url,
      nextUrl: () => this.#addresses.next(id),
      remoteId: id,
      local: identity,
      secret,
      encrypt,
      tls: () => this.#certificates,
      faults,
      limits: transport,
      handlers: {
        up: (link) => {
          if (!isCut() && this.engine.dialed(index, link)) this.#addresses.reached(id)
        },
        down: (_link, { code, reason }) => {
          if (!isOurs()) return
          this.engine.lostLink()
          if (code === CLOSE.goingAway && reason.includes(DRAINED)) this.engine.drained(index)
          this.engine.dialed(index, undefined)
          if (awaitsReturn) {
            awaitedUntilMs = performance.now() + limits.timeoutMs
            this.engine.linking(index, undefined)
          }
          if (code === CLOSE.goingAway) this.engine.saidGoodbye(index)
          if (code === CLOSE.idInUse) this.#config.onIdInUse?.(id)
        },
        frame: (link, bytes) => void (isOurs() && !isCut() && guarded(link, () => this.engine.answers(index, bytes))),
        refused: (error) => this.#tell({ kind: 'refused', replica: id, reason: error.message }),
        trying: () => this.engine.linking(index, isCut() ? PARTITIONED : undefined),
        failed: (why) => {
          const isAwaited = performance.now() < awaitedUntilMs
          this.engine.linking(index, isCut() ? PARTITIONED : isAwaited ? undefined : why)
        },
      },
    }
    const dialer = this.engine.system.run(() => network.dial(options))
    this.#dialers.set(index, dialer)
  }

  /**
   * These replicas, and no others, are behind a partition: they count as unreachable without the two heartbeats that it takes to
   * find out. Calls wait for those that no longer are, which come back with `retryLinks`.
   */
  cutOff(ids: readonly string[]): void {
    const before = this.#cutOff
    this.#cutOff = new Set(ids.map((id) => indexOf(this.#config.membership, id)))
    for (const index of this.#cutOff) {
      if (before.has(index) || !this.#dialers.has(index)) continue
      this.engine.dialed(index, undefined)
      this.engine.linking(index, PARTITIONED)
    }
    for (const index of before) {
      if (this.#cutOff.has(index) || !this.#dialers.has(index)) continue
      this.engine.linking(index, { reason: 'the link is being established', isRefusal: false })
      this.engine.linking(index, undefined)
    }
  }

  /** The network may be another than it was: every replica that does not answer is tried at once. */
  retryLinks(): void {
    for (const [index, dialer] of this.#dialers) {
      if (this.#cutOff.has(index)) continue
      if (dialer.link === undefined) this.engine.system.run(() => dialer.hasten?.({ anew: true }))
      else this.engine.dialed(index, dialer.link)
    }
  }

  /** By id, of the replicas that have told theirs. */
  get settingsOfReplicas(): ReadonlyMap<string, ReplicaSettings> {
    const remotes = [...this.#dialers.values()].flatMap(({ link }) => link?.remote ?? [])
    return new Map(remotes.flatMap(({ id, settings }) => (settings === undefined ? [] : [[id, settings]])))
  }

  /** Dials these addresses for replicas that have no link. */
  redirect(urls: Readonly<Record<string, string>>): void {
    this.dialAll(urls)
    for (const [id, url] of Object.entries(urls)) {
      if (this.#dialers.get(indexOf(this.#config.membership, id))?.link === undefined)
        this.#addresses.configure(id, url)
    }
    this.retryLinks()
  }

  /** Why there are no links to some replicas, in the order of these. */
  get problems(): readonly QuorateError[] {
    return this.#config.membership.members.flatMap((_, index) => this.#dialers.get(index)?.problem ?? [])
  }

  /** Has the members give the place of a replica to another process, which begins later. */
  async replace(id: string, given: ReplaceOptions): Promise<void> {
    this.engine.granted.checkMembership(`replacing ${id}`)
    const { identity, membership, limits, secret, encrypt, faults, transport, network = webSockets } = this.#config
    const options = checkReplacement(id, given, { membership, self: this.replica && identity.id, secret })
    const { process, timeoutMs, signal } = options
    const others = [...this.#dialers].map(([index, dialer]) => [nameIn(membership, index), dialer.url] as const)
    const url = this.#config.advertise ?? fromHere(this.url)
    const here = url === '' ? [] : [[identity.id, url] as const]
    const successions = await succeed({
      identity: {
        clusterId: identity.clusterId,
        id,
        role: 'client',
        incarnation: drawIdentity(),
        epoch: membership.epoch,
      },
      membership,
      process,
      url: options.url,
      peers: Object.fromEntries([...others, ...here].filter(([other]) => other !== id)),
      network,
      messages: messageLimits(limits),
      heartbeatMs: limits.heartbeatMs,
      seed: drawIdentity(),
      secret,
      encrypt,
      tls: () => this.#certificates,
      faults,
      limits: transport,
      timeoutMs,
      givenUp: () => {
        if (signal?.aborted === true)
          return new QuorateError('QUORATE_ABORTED', `the replacement of ${id} was aborted; ${IN_DOUBT}`)
        return this.#isClosed ? new QuorateError('QUORATE_CLOSED', `this store was closed; ${IN_DOUBT}`) : undefined
      },
    })
    this.engine.learnSuccessions(successions)
  }

  /** Ends calls, links and timers, in that order; the storage stays the caller's. */
  async close(how: StopOptions = { isCrash: false }): Promise<void> {
    this.#isClosed = true
    this.engine.stop(how)
    this.telemetry.close()
    for (const link of this.#guests) if (this.engine.hasAnswered(link)) link.close(CLOSE.goingAway, DRAINED)
    await Promise.all([...this.#dialers.values()].map((dialer) => dialer.close()))
    await Promise.all([this.#removedFounders.close(), this.#listener?.close()])
  }
}

/** The index of the member that dialed; -1 for a client. */
function memberBehind({ remote }: Link, membership: Membership): number {
  return remote.role === 'node' ? indexOf(membership, remote.id) : -1
}

const ON_THE_WAY: readonly Stage[] = ['known', 'placed', 'closed', 'joined']

/** Observers hear of each stage, although a layout can take a member through several. */
function stagesBetween(before: Stage | undefined, stage: Stage): readonly Stage[] {
  const from = before === undefined ? 0 : ON_THE_WAY.indexOf(before) + 1
  const passed = ON_THE_WAY.slice(from, ON_THE_WAY.indexOf(stage) + 1)
  if (before === stage || (before === 'leaving' && stage === 'removing')) return []
  return passed.length > 0 && (before === undefined || from > 0) ? passed : [stage]
}

/** The address at which this machine reaches what listens at all of its addresses. */
export function fromHere(url: string): string {
  return url.replace('//0.0.0.0:', '//127.0.0.1:').replace('//[::]:', '//[::1]:')
}

/** A frame that makes no sense ends its own link, and nobody else's. */
function guarded(link: Link, read: () => void): void {
  try {
    read()
  } catch (error) {
    if (!(error instanceof Malformed)) throw error
    link.close(PROTOCOL_ERROR, error.message.slice(0, 120))
  }
}

export function messageLimits(limits: ResolvedCore): MessageLimits {
  const { keyBytesMax, valueBytesMax } = limits
  return { keyBytesMax, valueBytesMax, entriesMax: ENTRIES_MAX, pageEntriesMax: PAGE_ENTRIES_MAX }
}
