/**
 * Offers the *leftovers* of this replica, and erases those that get all receipts. A leftover is the record of a key that has other
 * replicas: the key has moved away, or the record belonged to a hint.
 *
 * After a move it walks over all records, page by page, while the replica serves. Single leftovers are found by their names. A
 * member that leaves erases nothing: its host decides about the whole directory.
 */
import { QuorateError } from '../base/errors.ts'
import { recordSizeBytes } from '../model/hash-tree/session-message.ts'
import { hasRole, isPresent, type ClusterLayout } from '../model/membership/layout.ts'
import { isIn, NO_MEMBERS, setOf } from '../model/membership/member-set.ts'
import type { LayoutChange, Membership } from '../model/membership/membership.ts'
import { partitionOf, type Placements } from '../model/membership/placement.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import { digestOf } from '../model/records/merge.ts'
import { numbersRecord, writeOwn } from '../model/records/own-records.ts'
import type { RecordWrite } from '../model/records/record.ts'
import { ScanCursor, type RecordPage } from '../model/records/scan-cursor.ts'
import type { Records } from '../model/records/storage-view.ts'
import { OFFERED_MAX } from '../protocol/offer-message.ts'
import type { Address, Now, Step } from '../protocol/step.ts'
import { FORCED_GAP } from '../reconfiguration/change-requests.ts'
import type { Remove } from '../tombstones/record-remover.ts'
import type { OfferResult, OfferSender } from './offer-sender.ts'
import { OfferCounts, URGENT_PAUSE_BEATS } from './offer-counts.ts'
import { debtOf } from '../model/membership/owed-writes.ts'
import type { ReplicaStanding } from '../recovery/standing.ts'

type LeftoverKey = Pick<RecordWrite, 'keyspace' | 'key'>

export interface LeftoversConfig {
  readonly index: number
  readonly boot: { readonly incarnation: number }
  readonly membership: Membership
  readonly options: { readonly heartbeatMs: number }
  /** The replica's own records at the start. */
  readonly own: readonly RecordWrite[]
  /** Registered definitions by fingerprint. */
  readonly definitions: ReadonlyMap<number, KeyspaceDefinition>
  readonly placements: Placements
  readonly records: Records
  readonly hints: { has(name: LeftoverKey): boolean }
  readonly standing: Pick<ReplicaStanding, 'isTrusted'>
  readonly sender: Pick<OfferSender, 'offer' | 'hasRoom'>
  readonly usable: (replica: number, nowMs: number) => boolean
  readonly remove: Remove
}

/** The address to which pages of the scan are returned. */
export const LEFTOVER_SCAN: Address = -5

/** Stored while leftovers may remain. */
const DUE_KEY = '/moved'
/** Beyond so many names, a walk finds the leftovers. */
const NAMES_MAX = 16_384
const PAGE_BYTES = 1_048_576
/** Calls get the event loop for this long between two pages. */
const PAUSE_MS = 1
/** The delay before a page that could not be read is requested again. */
const RETRY_MS = 5_000

interface Pass {
  /** A walk, or names in the order of their keyspaces. */
  readonly source: ScanCursor | LeftoverKey[]
  readonly counts: OfferCounts
  /** `Infinity` while a page is read. */
  nextAtMs: number
  /** The pages that are being offered, and whether they are the last. */
  open: number
  isRead: boolean
}

export class Leftovers {
  /** The result of the last walk since this member has given up its keys. */
  handover: OfferCounts | undefined
  readonly #config: LeftoversConfig
  readonly #names = new Map<string, LeftoverKey>()
  #isDue: boolean
  #needsWalk: boolean
  #pass: Pass | undefined
  #pages = 0
  #pausedAtMs: number | undefined
  #pauseBeats = 1
  #reached = NO_MEMBERS
  #hasWarned = false

  constructor(config: LeftoversConfig) {
    this.#config = config
    this.#isDue = config.own.some(({ key }) => key === DUE_KEY)
    this.#needsWalk = this.#isDue || this.#isOutIn(config.membership.layout)
  }

  /** True if leftovers may remain. */
  get isDue(): boolean {
    return this.#isDue
  }

  /** True while this member leaves, and may have records that no other replica has. */
  get isHandingOver(): boolean {
    return this.#isOutIn(this.#config.membership.layout) && this.handover?.unplaced !== 0
  }

  /** The name of this member's debt, if it has returned before its removal and has receipts for all its records. */
  get paidDebt(): string | undefined {
    const { boot, membership } = this.#config
    const isPaid = this.#isOutIn(membership.layout) && this.handover?.left === 0
    return isPaid ? debtOf(membership.layout, boot.incarnation)?.name : undefined
  }

  #isOutIn(layout: ClusterLayout): boolean {
    const { index } = this.#config
    return layout.members[index]?.isLeaving === true && !hasRole(layout, index)
  }

  reconfigured({ before, hasMoved }: Pick<LayoutChange, 'before' | 'hasMoved'>, step: Step): void {
    const { index, membership } = this.#config
    const [wasOut, isOut] = [this.#isOutIn(before), this.#isOutIn(membership.layout)]
    if (!isPresent(membership, index)) this.#pass = undefined
    // The moves of others do not void the receipts of a member that leaves: each replica passes on what it has confirmed.
    if (!isPresent(membership, index) || (wasOut === isOut && (isOut || !hasMoved))) return
    this.#pass = this.#pausedAtMs = this.handover = undefined
    this.#needsWalk = true
    // Calls that began under joint quorums may still write here.
    this.#pauseBeats = isOut ? 0 : 1
    this.#setDue(true, step)
  }

  /** This record has become a leftover. */
  add(name: LeftoverKey, step: Step): void {
    this.#remember(name)
    this.#pauseBeats = Math.min(this.#pauseBeats, URGENT_PAUSE_BEATS)
    this.#setDue(true, step)
  }

  #remember({ keyspace, key }: LeftoverKey): void {
    if (this.#names.size < NAMES_MAX) this.#names.set(`${keyspace}/${key}`, { keyspace, key })
    else this.#needsWalk = true
  }

  #setDue(isDue: boolean, step: Step): void {
    if (isDue !== this.#isDue) writeOwn(DUE_KEY, isDue ? numbersRecord(1, []) : undefined, step)
    this.#isDue = isDue
  }

  tick(now: Now, step: Step): void {
    const { index, membership, standing } = this.#config
    // Data that no peer has confirmed may be an older copy, with keys that were deleted since.
    if (!standing.isTrusted || !isPresent(membership, index)) return
    const pass = (this.#pass ??= this.#begin(now.monoMs, step))
    if (pass === undefined || (pass.open > 0 && (pass.isRead || !this.#config.sender.hasRoom))) return
    if (now.monoMs >= pass.nextAtMs) this.#continue(pass, now, step)
    step.wakeAt = Math.min(step.wakeAt, pass.nextAtMs)
  }

  #begin(nowMs: number, step: Step): Pass | undefined {
    const { membership, definitions, options, usable } = this.#config
    const { layout } = membership
    if (!this.#needsWalk && this.#names.size === 0) return undefined
    const isOut = this.#isOutIn(layout)
    if (layout.next !== undefined && !isOut) return undefined
    const reached = setOf(layout.now.holders.filter((holder) => usable(holder, nowMs)))
    if ((reached & ~this.#reached) !== NO_MEMBERS) this.#pauseBeats = Math.min(this.#pauseBeats, 1)
    this.#reached = reached
    const atMs = (this.#pausedAtMs ??= nowMs) + this.#pauseBeats * options.heartbeatMs
    if (nowMs < atMs) {
      step.wakeAt = Math.min(step.wakeAt, atMs)
      return undefined
    }
    const names = [...this.#names.values()].toSorted((a, b) => a.keyspace - b.keyspace)
    const source = this.#needsWalk || isOut ? new ScanCursor(definitions.keys()) : names
    this.#needsWalk = false
    this.#names.clear()
    return { source, counts: new OfferCounts(), nextAtMs: nowMs, open: 0, isRead: false }
  }

  #continue(pass: Pass, now: Now, step: Step): void {
    const { source } = pass
    if (Array.isArray(source) && source.length > 0) return this.#offer(pass, this.#takePage(source), now, step)
    const page = Array.isArray(source) ? undefined : source.request(++this.#pages)
    pass.isRead = page === undefined
    if (pass.isRead && pass.open > 0) return
    pass.nextAtMs = Infinity
    if (page === undefined) return this.#end(pass, step)
    step.scans.push({ to: LEFTOVER_SCAN, request: { kind: 'scan', round: 0, prefix: '', limit: OFFERED_MAX, ...page } })
  }

  #takePage(names: LeftoverKey[]): readonly RecordWrite[] {
    const { keyspace } = names.at(-1) as LeftoverKey
    const page: RecordWrite[] = []
    for (let count = 0, sizeBytes = 0; count < OFFERED_MAX && sizeBytes < PAGE_BYTES; count++) {
      if (names.at(-1)?.keyspace !== keyspace) break
      if (count > 0 && this.#config.records.diskReads?.isSpent === true) break
      const write = this.#leftover(names.pop() as LeftoverKey)
      if (write === undefined) continue
      page.push(write)
      sizeBytes += recordSizeBytes(write)
    }
    return page
  }

  /** The host has read a page; `undefined` if it could not be read. */
  paged(id: number, page: RecordPage | undefined, now: Now, step: Step): void {
    const pass = this.#pass
    if (pass === undefined || Array.isArray(pass.source) || !pass.source.expects(id)) return
    if (page === undefined) {
      pass.nextAtMs = now.monoMs + RETRY_MS
      return pass.source.retry()
    }
    pass.source.advance(page)
    if (this.#isOutIn(this.#config.membership.layout)) pass.counts.damaged += page.damaged?.length ?? 0
    const leftovers = page.entries.filter((entry) => this.#isLeftover(entry))
    this.#offer(pass, leftovers, now, step)
  }

  #offer(pass: Pass, records: readonly RecordWrite[], now: Now, step: Step): void {
    const { sender, membership } = this.#config
    const about = {
      isDurable: this.#config.records.durable === true,
      mayLackChosen: membership.layout.number >= FORCED_GAP,
    }
    const done = (result: OfferResult, { monoMs }: Now, then: Step): void => {
      if (this.#pass !== pass) return
      pass.counts.add(result)
      pass.open--
      then.wakeAt = Math.min(then.wakeAt, monoMs + PAUSE_MS)
      this.#erase(records, result, then)
    }
    pass.open++
    pass.nextAtMs = now.monoMs + PAUSE_MS
    step.wakeAt = Math.min(step.wakeAt, pass.nextAtMs)
    sender.offer(
      { ...about, keyspace: records[0]?.keyspace ?? 0, source: 'member', seen: [], records },
      done,
      now,
      step,
    )
  }

  /** A record that has changed since it was offered needs new receipts. */
  #erase(offered: readonly RecordWrite[], { fates }: OfferResult, step: Step): void {
    const isOut = this.#isOutIn(this.#config.membership.layout)
    const erased = offered.flatMap((write, at) => {
      if (fates[at] === 'diverged' || (fates[at] === 'safe' && isOut)) return []
      const stored = fates[at] === 'safe' ? this.#leftover(write) : undefined
      if (stored !== undefined && digestOf(stored.record) === digestOf(write.record)) return [stored]
      this.#remember(write)
      return []
    })
    this.#config.remove(erased, 'moved', step)
  }

  #end({ counts }: Pass, step: Step): void {
    const isOut = this.#isOutIn(this.#config.membership.layout)
    this.#pass = this.#pausedAtMs = undefined
    this.#pauseBeats = counts.waiting === 0 ? 1 : counts.pauseAfter(this.#pauseBeats)
    if (isOut) this.handover = counts
    else this.#setDue(this.#needsWalk || this.#names.size > 0, step)
    if (counts.safe > 0 && !isOut)
      step.logs.push({ state: 'erased', count: counts.safe, why: 'other replicas have these keys now' })
    // A replica that restarts is no reason for a warning.
    const isStuck = this.#pauseBeats >= URGENT_PAUSE_BEATS
    if (isStuck && !this.#hasWarned)
      step.logs.push({ state: 'kept', count: counts.waiting, why: `their keys have other replicas, and ${counts.why}` })
    this.#hasWarned = counts.waiting > 0 && (this.#hasWarned || isStuck)
  }

  /** Whether the key has only other replicas. Records of unknown keyspaces are kept. */
  hasMoved({ keyspace, key }: LeftoverKey): boolean {
    const { index, definitions, placements } = this.#config
    const definition = definitions.get(keyspace)
    return definition !== undefined && !isIn(placements.of(definition).holdersOf(partitionOf(key)), index)
  }

  /** The records of hints are delivered by hint-offers.ts, unless this member leaves. */
  #isLeftover(name: LeftoverKey): boolean {
    const { membership, hints } = this.#config
    if (!this.hasMoved(name)) return false
    return this.#isOutIn(membership.layout) || !hints.has(name)
  }

  /** The record as it is stored now, if it is a leftover and can be read. */
  #leftover({ keyspace, key }: LeftoverKey): RecordWrite | undefined {
    try {
      const record = this.#isLeftover({ keyspace, key }) ? this.#config.records.read(keyspace, key) : undefined
      return record && { keyspace, key, record }
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error
      return undefined
    }
  }
}
