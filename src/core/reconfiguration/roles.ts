/** Assigns roles to members, and checks that every keyspace can work with them. */
import { QuorateError } from '../base/errors.ts'
import type { ClusterLayout, Member, Roles } from '../model/membership/layout.ts'
import { isIn, setOf, type MemberSet } from '../model/membership/member-set.ts'
import {
  hasChosenCopies,
  hasOnlyCopy,
  placementOf,
  settledIn,
  staysOnVoters,
  wantedCopies,
} from '../model/membership/placement.ts'
import { namedAfterMove, publicName } from '../model/membership/places.ts'
import { proveQuorums } from '../model/membership/prove-quorums.ts'
import { voterCount } from '../model/membership/voters.ts'
import { wantedZones, withZonesOf } from '../model/membership/zones.ts'
import { isCount } from '../model/options/copies.ts'
import { definitionFingerprint, wasNamed, type KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import { isWide, USUAL_COPIES, WIDE_COPIES_MAX } from '../model/options/quorum-options.ts'
import { isFixed, replicasIn } from '../model/quorum/quorum-text.ts'
import { POSITIONS_MAX } from '../model/quorum/quorum.ts'
import { quorumsOn } from '../recovery/recovery-quorum.ts'

export interface RoleFacts {
  readonly definitions: readonly KeyspaceDefinition[]
  /** The members that can be reached, as a set of indexes. */
  readonly reached: MemberSet
}

/** The roles with these members as holders. */
export function rolesFor(layout: ClusterLayout, holders: readonly number[], facts: RoleFacts): Roles {
  const { now } = layout
  const isSame = setOf(holders) === setOf(now.holders)
  const copies = { ...now.copies, ...raisedCopies(layout, holders, facts), ...layout.copies }
  return { holders, voters: isSame ? now.voters : votersAmong(holders, layout, facts), copies }
}

/** The roles in which the holders have the zones of their processes; `undefined` if they have them, or have to wait for others. */
export function rezonedRoles(layout: ClusterLayout, facts: RoleFacts): Roles | undefined {
  const zones = wantedZones(layout)
  if (zones === undefined) return undefined
  const roles = { ...rolesFor(layout, layout.now.holders, facts), zones }
  return { ...roles, voters: votersAmong(roles.holders, { ...layout, members: withZonesOf(roles, layout) }, facts) }
}

/**
 * A default `n` is registered as the number of members if that is one or two and an earlier release takes part, or if the quorums
 * need it (options/named-options.ts). Such keyspaces get more copies as the cluster grows.
 */
function raisedCopies(layout: ClusterLayout, holders: readonly number[], { definitions }: RoleFacts): Roles['copies'] {
  const { length } = layout.now.holders
  const follows = (definition: KeyspaceDefinition): boolean =>
    !staysOnVoters(definition, layout) &&
    !hasChosenCopies(definition, layout.now) &&
    definition.n === length &&
    hasCounts(definition)
  const raised = length < USUAL_COPIES && holders.length > length ? definitions.filter(follows) : []
  return Object.fromEntries(raised.map((definition) => [definitionFingerprint(definition), USUAL_COPIES]))
}

/** Prefers the members that quorums name, then the zones with the fewest voters, then the current voters, which keep their positions. Where quorums name members, current voters come before zones. */
function votersAmong(holders: readonly number[], layout: ClusterLayout, { definitions, reached }: RoleFacts): number[] {
  const { voters } = layout.now
  const members = namedAfterMove(layout, holders)
  const onVoters = definitions.filter((definition) => staysOnVoters(definition, layout))
  const named = onVoters.filter(({ leader }) => leader !== true)
  // With two members both vote, so that keyspaces with a leader have two copies.
  const size = Math.min(holders.length, Math.max(2, voterCount(holders.length), ...named.map(({ n }) => n)))
  const isNamedIn = (some: readonly KeyspaceDefinition[], member: number): boolean =>
    some.some(({ read, write }) => [read, write].flatMap(replicasIn).includes(publicName(members[member] as Member)))
  const wanted = new Set(holders.filter((member) => isNamedIn(onVoters, member)))
  const chosen: number[] = []
  const costOf = (member: number): readonly number[] => {
    const isNew = !voters.includes(member)
    const isAway = !isIn(reached, member)
    const inZone = chosen.filter((other) => members[other]?.zone === members[member]?.zone).length
    const isUnnamed = !wanted.has(member)
    return [Number(isUnnamed), Number(isNew && (isAway || named.length > 0)), inZone, Number(isNew), Number(isAway)]
  }
  while (chosen.length < size) {
    const free = holders.filter((member) => !chosen.includes(member))
    chosen.push(free.reduce((best, member) => (isLess(costOf(member), costOf(best)) ? member : best)))
  }
  const others = chosen.filter((member) => !voters.slice(0, size).includes(member))
  const placed = chosen.map((_, at) => (chosen.includes(voters[at] ?? -1) ? voters[at] : others.shift()) as number)
  // Only the positions of the initial members hold such keys, and another member may have stood in for a named one there.
  if (!placed.slice(layout.founders.length).some((member) => isNamedIn(named, member))) return placed
  return placed.toSorted((a, b) => Number(isNamedIn(named, b)) - Number(isNamedIn(named, a)))
}

function isLess(one: readonly number[], other: readonly number[]): boolean {
  return (one.map((cost, at) => cost - (other[at] as number)).find((difference) => difference !== 0) ?? 0) < 0
}

/** Explains why a keyspace cannot work with these roles; `undefined` if all can. */
export function findRoleProblem(layout: ClusterLayout, next: Roles, facts: RoleFacts): string | undefined {
  const unfit = findUnfit(layout, next, facts)
  return unfit && `${unfit.what}: ${unfit.remedy}`
}

/** The remedy is one for a cluster whose members all run. */
interface Unfit {
  readonly what: string
  readonly remedy: string
}

/** As `findRoleProblem`, in two parts. */
export function findUnfit(layout: ClusterLayout, next: Roles, facts: RoleFacts): Unfit | undefined {
  const { definitions, reached } = facts
  const { length } = next.holders
  if (new Set([...layout.now.voters, ...next.voters]).size > POSITIONS_MAX) {
    const what = `the voters before and after would be more than ${POSITIONS_MAX}`
    return { what, remedy: 'let more of the present ones stay at first' }
  }
  // A fleet has fewer copies than `n` while it runs fewer processes, but silent members never lower a quorum.
  const isMissed = (member: number): boolean => !isIn(reached, member) && layout.members[member]?.intent === undefined
  const isStopping = (member: number): boolean => layout.members[member]?.intent === 'stops'
  const expected = layout.now.holders.filter((member) => next.holders.includes(member) || isMissed(member))
  const mayShrink = (definition: KeyspaceDefinition): boolean =>
    layout.fleet !== undefined &&
    (expected.length <= Math.max(length, USUAL_COPIES) ||
      sizesOf(definition, layout, next) === sizesOf(definition, layout, { ...next, holders: expected }))
  const hasLimit = isWide({ members: layout.members, layout: { ...layout, next } })
  const vacatesPlace =
    length < layout.now.holders.length &&
    layout.now.holders.some((holder) => !next.holders.includes(holder) && mayVacatePlace(holder, layout, facts))
  for (const definition of definitions) {
    const { name } = definition
    const most = Math.max(wantedCopies(definition, layout.now), wantedCopies(definition, next))
    if (hasLimit && definition.leader !== true && most > WIDE_COPIES_MAX) {
      const what = `keyspace ${name} would have ${most} copies of each key, and more than ${POSITIONS_MAX} replicas allow ${WIDE_COPIES_MAX}`
      return { what, remedy: `lower its n first, with quorate alter ${name} --n ${WIDE_COPIES_MAX}` }
    }
    const n = staysOnVoters(definition, layout) ? 0 : wantedCopies(definition, next)
    if (n > Math.max(length, USUAL_COPIES) && !mayShrink(definition)) {
      const what = `keyspace ${name} has ${n} copies of each key, and ${length} replicas would be left`
      return { what, remedy: `lower its n first, with quorate alter ${name} --n ${length}` }
    }
    if (vacatesPlace && namesOnlyReplicas(definition)) continue
    // In a fleet with fewer processes than `n`, quorums of zones mean all replicas for as long as they do not fit.
    const isSmall = layout.fleet !== undefined && length < n && expected.length <= length && !wasNamed(definition)
    if (isSmall && layout.now.holders.every((holder) => next.holders.includes(holder) || isStopping(holder))) continue
    // A keyspace that is already unusable does not block the change.
    if (!hasCounts(definition) && !fits(definition, layout, next) && fits(definition, layout, layout.now)) {
      const what = `the quorums of keyspace ${name} name replicas or zones that would not have all its keys`
      return { what, remedy: `alter them first, with quorate alter ${name}` }
    }
  }
  return undefined
}

/**
 * Whether a holder may leave without a successor although quorums name it. Its only copies may end with its process, and nobody has
 * chosen the size of a pinned fleet. Those quorums mean all replicas until a newcomer takes the place (`pairsOn`).
 */
export function mayVacatePlace(holder: number, layout: ClusterLayout, facts: RoleFacts): boolean {
  const isDue = layout.fleet?.isPinned === true && layout.members[holder]?.intent === 'stops'
  return isDue && hasOnlyCopy(holder, facts.definitions, layout)
}

/** No other member can stand in for a zone. */
function namesOnlyReplicas({ read, write }: KeyspaceDefinition): boolean {
  return [read, write].every((text) => isCount(text) || isFixed(text))
}

/** The sizes of the quorums of a keyspace, as a text to compare. */
function sizesOf(definition: KeyspaceDefinition, layout: ClusterLayout, roles: Roles): string {
  const settled = settledIn(layout, roles)
  const { reads, writes } = quorumsOn(placementOf(definition, settled).listAt(0), definition, settled)
  return [reads, writes].map((quorums) => quorums.map(({ required }) => required).toSorted((a, b) => a - b)).join(' ')
}

function fits(definition: KeyspaceDefinition, layout: ClusterLayout, roles: Roles): boolean {
  try {
    proveQuorums({ definition }, settledIn(layout, roles))
    return true
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error
    return false
  }
}

function hasCounts({ read, write }: KeyspaceDefinition): boolean {
  return isCount(read) && isCount(write)
}
