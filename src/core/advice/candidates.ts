/** The settings that advice compares, and what can be proved about each without any call. */
import { QuorateError } from '../base/errors.ts'
import { inEffect } from '../model/membership/placement.ts'
import { isCount } from '../model/options/copies.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { Level } from '../model/quorum/level.ts'
import { majorityOf } from '../model/quorum/quorum.ts'
import { keyspaceByZone, survivalOf, type FrozenCluster, type KeyspaceIn, type Survival } from './survival.ts'

/** A keyspace in one layout, which must not change meanwhile. */
export interface Subject extends FrozenCluster {
  /** As it is registered. */
  readonly definition: KeyspaceDefinition
  /** The zones of the processes that make calls, or may. */
  readonly zones: readonly string[]
}

export interface CandidateSetting {
  readonly read: Level
  readonly write: Level
  readonly isCurrent: boolean
  /** Whether every read quorum meets every write quorum, for all keys and from all zones. */
  readonly isAlwaysFresh: boolean
  readonly survival: Survival
  readonly keyspaceIn: KeyspaceIn
}

/** With more copies than this, only some counts are tried. */
const ALL_COUNTS_MAX = 5

const LOCAL_PAIRS = [
  ['local-one', 'local-quorum'],
  ['local-quorum', 'local-quorum'],
  ['local-quorum', 'each-quorum'],
] as const

/** The present setting first, then the pairs of counts, then the local levels if the replicas are in several zones. */
export function candidatesFor(subject: Subject): readonly [CandidateSetting, ...CandidateSetting[]] {
  const { definition, membership } = subject
  const { revised: _, ...effective } = inEffect(definition, membership.layout)
  const { n } = effective
  const present = keyspaceByZone(definition, subject)
  const isTried = (count: number): boolean => n <= ALL_COUNTS_MAX || [1, 2, majorityOf(n), n - 1, n].includes(count)
  const counts = Array.from({ length: n }, (__, index) => index + 1).filter(isTried)
  const lists = present('').coveringLists()
  const hasZones = lists.some(({ zones }) => new Set(zones).size > 1)
  const pairs = [
    ...counts.flatMap((r) => counts.map((w) => [String(r), String(w)] as const)),
    ...(hasZones ? LOCAL_PAIRS : []),
  ].filter(([read, write]) => read !== effective.read || write !== effective.write)
  const proved = (pair: readonly [string, string], keyspaceIn: CandidateSetting['keyspaceIn']): CandidateSetting => {
    const isStrictIn = (zone: string): boolean =>
      lists.every((list) => keyspaceIn(zone).readChoice(list, undefined).strict)
    return {
      read: levelOf(pair[0]),
      write: levelOf(pair[1]),
      isCurrent: keyspaceIn === present,
      isAlwaysFresh: definition.sloppy !== true && subject.zones.every(isStrictIn),
      survival: survivalOf(keyspaceIn, membership, subject.zones),
      keyspaceIn,
    }
  }
  const others = pairs.flatMap(([read, write]) => {
    try {
      return [proved([read, write], keyspaceByZone({ ...effective, read, write }, subject))]
    } catch (error) {
      // A zone without a copy of some key has no local quorum.
      if (error instanceof QuorateError && error.code === 'QUORATE_INVALID_OPTION') return []
      throw error
    }
  })
  return [proved([effective.read, effective.write], present), ...others]
}

function levelOf(text: string): Level {
  return isCount(text) ? Number(text) : text
}
