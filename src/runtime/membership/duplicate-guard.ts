/**
 * Lets one process in for each member: the links of a second one under the same id are kept waiting, then closed.
 *
 * `core/reconfiguration/duplicate-ids.ts` decides; this asks the replica's address for proof, and closes links. What a
 * link brings while it waits is dropped, as if the network had lost it.
 */
import type { Pong } from '../../core/protocol/message.ts'
import { DuplicateIds } from '../../core/reconfiguration/duplicate-ids.ts'
import type { Link } from '../transport/transport.ts'

export interface GatekeeperConfig {
  readonly heartbeatMs: number
  /** Sends a ping to the replica's address, now. */
  readonly ping: (replica: number, nowMs: number) => void
  /** This link is of a second process under the id of a replica that runs: it has to go. */
  readonly refuse: (link: Link) => void
}

export class Gatekeeper {
  readonly #config: GatekeeperConfig
  readonly #namesakes: DuplicateIds<Link>

  constructor(config: GatekeeperConfig) {
    this.#config = config
    this.#namesakes = new DuplicateIds(config)
  }

  tick(nowMs: number, restMs: number): void {
    this.#namesakes.tick(nowMs, restMs)
  }

  /** The link that this process dialed to a replica came up, or went (`undefined`). */
  dialed(replica: number, link: Link | undefined, nowMs: number): void {
    this.#namesakes.dialed(replica, link?.remote.incarnation, nowMs)
    this.#refuse(replica)
  }

  ponged(replica: number, pong: Pong): void {
    this.#namesakes.ponged(replica, pong)
    this.#refuse(replica)
  }

  /** A member dialed this process. */
  came(link: Link, replica: number, nowMs: number): void {
    this.#namesakes.came(link, { replica, incarnation: link.remote.incarnation }, nowMs)
    if (this.#namesakes.isContested(replica)) this.#config.ping(replica, nowMs)
  }

  left(link: Link): void {
    this.#namesakes.left(link)
  }

  /** Whether to take what a link brings. */
  takes(link: Link): boolean {
    const verdict = this.#namesakes.verdict(link)
    if (verdict === 'refuse') this.#config.refuse(link)
    return verdict === 'pass'
  }

  /** Whether to take an announcement: it tells a process on a copy of another's data from that other one. */
  takesRun(link: Link, { replica, run }: { readonly replica: number; readonly run: number }, nowMs: number): boolean {
    const wasContested = this.#namesakes.isContested(replica)
    this.#namesakes.announced(link, run, nowMs)
    if (!wasContested && this.#namesakes.isContested(replica)) this.#config.ping(replica, nowMs)
    return this.takes(link)
  }

  #refuse(replica: number): void {
    for (const link of this.#namesakes.refused(replica)) this.#config.refuse(link)
  }
}
