/**
 * The monotonic clock on which leases are counted, with the time during which the machine slept.
 *
 * `performance.now()` reads CLOCK_MONOTONIC, which on Linux stands still while the machine is suspended, so that a leader
 * would wake with a lease that ended long ago elsewhere. `os.uptime()` reads /proc/uptime or CLOCK_BOOTTIME, which go on:
 * what the two differ by more than before is the time of sleep. Reading it takes some microseconds, so it is read once a
 * second, and when the calendar clock has moved against the monotonic one, as it does when the machine wakes.
 *
 * A virtual machine that its host freezes is not told: neither clock shows it.
 */
import os from 'node:os'

/** What the system shows. */
export interface SystemClocks {
  readonly monoMs: () => number
  readonly wallMs: () => number
  /** Milliseconds since the machine was started, those of sleep included; nothing where that cannot be told. */
  readonly bootMs: (() => number) | undefined
}

const LOOK_MS = 1_000
/** The calendar clock has moved. Being interrupted between two readings looks like that, and only means one look more. */
const MOVED_MS = 20
/** In what steps the time since the start is told: centiseconds, or whole seconds where there is no /proc. */
const COARSE_MS = 1_000
const FINE_MS = 10

export class SteadyClock {
  readonly #clocks: SystemClocks
  #sleptMs = 0
  #lookAtMs = -Infinity
  /** By how much the calendar clock was ahead of the monotonic one at the last look. */
  #offsetMs = 0
  /** By how much the clock that goes on in sleep is ahead of the other: at least, and at most. */
  #leastMs = -Infinity
  #mostMs = Infinity

  constructor(clocks: SystemClocks) {
    this.#clocks = clocks
  }

  /** Milliseconds that never go back. */
  now(): number {
    const { monoMs, wallMs, bootMs } = this.#clocks
    const nowMs = monoMs()
    if (bootMs === undefined) return nowMs
    const offsetMs = wallMs() - nowMs
    if (nowMs >= this.#lookAtMs || Math.abs(offsetMs - this.#offsetMs) > MOVED_MS) {
      this.#lookAtMs = nowMs + LOOK_MS
      this.#offsetMs = offsetMs
      this.#look(monoMs, bootMs)
    }
    return nowMs + this.#sleptMs
  }

  /** The difference lies between two bounds, however long the process was interrupted between the readings. */
  #look(monoMs: () => number, bootMs: () => number): void {
    const beforeMs = monoMs()
    const sinceBootMs = bootMs()
    const leastMs = sinceBootMs - monoMs()
    const mostMs = sinceBootMs + (sinceBootMs % COARSE_MS === 0 ? COARSE_MS : FINE_MS) - beforeMs
    if (leastMs <= this.#mostMs) {
      this.#leastMs = Math.max(this.#leastMs, leastMs)
      this.#mostMs = Math.min(this.#mostMs, mostMs)
      return
    }
    // It slept. Too much is counted rather than too little: a lease must not last longer here than elsewhere.
    this.#sleptMs += mostMs - this.#leastMs
    this.#leastMs = leastMs
    this.#mostMs = mostMs
  }
}

/** Elsewhere `performance.now()` goes on in sleep, or the time since the start follows the calendar. */
const bootMs = process.platform === 'linux' ? (): number => Math.round(os.uptime() * 1_000) : undefined
const clock = new SteadyClock({ monoMs: () => performance.now(), wallMs: () => Date.now(), bootMs })

/** The time on which leases are counted, for all that runs in this process. */
export function steadyMs(): number {
  return clock.now()
}
