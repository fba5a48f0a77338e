/**
 * The failure detector: which replicas can be reached.
 *
 * Only an answer to a message of this process proves both directions. A replica counts as reached at the time when the
 * answered message was *sent*, so a slow link does not look better than it is. If answers take longer than the limit
 * but keep coming, each keeps the replica reachable for another heartbeat. Time in which this process was paused does
 * not count as silence.
 *
 * An unreachable replica can be *expected*: its link is being established, or it was heard again after a silence. Calls
 * that need it wait for it. A replica that has been silent for two heartbeats is not expected.
 *
 * In a large cluster a replica that answers is pinged less often, and all limits grow by that pause (`restMsFor`).
 */
import type { Reachability } from '../protocol/notice.ts'

export interface FailureDetectorOptions {
  readonly replicas: number
  /** A replica is unreachable after two heartbeats without an answer. Pings are sent twice in a heartbeat. */
  readonly heartbeatMs: number
}

/** The most replicas that are pinged in half a heartbeat. */
const PINGS_MAX = 30
/** Idle links are closed after `idleMsMax`, whose default allows for this pause. */
const REST_MS_MAX = 2_000

/** The number of half heartbeats in which a process pings all members once. 1 for up to 31. */
export function turnsFor(members: number): number {
  return Math.max(1, Math.ceil((members - 1) / PINGS_MAX))
}

/**
 * The extra pause, beyond half a heartbeat, before the next ping of a replica that has answered. Pongs carry clocks, so
 * the pause plus two heartbeats must fit into the maximum age of a message (tombstones/message-age.ts).
 */
export function restMsFor(
  members: number,
  options: { readonly heartbeatMs: number; readonly horizonMs?: number },
): number {
  const { heartbeatMs, horizonMs = 0 } = options
  const roomMs = Math.min(REST_MS_MAX, horizonMs === 0 ? Infinity : horizonMs / 4 - 2 * heartbeatMs)
  const turnMs = heartbeatMs / 2
  return turnMs * Math.max(0, Math.min(turnsFor(members) - 1, Math.floor(roomMs / turnMs)))
}

/**
 * Other processes can give a process up if it stalls for this long. Its last answer can be half a heartbeat old when the stall begins,
 * and another quarter allows for the round trip.
 */
export function stallMsMinOf({ heartbeatMs }: { readonly heartbeatMs: number }): number {
  return 1.25 * heartbeatMs
}

export class FailureDetector {
  readonly heartbeatMs: number
  readonly #linked: boolean[] = []
  readonly #reachedAt: number[] = []
  /** When the latest answered message was sent, and when its answer arrived. */
  readonly #provenAt: number[] = []
  readonly #answeredAt: number[] = []
  readonly #heardAt: number[] = []
  /** Those from which nothing has arrived since their link was lost, as after a crash. */
  readonly #unheard = new Set<number>()
  /** How long an unreachable replica is expected; -Infinity if it is not. */
  readonly #expectedUntil: number[] = []
  #checkedAt = -Infinity
  /** The pauses of this process since the last ping. */
  #forgivenMs = 0
  #restMs = 0
  #isClosed = false

  constructor({ replicas, heartbeatMs }: FailureDetectorOptions) {
    this.heartbeatMs = heartbeatMs
    for (let replica = 0; replica < replicas; replica++) this.add()
  }

  /** A replica is unreachable after this time without an answer. */
  get silenceMsMax(): number {
    return 2 * this.heartbeatMs + this.#restMs
  }

  /** Sets the extra pause between pings. If it gets shorter, the difference does not count as silence. */
  rest(restMs: number, nowMs: number): void {
    if (restMs < this.#restMs) this.forgive(this.#restMs - restMs, nowMs)
    this.#restMs = restMs
  }

  /** A member was added. */
  add(): void {
    this.#linked.push(true)
    for (const times of [this.#reachedAt, this.#provenAt, this.#answeredAt, this.#heardAt, this.#expectedUntil]) {
      times.push(-Infinity)
    }
  }

  /**
   * The host opened or lost the link. A replica without a link is unreachable at once, and one with a new link is
   * expected to answer soon.
   */
  linked(replica: number, up: boolean, nowMs: number): void {
    this.#linked[replica] = up
    if (!up) this.#reachedAt[replica] = this.#answeredAt[replica] = -Infinity
    if (!up) this.#unheard.add(replica)
    this.#expectedUntil[replica] = up ? nowMs + 2 * this.heartbeatMs : -Infinity
  }

  /** The host is establishing a link: the replica is expected until this time. */
  expect(replica: number, untilMs: number): void {
    this.#expectedUntil[replica] = untilMs
  }

  heard(replica: number, nowMs: number): void {
    const isBack = nowMs - (this.#heardAt[replica] as number) >= this.silenceMsMax
    if (isBack) this.expect(replica, Math.max(this.#expectedUntil[replica] as number, nowMs + 2 * this.heartbeatMs))
    this.#heardAt[replica] = nowMs
    if (this.#unheard.size > 0) this.#unheard.delete(replica)
  }

  /** The replica answered a message that was sent at `sentAtMs`. */
  answered(replica: number, sentAtMs: number, nowMs: number): void {
    this.heard(replica, nowMs)
    if (sentAtMs > (this.#reachedAt[replica] as number)) this.#reachedAt[replica] = sentAtMs
    // Duplicates of earlier answers prove nothing.
    if (sentAtMs > (this.#provenAt[replica] as number)) {
      this.#provenAt[replica] = sentAtMs
      this.#answeredAt[replica] = nowMs
    }
  }

  /**
   * The event loop runs. Ticks come twice in a heartbeat, so a longer gap means that this process was paused. A call is no such
   * sign: a program can make calls in a long synchronous loop, in which it receives nothing.
   */
  check(nowMs: number): void {
    const gapMs = nowMs - this.#checkedAt
    this.#checkedAt = nowMs
    if (gapMs <= this.heartbeatMs) return
    if (gapMs === Infinity) {
      // No replica has had time to answer yet.
      this.#expectedUntil.forEach((untilMs, i) => this.expect(i, Math.max(untilMs, nowMs + 2 * this.heartbeatMs)))
      return
    }
    this.forgive(gapMs - this.heartbeatMs / 2, nowMs)
  }

  /** This process was paused, so it could not have received answers. */
  forgive(pausedMs: number, nowMs: number): void {
    this.#forgivenMs += pausedMs
    for (let i = 0; i < this.#reachedAt.length; i++) {
      this.#reachedAt[i] = later(this.#reachedAt[i] as number, pausedMs, nowMs)
      this.#answeredAt[i] = later(this.#answeredAt[i] as number, pausedMs, nowMs)
      this.#heardAt[i] = later(this.#heardAt[i] as number, pausedMs, nowMs)
      this.#expectedUntil[i] = (this.#expectedUntil[i] as number) + pausedMs
    }
  }

  /**
   * Pings were due at `dueAtMs`. On a busy machine each is a little late, and so is the processing of answers. This
   * delay does not count as silence either.
   */
  ticked(dueAtMs: number, nowMs: number): void {
    const lateMs = nowMs - dueAtMs - this.#forgivenMs
    if (lateMs > 0 && dueAtMs !== -Infinity) this.forgive(lateMs, nowMs)
    this.#forgivenMs = 0
  }

  /** No more ticks will come, so their absence is no pause. */
  close(): void {
    this.#isClosed = true
  }

  /** Whether requests can be sent to the replica: its state is `reachable` or `late`. */
  usable(replica: number, nowMs: number): boolean {
    return this.#withoutPause(nowMs) < this.usableUntilMs(replica)
  }

  /** When the replica is given up unless it answers. */
  usableUntilMs(replica: number): number {
    if (!(this.#linked[replica] as boolean)) return -Infinity
    const freshUntilMs = (this.#reachedAt[replica] as number) + this.silenceMsMax
    return Math.max(freshUntilMs, (this.#answeredAt[replica] as number) + this.heartbeatMs)
  }

  /** Whether an unreachable replica is likely to answer soon. */
  expected(replica: number, nowMs: number): boolean {
    return this.#withoutPause(nowMs) < (this.#expectedUntil[replica] as number) && !this.usable(replica, nowMs)
  }

  state(replica: number, nowMs: number): Reachability {
    if (this.usable(replica, nowMs)) {
      const atMs = this.#withoutPause(nowMs)
      return atMs - (this.#reachedAt[replica] as number) < 1.5 * this.heartbeatMs + this.#restMs ? 'reachable' : 'late'
    }
    return this.isSilent(replica, nowMs) || this.#unheard.has(replica) ? 'unreachable' : 'one-way'
  }

  /** Whether nothing has arrived from the replica for two heartbeats, over any link. */
  isSilent(replica: number, nowMs: number): boolean {
    return this.#withoutPause(nowMs) - (this.#heardAt[replica] as number) >= this.silenceMsMax
  }

  /** The time without a pause that `check` has yet to forgive. Calls can come before the first tick after a pause. */
  #withoutPause(nowMs: number): number {
    const gapMs = nowMs - this.#checkedAt
    const isPause = gapMs > this.heartbeatMs && gapMs < Infinity && !this.#isClosed
    return isPause ? this.#checkedAt + this.heartbeatMs / 2 : nowMs
  }
}

/** Moves a time forward by a pause, at most to the present. */
function later(atMs: number, byMs: number, nowMs: number): number {
  return Math.max(atMs, Math.min(atMs + byMs, nowMs))
}
