/** The view of the members that the rules for readiness and for leaving get from the replica in this process. */
import { presentIn } from '../../core/model/membership/layout.ts'
import { setOf } from '../../core/model/membership/member-set.ts'
import { indexOf } from '../../core/model/membership/membership.ts'
import type { ReplicaView } from '../../core/fleet/replica-view.ts'
import type { Wiring } from './wiring.ts'

/** `undefined` while the process runs no replica. */
export function viewOf(wiring: Wiring): ReplicaView | undefined {
  const { replica, engine, coordinator, membership, mesh, id, isDurable } = wiring
  if (replica === undefined) return undefined
  const { layout } = membership
  const nowMs = engine.system.monotonicMs()
  const where = (holds: (member: number) => boolean): ReplicaView['reached'] => setOf(presentIn(layout).filter(holds))
  return {
    layout,
    index: indexOf(layout, id),
    reached: where((member) => coordinator.peers.usable(member, nowMs)),
    stopped: where((member) => engine.members.hasSaidGoodbye(member) || mesh.findsNoListener(member)),
    refusing: where((member) => engine.refusals.refusedBy(member, nowMs).length > 0),
    dialing: engine.members.dialing,
    announcedForMs: mesh.addresses.announcedForMs(nowMs),
    hasCopied: replica.reconfiguration.hasCopied,
    hasOnlyCopy: () => replica.reconfiguration.hasOnlyCopy,
    impasse: replica.reconfiguration.impasse,
    refusal: replica.reconfiguration.refusal,
    handover: replica.offers.leftovers.handover,
    isDurable,
  }
}
