/**
 * The keys and votes that get other replicas in a move, and the sets of members that each of its steps needs.
 *
 * Every call that was completed before the move has a quorum of the earlier list. Members that meet all these quorums *seal* it:
 * they know of each such call, and let no further one be completed. Once a write quorum of the later list has gathered from them,
 * the earlier list is needed no more.
 */
import type { ClusterLayout, Roles } from '../model/membership/layout.ts'
import { NO_MEMBERS, setOf, type MemberSet } from '../model/membership/member-set.ts'
import {
  PARTITIONS,
  partitionOf,
  placementOf,
  positionsOf,
  settledIn,
  type PreferenceList,
} from '../model/membership/placement.ts'
import { meetsAllElections } from '../model/membership/voters.ts'
import { requestFingerprint, type KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import { firstPositions } from '../model/quorum/quorum.ts'
import { intersects, quorumsOn, type ListQuorums, type Sessions } from './recovery-quorum.ts'

/** Keys of a keyspace whose replicas were, and will be, the same. */
interface Part {
  readonly definition: KeyspaceDefinition
  readonly before: ListQuorums
  readonly after: ListQuorums
  readonly partitions: number[]
}

export interface GatheredFrom extends Sessions {
  /** Those of them that vote in a CP keyspace. */
  readonly votersOf: (definition: KeyspaceDefinition) => MemberSet
}

/** By layout, and by the definitions. */
const KNOWN = new WeakMap<ClusterLayout, Map<string, MovingKeys>>()

/** Ranks the partitions of each keyspace only once for each layout. */
export function movingKeysOf(definitions: readonly KeyspaceDefinition[], layout: ClusterLayout): MovingKeys {
  const name = String(definitions.map(requestFingerprint).toSorted((a, b) => a - b))
  const known = KNOWN.get(layout) ?? new Map<string, MovingKeys>()
  const keys = known.get(name) ?? new MovingKeys(definitions, layout)
  if (known.size >= KNOWN_MAX) known.clear()
  KNOWN.set(layout, known.set(name, keys))
  return keys
}

const KNOWN_MAX = 8

export class MovingKeys {
  readonly #parts: readonly Part[]
  readonly #now: Roles
  readonly #next: Roles
  readonly #isForced: boolean

  constructor(definitions: Iterable<KeyspaceDefinition>, layout: ClusterLayout) {
    const { now, next = now, isForced = false } = layout
    const parts = new Map<string, Part>()
    for (const definition of definitions) {
      const [former, later] = [
        placementOf(definition, settledIn(layout, now)),
        placementOf(definition, settledIn(layout, next)),
      ]
      for (let partition = 0; partition < PARTITIONS; partition++) {
        const [had, have] = [former.holdersOf(partition), later.holdersOf(partition)]
        if (had === have && !isForced) continue
        const name = `${definition.name} ${had} ${have}`
        const on = (list: PreferenceList): ListQuorums => quorumsOn(list, definition, layout)
        const part = parts.get(name) ?? {
          definition,
          before: on(former.listAt(partition)),
          after: on(later.listAt(partition)),
          partitions: [],
        }
        part.partitions.push(partition)
        parts.set(name, part)
      }
    }
    this.#parts = [...parts.values()]
    this.#now = now
    this.#next = next
    this.#isForced = isForced
  }

  /** What these members cannot seal; `undefined` if they can seal everything. */
  whyNotSealedBy(members: MemberSet): string | undefined {
    const lacking = this.#parts.filter((part) => !isSealedBy(part, members))
    if (lacking.length > 0)
      return `acknowledged writes of ${namesOf(lacking)} may be on none of the members that are left`
    return !this.#votersChange || meetsAllElections(this.#now, members) ? undefined : 'too few voters are left'
  }

  /** For what these members are no quorum after the move; `undefined` if they are one for everything. */
  whyNotServedBy(members: MemberSet): string | undefined {
    const lacking = this.#parts.filter(({ after: { list, writes } }) => {
      return !writes.every((write) => write.met(positionsOf(list, members)))
    })
    if (lacking.length > 0) return `too few of the replicas that ${namesOf(lacking)} would have can be reached`
    return !this.#votersChange || meetsAllElections(this.#next, members)
      ? undefined
      : 'too few of the next voters can be reached'
  }

  /** Whether a member has everything that was acknowledged before, of the keys that it will hold. */
  hasGathered(member: number, { inSync, all, votersOf }: GatheredFrom, givenUp: MemberSet): boolean {
    return this.#partsOf(member).every((part) => {
      const { list } = part.before
      const hasAll = positionsOf(list, all | givenUp) === firstPositions(list.replicas.length)
      if (this.#isForced) return hasAll
      if (needsVotes(part.definition)) return isSealedBy(part, votersOf(part.definition) | givenUp)
      // After sessions with all of them no more exists.
      return hasAll || isSealedBy(part, inSync | givenUp)
    })
  }

  /** The members from which this one gathers, as a set. */
  sourcesOf(member: number): MemberSet {
    return this.#partsOf(member).reduce((set, { before }) => set | setOf(before.list.replicas), NO_MEMBERS)
  }

  /** The partitions that this member will hold with other replicas than before. */
  changedFor(member: number): readonly number[] {
    return [...new Set(this.#partsOf(member).flatMap(({ partitions }) => partitions))]
  }

  /** Those of them that it does not hold yet. */
  gainedBy(member: number): readonly number[] {
    return this.#partsOf(member).flatMap(({ before, partitions }) =>
      before.list.replicas.includes(member) ? [] : partitions,
    )
  }

  #partsOf(member: number): readonly Part[] {
    return this.#parts.filter(({ after }) => after.list.replicas.includes(member))
  }

  get #votersChange(): boolean {
    return String(this.#now.voters) !== String(this.#next.voters)
  }
}

/** Where one replica alone is a quorum, one that lost its data never votes again. */
export function needsVotes({ mode, read, write }: KeyspaceDefinition): boolean {
  return mode === 'cp' && read !== '1' && write !== '1'
}

/** A register also needs the promises of a first phase. */
function isSealedBy({ definition, before: { list, reads, writes } }: Part, members: MemberSet): boolean {
  const positions = positionsOf(list, members)
  return [...writes, ...(definition.mode === 'cp' ? reads : [])].every((quorum) => intersects(quorum, positions, list))
}

function namesOf(parts: readonly Part[]): string {
  const names = [...new Set(parts.map(({ definition }) => definition.name))]
  return `${names.length === 1 ? 'keyspace' : 'keyspaces'} ${names.slice(0, NAMES_MAX).join(', ')}${names.length > NAMES_MAX ? ' and others' : ''}`
}

const NAMES_MAX = 3

/** A set of partitions, to tell quickly whether it has that of a key. */
export class PartitionSet {
  readonly partitions: readonly number[]
  readonly #has = new Uint8Array(PARTITIONS)

  constructor(partitions: readonly number[]) {
    this.partitions = partitions
    for (const partition of partitions) this.#has[partition] = 1
  }

  hasKey(key: string): boolean {
    return this.#has[partitionOf(key)] === 1
  }
}
