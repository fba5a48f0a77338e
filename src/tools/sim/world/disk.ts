/**
 * The simulated disk of one replica. Changes are visible at once, and durable after a flush, which takes time.
 *
 * One flush runs at a time, and later changes are part of the next one. After a crash the changes of earlier flushes
 * remain, and a prefix of the running one. The change after the prefix is torn: its checksum is wrong, so it does not
 * count.
 */
import { belowStartOf, type PageStart } from '../../../core/model/records/scan-start.ts'
import type { Random } from '../../../core/base/random.ts'
import { compareKeys } from '../../../core/base/key-order.ts'
import { isDead } from '../../../core/model/records/tombstone.ts'
import type { RecordChange, RecordWrite, StoredRecord } from '../../../core/model/records/record.ts'
import { HINTS_KEYSPACE } from '../../../core/hints/hint.ts'
import { readBootRecord, readSelf } from '../../../core/recovery/boot-counter.ts'
import type { Records } from '../../../core/model/records/storage-view.ts'
import { OWN_KEYSPACE } from '../../../core/model/records/own-records.ts'
import type { ScannedPage } from '../../../core/replica/own-scans.ts'
import type { Scan, ScanLive } from '../../../core/protocol/message.ts'
import { indexOver, lookUpIn, takeNamed, type Found } from '../../../core/model/hash-tree/record-lookup.ts'
import type { LookupEffect } from '../../../core/protocol/step.ts'
import { Audit } from './audit.ts'

/** The latest change of each key. */
type Shelf = Map<string, RecordChange>

/** A copy of a disk. */
export interface DiskCopy {
  readonly incarnation: number
  readonly safe: ReadonlyMap<number, Shelf>
  /** The replica's boot counter when the copy was made. */
  readonly bootCounter: number
}

export class SimDisk implements Records {
  /** The incarnation of the data, from which the actors of the replica's dots derive. */
  incarnation: number
  /** How many times it was replaced by an older copy. */
  restored = 0
  /** The number of changes, and of durable ones. */
  staged = 0
  flushed = 0
  readonly durable = true
  /** Whether the last result of `read` is not durable yet. */
  touchedStaged = false
  /** Each is called once `needs` staged changes are durable. */
  readonly #commits: { readonly needs: number; readonly done: () => void }[] = []
  /** The keys of a shelf in order, until it gets another. Some may have left it. */
  readonly #sorted = new WeakMap<Shelf, readonly string[]>()
  readonly #random: Random
  /** Includes removals until they are durable. */
  #visible = new Map<number, Shelf>()
  /** The durable records, without removals. */
  #safe = new Map<number, Shelf>()
  /** The changes in the running flush, and the later ones. */
  #flushing: readonly RecordChange[] = []
  #waiting: RecordChange[] = []
  #audit: Audit | undefined

  constructor(random: Random) {
    this.#random = random
    this.incarnation = random.identity()
  }

  read(keyspace: number, key: string): StoredRecord | undefined {
    const change = this.#visible.get(keyspace)?.get(key)
    this.touchedStaged = change !== this.#safe.get(keyspace)?.get(key)
    return change?.record
  }

  /** A page of records in key order. */
  scan(request: Scan | ScanLive): ScannedPage {
    const entries: RecordWrite[] = []
    for (const entry of this.inOrder(request)) {
      if (request.kind === 'scan-live' && isDead(entry.record, request.wallMs)) continue
      if (entries.length >= request.limit) return { entries, done: false }
      entries.push(entry)
    }
    return { entries, done: true }
  }

  /** The records of a range, in the order of its scan. */
  *inOrder(range: PageStart & { readonly keyspace: number }): Generator<RecordWrite, void> {
    const { keyspace, prefix, isReverse = false } = range
    const isBelow = belowStartOf(range)
    const shelf = this.#visible.get(keyspace)
    if (shelf === undefined) return
    const keys = this.#sorted.get(shelf) ?? [...shelf.keys()].toSorted(compareKeys)
    this.#sorted.set(shelf, keys)
    let [low, high] = [0, keys.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (isBelow(keys[middle] as string)) low = middle + 1
      else high = middle
    }
    let at = isReverse ? low - 1 : low
    for (let key = keys[at]; key?.startsWith(prefix) === true; key = keys[isReverse ? --at : ++at]) {
      const record = shelf.get(key)?.record
      if (record !== undefined) yield { keyspace, key, record }
    }
  }

  /** Looks up records by hash position or by name. */
  lookUp({ lookup, keyspaces }: Pick<LookupEffect, 'lookup' | 'keyspaces'>): Found {
    if (lookup.kind === 'named')
      return takeNamed(
        lookup,
        lookup.names.map(({ keyspace, key }) => this.read(keyspace, key)),
      )
    return lookUpIn(indexOver(keyspaces.flatMap((keyspace) => recordsIn(this.#visible, keyspace))), lookup)
  }

  own(): readonly RecordWrite[] {
    return recordsIn(this.#visible, OWN_KEYSPACE)
  }

  /** The replica's own records that are durable. */
  durableOwn(): readonly RecordWrite[] {
    return recordsIn(this.#safe, OWN_KEYSPACE)
  }

  /** The keys of all hints. */
  hints(): readonly string[] {
    return recordsIn(this.#visible, HINTS_KEYSPACE).map(({ key }) => key)
  }

  /** Like `stage`, for a replica without deliberate faults. Throws a `Violation` if the change breaks an invariant. */
  stageAudited(change: RecordChange): void {
    this.#audit ??= new Audit(this.incarnation)
    this.#audit.staged(change, this.#visible.get(change.keyspace)?.get(change.key)?.record)
    this.stage(change)
  }

  stage(change: RecordChange): void {
    this.#show(change)
    this.#waiting.push(change)
    this.staged++
  }

  /** Calls back once everything staged so far is durable: at once, or when the process learns of it (`report`). */
  commit(done: () => void): void {
    if (this.flushed === this.staged) done()
    else this.#commits.push({ needs: this.staged, done })
  }

  /** Calls back the commits that have become durable. */
  report(): void {
    for (let next = this.#commits[0]; next !== undefined && next.needs <= this.flushed; next = this.#commits[0]) {
      this.#commits.shift()
      next.done()
    }
  }

  /** Whether a commit is waiting. As in production, no flush begins without one. */
  get isAsked(): boolean {
    return this.#commits.length > 0
  }

  get isFlushing(): boolean {
    return this.#flushing.length > 0
  }

  /** Starts a flush of all waiting changes. Returns false if there are none. */
  beginFlush(): boolean {
    if (this.#waiting.length === 0) return false
    this.#flushing = this.#waiting
    this.#waiting = []
    return true
  }

  endFlush(): void {
    for (const change of this.#flushing) this.#keep(change)
    this.flushed += this.#flushing.length
    this.#flushing = []
  }

  /** The process ends. Only durable records remain. */
  crash(): void {
    const survivors = this.#flushing.slice(0, this.#random.below(this.#flushing.length + 1))
    for (const change of survivors) this.#keep(change)
    this.#flushing = []
    this.#waiting = []
    this.#commits.length = 0
    this.#visible = copyOf(this.#safe)
    this.flushed = this.staged
  }

  /** Replaces a durable record without the replica's knowledge. The process must be down. */
  replace(change: RecordChange): void {
    this.#show(change)
    this.#keep(change)
  }

  /** Replaces every durable record by the result of `amended`. No changes may be waiting. */
  amend(amended: (record: StoredRecord) => StoredRecord): void {
    for (const shelf of this.#safe.values()) {
      for (const [key, change] of shelf) {
        if (change.record !== undefined) shelf.set(key, { ...change, record: amended(change.record) })
      }
    }
    this.#visible = copyOf(this.#safe)
  }

  /** All data is lost. The disk gets a new incarnation. */
  wipe(): void {
    this.forget()
    this.incarnation = this.#random.identity()
  }

  /** Copies the durable records for a later `restore`. */
  copy(): DiskCopy {
    return {
      incarnation: this.incarnation,
      safe: copyOf(this.#safe),
      bootCounter: this.#bootCounterOf(this.durableOwn()),
    }
  }

  /** Replaces all data by an older copy. The process must be down. */
  restore({ incarnation, safe }: DiskCopy): void {
    this.forget()
    this.restored++
    this.incarnation = incarnation
    this.#safe = copyOf(safe)
    this.#visible = copyOf(safe)
  }

  /** The highest boot counter that it has stored for an incarnation of another replica; 0 if there is none. */
  remembers(replica: string, incarnation: number): number {
    for (const write of this.durableOwn()) {
      const known = readBootRecord(write)
      if (known?.memberId === replica && known.boot.incarnation === incarnation) return known.boot.bootCounter
    }
    return 0
  }

  #bootCounterOf(own: readonly RecordWrite[]): number {
    for (const write of own) {
      const self = readSelf(write)
      if (self !== undefined) return self.bootCounter
    }
    return 0
  }

  /** All data is lost, but the incarnation stays. */
  forget(): void {
    this.#audit = undefined
    this.#flushing = []
    this.#waiting = []
    this.#visible = new Map()
    this.#safe = new Map()
    this.flushed = this.staged
  }

  #show(change: RecordChange): void {
    const shelf = shelfOf(this.#visible, change.keyspace)
    if (!shelf.has(change.key)) this.#sorted.delete(shelf)
    shelf.set(change.key, change)
  }

  /** Makes a change durable. A durable removal leaves nothing behind, unless the key has changed since. */
  #keep(change: RecordChange): void {
    const { keyspace, key, record } = change
    const safe = shelfOf(this.#safe, keyspace)
    this.#audit?.flushed(change)
    if (record !== undefined) safe.set(key, change)
    else {
      safe.delete(key)
      const visible = shelfOf(this.#visible, keyspace)
      if (visible.get(key) === change) visible.delete(key)
    }
  }
}

function recordsIn(shelves: ReadonlyMap<number, Shelf>, keyspace: number): readonly RecordWrite[] {
  const changes = [...(shelves.get(keyspace)?.values() ?? [])]
  return changes.flatMap(({ key, record }) => (record === undefined ? [] : [{ keyspace, key, record }]))
}

function copyOf(shelves: ReadonlyMap<number, Shelf>): Map<number, Shelf> {
  return new Map([...shelves].map(([keyspace, shelf]) => [keyspace, new Map(shelf)]))
}

function shelfOf(shelves: Map<number, Shelf>, keyspace: number): Shelf {
  let shelf = shelves.get(keyspace)
  if (shelf === undefined) shelves.set(keyspace, (shelf = new Map()))
  return shelf
}
