/**
 * Anti-entropy sessions with all other members, after which this replica has what they had when it began, and they have what it
 * had.
 */

/** Sessions that were asked for, and the first number that counts. */
interface RequestedSessions {
  readonly peers: readonly number[]
  readonly from: number
}

/** Anti-entropy, as far as copying needs it. */
export interface Copying {
  requestSessions(): RequestedSessions
  exchangesWith(peer: number): boolean
  /** By peer. */
  readonly lastSessions: ReadonlyMap<number, { readonly sequence: number; readonly outcome: string }>
  definitionsHash(): number
}

/** Whether a round needs each of the others, or those that can be reached. */
type Among = 'all' | 'reachable'

class SessionRound {
  readonly #among: Among
  readonly #antiEntropy: Copying
  readonly #requested: RequestedSessions
  /** The hash of the definitions that were known here at the beginning. */
  readonly #known: number

  constructor(antiEntropy: Copying, among: Among) {
    this.#among = among
    this.#antiEntropy = antiEntropy
    this.#requested = antiEntropy.requestSessions()
    this.#known = antiEntropy.definitionsHash()
  }

  /** It fails with one of its sessions, or when a keyspace becomes known: then it is clear who else has records. */
  get outcome(): 'running' | 'done' | 'failed' {
    if (this.#known !== this.#antiEntropy.definitionsHash()) return 'failed'
    const { peers, from } = this.#requested
    const last = peers.map((peer) => this.#antiEntropy.lastSessions.get(peer))
    const missing = peers.find((_, at) => (last[at]?.sequence ?? -1) < from)
    if (missing !== undefined) return this.#antiEntropy.exchangesWith(missing) ? 'running' : 'failed'
    const counts = (outcome = ''): boolean =>
      outcome === 'done' || (outcome === 'unreachable' && this.#among === 'reachable')
    return last.every((session) => counts(session?.outcome)) ? 'done' : 'failed'
  }
}

/** Such rounds, until one has succeeded. After one that failed, the next begins a part of a heartbeat later. */
export class SessionRounds {
  readonly #antiEntropy: Copying
  readonly #among: Among
  readonly #pauseMs: number
  #round: SessionRound | undefined
  #beginAtMs = -Infinity

  constructor(
    { antiEntropy, options }: { readonly antiEntropy: Copying; readonly options: { readonly heartbeatMs: number } },
    among: Among,
  ) {
    this.#among = among
    this.#antiEntropy = antiEntropy
    this.#pauseMs = among === 'all' ? options.heartbeatMs : options.heartbeatMs / 4
  }

  /** Whether one has succeeded. Begins them: to be called with every tick until then. */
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
