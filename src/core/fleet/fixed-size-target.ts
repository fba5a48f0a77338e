/** The target of a fleet with a `size`. A member is exchanged for a spare. The fleet shrinks only if its size is pinned, to save an only copy. */
import { hasOnlyCopy } from '../model/membership/placement.ts'
import { hasPlace } from '../model/membership/places.ts'
import { namesReplicas } from '../model/quorum/quorum-text.ts'
import { mayVacatePlace } from '../reconfiguration/roles.ts'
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
    const kept = [...withSurplusLast(roster), ...byUse, ...returning].filter((member) => !vacatesPlace(roster, member))
    // A member stays after all if its successor has gone.
    const unreplaced = roster.displaced.slice(0, Math.max(0, target.length - kept.length))
    return [...kept, ...unreplaced].slice(0, fleet?.size)
  },
  // If the member never returns, a successor takes its place and recovers from the others. One with an only copy waits for a spare
  // for as long as it has time, since its disk may end with its process.
  canSpare: (roster, member) =>
    roster.othersServe(member) &&
    !awaitsSpare(roster, member) &&
    !hasOnlyCopy(member, roster.facts.definitions, roster.layout),
}

/** The platform may be stopping the member because a spare was ready. Once it no longer lingers, it needs its time to rest in turn. */
function awaitsSpare(roster: Roster, member: number): boolean {
  const isAway = (spare: number): boolean =>
    !roster.holds(spare) && roster.at(spare).isUnfit !== true && !roster.is(spare, 'up')
  return roster.at(member).lingers === true && roster.staying.some(isAway)
}

/** A member that lingers may still get a successor, or find that the whole fleet stops. */
function vacatesPlace(roster: Roster, member: number): boolean {
  const { layout, facts, fit } = roster
  const { lingers = false, isLeaving = false } = roster.at(member)
  const areAllThere = layout.now.holders.every((holder) => roster.is(holder, 'up', 'missed'))
  const isDue = !lingers && (isLeaving || facts.isCalm) && areAllThere && fit.length > 0
  return isDue && mayVacatePlace(member, layout, facts)
}

/** After the size was lowered, the holders without a place go first, since quorums may name the others. */
function withSurplusLast(roster: Roster): readonly number[] {
  const { layout, fit, facts } = roster
  if (!facts.definitions.some(({ read, write }) => namesReplicas(read) || namesReplicas(write))) return fit
  const wanted = layout.now.holders.filter((holder) => roster.isWanted(holder))
  const ranked = wanted.toSorted((a, b) => Number(hasPlace(layout, b)) - Number(hasPlace(layout, a)))
  const surplus = new Set(ranked.slice(layout.fleet?.size))
  return fit.toSorted((a, b) => Number(surplus.has(a)) - Number(surplus.has(b)))
}
