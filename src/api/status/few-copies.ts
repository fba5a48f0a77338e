/** Warns of keyspaces with fewer copies than the cluster could keep: one failure can make them unavailable, or lose writes. */
import type { ClusterLayout } from '../../core/model/membership/layout.ts'
import { wasNamed, type KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import { USUAL_COPIES } from '../../core/model/options/quorum-options.ts'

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

/** The warnings that every process of a fleet can read from its layout. */
export function fleetWarnings({ fleet, now, next }: ClusterLayout): readonly string[] {
  const isGrowing = fleet !== undefined && now.holders.length === 1 && next !== undefined
  return [
    ...(isGrowing
      ? ['the fleet has one copy of each key, until its new processes have copied them and run for a while']
      : []),
    ...(fleet?.claim === undefined ? [] : [RIVAL_WARNING]),
  ]
}

export const RIVAL_WARNING =
  'this cluster has just met another one of its name: writes that the other accepted are not merged'
