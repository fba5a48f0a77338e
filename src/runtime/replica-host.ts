/**
 * The replica's side of the host: storage before answers.
 *
 * `core/replica/replica-effects.ts` has the order of staging, flushing and answering. One flush is asked for at the end
 * of a turn, and the storage joins those that arrive while one is under way.
 *
 * Once reads of the disk have used their share of a turn, messages wait for the next one, in order (storage/read-queue.ts). The fast
 * path stays open to senders that have nothing waiting there, and a batch of this process returns to it.
 *
 * If the state machine throws after it has appended writes, the replica stops. It cannot store them, since they may be
 * incomplete, and cannot drop them, since its state in memory already includes them. If it has appended none, its state is
 * unchanged, because each change appends its write at once: the request is refused, and the replica continues. It always
 * stops after a violated invariant, and after an exception in an election or in recovery, where a vote may be in doubt.
 */
import { QuorateError } from '../core/base/errors.ts'
import { Violation } from '../core/base/invariant.ts'
import { errorFrom } from '../core/base/shape.ts'
import type { KeyName } from '../core/model/hash-tree/hash-tree.ts'
import { recordSizeBytes } from '../core/model/hash-tree/session-message.ts'
import { definitionFingerprint } from '../core/model/options/keyspace-definition.ts'
import { sizeOf } from '../core/model/records/record-size.ts'
import type { BatchRequest, LocalMessage, ToReplica } from '../core/protocol/message.ts'
import { isSessionRequest, KINDS } from '../core/protocol/message-kinds.ts'
import { requestsOf } from '../core/protocol/batch-message.ts'
import type { Notice, RecordsLog } from '../core/protocol/notice.ts'
import { isOwnScan } from '../core/replica/own-scans.ts'
import type { Replica } from '../core/replica/replica.ts'
import type { RefusalCode } from '../core/protocol/refusal.ts'
import { TREE_SCAN, type RequestedSessions } from '../core/anti-entropy/anti-entropy.ts'
import type { Address, LookupEffect, Now, ScanEffect, Step } from '../core/protocol/step.ts'
import { ReplicaEffects } from '../core/replica/replica-effects.ts'
import { StallDetector } from '../core/replica/stall-detector.ts'
import { Malformed, type ByteReader } from './codec/bytes.ts'
import type { Asker, OwnAsker, WrittenTo } from './fast-path/frame-request.ts'
import type { FastRequests, OwnWrites } from './fast-path/fast-requests.ts'
import { ReadQueue, type QueuedInput } from './storage/read-queue.ts'
import type { Storage } from './storage/storage.ts'
import { violated } from './system/uncaught-errors.ts'
import type { LocalRead } from '../core/fast-path/batch.ts'
import type { KeyRequestCounts } from '../core/reports/key-traffic.ts'
import { setImmediate } from './system/timers.ts'

export interface ReplicaHostConfig {
  readonly replica: Replica
  readonly storage: Storage
  readonly heartbeatMs: number
  /** The address of the coordinator in this process. */
  readonly localIndex: Address
  /** The name of the process that a member has now. */
  readonly processOf: (peer: number) => string
  /** Set if the storage keeps records in their wire format. */
  readonly fastPath?: FastRequests | undefined
  /** Hands a message to its receiver, now. */
  readonly deliver: (to: Address, message: LocalMessage) => void
  /** Called before `deliver` when that happens outside an input: after a flush or a scan. Gives the time. */
  readonly resume: () => Now
  /** Called after such a delivery. */
  readonly settle: () => void
  readonly onNotice: (notice: Notice) => void
  readonly onRecords?: ((entry: RecordsLog) => void) | undefined
  readonly onFatal: (error: QuorateError) => void
}

/** Requests and answers that may wait for the disk; beyond it requests are refused. */
const HELD_MAX = 65_536
const SCANS_MAX = 64
const SCAN_BYTES_MAX = 1_048_576

const NO_NOTICES: readonly Notice[] = []

/** The status lists at most so many damaged records. */
const DAMAGED_MAX = 64
/** At most so many are reported in notices. */
const DAMAGED_REPORTED_MAX = 65_536

export interface DamagedRecord {
  readonly keyspace: string
  readonly key: string
}

export class ReplicaHost {
  readonly #config: ReplicaHostConfig
  readonly #effects: ReplicaEffects
  readonly #queue: ReadQueue
  readonly #stalls: StallDetector
  /** The first records that could not be read. */
  readonly damaged: DamagedRecord[] = []
  /** The records that have been reported. */
  readonly #damagedNames = new Set<string>()
  /** @internal Set while an operator watches which keys are busy. */
  traffic: KeyRequestCounts | undefined = undefined
  #scans = 0
  #failed = false
  /** The sender of the fast-path requests in progress. */
  #asker: Address = -1
  #own: OwnAsker | undefined
  /** When the replica wants to be ticked. */
  #wakeAtMs = Infinity

  constructor(config: ReplicaHostConfig) {
    const { storage, deliver } = config
    this.#config = config
    this.#queue = new ReadQueue(storage, config.settle)
    this.#stalls = new StallDetector(config.heartbeatMs)
    this.#effects = new ReplicaEffects({ journal: storage, deliver, flushed: this.#flushed })
    storage.onDamaged = ({ keyspace, key }) => this.#reportDamaged(keyspace, key)
  }

  /** Requests and answers that wait for the disk. */
  get held(): number {
    return this.#effects.held + this.#queue.length
  }

  /** Whether the flushes of the disk neither fail nor end. */
  get isStalled(): boolean {
    return this.#stalls.isStalled
  }

  /** @internal Counts the requests for each key from now on, or no longer. */
  watchKeys(traffic: KeyRequestCounts | undefined): void {
    const { fastPath } = this.#config
    this.traffic = traffic
    if (fastPath !== undefined) fastPath.traffic = traffic
  }

  /** Returns the time of the replica's next tick, and resets it. */
  takeWake(): number {
    const atMs = this.#wakeAtMs
    this.#wakeAtMs = Infinity
    return atMs
  }

  /** Serves the requests for the fast path that come next in a frame, if any. Throws `Malformed`. */
  receiveFast(
    reader: ByteReader,
    { from, outbox, general, onBatch }: Pick<Asker, 'from' | 'outbox' | 'general' | 'onBatch'>,
    now: Now,
  ): void {
    const { fastPath, storage } = this.#config
    if (fastPath === undefined || this.#failed) return
    try {
      this.#asker = from
      const written = storage.durable ? this.#written : outbox
      fastPath.take(reader, { from, outbox, written, general, onBatch, isAccepting: this.#isAccepting }, now)
    } catch (error) {
      if (error instanceof Malformed) throw error
      this.#fail(error, UNFINISHED)
      reader.at = reader.buffer.length
    } finally {
      this.#wakeAtMs = Math.min(this.#wakeAtMs, this.#config.replica.changes.watched.wakeAtMs)
    }
  }

  /** A batch of the coordinator in this process. It sends reads only where `readNow` could not serve them. */
  receiveOwn(batch: BatchRequest, from: Address, now: Now): void {
    const { fastPath, resume } = this.#config
    if (fastPath === undefined || this.#failed || batch.kind === 'read-many') {
      for (const request of requestsOf(batch)) this.receive(request, from, now)
      return
    }
    const writes = { batch, first: 0 }
    if (!this.#queue.has(from) && this.#serveOwn(writes, from, now)) return
    const run = (): void => {
      if (writes.first === batch.entries.length) return
      for (const request of requestsOf(batch).slice(writes.first)) this.#receiveInTurn(request, from)
    }
    this.#queue.add({ from, proceed: () => this.#serveOwn(writes, from, resume()), run })
  }

  /** Serves writes until one has to wait for the disk. Returns whether all are served. */
  #serveOwn(writes: OwnWrites, from: Address, now: Now): boolean {
    const { fastPath, replica } = this.#config
    if (this.#own?.from !== from) this.#own = this.#ownAsker(from)
    try {
      writes.first = (fastPath as FastRequests).takeOwn(writes, this.#own, now)
    } catch (error) {
      this.#fail(error, UNFINISHED)
    }
    this.#wakeAtMs = Math.min(this.#wakeAtMs, replica.changes.watched.wakeAtMs)
    return this.#failed || writes.first === writes.batch.entries.length
  }

  #ownAsker(from: Address): OwnAsker {
    const { storage, deliver } = this.#config
    const effects = this.#effects
    const tell = (answer: LocalMessage): void => deliver(from, answer)
    const written: Required<WrittenTo> = storage.durable
      ? {
          addWritten: (id, round) => effects.holdWritten(from, id, round),
          hold: (answer) => effects.hold(from, answer),
        }
      : { addWritten: (id, round) => tell({ kind: 'written', id, round }), hold: tell }
    return {
      from,
      outbox: undefined,
      written,
      general: (request) => this.#receiveInTurn(request, from),
      isAccepting: () => this.#hasRoom,
      unflushed: tell,
      mustWait: (keyspace, key) => storage.diskReads?.isSpent === true && !this.#isCached(keyspace, key),
    }
  }

  get #hasRoom(): boolean {
    return !this.#failed && this.#effects.held < HELD_MAX
  }

  readonly #isAccepting = (): boolean => this.#hasRoom && !this.#queue.has(this.#asker)

  /** As `Replica.readNow`. A read that fails is repeated with a message, whose answer says why. */
  readonly readNow: LocalRead = (keyspace, key, now, hash) => {
    if (this.#queue.isBusy && (this.#queue.has(this.#config.localIndex) || !this.#isCached(keyspace, key))) return null
    try {
      const record = this.#failed ? null : this.#config.replica.readNow(keyspace, key, now, hash)
      // The read of a register follows with a message.
      if (record !== null && this.traffic !== undefined && this.#config.replica.definitionOf(keyspace)?.mode === 'ap')
        this.traffic.add(keyspace, key, false)
      return record
    } catch {
      return null
    }
  }

  /** Of fast-path writes that wait for the disk. */
  readonly #written: WrittenTo = {
    addWritten: (id, round) => this.#effects.holdWritten(this.#asker, id, round),
    hold: (answer) => this.#effects.hold(this.#asker, answer),
  }

  /** A message for the replica; `from` and `peer` as in `Replica.receive`. */
  receive(message: ToReplica, from: Address, now: Now, peer?: number): void {
    if (!this.#admits(message, from)) return
    const names = this.#uncachedIn(message)
    if (names === undefined && !this.#mustWait(message, from)) this.#serve(message, from, now, peer)
    else this.#postpone(message, { from, peer, names })
  }

  /** As `receive`, for a request that has waited for its turn as part of a batch. */
  #receiveInTurn(request: ToReplica, from: Address): void {
    if (this.#admits(request, from)) this.#serve(request, from, this.#config.resume(), undefined)
  }

  /** Counts the message, or refuses it if too many wait for the disk. */
  #admits(message: ToReplica, from: Address): boolean {
    if (this.#failed) return false
    if (this.held >= HELD_MAX && KINDS[message.kind].inOverload === 'sheds') {
      this.#refuse(message, from, { code: 'overloaded', detail: `${HELD_MAX} answers wait for the disk` })
      return false
    }
    this.traffic?.request(message)
    return true
  }

  /** Pings, renewals and reads from memory pass the messages of other senders, and never those of their own. */
  #mustWait(message: ToReplica, from: Address): boolean {
    if (!this.#queue.isBusy) return false
    if (this.#queue.has(from)) return true
    if (message.kind === 'read' || message.kind === 'read-register')
      return !this.#isCached(message.keyspace, message.key)
    return message.kind !== 'ping' && message.kind !== 'renew'
  }

  #isCached(named: number, key: string): boolean {
    const { replica } = this.#config
    // The storage keeps an index for each keyspace that it is asked about.
    const keyspace = replica.definitionOf(named) === undefined ? -1 : replica.recordsOf(named)
    return keyspace >= 0 && this.#queue.isCached({ keyspace, key })
  }

  /** The keys of a message that has many, unless all are in memory. Anti-entropy divides its transfers itself. */
  #uncachedIn(message: ToReplica): readonly KeyName[] | undefined {
    const { replica, storage } = this.#config
    const names = storage.diskReads && keysIn(message, replica)
    if (names === undefined) return undefined
    const known = names.filter(({ keyspace }) => replica.definitionOf(keyspace) !== undefined)
    return known.every((name) => this.#queue.isCached(name)) ? undefined : known
  }

  #postpone(
    message: ToReplica,
    about: Pick<QueuedInput, 'from' | 'names'> & { readonly peer: number | undefined },
  ): void {
    const { from, names, peer = -1 } = about
    const { localIndex, processOf, resume } = this.#config
    const sender = peer < 0 ? undefined : processOf(peer)
    const run = (): void => {
      // The word of a process that was replaced meanwhile must not count as that of its successor.
      if (!this.#failed && (peer < 0 || processOf(peer) === sender)) this.#serve(message, from, resume(), peer)
    }
    // The calls of this process keep their values in memory anyway.
    this.#queue.add({ from, names, run, sizeBytes: from === localIndex ? 0 : valueBytesIn(message) })
  }

  /** A connection was closed. Its messages that wait are served first. */
  forget(from: Address): void {
    const run = (): void => this.#config.replica.forget(from)
    if (this.#queue.has(from)) this.#queue.add({ from, run })
    else run()
  }

  #serve(message: ToReplica, from: Address, now: Now, peer: number | undefined): void {
    let waits = false
    try {
      this.#config.replica.receive(message, from, now, this.#effects.step, peer)
      waits = this.#effects.stage(message)
    } catch (error) {
      this.#threw(error, message, from, now)
      return
    }
    this.#release(waits)
  }

  tick(now: Now): void {
    this.#stalls.poll(this.#effects.flushes, now.monoMs)
    if (this.#stalls.isStalled) this.#config.replica.offers.ordering.stalled(now.monoMs)
    this.#quietly((step) => this.#config.replica.tick(now, step))
  }

  /** Stores what this process has to remember beside the replica's own state, and calls back once it is on disk. */
  keep(write: (step: Step) => void, done?: () => void): void {
    this.#quietly(write)
    if (done === undefined || this.#failed) return
    this.#config.storage.commit((error) => {
      if (error === undefined && !this.#failed) done()
    })
  }

  /** Schedules an anti-entropy session with every replica that shares records with this one. */
  demand(now: Now): RequestedSessions | undefined {
    let demanded: RequestedSessions | undefined
    this.#quietly((step) => (demanded = this.#config.replica.requestSessions(now, step)))
    return demanded
  }

  /** Ends the current anti-entropy session as failed, since records that it received may be lost. */
  #abandon(now: Now): void {
    this.#quietly((step) => this.#config.replica.antiEntropy.abandon(now, step))
  }

  /**
   * Runs an input that answers no request. Its messages wait for all staged writes, and a damaged record ends it.
   *
   * @param dropped called if the input throws before it has appended a write. Without it, the replica then stops.
   */
  #quietly(run: (step: Step) => void, dropped?: () => void): void {
    const { step } = this.#effects
    if (this.#failed) return
    let waits = false
    try {
      run(step)
      waits = this.#effects.stage()
    } catch (error) {
      const mustStop = step.writes.length > 0 || error instanceof Violation
      step.clear()
      if (mustStop || (dropped === undefined && !isDamage(error))) this.#fail(error, UNFINISHED)
      else dropped?.()
      return
    }
    this.#release(waits)
  }

  /** Sends and accepts no more messages, and drops those that wait and the results of running scans and lookups. */
  stop(): void {
    this.#failed = true
    this.#queue.runAll()
  }

  /** The process closes in order, and its storage will finish the commit. */
  close(): void {
    this.#queue.runAll()
    this.#quietly((step) => this.#config.replica.close(step))
    this.endTurn()
  }

  /** Flushes this turn's writes, and then sends the messages that waited for them. */
  endTurn(): void {
    if (this.#failed) return
    try {
      this.#effects.endTurn()
    } catch (error) {
      this.#fail(error)
    }
  }

  readonly #flushed = (release: () => void, error: Error | undefined): void => {
    if (error !== undefined) {
      this.#fail(error)
      return
    }
    if (this.#failed) return
    this.#config.resume()
    release()
    this.#config.settle()
  }

  #release(waits: boolean): void {
    const { step } = this.#effects
    this.#effects.send(waits)
    for (const scan of step.scans) void this.#scan(scan)
    for (const lookup of step.lookups) void this.#lookUp(lookup)
    this.#wakeAtMs = Math.min(this.#wakeAtMs, step.wakeAt)
    const notices = step.notices.length === 0 ? NO_NOTICES : step.notices.splice(0)
    const logs = step.logs.length === 0 ? undefined : step.logs.splice(0)
    step.clear()
    // An observer may call back into this process.
    for (const notice of notices) this.#config.onNotice(notice)
    if (logs !== undefined) for (const entry of logs) this.#config.onRecords?.(entry)
  }

  async #scan(effect: ScanEffect): Promise<void> {
    const { to, request } = effect
    if (isOwnScan(effect)) return this.#walk(effect)
    if (this.#scans >= SCANS_MAX) {
      this.#refuse(request, to, { code: 'overloaded', detail: `${SCANS_MAX} scans are under way` })
      return
    }
    this.#scans++
    const { replica, storage } = this.#config
    try {
      const { keyspace, prefix, after, limit, isReverse } = request
      const range = { keyspace, prefix, after, limit, isReverse, sizeBytesMax: SCAN_BYTES_MAX }
      const isLive = request.kind === 'scan-live'
      const page = await (isLive ? storage.scanLive({ ...range, nowMs: request.wallMs }) : storage.scan(range))
      if (this.#failed) return
      replica.scanned(effect, page, this.#config.resume(), this.#effects.step)
      this.#release(this.#effects.stage())
      if (storage.durable) this.endTurn()
    } catch (error) {
      this.#threw(error, request, to, this.#config.resume())
    } finally {
      this.#scans--
      this.#config.settle()
    }
  }

  /** A page of one of the replica's own scans. */
  async #walk(effect: ScanEffect): Promise<void> {
    const { request } = effect
    const { replica, storage, resume, settle } = this.#config
    const { keyspace, prefix, after, limit } = request
    const range = { keyspace, prefix, after, limit, sizeBytesMax: SCAN_BYTES_MAX }
    const page = await storage
      .scan({ ...range, skipsDamaged: true, forDigests: effect.to === TREE_SCAN })
      .catch(() => undefined)
    const names =
      this.#failed || page === undefined || storage.diskReads === undefined ? [] : replica.rereadIn(effect, page)
    if (names.length > 0) await new Promise<void>((run) => this.#queue.add({ from: effect.to, names, run }))
    if (this.#failed) return
    const now = resume()
    this.#quietly((step) => replica.ownScanned(effect, page, now, step))
    settle()
  }

  #reportDamaged(fingerprint: number, key: string): void {
    const { replica, onNotice } = this.#config
    const known = replica.keyspaces().find(({ definition }) => definitionFingerprint(definition) === fingerprint)
    const keyspace = known?.definition.name ?? ''
    // Every read of the record finds the damage again.
    const name = `${keyspace}/${key}`
    if (this.#damagedNames.has(name) || this.#damagedNames.size >= DAMAGED_REPORTED_MAX) return
    this.#damagedNames.add(name)
    if (this.damaged.length < DAMAGED_MAX) this.damaged.push({ keyspace, key })
    // The storage is in the middle of a read, and an observer may call back into this process.
    setImmediate(() => onNotice({ kind: 'damaged', keyspace, key }))
  }

  async #lookUp(effect: LookupEffect): Promise<void> {
    const { storage, resume, settle } = this.#config
    const found = await storage.lookUp(effect).catch(() => undefined)
    if (this.#failed) return
    const now = resume()
    this.#quietly(
      (step) => this.#config.replica.lookupDone(effect, found, now, step),
      () => this.#abandon(now),
    )
    if (storage.durable) this.endTurn()
    settle()
  }

  /**
   * Handling a message has thrown. Refuses the request, or stops the replica. A damaged record is never served.
   */
  #threw(error: unknown, message: ToReplica, from: Address, now: Now): void {
    const { step } = this.#effects
    const mustStop = step.writes.length > 0 || error instanceof Violation
    step.clear()
    const { afterException } = KINDS[message.kind]
    if (mustStop || (afterException === 'stops' && !isDamage(error))) {
      this.#fail(error, UNFINISHED)
      return
    }
    if (afterException === 'abandons') return this.#abandon(now)
    if (isSessionRequest(message)) return this.#config.deliver(from, { kind: 'declined', id: message.id })
    const { message: why } = errorFrom(error)
    const detail = isDamage(error) ? why : `an unforeseen error: ${why.slice(0, DETAIL_CHARS_MAX)}`
    this.#refuse(message, from, { code: 'storage-damaged', detail })
  }

  /** Only coordinators get a refusal: other replicas repeat their requests. */
  #refuse(message: ToReplica, to: Address, reason: { readonly code: RefusalCode; readonly detail: string }): void {
    if (!('round' in message)) return
    this.#config.deliver(to, { kind: 'refused', id: message.id, round: message.round, ...reason })
  }

  #fail(cause: unknown, what = 'the storage failed'): void {
    if (this.#failed) return
    this.#failed = true
    if (cause instanceof Violation) return this.#config.onFatal(violated(cause))
    const why = errorFrom(cause).message
    const message = `${what}, so this replica stops: ${why}. What was under way may or may not be on disk.`
    this.#config.onFatal(new QuorateError('QUORATE_STORAGE', message, { outcome: 'unknown', cause }))
  }
}

function keysIn(message: ToReplica, replica: Replica): readonly KeyName[] | undefined {
  if (message.kind === 'agree' || message.kind === 'collect') return message.entries
  if (message.kind === 'offer') return message.entries.map(({ key }) => ({ keyspace: message.keyspace, key }))
  if (message.kind !== 'read-keys') return undefined
  const keyspace = replica.recordsOf(message.keyspace)
  return message.keys.map((key) => ({ keyspace, key }))
}

/** Transfers and offers are left out, since their senders wait for answers. */
function valueBytesIn(message: ToReplica): number {
  if (message.kind === 'write') return recordSizeBytes(message)
  if (message.kind === 'accept' || message.kind === 'amend') return message.state.value?.length ?? 0
  if (message.kind === 'accept-update') return sizeOf(message.proposal?.record)
  return message.kind === 'assign' ? (message.value?.length ?? 0) : 0
}

function isDamage(error: unknown): error is QuorateError {
  return error instanceof QuorateError && error.code === 'QUORATE_STORAGE'
}

const UNFINISHED = 'a change could not be finished'

/** A refusal travels with its reason. */
const DETAIL_CHARS_MAX = 300
