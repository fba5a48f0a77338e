/**
 * The members that should hold keys in a cluster with discovery, as a pure function of the layout and of how long each member
 * has been away. Members leave by intent or by time, never because they cannot be reached at one moment.
 */
import { presentIn, type ClusterLayout, type Member } from '../model/membership/layout.ts'
import { isIn, NO_MEMBERS } from '../model/membership/member-set.ts'
import { indexOf } from '../model/membership/membership.ts'
import { hasOnlyCopy } from '../model/membership/placement.ts'
import { placesIn, publicName } from '../model/membership/places.ts'
import { fitsAllKeys } from '../model/membership/prove-quorums.ts'
import { setTarget, type RequestResult, withShrinking, type RequestFacts } from '../reconfiguration/change-requests.ts'
import { ELASTIC } from './elastic-target.ts'
import { FIXED_SIZE } from './fixed-size-target.ts'
import { Roster, type FleetFacts, type TargetRules } from './roster.ts'
import { USUAL_COPIES } from '../model/options/quorum-options.ts'
import { namesReplicas } from '../model/quorum/quorum-text.ts'
import { hasReachedTarget } from '../reconfiguration/plan.ts'
import { findRoleProblem, rolesFor } from '../reconfiguration/roles.ts'

const AWAITS_TRIAL: RequestResult = { verdict: 'later', why: 'new processes first have to run for a few seconds' }

/** Returns the same layout object if nothing has to change. */
export function withFleetTarget(layout: ClusterLayout, facts: FleetFacts): RequestResult {
  const roster = new Roster(layout, facts)
  const rules = layout.fleet?.size === undefined ? ELASTIC : FIXED_SIZE
  const holders = rules.holders(roster)
  const wanted = retargeted(roster, holders)
  const changed = 'verdict' in wanted && rules === ELASTIC ? (besideSilent(roster, holders) ?? wanted) : wanted
  if (changed !== layout && !('verdict' in changed)) return withShrinking(changed)
  const resting = mayRest(roster, rules)
  const mayPass = 'verdict' in changed && rules === ELASTIC
  if (resting.length === 0) return mayPass && passesWithTrial(layout, facts) ? AWAITS_TRIAL : changed
  const members = layout.members.map((member, at): Member =>
    resting.includes(at) ? { ...member, intent: 'rests' } : member,
  )
  return { ...layout, members }
}

/** Whether a refusal ends when the newcomers have had their trial. Its own remedy, which can give up a member, is then not needed. */
function passesWithTrial(layout: ClusterLayout, facts: FleetFacts): boolean {
  return facts.young !== NO_MEMBERS && !('verdict' in withFleetTarget(layout, { ...facts, young: NO_MEMBERS }))
}

/** A silent member that cannot be left out does not keep a stopping one from leaving. */
function besideSilent(roster: Roster, holders: readonly number[]): ClusterLayout | undefined {
  const out = roster.lostHolders.filter((member) => !holders.includes(member))
  const silent = out.filter((member) => roster.at(member).intent === undefined)
  if (silent.length !== 1 || out.length === 1 || holders.length < USUAL_COPIES) return undefined
  const outcome = retargeted(roster, [...holders, ...silent])
  return 'verdict' in outcome ? undefined : outcome
}

function retargeted(roster: Roster, kept: readonly number[]): RequestResult {
  const { layout, facts, lost } = roster
  // The successors have gone, so those that have the keys keep them.
  const holders = kept.length > 0 ? kept : layout.now.holders.filter((member) => roster.at(member).isGivenUp !== true)
  const ids = holders.map((member) => roster.at(member).id)
  const notStarted = layout.target.filter((id) => indexOf(layout, id) < 0)
  const out = lost.filter((member) => !holders.includes(member)).map((member) => roster.at(member).id)
  return setTarget(withMissed(roster, holders), { target: [...ids, ...notStarted], out }, facts)
}

/** Marks the holders that are left out while they are away. The marks are fixed from the seal on, since the catch-up relies on them. */
function withMissed(roster: Roster, holders: readonly number[]): ClusterLayout {
  const { layout } = roster
  const missed = layout.now.holders.filter((member) => {
    const { isMissed = false, intent } = roster.at(member)
    const isAway = intent === 'rests' ? !roster.is(member, 'up') : roster.is(member, 'closed', 'silent', 'gone')
    return isAway && !isMissed && !holders.includes(member)
  })
  if (missed.length === 0 || layout.jointSince !== undefined) return layout
  const members = layout.members.map((member, at): Member =>
    missed.includes(at) ? { ...member, isMissed: true } : member,
  )
  return { ...layout, members }
}

/**
 * Quorums that name replicas fit no other holders, so a fleet with such a keyspace acts as if it had a `size`. A fleet of one or
 * two may still be starting, and grows for as long as it can. So does one that lacks a named replica. Returns the same layout object if nothing has to change.
 */
export function withPinnedSize(layout: ClusterLayout, facts: RequestFacts): ClusterLayout {
  const { fleet, now, next, members } = layout
  if (fleet === undefined) return layout
  const definitions = facts.definitions.filter(({ read, write }) => namesReplicas(read) || namesReplicas(write))
  const { isPinned = false, size, places: _, ...elastic } = fleet
  if (definitions.length === 0) return isPinned && next === undefined ? { ...layout, fleet: elastic } : layout
  const places = now.holders.map((holder) => publicName(members[holder] as Member)).toSorted()
  const pinned: ClusterLayout = { ...layout, fleet: { ...elastic, size: places.length, isPinned: true, places } }
  // The previous release pins the size without the names.
  const lacksNames =
    isPinned && next === undefined && size === places.length && String(places) !== String(placesIn(layout))
  if (size !== undefined) return lacksNames ? pinned : layout
  const fits = (holders: readonly number[]): boolean =>
    findRoleProblem(layout, rolesFor(layout, holders, facts), { ...facts, definitions }) === undefined
  const staying = presentIn(layout).filter((at) => members[at]?.intent === undefined && members[at]?.isLeaving !== true)
  if (awaitsHandover(layout, staying, facts) && !fits(staying)) return pinned
  const awaited = definitions.filter((definition) => !fitsAllKeys(definition, layout)).map(({ n }) => n)
  const isStarting = now.holders.length < Math.max(USUAL_COPIES, ...awaited) || !hasReachedTarget(layout)
  const grown = presentIn(layout).filter((at) => now.holders.includes(at) || staying.includes(at))
  return next !== undefined || (isStarting && fits(grown)) ? layout : pinned
}

/**
 * Whether a holder with an only copy stops beside a process that stays, as in the deploy of one or two. Several newcomers that are
 * already copying belong to the start of a larger fleet.
 */
function awaitsHandover(
  layout: ClusterLayout,
  staying: readonly number[],
  { definitions, reached }: RequestFacts,
): boolean {
  const { now, next, members, jointSince } = layout
  const heirs = staying.filter((member) => isIn(reached, member))
  const newcomers = heirs.filter((member) => !now.holders.includes(member)).length
  if (jointSince !== undefined || heirs.length === 0 || (newcomers > 1 && next !== undefined)) return false
  return now.holders.some((holder) => members[holder]?.intent === 'stops' && hasOnlyCopy(holder, definitions, layout))
}

/** The stopping members that may close with their keys: all if none stays, and else one that the others can do without. */
function mayRest(roster: Roster, rules: TargetRules): readonly number[] {
  const { layout, staying } = roster
  const stopping = presentIn(layout).filter((member) => roster.at(member).intent === 'stops')
  if (staying.length === 0) return stopping
  const isSpared = (member: number): boolean =>
    roster.isWanted(member) && layout.next === undefined && rules.canSpare(roster, member)
  const isDecided = (member: number): boolean =>
    roster.at(member).sync !== 'pending' && (roster.facts.isCalm || layout.now.holders.length <= USUAL_COPIES)
  return stopping.filter(isSpared).slice(0, 1).filter(isDecided)
}
