/**
 * How many calls have requests at the replicas at a time, in a process that makes very many.
 *
 * Requests queue in the sockets of a busy replica, and pings behind them. Without a limit, a burst of calls would make busy
 * replicas look unreachable, and they would go on to serve calls whose callers have given up. So the other calls wait in
 * this process, where they can still be refused with certainty.
 *
 * The limit works like TCP's congestion window, with pings in place of segments: it grows while calls wait for it and pings
 * return soon, and shrinks by as much as they are late once no majority is on time. While answers to pings are overdue,
 * only the lowest limit counts.
 *
 * Pings do not wait for the disk, so they miss the queue in front of it. The response time of calls shows that one. The limit
 * grows only once for each window of calls, and above its first value only while responses are quick. Else calls would be sent
 * again and time out, and the replicas would work for nothing.
 *
 * With a short timeout or slow replicas, even the first limit is too high, and the late answers are never measured. So in an
 * overloaded process a timeout counts as a lost segment does: it halves the limit, which then grows by single steps.
 */
import { majorityOf } from '../model/quorum/quorum.ts'
import type { Peers } from '../peers/peers.ts'

export interface CallWindowOptions {
  readonly replicas: number
  /** The replica in this process is never behind: its answers come in the same turn. */
  readonly peers: Pick<Peers, 'local' | 'linkTo'>
  readonly heartbeatMs: number
  /** The limit is never higher. */
  readonly inFlightMax: number
}

interface PongTiming {
  readonly sentAtMs: number
  readonly nowMs: number
  /** Whether calls wait for a higher limit. */
  readonly isNeeded: boolean
  /** The smoothed response time of calls. */
  readonly responseMs: number
}

const LIMIT_AT_FIRST = 1_024
const LIMIT_MIN = 128
const STEP = 128
/**
 * How long requests may queue, in heartbeats. Where processors are scarce, answers are late because processes wait for
 * their turn, and each turn serves all requests that have come by then: fewer of them would not be faster.
 */
const DELAY_HEARTBEATS = 1
/** How much longer than the shortest round trip a response may take. */
const RESPONSE_MS_MAX = 500
/** After a timeout, the limit grows by one step in this time. */
const CAUTION_MS = 5_000

export class CallWindow {
  limit: number
  readonly #options: CallWindowOptions
  /** By replica: how long its last ping waited behind requests; `Infinity` if that is not known for this limit. */
  readonly #delaysMs: number[]
  /** Pings that were sent earlier do not show what the last change of the limit has led to. */
  #heedsFromMs = -Infinity
  /** Calls that have taken the place of one that ended, since the limit last changed. */
  #passed = 0
  /** When the limit last changed, if calls have timed out since they began to wait for it. */
  #cautiousSinceMs: number | undefined

  constructor(options: CallWindowOptions) {
    this.#options = options
    const isAlone = options.replicas === 1 && options.peers.local >= 0
    this.limit = Math.min(isAlone ? Infinity : LIMIT_AT_FIRST, options.inFlightMax)
    this.#delaysMs = Array.from({ length: options.replicas }, () => Infinity)
    this.#forget()
  }

  /** A member was added. */
  add(): void {
    this.#delaysMs.push(Infinity)
    // A lone replica had no limit, since its calls waited for no other.
    this.limit = Math.min(this.limit, LIMIT_AT_FIRST)
  }

  /** Whether one more call can be sent, besides so many. */
  hasRoom(sent: number, nowMs: number): boolean {
    if (sent >= this.limit) return false
    if (sent < LIMIT_MIN) return true
    const overdue = this.#delaysMs.filter((_, replica) => {
      const link = this.#options.peers.linkTo(replica)
      return link.silentMs(nowMs) - link.leastMs > this.#delayMsMax
    })
    return overdue.length < majorityOf(this.#delaysMs.length)
  }

  /** Calls begin to wait for a higher limit. Only pings from now on show whether there is room for them. */
  needed(nowMs: number): void {
    this.#heedsFromMs = Math.max(this.#heedsFromMs, nowMs)
    if (nowMs >= (this.#cautiousSinceMs ?? 0) + CAUTION_MS) this.#cautiousSinceMs = undefined
    this.#forget()
  }

  /** A call that waited is sent. */
  admitted(): void {
    this.#passed++
  }

  /** A call has timed out. One that was sent before the last change says nothing about the present limit. */
  timedOut(sentAtMs: number, nowMs: number): void {
    if (sentAtMs < (this.#cautiousSinceMs ?? -Infinity)) return
    this.#cautiousSinceMs = nowMs
    this.#change(Math.max(Math.min(LIMIT_MIN, this.limit), Math.floor(this.limit / 2)))
  }

  get #delayMsMax(): number {
    return this.#options.heartbeatMs * DELAY_HEARTBEATS
  }

  /** A replica answered a ping. */
  ponged(replica: number, { sentAtMs, nowMs, isNeeded, responseMs }: PongTiming): void {
    const tookMs = nowMs - sentAtMs
    const { leastMs, congestion } = this.#options.peers.linkTo(replica)
    const queuedMs = responseMs - leastMs
    if (sentAtMs < this.#heedsFromMs) return
    // A ping passes the requests that wait in this process.
    this.#delaysMs[replica] = Math.max(tookMs - leastMs, congestion.lagMs)
    const delayMsMax = this.#delayMsMax
    const lateMs = this.#delaysMs.filter((ms) => ms > delayMsMax && ms < Infinity)
    if (2 * lateMs.length >= this.#delaysMs.length) {
      // What was sent before has to be answered first.
      this.#heedsFromMs = nowMs + tookMs
      const shorter = Math.floor(this.limit * (delayMsMax / Math.min(...lateMs)))
      this.#change(Math.max(Math.min(LIMIT_MIN, this.limit), shorter))
    } else if (queuedMs > RESPONSE_MS_MAX && this.limit > LIMIT_AT_FIRST) {
      this.#heedsFromMs = nowMs + responseMs
      this.#change(Math.max(LIMIT_AT_FIRST, Math.floor(this.limit / 2)))
    } else if (isNeeded && this.#mayGrow(queuedMs, nowMs) && this.#isMajority((ms) => ms <= delayMsMax)) {
      this.#heedsFromMs = nowMs
      // Twice as many calls make twice the delay.
      const mayDouble = this.#cautiousSinceMs === undefined && this.#isMajority((ms) => 2 * ms <= delayMsMax)
      if (this.#cautiousSinceMs !== undefined) this.#cautiousSinceMs = nowMs
      this.#change(Math.min(mayDouble ? 2 * this.limit : this.limit + STEP, this.#options.inFlightMax))
    }
  }

  /** Calls that wait for something else, such as a leader, can fill the window. It then grows with time, to let others pass. */
  #mayGrow(queuedMs: number, nowMs: number): boolean {
    if (nowMs < (this.#cautiousSinceMs ?? -Infinity) + CAUTION_MS) return false
    const isMeasured = this.#passed >= this.limit || nowMs - this.#heedsFromMs >= RESPONSE_MS_MAX
    return isMeasured && (this.limit < LIMIT_AT_FIRST || 2 * queuedMs <= RESPONSE_MS_MAX)
  }

  #isMajority(matches: (delayMs: number) => boolean): boolean {
    return this.#delaysMs.filter(matches).length >= majorityOf(this.#delaysMs.length)
  }

  #change(limit: number): void {
    this.#passed = Math.min(0, this.limit - limit)
    this.limit = limit
    this.#forget()
  }

  /** Pings will show what the new limit leads to. */
  #forget(): void {
    this.#delaysMs.fill(Infinity)
    const { local } = this.#options.peers
    if (local >= 0) this.#delaysMs[local] = 0
  }
}
