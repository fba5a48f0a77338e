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
import { fitsList, layoutOf } from '../../core/model/membership/prove-quorums.ts'
import { lostZonesIn, remedyForLost, zonesOfHolders } from '../../core/model/membership/zones.ts'
import { dependsOnOwnZone, type Layout, type Level } from '../../core/model/quorum/level.ts'
import { quorumOf, zonesIn } from '../../core/model/quorum/quorum-text.ts'
import { firstPositions } from '../../core/model/quorum/quorum.ts'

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
    findLostZone(level, definition, layout),
  ])
  return [findMissingCopies(definition, layout), findSingleDisk(definition, layout), ...problems].flatMap((problem) =>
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

/** Finds a write quorum that one disk meets only because its zone has no further copy of the key. */
function findSingleDisk(definition: KeyspaceDefinition, layout: ClusterLayout): string | undefined {
  const { name, write, leader } = definition
  const members = zonesOfHolders(layout)
  if (!write.includes('@') || leader === true || findThinZone(write, definition, layout) !== undefined) return undefined
  const isAlone = (here: Layout, at: number): boolean => fitsList(write, here) && quorumOf(write, here).met(1 << at)
  const zones = [...new Set(members)]
  const full = zones.flatMap((zone) => Array.from({ length: USUAL_COPIES }, () => zone))
  const grown = { replicas: full.map((_, at) => `copy-${at}`), zones: full, zone: '' }
  const thin = placementOf(definition, settledIn(layout, layout.now)).distinct.flatMap((list) =>
    list.zones.filter((zone, at) => isAlone(layoutOf(list, layout, ''), at) && !isAlone(grown, full.indexOf(zone))),
  )
  if (thin.length === 0 || members.length < USUAL_COPIES) return undefined
  const remedy = zones.every((zone) => countIn(members, zone) >= USUAL_COPIES)
    ? `raise n with quorate alter ${name} --n ${full.length}`
    : `run ${USUAL_COPIES} replicas in each zone with n = ${full.length}`
  return `acknowledges writes at ${write} that are on one disk in zone ${JSON.stringify(thin[0])}: ${remedy}`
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
  const isOfEach = dependsOnOwnZone(level) || level === 'each-quorum'
  if ((!isOfEach && !level.includes('@')) || zones.length === 1 || members.length < USUAL_COPIES) return undefined
  // A derived side adds nothing to the warning about the one that was given.
  if (level.startsWith('dual of')) return undefined
  const lists = placementOf(definition, settledIn(layout, layout.now)).distinct
  const needed = isOfEach ? zones : fragileZones(level, lists, layout)
  if (needed.length === 0) return undefined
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
    ? `raise n with quorate alter ${definition.name} --n ${n}`
    : `run ${enough} replicas in each zone with n = ${enough * zones.length}`
  // A call at quorum need not meet the other calls of a keyspace with a set.
  const isOwnSet = !isOfEach && (level === definition.read || level === definition.write)
  const plain = isOwnSet ? 'use quorum for both quorums of the keyspace' : 'use quorum'
  const advice = definition.leader === true ? `${plain}, since only the voters have its keys` : `${remedy}, or ${plain}`
  return `survives no failure in zone ${JSON.stringify(thin)} at ${level}, since some keys have ${copiesText(fewestIn(thin))} there: ${advice}`
}

/** The zones of an expression in which the quorum of some key rests on its only copy there, or needs each of its two. */
function fragileZones(level: string, lists: readonly PreferenceList[], layout: ClusterLayout): readonly string[] {
  return zonesIn(level).filter((zone) =>
    lists.some((list) => {
      const [here, copies] = [layoutOf(list, layout, ''), countIn(list.zones, zone)]
      if (copies >= USUAL_COPIES || !fitsList(level, here)) return false
      return !quorumOf(level, here).met(firstPositions(list.zones.length) & ~(1 << list.zones.indexOf(zone)))
    }),
  )
}

function findLostZone(level: string, definition: KeyspaceDefinition, layout: ClusterLayout): string | undefined {
  const isEach = level === 'each-quorum' && level !== definition.read && level !== definition.write
  const zone = lostZonesIn(layout).find((lost) => isEach || zonesIn(level).includes(lost))
  return zone && `is used at ${level}, and zone ${JSON.stringify(zone)} has fallen silent: ${remedyForLost(zone)}`
}

function countIn(zones: PreferenceList['zones'], zone: string): number {
  return zones.filter((other) => other === zone).length
}

function copiesText(count: number): string {
  return count === 1 ? '1 copy' : `${count} copies`
}
