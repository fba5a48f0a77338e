/**
 * The clock of a simulated test, which skips periods with nothing but heartbeats.
 *
 * The service and the nodes run on separate clocks. While the cluster is quiescent during an `advance`, the service's clocks jump to its
 * next timer, and the nodes' wall clocks jump with them. Their monotonic clocks do not. So values expire and jobs
 * become due, while leases and links last as if every heartbeat in between had happened.
 */
import { invalid } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import type { Machine, VirtualWorld } from '../virtual/world.ts'

/** Milliseconds, or a number with a unit: `'250ms'`, `'30s'`, `'5m'`, `'1h'`, `'7d'`. */
export type Span = number | `${number}${'ms' | 's' | 'm' | 'h' | 'd'}`

/** The clock that `Date`, `performance.now()` and all timers follow in a simulated test. It begins on 1 January 2026, UTC. */
export interface Clock {
  /** Lets this much time pass: timers fire, values expire and scheduled jobs run. */
  advance(span: Span): Promise<void>
}

const UNITS_MS = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const
const SPAN_MS_MAX = 3_660 * UNITS_MS.d

/** Time not skipped after a call, so that its last replicas are written, watchers notified and locks handed on. */
const AFTER_CALL_MS = 250
/** Time not skipped after a fault or a leader change, so that idle links close and a round of anti-entropy runs. */
const AFTER_FAULT_MS = 12_000
const AFTER_FAULT_BEATS = 12
const LEASE_BEATS = 3
/** Voters wait longer than a lease lasts, by `clockDriftMax`. */
const LEASE_FACTOR = 1.25
/** The end of an advance is not skipped, so that the nodes notice what has expired. */
const LAST_MS = 1_000
const UNASKED_MS_MAX = 300_000

export function millisecondsOf(span: Span): number {
  const [, count, unit] = (typeof span === 'string' && /^(\d+(?:\.\d+)?)(ms|s|m|h|d)$/.exec(span)) || []
  const ms = unit === undefined ? span : Number(count) * UNITS_MS[unit as keyof typeof UNITS_MS]
  if (typeof ms === 'number' && ms >= 0 && ms <= SPAN_MS_MAX) return ms
  throw invalid(
    `the span is ${shown(span)}: use milliseconds, or a text such as '30s', '5m', '1h' or '7d', up to ten years`,
  )
}

type Machines = Readonly<Record<'node' | 'service', Machine>>

/** @internal */
export class SkippingClock {
  /** The number of calls in flight. Nothing is skipped while there are any. */
  calls = 0
  readonly #world: VirtualWorld
  readonly #services: Machine[]
  readonly #heartbeatMs: number
  /** By the machine of a node: how far its wall clock is ahead. */
  readonly #skewsMs = new Map<Machine, number>()
  #skippedMs = 0
  /** In the time of the world, which does not count skips. */
  #calmAtMs = 0
  #leaseMsMax = 0
  #advances = 0
  #advancedAtMs = 0

  constructor(world: VirtualWorld, heartbeatMs: number) {
    this.#heartbeatMs = heartbeatMs
    this.#world = world
    this.#services = [world.machine()]
  }

  /** The time since the world began, as the service sees it. */
  get nowMs(): number {
    return this.#world.elapsedMs + this.#skippedMs
  }

  /** The time left without an `advance` before the test counts as hanging. */
  get leftMs(): number {
    return this.#advances > 0 ? Infinity : this.#advancedAtMs + UNASKED_MS_MAX - this.nowMs
  }

  add({ node, service }: Machines): void {
    this.#skewsMs.set(node, 0)
    this.#services.push(service)
  }

  /** Sets the wall clocks of a host to this much ahead of the test's. */
  skew({ node, service }: Machines, aheadMs: number): void {
    this.#skewsMs.set(node, aheadMs)
    for (const { clock } of [node, service]) clock.setOffset(this.#skippedMs + aheadMs)
  }

  isSkewed({ node }: Machines): boolean {
    return this.#skewsMs.get(node) !== 0
  }

  /** The time after which a successor has certainly taken over any lease of a stalled process. */
  get takeoverMs(): number {
    return 1.5 * Math.max(this.#leaseMsMax, LEASE_BEATS * this.#heartbeatMs)
  }

  /** A call has ended. */
  called(): void {
    this.#stayFor(AFTER_CALL_MS)
  }

  /** A fault has begun or ended. Leases that it breaks have to run out. */
  disturbed(): void {
    this.#stayFor(Math.max(AFTER_FAULT_MS, AFTER_FAULT_BEATS * this.#heartbeatMs) + LEASE_FACTOR * this.#leaseMsMax)
  }

  /** The service has asked for a lease of this length. */
  leased(leaseMs: number): void {
    this.#leaseMsMax = Math.max(this.#leaseMsMax, leaseMs)
  }

  /** Calls back on the test's clock, from any machine. Unlike a timer it takes any span. */
  after(ms: number, work: () => void): void {
    const machine = this.#world.machine()
    machine.clock.setAlarm(ms, () => machine.run(work))
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.after(ms, resolve))
  }

  async advance(ms: number): Promise<void> {
    this.#advances++
    if (ms > LAST_MS) this.after(ms - LAST_MS, () => this.#stayFor(LAST_MS))
    else this.#stayFor(ms)
    await this.sleep(ms)
    this.#advances--
    this.#advancedAtMs = this.nowMs
  }

  /**
   * Skips to the next timer of the service if the cluster is calm. The caller knows that no message or
   * flush is under way.
   */
  skip(): void {
    if (this.#advances === 0 || this.calls > 0 || this.#world.elapsedMs < this.#calmAtMs) return
    // A node or client that the service has opened itself counts its leases on the service's clock.
    if (this.#services.some(({ process }) => process.hasStore)) return
    const ms = Math.floor(Math.min(...this.#services.map(({ clock }) => clock.untilAlarmMs)))
    if (ms < 1) return
    this.#skippedMs += ms
    for (const { clock } of this.#services) clock.jump(ms)
    for (const [{ clock }, aheadMs] of this.#skewsMs) {
      clock.skippedMs = this.#skippedMs
      clock.setOffset(this.#skippedMs + aheadMs)
    }
  }

  #stayFor(ms: number): void {
    this.#calmAtMs = Math.max(this.#calmAtMs, this.#world.elapsedMs + ms)
  }
}
