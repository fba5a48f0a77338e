/** The time in which a replica that has started waits for its first answer, and the pace at which it asks for one. */
import type { ResolvedCore } from '../model/options/options.ts'

/**
 * - `starting`: the first two heartbeats.
 * - `isolated`: they have passed, and no peer has answered.
 * - `reconnected`: as `isolated`, but a peer has just connected, so its answer is about to come.
 * - `over`: they have passed, and a peer has answered.
 * - `checking`: as `over`, but the replica has just heard of a keyspace, and checks whether its predecessor had writes there.
 */
export type StartPhase = 'starting' | 'isolated' | 'reconnected' | 'over' | 'checking'

const START_HEARTBEATS = 2
/** The delay before the first unanswered announcement is repeated. */
export const FIRST_REPEAT_MS = 20

export class StartPeriod {
  /** Whether a peer has answered in this run. */
  hasMet = false
  readonly #options: Pick<ResolvedCore, 'heartbeatMs' | 'timeoutMs'>
  #beganAtMs: number | undefined
  /** The time of the last tick. The phase changes with ticks, since the questions about it come without a clock. */
  #nowMs = -Infinity
  /** The time at which a peer last connected before one had answered. */
  #connectedAtMs: number | undefined
  #checksSinceMs = -Infinity

  constructor(options: Pick<ResolvedCore, 'heartbeatMs' | 'timeoutMs'>) {
    this.#options = options
  }

  /** The time of the first tick. */
  get beganAtMs(): number | undefined {
    return this.#beganAtMs
  }

  get phase(): StartPhase {
    const { heartbeatMs, timeoutMs } = this.#options
    const lengthMs = START_HEARTBEATS * heartbeatMs
    if (this.#beganAtMs === undefined || this.#nowMs < this.#beganAtMs + lengthMs) return 'starting'
    if (this.hasMet) return this.#nowMs < this.#checksSinceMs + lengthMs ? 'checking' : 'over'
    const expectedUntilMs = (this.#connectedAtMs ?? -Infinity) + Math.max(lengthMs, timeoutMs)
    return this.#nowMs < expectedUntilMs ? 'reconnected' : 'isolated'
  }

  tick(nowMs: number): void {
    this.#beganAtMs ??= nowMs
    this.#nowMs = nowMs
  }

  connected(nowMs: number): void {
    this.#connectedAtMs = nowMs
  }

  beginCheck(): void {
    this.#checksSinceMs = this.#nowMs
  }

  /** The delay until an unanswered announcement is repeated. It grows to a heartbeat, and begins anew when a peer connects. */
  repeatMs(nowMs: number): number {
    const waitedMs = nowMs - (this.#connectedAtMs ?? this.#beganAtMs ?? nowMs)
    return Math.min(this.#options.heartbeatMs, FIRST_REPEAT_MS + waitedMs / 8)
  }
}
