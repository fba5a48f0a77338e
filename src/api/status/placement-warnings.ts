/** Warns of settings that cannot keep their promise on the present members and zones, and says what to change. */
import type { ClusterLayout } from '../../core/model/membership/layout.ts'
import {
  inEffect,
  placementOf,
  settledIn,
  wantedCopies,
  type PreferenceList,
} from '../../core/model/membership/placement.ts'
import type { KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import { USUAL_COPIES } from '../../core/model/options/quorum-options.ts'
import { dependsOnOwnZone, type Level } from '../../core/model/quorum/level.ts'

/** How one process uses a keyspace. */
export interface KeyspaceUse {
  /** The levels of its handles and calls, beside the keyspace's own. */
  readonly levels: readonly (Level | undefined)[]
  readonly zone?: string
}

/** The definition is the registered one. */
export function placementWarnings(
  definition: KeyspaceDefinition,
  layout: ClusterLayout,
  use: KeyspaceUse = { levels: [] },
): readonly string[] {
  const levels = new Set([definition.read, definition.write, ...use.levels].map(String))
  const problems = [...levels].flatMap((level) => [
    findCallerWithoutCopies(level, layout, use),
    findThinZone(level, definition, layout),
  ])
  return [findMissingCopies(definition, layout), ...problems].flatMap((problem) =>
    problem === undefined ? [] : [`keyspace ${definition.name} ${problem}`],
  )
}

/** Three copies are the default, of which a laptop need not be warned. */
function findMissingCopies(definition: KeyspaceDefinition, layout: ClusterLayout): string | undefined {
  const wanted = wantedCopies(definition, layout.now)
  const { n, read, write, leader } = inEffect(definition, layout)
  if (leader === true || wanted <= Math.max(n, USUAL_COPIES)) return undefined
  const remedy =
    layout.target.length >= wanted
      ? 'the other members are getting their copies'
      : `run ${wanted} processes, or lower n`
  return `has n = ${wanted}, and keeps ${copiesText(n)} of each key on these members, with the quorums ${read} and ${write}: ${remedy}`
}

function findCallerWithoutCopies(level: string, layout: ClusterLayout, { zone }: KeyspaceUse): string | undefined {
  const zones = zonesOfHolders(layout)
  if (!dependsOnOwnZone(level) || zone === undefined || zones.includes(zone) || zones.length < USUAL_COPIES)
    return undefined
  const known = [...new Set(zones)].map((name) => JSON.stringify(name)).join(', ')
  return `is used at ${level} in zone ${JSON.stringify(zone)}, which has no replica: start replicas there, or give this process one of the zones ${known}`
}

/** Finds the zone with the fewest copies of some key, if one failure there stops the level. */
function findThinZone(level: string, definition: KeyspaceDefinition, layout: ClusterLayout): string | undefined {
  const members = zonesOfHolders(layout)
  const zones = [...new Set(members)]
  const needed = zones.filter(
    (zone) => dependsOnOwnZone(level) || level === 'each-quorum' || level === `majority of @${zone}`,
  )
  if (needed.length === 0 || zones.length === 1 || members.length < USUAL_COPIES) return undefined
  const lists = placementOf(definition, settledIn(layout, layout.now)).distinct
  const fewestIn = (zone: string): number => Math.min(...lists.map((list) => countIn(list.zones, zone)))
  const thin = needed.reduce((worst, zone) => (fewestIn(zone) < fewestIn(worst) ? zone : worst))
  const enough = level === 'local-one' ? 2 : USUAL_COPIES
  if (fewestIn(thin) >= enough) return undefined
  const n = zones.reduce(
    (sum, zone) => sum + (needed.includes(zone) ? enough : Math.min(enough, countIn(members, zone))),
    0,
  )
  const hasMembers = needed.every((zone) => countIn(members, zone) >= enough)
  const remedy = hasMembers
    ? `raise n with quorate alter ${definition.name} --n ${n}, or use quorum`
    : `run ${enough} replicas in each zone with n = ${enough * zones.length}, or use quorum`
  const advice = definition.leader === true ? 'use quorum, since only the voters have its keys' : remedy
  return `survives no failure in zone ${JSON.stringify(thin)} at ${level}, since some keys have ${copiesText(fewestIn(thin))} there: ${advice}`
}

function zonesOfHolders({ now, members }: ClusterLayout): readonly string[] {
  return now.holders.map((holder) => members[holder]?.zone ?? '')
}

function countIn(zones: PreferenceList['zones'], zone: string): number {
  return zones.filter((other) => other === zone).length
}

function copiesText(count: number): string {
  return count === 1 ? '1 copy' : `${count} copies`
}
