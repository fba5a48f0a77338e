/**
 * How a replica gets what it may lack of keys that it takes over, once calls with their earlier replicas are closed.
 *
 * Each of the others is asked how it is, then exchanges with this replica, and is asked again: it counts if it was not restarted
 * meanwhile. Enough of them know every acknowledged write, every value that an acceptor may have accepted, and the highest ballot
 * that was promised (moving-keys.ts). Later calls cannot be completed without the present replicas.
 */
import type { Membership } from '../model/membership/membership.ts'
import { settledVoters } from '../model/membership/voters.ts'
import { definitionFingerprint } from '../model/options/keyspace-definition.ts'
import type { AcceptorTold, Acquainted } from '../protocol/message.ts'
import { count, majorityOf } from '../model/quorum/quorum.ts'
import type { MovingKeys } from './moving-keys.ts'
import { COMPLETE, membersWhere, PeerProgress } from './peer-progress.ts'

export interface GatheringConfig {
  /** The index of this replica. */
  readonly index: number
  readonly membership: Membership
  /** A hash of the definitions that are confirmed here. */
  readonly definitionsHash: () => number
}

/** A session that has ended well. */
interface Exchanged {
  readonly peer: number
  readonly sequence: number
  readonly beganAtMs: number
  /** The id of the next question how the peer is. */
  readonly nextId: number
}

export class Gathering {
  readonly #config: GatheringConfig
  readonly #peers: readonly PeerProgress[]
  readonly #told = new Map<number, AcceptorTold>()

  constructor(config: GatheringConfig) {
    this.#config = config
    this.#peers = config.membership.members.map(() => new PeerProgress())
  }

  answered(answer: Acquainted, peer: number, { incarnation, nowMs }: { incarnation: number; nowMs: number }): void {
    this.#peers[peer]?.answered(answer, { incarnation, birth: 0, nowMs })
    this.#told.set(peer, answer.acceptor)
  }

  exchanged({ peer, ...session }: Exchanged): void {
    this.#peers[peer]?.exchanged({ ...session, counts: true, known: this.#config.definitionsHash() })
  }

  /** With whom sessions are missing. */
  get wanted(): readonly number[] {
    return this.#peers.flatMap((peer, index) => {
      const isAsked = index !== this.#config.index && this.#told.has(index) && !peer.isPending
      return isAsked && !peer.hasSentAll ? [index] : []
    })
  }

  /** What those have told whose knowledge counts; nothing while it is not enough. */
  resultFor(moving: MovingKeys): readonly AcceptorTold[] | undefined {
    const inSync = membersWhere(this.#peers, ({ coverage }) => coverage === COMPLETE)
    const all = membersWhere(this.#peers, ({ coverage }) => coverage > 0)
    // An acceptor that votes lacks nothing of its keyspace, whatever else it recovers.
    const known = this.#config.definitionsHash()
    const told = [...this.#told].filter(([peer]) => all & (1 << peer) && this.#peers[peer]?.known === known)
    const hasAll = moving.hasGathered(this.#config.index, {
      inSync,
      all,
      votersOf: (definition) => {
        const keyspace = definitionFingerprint(definition)
        return told.reduce((set, [peer, { abstains }]) => (abstains.includes(keyspace) ? set : set | (1 << peer)), 0)
      },
    })
    return hasAll && this.#knowsKeyspaces ? told.map(([, acceptor]) => acceptor) : undefined
  }

  /** Each keyspace is confirmed by a majority of the voters. */
  get #knowsKeyspaces(): boolean {
    const { index, membership, definitionsHash } = this.#config
    const known = definitionsHash()
    const agreeing = (1 << index) | membersWhere(this.#peers, (peer) => peer.known === known)
    return count(agreeing & settledVoters(membership)) >= majorityOf(membership.founders)
  }
}
