/**
 * The state of one watcher: what to read next, which results are new, and where a later watcher can resume.
 *
 * It first reads the current state, then the keys that have changed. It keeps the names of changed keys, not their
 * values, and the host reads a key only when the application takes it. So a slow reader gets the latest state of each
 * key, and intermediate changes are coalesced.
 *
 * Keys are read in batches. Keys that change meanwhile belong to the next batch. A later watcher resumes at the end of
 * the last complete batch, so it may repeat changes, but misses none.
 *
 * With `remembers`, the watcher knows all keys that it has emitted, and closes a gap by itself: it reads everything
 * again and emits the differences. Otherwise it emits the gap, followed by the current state.
 */
import type { KeyChange } from '../protocol/message.ts'
import type { LogPosition, WatchedRange } from './listener.ts'

/** The point at which a later watcher can resume. */
export interface Progress {
  readonly positions: readonly LogPosition[]
  /** The last emitted key of the initial read. Omitted once that is complete. */
  readonly after?: string | undefined
  /**
   * The earliest expiry of any emitted value, in Unix milliseconds. Expiry changes no record, so replicas do not report
   * it, and a later watcher reports a gap at this time. Omitted if no value expires.
   */
  readonly expires?: number | undefined
}

/** The host's next task: read a page of the range, read keys, or emit an event. */
export type Task =
  | { readonly kind: 'scan'; readonly after: string }
  | { readonly kind: 'read'; readonly keys: readonly string[] }
  | { readonly kind: 'gap' }
  | { readonly kind: 'synced' }

export interface FollowerPlan extends WatchedRange {
  readonly remembers: boolean
  /** Leaves out the initial state. With `remembers` it is still read, for the expiry times and for closing gaps. */
  readonly isChangesOnly?: boolean
  /** Whether versions are revisions, as in a CP keyspace. */
  readonly hasRevisions: boolean
  /** The listener's current positions. */
  readonly positions: () => readonly LogPosition[]
  /** The progress of an earlier watcher. */
  readonly from?: Progress | undefined
}

/** The result of reading a key. The version is 0 if the key has no value. */
export interface KeyState {
  /** As in `KeyChange`. */
  readonly version: number
  /** The expiry time, in Unix milliseconds. */
  readonly expires?: number | undefined
}

/** A revision that a replica has reported, and that reads do not show yet. */
interface AwaitedRevision {
  readonly version: number
  /** The delay before the next read, if this one does not show it. */
  readonly afterMs: number
}

/** A revision that was awaited when a read did not show it. */
interface MissedRevision {
  readonly version: number
  /** The positions at which a later watcher has to start in order to see it. */
  readonly since: readonly LogPosition[]
}

/** The initial delay before a key is read again for an awaited revision. It doubles, up to the maximum. */
const REREAD_MS = 25
const REREAD_MS_MAX = 6_400
/** Keys that are read together. */
const READ_KEYS = 1_024
/** Keys that have changed and were not read yet. With more, everything is read again. */
const CHANGED_MAX = 100_000
/** Without `remembers`: the number of keys whose last version is kept, to suppress repeats. */
const RECENT_MAX = 65_536
const FORGOTTEN_AT_ONCE = 1_024

export class Follower {
  /** The last emitted version of each remembered key. */
  readonly #emitted = new Map<string, number>()
  readonly #plan: FollowerPlan
  /** By key: the time of its next read, in Unix milliseconds. */
  readonly #due = new Map<string, number>()
  /** The expiry times of emitted values, and a lower bound of them. */
  readonly #expiries = new Map<string, number>()
  #expiresAtMs = Infinity
  /** That bound for the values that an earlier watcher emitted, whose keys are unknown here. */
  #inheritedExpiryMs: number
  readonly #awaited = new Map<string, AwaitedRevision>()
  /** Oldest first. */
  readonly #owed = new Map<string, MissedRevision>()
  /** Keys to read, each with the version that all its reports name; `NaN` if there is any other reason. */
  #changed = new Map<string, number>()
  #batch: string[] = []
  /** Keys that were handed out for reading and have not passed yet. */
  #left = 0
  /** The positions covered by the completed batches, and by the current one. */
  #confirmed: readonly LogPosition[]
  #sealed: readonly LogPosition[]
  /** The next page to read, and the last key emitted from it. */
  #scanAfter: string | undefined
  #passedKey: string | undefined
  /** Remembered keys that the current scan has not returned yet. */
  #unseen = new Set<string>()
  /**
   * Changes that arrive before the start wait, since a position after them would imply that the initial state was read.
   */
  #hasBegun = false
  /** While the initial state is read and not emitted. */
  #isSilent = false
  /** The keys that were read that way. Such a read may have seen a change already, so their next change is emitted in any case. */
  readonly #untold = new Set<string>()
  /** By key: the version of that change. */
  readonly #owedChanges = new Map<string, number>()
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

  /** The number of remembered keys. */
  get size(): number {
    return this.#emitted.size
  }

  /** The time at which `tick` is due, in Unix milliseconds. */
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
    else if (from === undefined) this.#begin()
    else if (from.after !== undefined) this.#readAll(from.positions, from.after)
  }

  #begin(): void {
    const { isChangesOnly = false, remembers, positions } = this.#plan
    this.#readAll(positions(), '')
    this.#isSilent = isChangesOnly && remembers
    if (!isChangesOnly || remembers) return
    this.#batch = []
    this.#scanAfter = this.#passedKey = undefined
  }

  changed(changes: readonly KeyChange[]): void {
    for (const { key, version } of changes) {
      if (this.#isSilent || this.#untold.has(key)) this.#owedChanges.set(key, version)
      else if (this.#emitted.get(key) === version) {
        // Every delete has version 0, so this may be a new one, of a value that is about to be emitted.
        if (version === 0) this.#changed.set(key, NaN)
        continue
      }
      this.#changed.set(key, (this.#changed.get(key) ?? version) === version ? version : NaN)
      if (this.#plan.hasRevisions) this.#awaited.set(key, { version, afterMs: REREAD_MS })
    }
    if (this.#changed.size > CHANGED_MAX) this.gap()
  }

  /** Changes were missed, or are too many. */
  gap(): void {
    this.#isGapDue = true
  }

  /** Queues the keys that are due for another read: their values have expired, or revisions are awaited. */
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
      this.#changed.set(key, NaN)
    }
  }

  /** `undefined` if there is nothing to do before the next change. */
  next(): Task | undefined {
    if (!this.#hasBegun) return undefined
    if (this.#isGapDue) {
      this.#isGapDue = false
      // It is unknown which of the values read so far are changes, so none counts as emitted.
      if (this.#isSilent) for (const key of this.#untold) this.#emitted.set(key, NaN)
      this.#isSilent = false
      this.#expiries.clear()
      this.#expiresAtMs = this.#inheritedExpiryMs = Infinity
      this.#readAll(this.#plan.positions(), '')
      if (!this.#plan.remembers) {
        this.#emitted.clear()
        return { kind: 'gap' }
      }
    }
    if (this.#scanAfter !== undefined) return { kind: 'scan', after: this.#scanAfter }
    if (this.#batch.length > 0) return this.#read()
    if (this.#isSyncDue) {
      this.#isSyncDue = this.#isSilent = false
      return { kind: 'synced' }
    }
    if (this.#changed.size === 0) return undefined
    this.#batch = [...this.#changed.keys()]
    this.#changed = new Map()
    this.#sealed = this.#plan.positions()
    return this.#read()
  }

  #read(): Task {
    const keys = this.#batch.splice(0, READ_KEYS)
    this.#left = keys.length
    return { kind: 'read', keys }
  }

  /** Reads the current state of the keys after `after`. Changes after these positions are emitted separately. */
  #readAll(positions: readonly LogPosition[], after: string): void {
    const { isKey, prefix, remembers } = this.#plan
    // Keys up to `after` may be among those that have changed.
    if (after === '') this.#changed = new Map()
    this.#batch = isKey ? [prefix] : []
    this.#scanAfter = isKey ? undefined : after
    this.#passedKey = after
    this.#confirmed = this.#sealed = positions
    this.#isSyncDue = true
    if (remembers) this.#unseen = new Set(this.#emitted.keys())
  }

  /** A page was read and emitted. `next` is the key after which the next one begins; `undefined` for the last page. */
  scanned(next: string | undefined): void {
    this.#scanAfter = this.#passedKey = next
    if (next !== undefined) return
    for (const key of this.#unseen) this.#changed.set(key, NaN)
    this.#unseen.clear()
  }

  /** Handles a key that was read, in request order. Returns whether to emit it; `progress` then includes this key. */
  acceptRead(key: string, { version, expires }: KeyState): boolean {
    const againAtMs = this.#plan.hasRevisions ? this.#rereadAt(key, version) : undefined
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
    const isNew = this.#isNew(key, version)
    if (this.#isSilent) this.#untold.add(key)
    if (this.#isSilent || !this.#isEmitted(key, version, isNew)) return false
    // The other replicas report a change while it is being read.
    if (version !== 0 && this.#changed.get(key) === version) this.#changed.delete(key)
    return true
  }

  #isEmitted(key: string, version: number, isNew: boolean): boolean {
    const owed = this.#owedChanges.get(key)
    if (!isNew && (owed === undefined || (this.#plan.hasRevisions && !isShown(owed, version)))) return false
    this.#owedChanges.delete(key)
    this.#untold.delete(key)
    return true
  }

  /**
   * Replicas report a state when they accept it, and a leader learns only later that it is chosen. A read in between
   * shows the previous state. The leader's replica then reports the key again, but it may fail first, so the key is
   * reread in any case. A state that was never chosen is eventually given up.
   */
  #rereadAt(key: string, version: number): number | undefined {
    const awaited = this.#awaited.get(key)
    if (awaited === undefined) return undefined
    if (isShown(awaited.version, version) || awaited.afterMs > REREAD_MS_MAX) {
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

  #isNew(key: string, version: number): boolean {
    const { isKey, remembers } = this.#plan
    const before = this.#emitted.get(key)
    if (before === version) return false
    // A full read omits keys without a value, unless the application watches that single key.
    const isListed = remembers || this.#scanAfter !== undefined
    if (isListed && !isKey && version === 0) return this.#emitted.delete(key)
    this.#emitted.delete(key)
    this.#emitted.set(key, version)
    if (!remembers && this.#emitted.size > RECENT_MAX) this.#forgetOldest()
    return true
  }

  /** Evicts in batches, since finding the oldest key is slow after deletions (base/recent-map.ts). */
  #forgetOldest(): void {
    for (const key of this.#emitted.keys()) {
      if (this.#emitted.size <= RECENT_MAX - FORGOTTEN_AT_ONCE) return
      this.#emitted.delete(key)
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
