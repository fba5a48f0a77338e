/**
 * Tombstone garbage collection: removes deleted and expired records.
 *
 * A tombstone is removed once every replica of its key has held it unchanged for the grace period (`horizonMs`). Time
 * alone never removes one: while a replica is unreachable or holds something else, all others keep the tombstone, so a
 * deleted key cannot come back with that replica. In sloppy keyspaces, and once members have changed, every other
 * member also has to confirm that it stores nothing for the key: it could have a hint, or a leftover copy from before a
 * move. It erases a leftover when it is asked.
 *
 * The first replica of a key queries the others and then requests the removal; each checks again. A replica that misses
 * the `reap` message keeps the tombstone, and the next round collects it. `record-remover.ts` remembers what was removed,
 * and `message-age.ts` refuses old copies in messages.
 *
 * Tombstones are noted when they are written. A slow scan finds those from before the start, and those for which there
 * was no room. The host has the same duties as for anti-entropy.
 */
import { append } from '../base/append.ts'
import { QuorateError } from '../base/errors.ts'
import { stampOf } from '../model/records/hybrid-time.ts'
import { diesAt, isDead } from '../model/records/tombstone.ts'
import { digestOf } from '../model/records/merge.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { Scan } from '../protocol/message.ts'
import type { ResolvedCore } from '../model/options/options.ts'
import type { Membership } from '../model/membership/membership.ts'
import { hasFirstPlacement, presentIn } from '../model/membership/layout.ts'
import type { Placements } from '../model/membership/placement.ts'
import type { RecordChange, RecordWrite, StoredRecord } from '../model/records/record.ts'
import { ScanCursor, type RecordPage } from '../model/records/scan-cursor.ts'
import { ExpiredRegisters } from './expired-registers.ts'
import { HeldKeys } from './held-keys.ts'
import type { Agree, Agreed, HeldKey, Reap } from '../protocol/tombstone-message.ts'
import { CollectionRound, type CollectionCandidate } from './collection-round.ts'
import { newestIn } from './erased-floor.ts'
import type { Remove } from './record-remover.ts'
import type { Address, Now, Step } from '../protocol/step.ts'

/** The dependencies of tombstone garbage collection on its replica. */
export interface TombstoneGcOwner {
  readonly index: number
  /** Differs between runs of the process, so that request ids are not reused. */
  readonly run: number
  readonly membership: Membership
  readonly options: Pick<ResolvedCore, 'horizonMs' | 'heartbeatMs' | 'driftMsMax'>
  /** Registered definitions by fingerprint. */
  readonly definitions: ReadonlyMap<number, KeyspaceDefinition>
  readonly placements: Placements
  /** Whether the failure detector considers the replica reachable. */
  readonly usable: (replica: number, nowMs: number) => boolean
  readonly read: (keyspace: number, key: string) => StoredRecord | undefined
  /** The hints that this replica has. */
  readonly hints: { has(name: { readonly keyspace: number; readonly key: string }): boolean }
  readonly remove: Remove
}

/** The progress of tombstone garbage collection since the process started. */
export interface ReaperProgress {
  /** Tombstones for which this replica is responsible and that are still stored. */
  readonly waiting: number
  /** Tombstones that were removed from this replica. */
  readonly erased: number
}

/** The address to which pages of the scan are returned. */
export const TOMBSTONE_SCAN: Address = -3

interface Waiting {
  readonly keyspace: number
  readonly key: string
  dueAtMs: number
}

/** The number of tombstones in the queue. A later scan finds the others. */
const WAITING_MAX = 16_384
const SCAN_RECORDS = 256
/** The pause between two pages, and the delay before a page that could not be read is requested again. */
const SCAN_PAUSE_MS = 50
const SCAN_RETRY_MS = 5_000
/** A tombstone that could not be removed is tried again after this part of the grace period. */
const RETRY_SHARE = 1 / 8
/** The maximum duration of a round, as a part of the grace period and in heartbeats. */
const ROUND = 1 / 4
const ROUND_HEARTBEATS = 2
/** A round's id has 23 bits of its own and 29 bits of the run. */
const RUNS = 2 ** 29
const ROUNDS = 2 ** 23
/** Held keys are forgotten after this many grace periods. */
const FORGET = 4

export class TombstoneGc {
  readonly #owner: TombstoneGcOwner
  readonly #held = new HeldKeys()
  readonly #expired: ExpiredRegisters
  readonly #waiting = new Map<string, Waiting>()
  #round: CollectionRound | undefined
  #rounds = 0
  #scan: ScanCursor | undefined
  #scanAtMs = -Infinity
  #pages = 0
  /** Whether a tombstone found no room since the last scan began. */
  #isMissed = true
  #nextDueMs = Infinity
  #nowMs = 0
  #wallMs = 0
  #erased = 0

  constructor(owner: TombstoneGcOwner) {
    this.#owner = owner
    const { index, definitions } = owner
    this.#expired = new ExpiredRegisters({ index, definitions, read: (keyspace, key) => this.#read(keyspace, key) })
  }

  get progress(): ReaperProgress {
    return { waiting: this.#waiting.size, erased: this.#erased }
  }

  /** Keys have moved. Answers so far came from the old replicas, and this replica may now be first for other keys. */
  reconfigured(): void {
    this.#round = undefined
    this.#nextDueMs = -Infinity
    this.#isMissed = true
  }

  /** A record was written or removed. */
  changed({ keyspace, key, record }: RecordChange): void {
    this.#held.changed(keyspace, key)
    if (record !== undefined) this.#enqueue(keyspace, key, record)
  }

  tick(now: Now, step: Step): void {
    const nowMs = (this.#nowMs = now.monoMs)
    this.#wallMs = now.wallMs
    if (this.#owner.options.horizonMs === 0) return
    if (this.#round !== undefined && nowMs >= this.#round.endsAtMs) this.#close(this.#round, now, step)
    if (this.#round === undefined && nowMs >= this.#nextDueMs) this.#begin(now, step)
    this.#continueScan(nowMs, step)
    this.#expired.tick(now, step)
    step.wakeAt = Math.min(step.wakeAt, this.#round?.endsAtMs ?? this.#nextDueMs, this.#expired.wakeAtMs)
  }

  /** Handles a request of the replica with this index; -1 for other senders, which are ignored. */
  asked(question: Agree | Reap, asker: { readonly from: Address; readonly peer: number }, now: Now, step: Step): void {
    const { from, peer } = asker
    if (peer < 0 || peer === this.#owner.index || this.#owner.options.horizonMs === 0) return
    if (question.kind === 'reap') return this.#erase(question.entries, now, step)
    this.#held.forget(now.monoMs - FORGET * this.#owner.options.horizonMs)
    const heldMs = question.entries.map((entry) => Math.floor(this.#heldMs(entry, now, step)))
    step.send(from, { kind: 'agreed', id: question.id, heldMs })
  }

  /** Handles a peer's answer. Late, duplicate and unknown answers are ignored. */
  answered({ id, heldMs }: Agreed, peer: number, now: Now, step: Step): void {
    const round = this.#round
    if (round === undefined || id !== round.id || now.monoMs >= round.endsAtMs) return
    round.answered(peer, heldMs)
    if (round.isOver) this.#close(round, now, step)
  }

  /** The host has read a page of the scan; `undefined` if it could not be read. */
  paged({ id }: Pick<Scan, 'id'>, page: RecordPage | undefined, now: Now): void {
    const scan = this.#scan
    if (scan?.expects(id) !== true) return
    this.#scanAtMs = now.monoMs + (page === undefined ? SCAN_RETRY_MS : SCAN_PAUSE_MS)
    if (page === undefined) return scan.retry()
    for (const { keyspace, key, record } of page.entries) this.#enqueue(keyspace, key, record)
    scan.advance(page)
  }

  get #queued(): number {
    return this.#waiting.size + this.#expired.size
  }

  /** Queues a record if it is a tombstone or will expire. */
  #enqueue(keyspace: number, key: string, record: StoredRecord): void {
    const endMs = diesAt(record)
    if (endMs === Infinity || this.#owner.options.horizonMs === 0) return
    const definition = this.#owner.definitions.get(keyspace)
    if (definition === undefined || this.#listOf(definition, key)[0] !== this.#owner.index) return
    const name = nameOf(keyspace, key)
    if (this.#waiting.has(name)) return
    if (this.#queued >= WAITING_MAX) {
      this.#isMissed = true
      return
    }
    this.#waiting.set(name, { keyspace, key, dueAtMs: Infinity })
    this.#postpone(name, this.#untilMs(endMs))
  }

  /** The delay until a record that ends at this Unix time is due. It is limited, so a wrong wall clock does no harm. */
  #untilMs(endMs: number): number {
    return Math.min(this.#owner.options.horizonMs, Math.max(0, endMs - this.#wallMs)) + this.#retryMs
  }

  get #retryMs(): number {
    return RETRY_SHARE * this.#owner.options.horizonMs
  }

  #postpone(name: string, ms: number): void {
    const waiting = this.#waiting.get(name)
    if (waiting === undefined) return
    waiting.dueAtMs = this.#nowMs + ms
    this.#nextDueMs = Math.min(this.#nextDueMs, waiting.dueAtMs)
  }

  /** Begins a round with as many due tombstones as fit. */
  #begin(now: Now, step: Step): void {
    const { options, run } = this.#owner
    const lastsMs = Math.min(ROUND * options.horizonMs, ROUND_HEARTBEATS * options.heartbeatMs)
    const id = (run % RUNS) * ROUNDS + (++this.#rounds % ROUNDS)
    const round = new CollectionRound(id, now.monoMs + lastsMs)
    this.#nextDueMs = Infinity
    for (const [name, { keyspace, key, dueAtMs }] of this.#waiting) {
      if (dueAtMs > now.monoMs || round.isFull) {
        this.#nextDueMs = Math.min(this.#nextDueMs, dueAtMs)
        continue
      }
      const candidate = this.#candidate(keyspace, key, now)
      if (candidate === 'gone') this.#waiting.delete(name)
      else if (candidate === 'later') this.#postpone(name, this.#retryMs)
      else if (typeof candidate === 'number') this.#postpone(name, this.#untilMs(candidate))
      else round.add(candidate)
    }
    if (round.size === 0) return
    this.#round = round
    for (const { peer, entries } of round.questions()) step.send(peer, { kind: 'agree', id: round.id, entries })
    if (round.isOver) this.#close(round, now, step)
  }

  /**
   * The candidate for a key. Otherwise `later` if a member is unreachable, `gone` if there is nothing to remove, or the
   * Unix time at which the record expires.
   */
  #candidate(keyspace: number, key: string, now: Now): CollectionCandidate | 'gone' | 'later' | number {
    const { definitions, index, membership, usable } = this.#owner
    const definition = definitions.get(keyspace)
    const record = this.#read(keyspace, key)
    const endMs = record === undefined ? Infinity : diesAt(record)
    if (definition === undefined || record === undefined || endMs === Infinity) return 'gone'
    if (endMs > now.wallMs) return endMs
    if (!isDead(record, now.wallMs)) {
      // The deletion is noted when it is written.
      this.#expired.add(keyspace, key)
      return 'gone'
    }
    const list = this.#listOf(definition, key)
    if (list[0] !== index) return 'gone'
    const replicas = list.filter((replica) => replica !== index)
    const { layout } = membership
    // A call that began before keys moved could still read the copies on their old replicas.
    if (layout.next !== undefined) return 'later'
    const hasOthers = definition.sloppy === true || definition.revised?.hadHints === true || !hasFirstPlacement(layout)
    const others = hasOthers ? presentIn(layout).filter((member) => !list.includes(member)) : []
    if (![...replicas, ...others].every((peer) => usable(peer, now.monoMs))) return 'later'
    const digest = digestOf(record)
    return { keyspace, key, digest, replicas, others, heldMs: this.#held.ask({ keyspace, key, digest }, now.monoMs) }
  }

  /** Ends a round: removes tombstones that all have held for long enough, and postpones the others. */
  #close(round: CollectionRound, now: Now, step: Step): void {
    const { horizonMs } = this.#owner.options
    this.#nowMs = now.monoMs
    this.#round = undefined
    const eligible: CollectionCandidate[] = []
    for (const { candidate, heldMs } of round.results()) {
      const name = nameOf(candidate.keyspace, candidate.key)
      const record = heldMs >= horizonMs ? this.#read(candidate.keyspace, candidate.key) : undefined
      if (record !== undefined && this.#isInPast(record, now)) {
        eligible.push(candidate)
        // If it is not removed here, it is checked again.
        this.#postpone(name, this.#retryMs)
      } else {
        this.#postpone(name, heldMs < 0 ? this.#retryMs : Math.max(this.#retryMs, horizonMs - heldMs))
      }
    }
    const byPeer = new Map<number, HeldKey[]>()
    for (const { keyspace, key, digest, replicas } of eligible) {
      for (const peer of replicas) append(byPeer, peer, { keyspace, key, digest })
    }
    for (const [peer, entries] of byPeer) step.send(peer, { kind: 'reap', id: round.id, entries })
    this.#erase(eligible, now, step)
    step.wakeAt = Math.min(step.wakeAt, this.#nextDueMs)
  }

  #erase(entries: readonly HeldKey[], now: Now, step: Step): void {
    const eligible = new Map<string, RecordWrite>()
    for (const entry of entries) {
      const { keyspace, key, digest } = entry
      if (this.#held.heldMs(entry, now.monoMs) < this.#owner.options.horizonMs) continue
      const record = this.#read(keyspace, key)
      if (record === undefined || digestOf(record) !== digest || !isDead(record, now.wallMs)) continue
      eligible.set(nameOf(keyspace, key), { keyspace, key, record })
    }
    for (const name of eligible.keys()) this.#waiting.delete(name)
    this.#erased += eligible.size
    this.#owner.remove([...eligible.values()], 'collected', step)
  }

  /**
   * Whether the timestamps of a record are in the past. A tombstone from a clock that was ahead is kept until then:
   * otherwise the floor would refuse new writes.
   */
  #isInPast(record: StoredRecord, { wallMs }: Now): boolean {
    const { driftMsMax, horizonMs } = this.#owner.options
    return newestIn(record) <= stampOf(wallMs - Math.min(driftMsMax, horizonMs / 2))
  }

  /**
   * The time for which this member has held the tombstone (or nothing, if it is not a replica of the key); -1 if it
   * holds something else.
   */
  #heldMs(entry: HeldKey, now: Now, step: Step): number {
    const { keyspace, key, digest } = entry
    const definition = this.#owner.definitions.get(keyspace)
    if (definition === undefined || this.#owner.membership.layout.next !== undefined) return -1
    let record: StoredRecord | undefined
    try {
      record = this.#owner.read(keyspace, key)
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error
      return -1
    }
    const isOwn = this.#listOf(definition, key).includes(this.#owner.index)
    const holds = isOwn
      ? record !== undefined && digestOf(record) === digest && isDead(record, now.wallMs)
      : digest === 0 && (record === undefined || this.#erasesLeftover({ keyspace, key, record }, step))
    return holds ? this.#held.ask(entry, now.monoMs) : -1
  }

  /** All replicas of the key hold a tombstone, so a leftover copy is not needed. */
  #erasesLeftover(leftover: RecordWrite, step: Step): boolean {
    if (this.#owner.hints.has(leftover)) return false
    this.#owner.remove([leftover], 'moved', step)
    return true
  }

  /** A damaged record counts as missing, so that it does not block the others. */
  #read(keyspace: number, key: string): StoredRecord | undefined {
    try {
      return this.#owner.read(keyspace, key)
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error
      return undefined
    }
  }

  #continueScan(nowMs: number, step: Step): void {
    if (this.#scan === undefined && this.#isMissed && this.#queued <= WAITING_MAX / 2) {
      this.#isMissed = false
      this.#scan = new ScanCursor(this.#owner.definitions.keys())
      this.#scanAtMs = nowMs + SCAN_PAUSE_MS
    }
    if (this.#scan?.keyspace === undefined) {
      this.#scan = undefined
      return
    }
    if (this.#scan.isWaiting) return
    if (nowMs < this.#scanAtMs) {
      step.wakeAt = Math.min(step.wakeAt, this.#scanAtMs)
      return
    }
    const page = this.#scan.request(++this.#pages)
    if (page === undefined) return
    step.scans.push({
      to: TOMBSTONE_SCAN,
      request: { kind: 'scan', round: 0, prefix: '', limit: SCAN_RECORDS, ...page },
    })
  }

  #listOf(definition: KeyspaceDefinition, key: string): readonly number[] {
    return this.#owner.placements.of(definition).listOf(key).replicas
  }
}

function nameOf(keyspace: number, key: string): string {
  return `${keyspace}/${key}`
}
