/** Layouts made by hand, each with the number after the one that it is made from. */
import { withPlannedMoves, type ClusterLayout, type Roles } from '../../../src/core/model/membership/layout.ts'
import { membershipOf } from '../../../src/core/model/membership/membership.ts'
import { withRemoved } from '../../../src/core/reconfiguration/plan.ts'

/** The first layout of members whose ids are these letters. */
export function bootstrapped(letters: string): ClusterLayout {
  return membershipOf(letters.split('').map((id) => ({ id, zone: '' }))).layout
}

/** With one more member, which has no keys yet. */
export function added(layout: ClusterLayout, id: string, zone = ''): ClusterLayout {
  const number = layout.number + 1
  const members = [...layout.members, { id, zone, url: `ws://${id}`, since: number }]
  return { ...layout, number, members, target: [...layout.target, id] }
}

/** The first step of a move to these roles. What is left out stays. */
export function copying(before: ClusterLayout, roles: Partial<Roles>): ClusterLayout {
  const layout = withPlannedMoves(before)
  const next = { ...layout.now, ...roles }
  const target = next.holders.map((holder) => layout.members[holder]?.id ?? '')
  return { ...layout, number: layout.number + 1, target, next }
}

/** Calls need both quorums. */
export function joint(layout: ClusterLayout): ClusterLayout {
  return { ...layout, number: layout.number + 1, jointSince: layout.number + 1 }
}

/** The move is over. */
export function switched(before: ClusterLayout): ClusterLayout {
  const { next, jointSince: _, ...layout } = before
  return { ...layout, number: layout.number + 1, now: next ?? layout.now }
}

/** After all three steps. */
export function moved(layout: ClusterLayout, roles: Partial<Roles>): ClusterLayout {
  return switched(joint(copying(layout, roles)))
}

export function removed(layout: ClusterLayout, member: number): ClusterLayout {
  return { ...withRemoved(layout, [member]), number: layout.number + 1 }
}
