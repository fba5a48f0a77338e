/**
 * Watching, the replica's half: logs the keys that change in watched keyspaces, and answers requests for them.
 *
 * A request names a position in the log, and the answer lists each key that has changed since, once. So a replica keeps
 * no queue per watcher, and a slow watcher sees fewer, later states. Answers are sent in batches (`PACE_MS`), except
 * that the first change after an idle period is sent at once. A round looks only at the requests that a change may concern.
 *
 * An answer has the version of each key, which may have to be read from the disk. Such an answer is gathered over several ticks.
 *
 * Logging starts with the first request for a keyspace, and stops an hour after the last one. Without watchers, a write
 * costs one check of `isActive`.
 */
import type { ChangeLog, KeyRange } from '../base/change-log.ts'
import type { KeyChange, Watched, WatchRequest } from '../protocol/message.ts'
import type { Address, Now, Step } from '../protocol/step.ts'
import { RangeIndex } from './range-index.ts'

/** The shortest time between two rounds of answers. */
const PACE_MS = 10
/** It counts once for each key of a round, up to so many: a stream of changes then wakes the processes less often. */
const PACED_KEYS_MAX = 3
/** The interval also grows with the work of a round, so that watchers take little of a busy replica's time. */
const PACE_MS_PER_KEY = 0.04
const PACE_MS_PER_ENTRY = 0.0002
/** A watcher repeats its request much more often than this, so an older request is abandoned. */
const HELD_MS = 120_000
/** The shortest time between two searches for abandoned requests. */
const SWEEP_MS = 1_000
/** Logging continues for this long, for watchers that may return. */
const KEPT_MS = 3_600_000
/** A request stands for so many further answers. That bounds what can queue for a watcher that has stopped reading. */
const CREDIT = 3
/** Keys in one answer. */
export const CHANGED_KEYS_MAX = 1_024
/** After other keys have filled this share of the log, a watcher is sent a new position, before its own is evicted. */
const LAG_SHARE = 1 / 8
/** Requests are searched for such watchers at most this often while the log advances by that share. */
const LAG_SEARCHES = 8

export interface WatchedKeyspacesConfig {
  /** The number of this run of the process, by which positions of an earlier one are recognised. */
  readonly run: number
  /** See `KeyChange`. */
  readonly versionOf: (keyspace: number, key: string) => number
  /** Whether `versionOf` would read the disk, although reads have used their share of the turn. */
  readonly mustWait: (keyspace: number, key: string) => boolean
  /** The keys that have changed at this replica, including its internal ones. */
  readonly log: ChangeLog
  readonly isOwn: (keyspace: number, key: string) => boolean
}

interface Held {
  /** The address and the id of the request. */
  readonly name: string
  /** Its position advances with each answer. */
  request: WatchRequest
  readonly range: KeyRange
  readonly from: Address
  atMs: number
  /** How many answers may follow the next one. */
  credit: number
}

interface WatchedKeyspace {
  /** The position at which logging began for the keyspace. */
  readonly floor: number
  askedAtMs: number
}

interface FoundChanges {
  readonly changes: readonly KeyChange[]
  readonly position: number
  /** Whether the next key has to wait for the disk. It must not be sent then: a scan takes a short list to be complete. */
  readonly isPartial?: true
}

type Asked = Pick<Held, 'name' | 'request' | 'range' | 'from'>

const encoder = new TextEncoder()

export class WatchedKeyspaces {
  /** Whether changes are noted in any keyspace. */
  isActive = false
  /** The time at which answers are due; `Infinity` if none are. */
  wakeAtMs: number = Infinity
  readonly #config: WatchedKeyspacesConfig
  readonly #keyspaces = new Map<number, WatchedKeyspace>()
  /** By name. */
  readonly #held = new Map<string, Held>()
  /** By name: the requests whose answers wait for reads of the disk, with their changes so far. */
  readonly #gathering = new Map<string, { readonly asked: Asked; readonly found: FoundChanges }>()
  /** Up to here the log was compared with the requests that were held then. */
  #checkedUpTo = 0
  #nextAtMs = 0
  readonly #index = new RangeIndex<Held>()
  /** Requests from a position that the log had passed when they arrived, until the next round. */
  readonly #behind = new Set<Held>()
  /** The position at which to search for requests that lag, and the time at which to search for abandoned ones. */
  #lagsAt = Infinity
  #sweepAtMs = -Infinity

  constructor(config: WatchedKeyspacesConfig) {
    this.#config = config
  }

  /** Whether changes are noted in this keyspace. */
  has(keyspace: number): boolean {
    return this.#keyspaces.has(keyspace)
  }

  /** Called with the hash of a key that was just logged in a watched keyspace. */
  keyChanged(hash: number): void {
    if (this.#index.touch(hash) || this.#config.log.last - this.#checkedUpTo > this.#lagMax)
      this.wakeAtMs = this.#nextAtMs
  }

  get #lagMax(): number {
    return LAG_SHARE * this.#config.log.entriesMax
  }

  #hold(held: Held): void {
    const { name, request } = held
    const known = this.#held.get(name)
    // What is known about a request also holds for its repetition, so the log is not read again.
    if (known !== undefined && isRepeated(known.request, request)) {
      known.atMs = held.atMs
      known.credit = held.credit
      return
    }
    this.#drop(name)
    this.#held.set(name, held)
    this.#index.add(held)
    this.#lagsAt = Math.min(this.#lagsAt, request.since + this.#lagMax)
    if (request.since === this.#config.log.last) return
    this.#behind.add(held)
    this.wakeAtMs = Math.min(this.wakeAtMs, Math.max(held.atMs, this.#nextAtMs))
  }

  #drop(name: string): void {
    const held = this.#held.get(name)
    if (held === undefined) return
    this.#held.delete(name)
    this.#index.delete(held)
    this.#behind.delete(held)
  }

  asked(request: WatchRequest, from: Address, now: Now, step: Step): void {
    const { keyspace, run, since, waits } = request
    const watched = this.#begin(keyspace, now)
    const name = `${from} ${request.id}`
    const range = { keyspace, bytes: encoder.encode(request.prefix), isKey: request.isKey }
    const gathering = this.#gathering.get(name)
    if (run === this.#config.run && gathering !== undefined && isRepeated(gathering.asked.request, request)) return
    this.#gathering.delete(name)
    const isKnown = run === this.#config.run && since <= this.#config.log.last
    if (!isKnown || since < Math.max(watched.floor, this.#config.log.floor)) {
      this.#drop(name)
      return this.#answerGap({ request, from }, step)
    }
    if (!waits) return this.#answerOrGather({ name, request, range, from }, this.#changesIn(range, since), now, step)
    this.#hold({ name, request, range, from, atMs: now.monoMs, credit: CREDIT })
    step.wakeAt = Math.min(step.wakeAt, this.wakeAtMs)
  }

  #begin(keyspace: number, { monoMs }: Now): WatchedKeyspace {
    const known = this.#keyspaces.get(keyspace)
    if (known !== undefined) {
      known.askedAtMs = monoMs
      return known
    }
    const watched = { floor: this.#config.log.last, askedAtMs: monoMs }
    this.#keyspaces.set(keyspace, watched)
    this.isActive = true
    return watched
  }

  /** The connection was closed. */
  forget(from: Address): void {
    for (const [name, held] of this.#held) if (held.from === from) this.#drop(name)
    for (const [name, { asked }] of this.#gathering) if (asked.from === from) this.#gathering.delete(name)
  }

  /** Answers the requests for which there are changes. Has to be called by `wakeAtMs`. */
  tick(now: Now, step: Step): void {
    if (!this.isActive) return
    this.#gather(now, step)
    if (now.monoMs >= this.wakeAtMs) this.#answerHeld(now, step)
    else if (now.monoMs >= this.#sweepAtMs) this.#dropAbandoned(now)
    step.wakeAt = Math.min(step.wakeAt, this.wakeAtMs)
  }

  #answerOrGather(asked: Asked, found: FoundChanges, now: Now, step: Step): void {
    if (found.isPartial !== true) return this.#answer(asked, found, step)
    this.#gathering.set(asked.name, { asked, found })
    step.wakeAt = Math.min(step.wakeAt, now.monoMs)
  }

  /** Continues the answers in turn. Each tick reads at least one key, so that other reads cannot hold them up forever. */
  #gather(now: Now, step: Step): void {
    let readsMin = 1
    for (const [name, { asked, found }] of this.#gathering) {
      this.#gathering.delete(name)
      if (found.position < this.#config.log.floor) this.#answerGap(asked, step)
      else this.#answerOrGather(asked, this.#changesIn(asked.range, found.position, found.changes, readsMin), now, step)
      if (this.#gathering.has(name)) return
      readsMin = 0
    }
  }

  #answerHeld(now: Now, step: Step): void {
    const { log } = this.#config
    const checkedUpTo = this.#checkedUpTo
    this.wakeAtMs = Infinity
    this.#checkedUpTo = log.last
    let workMs = this.#index.hasPrefixes ? Math.min(log.last - checkedUpTo, this.#lagMax) * PACE_MS_PER_ENTRY : 0
    /** Many watchers ask for the same range. */
    const known = new Map<string, FoundChanges>()
    const keys = new Set<string>()
    for (const held of new Set([...this.#index.takeChanged(log, checkedUpTo), ...this.#behind])) {
      const { request, range } = held
      const upTo = this.#behind.has(held) ? request.since : Math.max(request.since, checkedUpTo)
      const wanted = `${upTo} ${request.keyspace} ${request.isKey} ${request.prefix}`
      let found = known.get(wanted)
      if (found === undefined) {
        known.set(wanted, (found = this.#changesIn(range, upTo)))
        workMs += (found.position - upTo) * PACE_MS_PER_ENTRY
      }
      if (found.isPartial === true) {
        this.#drop(held.name)
        this.#answerOrGather(held, found, now, step)
        continue
      }
      if (found.changes.length === 0) continue
      workMs += (1 + found.changes.length) * PACE_MS_PER_KEY
      for (const { key } of found.changes.slice(0, PACED_KEYS_MAX - keys.size)) keys.add(key)
      const credit = found.changes.length < CHANGED_KEYS_MAX ? held.credit-- : 0
      this.#answer(held, { ...found, round: credit }, step)
      if (credit === 0) this.#drop(held.name)
      else held.request = { ...request, since: found.position }
    }
    this.#behind.clear()
    if (log.last >= this.#lagsAt) this.#answerLagging(step)
    this.#nextAtMs = now.monoMs + Math.max(PACE_MS, PACE_MS * keys.size, workMs)
  }

  /** Sends the present position to watchers that are far behind it. None of the held requests has changes. */
  #answerLagging(step: Step): void {
    const { last } = this.#config.log
    let lagsAt = Infinity
    for (const held of this.#held.values()) {
      const at = held.request.since + this.#lagMax
      if (last < at) {
        lagsAt = Math.min(lagsAt, at)
        continue
      }
      this.#drop(held.name)
      this.#answer(held, { changes: [], position: last }, step)
    }
    this.#lagsAt = Math.max(lagsAt, last + this.#lagMax / LAG_SEARCHES)
  }

  /** Adds the changes since a position to the `earlier` ones. A key that has changed again keeps only its later version. */
  #changesIn(range: KeyRange, since: number, earlier: readonly KeyChange[] = [], readsMin = 0): FoundChanges {
    const { versionOf, mustWait, isOwn, log } = this.#config
    const changes = new Map(earlier.map((change) => [change.key, change]))
    let end: Omit<FoundChanges, 'changes'> | undefined
    log.each(since, range, (key, at) => {
      if (isOwn(range.keyspace, key)) return true
      if (readsMin-- <= 0 && mustWait(range.keyspace, key)) end = { position: at - 1, isPartial: true }
      else changes.set(key, { key, version: versionOf(range.keyspace, key) })
      if (changes.size === CHANGED_KEYS_MAX) end = { position: at }
      return end === undefined
    })
    return { changes: [...changes.values()], position: log.last, ...end }
  }

  #answerGap(asked: Pick<Held, 'request' | 'from'>, step: Step): void {
    this.#answer(asked, { changes: [], position: this.#config.log.last, isGap: true }, step)
  }

  #answer(
    { request, from }: Pick<Held, 'request' | 'from'>,
    found: FoundChanges & Partial<Pick<Watched, 'isGap' | 'round'>>,
    step: Step,
  ): void {
    const { id, since } = request
    step.send(from, { kind: 'watched', id, round: 0, run: this.#config.run, since, isGap: false, ...found })
    // The versions may be of records that are not on disk yet.
    step.dependsOnAll = true
  }

  /** Drops abandoned requests and keyspaces. */
  #dropAbandoned({ monoMs }: Now): void {
    this.#sweepAtMs = monoMs + SWEEP_MS
    for (const [name, { atMs }] of this.#held) if (monoMs - atMs > HELD_MS) this.#drop(name)
    for (const [keyspace, { askedAtMs }] of this.#keyspaces) {
      if (monoMs - askedAtMs > KEPT_MS) this.#keyspaces.delete(keyspace)
    }
    this.isActive = this.#keyspaces.size > 0
  }
}

function isRepeated(a: WatchRequest, b: WatchRequest): boolean {
  const isSameRange = a.keyspace === b.keyspace && a.prefix === b.prefix && a.isKey === b.isKey
  return isSameRange && a.since === b.since
}
