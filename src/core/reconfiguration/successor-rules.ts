/** What a layout that this replica has made must keep of the one before it. No later layout could undo a breach. */
import { invariant } from '../base/invariant.ts'
import type { ClusterLayout } from '../model/membership/layout.ts'
import { passedIn } from '../model/membership/passed-actors.ts'

/** Returns `next`, or throws a `Violation`. */
export function checkedSuccessor(layout: ClusterLayout, next: ClusterLayout): ClusterLayout {
  invariant(keepsHeirs(layout, next), 'an actor has at most one heir')
  invariant(keepsZones(layout, next), "a holder's zone changes only by a move, or while it is alone")
  return next
}

/** Two heirs would assign the same dots. An heir that passes the actor on is named as its giver. */
function keepsHeirs(layout: ClusterLayout, next: ClusterLayout): boolean {
  const [before, later] = [passedIn(layout), passedIn(next)]
  if (new Set(later.map(({ actor }) => actor)).size < later.length) return false
  return later.every(({ actor, from, heir }) => {
    const named = before.find((earlier) => earlier.actor === actor && earlier.from === from)?.heir
    return named === undefined || named === heir
  })
}

/** Zones decide where keys are, so other replicas would be asked for keys that they have never got. */
function keepsZones(layout: ClusterLayout, next: ClusterLayout): boolean {
  const { holders } = layout.now
  if (holders.length === 1 || (layout.next !== undefined && next.now !== layout.now)) return true
  return holders.every((holder) => layout.members[holder]?.zone === next.members[holder]?.zone)
}
