/**
 * Brings a replica that was away what it has missed.
 *
 * This replica notes which keys change. When a peer can be reached again, it is offered the records of the keys that have
 * changed since shortly before it was lost. So it catches up in proportion to what it missed, however much is stored, and
 * also while it still reads its own records for the hash trees.
 *
 * Of the replicas of a key that can be reached, one makes the offer. The log is in memory and holds a limited number of keys.
 * What it lacks, or was lost on the way, is found by the next exchange.
 */
import type { ChangeLog } from '../base/change-log.ts'
import type { Membership } from '../model/membership/membership.ts'
import type { PreferenceList } from '../model/membership/placement.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { Now, Step } from '../protocol/step.ts'
import { partitionOf, type KeyName } from '../model/hash-tree/hash-tree.ts'
import { treeNumberOf, placementFor } from './shared-partitions.ts'
import { messageSizeBytes, type ExchangeAnswer, type Trade } from '../model/hash-tree/session-message.ts'
import type { Found } from '../model/hash-tree/record-lookup.ts'

export interface MissedWritesHost {
  /** The index of this replica. */
  readonly index: number
  readonly membership: Membership
  /** Registered definitions by fingerprint. */
  readonly definitions: ReadonlyMap<number, KeyspaceDefinition>
  /** The keys that have changed here. */
  readonly log: ChangeLog
  readonly heartbeatMs: number
  readonly usable: (replica: number, nowMs: number) => boolean
  /** How often the link to the replica has broken: a short absence can begin and end between two ticks. */
  readonly breaksOf: (replica: number) => number
  readonly asOf: (replica: number, sinceMs: number, nowMs: number) => number
  /** A peer that does not know a keyspace cannot take its records. */
  readonly sendDefinitions: (peer: number, step: Step) => void
  readonly nextId: () => number
  readonly lookUp: (names: readonly KeyName[], step: Step, then: Looked) => void
  /** When the next offer may be sent, given the bytes of the last one. */
  readonly pace: (sizeBytes: number, nowMs: number) => number
}

type Looked = (found: Found | undefined, now: Now, step: Step) => void

/** Keys with the same n, which one offer can name together. */
interface Batch {
  readonly copies: number
  names: KeyName[]
}

/** Changes after one position, up to another. */
interface Span {
  readonly from: number
  readonly upTo: number
}

/** A peer that has come back. */
interface Return {
  readonly peer: number
  /** What it may lack, and no lane has taken. Later writes reach it directly. */
  spans: readonly Span[]
  readonly lanes: readonly Lane[]
  /** When the next offer may be sent. */
  nextAtMs: number
  offered: number
  sentBytes: number
  rounds: number
}

/** Offers one after the other. While one waits for a disk, others are under way. */
interface Lane {
  /** What the batches are of. */
  current: readonly Span[]
  batches: Batch[]
  isLooking: boolean
  offer: Trade | undefined
  /** The keys of the offer. */
  names: KeyName[]
  /** When its records were read. */
  sinceMs: number
  /** Offers since the peer last took one. */
  attempts: number
  dueAtMs: number
}

const LANES = 4
const BATCH_KEYS = 96
/** How often an offer is sent. A peer that has just started may decline it at first. */
const ATTEMPTS_MAX = 30
const TIMEOUT_HEARTBEATS = 2
const DECLINED_HEARTBEATS = 0.2
/** A peer can be gone for so long before this is noticed, and lack what changed meanwhile. */
const LAG_HEARTBEATS = 4

export class MissedWrites {
  readonly #host: MissedWritesHost
  /** The end of the log at earlier times, the latest last. */
  #marks: { readonly atMs: number; readonly position: number }[] = []
  readonly #isUsable: boolean[]
  readonly #breaks: number[]
  #isAnyoneAway = true
  /** By peer: what it may have missed, up to now. The likely part is first. */
  readonly #missed: (readonly Span[])[]
  readonly #returns = new Map<number, Return>()
  /** The replicas of each partition, by n. */
  readonly #lists = new Map<number, readonly PreferenceList[]>()

  constructor(host: MissedWritesHost) {
    this.#host = host
    const { members } = host.membership
    this.#isUsable = members.map(() => false)
    this.#breaks = members.map(() => 0)
    this.#missed = members.map(() => [{ from: 0, upTo: Infinity }])
  }

  /** A member was added, or keys are placed there now. */
  membersChanged(): void {
    this.#lists.clear()
    while (this.#isUsable.length < this.#host.membership.members.length) {
      this.#isUsable.push(false)
      this.#breaks.push(0)
      this.#missed.push([{ from: 0, upTo: Infinity }])
    }
  }

  /** Whether changes are needed: a peer is away, or is being brought what it missed. */
  get isNeeded(): boolean {
    return this.#isAnyoneAway || this.#returns.size > 0
  }

  /** Whether this peer is being told what it has missed, so that an exchange with it would find what is on its way. */
  isBringing(peer: number): boolean {
    return this.#returns.has(peer)
  }

  tick(now: Now, step: Step): void {
    const { index, heartbeatMs, usable, breaksOf, log } = this.#host
    const nowMs = now.monoMs
    this.#mark(nowMs)
    this.#isAnyoneAway = false
    for (let peer = 0; peer < this.#isUsable.length; peer++) {
      if (peer === index) continue
      const isUsable = usable(peer, nowMs)
      this.#isAnyoneAway ||= !isUsable
      const wasUsable = this.#isUsable[peer] === true
      const breaks = breaksOf(peer)
      const wasAway = breaks !== this.#breaks[peer]
      this.#isUsable[peer] = isUsable
      this.#breaks[peer] = breaks
      if (wasUsable && (wasAway || !isUsable)) this.#lost(peer)
      if (isUsable && (wasAway || !wasUsable)) this.#returned(peer, log.last, step)
    }
    for (const back of this.#returns.values()) {
      for (const lane of back.lanes) {
        if (lane.isLooking || nowMs < lane.dueAtMs) continue
        if (lane.offer === undefined) this.#continue(back, lane, now, step)
        else this.#send(back, lane, now, step)
      }
    }
    step.wakeAt = Math.min(step.wakeAt, nowMs + heartbeatMs)
  }

  /** Handles an answer. Returns whether it is one to an offer of this machine. */
  answered(answer: ExchangeAnswer, peer: number, now: Now, step: Step): boolean {
    const back = this.#returns.get(peer)
    const lane = back?.lanes.find(({ offer }) => offer?.id === answer.id)
    if (back === undefined || lane?.offer === undefined) return false
    const { copies } = lane.offer
    lane.offer = undefined
    if (answer.kind === 'traded') {
      back.rounds++
      lane.attempts = 0
      lane.dueAtMs = -Infinity
      this.#continue(back, lane, now, step)
    } else {
      // The peer has just started, and its clock is not known yet; or the records were read too long ago
      // (tombstones/message-age.ts). Those would never be taken, so they are read again.
      lane.batches.unshift({ copies, names: lane.names })
      lane.dueAtMs = now.monoMs + DECLINED_HEARTBEATS * this.#host.heartbeatMs
      step.wakeAt = Math.min(step.wakeAt, lane.dueAtMs)
    }
    return true
  }

  #mark(nowMs: number): void {
    const { heartbeatMs, log } = this.#host
    if (nowMs < (this.#marks.at(-1)?.atMs ?? -Infinity) + heartbeatMs) return
    this.#marks.push({ atMs: nowMs, position: log.last })
    while ((this.#marks[1]?.atMs ?? Infinity) <= nowMs - LAG_HEARTBEATS * heartbeatMs) this.#marks.shift()
  }

  #lost(peer: number): void {
    const { last } = this.#host.log
    const before = this.#marks[0]?.position ?? 0
    const { lanes = [], spans = [] } = this.#returns.get(peer) ?? {}
    const left = unionOf([...lanes.flatMap(({ current }) => current), ...spans], before)
    this.#missed[peer] = [{ from: last, upTo: Infinity }, { from: before, upTo: last }, ...left]
    this.#returns.delete(peer)
  }

  #returned(peer: number, last: number, step: Step): void {
    const spans = (this.#missed[peer] ?? [])
      .map(({ from, upTo }) => ({ from, upTo: Math.min(upTo, last) }))
      .filter(({ from, upTo }) => from < upTo)
    this.#missed[peer] = []
    if (spans.length === 0) return
    this.#host.sendDefinitions(peer, step)
    const lanes = Array.from({ length: LANES }, (): Lane => {
      const nothing = { current: [], batches: [], isLooking: false, offer: undefined, names: [] }
      return { ...nothing, sinceMs: 0, attempts: 0, dueAtMs: -Infinity }
    })
    this.#returns.set(peer, { peer, spans, lanes, nextAtMs: -Infinity, offered: 0, sentBytes: 0, rounds: 0 })
  }

  /** Offers the next records. The last lane without any ends the return. */
  #continue(back: Return, lane: Lane, now: Now, step: Step): void {
    if (lane.batches.length === 0) lane.current = []
    while (lane.batches.length === 0 && back.spans.length > 0) this.#collect(back, lane, now.monoMs)
    const [batch] = lane.batches
    if (batch === undefined) {
      if (back.lanes.every(({ batches, offer }) => batches.length === 0 && offer === undefined)) this.#end(back, step)
      return
    }
    lane.isLooking = true
    lane.sinceMs = now.monoMs
    this.#host.lookUp(batch.names, step, (found, at, then) => {
      if (this.#returns.get(back.peer) !== back) return
      lane.isLooking = false
      if (found?.kind !== 'records') return this.#end(back, then)
      lane.names = batch.names.slice(0, Math.max(1, found.done))
      batch.names = batch.names.slice(lane.names.length)
      if (batch.names.length === 0) lane.batches.shift()
      if (found.records.length === 0) return this.#continue(back, lane, at, then)
      back.offered += found.records.length
      const what = { copies: batch.copies, offered: found.records, wanted: [], skip: 0, asOf: 0 }
      lane.offer = { kind: 'trade', id: this.#host.nextId(), ...what }
      lane.dueAtMs = Math.max(back.nextAtMs, at.monoMs)
      back.nextAtMs = this.#host.pace(messageSizeBytes(lane.offer), lane.dueAtMs)
      if (lane.dueAtMs <= at.monoMs) this.#send(back, lane, at, then)
      else then.wakeAt = Math.min(then.wakeAt, lane.dueAtMs)
    })
  }

  /** Takes the next names of the first span. */
  #collect(back: Return, lane: Lane, nowMs: number): void {
    const { log, definitions } = this.#host
    const [{ from, upTo }, ...rest] = back.spans as readonly [Span, ...Span[]]
    let left = BATCH_KEYS
    back.spans = rest
    lane.current = [{ from, upTo }]
    log.eachKey(from, (keyspace, key, position) => {
      if (position > upTo) return false
      const definition = definitions.get(keyspace)
      const copies = definition && treeNumberOf(definition, this.#host.membership)
      if (copies === undefined || !this.#isOurs({ keyspace, key }, { copies, peer: back.peer }, nowMs)) return true
      let batch = lane.batches.find((other) => other.copies === copies)
      if (batch === undefined) lane.batches.push((batch = { copies, names: [] }))
      batch.names.push({ keyspace, key })
      if (--left > 0) return true
      back.spans = [{ from: position, upTo }, ...rest]
      lane.current = [{ from, upTo: position }]
      return false
    })
  }

  /** Whether this replica is the one that brings the key to the peer. */
  #isOurs({ keyspace, key }: KeyName, to: { readonly copies: number; readonly peer: number }, nowMs: number): boolean {
    const { index, membership, usable } = this.#host
    const lists = this.#lists.get(to.copies) ?? placementFor(to.copies, membership).lists
    this.#lists.set(to.copies, lists)
    const partition = partitionOf(keyspace, key)
    const replicas = lists[partition]?.replicas ?? []
    if (!replicas.includes(to.peer)) return false
    const able = replicas.filter((replica) => replica === index || (replica !== to.peer && usable(replica, nowMs)))
    return able[partition % able.length] === index
  }

  #send(back: Return, lane: Lane, { monoMs: nowMs }: Now, step: Step): void {
    const { offer, sinceMs } = lane
    if (offer === undefined) return
    if (lane.attempts >= ATTEMPTS_MAX) return this.#end(back, step)
    lane.attempts++
    back.sentBytes += messageSizeBytes(offer)
    lane.dueAtMs = nowMs + TIMEOUT_HEARTBEATS * this.#host.heartbeatMs
    step.send(back.peer, { ...offer, asOf: this.#host.asOf(back.peer, sinceMs, nowMs) })
    step.wakeAt = Math.min(step.wakeAt, lane.dueAtMs)
  }

  #end(back: Return, step: Step): void {
    const { peer, offered, sentBytes: bytes, rounds } = back
    if (!this.#returns.delete(peer) || rounds === 0) return
    const replica = this.#host.membership.members[peer]?.id ?? ''
    const summary = { outcome: 'done', rounds, bytes, differing: offered, offered, received: 0 } as const
    step.notices.push({ kind: 'exchange', replica, ...summary })
  }
}

/** What the spans cover up to this position, each part once: a link that breaks again and again adds the same ones. */
function unionOf(spans: readonly Span[], end: number): readonly Span[] {
  const union: { readonly from: number; upTo: number }[] = []
  for (const { from, upTo } of spans.toSorted((a, b) => a.from - b.from)) {
    const last = union.at(-1)
    if (last !== undefined && from <= last.upTo) last.upTo = Math.min(end, Math.max(last.upTo, upTo))
    else if (from < end) union.push({ from, upTo: Math.min(end, upTo) })
  }
  return union
}
