/**
 * Catch-up on moving keys, while calls need a quorum of both the old and the new replicas.
 *
 * The replica asks each source for its state, runs an anti-entropy session with it, and asks again: the source counts
 * if it did not restart in between. Enough sources together know every acknowledged write, every value that an acceptor
 * may have accepted, and the highest promised ballot (moving-keys.ts). Later calls cannot complete without the new
 * replicas.
 *
 * A replica that takes over the ordering of updates also waits for those that ordered them so far, while it reaches them: they
 * may hold an update that no other replica has yet (ap/coordinating-replica.ts).
 */
import type { Membership } from '../model/membership/membership.ts'
import { countIn, isIn, NO_MEMBERS, only, setOf, type MemberSet } from '../model/membership/member-set.ts'
import { givenUpIn } from '../model/membership/layout.ts'
import { definitionFingerprint, type KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { AcceptorReport, Announced } from '../protocol/message.ts'
import { majorityOf } from '../model/quorum/quorum.ts'
import type { MovingKeys } from './moving-keys.ts'
import { COMPLETE, membersWhere, PeerProgress } from './peer-progress.ts'

export interface RangeCatchUpConfig {
  readonly index: number
  readonly membership: Membership
  /** A hash of the definitions that are confirmed here. */
  readonly definitionsHash: () => number
}

/** A completed session. */
interface CompletedSession {
  readonly peer: number
  readonly sequence: number
  readonly beganAtMs: number
  /** The id of the next announcement to the peer. */
  readonly nextId: number
}

export class RangeCatchUp {
  readonly #config: RangeCatchUpConfig
  readonly #peers: readonly PeerProgress[]
  /** Answers up to this id may predate the peer's knowledge of the move. */
  readonly #ignoredId: number
  readonly #reports = new Map<number, AcceptorReport>()

  constructor(config: RangeCatchUpConfig, lastId: number) {
    this.#ignoredId = lastId
    this.#config = config
    this.#peers = config.membership.members.map(() => new PeerProgress())
  }

  answered(answer: Announced, peer: number, { incarnation, nowMs }: { incarnation: number; nowMs: number }): void {
    if (answer.id <= this.#ignoredId) return
    this.#peers[peer]?.answered(answer, { incarnation, recoveryEpoch: 0, nowMs })
    this.#reports.set(peer, answer.acceptor)
  }

  sessionCompleted({ peer, ...session }: CompletedSession): void {
    this.#peers[peer]?.sessionCompleted({ ...session, counts: true, known: this.#config.definitionsHash() })
  }

  /** The sources with which a session is still needed. */
  pendingSources(sources: MemberSet): readonly number[] {
    return this.#peers.flatMap((peer, index) => {
      const isAsked =
        index !== this.#config.index && isIn(sources, index) && this.#reports.has(index) && !peer.isPending
      return isAsked && !peer.hasSentAll ? [index] : []
    })
  }

  /**
   * The reports of the sources that count; `undefined` until they suffice.
   *
   * @param own The state of this replica, which may itself be one of the old replicas.
   */
  resultFor(
    moving: MovingKeys,
    own: { reached: MemberSet; isInSync: boolean; report: AcceptorReport },
  ): readonly AcceptorReport[] | undefined {
    const { index, membership, definitionsHash } = this.#config
    const inSync =
      membersWhere(this.#peers, ({ coverage }) => coverage === COMPLETE) | (own.isInSync ? only(index) : NO_MEMBERS)
    const all = membersWhere(this.#peers, ({ coverage }) => coverage > 0) | only(index)
    const known = definitionsHash()
    const agreeing = [...this.#reports]
      .filter(([peer]) => this.#peers[peer]?.known === known)
      .concat([[index, own.report]])
    const reports = agreeing.filter(([peer]) => isIn(all, peer))
    // A voting acceptor has all data of that keyspace, even while it recovers others.
    const votersOf = (definition: KeyspaceDefinition): MemberSet => {
      const keyspace = definitionFingerprint(definition)
      return setOf(reports.flatMap(([peer, { abstains }]) => (abstains.includes(keyspace) ? [] : [peer])))
    }
    const givenUp = givenUpIn(membership.layout)
    // Each keyspace is confirmed by a majority of the voters.
    const { voters } = membership.layout.now
    const unheard = ~setOf(agreeing.map(([peer]) => peer)) & ~givenUp
    const hasAll =
      countIn(unheard, voters) < majorityOf(voters.length) &&
      moving.hasCaughtUp(index, { inSync, all, votersOf }, givenUp) &&
      (moving.orderersBefore(index) & own.reached & ~all & ~givenUp) === NO_MEMBERS
    return hasAll ? reports.map(([, acceptor]) => acceptor) : undefined
  }
}
