/**
 * The event loop: hosts the coordinator and the replica on real clocks, sockets and disks (core/protocol/step.ts).
 *
 * Every input goes to its state machine at once. Output is gathered until the end of the turn: batches of calls, one frame for
 * each link, one flush of the disk.
 *
 * An exception ends what caused it and nothing else. The coordinator ends the operation in whose turn it happened. One that
 * reaches this file loses one message, like the network. A replica whose state may be half changed stops (replica-host.ts).
 * A violated invariant of the coordinator stops the engine.
 */
import { invalid, QuorateError } from '../core/base/errors.ts'
import { Violation } from '../core/base/invariant.ts'
import { errorFrom } from '../core/base/shape.ts'
import type { Coordinator } from '../core/coordinator/coordinator.ts'
import { isBounded, type BoundedCall, type EmptiedKeys } from '../core/requests/bounded-reads.ts'
import type { Call, GetCall } from '../core/requests/coordinator-calls.ts'
import { isToCoordinator, type LocalMessage, type ToCoordinator, type ToReplica } from '../core/protocol/message.ts'
import type { RequestedSessions } from '../core/anti-entropy/anti-entropy.ts'
import { type LayoutChosen, type ChangeResponse } from '../core/protocol/layout-message.ts'
import type { Seat, Campaigns, Watch } from '../core/elections/campaigns.ts'
import type { Notice, RecordsLog } from '../core/protocol/notice.ts'
import type { ChangeListener, ListenPlan } from '../core/watch/listener.ts'
import type { Absence } from '../core/peers/peers.ts'
import type { Replica } from '../core/replica/replica.ts'
import { Step, type Address, type Now } from '../core/protocol/step.ts'
import { ClientRequests } from './links/client-requests.ts'
import type { KnownClient } from './access/client-table.ts'
import { GrantedRights } from './access/granted-rights.ts'
import type { KeptGet } from './kept-read.ts'
import { ReadCache } from './read-cache.ts'
import { wallClockMs } from './system/wall-clock.ts'
import { ByteReader } from './codec/bytes.ts'
import {
  readAnswer,
  readFrameHead,
  readRequest,
  type MessageLimits,
  type RequestMessage,
  type WireMessage,
} from './codec/message-codec.ts'
import { ReplicaRefusals, type LocalReplica } from './links/replica-refusals.ts'
import { FastRequests } from './fast-path/fast-requests.ts'
import { ReplicaHost, type DamagedRecord } from './replica-host.ts'
import type { System } from './host-system.ts'
import { UnexpectedErrors, violated } from './system/uncaught-errors.ts'
import type { Telemetry } from './telemetry/telemetry.ts'
import { CLOSE } from './transport/close-codes.ts'
import type { Link } from './transport/transport.ts'
import { isBatchRequest, requestsOf } from '../core/protocol/batch-message.ts'
import { LinkTable } from './links/link-table.ts'
import { OwnRequests, type OwnRequest } from './links/own-requests.ts'
import { isMemberRequest, MemberLinks, type MemberLinksConfig } from './membership/member-links.ts'
import { inBackground } from './async-context.ts'
import { WriteBacklog, type HeldWrites, type WaitingWrites } from './write-backlog.ts'

/** Receives the outcome of a call: the `tag` of every call is one of these. An exception in `done` affects no other call. */
export interface Ticket {
  done(result: unknown): void
}

export interface EngineConfig extends MemberLinksConfig {
  readonly system: System
  /** The replica in this process, with its index in the membership and its storage. */
  readonly local: (LocalReplica & { readonly index: number }) | undefined
  readonly limits: MessageLimits
  readonly telemetry: Telemetry
  readonly onNotice: (notice: Notice) => void
  readonly onWarning?: (text: string) => void
  readonly onRecords?: (entry: RecordsLog) => void
  /** The storage failed or an invariant was violated, so the process must not continue. */
  readonly onFatal: (error: QuorateError) => void
  /** Whether a replica whose link ends is about to be run by another process. */
  readonly awaitsReturn?: boolean | undefined
  /** After a pause of this process that is so long, the others have closed its links. */
  readonly idleMsMax: number
  readonly onResumed: () => void
  /** A client with a secret of its own, by its name. */
  readonly clientOf?: (name: string) => KnownClient | undefined
}

export interface StopOptions {
  /** Like a crash: no leadership is handed over. */
  readonly isCrash: boolean
  /** For the errors of later calls, if the application did not close the store itself. */
  readonly why?: string
}

const NOTHING_DEMANDED: RequestedSessions = { peers: [], from: 0 }

export class Engine {
  readonly system: System
  readonly #config: EngineConfig
  #localIndex: number
  #replica: Replica | undefined
  #host: ReplicaHost | undefined
  readonly #now = { monoMs: 0, wallMs: 0 }
  #turnOpen = false
  #hasSlept = false
  readonly #step = new Step()
  readonly members: MemberLinks
  readonly #links: LinkTable
  /** Clients with rights of their own that have dialed this process. */
  readonly #clients: ClientRequests
  /** The rights of this process, if it is such a client. */
  readonly granted: GrantedRights = new GrantedRights()
  /** The kinds of requests that replicas report to refuse. */
  readonly refusals: ReplicaRefusals
  readonly #localRequests = new OwnRequests(() => this.system.monotonicMs())
  readonly #backlog = new WriteBacklog(() => this.system.monotonicMs())
  /** The maps that hold writes back at the moment. */
  readonly heldWrites: Set<HeldWrites> = this.#backlog.held
  readonly #localAnswers: (ToCoordinator | ChangeResponse | LayoutChosen)[] = []
  /** Made for the first bounded read. */
  #cache: ReadCache | undefined
  #pumping = false
  #timer: NodeJS.Timeout | undefined
  #timerAtMs = Infinity
  #stopped = false
  #whyStopped = ''
  #isViolated = false
  #uninterrupted = false
  #draining = false
  #isDeaf = false
  #heldAtStop = 0
  #lostLinkAtMs = -Infinity
  readonly awaitsReturn: boolean
  readonly #unexpectedErrors = new UnexpectedErrors()

  constructor(config: EngineConfig) {
    this.#config = config
    this.system = config.system
    this.#now.monoMs = this.system.monotonicMs()
    this.awaitsReturn = config.awaitsReturn ?? false
    this.#localIndex = config.local?.index ?? -1
    this.refusals = new ReplicaRefusals({ localIndex: this.#localIndex, heartbeatMs: config.heartbeatMs })
    this.#links = new LinkTable({
      epoch: config.membership.epoch,
      fateOf: (id) => config.coordinator.fateOf(id),
      onError: (error) => this.#unexpectedErrors.warn(error),
    })
    this.members = new MemberLinks(config, {
      links: this.#links,
      refusals: this.refusals,
      now: () => this.#frameNow,
      feed: (input) => this.#feed(input),
      store: (write, done) => this.#host?.keep(write, done),
    })
    this.#clients = new ClientRequests({
      membership: config.membership,
      replacements: config.replacements,
      clientOf: (name) => config.clientOf?.(name),
      registry: () => this.#replica,
      keyspaceOf: (definition) => config.coordinator.keyspace({ definition, repair: undefined, timeoutMs: undefined }),
      call: (call) => this.call(call),
    })
    if (config.local !== undefined) this.#serve(config.local)
  }

  /** Stops the replica in this process. Requests that it has not answered stay unanswered. */
  stopReplica(): void {
    this.#localRequests.clear()
    this.#host?.stop()
  }

  /** Replaces it by one over other data. */
  replaceReplica(local: LocalReplica): void {
    this.#serve(local)
    this.#tick()
  }

  /** Runs another member's replica from now on, or none. Calls, watchers and campaigns continue. */
  rehost(local: EngineConfig['local']): void {
    this.stopReplica()
    this.#host = this.#replica = this.refusals.local = undefined
    this.#config.coordinator.readLocal = () => null
    if (local !== undefined) this.members.dialed(local.index, undefined)
    this.#localIndex = this.refusals.localIndex = local?.index ?? -1
    if (local !== undefined) this.#serve(local)
    const replica = local && { index: local.index, boot: local.replica.boot }
    this.#feed((coordinator, now, step) => coordinator.rehost(replica, now, step))
    if (local !== undefined) this.tickNow()
  }

  /** Call this to start the engine, and when something has changed that the state machines poll. */
  tickNow(): void {
    clearTimeout(this.#timer)
    this.#tick()
  }

  #serve({ replica, storage }: LocalReplica): void {
    const { onNotice, onRecords, onFatal, limits } = this.#config
    const resume = (): Now => this.now
    const deliver = (to: Address, message: LocalMessage): void => {
      if (to === this.#localIndex) this.#localAnswers.push(message as ToCoordinator)
      else this.#links.send(to, message, false)
    }
    this.#replica = replica
    this.refusals.local = { replica, storage }
    const fastPath = new FastRequests(replica, storage.encoded, limits)
    this.#host = new ReplicaHost({
      replica,
      storage,
      heartbeatMs: this.#config.heartbeatMs,
      fastPath,
      deliver,
      resume,
      settle: this.#pump,
      onNotice,
      onRecords,
      onFatal,
    })
    const { readNow } = this.#host
    // A read must not overtake the writes of earlier calls.
    this.#config.coordinator.readLocal = (keyspace, key, now) =>
      this.#localRequests.isEmpty ? readNow(keyspace, key, now) : null
  }

  /** The two clocks, read once per turn, and the monotonic one again with every frame. */
  get now(): Now {
    if (!this.#turnOpen) inBackground(this.#beginTurn, this.system)
    return this.#now
  }

  readonly #beginTurn = (): void => {
    this.#readClock()
    this.#now.wallMs = wallClockMs()
    this.#turnOpen = true
    setImmediate(this.#endTurn)
  }

  #readClock(): void {
    const monoMs = this.system.monotonicMs()
    this.#hasSlept ||= monoMs - this.#now.monoMs >= this.#config.idleMsMax
    this.#now.monoMs = monoMs
  }

  /** Calls wait for new links, where they would be sent over dead ones and fail. */
  #resume(): void {
    this.#hasSlept = false
    if (!this.#stopped) this.#config.onResumed()
  }

  /**
   * The time at which a frame is handled. A turn may have begun long ago, when a callback before this one took long;
   * a lease that is granted in it must not count from then.
   */
  get #frameNow(): Now {
    const now = this.now
    this.#readClock()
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
    return this.#links.outboxes.get(index)?.dropped ?? 0
  }

  /** Whether calls are taken: not any more once it drains or has stopped. */
  get takesCalls(): boolean {
    return !this.#stopped && !this.#draining
  }

  /** Hands over what this process leads, and takes no more calls. Those in flight continue. */
  drain(): void {
    if (this.#stopped || this.#draining) return
    this.#backlog.startAll()
    this.#draining = true
    this.#feed(({ seats }, now, step) => seats.closeAll(now, step))
    this.#host?.keep((step) => this.#replica?.drain(this.#frameNow, step))
  }

  /** The last step of a drain: no request is read any more, so that all that were read can be answered. */
  stopReading(): void {
    this.#isDeaf = true
  }

  /** After `stop`: whether every request that was read from this link has had its answer sent. */
  hasAnswered(link: Link): boolean {
    return this.#isDeaf && this.#heldAtStop === 0 && this.#links.of(link)?.dropped === 0
  }

  /** The link to a replica has ended. To be called before `drained` and `dialed`. */
  lostLink(replica: number, { mayReturn }: { readonly mayReturn: boolean }): void {
    if (mayReturn) this.#config.coordinator.peers.interrupted.add(replica)
    this.#lostLinkAtMs = this.system.monotonicMs()
  }

  get hasJustLostLink(): boolean {
    return this.system.monotonicMs() - this.#lostLinkAtMs < this.#config.heartbeatMs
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
      this.#threw(error)
    }
    this.#pump()
  }

  call(call: Call): number {
    if (this.#stopped || (this.#draining && !this.#backlog.isStarting)) {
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
    const { coordinator } = this.#config
    if (this.#backlog.calls > 0) this.#backlog.precede(call, coordinator.inFlightMax - coordinator.inFlight)
    if (!isBounded(call)) return this.#begin(call)
    this.#cache ??= this.#newCache()
    this.#cache.read(call)
    return 0
  }

  /** Whether `call` would not refuse every call now. */
  get isCallable(): boolean {
    return this.takesCalls && !this.#uninterrupted
  }

  /** Calls on many keys with writes that have yet to start. They do so also during a drain. */
  get unstarted(): number {
    return this.#backlog.calls
  }

  /** Starts these writes over the next turns. */
  startSoon(writes: WaitingWrites): void {
    this.#backlog.add(writes)
    void this.now
  }

  /** Starts the waiting writes of a key, for a later write that takes its place before it calls the engine. */
  hastenWrites(keyspace: string, key: string): void {
    if (this.#backlog.calls > 0 && this.isCallable) this.#backlog.hasten(keyspace, key)
  }

  /** As `WriteBacklog.endOf`. */
  endOfWrites(keyspace: string): Promise<unknown> | undefined {
    return this.#backlog.endOf(keyspace)
  }

  /** The remembered result of a bounded get, if `call` would answer with it at once. */
  recall(call: BoundedCall & GetCall): KeptGet | undefined {
    const isAllowed = this.isCallable && this.granted.refusalOf(call) === undefined
    return isAllowed ? this.#cache?.recall(call) : undefined
  }

  /** A call has ended, and its caller is about to learn of that. */
  ended(call: Call, result: unknown): void {
    this.#cache?.wrote(call, result)
  }

  /** As `BoundedReads.emptied`. */
  emptied(keys: EmptiedKeys): void {
    this.#cache?.emptied(keys)
  }

  #newCache(): ReadCache {
    const reply = ({ tag }: Call, result: unknown): void => this.#end(tag as Ticket, result)
    const call = (read: Call): void => void (this.#stopped ? reply(read, this.#closed()) : this.#begin(read))
    return new ReadCache({ system: this.system, coordinator: this.#config.coordinator, call, reply })
  }

  #begin(call: Call): number {
    // A lease must not count from when this turn began.
    const now = 'keyspace' in call && call.keyspace.isLed ? this.#frameNow : this.now
    if (this.#hasSlept) this.#resume()
    let id = 0
    try {
      id = this.#config.coordinator.call(this.granted.delegated(call), now, this.#step)
    } catch (error) {
      if (error instanceof Violation) this.#threw(error)
      else this.#end(call.tag as Ticket, errorFrom(error))
    }
    this.#pump()
    return id
  }

  /** A listener that throws must not keep other calls from their results. */
  #end(ticket: Ticket, result: unknown): void {
    try {
      ticket.done(result)
    } catch (error) {
      this.#unexpectedErrors.warn(error)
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

  /** Requests anti-entropy sessions with every replica that shares records with the one here. */
  repair(): RequestedSessions {
    if (this.#stopped) return NOTHING_DEMANDED
    if (this.#uninterrupted) throw interrupting()
    const demanded = inBackground(() => this.#host?.demand(this.now))
    this.#pump()
    return demanded ?? NOTHING_DEMANDED
  }

  /** Gives the replica here an input that is no message. Calls back once all its writes so far are on disk. */
  toReplica(input: (now: Now, step: Step) => void, flushed?: () => void): void {
    if (this.#stopped) return
    inBackground(() => this.#host?.keep((step) => input(this.#frameNow, step), flushed))
    this.#pump()
  }

  /** Runs a function on the campaigns of this process. Throws `QUORATE_CLOSED`, and whatever that throws. */
  seats<T>(run: (seats: Campaigns, now: Now, step: Step) => T): T {
    if (this.#stopped || this.#draining) {
      throw this.#closed()
    }
    if (this.#uninterrupted) throw interrupting()
    this.#backlog.startAll()
    try {
      return run(this.#config.coordinator.seats, this.#frameNow, this.#step)
    } finally {
      this.#pump()
    }
  }

  /** Begins to listen to changes; news go to the ticket. Throws as `seats` does. */
  listen(ticket: Ticket, plan: ListenPlan): ChangeListener {
    this.granted.checkWatch(plan.keyspace.name, plan)
    return this.seats((_, now, step) => this.#config.coordinator.listeners.open(ticket, plan, now, step))
  }

  unlisten(listener: ChangeListener): void {
    this.#config.coordinator.listeners.close(listener)
  }

  #closed(): QuorateError {
    const why = this.#whyStopped === '' ? '' : `: ${this.#whyStopped}`
    return new QuorateError('QUORATE_CLOSED', `this store is closed${why}; nothing was sent`)
  }

  /** Closes a campaign or an observer: at once, or after the input that is under way. */
  leave(campaign: Seat | Watch): void {
    if (!this.#uninterrupted) this.#backlog.startAll()
    // Closing the store has closed all of them.
    if (!this.#stopped) this.#feed(({ seats }, now, step) => seats.close(campaign, now, step))
  }

  /** This process tries to link to a replica, or has failed to, for this reason. */
  linking(index: number, absence: Absence | undefined): void {
    if (this.#stopped) return
    // A client that has lost its rights learns of that only so.
    if (absence?.isRefusal === true && this.#localIndex < 0) this.#cache?.clear()
    this.#feed((coordinator, now, step) => {
      if (absence === undefined) coordinator.linking(index, now, step)
      else coordinator.absent(index, absence, now, step)
    })
  }

  /** A member or (-1) a client dialed this process: requests come from there, answers go back. */
  accepted(link: Link, memberIndex: number): void {
    const outbox = this.#links.newOutbox(link)
    if (!this.members.greet(outbox, { isDialed: false })) return
    if (link.client !== undefined && !this.#clients.came(link.client, link, outbox)) return
    this.#links.accept(link, outbox)
    if (memberIndex >= 0) this.members.duplicates.connected(link, memberIndex, this.#frameNow.monoMs)
  }

  /** Ends the links of clients whose rights are not what they were. */
  expelClients(isOther: (name: string) => boolean): void {
    for (const link of this.#links.accepted.keys()) {
      if (link.client !== undefined && isOther(link.client))
        link.close(CLOSE.goingAway, 'the rights of the client change')
    }
  }

  gone(link: Link): void {
    const address = this.#links.remove(link)
    if (address === undefined) return
    this.members.duplicates.disconnected(link)
    this.#replica?.forget(address)
    this.#config.coordinator.leaders.forget(address)
  }

  /** A frame from the replica that was dialed. Throws `Malformed`: the caller closes the link. */
  answers(index: number, bytes: Uint8Array): void {
    if (this.#stopped) return
    const { membership, limits } = this.#config
    const reader = new ByteReader(bytes)
    readFrameHead(reader, membership.epoch)
    const now = this.#frameNow
    try {
      while (!reader.done) {
        const read = readAnswer(reader, limits)
        const answer =
          read.kind === 'granted' ? this.granted.receive(index, read) : this.members.answered(read, index, now)
        if (answer !== undefined) this.#hand(answer, index, now, index)
      }
    } finally {
      this.#pump()
    }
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
      this.#threw(error)
    }
  }

  /** After a violation nothing that the coordinator has prepared is sent, and calls in flight end. */
  #threw(error: unknown): void {
    if (!(error instanceof Violation)) return this.#unexpectedErrors.warn(error)
    if (this.#isViolated) return
    this.#isViolated = true
    this.#step.clearSends()
    this.stop({ isCrash: true, why: error.message })
    this.#config.onFatal(violated(error))
  }

  /** A frame from a process that has dialed this one. Throws `Malformed`: the caller closes the link. */
  requests(link: Link, bytes: Uint8Array): void {
    const { members } = this
    const from = this.#links.accepted.get(link)
    const outbox = this.#links.of(link)
    if (from === undefined || outbox === undefined || this.#stopped || this.#isDeaf) return
    const { coordinator, membership, limits } = this.#config
    const reader = new ByteReader(bytes)
    readFrameHead(reader, membership.epoch)
    if (!members.duplicates.accepts(link)) return this.#overhear(link, reader)
    const now = this.#frameNow
    let member = members.layouts.memberOf(link)
    if (member >= 0) coordinator.peers.heard(member, now.monoMs)
    let isRefused = false
    const answer = (message: WireMessage): void => {
      outbox.add(message)
      // It may come later, and then needs a turn at whose end it leaves.
      void this.now
    }
    const general = (received: RequestMessage): void => {
      const request = outbox.filter === undefined ? received : this.#clients.admit(received, outbox.filter, answer)
      if (request === undefined) return
      if (request.kind === 'announce') {
        isRefused = !members.duplicates.acceptsRun(link, { replica: member, run: request.run }, now.monoMs)
        if (isRefused) return
      } else if (request.kind === 'ping') members.pinged(link, outbox, now)
      if (!isMemberRequest(request)) return this.#hand(request, from, now, member)
      members.requested(request, link, answer)
      member = members.layouts.memberOf(link)
    }
    try {
      while (!this.#stopped) {
        this.#host?.receiveFast(reader, { from, outbox, general }, now)
        if (reader.done) break
        const request = readRequest(reader, limits)
        if (isBatchRequest(request)) requestsOf(request).forEach(general)
        else general(request)
        if (isRefused) break
      }
    } finally {
      this.#pump()
    }
  }

  /** The requests of a held link are dropped. But it may be accepted later, and does not send its layout and replacements again. */
  #overhear(link: Link, reader: ByteReader): void {
    while (!reader.done && !this.#stopped) {
      const request = readRequest(reader, this.#config.limits)
      if (request.kind === 'inform-layout' || request.kind === 'inform') this.members.requested(request, link, () => {})
    }
    this.#pump()
  }

  /**
   * Nothing is sent, answered or ticked any more. Calls in flight end with `QUORATE_CLOSED`, and what this process leads
   * is handed over, unless `isCrash` is set.
   */
  stop({ isCrash, why = '' }: StopOptions): void {
    if (this.#stopped) return
    if (this.#uninterrupted) {
      queueMicrotask(() => this.stop({ isCrash, why }))
      return
    }
    if (!isCrash) this.#backlog.startAll()
    this.#whyStopped = why
    if (isCrash) this.#localRequests.clear()
    else this.#localRequests.hurry()
    this.#feed((coordinator, now, step) => {
      coordinator.close(now, step)
      if (isCrash) step.clearSends()
    })
    this.#heldAtStop = this.held
    if (!isCrash) this.#host?.close()
    this.#links.flush()
    this.#host?.stop()
    this.#stopped = true
    this.members.stop()
    clearTimeout(this.#timer)
  }

  readonly #endTurn = (): void => {
    const { coordinator } = this.#config
    if (this.#hasSlept) this.#resume()
    this.#backlog.endTurn()
    do this.#feed(flushBatches)
    while (coordinator.hasUnsent && !this.#stopped)
    this.#turnOpen = false
    if (this.#stopped) return this.#backlog.startAll()
    this.#localRequests.endTurn()
    this.#host?.endTurn()
    this.#links.flush()
    if (!this.#localRequests.isEmpty || this.#backlog.size > 0) void this.now
  }

  /** Carries out the coordinator's effects, and those that follow from them within this process. */
  readonly #pump = (): void => {
    if (this.#pumping || this.#stopped) return
    const { messages, notices, replies } = this.#step
    const pending = messages.length + notices.length + this.#localAnswers.length
    // Most calls only join a batch or get their reply. Anything else can start work that outlives the call.
    if (pending > 0 || this.#localRequests.isReady) inBackground(this.#pumpAll)
    else if (replies.length > 0 || !this.#turnOpen) this.#pumpAll()
    else this.#arm()
  }

  readonly #pumpAll = (): void => {
    this.#pumping = true
    const now = this.now
    do {
      this.#carryOut()
      for (let request = this.#localRequests.next(); request; request = this.#localRequests.next()) {
        if (!isBatchRequest(request)) this.#host?.receive(request, this.#localIndex, now)
        else this.#host?.receiveOwn(request, this.#localIndex, now)
      }
      for (let answer = this.#localAnswers.shift(); answer; answer = this.#localAnswers.shift()) {
        if (answer.kind === 'layout-chosen') this.members.layouts.learn(answer.layout)
        else if (answer.kind === 'reconfigured') this.members.changeAnswered(answer)
        else this.#receive(answer, this.#localIndex, now)
      }
    } while (this.#step.messages.length > 0 || this.#step.replies.length > 0 || this.#step.notices.length > 0)
    this.#pumping = false
    this.#arm()
  }

  #carryOut(): void {
    const step = this.#step
    for (let i = 0; i < step.to.length; i++) {
      const to = step.to[i] as Address
      const message = step.messages[i] as LocalMessage
      if (to === this.#localIndex) this.#localRequests.add(message as OwnRequest)
      else this.#links.send(to, message, i > 0 && step.to[i - 1] !== this.#localIndex)
    }
    step.clearSends()
    if (step.notices.length > 0) for (const notice of step.notices.splice(0)) this.#notify(notice)
    if (step.replies.length > 0) {
      for (const { tag, result } of step.replies.splice(0)) this.#end(tag as Ticket, result)
    }
  }

  #notify(notice: Notice): void {
    if (notice.kind === 'dropped')
      for (const link of this.#links.accepted.keys()) this.#links.of(link)?.addDropped(notice)
    this.#config.onNotice(notice)
  }

  /** One timer, moved only when the machine wants to wake earlier than it would. */
  #arm(): void {
    const wakeAtMs = Math.min(this.#step.wakeAt, this.#host?.takeWake() ?? Infinity)
    this.#step.wakeAt = Infinity
    if (wakeAtMs >= this.#timerAtMs || this.#stopped) return
    clearTimeout(this.#timer)
    this.#timerAtMs = wakeAtMs
    const waitMs = Math.max(0, Math.ceil(wakeAtMs - this.system.monotonicMs()))
    this.#timer = inBackground(() => setTimeout(this.#tick, waitMs), this.system)
    this.#timer.unref()
  }

  readonly #tick = (): void => {
    this.#timerAtMs = Infinity
    if (this.#stopped) return
    this.members.duplicates.tick(performance.now(), this.#config.coordinator.peers.restMs)
    const { onNotice } = this.#config
    for (const notice of this.refusals.poll(this.system.monotonicMs())) onNotice(notice)
    this.#feed((coordinator, now, step) => {
      this.members.tick(now)
      coordinator.tick(now, step)
      this.#host?.tick(now)
      this.#noteStall(now)
    })
  }

  #noteStall({ monoMs }: Now): void {
    const isStalled = this.#host?.isStalled === true
    if (isStalled === this.refusals.isStalled) return
    this.refusals.isStalled = isStalled
    this.#config.coordinator.peers.stalls(this.#localIndex, isStalled, monoMs)
    this.#config.onWarning?.(isStalled ? 'the disk has stalled: calls avoid this replica' : 'the disk answers again')
  }
}

function flushBatches(coordinator: Coordinator, now: Now, step: Step): void {
  coordinator.flush(now, step)
}

function interrupting(): QuorateError {
  return invalid('a function that makes the value of an update must not call the store: nothing was sent')
}
