/**
 * Detects a disk whose flushes neither fail nor end, as when a network volume has lost its server. The replica still answers
 * pings, so the failure detectors of other processes cannot see it. The host polls with every tick.
 */

/** The flushes that a replica has asked for, and those that have ended. They end in order. */
export interface FlushCounts {
  readonly asked: number
  readonly ended: number
}

/** A healthy disk under load can take this long, however short the heartbeat is. */
const STALL_MS_MIN = 2_000

export class StallDetector {
  readonly #heartbeatMs: number
  #isStalled = false
  /** The number of the flush that is being timed. */
  #timed = 0
  #waitedMs = 0
  #polledAtMs = -Infinity

  constructor(heartbeatMs: number) {
    this.#heartbeatMs = heartbeatMs
  }

  /** True from when a flush has taken two heartbeats, until one has ended in time or none is left. */
  get isStalled(): boolean {
    return this.#isStalled
  }

  poll({ asked, ended }: FlushCounts, nowMs: number): void {
    // Ticks come twice in a heartbeat. The rest of a longer gap is a pause of this process, and no fault of the disk.
    this.#waitedMs += Math.min(nowMs - this.#polledAtMs, this.#heartbeatMs / 2)
    this.#polledAtMs = nowMs
    const isLate = this.#waitedMs >= Math.max(STALL_MS_MIN, 2 * this.#heartbeatMs)
    if (ended < this.#timed) {
      this.#isStalled ||= isLate
      return
    }
    this.#isStalled &&= isLate && ended < asked
    this.#timed = asked
    this.#waitedMs = 0
  }
}
