/**
 * The monotonic clock for leases, including the time during which the machine was suspended.
 *
 * `performance.now()` reads CLOCK_MONOTONIC, which on Linux stops during suspend, so a leader would wake with a lease that
 * expired long ago elsewhere. `os.uptime()` reads /proc/uptime or CLOCK_BOOTTIME, which keep running: the growth of their
 * difference is the time of suspend. Reading it takes some microseconds, so it is read once a second, and whenever the wall clock
 * has jumped against the monotonic one, as it does on wake-up.
 *
 * Neither clock shows that a virtual machine was frozen by its host.
 */
import os from 'node:os'
import { performance } from './timers.ts'

/** The clocks of the operating system. */
export interface SystemClocks {
  readonly monoMs: () => number
  readonly wallMs: () => number
  /** Milliseconds since boot, including suspend. `undefined` where that is not available. */
  readonly bootMs: (() => number) | undefined
}

const CHECK_MS = 1_000
/**
 * A larger difference counts as a jump of the wall clock. Preemption between two readings looks the same, and costs one more
 * reading.
 */
const MOVED_MS = 20
/** The resolution of the uptime: centiseconds, or whole seconds without /proc. */
const COARSE_MS = 1_000
const FINE_MS = 10

export class MonotonicClock {
  readonly #clocks: SystemClocks
  #sleptMs = 0
  #checkAtMs = -Infinity
  /** The wall clock minus the monotonic clock, at the last check. */
  #offsetMs = 0
  /** Lower and upper bound of the uptime minus the monotonic clock. */
  #leastMs = -Infinity
  #mostMs = Infinity

  constructor(clocks: SystemClocks) {
    this.#clocks = clocks
  }

  /** Milliseconds that never decrease. */
  now(): number {
    const { monoMs, wallMs, bootMs } = this.#clocks
    const nowMs = monoMs()
    if (bootMs === undefined) return nowMs
    const offsetMs = wallMs() - nowMs
    if (nowMs >= this.#checkAtMs || Math.abs(offsetMs - this.#offsetMs) > MOVED_MS) {
      this.#checkAtMs = nowMs + CHECK_MS
      this.#offsetMs = offsetMs
      this.#check(monoMs, bootMs)
    }
    return nowMs + this.#sleptMs
  }

  /** The bounds hold however long the process was preempted between the readings. */
  #check(monoMs: () => number, bootMs: () => number): void {
    const beforeMs = monoMs()
    const sinceBootMs = bootMs()
    const leastMs = sinceBootMs - monoMs()
    const mostMs = sinceBootMs + (sinceBootMs % COARSE_MS === 0 ? COARSE_MS : FINE_MS) - beforeMs
    if (leastMs <= this.#mostMs) {
      this.#leastMs = Math.max(this.#leastMs, leastMs)
      this.#mostMs = Math.min(this.#mostMs, mostMs)
      return
    }
    // The machine was suspended. Overestimate the time: a lease must not last longer here than elsewhere.
    this.#sleptMs += mostMs - this.#leastMs
    this.#leastMs = leastMs
    this.#mostMs = mostMs
  }
}

/** On other systems `performance.now()` includes suspend, or the uptime follows the wall clock. */
const bootMs = process.platform === 'linux' ? (): number => Math.round(os.uptime() * 1_000) : undefined
const clock = new MonotonicClock({ monoMs: () => performance.now(), wallMs: () => Date.now(), bootMs })

/** The lease clock of this process. */
export function monotonicMs(): number {
  return clock.now()
}
