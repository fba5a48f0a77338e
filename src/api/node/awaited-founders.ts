/** The warning of a replica with an id that serves no map yet, since an initial member may have the data (core/recovery/standing.ts). */
import { isIn } from '../../core/model/membership/member-set.ts'
import { memberNamesOf } from '../../core/fleet/replica-view.ts'
import type { Wiring } from './wiring.ts'

export function awaitedFounders({ replica, membership, coordinator, engine }: Wiring): readonly string[] {
  if (replica?.standing.mayBeSecondCluster !== true) return []
  const silent = membership.layout.now.holders.filter(
    (member) =>
      isIn(replica.recovery.unseen, member) &&
      member !== coordinator.peers.local &&
      !coordinator.peers.usable(member, engine.now.monoMs),
  )
  if (silent.length === 0) return []
  return [
    `this replica has no data, and serves no map until every initial member has answered once. Start ${memberNamesOf(membership.layout, silent)}. ` +
      'Remove a member that will never start with quorate members --remove',
  ]
}
