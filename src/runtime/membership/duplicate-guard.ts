/**
 * Admits one process for each member: links of a second process under the same id are held, and then closed.
 *
 * `core/reconfiguration/duplicate-ids.ts` decides; this class pings the replica's address for proof, and closes links. Frames of
 * a held link are dropped, as if the network had lost them, except those about the members.
 */
import type { Pong } from '../../core/protocol/message.ts'
import { DuplicateIds } from '../../core/reconfiguration/duplicate-ids.ts'
import type { Link } from '../transport/transport.ts'

export interface DuplicateGuardConfig {
  readonly heartbeatMs: number
  /** Sends a ping to the replica's address, now. */
  readonly ping: (replica: number, nowMs: number) => void
  /** Closes the link of a second process under the id of a running replica. */
  readonly refuse: (link: Link) => void
}

export class DuplicateGuard {
  readonly #config: DuplicateGuardConfig
  readonly #duplicates: DuplicateIds<Link>

  constructor(config: DuplicateGuardConfig) {
    this.#config = config
    this.#duplicates = new DuplicateIds(config)
  }

  tick(nowMs: number, restMs: number): void {
    this.#duplicates.tick(nowMs, restMs)
  }

  /** The link that this process dialed to a replica came up, or ended (`undefined`). */
  dialed(replica: number, link: Link | undefined, nowMs: number): void {
    this.#duplicates.dialed(replica, link?.remote.incarnation, nowMs)
    this.#refuse(replica)
  }

  ponged(replica: number, pong: Pong): void {
    this.#duplicates.ponged(replica, pong)
    this.#refuse(replica)
  }

  /** A member dialed this process. */
  connected(link: Link, replica: number, nowMs: number): void {
    this.#duplicates.connected(link, { replica, incarnation: link.remote.incarnation }, nowMs)
    if (this.#duplicates.isContested(replica)) this.#config.ping(replica, nowMs)
  }

  disconnected(link: Link): void {
    this.#duplicates.disconnected(link)
  }

  /** Whether to accept frames from a link. */
  accepts(link: Link): boolean {
    const verdict = this.#duplicates.verdict(link)
    if (verdict === 'refuse') this.#config.refuse(link)
    return verdict === 'pass'
  }

  /** Whether to accept an announcement. Its run distinguishes a process on copied data from the original. */
  acceptsRun(link: Link, { replica, run }: { readonly replica: number; readonly run: number }, nowMs: number): boolean {
    const wasContested = this.#duplicates.isContested(replica)
    this.#duplicates.announced(link, run, nowMs)
    if (!wasContested && this.#duplicates.isContested(replica)) this.#config.ping(replica, nowMs)
    return this.accepts(link)
  }

  #refuse(replica: number): void {
    for (const link of this.#duplicates.refused(replica)) this.#config.refuse(link)
  }
}
