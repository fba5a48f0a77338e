/**
 * Decides whether this replica assigns its dots under the actor of a departed one (actor-giver.ts), as its *heir*.
 *
 * A layout names the one heir of an actor, whose counters begin above the giver's highest. A write skips the counters
 * in between, and a change of a counter continues the actor's sum. Both are right only if the heir has all that the
 * actor has assigned for the key. So it does neither for a key that it has yet to fetch.
 *
 * Whenever that is in doubt, the replica goes on under an actor of its own: after a loss of data in the cluster, after
 * a move that it has missed, and after a restart. So a backup, or data that returns, has no dot that is assigned again.
 */
import type { ClusterLayout, Roles } from '../model/membership/layout.ts'
import { isIn } from '../model/membership/member-set.ts'
import type { Membership } from '../model/membership/membership.ts'
import { passedIn } from '../model/membership/passed-actors.ts'
import type { Placements } from '../model/membership/placement.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { Step } from '../protocol/step.ts'
import type { ReplicaStanding } from '../recovery/standing.ts'
import type { DotReservation } from './dot-reservation.ts'

export interface ActorHeirConfig {
  readonly index: number
  readonly boot: { readonly incarnation: number }
  readonly membership: Membership
  readonly placements: Placements
  readonly reservation: DotReservation
  readonly standing: Pick<ReplicaStanding, 'isInSync' | 'hasStartedOnData'>
  readonly recovery: { readonly hasPeerWithLoss: boolean }
  /** Whether the replica has caught up on the keys that it will hold after the current move. */
  readonly hasCaughtUp: () => boolean
}

/** The layout that was replaced, and whether the replica had caught up on the keys of its move. */
interface LastLayout {
  readonly before: ClusterLayout
  readonly hadCaughtUp: boolean
}

export class ActorHeir {
  readonly #config: ActorHeirConfig
  /** Whether the replica has all its keys. A peer that has lost data too, or a missed move, leaves that in doubt for good. */
  #keys: 'recovering' | 'whole' | 'in-doubt' = 'recovering'

  constructor(config: ActorHeirConfig) {
    this.#config = config
  }

  /** Whether other replicas may hold dots of the inherited actor for this partition that the replica has not fetched. */
  mayLackDots(definition: KeyspaceDefinition, partition: number): boolean {
    const { reservation, placements, index, membership, hasCaughtUp } = this.#config
    if (!reservation.isHeir) return false
    const placement = placements.of(definition)
    if (!isIn(placement.holdersOf(partition), index)) return true
    return membership.layout.next !== undefined && !isIn(placement.moveOf(partition)[0], index) && !hasCaughtUp()
  }

  /** A peer has answered an announcement. If both have lost a key, only a backup has it, long before a layout may say so. */
  peerAnswered(step: Step): void {
    const { index, membership, recovery, standing, reservation } = this.#config
    if (this.#keys !== 'recovering') return
    if (membership.layout.now.holders.includes(index) && recovery.hasPeerWithLoss) this.#keys = 'in-doubt'
    else if (standing.isInSync) this.#keys = 'whole'
    if (this.#keys === 'in-doubt' && reservation.isHeir) reservation.retire(step)
  }

  reconfigured(last: LastLayout, step: Step): void {
    const { boot, membership, reservation, standing } = this.#config
    const given = passedIn(membership.layout).find(({ heir }) => heir === boot.incarnation)
    const isFit = given !== undefined && this.#keys !== 'in-doubt' && !this.#hasMissedMove(last)
    if (!isFit && reservation.isHeir) reservation.retire(step)
    else if (isFit && !standing.hasStartedOnData) reservation.inherit(given, step)
    if (given !== undefined && !isFit) this.#keys = 'in-doubt'
  }

  /** Whether the replica may have gained keys without fetching them. */
  #hasMissedMove({ before, hadCaughtUp }: LastLayout): boolean {
    const { index, membership } = this.#config
    const { layout } = membership
    const present = placing(layout, layout.now)
    if (present === placing(before, before.now) || !layout.now.holders.includes(index)) return false
    return before.next === undefined || present !== placing(before, before.next) || !hadCaughtUp
  }
}

/** Equal for roles that place all keys alike. */
function placing({ members }: ClusterLayout, { holders, copies, zones }: Roles): string {
  return JSON.stringify([copies, holders.map((holder) => [holder, zones?.[holder] ?? members[holder]?.zone])])
}
