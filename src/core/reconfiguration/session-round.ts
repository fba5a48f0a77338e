/**
 * A round of anti-entropy sessions with all other members. Afterwards this replica has all records that they had at its
 * start, and vice versa.
 */
import type { Refusal } from '../protocol/refusal.ts'

/** A session that finds few differences, or a step of a move, takes up to so many round trips. */
export const STEP_ROUND_TRIPS = 6

/** Requested sessions, and the first session number that counts. */
interface SessionsOfRound {
  readonly peers: readonly number[]
  readonly from: number
}

/** The part of anti-entropy that copying needs. */
export interface CopySessions {
  requestSessions(): SessionsOfRound
  hasSessionsWith(peer: number): boolean
  /** By peer. */
  readonly lastSessions: ReadonlyMap<
    number,
    { readonly sequence: number; readonly outcome: string; readonly refusal?: Refusal | undefined }
  >
  definitionsHash(): number
  /** The session in progress, and the share of its differences that is resolved. */
  readonly running?: { readonly peer: number; readonly share: number } | undefined
}

/** Whether a round needs all other members, or only the reachable ones. */
type RequiredPeers = 'all' | 'reachable'

class SessionRound {
  readonly #among: RequiredPeers
  readonly #antiEntropy: CopySessions
  readonly #requested: SessionsOfRound
  /** The hash of the known definitions at the start of the round. */
  readonly #known: number

  constructor(antiEntropy: CopySessions, among: RequiredPeers) {
    this.#among = among
    this.#antiEntropy = antiEntropy
    this.#requested = antiEntropy.requestSessions()
    this.#known = antiEntropy.definitionsHash()
  }

  /** A round fails if one of its sessions fails, or if a new keyspace becomes known, which other members may hold. */
  get outcome(): 'running' | 'done' | 'failed' {
    if (this.#known !== this.#antiEntropy.definitionsHash()) return 'failed'
    const { peers, from } = this.#requested
    const last = peers.map((peer) => this.#antiEntropy.lastSessions.get(peer))
    const missing = peers.find((_, at) => (last[at]?.sequence ?? -1) < from)
    if (missing !== undefined) return this.#antiEntropy.hasSessionsWith(missing) ? 'running' : 'failed'
    const counts = (outcome = ''): boolean =>
      outcome === 'done' || (outcome === 'unreachable' && this.#among === 'reachable')
    return last.every((session) => counts(session?.outcome)) ? 'done' : 'failed'
  }
}

/** Repeats rounds until one succeeds, with a pause of up to a heartbeat after each failure. */
export class SessionRounds {
  readonly #antiEntropy: CopySessions
  readonly #among: RequiredPeers
  readonly #pauseMs: number
  #round: SessionRound | undefined
  #beginAtMs = -Infinity

  constructor(
    {
      antiEntropy,
      options,
    }: { readonly antiEntropy: CopySessions; readonly options: { readonly heartbeatMs: number } },
    among: RequiredPeers,
  ) {
    this.#among = among
    this.#antiEntropy = antiEntropy
    this.#pauseMs = among === 'all' ? options.heartbeatMs : options.heartbeatMs / 4
  }

  /** Whether a round has succeeded. Also starts rounds, so call it on every tick until then. */
  areDone(nowMs: number): boolean {
    if (this.#round === undefined) {
      if (nowMs >= this.#beginAtMs) this.#round = new SessionRound(this.#antiEntropy, this.#among)
      return false
    }
    const { outcome } = this.#round
    if (outcome !== 'failed') return outcome === 'done'
    this.#round = undefined
    this.#beginAtMs = nowMs + this.#pauseMs
    return false
  }
}
