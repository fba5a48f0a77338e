/**
 * The replica's half of watching: notes which keys change in watched keyspaces, and tells those who ask.
 *
 * A request names a position in the log, and its answer the keys that have changed since, each once, however often it has
 * changed. So a replica keeps no list for each watcher, and a slow one is told of fewer, later states. Answers go out
 * together at intervals (`PACE_MS`), except for the first change after a pause, which is told at once.
 *
 * The log begins with the first request for a keyspace, and ends an hour after the last one. Replicas without watchers pay
 * for one check of `isActive` with each write.
 */
import { hashOfKey, type ChangeLog, type KeyRange } from '../base/change-log.ts'
import type { KeyChange, WatchRequest } from '../protocol/message.ts'
import type { Address, Now, Step } from '../protocol/step.ts'

/** The shortest time between two rounds of answers. */
const PACE_MS = 10
/** It grows with the work of a round, so that watchers take little of a busy replica's time. */
const PACE_MS_PER_KEY = 0.04
const PACE_MS_PER_ENTRY = 0.0002
/** A watcher repeats its request much more often than this, so whoever does not is gone. */
const HELD_MS = 120_000
/** How long changes are noted for watchers that may come back. */
const KEPT_MS = 3_600_000
/** Keys in one answer. */
const KEYS_MAX = 1_024
/** After so many changes of other keys a watcher is told a new position, before the log forgets the one that it has. */
const LAG_SHARE = 1 / 8

export interface WatchedKeyspacesConfig {
  /** The number of this run of the process, by which positions of an earlier one are recognised. */
  readonly run: number
  /** See `KeyChange`. */
  readonly versionOf: (keyspace: number, key: string) => number
  /** The keys that have changed at this replica, some of which concern nobody else. */
  readonly log: ChangeLog
  readonly isOwn: (keyspace: number, key: string) => boolean
}

interface Held {
  readonly request: WatchRequest
  readonly range: KeyRange
  readonly from: Address
  readonly atMs: number
  /** Nothing of what it watches has changed up to this position. */
  upTo: number
  /** Whether changes after `upTo` were noted before the request was held. */
  isBehind: boolean
}

interface WatchedKeyspace {
  /** The position at which the log began for it. */
  readonly floor: number
  askedAtMs: number
}

interface Found {
  readonly changes: readonly KeyChange[]
  readonly position: number
}

/** Held requests for single keys are found by hash. A power of two. */
const PLACES = 4_096
const encoder = new TextEncoder()

export class WatchedKeyspaces {
  /** Whether changes are noted in any keyspace. */
  isActive = false
  /** When there is something to tell; `Infinity` if not. */
  wakeAtMs: number = Infinity
  readonly #config: WatchedKeyspacesConfig
  readonly #keyspaces = new Map<number, WatchedKeyspace>()
  /** By address and id of the request. */
  readonly #held = new Map<string, Held>()
  /** Up to here the log was compared with the requests that were held then. */
  #toldUpTo = 0
  #nextAtMs = 0
  /** How many held requests are for a key at this place. */
  readonly #keysHeld = new Uint32Array(PLACES)
  #prefixesHeld = 0
  /** Places of held requests at which a key has changed since the last round. */
  readonly #touched = new Set<number>()

  constructor(config: WatchedKeyspacesConfig) {
    this.#config = config
  }

  /** Whether changes are noted in this keyspace. */
  has(keyspace: number): boolean {
    return this.#keyspaces.has(keyspace)
  }

  /** A key of a watched keyspace has changed, or may have, and was noted in the log. Takes its hash. */
  noted(hash: number): void {
    const place = hash & (PLACES - 1)
    const isHeld = this.#keysHeld[place] !== 0
    if (isHeld) this.#touched.add(place)
    if (isHeld || this.#prefixesHeld > 0 || this.#config.log.last - this.#toldUpTo > this.#lagMax)
      this.wakeAtMs = this.#nextAtMs
  }

  get #lagMax(): number {
    return LAG_SHARE * this.#config.log.entriesMax
  }

  #hold(name: string, held: Held): void {
    this.#drop(name)
    this.#held.set(name, held)
    this.#count(held, 1)
  }

  #drop(name: string): void {
    const held = this.#held.get(name)
    if (held === undefined) return
    this.#held.delete(name)
    this.#count(held, -1)
  }

  #count({ range }: Held, change: 1 | -1): void {
    if (range.isKey) (this.#keysHeld[placeOf(range)] as number) += change
    else this.#prefixesHeld += change
  }

  asked(request: WatchRequest, from: Address, now: Now, step: Step): void {
    const { keyspace, run, since, waits } = request
    const watched = this.#begin(keyspace, now)
    const name = `${from} ${request.id}`
    const range = { keyspace, bytes: encoder.encode(request.prefix), isKey: request.isKey }
    const isKnown = run === this.#config.run && since <= this.#config.log.last
    if (!isKnown || since < Math.max(watched.floor, this.#config.log.floor)) {
      this.#drop(name)
      return this.#answer({ request, from }, { changes: [], position: this.#config.log.last, isGap: true }, step)
    }
    if (!waits) return this.#answer({ request, from }, this.#changesIn(range, since), step)
    this.#hold(name, { request, range, from, atMs: now.monoMs, upTo: since, isBehind: since < this.#config.log.last })
    if (since < this.#config.log.last) this.wakeAtMs = Math.min(this.wakeAtMs, Math.max(now.monoMs, this.#nextAtMs))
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
  }

  /** Answers the requests for which there are changes. Has to be called by `wakeAtMs`. */
  tick(now: Now, step: Step): void {
    if (!this.isActive) return
    if (now.monoMs >= this.wakeAtMs) this.#tell(now, step)
    else this.#tidy(now)
    step.wakeAt = Math.min(step.wakeAt, this.wakeAtMs)
  }

  #tell(now: Now, step: Step): void {
    const { last } = this.#config.log
    this.wakeAtMs = Infinity
    this.#toldUpTo = last
    let workMs = 0
    /** Many watch the same. */
    const known = new Map<string, Found>()
    for (const [name, held] of this.#held) {
      const { request, range, upTo } = held
      if (this.#mayHaveChanged(held)) {
        const wanted = `${upTo} ${request.keyspace} ${request.isKey} ${request.prefix}`
        let found = known.get(wanted)
        if (found === undefined) {
          known.set(wanted, (found = this.#changesIn(range, upTo)))
          workMs += (found.position - upTo) * PACE_MS_PER_ENTRY
        }
        if (found.changes.length > 0) {
          workMs += (1 + found.changes.length) * PACE_MS_PER_KEY
          this.#drop(name)
          this.#answer(held, found, step)
          continue
        }
      }
      held.upTo = last
      held.isBehind = false
      if (last - request.since < this.#lagMax) continue
      this.#drop(name)
      this.#answer(held, { changes: [], position: last }, step)
    }
    this.#touched.clear()
    this.#nextAtMs = now.monoMs + Math.max(PACE_MS, workMs)
  }

  #mayHaveChanged({ upTo, isBehind, range }: Held): boolean {
    return upTo < this.#config.log.last && (isBehind || !range.isKey || this.#touched.has(placeOf(range)))
  }

  #changesIn(range: KeyRange, since: number): Found {
    const { versionOf, isOwn } = this.#config
    const changes: KeyChange[] = []
    let position = this.#config.log.last
    this.#config.log.each(since, range, (key, at) => {
      if (isOwn(range.keyspace, key)) return true
      changes.push({ key, version: versionOf(range.keyspace, key) })
      if (changes.length < KEYS_MAX) return true
      position = at
      return false
    })
    return { changes, position }
  }

  #answer(
    { request, from }: Pick<Held, 'request' | 'from'>,
    told: Found & { readonly isGap?: boolean },
    step: Step,
  ): void {
    const { id, round, since } = request
    step.send(from, { kind: 'watched', id, round, run: this.#config.run, since, isGap: false, ...told })
    // The versions may be of records that are not on disk yet.
    step.dependsOnAll = true
  }

  /** Ends what nobody asks for any more. */
  #tidy({ monoMs }: Now): void {
    for (const [name, { atMs }] of this.#held) if (monoMs - atMs > HELD_MS) this.#drop(name)
    for (const [keyspace, { askedAtMs }] of this.#keyspaces) {
      if (monoMs - askedAtMs > KEPT_MS) this.#keyspaces.delete(keyspace)
    }
    this.isActive = this.#keyspaces.size > 0
  }
}

function placeOf({ bytes }: KeyRange): number {
  return hashOfKey(bytes, 0, bytes.length) & (PLACES - 1)
}
