/**
 * Pushes the writes that a replica missed while it was unreachable.
 *
 * This replica logs which keys change. When a peer becomes reachable again, it is offered the records of the keys that
 * changed since shortly before it was lost. So catching up takes time in proportion to the missed writes, not to the
 * stored data, and works while the peer is still building its hash trees.
 *
 * One of the reachable replicas of each key makes the offer. The log is in memory and bounded. The next anti-entropy
 * session finds whatever the log lacks or the network loses.
 */
import type { ChangeLog } from '../base/change-log.ts'
import type { Membership } from '../model/membership/membership.ts'
import type { PreferenceList } from '../model/membership/placement.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { Now, Step } from '../protocol/step.ts'
import { partitionOf, type KeyName } from '../model/hash-tree/hash-tree.ts'
import { treeNumberOf, placementFor } from './shared-partitions.ts'
import { messageSizeBytes, type SessionAnswer, type Transfer } from '../model/hash-tree/session-message.ts'
import type { Found } from '../model/hash-tree/record-lookup.ts'

export interface MissedWritesHost {
  readonly index: number
  readonly membership: Membership
  /** Registered definitions by fingerprint. */
  readonly definitions: ReadonlyMap<number, KeyspaceDefinition>
  /** The keys that have changed here. */
  readonly log: ChangeLog
  readonly heartbeatMs: number
  readonly usable: (replica: number, nowMs: number) => boolean
  /**
   * The number of times that the link to the replica has broken. A short outage can begin and end between two ticks.
   */
  readonly breaksOf: (replica: number) => number
  readonly asOf: (replica: number, sinceMs: number, nowMs: number) => number
  /** A peer cannot accept records of a keyspace that it does not know. */
  readonly sendDefinitions: (peer: number, step: Step) => void
  readonly nextId: () => number
  readonly lookUp: (names: readonly KeyName[], step: Step, then: LookupCallback) => void
  /** The earliest time for the next offer, given the size of the last one. */
  readonly pace: (sizeBytes: number, nowMs: number) => number
}

type LookupCallback = (found: Found | undefined, now: Now, step: Step) => void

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

/** The push to a peer that has become reachable again. */
interface Push {
  readonly peer: number
  /** The spans that the peer may lack and no lane has taken yet. Later writes reach it directly. */
  spans: readonly Span[]
  readonly lanes: readonly Lane[]
  /** The earliest time for the next offer. */
  nextAtMs: number
  offered: number
  sentBytes: number
  rounds: number
}

/** A sequence of offers. Several lanes run at once, to overlap disk waits. */
interface Lane {
  /** The spans that the batches come from. */
  current: readonly Span[]
  batches: Batch[]
  isReading: boolean
  offer: Transfer | undefined
  /** The keys of the offer. */
  names: KeyName[]
  /** The time at which the offer's records were read. */
  sinceMs: number
  /** Attempts since the peer last accepted an offer. */
  attempts: number
  dueAtMs: number
}

const LANES = 4
const BATCH_KEYS = 96
/** Attempts for one offer. A peer that has just started may decline it at first. */
const ATTEMPTS_MAX = 30
const TIMEOUT_HEARTBEATS = 2
const DECLINED_HEARTBEATS = 0.2
/** A peer's failure can go unnoticed for this long, so it may lack the changes of that period. */
const LAG_HEARTBEATS = 4

export class MissedWrites {
  readonly #host: MissedWritesHost
  /** The end of the log at earlier times, the latest last. */
  #marks: { readonly atMs: number; readonly position: number }[] = []
  readonly #isUsable: boolean[]
  readonly #breaks: number[]
  #isPeerAway = true
  /** By peer: the spans that it may have missed, the most likely first. */
  readonly #missed: (readonly Span[])[]
  readonly #pushes = new Map<number, Push>()
  /** The replicas of each partition, by n. */
  readonly #lists = new Map<number, readonly PreferenceList[]>()

  constructor(host: MissedWritesHost) {
    this.#host = host
    const { members } = host.membership
    this.#isUsable = members.map(() => false)
    this.#breaks = members.map(() => 0)
    this.#missed = members.map(() => [{ from: 0, upTo: Infinity }])
  }

  /** A member was added, or placement changed. */
  membersChanged(): void {
    this.#lists.clear()
    while (this.#isUsable.length < this.#host.membership.members.length) {
      this.#isUsable.push(false)
      this.#breaks.push(0)
      this.#missed.push([{ from: 0, upTo: Infinity }])
    }
  }

  /** Whether the change log is needed: a peer is away, or a push is in progress. */
  get isNeeded(): boolean {
    return this.#isPeerAway || this.#pushes.size > 0
  }

  /** Whether a push to this peer is in progress. A session would only find the records already on their way. */
  isBringing(peer: number): boolean {
    return this.#pushes.has(peer)
  }

  tick(now: Now, step: Step): void {
    const { index, heartbeatMs, usable, breaksOf, log } = this.#host
    const nowMs = now.monoMs
    this.#mark(nowMs)
    this.#isPeerAway = false
    for (let peer = 0; peer < this.#isUsable.length; peer++) {
      if (peer === index) continue
      const isUsable = usable(peer, nowMs)
      this.#isPeerAway ||= !isUsable
      const wasUsable = this.#isUsable[peer] === true
      const breaks = breaksOf(peer)
      const wasAway = breaks !== this.#breaks[peer]
      this.#isUsable[peer] = isUsable
      this.#breaks[peer] = breaks
      if (wasUsable && (wasAway || !isUsable)) this.#lost(peer)
      if (isUsable && (wasAway || !wasUsable)) this.#returned(peer, log.last, step)
    }
    for (const push of this.#pushes.values()) {
      for (const lane of push.lanes) {
        if (lane.isReading || nowMs < lane.dueAtMs) continue
        if (lane.offer === undefined) this.#continue(push, lane, now, step)
        else this.#send(push, lane, now, step)
      }
    }
    step.wakeAt = Math.min(step.wakeAt, nowMs + heartbeatMs)
  }

  /** Returns whether the answer belongs to one of these offers. */
  answered(answer: SessionAnswer, peer: number, now: Now, step: Step): boolean {
    const push = this.#pushes.get(peer)
    const lane = push?.lanes.find(({ offer }) => offer?.id === answer.id)
    if (push === undefined || lane?.offer === undefined) return false
    const { copies } = lane.offer
    lane.offer = undefined
    if (answer.kind === 'transferred') {
      push.rounds++
      lane.attempts = 0
      lane.dueAtMs = -Infinity
      this.#continue(push, lane, now, step)
    } else {
      // Either the peer has just started and its clock is unknown, or the records were read too long ago
      // (tombstones/message-age.ts). Such records would never be accepted, so they are read again.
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
    const { lanes = [], spans = [] } = this.#pushes.get(peer) ?? {}
    const left = unionOf([...lanes.flatMap(({ current }) => current), ...spans], before)
    this.#missed[peer] = [{ from: last, upTo: Infinity }, { from: before, upTo: last }, ...left]
    this.#pushes.delete(peer)
  }

  #returned(peer: number, last: number, step: Step): void {
    const spans = (this.#missed[peer] ?? [])
      .map(({ from, upTo }) => ({ from, upTo: Math.min(upTo, last) }))
      .filter(({ from, upTo }) => from < upTo)
    this.#missed[peer] = []
    if (spans.length === 0) return
    this.#host.sendDefinitions(peer, step)
    const lanes = Array.from({ length: LANES }, (): Lane => {
      const nothing = { current: [], batches: [], isReading: false, offer: undefined, names: [] }
      return { ...nothing, sinceMs: 0, attempts: 0, dueAtMs: -Infinity }
    })
    this.#pushes.set(peer, { peer, spans, lanes, nextAtMs: -Infinity, offered: 0, sentBytes: 0, rounds: 0 })
  }

  /** Offers the next records. The last lane to run out ends the push. */
  #continue(push: Push, lane: Lane, now: Now, step: Step): void {
    if (lane.batches.length === 0) lane.current = []
    while (lane.batches.length === 0 && push.spans.length > 0) this.#collect(push, lane, now.monoMs)
    const [batch] = lane.batches
    if (batch === undefined) {
      if (push.lanes.every(({ batches, offer }) => batches.length === 0 && offer === undefined)) this.#end(push, step)
      return
    }
    lane.isReading = true
    lane.sinceMs = now.monoMs
    this.#host.lookUp(batch.names, step, (found, at, then) => {
      if (this.#pushes.get(push.peer) !== push) return
      lane.isReading = false
      if (found?.kind !== 'records') return this.#end(push, then)
      lane.names = batch.names.slice(0, Math.max(1, found.done))
      batch.names = batch.names.slice(lane.names.length)
      if (batch.names.length === 0) lane.batches.shift()
      if (found.records.length === 0) return this.#continue(push, lane, at, then)
      push.offered += found.records.length
      const what = { copies: batch.copies, offered: found.records, wanted: [], skip: 0, asOf: 0 }
      lane.offer = { kind: 'transfer', id: this.#host.nextId(), ...what }
      lane.dueAtMs = Math.max(push.nextAtMs, at.monoMs)
      push.nextAtMs = this.#host.pace(messageSizeBytes(lane.offer), lane.dueAtMs)
      if (lane.dueAtMs <= at.monoMs) this.#send(push, lane, at, then)
      else then.wakeAt = Math.min(then.wakeAt, lane.dueAtMs)
    })
  }

  /** Takes the next names of the first span. */
  #collect(push: Push, lane: Lane, nowMs: number): void {
    const { log, definitions } = this.#host
    const [{ from, upTo }, ...rest] = push.spans as readonly [Span, ...Span[]]
    let left = BATCH_KEYS
    push.spans = rest
    lane.current = [{ from, upTo }]
    log.eachKey(from, (keyspace, key, position) => {
      if (position > upTo) return false
      const definition = definitions.get(keyspace)
      const copies = definition && treeNumberOf(definition, this.#host.membership)
      if (copies === undefined || !this.#isOurs({ keyspace, key }, { copies, peer: push.peer }, nowMs)) return true
      let batch = lane.batches.find((other) => other.copies === copies)
      if (batch === undefined) lane.batches.push((batch = { copies, names: [] }))
      batch.names.push({ keyspace, key })
      if (--left > 0) return true
      push.spans = [{ from: position, upTo }, ...rest]
      lane.current = [{ from, upTo: position }]
      return false
    })
  }

  /** Whether this replica is the one that pushes the key to the peer. */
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

  #send(push: Push, lane: Lane, { monoMs: nowMs }: Now, step: Step): void {
    const { offer, sinceMs } = lane
    if (offer === undefined) return
    if (lane.attempts >= ATTEMPTS_MAX) return this.#end(push, step)
    lane.attempts++
    push.sentBytes += messageSizeBytes(offer)
    lane.dueAtMs = nowMs + TIMEOUT_HEARTBEATS * this.#host.heartbeatMs
    step.send(push.peer, { ...offer, asOf: this.#host.asOf(push.peer, sinceMs, nowMs) })
    step.wakeAt = Math.min(step.wakeAt, lane.dueAtMs)
  }

  #end(push: Push, step: Step): void {
    const { peer, offered, sentBytes: bytes, rounds } = push
    if (!this.#pushes.delete(peer) || rounds === 0) return
    const replica = this.#host.membership.members[peer]?.id ?? ''
    const summary = { outcome: 'done', rounds, bytes, differing: offered, offered, received: 0 } as const
    step.notices.push({ kind: 'exchange', replica, ...summary })
  }
}

/** The union of the spans, up to position `end`. A flapping link adds the same spans repeatedly. */
function unionOf(spans: readonly Span[], end: number): readonly Span[] {
  const union: { readonly from: number; upTo: number }[] = []
  for (const { from, upTo } of spans.toSorted((a, b) => a.from - b.from)) {
    const last = union.at(-1)
    if (last !== undefined && from <= last.upTo) last.upTo = Math.min(end, Math.max(last.upTo, upTo))
    else if (from < end) union.push({ from, upTo: Math.min(end, upTo) })
  }
  return union
}
