/**
 * Decides when a replica begins an anti-entropy session, and with which peer.
 *
 * Each peer is due once in a period, less a random part, which spreads the sessions of a cluster. A peer that becomes
 * reachable again is due within half a second, since it may have missed writes. Unreachable peers are left out.
 */
import type { Random } from '../base/random.ts'

export interface ScheduleConfig {
  readonly peers: readonly number[]
  /** 0 for sessions on demand only. */
  readonly periodMs: number
  readonly random: Random
  readonly usable: (peer: number, nowMs: number) => boolean
}

interface ScheduledPeer {
  readonly peer: number
  dueAtMs: number
  isUsable: boolean
  /** Whether a user requested the session. */
  isRequested: boolean
}

/** The random part of a period. */
const JITTER = 0.25
/** A peer that becomes reachable is due within this part of a period, and within this time. */
const RETURN = 0.1
const RETURN_MS_MAX = 500
/** Delay after a peer has declined. It may still be starting. */
const DECLINED_MS = 1_000

export class SessionSchedule {
  readonly #config: ScheduleConfig
  readonly #entries: ScheduledPeer[] = []
  #hasBegun = false

  constructor(config: ScheduleConfig) {
    this.#config = config
    for (const peer of config.peers) this.add(peer)
  }

  /** A member was added. */
  add(peer: number): void {
    this.#entries.push({ peer, dueAtMs: Infinity, isUsable: false, isRequested: false })
  }

  /** The peer whose session is due next, among those that `accepts` accepts. */
  next(nowMs: number, accepts: (peer: number) => boolean): number | undefined {
    this.#updateReachable(nowMs)
    let first: ScheduledPeer | undefined
    for (const entry of this.#entries) {
      const isDue = entry.isRequested || (entry.isUsable && entry.dueAtMs <= nowMs)
      if (!isDue || !accepts(entry.peer)) continue
      if (first === undefined || entry.dueAtMs < first.dueAtMs) first = entry
    }
    return first?.peer
  }

  /** Makes sessions with these peers due at once, reachable or not. */
  demand(peers: readonly number[]): void {
    for (const entry of this.#entries) if (peers.includes(entry.peer)) entry.isRequested = true
  }

  /** Makes sessions with these peers due as soon as they are reachable. */
  hasten(peers: readonly number[], nowMs: number): void {
    for (const entry of this.#entries) if (peers.includes(entry.peer)) entry.dueAtMs = Math.min(entry.dueAtMs, nowMs)
  }

  /** Withdraws the requests made by `demand`. */
  relax(): void {
    for (const entry of this.#entries) entry.isRequested = false
  }

  /** A session with this peer begins. Returns whether it was requested with `demand`. */
  began(peer: number): boolean {
    const entry = this.#entries.find((other) => other.peer === peer)
    const isRequested = entry?.isRequested === true
    if (entry !== undefined) entry.isRequested = false
    return isRequested
  }

  ended(peer: number, { declined, nowMs }: { readonly declined: boolean; readonly nowMs: number }): void {
    const entry = this.#entries.find((other) => other.peer === peer)
    if (entry === undefined) return
    const { periodMs, random } = this.#config
    const nextMs = periodMs * (1 - JITTER * random.fraction())
    entry.dueAtMs = periodMs > 0 ? nowMs + (declined ? Math.min(DECLINED_MS, nextMs) : nextMs) : Infinity
  }

  /** The time of the next due session. Sessions that are already due wait for something other than time. */
  wakeAfter(nowMs: number): number {
    let atMs = Infinity
    for (const { dueAtMs, isUsable } of this.#entries) {
      if (isUsable && dueAtMs > nowMs) atMs = Math.min(atMs, dueAtMs)
    }
    return atMs
  }

  #updateReachable(nowMs: number): void {
    const { periodMs, random, usable } = this.#config
    for (const entry of this.#entries) {
      if (!this.#hasBegun && periodMs > 0) entry.dueAtMs = nowMs + periodMs * random.fraction()
      const isUsable = usable(entry.peer, nowMs)
      if (isUsable && !entry.isUsable && periodMs > 0) {
        entry.dueAtMs = Math.min(entry.dueAtMs, nowMs + Math.min(RETURN * periodMs, RETURN_MS_MAX) * random.fraction())
      }
      entry.isUsable = isUsable
    }
    this.#hasBegun = true
  }
}
