/** The settings that advice compares, and what can be proved about each without any call. */
import { QuorateError } from '../base/errors.ts'
import type { Membership } from '../model/membership/membership.ts'
import { inEffect } from '../model/membership/placement.ts'
import { spareVoters } from '../model/membership/voters.ts'
import { isCount } from '../model/options/copies.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { Level } from '../model/quorum/level.ts'
import { firstPositions, majorityOf } from '../model/quorum/quorum.ts'
import { Keyspace } from '../requests/keyspace.ts'

/** A keyspace in one layout, which must not change meanwhile. */
export interface Subject {
  /** As it is registered. */
  readonly definition: KeyspaceDefinition
  readonly membership: Membership
  readonly isFleet: boolean
  /** The zones of the processes that make calls, or may. */
  readonly zones: readonly string[]
}

export interface Candidate {
  readonly read: Level
  readonly write: Level
  readonly isCurrent: boolean
  /** Whether every read quorum meets every write quorum, for all keys and from all zones. */
  readonly isAlwaysFresh: boolean
  readonly survives: { readonly reads: number; readonly writes: number }
  readonly keyspaceIn: (zone: string) => Keyspace
}

/** With more copies than this, only some counts are tried. */
const ALL_COUNTS_MAX = 5

const LOCAL_PAIRS = [
  ['local-one', 'local-quorum'],
  ['local-quorum', 'local-quorum'],
  ['local-quorum', 'each-quorum'],
] as const

/** The present setting first, then the pairs of counts, then the local levels if the replicas are in several zones. */
export function candidatesFor(subject: Subject): readonly [Candidate, ...Candidate[]] {
  const { definition, membership } = subject
  const { revised: _, ...effective } = inEffect(definition, membership.layout)
  const { n } = effective
  const present = keyspacesOf(definition, subject)
  const isTried = (count: number): boolean => n <= ALL_COUNTS_MAX || [1, 2, majorityOf(n), n - 1, n].includes(count)
  const counts = Array.from({ length: n }, (__, index) => index + 1).filter(isTried)
  const lists = present('').coveringLists()
  const hasZones = lists.some(({ zones }) => new Set(zones).size > 1)
  const pairs = [
    ...counts.flatMap((r) => counts.map((w) => [String(r), String(w)] as const)),
    ...(hasZones ? LOCAL_PAIRS : []),
  ].filter(([read, write]) => read !== effective.read || write !== effective.write)
  const proved = (pair: readonly [string, string], keyspaceIn: Candidate['keyspaceIn']): Candidate => {
    const choices = subject.zones.flatMap((zone) =>
      lists.map((list) => ({
        all: firstPositions(list.replicas.length),
        read: keyspaceIn(zone).readChoice(list, undefined),
        write: keyspaceIn(zone).writeChoice(list, undefined),
      })),
    )
    const spare = (side: 'read' | 'write'): number => Math.min(...choices.map((one) => one[side].quorum.spare(one.all)))
    const voters = choices.some(({ read }) => read.isReplaceable)
      ? spareVoters(membership.layout, () => true)
      : Infinity
    return {
      read: levelOf(pair[0]),
      write: levelOf(pair[1]),
      isCurrent: keyspaceIn === present,
      isAlwaysFresh: definition.sloppy !== true && choices.every(({ read }) => read.strict),
      survives: { reads: Math.min(spare('read'), voters), writes: spare('write') },
      keyspaceIn,
    }
  }
  const others = pairs.flatMap(([read, write]) => {
    try {
      return [proved([read, write], keyspacesOf({ ...effective, read, write }, subject))]
    } catch (error) {
      // A zone without a copy of some key has no local quorum.
      if (error instanceof QuorateError && error.code === 'QUORATE_INVALID_OPTION') return []
      throw error
    }
  })
  return [proved([effective.read, effective.write], present), ...others]
}

function keyspacesOf(definition: KeyspaceDefinition, { membership, isFleet }: Subject): Candidate['keyspaceIn'] {
  const byZone = new Map<string, Keyspace>()
  const resolved = { definition, repair: undefined, timeoutMs: undefined }
  return (zone) => {
    if (!byZone.has(zone)) byZone.set(zone, new Keyspace(resolved, { membership, zone, isFleet, timeoutMs: 1 }))
    return byZone.get(zone) as Keyspace
  }
}

function levelOf(text: string): Level {
  return isCount(text) ? Number(text) : text
}
