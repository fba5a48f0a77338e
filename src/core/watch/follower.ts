/**
 * One watcher: what to read next, what of it is news, and from where a later watcher can go on.
 *
 * It first reads the present state, then the keys that have changed. It keeps names of changed keys and not their values,
 * and the host reads a key only when the application takes it. So a slow reader gets the latest state of each key, and
 * changes in between are joined.
 *
 * Keys are read in batches. Those that change meanwhile belong to the next batch, and a later watcher goes on from where the
 * last complete batch ended: it may tell some changes again, and misses none.
 *
 * With `remembers`, the watcher knows all keys that it has told. It then closes a gap by itself: it reads everything again,
 * and tells the differences. Otherwise it tells the gap, and the present state after it.
 */
import type { KeyChange } from '../protocol/message.ts'
import type { LogPosition, WatchedRange } from './listener.ts'

/** From where a later watcher can go on. */
export interface Progress {
  readonly positions: readonly LogPosition[]
  /** The last key of the present state that was told. Omitted once it is complete. */
  readonly after?: string | undefined
  /**
   * No value that was told expires earlier, in Unix milliseconds. Expiry changes no record, so replicas do not tell it: a later
   * watcher reports a gap at this time. Omitted if all values stay.
   */
  readonly expires?: number | undefined
}

/** What the host does next: read a page of the range, read keys, or tell the application. */
export type Task =
  | { readonly kind: 'scan'; readonly after: string }
  | { readonly kind: 'read'; readonly keys: readonly string[] }
  | { readonly kind: 'gap' }
  | { readonly kind: 'synced' }

export interface FollowerPlan extends WatchedRange {
  readonly remembers: boolean
  /** Whether versions are revisions, as in a CP keyspace. */
  readonly hasRevisions: boolean
  /** Where the listener is now. */
  readonly positions: () => readonly LogPosition[]
  /** Where an earlier watcher has stopped. */
  readonly from?: Progress | undefined
}

/** What was read for a key: 0 if there is nothing. */
export interface KeyState {
  /** As in `KeyChange`. */
  readonly version: number
  /** When the value ends, in Unix milliseconds. */
  readonly expires?: number | undefined
}

/** A revision that a replica has told, and that reads do not show yet. */
interface Awaited {
  readonly version: number
  /** When to read again, after the next read that does not show it. */
  readonly afterMs: number
}

/** A revision that was awaited when a read did not show it. */
interface Owed {
  readonly version: number
  /** Where a later watcher has to begin to be told of it. */
  readonly since: readonly LogPosition[]
}

/** The first pause before a revision is looked for again. It doubles, up to the longest one. */
const AGAIN_MS = 25
const AGAIN_MS_MAX = 6_400
/** Keys that are read together. */
const READ_KEYS = 64
/** Keys that have changed and were not read yet. With more, everything is read again. */
const CHANGED_MAX = 100_000
/** Keys whose last state is known without `remembers`, so that it is not told again. */
const RECENT_MAX = 65_536
const FORGOTTEN_AT_ONCE = 1_024

export class Follower {
  /** Keys whose last told state is known, and its version. */
  readonly #told = new Map<string, number>()
  readonly #plan: FollowerPlan
  /** When keys have to be read again, in Unix milliseconds. */
  readonly #due = new Map<string, number>()
  /** When the told values expire, and a time that none of these is before. */
  readonly #expiries = new Map<string, number>()
  #expiresAtMs = Infinity
  /** The same time for what an earlier watcher has told, of which this one knows no keys. */
  #inheritedExpiryMs: number
  readonly #awaited = new Map<string, Awaited>()
  /** The oldest is first. */
  readonly #owed = new Map<string, Owed>()
  #changed = new Set<string>()
  #batch: string[] = []
  /** Keys that were given out to be read and have not passed yet. */
  #left = 0
  /** Up to where changes are in batches before, and in this one. */
  #confirmed: readonly LogPosition[]
  #sealed: readonly LogPosition[]
  /** The page to read next, and the last key that was told of it. */
  #scanAfter: string | undefined
  #passedKey: string | undefined
  /** Known keys that the present state has not shown yet. */
  #unseen = new Set<string>()
  /** Changes can be told before. They wait: a position after them must not stand for a present state that was not read. */
  #hasBegun = false
  #isSyncDue = false
  #isGapDue = false
  #dueAtMs = Infinity
  #wallMs = 0

  constructor(plan: FollowerPlan) {
    this.#plan = plan
    this.#confirmed = this.#sealed = plan.from?.positions ?? []
    this.#passedKey = plan.from?.after
    this.#inheritedExpiryMs = plan.from?.expires ?? Infinity
  }

  /** The number of keys that it remembers. */
  get size(): number {
    return this.#told.size
  }

  /** When `tick` has to be called, in Unix milliseconds. */
  get dueAtMs(): number {
    return this.#isGapDue ? this.#dueAtMs : Math.min(this.#dueAtMs, this.#inheritedExpiryMs)
  }

  get progress(): Progress {
    const [oldest] = this.#owed.values()
    const [positions, after] = [oldest?.since ?? this.#confirmed, this.#passedKey]
    const expires = Math.min(this.#expiresAtMs, this.#inheritedExpiryMs)
    return { positions, ...(after !== undefined && { after }), ...(expires !== Infinity && { expires }) }
  }

  /** The listener has begun. */
  began(isGap: boolean): void {
    const { from } = this.#plan
    this.#hasBegun = true
    if (from !== undefined && isGap) this.gap()
    else if (from === undefined) this.#readAll(this.#plan.positions(), '')
    else if (from.after !== undefined) this.#readAll(from.positions, from.after)
  }

  changed(changes: readonly KeyChange[]): void {
    for (const { key, version } of changes) {
      if (this.#told.get(key) === version) continue
      this.#changed.add(key)
      if (this.#plan.hasRevisions) this.#awaited.set(key, { version, afterMs: AGAIN_MS })
    }
    if (this.#changed.size > CHANGED_MAX) this.gap()
  }

  /** Changes were missed, or are too many. */
  gap(): void {
    this.#isGapDue = true
  }

  /** Takes up the keys that have to be read again by now: values have ended, or revisions are awaited. */
  tick(wallMs: number): void {
    this.#wallMs = wallMs
    if (wallMs >= this.#inheritedExpiryMs) this.gap()
    if (wallMs < this.#dueAtMs) return
    this.#dueAtMs = Infinity
    for (const [key, atMs] of this.#due) {
      if (atMs > wallMs) {
        this.#dueAtMs = Math.min(this.#dueAtMs, atMs)
        continue
      }
      this.#due.delete(key)
      this.#changed.add(key)
    }
  }

  /** `undefined` if there is nothing to do before the next change. */
  next(): Task | undefined {
    if (!this.#hasBegun) return undefined
    if (this.#isGapDue) {
      this.#isGapDue = false
      this.#expiries.clear()
      this.#expiresAtMs = this.#inheritedExpiryMs = Infinity
      this.#readAll(this.#plan.positions(), '')
      if (!this.#plan.remembers) {
        this.#told.clear()
        return { kind: 'gap' }
      }
    }
    if (this.#scanAfter !== undefined) return { kind: 'scan', after: this.#scanAfter }
    if (this.#batch.length > 0) return this.#read()
    if (this.#isSyncDue) {
      this.#isSyncDue = false
      return { kind: 'synced' }
    }
    if (this.#changed.size === 0) return undefined
    this.#batch = [...this.#changed]
    this.#changed = new Set()
    this.#sealed = this.#plan.positions()
    return this.#read()
  }

  #read(): Task {
    const keys = this.#batch.splice(0, READ_KEYS)
    this.#left = keys.length
    return { kind: 'read', keys }
  }

  /** Reads the present state after a key. What changes after these positions is told apart. */
  #readAll(positions: readonly LogPosition[], after: string): void {
    const { isKey, prefix, remembers } = this.#plan
    // Keys up to `after` may be among those that have changed.
    if (after === '') this.#changed = new Set()
    this.#batch = isKey ? [prefix] : []
    this.#scanAfter = isKey ? undefined : after
    this.#passedKey = after
    this.#confirmed = this.#sealed = positions
    this.#isSyncDue = true
    if (remembers) this.#unseen = new Set(this.#told.keys())
  }

  /** A page was read and told. `next` is the key after which the next one begins; `undefined` for the last page. */
  scanned(next: string | undefined): void {
    this.#scanAfter = this.#passedKey = next
    if (next !== undefined) return
    for (const key of this.#unseen) this.#changed.add(key)
    this.#unseen.clear()
  }

  /**
   * A key was read, in the order in which it was asked for. Returns whether the application has to be told; `progress` is
   * then that after this key.
   */
  passed(key: string, { version, expires }: KeyState): boolean {
    const againAtMs = this.#plan.hasRevisions ? this.#lookAgainAt(key, version) : undefined
    const dueAtMs = Math.min(againAtMs ?? Infinity, expires ?? Infinity)
    if (expires === undefined) this.#expiries.delete(key)
    else this.#expiries.set(key, expires)
    this.#expiresAtMs = Math.min(this.#expiresAtMs, expires ?? Infinity)
    if (this.#scanAfter !== undefined) this.#passedKey = key
    else if (--this.#left === 0 && this.#batch.length === 0) {
      this.#confirmed = this.#sealed
      this.#passedKey = undefined
      if (this.#expiresAtMs <= this.#wallMs) this.#expiresAtMs = earliestOf(this.#expiries.values())
    }
    this.#unseen.delete(key)
    if (dueAtMs === Infinity) this.#due.delete(key)
    else {
      this.#due.set(key, dueAtMs)
      this.#dueAtMs = Math.min(this.#dueAtMs, dueAtMs)
    }
    return this.#isNews(key, version)
  }

  /**
   * Replicas tell a state when they accept it, and a leader knows only later that it is chosen. A read in between shows the
   * state before. The leader's replica then tells the key again, unless it has ended; so the key is read again in any case.
   * A state that was never chosen is given up.
   */
  #lookAgainAt(key: string, version: number): number | undefined {
    const awaited = this.#awaited.get(key)
    if (awaited === undefined) return undefined
    if (isShown(awaited.version, version) || awaited.afterMs > AGAIN_MS_MAX) {
      this.#awaited.delete(key)
      this.#owed.delete(key)
      return undefined
    }
    const owed = this.#owed.get(key)
    if (owed === undefined || isShown(owed.version, version)) {
      this.#owed.delete(key)
      this.#owed.set(key, { version: awaited.version, since: this.#confirmed })
    }
    this.#awaited.set(key, { ...awaited, afterMs: 2 * awaited.afterMs })
    return this.#wallMs + awaited.afterMs
  }

  #isNews(key: string, version: number): boolean {
    const { isKey, remembers } = this.#plan
    const before = this.#told.get(key)
    if (before === version) return false
    // The present state names no keys without a value, except for a key that the application has asked for.
    const isListed = remembers || this.#scanAfter !== undefined
    if (isListed && !isKey && version === 0) return this.#told.delete(key)
    this.#told.delete(key)
    this.#told.set(key, version)
    if (!remembers && this.#told.size > RECENT_MAX) this.#forgetOldest()
    return true
  }

  /** Many at once, since finding the oldest takes long after deletions (base/recent-map.ts). */
  #forgetOldest(): void {
    for (const key of this.#told.keys()) {
      if (this.#told.size <= RECENT_MAX - FORGOTTEN_AT_ONCE) return
      this.#told.delete(key)
    }
  }
}

/** Whether a read that found version `found` shows this one, or a later one. */
function isShown(version: number, found: number): boolean {
  return found === version || (version > 0 && found > version)
}

function earliestOf(times: Iterable<number>): number {
  let earliest = Infinity
  for (const time of times) earliest = Math.min(earliest, time)
  return earliest
}
