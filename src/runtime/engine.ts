/**
 * The host of the machines on real time: obeys the contract of core/step.ts on sockets and disk.
 *
 * Every input is handed to a machine at once; what leaves is gathered until the end of the event-loop turn: one frame
 * per link, one flush of the disk.
 *
 * An exception ends what caused it and nothing else. The coordinator ends the operation in whose turn it happened; what
 * still comes up here is the loss of one message, which the machines take as they take any lost one. A replica whose
 * state may be half changed stops (replica-host.ts).
 */
import { invalid, QuorateError } from '../core/base/errors.ts'
import { errorFrom } from '../core/base/shape.ts'
import type { Coordinator } from '../core/coordinator/coordinator.ts'
import type { Call } from '../core/requests/coordinator-calls.ts'
import {
  isToCoordinator,
  type LocalMessage,
  type Message,
  type ToCoordinator,
  type ToReplica,
} from '../core/protocol/message.ts'
import { FEATURES } from '../core/protocol/features.ts'
import type { RequestedSessions } from '../core/anti-entropy/anti-entropy.ts'
import { writeAddress, type Addresses, type AdvertisedAddress } from '../core/model/membership/addresses.ts'
import { hasRole, writeLayout, type ClusterLayout } from '../core/model/membership/layout.ts'
import { isLayoutRequest, type LayoutChosen, type Wish, type Wished } from '../core/protocol/layout-message.ts'
import type { LayoutChange, Membership } from '../core/model/membership/membership.ts'
import { writeSuccession, type Succession, type Successions } from '../core/model/membership/successions.ts'
import type { Seat, Seats, Watch } from '../core/elections/campaigns.ts'
import type { Notice } from '../core/protocol/notice.ts'
import type { Listener, ListenPlan } from '../core/watch/listener.ts'
import type { Absence } from '../core/peers/peers.ts'
import type { Replica } from '../core/replica/replica.ts'
import { Step, type Address, type Broadcast, type Now } from '../core/protocol/step.ts'
import { ClientRequests } from './links/client-requests.ts'
import type { KnownClient } from './access/client-table.ts'
import type { Door } from './access/request-filter.ts'
import { GrantedRights } from './access/granted-rights.ts'
import { calendarMs } from './system/wall-clock.ts'
import { Broadcasts } from './links/broadcasts.ts'
import { ByteReader } from './codec/bytes.ts'
import {
  isPackedAlike,
  readAnswer,
  readFrameHead,
  readRequest,
  type MessageLimits,
  type RequestMessage,
  type WireMessage,
} from './codec/message-codec.ts'
import { Duties, type LocalReplica } from './links/replica-refusals.ts'
import { Gatekeeper } from './membership/duplicate-guard.ts'
import { Outbox } from './links/outbox.ts'
import { PlainRequests } from './fast-path/fast-requests.ts'
import { ReplicaHost, type DamagedRecord } from './replica-host.ts'
import { Silences } from './membership/vacancies.ts'
import type { System } from './host-system.ts'
import { LayoutKeeper } from './membership/layout-keeper.ts'
import { SuccessionKeeper } from './membership/succession-keeper.ts'
import { Unforeseen } from './system/uncaught-errors.ts'
import type { Telemetry } from './telemetry/telemetry.ts'
import { Traffic } from './links/traffic.ts'
import { CLOSE } from './transport/close-codes.ts'
import type { Link } from './transport/transport.ts'
import { refusalOf } from './upgrade/older-links.ts'

/** Receives the outcome of a call: the `tag` of every call is one of these. What `done` throws harms no other. */
export interface Ticket {
  done(result: unknown): void
}

export interface EngineConfig {
  readonly system: System
  readonly coordinator: Coordinator
  /** The replica in this process, with its place in the membership and its storage. */
  readonly local: (LocalReplica & { readonly index: number }) | undefined
  readonly membership: Membership
  readonly limits: MessageLimits
  readonly heartbeatMs: number
  readonly telemetry: Telemetry
  readonly addresses: Addresses<Link>
  /** Another process told where a replica can be reached. */
  readonly onAddress: (told: AdvertisedAddress) => void
  readonly successions: Successions
  /** This replica has another process than before. */
  readonly onSucceeded: (replica: number) => void
  /** Everything here has taken up a later layout. */
  readonly onLayout: (change: LayoutChange) => void
  readonly onNotice: (notice: Notice) => void
  /** The storage failed: the process must not go on as this replica. */
  readonly onFatal: (error: QuorateError) => void
  /** How long the place of a silent replica is kept for its process; 0 by default. */
  readonly keepsPlacesMs?: number | undefined
  /** Whether a replica whose link ends is about to be run by another process. */
  readonly awaitsReturn?: boolean | undefined
  /** This link is of a second process under the id of a replica that runs: it has to go. */
  readonly onNamesake: (link: Link) => void
  /** A client with a secret of its own, by its name. */
  readonly clientOf?: (name: string) => KnownClient | undefined
}

export interface StopOptions {
  /** Like a crash: nothing is handed on. */
  readonly isCrash: boolean
  /** Told with the errors of later calls, where it was not the application that closed. */
  readonly why?: string
}

const NOTHING_DEMANDED: RequestedSessions = { peers: [], from: 0 }

/** Addresses of links from outside start above every replica's index. */
const FIRST_LINK_ADDRESS = 1024

export class Engine {
  readonly system: System
  readonly #config: EngineConfig
  readonly #localIndex: number
  #replica: Replica | undefined
  #host: ReplicaHost | undefined
  readonly #now = { monoMs: 0, wallMs: 0 }
  #turnOpen = false
  readonly #step = new Step()
  readonly #outboxes = new Map<Address, Outbox>()
  readonly #broadcasts: Broadcasts
  /** Those in which a frame was begun in this turn. */
  readonly #filled: Outbox[] = []
  readonly #addresses = new Map<Link, Address>()
  readonly #gatekeeper: Gatekeeper
  readonly #successions: SuccessionKeeper
  /** Clients with rights of their own that have dialed this process. */
  readonly #clients: ClientRequests
  /** What this process may do itself, if it is such a client. */
  readonly granted: GrantedRights = new GrantedRights()
  readonly #silences: Silences
  readonly #layouts: LayoutKeeper
  /** Who waits for the answer to a wish, by its id. */
  readonly #wishes = new Map<number, (answer: Wished) => void>()
  #lastWish = 0
  /** Since when replicas take this process in: they have answered an announcement over the link that is up to them. */
  readonly #acquaintances = new Map<number, number>()
  /** What the replicas refuse, as far as they tell. */
  readonly duties: Duties
  #nextAddress = FIRST_LINK_ADDRESS
  readonly #localRequests: ToReplica[] = []
  readonly #localAnswers: (ToCoordinator | Wished | LayoutChosen)[] = []
  #pumping = false
  #timer: NodeJS.Timeout | undefined
  #timerAtMs = Infinity
  #stopped = false
  #whyStopped = ''
  #uninterrupted = false
  #draining = false
  #isDeaf = false
  #heldAtStop = 0
  #lostLinkAtMs = -Infinity
  readonly awaitsReturn: boolean
  readonly #unforeseen = new Unforeseen()
  readonly #traffic = new Traffic()

  constructor(config: EngineConfig) {
    this.#config = config
    this.system = config.system
    this.awaitsReturn = config.awaitsReturn ?? false
    this.#localIndex = config.local?.index ?? -1
    this.#broadcasts = new Broadcasts(this.#outboxes, this.#localIndex)
    this.duties = new Duties({ localIndex: this.#localIndex, heartbeatMs: config.heartbeatMs })
    this.#gatekeeper = new Gatekeeper({
      heartbeatMs: config.heartbeatMs,
      ping: (index, sentAt) => this.#outboxes.get(index)?.add({ kind: 'ping', sentAt }),
      refuse: config.onNamesake,
    })
    const { epoch, members } = config.membership
    for (let index = 0; index < members.length; index++)
      this.#outboxes.set(index, new Outbox(epoch, undefined, this.#filled))
    const freeAfterMs = config.keepsPlacesMs ?? 0
    this.#silences = new Silences({ replicas: members.length, freeAfterMs, nowMs: this.system.steadyMs() })
    this.#successions = new SuccessionKeeper({
      membership: config.membership,
      known: config.successions,
      local: this.#localIndex,
      outboxes: this.#outboxes,
      stateFor: (replica) => this.#stateFor(replica),
      isKept: (replica) => !this.#silences.isFree(replica, this.system.steadyMs()),
      definitions: () => this.#replica?.keyspaces().map(({ definition }) => definition) ?? [],
      keep: (succession, done) => this.keepSuccession(succession, done),
      onSucceeded: (replica) => this.#succeeded(replica),
    })
    this.#clients = new ClientRequests({
      membership: config.membership,
      successions: config.successions,
      clientOf: (name) => config.clientOf?.(name),
      registry: () => this.#replica,
      keyspaceOf: (definition) => config.coordinator.keyspace({ definition, repair: undefined, timeoutMs: undefined }),
      call: (call) => this.call(call),
    })
    this.#layouts = new LayoutKeeper({
      membership: config.membership,
      outboxes: this.#outboxes,
      addressOf: (id) => this.addressOf(id) ?? '',
      onChange: (change) => this.#reconfigured(change),
    })
    if (config.local !== undefined) this.#serve(config.local)
    this.#tick()
  }

  /** Everything here takes a later layout up before the next message. */
  #reconfigured(change: LayoutChange): void {
    const { membership, successions, onLayout } = this.#config
    const { before, gone } = change
    for (const member of membership.members.keys()) {
      if (member < before.members.length && !gone.includes(member)) continue
      if (!this.#outboxes.has(member)) this.#outboxes.set(member, new Outbox(membership.epoch, undefined, this.#filled))
      this.#silences.added(member, this.system.steadyMs())
    }
    this.#successions.forget(gone)
    this.#host?.keep((step) => {
      successions.forget(gone, step)
      this.#replica?.reconfigured(change, step)
    })
    successions.forget(gone)
    this.#feed((coordinator, now, step) => coordinator.reconfigured(change, now, step))
    for (const member of gone) if (member !== this.#localIndex) this.dialed(member, undefined)
    onLayout(change)
  }

  /** Asks a member to grant a wish. The answer may never come. Returns the function that ends the wait. */
  wish(member: number, wish: Wish, answered: (answer: Wished) => void): () => void {
    const id = ++this.#lastWish
    this.#wishes.set(id, answered)
    this.#feed((_, __, step) => step.send(member, { kind: 'wish', id, wish }))
    return () => void this.#wishes.delete(id)
  }

  /** A member has told a layout, over a link that is not one of this engine. */
  learnLayout(layout: ClusterLayout): void {
    if (!this.#stopped) this.#layouts.learn(layout)
  }

  /** Whether the process of a member has said goodbye, or has been silent for as long as its place is kept. */
  hasGone(member: number, nowMs: number): boolean {
    return !this.#config.coordinator.peers.usable(member, nowMs) && this.#silences.isFree(member, nowMs)
  }

  /** The replica here stops; what it has not answered, it never will. */
  stopReplica(): void {
    this.#host?.stop()
  }

  /** Another replica takes its place, over other data. */
  replaceReplica(local: LocalReplica): void {
    this.#serve(local)
    this.#tick()
  }

  #serve({ replica, storage }: LocalReplica): void {
    const { onNotice, onFatal, limits } = this.#config
    const resume = (): Now => this.now
    const deliver = this.#deliver
    this.#replica = replica
    this.duties.local = { replica, storage }
    const plain = new PlainRequests(replica, storage.encoded, limits)
    this.#host = new ReplicaHost({ replica, storage, plain, deliver, resume, settle: this.#pump, onNotice, onFatal })
  }

  /** The two clocks, read once per turn, and the monotonic one anew with every frame. */
  get now(): Now {
    if (!this.#turnOpen) this.system.run(this.#beginTurn)
    return this.#now
  }

  readonly #beginTurn = (): void => {
    this.#now.monoMs = this.system.steadyMs()
    this.#now.wallMs = calendarMs()
    this.#turnOpen = true
    setImmediate(this.#endTurn)
  }

  /**
   * The time at which a frame is taken up. A turn may have begun long ago, when a callback before this one took long;
   * a lease that is granted in it must not count from then.
   */
  get #frameNow(): Now {
    const now = this.now
    this.#now.monoMs = this.system.steadyMs()
    return now
  }

  get telemetry(): Telemetry {
    return this.#config.telemetry
  }

  /** Answers of the replica here that wait for its disk. */
  get held(): number {
    return this.#host?.held ?? 0
  }

  /** Records of the replica here that could not be read when it started. */
  get damaged(): readonly DamagedRecord[] {
    return this.#host?.damaged ?? []
  }

  /** Messages to a replica that no link could take. */
  droppedTo(index: number): number {
    return this.#outboxes.get(index)?.dropped ?? 0
  }

  /** Whether calls are taken: not any more once it drains or has stopped. */
  get takesCalls(): boolean {
    return !this.#stopped && !this.#draining
  }

  /** Hands on what this process leads, and takes no more calls; those in flight go on. */
  drain(): void {
    if (this.#stopped || this.#draining) return
    this.#draining = true
    this.#feed(({ seats }, now, step) => seats.closeAll(now, step))
    this.#host?.keep((step) => this.#replica?.drains(this.#frameNow, step))
  }

  /** The last step of a drain: no request is read any more, so that all that were read can be answered. */
  stopReading(): void {
    this.#isDeaf = true
  }

  /** After `stop`: whether every request that was read from this link has had its answer sent. */
  hasAnswered(link: Link): boolean {
    const outbox = this.#outboxes.get(this.#addresses.get(link) ?? -1)
    return this.#isDeaf && this.#heldAtStop === 0 && outbox?.dropped === 0
  }

  /** The link to a replica has ended. To be told before `drained` and `dialed`. */
  lostLink(): void {
    this.#lostLinkAtMs = this.system.steadyMs()
  }

  get hasJustLostLink(): boolean {
    return this.system.steadyMs() - this.#lostLinkAtMs < this.#config.heartbeatMs
  }

  /** A replica has closed its link, and has not read the requests that it has not answered. */
  drained(replica: number): void {
    if (!this.#stopped) this.#feed((coordinator, now, step) => coordinator.drained(replica, now, step))
  }

  /** An input of the coordinator that is no message and no call. */
  #feed(input: (coordinator: Coordinator, now: Now, step: Step) => void): void {
    if (this.#uninterrupted) {
      queueMicrotask(() => this.#feed(input))
      return
    }
    try {
      input(this.#config.coordinator, this.#frameNow, this.#step)
    } catch (error) {
      this.#unforeseen.tell(error)
    }
    this.#pump()
  }

  call(call: Call): number {
    if (this.#stopped || this.#draining) {
      ;(call.tag as Ticket).done(this.#closed())
      return 0
    }
    if (this.#uninterrupted) {
      ;(call.tag as Ticket).done(interrupting())
      return 0
    }
    const refusal = this.granted.refusalOf(call)
    if (refusal !== undefined) {
      ;(call.tag as Ticket).done(refusal)
      return 0
    }
    // A lease must not count from when this turn began.
    const now = 'keyspace' in call && call.keyspace.isLed ? this.#frameNow : this.now
    let id = 0
    try {
      id = this.#config.coordinator.call(this.granted.delegated(call), now, this.#step)
    } catch (error) {
      this.#end(call.tag as Ticket, errorFrom(error))
    }
    this.#pump()
    return id
  }

  /** A listener that throws, or a result that cannot be told, must not keep others from theirs. */
  #end(ticket: Ticket, result: unknown): void {
    try {
      ticket.done(result)
    } catch (error) {
      this.#unforeseen.tell(error)
    }
  }

  /** Runs code of the application in the middle of an input: what it asks of this engine meanwhile is refused. */
  uninterrupted<T>(run: () => T): T {
    this.#uninterrupted = true
    try {
      return run()
    } finally {
      this.#uninterrupted = false
    }
  }

  cancel(id: number): void {
    this.#feed((coordinator, now, step) => coordinator.cancel(id, now, step))
  }

  /** Exchanges with every other replica that shares records with the one here, soon. */
  repair(): RequestedSessions {
    if (this.#stopped) return NOTHING_DEMANDED
    if (this.#uninterrupted) throw interrupting()
    const demanded = this.#host?.demand(this.now)
    this.#pump()
    return demanded ?? NOTHING_DEMANDED
  }

  /** Does something with the seats of this process. Throws `QUORATE_CLOSED`, and whatever that throws. */
  seats<T>(run: (seats: Seats, now: Now, step: Step) => T): T {
    if (this.#stopped || this.#draining) {
      throw this.#closed()
    }
    if (this.#uninterrupted) throw interrupting()
    try {
      return run(this.#config.coordinator.seats, this.#frameNow, this.#step)
    } finally {
      this.#pump()
    }
  }

  /** Begins to listen to changes; news go to the ticket. Throws as `seats` does. */
  listen(ticket: Ticket, plan: ListenPlan): Listener {
    this.granted.checkWatch(plan.keyspace.name, plan)
    return this.seats((_, now, step) => this.#config.coordinator.listeners.open(ticket, plan, now, step))
  }

  unlisten(listener: Listener): void {
    this.#config.coordinator.listeners.close(listener)
  }

  #closed(): QuorateError {
    const why = this.#whyStopped === '' ? '' : `: ${this.#whyStopped}`
    return new QuorateError('QUORATE_CLOSED', `this store is closed${why}; nothing was sent`)
  }

  /** Gives up a seat, or a place to look on from: at once, or after the input that is under way. */
  leave(place: Seat | Watch): void {
    // With the store, all of them were given up.
    if (!this.#stopped) this.#feed(({ seats }, now, step) => seats.close(place, now, step))
  }

  /**
   * The link that this process dialed to a replica came up, or went (`undefined`). Returns false if it leads to an earlier
   * process of the replica.
   */
  dialed(index: number, link: Link | undefined): boolean {
    if (this.#stopped) return true
    const outbox = this.#outboxes.get(index) as Outbox
    outbox.link = link
    if (link !== undefined && !(this.#layouts.greet(outbox, true) && this.#successions.greet(outbox, true))) {
      outbox.link = undefined
      return false
    }
    if (link !== undefined) this.#config.coordinator.peers.announced(index, link.features)
    this.#acquaintances.delete(index)
    this.#gatekeeper.dialed(index, link, this.#frameNow.monoMs)
    this.#feed((coordinator, now, step) => coordinator.linked(index, link !== undefined, now, step))
    return true
  }

  /** The process of a replica has closed. */
  saidGoodbye(replica: number): void {
    this.#silences.saidGoodbye(replica)
  }

  /** Another process is this replica now: nothing that the earlier one answered counts any more. */
  #succeeded(replica: number): void {
    this.#silences.heard(replica, this.system.steadyMs())
    const { link } = this.#outboxes.get(replica) as Outbox
    const number = this.#config.successions.numberOf(replica)
    if (link !== undefined && (link.remote.succession ?? 0) < number) this.dialed(replica, undefined)
    this.#feed((coordinator, now, step) => coordinator.succeeded(replica, now, step))
    this.#config.onSucceeded(replica)
  }

  #stateFor(replica: number): { readonly runs: boolean; readonly recovering: string | undefined } {
    const { coordinator, membership } = this.#config
    const { monoMs } = this.#frameNow
    const recovering = membership.members.find(
      (_, index) =>
        index !== replica && hasRole(membership.layout, index) && this.duties.refusedBy(index, monoMs).length > 0,
    )
    return { runs: coordinator.peers.usable(replica, monoMs), recovering: recovering?.id }
  }

  /** Whether a replica has taken this process in as the one that it says it is, over the link that is up to it. */
  isAcquainted(index: number): boolean {
    return this.#acquaintances.has(index)
  }

  /** Remembers where a replica can be reached, beyond a restart if there is a disk. */
  keepAddress(address: AdvertisedAddress): void {
    if (this.#stopped || this.#host === undefined) return
    this.#host.keep((step) => writeAddress(address, step))
    // Ends the turn, and flushes.
    void this.now
  }

  /** Remembers the layout with which this process has opened. */
  keepLayout(): void {
    if (this.#stopped || this.#host === undefined) return
    this.#host.keep((step) => writeLayout(this.#config.membership.layout, step))
    void this.now
  }

  /** Remembers that a replica has another process, and calls back once that is on disk. */
  keepSuccession(succession: Succession, done?: () => void): void {
    if (this.#stopped || this.#host === undefined) return
    this.#host.keep((step) => writeSuccession(succession, step), done)
    void this.now
  }

  /** Replicas have other processes than before. */
  learnSuccessions(told: readonly Succession[]): void {
    if (!this.#stopped) this.#successions.learn(told)
  }

  /** The name of the process that a replica has now. */
  processOf(index: number): string {
    return this.#config.successions.processOf(index)
  }

  /** Where a replica was dialed last, without a name and password for a proxy; `undefined` for the one in this process. */
  addressOf(id: string): string | undefined {
    return this.#config.addresses.dialed(id)?.replace(/\/\/[^/]*@/, '//')
  }

  /**
   * Tells other replicas where the one here can be reached. Each must have taken it in for two heartbeats: until then
   * another process under its id may run, and members that dial different ones would refuse both.
   */
  #advertise(nowMs: number): void {
    for (const [index, sinceMs] of this.#acquaintances) {
      const { link } = this.#outboxes.get(index) as Outbox
      const isDue = nowMs - sinceMs >= 2 * this.#config.heartbeatMs
      if (!isDue || link === undefined || (link.features & FEATURES.addresses) === 0) continue
      const own = this.#config.addresses.ownFor(link)
      if (own !== undefined) this.#outboxes.get(index)?.add({ kind: 'advertise', url: own.url, revision: own.revision })
    }
  }

  /** This process tries to link to a replica, or has failed to, for this reason. */
  linking(index: number, absence: Absence | undefined): void {
    if (this.#stopped) return
    this.#feed((coordinator, now, step) => {
      if (absence === undefined) coordinator.linking(index, now, step)
      else coordinator.absent(index, absence, now, step)
    })
  }

  /** A member or (-1) a client dialed this process: requests come from there, answers go back. */
  accepted(link: Link, memberIndex: number): void {
    const address = this.#nextAddress++
    const outbox = new Outbox(this.#config.membership.epoch, link, this.#filled)
    if (!this.#layouts.greet(outbox, false) || !this.#successions.greet(outbox, false)) return
    if (link.client !== undefined && !this.#clients.came(link.client, link, outbox)) return
    this.#outboxes.set(address, outbox)
    this.#addresses.set(link, address)
    if (memberIndex >= 0) this.#gatekeeper.came(link, memberIndex, this.#frameNow.monoMs)
  }

  /** Ends the links of clients whose rights are not what they were. */
  expelClients(isOther: (name: string) => boolean): void {
    for (const link of this.#addresses.keys()) {
      if (link.client !== undefined && isOther(link.client))
        link.close(CLOSE.goingAway, 'the rights of the client change')
    }
  }

  gone(link: Link): void {
    const address = this.#addresses.get(link)
    if (address === undefined) return
    this.#addresses.delete(link)
    this.#gatekeeper.left(link)
    this.#replica?.forget(address)
    this.#config.coordinator.leaders.forget(address)
    this.#outboxes.delete(address)
  }

  /** A frame from the replica that was dialed. Throws `Malformed`: the caller closes the link. */
  answers(index: number, bytes: Uint8Array): void {
    if (this.#stopped) return
    const { membership, limits } = this.#config
    const reader = new ByteReader(bytes)
    readFrameHead(reader, membership.epoch)
    const now = this.#frameNow
    try {
      while (!reader.done) this.#answered(readAnswer(reader, limits), index, now)
    } finally {
      this.#pump()
    }
  }

  #answered(answer: ReturnType<typeof readAnswer>, index: number, now: Now): void {
    const { link } = this.#outboxes.get(index) as Outbox
    if (answer.kind === 'refusing') return this.duties.heard(index, answer, now.monoMs)
    if (answer.kind === 'addresses') return answer.addresses.forEach(this.#config.onAddress)
    if (answer.kind === 'successions') return this.#successions.learn(answer.successions, this.#layouts.numberAt(link))
    if (answer.kind === 'granted') return this.granted.told(index, answer)
    if (answer.kind === 'layout') return this.#layouts.learn(answer.layout, link)
    if (answer.kind === 'members') return this.#layouts.learnAdditions(answer.additions)
    if (answer.kind === 'wished') return this.#wishes.get(answer.id)?.(answer)
    // Only a process that is no replica yet asks to succeed one.
    if (answer.kind === 'succeeded' || answer.kind === 'admitted') return
    if (answer.kind === 'pong') this.#gatekeeper.ponged(index, answer)
    else if (answer.kind === 'acquainted' && !this.#acquaintances.has(index)) {
      this.#acquaintances.set(index, now.monoMs)
    }
    this.#hand(answer, index, now, index)
  }

  /** Gives a message to the machine that it is for. */
  #hand(message: ToCoordinator | ToReplica, from: Address, now: Now, peer?: number): void {
    if (isToCoordinator(message)) this.#receive(message, from, now)
    else this.#host?.receive(message, from, now, peer)
  }

  #receive(message: ToCoordinator, from: Address, now: Now): void {
    try {
      this.#config.coordinator.receive(message, from, now, this.#step)
    } catch (error) {
      this.#unforeseen.tell(error)
    }
  }

  /** A frame from whoever dialed here. Throws `Malformed`: the caller closes the link. */
  requests(link: Link, bytes: Uint8Array): void {
    const from = this.#addresses.get(link)
    const outbox = from === undefined ? undefined : this.#outboxes.get(from)
    if (from === undefined || outbox === undefined || this.#stopped || this.#isDeaf || !this.#gatekeeper.takes(link))
      return
    const { coordinator, membership, limits } = this.#config
    const reader = new ByteReader(bytes)
    readFrameHead(reader, membership.epoch)
    const now = this.#frameNow
    let member = this.#layouts.memberBehind(link)
    if (member >= 0) coordinator.peers.heard(member, now.monoMs)
    try {
      while (!this.#stopped) {
        this.#host?.receivePlain(reader, outbox, from, now)
        if (reader.done) break
        const received = readRequest(reader, limits)
        const request = outbox.door === undefined ? received : this.#admit(received, outbox.door, outbox)
        if (request === undefined) continue
        if (request.kind === 'announce') {
          if (!this.#gatekeeper.takesRun(link, { replica: member, run: request.run }, now.monoMs)) return
        } else if (request.kind === 'ping') this.#tellNews(link, outbox, now)
        if (!isForHost(request)) this.#hand(request, from, now, member)
        else {
          this.#takeUp(request, link, outbox)
          member = this.#layouts.memberBehind(link)
        }
      }
    } finally {
      this.#pump()
    }
  }

  /** What another process says of the members. */
  #takeUp(request: HostRequest, link: Link, outbox: Outbox): void {
    const answer = (message: WireMessage): void => {
      outbox.add(message)
      void this.now
    }
    switch (request.kind) {
      case 'advertise': {
        const { url, revision } = request
        if (this.#layouts.memberBehind(link) >= 0) this.#config.onAddress({ id: link.remote.id, url, revision })
        return
      }
      case 'inform':
        return this.#successions.learn(request.successions, this.#layouts.numberAt(link))
      case 'succeed':
        return this.#successions.asked(request, answer)
      case 'inform-layout':
        return this.#layouts.learn(request.layout, link)
      case 'inform-members':
        return this.#layouts.learnAdditions(request.additions)
      case 'admit':
        return answer(refusalOf(request))
      case 'advance':
    }
  }

  /** A request of a client with rights of its own, if it may pass. */
  #admit(request: RequestMessage, door: Door, outbox: Outbox): RequestMessage | undefined {
    return this.#clients.admit(request, door, (message) => {
      outbox.add(message)
      // Ends the turn, and flushes.
      void this.now
    })
  }

  /** What goes ahead of a pong. */
  #tellNews(link: Link, outbox: Outbox, now: Now): void {
    const refusing = (link.features & FEATURES.duties) === 0 ? undefined : this.duties.newsFor(link, now.monoMs)
    if (refusing !== undefined) outbox.add(refusing)
    const addresses = (link.features & FEATURES.addresses) === 0 ? undefined : this.#config.addresses.newsFor(link)
    if (addresses !== undefined) outbox.add({ kind: 'addresses', addresses })
  }

  /**
   * Nothing is sent, answered or ticked any more. Calls in flight end with `QUORATE_CLOSED`, and what this process leads
   * is handed on; with `isCrash` nobody is told.
   */
  stop({ isCrash, why = '' }: StopOptions): void {
    if (this.#stopped) return
    if (this.#uninterrupted) {
      queueMicrotask(() => this.stop({ isCrash, why }))
      return
    }
    this.#whyStopped = why
    this.#feed((coordinator, now, step) => {
      coordinator.close(now, step)
      if (isCrash) step.clearSends()
    })
    this.#heldAtStop = this.held
    this.#flush()
    this.#host?.stop()
    this.#stopped = true
    clearTimeout(this.#timer)
  }

  readonly #endTurn = (): void => {
    this.#turnOpen = false
    if (this.#stopped) return
    this.#host?.endTurn()
    this.#flush()
  }

  #flush(): void {
    this.#broadcasts.send()
    const filled = this.#filled
    for (let i = 0; i < filled.length; i++) (filled[i] as Outbox).flush()
    while (filled.length > 0) filled.pop()
  }

  /** Never throws: what cannot be packed is lost, as a message may be on its way. */
  readonly #deliver = (to: Address, message: LocalMessage): void => {
    if (to === this.#localIndex) {
      this.#localAnswers.push(message as ToCoordinator)
      return
    }
    const outbox = this.#outboxes.get(to)
    // A replica of 0.2.0 would end the link.
    if (isLayoutRequest(message) && ((outbox?.link?.features ?? 0) & FEATURES.layouts) === 0) return
    try {
      outbox?.add(message as Message)
    } catch (error) {
      this.#unforeseen.tell(error)
    }
  }

  /** Takes everything out of the coordinator's step and carries it out, until nothing more comes of it. */
  readonly #pump = (): void => {
    if (this.#pumping || this.#stopped) return
    this.#pumping = true
    const now = this.now
    do {
      this.#carryOut()
      for (let request = this.#localRequests.shift(); request; request = this.#localRequests.shift()) {
        this.#host?.receive(request, this.#localIndex, now)
      }
      for (let answer = this.#localAnswers.shift(); answer; answer = this.#localAnswers.shift()) {
        if (answer.kind === 'layout-chosen') this.#layouts.learn(answer.layout)
        else if (answer.kind === 'wished') this.#wishes.get(answer.id)?.(answer)
        else this.#receive(answer, this.#localIndex, now)
      }
    } while (this.#step.hasSends || this.#step.replies.length > 0 || this.#step.notices.length > 0)
    this.#pumping = false
    this.#arm()
  }

  #carryOut(): void {
    const step = this.#step
    for (let i = 0; i < step.broadcasts.length; i++) this.#broadcast(step.broadcasts[i] as Broadcast)
    if (step.to.length > 0) this.#broadcasts.send()
    let last: Outbox | undefined
    let packed: Message | undefined
    for (let i = 0; i < step.to.length; i++) {
      const to = step.to[i] as Address
      const message = step.messages[i] as Message
      if (to === this.#localIndex) {
        this.#localRequests.push(message as ToReplica)
        continue
      }
      const outbox = this.#outboxes.get(to)
      // The link of somebody who waits for an answer may be gone.
      if (outbox === undefined) continue
      try {
        if (last !== undefined && packed !== undefined && isPackedAlike(message, packed)) outbox.addAsIn(last, message)
        else outbox.add(message)
        last = outbox
        packed = message
      } catch (error) {
        this.#unforeseen.tell(error)
        last = packed = undefined
      }
    }
    step.clearSends()
    if (step.notices.length > 0) for (const notice of step.notices.splice(0)) this.#notify(notice)
    if (step.replies.length > 0) {
      for (const { tag, result } of step.replies.splice(0)) this.#end(tag as Ticket, result)
    }
  }

  #notify(notice: Notice): void {
    if (notice.kind === 'dropped') {
      for (const address of this.#addresses.values()) this.#outboxes.get(address)?.addDropped(notice)
    }
    this.#config.onNotice(notice)
  }

  #broadcast(broadcast: Broadcast): void {
    if (broadcast.to.includes(this.#localIndex)) this.#localRequests.push({ ...broadcast.messageTo(this.#localIndex) })
    try {
      this.#broadcasts.add(broadcast)
    } catch (error) {
      this.#unforeseen.tell(error)
    }
  }

  /** One timer, moved only when the machine wants to wake earlier than it would. */
  #arm(): void {
    const wakeAtMs = Math.min(this.#step.wakeAt, this.#host?.takeWake() ?? Infinity)
    this.#step.wakeAt = Infinity
    if (wakeAtMs >= this.#timerAtMs || this.#stopped) return
    clearTimeout(this.#timer)
    this.#timerAtMs = wakeAtMs
    const waitMs = Math.max(0, Math.ceil(wakeAtMs - this.system.steadyMs()))
    this.#timer = this.system.run(() => setTimeout(this.#tick, waitMs))
    this.#timer.unref()
  }

  readonly #tick = (): void => {
    this.#timerAtMs = Infinity
    if (this.#stopped) return
    this.#gatekeeper.tick(performance.now(), this.#config.coordinator.peers.restMs)
    const { membership, onNotice } = this.#config
    for (const notice of this.duties.look(this.system.steadyMs())) onNotice(notice)
    this.#feed((coordinator, now, step) => {
      if (this.#traffic.isDue(now.monoMs)) {
        const links = membership.members.map((_, index) => this.#outboxes.get(index)?.link)
        for (const index of this.#traffic.look(links, now.monoMs)) coordinator.peers.moving(index, now.monoMs)
      }
      this.#advertise(now.monoMs)
      membership.members.forEach((_, index) => {
        if (coordinator.peers.usable(index, now.monoMs)) this.#silences.heard(index, now.monoMs)
      })
      coordinator.tick(now, step)
      this.#host?.tick(now)
    })
  }
}

type HostRequest = Exclude<RequestMessage, Message>

const FOR_HOST: ReadonlySet<string> = new Set<HostRequest['kind']>([
  'advertise',
  'inform',
  'succeed',
  'inform-layout',
  'inform-members',
  'admit',
  'advance',
])

function isForHost(request: RequestMessage): request is HostRequest {
  return FOR_HOST.has(request.kind)
}

function interrupting(): QuorateError {
  return invalid('a function that makes the value of an update must not call the store: nothing was sent')
}
