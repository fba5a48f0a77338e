/**
 * Hinted handoff, the coordinator's half: delivers the hints of the replica in this process to their owners.
 *
 * Once per heartbeat the coordinator asks the replica which owners it stores hints for. It reads an owner's hints page
 * by page and sends each record as an ordinary write, as many at once as fit the window. It drops a hint only after the
 * owner has acknowledged the write. After a crash in between, the record is sent again; merging is idempotent. Hints
 * older than `hintAgeMsMax` are dropped even while their owner cannot be reached, and their records become leftovers
 * (offers/leftovers.ts). Hints for a removed member go to a current replica of the key.
 */
import { stampOf } from '../model/records/hybrid-time.ts'
import { isIn, NO_MEMBERS, type MemberSet } from '../model/membership/member-set.ts'
import { HINTS_KEYSPACE, hintBytes, hintPrefix, parseHintKey, type HintedKey } from './hint.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { Answer, Hinted, ReadAnswer, Refused, ScanPage } from '../protocol/message.ts'
import { CopyWindow, type Flight } from '../peers/copy-window.ts'
import type { Peers } from '../peers/peers.ts'
import type { ResolvedCore } from '../model/options/options.ts'
import type { StoredRecord } from '../model/records/record.ts'
import { isFinal } from '../protocol/refusal.ts'
import type { Now, Step } from '../protocol/step.ts'
import { HANDOFF_IDS } from '../protocol/request-ids.ts'

const PAGE = 512
/** The limit on records that are still being read, whose size is unknown. */
const READS = 16
/** Heartbeats until the next attempt, after an owner did not answer and after it refused a record. */
const RETRY_BEATS = 2
const REFUSED_BEATS = 10
/** Hints of an unreachable owner are searched for expired ones this often within `hintAgeMsMax`. */
const SWEEPS = 4

export interface HandoffConfig {
  /** The index of the replica in this process. */
  readonly local: number
  readonly peers: Peers
  readonly options: Pick<ResolvedCore, 'heartbeatMs' | 'timeoutMs' | 'hintAgeMsMax'>
  /** Definitions opened by this process. An owner that does not know a keyspace is sent its definition. */
  readonly opened: Pick<ReadonlyMap<number, KeyspaceDefinition>, 'get'>
  readonly isRemoved: (owner: number) => boolean
  readonly idOf: (owner: number) => string
  /** The current replicas of a key; empty if its keyspace is unknown here. */
  readonly holdersOf: (hint: HintedKey) => readonly number[]
}

interface Waiting extends HintedKey {
  readonly at: number
}

/** A hint that is being delivered. */
interface Delivery {
  readonly hint: HintedKey
  /** The receiving replica. */
  to: number
  /** The time at which the record was requested from the local replica. */
  readonly sinceMs: number
  record: StoredRecord | undefined
  flight: Flight | undefined
  digest: number
  hasSentDefinition: boolean
}

/** One pass over the hints of an owner. */
interface Pass {
  readonly owner: number
  /** Whether the owner cannot be reached, so this pass only drops expired hints. */
  readonly isSweep: boolean
  pageId: number
  after: string
  isLast: boolean
  readonly waiting: Waiting[]
  readonly deliveries: Map<number, Delivery>
  /** The number of deliveries without a record yet, and the size that each is expected to have. */
  reads: number
  recordBytes: number
  readonly window: CopyWindow
  delivered: number
  refused: number
  isAnnounced: boolean
  progressAtMs: number
}

export class Handoff {
  readonly #config: HandoffConfig
  readonly #passes = new Map<number, Pass>()
  /** By owner: when the next delivery and the next search for expired hints are due. */
  readonly #dueAtMs: number[]
  readonly #sweepAtMs: number[]
  readonly #wasUsable: boolean[]
  #askAtMs = -Infinity
  #nextId = HANDOFF_IDS

  constructor(config: HandoffConfig) {
    this.#config = config
    const { names } = config.peers
    this.#dueAtMs = names.map(() => -Infinity)
    this.#sweepAtMs = names.map(() => -Infinity)
    this.#wasUsable = names.map(() => false)
  }

  /** A member was added. */
  membersChanged(): void {
    while (this.#wasUsable.length < this.#config.peers.names.length) {
      this.#dueAtMs.push(-Infinity)
      this.#sweepAtMs.push(-Infinity)
      this.#wasUsable.push(false)
    }
  }

  tick(now: Now, step: Step): void {
    const { options, local } = this.#config
    for (let owner = 0; owner < this.#wasUsable.length; owner++) {
      const usable = this.#isDeliverable(owner, now.monoMs)
      if (usable && !this.#wasUsable[owner]) this.#dueAtMs[owner] = this.#askAtMs = -Infinity
      this.#wasUsable[owner] = usable
      const pass = this.#passes.get(owner)
      if (pass === undefined) continue
      const isStuck =
        now.monoMs - pass.progressAtMs > options.timeoutMs && pass.window.isLost(pass.progressAtMs, now.monoMs)
      if (isStuck || usable === pass.isSweep) this.#end(pass, RETRY_BEATS, now, step)
    }
    if (now.monoMs < this.#askAtMs) return
    this.#askAtMs = now.monoMs + options.heartbeatMs
    step.send(local, { kind: 'hints', id: this.#nextId++, round: 0 })
  }

  receive(answer: Exclude<Answer, { kind: 'pong' }> | Hinted, from: number, now: Now, step: Step): void {
    if (answer.kind === 'hinted') {
      if (from === this.#config.local) this.#hinted(answer.owners, now, step)
      return
    }
    const isLocal = from === this.#config.local
    for (const pass of this.#passes.values()) {
      const delivery = pass.deliveries.get(answer.id)
      if (delivery === undefined && pass.pageId !== answer.id) continue
      pass.progressAtMs = now.monoMs
      if (answer.kind === 'scan-page' && isLocal) this.#paged(pass, answer, now, step)
      else if (answer.kind === 'read-answer' && isLocal) this.#read(pass, answer, now, step)
      else if (answer.kind === 'written' && from === delivery?.to) this.#written(pass, answer.id, now, step)
      else if (answer.kind === 'refused') this.#refused(pass, answer, now, step)
      return
    }
  }

  #hinted(owners: MemberSet, now: Now, step: Step): void {
    if (owners === NO_MEMBERS) return
    for (let owner = 0; owner < this.#wasUsable.length; owner++) {
      if (!isIn(owners, owner) || this.#passes.has(owner)) continue
      const isSweep = !this.#isDeliverable(owner, now.monoMs)
      const dueAtMs = (isSweep ? this.#sweepAtMs : this.#dueAtMs)[owner] as number
      if (now.monoMs >= dueAtMs) this.#begin(owner, isSweep, now, step)
    }
  }

  #isDeliverable(owner: number, nowMs: number): boolean {
    const { peers, isRemoved } = this.#config
    return isRemoved(owner) || peers.usable(owner, nowMs)
  }

  /**
   * The receiver of a record: its owner or, if that was removed, this replica or another reachable one that holds the
   * key.
   */
  #receiverOf({ owner }: Pass, hint: HintedKey, nowMs: number): number | undefined {
    const { local, peers, isRemoved, holdersOf } = this.#config
    if (!isRemoved(owner)) return owner
    const holders = holdersOf(hint)
    return holders.includes(local) ? local : holders.find((replica) => peers.usable(replica, nowMs))
  }

  #begin(owner: number, isSweep: boolean, now: Now, step: Step): void {
    // The hints of a removed member go to several replicas, and the oldest delivery tells of their links.
    const receiver = (): number => pass.deliveries.values().next().value?.to ?? this.#config.local
    const window = new CopyWindow({ link: () => this.#config.peers.linkTo(receiver()) })
    const pass: Pass = {
      owner,
      isSweep,
      pageId: 0,
      after: '',
      isLast: false,
      waiting: [],
      deliveries: new Map(),
      reads: 0,
      recordBytes: window.sizeBytes,
      window,
      delivered: 0,
      refused: 0,
      isAnnounced: false,
      progressAtMs: now.monoMs,
    }
    this.#passes.set(owner, pass)
    this.#ask(pass, step)
  }

  #ask(pass: Pass, step: Step): void {
    pass.pageId = this.#nextId++
    const { after, pageId: id } = pass
    const prefix = hintPrefix(this.#config.idOf(pass.owner))
    step.send(this.#config.local, { kind: 'scan', id, round: 0, keyspace: HINTS_KEYSPACE, prefix, after, limit: PAGE })
  }

  #paged(pass: Pass, { entries, done }: ScanPage, now: Now, step: Step): void {
    pass.pageId = 0
    pass.isLast = done
    pass.after = entries.at(-1)?.key ?? pass.after
    for (const { key, record } of entries) {
      pass.waiting.push({ ...parseHintKey(key), at: record.kind === 'lww' ? record.at : 0 })
    }
    if (!pass.isSweep && !pass.isAnnounced && entries.length > 0) {
      pass.isAnnounced = true
      step.notices.push({ kind: 'handoff', owner: this.#nameOf(pass), state: 'started', count: entries.length })
    }
    this.#continue(pass, now, step)
  }

  /** Fills the window of records in flight, asks for the next page, or ends the pass. */
  #continue(pass: Pass, now: Now, step: Step): void {
    const { deliveries, waiting } = pass
    const oldest = stampOf(now.wallMs - this.#config.options.hintAgeMsMax)
    while (pass.reads < READS && pass.window.hasRoom(pass.reads * pass.recordBytes)) {
      const hint = waiting.shift()
      if (hint === undefined) break
      if (hint.at < oldest) this.#drop(pass, hint, undefined, step)
      if (hint.at < oldest || pass.isSweep) continue
      const id = this.#nextId++
      const { keyspace, key } = hint
      const about = { sinceMs: now.monoMs, record: undefined, flight: undefined, digest: 0, hasSentDefinition: false }
      const delivery = { hint, to: pass.owner, ...about }
      deliveries.set(id, delivery)
      pass.reads++
      step.send(this.#config.local, { kind: 'read', id, round: 0, keyspace, key, digest: false })
    }
    if (waiting.length > 0 || pass.pageId !== 0) return
    if (!pass.isLast) this.#ask(pass, step)
    else if (deliveries.size === 0) this.#end(pass, pass.refused > 0 ? REFUSED_BEATS : 0, now, step)
  }

  #endDelivery(pass: Pass, id: number, { flight }: Delivery, now: Now): void {
    if (flight === undefined) pass.reads--
    else pass.window.answered(flight, now.monoMs)
    pass.deliveries.delete(id)
  }

  /** The local replica returned the record of a hint. Without a record there is nothing to deliver. */
  #read(pass: Pass, { id, record, digest }: ReadAnswer, now: Now, step: Step): void {
    const delivery = pass.deliveries.get(id)
    if (delivery === undefined || delivery.record !== undefined) return
    if (record !== undefined) pass.recordBytes = hintBytes(delivery.hint.key, record)
    const to = this.#receiverOf(pass, delivery.hint, now.monoMs)
    if (record === undefined || to === undefined || to === this.#config.local) {
      this.#endDelivery(pass, id, delivery, now)
      if (to === undefined) pass.refused++
      else this.#drop(pass, delivery.hint, digest, step)
      this.#continue(pass, now, step)
      return
    }
    delivery.to = to
    delivery.record = record
    delivery.digest = digest
    delivery.flight = pass.window.sent(pass.recordBytes, now.monoMs)
    pass.reads--
    this.#send(id, delivery, now, step)
    this.#continue(pass, now, step)
  }

  #send(id: number, { hint, to, record, sinceMs }: Delivery, now: Now, step: Step): void {
    const { keyspace, key } = hint
    if (record === undefined) return
    const asOf = this.#config.peers.asOf(to, sinceMs, now.monoMs)
    step.send(to, { kind: 'write', id, round: 0, keyspace, key, record, asOf, repairs: false })
  }

  #written(pass: Pass, id: number, now: Now, step: Step): void {
    const delivery = pass.deliveries.get(id)
    if (delivery?.record === undefined) return
    this.#endDelivery(pass, id, delivery, now)
    pass.delivered++
    this.#drop(pass, delivery.hint, delivery.digest, step)
    this.#continue(pass, now, step)
  }

  /**
   * The owner refused the record, or the local replica could not read it. Refusals that would repeat are left for the
   * next pass.
   */
  #refused(pass: Pass, { id, code }: Refused, now: Now, step: Step): void {
    const delivery = pass.deliveries.get(id)
    if (delivery === undefined) return this.#end(pass, REFUSED_BEATS, now, step)
    const definition = this.#config.opened.get(delivery.hint.keyspace)
    const lacksDefinition = code === 'unknown-keyspace' && delivery.record !== undefined && !delivery.hasSentDefinition
    if (lacksDefinition && definition !== undefined) {
      delivery.hasSentDefinition = true
      const { name } = definition
      step.send(delivery.to, { kind: 'open', id: 0, round: 0, name, definition, confirmed: true })
      this.#send(id, delivery, now, step)
      return
    }
    this.#endDelivery(pass, id, delivery, now)
    const isDropped = code === 'unknown-keyspace' && delivery.record === undefined
    if (isDropped || (code === 'too-late' && delivery.record !== undefined)) {
      // The keyspace was dropped, or the owner takes the hint for a late retry. It accepts the record as a leftover.
      this.#drop(pass, delivery.hint, delivery.digest, step)
      return this.#continue(pass, now, step)
    }
    pass.refused++
    if (isFinal(code) || delivery.record === undefined || code === 'unknown-keyspace') this.#continue(pass, now, step)
    else this.#end(pass, REFUSED_BEATS, now, step)
  }

  #drop({ owner }: Pass, { keyspace, key }: HintedKey, digest: number | undefined, step: Step): void {
    const what = { owner, keyspace, key, digest }
    step.send(this.#config.local, { kind: 'drop-hint', id: this.#nextId++, round: 0, ...what })
  }

  #end(pass: Pass, beats: number, now: Now, step: Step): void {
    const { heartbeatMs, hintAgeMsMax } = this.#config.options
    const { owner } = pass
    this.#passes.delete(owner)
    if (pass.isSweep) this.#sweepAtMs[owner] = now.monoMs + Math.max(REFUSED_BEATS * heartbeatMs, hintAgeMsMax / SWEEPS)
    else this.#dueAtMs[owner] = now.monoMs + beats * heartbeatMs
    if (!pass.isAnnounced) return
    step.notices.push({ kind: 'handoff', owner: this.#nameOf(pass), state: 'ended', count: pass.delivered })
  }

  #nameOf({ owner }: Pass): string {
    return this.#config.peers.names[owner] as string
  }
}
