/** The last anti-entropy sessions of a stopping member. Afterwards the other replicas have all its writes, and it may rest. */
import type { Member } from '../model/membership/layout.ts'
import { SessionRounds, STEP_ROUND_TRIPS, type CopySessions } from './session-round.ts'

/** A stopping member tries for this long to give the other replicas the writes that they lack. */
const SYNC_BEATS = 5

interface SyncConfig {
  readonly antiEntropy: CopySessions
  readonly options: { readonly heartbeatMs: number }
  /** The round trips to the members that can be reached. None by default. */
  readonly roundTripsMs?: (nowMs: number) => readonly number[]
}

interface SyncFacts {
  readonly nowMs: number
  /** True if the member has keys, and reaches all other holders. */
  readonly isPossible: boolean
  /** As in `Presence`. */
  readonly lingers: boolean
}

export class LastSync {
  state: Member['sync'] = 'pending'
  readonly #rounds: SessionRounds
  readonly #endsAtMs: number
  #hasLingered = false

  constructor(config: SyncConfig, nowMs: number) {
    this.#rounds = new SessionRounds(config, 'all')
    const roundTripsMs = config.roundTripsMs?.(nowMs).reduce((sum, ms) => sum + ms, 0) ?? 0
    this.#endsAtMs = nowMs + SYNC_BEATS * config.options.heartbeatMs + STEP_ROUND_TRIPS * roundTripsMs
  }

  tick({ nowMs, isPossible, lingers }: SyncFacts): void {
    if (this.state !== 'pending') return
    const isLate = nowMs >= this.#endsAtMs || (this.#hasLingered && !lingers)
    this.#hasLingered ||= lingers
    if (!isPossible || isLate) this.state = undefined
    else if (this.#rounds.areDone(nowMs)) this.state = 'done'
  }
}
