/**
 * The members that should hold keys in a cluster with discovery, as a pure function of the layout and of how long each member
 * has been away. Members leave by intent or by time, never because they cannot be reached at one moment.
 */
import { presentIn, type ClusterLayout, type Member } from '../model/membership/layout.ts'
import { indexOf } from '../model/membership/membership.ts'
import { setTarget, type Outcome } from '../reconfiguration/change-requests.ts'
import { ELASTIC } from './elastic-target.ts'
import { FIXED_SIZE } from './fixed-size-target.ts'
import { Roster, type FleetFacts, type TargetRules } from './roster.ts'
import { USUAL_COPIES } from '../model/options/quorum-options.ts'

/** Returns the same layout object if nothing has to change. */
export function withFleetTarget(layout: ClusterLayout, facts: FleetFacts): Outcome {
  const roster = new Roster(layout, facts)
  const rules = layout.fleet?.size === undefined ? ELASTIC : FIXED_SIZE
  const changed = retargeted(roster, rules.holders(roster))
  if (changed !== layout && !('verdict' in changed)) return withShrinking(changed)
  const resting = mayRest(roster, rules)
  if (resting.length === 0) return changed
  const members = layout.members.map((member, at): Member =>
    resting.includes(at) ? { ...member, intent: 'rests' } : member,
  )
  return { ...layout, members }
}

function retargeted(roster: Roster, kept: readonly number[]): Outcome {
  const { layout, facts, lost } = roster
  // The successors have gone, so those that have the keys keep them.
  const holders = kept.length > 0 ? kept : layout.now.holders.filter((member) => roster.at(member).isGivenUp !== true)
  const ids = holders.map((member) => roster.at(member).id)
  const notStarted = layout.target.filter((id) => indexOf(layout, id) < 0)
  const out = lost.filter((member) => !holders.includes(member)).map((member) => roster.at(member).id)
  return setTarget(layout, { target: [...ids, ...notStarted], out }, facts)
}

/** A process that stops cannot tell whether the fleet is scaled down or lacks a successor, so the fleet remembers its size. */
function withShrinking(layout: ClusterLayout): ClusterLayout {
  const { fleet, now, target } = layout
  const shrinks = now.holders.length >= USUAL_COPIES && target.length < USUAL_COPIES
  return fleet !== undefined && shrinks ? { ...layout, fleet: { ...fleet, hasShrunk: true } } : layout
}

/** The stopping members that may close with their keys: all if none stays, and else one that the others can do without. */
function mayRest(roster: Roster, rules: TargetRules): readonly number[] {
  const { layout, staying } = roster
  const stopping = presentIn(layout).filter((member) => roster.at(member).intent === 'stops')
  if (staying.length === 0) return stopping
  const isSpared = (member: number): boolean =>
    roster.isWanted(member) && layout.next === undefined && rules.canSpare(roster, member)
  return stopping.filter(isSpared).slice(0, 1)
}
