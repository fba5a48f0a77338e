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
import { append } from '../base/append.ts'
import type { ChangeLog } from '../base/change-log.ts'
import type { Membership } from '../model/membership/membership.ts'
import { partitionOf, type PreferenceList } from '../model/membership/placement.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { Now, Step } from '../protocol/step.ts'
import type { KeyName } from '../model/hash-tree/hash-tree.ts'
import { treeNumberOf, placementFor } from './shared-partitions.ts'
import { messageSizeBytes, type SessionAnswer, type Transfer } from '../model/hash-tree/session-message.ts'
import type { Found, NamedLookup } from '../model/hash-tree/record-lookup.ts'
import type { CopyWindow, Flight } from '../peers/copy-window.ts'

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
  readonly lookUp: (lookup: NamedLookup, step: Step, then: LookupCallback) => void
  readonly windowTo: (peer: number) => CopyWindow
  /** The earliest time for the next offer, given the size of the last one. */
  readonly pace: (sizeBytes: number, nowMs: number) => number
}

type LookupCallback = (found: Found | undefined, now: Now, step: Step) => void

/** Keys with the same n, which one offer can name together. */
interface OfferedKeys {
  readonly copies: number
  readonly names: readonly KeyName[]
  /** The part of the log that they come from. */
  readonly span: Span
}

/** Changes after one position, up to another. */
interface Span {
  readonly from: number
  readonly upTo: number
}

/** The push to a peer that has become reachable again. */
interface Push {
  readonly peer: number
  /** The spans that the peer may lack and that were not read from the log yet. Later writes reach it directly. */
  spans: readonly Span[]
  /** The keys that were taken from the spans, and wait for an offer. */
  readonly batches: OfferedKeys[]
  readonly offers: Set<SentOffer>
  readonly window: CopyWindow
  /** The batches whose records are being read, and the size that each offer is expected to have. */
  readonly reading: Set<OfferedKeys>
  offerBytes: number
  /** The offers that the peer has declined in a row, and the time until which it is left alone. */
  declined: number
  pausedUntilMs: number
  /** The earliest time for the next offer. */
  nextAtMs: number
  offered: number
  sentBytes: number
  rounds: number
}

/** The records of a batch on their way. */
interface SentOffer extends OfferedKeys {
  readonly transfer: Transfer
  readonly flight: Flight
  /** The time at which the records were read. */
  readonly sinceMs: number
  attempts: number
  sentAtMs: number
  dueAtMs: number
}

/** Lookups at a time, so that waits for the disk overlap. */
const READS_MAX = 4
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

  /** The position in the log after which changes may still be on their way to a reachable peer. */
  get recentSince(): number {
    return this.#marks[0]?.position ?? 0
  }

  /** Whether a push to this peer is in progress. A session would only find the records already on their way. */
  isBringing(peer: number): boolean {
    return this.#pushes.has(peer)
  }

  /** The size of the push in progress so far. */
  sentBytesTo(peer: number): number {
    return this.#pushes.get(peer)?.sentBytes ?? 0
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
      for (const offer of push.offers) this.#send(push, offer, now, step)
      this.#continue(push, now, step)
    }
    step.wakeAt = Math.min(step.wakeAt, nowMs + heartbeatMs)
  }

  /** Returns whether the answer belongs to one of these offers. */
  answered(answer: SessionAnswer, peer: number, now: Now, step: Step): boolean {
    const push = this.#pushes.get(peer)
    const offer = [...(push?.offers ?? [])].find(({ transfer }) => transfer.id === answer.id)
    if (push === undefined || offer === undefined) return false
    const { copies, names, span, flight } = offer
    push.offers.delete(offer)
    if (answer.kind === 'transferred') {
      push.window.answered(flight, now.monoMs)
      push.rounds++
      push.declined = 0
    } else {
      // Either the peer has just started and its clock is unknown, or the records were read too long ago
      // (tombstones/message-age.ts). Such records would never be accepted, so they are read again.
      push.window.abandoned(flight)
      push.batches.unshift({ copies, names, span })
      if (now.monoMs >= push.pausedUntilMs) push.declined++
      push.pausedUntilMs = now.monoMs + DECLINED_HEARTBEATS * this.#host.heartbeatMs
    }
    this.#continue(push, now, step)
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
    const before = this.recentSince
    const { batches = [], reading = [], offers = [], spans = [] } = this.#pushes.get(peer) ?? {}
    const begun = [...batches, ...reading, ...offers].map(({ span }) => span)
    const left = unionOf([...begun, ...spans], before)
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
    const window = this.#host.windowTo(peer)
    const work = { spans, batches: [], reading: new Set<OfferedKeys>(), offers: new Set<SentOffer>() }
    const pace = { window, offerBytes: window.sizeBytes, nextAtMs: -Infinity, declined: 0, pausedUntilMs: -Infinity }
    this.#pushes.set(peer, { peer, ...work, ...pace, offered: 0, sentBytes: 0, rounds: 0 })
  }

  /** Reads the records of as many offers as the window takes, or ends the push. */
  #continue(push: Push, { monoMs: nowMs }: Now, step: Step): void {
    const { peer, batches, reading, offers, window } = push
    if (push.declined >= ATTEMPTS_MAX) return this.#end(push, step)
    if (nowMs < push.pausedUntilMs) return void (step.wakeAt = Math.min(step.wakeAt, push.pausedUntilMs))
    while (
      this.#pushes.get(peer) === push &&
      reading.size < READS_MAX &&
      window.hasRoom(reading.size * push.offerBytes)
    ) {
      while (batches.length === 0 && push.spans.length > 0) this.#collect(push, nowMs)
      const batch = batches.shift()
      if (batch === undefined) return reading.size + offers.size === 0 ? this.#end(push, step) : undefined
      this.#read(push, batch, nowMs, step)
    }
  }

  #read(push: Push, batch: OfferedKeys, sinceMs: number, step: Step): void {
    const { copies, names } = batch
    push.reading.add(batch)
    this.#host.lookUp({ kind: 'named', names, sizeBytesMax: push.window.messageBytes }, step, (found, at, then) => {
      if (this.#pushes.get(push.peer) !== push) return
      push.reading.delete(batch)
      if (found?.kind !== 'records') return this.#end(push, then)
      const count = Math.max(1, found.done)
      if (count < names.length) push.batches.unshift({ ...batch, names: names.slice(count) })
      if (found.records.length > 0) {
        const what = { copies, offered: found.records, wanted: [], skip: 0, asOf: 0 }
        const transfer = { kind: 'transfer', id: this.#host.nextId(), ...what } as const
        const dueAtMs = Math.max(push.nextAtMs, at.monoMs)
        const flight = push.window.sent((push.offerBytes = messageSizeBytes(transfer)), dueAtMs)
        const times = { sinceMs, attempts: 0, sentAtMs: dueAtMs, dueAtMs }
        const offer = { ...batch, names: names.slice(0, count), transfer, flight, ...times }
        push.offered += found.records.length
        push.nextAtMs = dueAtMs + this.#host.pace(flight.sizeBytes, at.monoMs) - at.monoMs
        push.offers.add(offer)
        this.#send(push, offer, at, then)
      }
      this.#continue(push, at, then)
    })
  }

  /** Takes the next names of the first span. */
  #collect(push: Push, nowMs: number): void {
    const { log, definitions } = this.#host
    const [{ from, upTo }, ...rest] = push.spans as readonly [Span, ...Span[]]
    const byCopies = new Map<number, KeyName[]>()
    let [left, span] = [BATCH_KEYS, { from, upTo }]
    push.spans = rest
    log.eachKey(from, (keyspace, key, position) => {
      if (position > upTo) return false
      const definition = definitions.get(keyspace)
      const copies = definition && treeNumberOf(definition, this.#host.membership)
      if (copies === undefined || !this.#isOurs({ keyspace, key }, { copies, peer: push.peer }, nowMs)) return true
      append(byCopies, copies, { keyspace, key })
      if (--left > 0) return true
      push.spans = [{ from: position, upTo }, ...rest]
      span = { from, upTo: position }
      return false
    })
    for (const [copies, names] of byCopies) push.batches.push({ copies, names, span })
  }

  /** Whether this replica is the one that pushes the key to the peer. */
  #isOurs({ key }: KeyName, to: { readonly copies: number; readonly peer: number }, nowMs: number): boolean {
    const { index, membership, usable } = this.#host
    const lists = this.#lists.get(to.copies) ?? placementFor(to.copies, membership).lists
    this.#lists.set(to.copies, lists)
    const partition = partitionOf(key)
    const replicas = lists[partition]?.replicas ?? []
    if (!replicas.includes(to.peer)) return false
    const able = replicas.filter((replica) => replica === index || (replica !== to.peer && usable(replica, nowMs)))
    return able[partition % able.length] === index
  }

  /** Sends an offer that is due, unless its last attempt may still wait in a queue of the link. */
  #send(push: Push, offer: SentOffer, { monoMs: nowMs }: Now, step: Step): void {
    const isDue = nowMs >= offer.dueAtMs
    if (isDue) offer.dueAtMs = nowMs + TIMEOUT_HEARTBEATS * this.#host.heartbeatMs
    step.wakeAt = Math.min(step.wakeAt, offer.dueAtMs)
    if (!isDue || (offer.attempts > 0 && !push.window.isLost(offer.sentAtMs, nowMs))) return
    if (offer.attempts++ >= ATTEMPTS_MAX) return this.#end(push, step)
    offer.sentAtMs = nowMs
    push.sentBytes += offer.flight.sizeBytes
    step.send(push.peer, { ...offer.transfer, asOf: this.#host.asOf(push.peer, offer.sinceMs, nowMs) })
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
