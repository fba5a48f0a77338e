/** The target of a fleet with a `size`. Such a fleet never shrinks, so a member is only ever exchanged for a spare. */
import type { TargetRules } from './roster.ts'

export const FIXED_SIZE: TargetRules = {
  holders: (roster) => {
    const { now, fleet } = roster.layout
    // Members that are away are replaced first, since those that run still help.
    const byUse = [...roster.unfit, ...roster.lostHolders].toSorted(
      (a, b) => Number(roster.is(b, 'up')) - Number(roster.is(a, 'up')),
    )
    const returning = now.holders.filter(
      (member) => roster.at(member).isLeaving === true && roster.at(member).intent !== undefined,
    )
    return [...roster.fit, ...byUse, ...returning].slice(0, fleet?.size)
  },
  // If the member never returns, a successor takes its place and recovers.
  canSpare: (roster, member) => roster.othersServe(member),
}
