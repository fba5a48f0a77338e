/**
 * How a replica gets what it may lack of keys that get other replicas, once calls need their quorum among the earlier replicas and the later ones.
 *
 * Each of the others is asked how it is, then exchanges with this replica, and is asked again: it counts if it was not restarted
 * meanwhile. Enough of them know every acknowledged write, every value that an acceptor may have accepted, and the highest ballot
 * that was promised (moving-keys.ts). Later calls cannot be completed without the present replicas.
 */
import type { Membership } from '../model/membership/membership.ts'
import { countIn, isIn, NO_MEMBERS, only, setOf, type MemberSet } from '../model/membership/member-set.ts'
import { givenUpIn } from '../model/membership/layout.ts'
import { definitionFingerprint, type KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { AcceptorTold, Acquainted } from '../protocol/message.ts'
import { majorityOf } from '../model/quorum/quorum.ts'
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
  /** Answers up to this id may be from before the other replica knew of the move. */
  readonly #ignoredId: number
  readonly #told = new Map<number, AcceptorTold>()

  constructor(config: GatheringConfig, lastId: number) {
    this.#ignoredId = lastId
    this.#config = config
    this.#peers = config.membership.members.map(() => new PeerProgress())
  }

  answered(answer: Acquainted, peer: number, { incarnation, nowMs }: { incarnation: number; nowMs: number }): void {
    if (answer.id <= this.#ignoredId) return
    this.#peers[peer]?.answered(answer, { incarnation, birth: 0, nowMs })
    this.#told.set(peer, answer.acceptor)
  }

  exchanged({ peer, ...session }: Exchanged): void {
    this.#peers[peer]?.exchanged({ ...session, counts: true, known: this.#config.definitionsHash() })
  }

  /** With which of these members sessions are missing. */
  wantedOf(sources: MemberSet): readonly number[] {
    return this.#peers.flatMap((peer, index) => {
      const isAsked = index !== this.#config.index && isIn(sources, index) && this.#told.has(index) && !peer.isPending
      return isAsked && !peer.hasSentAll ? [index] : []
    })
  }

  /**
   * What those have told whose knowledge counts; nothing while it is not enough.
   *
   * @param own how this replica is, which may be one of the earlier ones itself
   */
  resultFor(moving: MovingKeys, own: { isInSync: boolean; told: AcceptorTold }): readonly AcceptorTold[] | undefined {
    const { index, membership, definitionsHash } = this.#config
    const inSync =
      membersWhere(this.#peers, ({ coverage }) => coverage === COMPLETE) | (own.isInSync ? only(index) : NO_MEMBERS)
    const all = membersWhere(this.#peers, ({ coverage }) => coverage > 0) | only(index)
    const known = definitionsHash()
    const agreeing = [...this.#told].filter(([peer]) => this.#peers[peer]?.known === known).concat([[index, own.told]])
    const told = agreeing.filter(([peer]) => isIn(all, peer))
    // An acceptor that votes lacks nothing of its keyspace, whatever else it recovers.
    const votersOf = (definition: KeyspaceDefinition): MemberSet => {
      const keyspace = definitionFingerprint(definition)
      return setOf(told.flatMap(([peer, { abstains }]) => (abstains.includes(keyspace) ? [] : [peer])))
    }
    const givenUp = givenUpIn(membership.layout)
    // Each keyspace is confirmed by a majority of the voters.
    const { voters } = membership.layout.now
    const unheard = ~setOf(agreeing.map(([peer]) => peer)) & ~givenUp
    const hasAll =
      countIn(unheard, voters) < majorityOf(voters.length) &&
      moving.hasGathered(index, { inSync, all, votersOf }, givenUp)
    return hasAll ? told.map(([, acceptor]) => acceptor) : undefined
  }
}
