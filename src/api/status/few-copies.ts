/** Warns of keyspaces with fewer copies than the cluster could keep: one failure can make them unavailable, or lose writes. */
import type { ClusterLayout } from '../../core/model/membership/layout.ts'
import { wasNamed, type KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import { USUAL_COPIES } from '../../core/model/options/quorum-options.ts'
import { namesOf } from '../../core/fleet/replica-view.ts'

/** One warning for each such keyspace. The definitions have the `n` that is in effect. */
export function fewCopies(definitions: readonly KeyspaceDefinition[], { now }: ClusterLayout): readonly string[] {
  const members = now.holders.length
  const enough = Math.min(members, USUAL_COPIES)
  const warnings = definitions.flatMap((definition) => {
    const { name, n, leader } = definition
    if (n >= enough || leader === true) return []
    const advice = wasNamed(definition)
      ? 'its quorums name replicas, so copy it to a new keyspace with quorate export and quorate import'
      : `raise it with quorate alter ${name} --n ${enough}`
    return [`keyspace ${name} has n = ${n} in a cluster of ${members} members: ${advice}`]
  })
  return [...new Set(warnings)]
}

/** The warnings of a fleet that follow from its layout, and from the ids of the members that cannot be reached. */
export function fleetWarnings(layout: ClusterLayout, unreached: readonly string[]): readonly string[] {
  const { fleet, now, next } = layout
  const isGrowing = fleet !== undefined && now.holders.length === 1 && next !== undefined
  return [
    ...(isGrowing
      ? ['the fleet has one copy of each key, until its new processes have copied them and run for a while']
      : []),
    ...(fleet === undefined ? [] : missingMembers(layout, unreached)),
    ...(fleet?.claim === undefined ? [] : [RIVAL_WARNING]),
  ]
}

function missingMembers(layout: ClusterLayout, unreached: readonly string[]): readonly string[] {
  const { members, now, next, fleet } = layout
  const count = now.holders.length
  const missing = now.holders.filter((holder) => {
    const { id = '', intent } = members[holder] ?? {}
    return unreached.includes(id) && intent === undefined
  })
  if (missing.length > 0) {
    const remedy =
      count === 2
        ? 'One of two members is never replaced automatically: start it on its data, or give it up with quorate recover'
        : 'Start each on its data, or start a successor. If it may have the only copy of a key, a successor waits for quorate recover'
    return [`the fleet misses ${missing.length} of its ${count} members: ${namesOf(layout, missing)}. ${remedy}`]
  }
  if (fleet?.hasShrunk !== true || fleet.size !== undefined || count >= USUAL_COPIES || next !== undefined) return []
  const remedy = `Run three processes, or set QUORATE_SIZE to ${count} if that is intended`
  return [`the fleet has shrunk to ${count === 1 ? 'one member' : 'two members'}, and survives no failure. ${remedy}`]
}

export const RIVAL_WARNING =
  'this cluster has just met another one of its name: writes that the other accepted are not merged'
