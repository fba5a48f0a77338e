/** The target of a fleet with a `size`. Such a fleet never shrinks, so a member is only ever exchanged for a spare. */
import { placementOf, settledIn } from '../model/membership/placement.ts'
import type { Roster, TargetRules } from './roster.ts'

export const FIXED_SIZE: TargetRules = {
  holders: (roster) => {
    const { now, fleet, target } = roster.layout
    // Members that are away are replaced first, since those that run still help.
    const byUse = [...roster.unfit, ...roster.lostHolders].toSorted(
      (a, b) => Number(roster.is(b, 'up')) - Number(roster.is(a, 'up')),
    )
    const returning = now.holders.filter(
      (member) => roster.at(member).isLeaving === true && roster.at(member).intent !== undefined,
    )
    const kept = [...roster.fit, ...byUse, ...returning]
    // A member stays after all if its successor has gone.
    const unreplaced = roster.displaced.slice(0, Math.max(0, target.length - kept.length))
    return [...kept, ...unreplaced].slice(0, fleet?.size)
  },
  // If the member never returns, a successor takes its place and recovers from the others.
  canSpare: (roster, member) => roster.othersServe(member) && !hasOnlyCopy(roster, member),
}

/** Such a member waits for a spare for as long as it has time, since its disk may end with its process. */
function hasOnlyCopy({ layout, facts }: Roster, member: number): boolean {
  const settled = settledIn(layout, layout.now)
  return facts.definitions.some((definition) =>
    placementOf(definition, settled).distinct.some(({ replicas }) => replicas.length === 1 && replicas[0] === member),
  )
}
