/**
 * The event loop: hosts the coordinator and the replica on real clocks, sockets and disks (core/protocol/step.ts).
 *
 * Calls come through calls/call-gate.ts, and frames through inbound-frames.ts. Every input goes to its state machine at once.
 * Output is gathered until the end of the turn: batches of calls, one frame for each link, one flush of the disk.
 *
 * An exception ends what caused it and nothing else. The coordinator ends the operation in whose turn it happened. One that
 * reaches this file loses one message, like the network. A replica whose state may be half changed stops (replica-host.ts).
 * A violated invariant of the coordinator stops the engine.
 */
import { invalid, QuorateError } from '../core/base/errors.ts'
import { Violation } from '../core/base/invariant.ts'
import { errorFrom } from '../core/base/shape.ts'
import type { Coordinator } from '../core/coordinator/coordinator.ts'
import type { Call } from '../core/requests/coordinator-calls.ts'
import { isToCoordinator } from '../core/protocol/message-kinds.ts'
import type { LocalMessage, ToCoordinator, ToReplica } from '../core/protocol/message.ts'
import type { RequestedSessions } from '../core/anti-entropy/anti-entropy.ts'
import type { LayoutChosen, ChangeResponse } from '../core/protocol/layout-message.ts'
import type { Notice, RecordsLog } from '../core/protocol/notice.ts'
import { empty, Step, type Address, type Now } from '../core/protocol/step.ts'
import { wallClockMs } from './system/wall-clock.ts'
import type { MessageLimits } from './codec/message-codec.ts'
import { ReplicaRefusals, type LocalReplica } from './links/replica-refusals.ts'
import { FastRequests } from './fast-path/fast-requests.ts'
import { ReplicaHost } from './replica-host.ts'
import type { System } from './host-system.ts'
import { UnexpectedErrors, violated } from './system/uncaught-errors.ts'
import { isBatchRequest } from '../core/protocol/batch-message.ts'
import { LinkTable } from './links/link-table.ts'
import { OwnRequests, type OwnRequest } from './links/own-requests.ts'
import { MemberLinks, type MemberLinksConfig } from './membership/member-links.ts'
import { inBackground } from './async-context.ts'
import { clearTimeout, performance, queueMicrotask, setImmediate, setTimeout } from './system/timers.ts'

/** Receives the outcome of a call: the `tag` of every call is one of these. An exception in `done` affects no other call. */
export interface Ticket {
  done(result: unknown): void
}

export interface EngineConfig extends MemberLinksConfig {
  readonly system: System
  /** The replica in this process, with its index in the membership and its storage. */
  readonly local: (LocalReplica & { readonly index: number }) | undefined
  readonly limits: MessageLimits
  /** The writes that start over several turns (calls/write-backlog.ts). */
  readonly backlog: { readonly size: number; endTurn(): void; startAll(): void }
  readonly onNotice: (notice: Notice) => void
  readonly onRecords?: (entry: RecordsLog) => void
  /** The storage failed or an invariant was violated, so the process must not continue. */
  readonly onFatal: (error: QuorateError) => void
  /** After a pause of this process that is so long, the others have closed its links. */
  readonly idleMsMax: number
  readonly onResumed: () => void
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
  /** That of the replica in this process. */
  host: ReplicaHost | undefined
  readonly #now = { monoMs: 0, wallMs: 0 }
  #turnOpen = false
  /** The calls that have begun in this turn. */
  callsInTurn = 0
  /** When the last turn ended, or the links were replaced. Calls do not count, since nothing leaves before their turn ends. */
  #awakeAtMs: number
  readonly #step = new Step()
  readonly members: MemberLinks
  readonly links: LinkTable
  /** The kinds of requests that replicas report to refuse. */
  readonly refusals: ReplicaRefusals
  readonly #localRequests = new OwnRequests(() => this.system.monotonicMs())
  readonly #localAnswers: (ToCoordinator | ChangeResponse | LayoutChosen)[] = []
  #pumping = false
  #timer: NodeJS.Timeout | undefined
  #timerAtMs = Infinity
  isStopped = false
  whyStopped = ''
  /** The answers that still waited for the disk when it stopped. */
  heldAtStop = 0
  #isViolated = false
  isUninterrupted = false
  readonly #unexpectedErrors = new UnexpectedErrors()

  constructor(config: EngineConfig) {
    this.#config = config
    this.system = config.system
    this.#awakeAtMs = this.system.monotonicMs()
    this.#localIndex = config.local?.index ?? -1
    this.refusals = new ReplicaRefusals({ localIndex: this.#localIndex, heartbeatMs: config.heartbeatMs })
    this.links = new LinkTable({
      epoch: config.membership.epoch,
      callStateOf: (id) => config.coordinator.callStateOf(id),
      onError: (error) => this.#unexpectedErrors.warn(error),
    })
    this.members = new MemberLinks(config, {
      links: this.links,
      refusals: this.refusals,
      now: () => this.freshNow,
      feed: (input) => this.feed(input),
      store: (write, done) => this.host?.keep(write, done),
    })
    if (config.local !== undefined) this.#serve(config.local)
  }

  /** Stops the replica in this process. Requests that it has not answered stay unanswered. */
  stopReplica(): void {
    this.#localRequests.clear()
    this.host?.stop()
  }

  /** Replaces it by one over other data. */
  replaceReplica(local: LocalReplica): void {
    this.#serve(local)
    this.#tick()
  }

  /** Runs another member's replica from now on, or none. Calls, watchers and campaigns continue. */
  rehost(local: EngineConfig['local']): void {
    this.stopReplica()
    this.host = this.refusals.local = undefined
    this.#config.coordinator.readLocal = () => null
    if (local !== undefined) this.members.dialed(local.index, undefined)
    this.#localIndex = this.refusals.localIndex = local?.index ?? -1
    if (local !== undefined) this.#serve(local)
    const replica = local && { index: local.index, boot: local.replica.boot }
    this.feed((coordinator, now, step) => coordinator.rehost(replica, now, step))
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
      else this.links.send(to, message, false)
    }
    this.refusals.local = { replica, storage }
    storage.onWarning = this.#config.onWarning
    const fastPath = new FastRequests(replica, storage.encoded, limits)
    this.host = new ReplicaHost({
      replica,
      storage,
      heartbeatMs: this.#config.heartbeatMs,
      fastPath,
      localIndex: this.#localIndex,
      processOf: (peer) => this.members.processOf(peer),
      deliver,
      resume,
      settle: this.pump,
      onNotice,
      onRecords,
      onFatal,
    })
    const { readNow } = this.host
    // A read must not overtake the writes of earlier calls.
    this.#config.coordinator.readLocal = (keyspace, key, now, hash) =>
      this.#localRequests.isEmpty ? readNow(keyspace, key, now, hash) : null
  }

  /** The two clocks as they were last read in this turn. */
  get now(): Now {
    this.scheduleTurn()
    return this.#now
  }

  /** Begins a turn unless one is open. At its end frames leave, and the disk is flushed. */
  scheduleTurn(): void {
    if (!this.#turnOpen) inBackground(this.#beginTurn, this.system)
  }

  readonly #beginTurn = (): void => {
    this.#readClocks()
    this.#turnOpen = true
    setImmediate(this.#endTurn)
  }

  #readClocks(): void {
    const now = this.#now
    const monoMs = this.system.monotonicMs()
    // The wall clock counts whole milliseconds.
    if (!this.#turnOpen || Math.floor(monoMs) !== Math.floor(now.monoMs)) now.wallMs = wallClockMs()
    now.monoMs = monoMs
  }

  /** After a long pause calls wait for new links, where they would be sent over dead ones and fail. */
  #noticeSleep({ monoMs }: Now): void {
    if (monoMs - this.#awakeAtMs < this.#config.idleMsMax || this.isStopped) return
    this.#awakeAtMs = monoMs
    this.#config.onResumed()
  }

  /**
   * The time of a call or a frame. A turn may have begun long ago, if the application or an earlier callback has taken long.
   * A timeout, an expiry or a lease must not count from then.
   */
  get freshNow(): Now {
    if (this.#turnOpen) this.#readClocks()
    return this.now
  }

  /** An input of the coordinator that is no message and no call. */
  feed(input: (coordinator: Coordinator, now: Now, step: Step) => void): void {
    if (this.isUninterrupted) {
      queueMicrotask(() => this.feed(input))
      return
    }
    try {
      input(this.#config.coordinator, this.freshNow, this.#step)
    } catch (error) {
      this.#threw(error)
    }
    this.pump()
  }

  /** Hands a call that the gate has admitted to the coordinator. Returns its id. */
  begin(call: Call): number {
    const now = this.freshNow
    this.#noticeSleep(now)
    this.callsInTurn++
    let id = 0
    try {
      id = this.#config.coordinator.call(call, now, this.#step)
    } catch (error) {
      if (error instanceof Violation) this.#threw(error)
      else this.end(call.tag as Ticket, errorFrom(error))
    }
    this.pump()
    return id
  }

  /** As `feed`, for an input whose result or exception the caller wants. */
  ask<T>(input: (coordinator: Coordinator, now: Now, step: Step) => T): T {
    try {
      return input(this.#config.coordinator, this.freshNow, this.#step)
    } finally {
      this.pump()
    }
  }

  /** A listener that throws must not keep other calls from their results. */
  end(ticket: Ticket, result: unknown): void {
    try {
      ticket.done(result)
    } catch (error) {
      this.#unexpectedErrors.warn(error)
    }
  }

  /** Runs code of the application in the middle of an input: what it asks of this engine meanwhile is refused. */
  uninterrupted<T>(run: () => T): T {
    this.isUninterrupted = true
    try {
      return run()
    } finally {
      this.isUninterrupted = false
    }
  }

  /** Requests anti-entropy sessions with every replica that shares records with the one here. */
  repair(): RequestedSessions {
    if (this.isStopped) return NOTHING_DEMANDED
    if (this.isUninterrupted) throw interrupting()
    const demanded = inBackground(() => this.host?.demand(this.now))
    this.pump()
    return demanded ?? NOTHING_DEMANDED
  }

  /** Gives the replica here an input that is no message. Calls back once all its writes so far are on disk. */
  toReplica(input: (now: Now, step: Step) => void, flushed?: () => void): void {
    if (this.isStopped) return
    inBackground(() => this.host?.keep((step) => input(this.freshNow, step), flushed))
    this.pump()
  }

  /** Gives a message to the machine that it is for. */
  hand(message: ToCoordinator | ToReplica, from: Address, now: Now, peer?: number): void {
    if (isToCoordinator(message)) this.#receive(message, from, now)
    else this.host?.receive(message, from, now, peer)
  }

  /** A frame with requests of this member, or of a client (-1), has arrived. */
  heard(member: number, now: Now): void {
    try {
      this.#config.coordinator.heard(member, now, this.#step)
    } catch (error) {
      this.#threw(error)
    }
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

  /**
   * Nothing is sent, answered or ticked any more. Calls in flight end with `QUORATE_CLOSED`, and what this process leads
   * is handed over, unless `isCrash` is set.
   */
  stop({ isCrash, why = '' }: StopOptions): void {
    if (this.isStopped) return
    if (this.isUninterrupted) {
      queueMicrotask(() => this.stop({ isCrash, why }))
      return
    }
    if (!isCrash) this.#config.backlog.startAll()
    this.whyStopped = why
    if (isCrash) this.#localRequests.clear()
    else this.#localRequests.hurry()
    this.feed((coordinator, now, step) => {
      coordinator.close(now, step)
      if (isCrash) step.clearSends()
    })
    this.heldAtStop = this.host?.held ?? 0
    if (!isCrash) this.host?.close()
    this.links.flush()
    this.host?.stop()
    this.isStopped = true
    this.members.stop()
    clearTimeout(this.#timer)
  }

  readonly #endTurn = (): void => {
    const { coordinator } = this.#config
    this.#noticeSleep(this.freshNow)
    this.#awakeAtMs = this.#now.monoMs
    this.#config.backlog.endTurn()
    do this.feed(flushBatches)
    while (coordinator.hasUnsent && !this.isStopped)
    this.#turnOpen = false
    this.callsInTurn = 0
    if (this.isStopped) return this.#config.backlog.startAll()
    this.#localRequests.endTurn()
    this.host?.endTurn()
    this.links.flush()
    if (!this.#localRequests.isEmpty || this.#config.backlog.size > 0) this.scheduleTurn()
  }

  /** Carries out the coordinator's effects, and those that follow from them within this process. */
  readonly pump = (): void => {
    if (this.#pumping || this.isStopped) return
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
        if (!isBatchRequest(request)) this.host?.receive(request, this.#localIndex, now)
        else this.host?.receiveOwn(request, this.#localIndex, now)
      }
      for (const answer of this.#localAnswers) {
        if (answer.kind === 'layout-chosen') this.members.layouts.learn(answer.layout)
        else if (answer.kind === 'reconfigured') this.members.changeAnswered(answer)
        else this.#receive(answer, this.#localIndex, now)
      }
      empty(this.#localAnswers)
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
      else this.links.send(to, message, i > 0 && step.to[i - 1] !== this.#localIndex)
    }
    step.clearSends()
    if (step.notices.length > 0) for (const notice of step.notices.splice(0)) this.#notify(notice)
    for (const { tag, result } of step.replies) this.end(tag as Ticket, result)
    empty(step.replies)
  }

  #notify(notice: Notice): void {
    if (notice.kind === 'dropped')
      for (const link of this.links.accepted.keys()) this.links.of(link)?.addDropped(notice)
    this.#config.onNotice(notice)
  }

  /** One timer, moved only when the machine wants to wake earlier than it would. */
  #arm(): void {
    const wakeAtMs = Math.min(this.#step.wakeAt, this.host?.takeWake() ?? Infinity)
    this.#step.wakeAt = Infinity
    if (wakeAtMs >= this.#timerAtMs || this.isStopped) return
    clearTimeout(this.#timer)
    this.#timerAtMs = wakeAtMs
    const waitMs = Math.max(0, Math.ceil(wakeAtMs - this.system.monotonicMs()))
    this.#timer = inBackground(() => setTimeout(this.#tick, waitMs), this.system)
    this.#timer.unref()
  }

  readonly #tick = (): void => {
    this.#timerAtMs = Infinity
    if (this.isStopped) return
    this.members.duplicates.tick(performance.now(), this.#config.coordinator.peers.restMs)
    const { onNotice } = this.#config
    for (const notice of this.refusals.poll(this.system.monotonicMs())) onNotice(notice)
    this.feed((coordinator, now, step) => {
      this.members.tick(now)
      coordinator.tick(now, step)
      this.host?.tick(now)
      this.#noteStall(now)
    })
  }

  #noteStall({ monoMs }: Now): void {
    const isStalled = this.host?.isStalled === true
    if (isStalled === this.refusals.isStalled) return
    this.refusals.isStalled = isStalled
    this.#config.coordinator.peers.stalls(this.#localIndex, isStalled, monoMs)
    this.#config.onWarning?.(isStalled ? 'the disk has stalled: calls avoid this replica' : 'the disk answers again')
  }
}

function flushBatches(coordinator: Coordinator, now: Now, step: Step): void {
  coordinator.flush(now, step)
}

export function interrupting(): QuorateError {
  return invalid('a function that makes the value of an update must not call the store: nothing was sent')
}
