/**
 * The keys and votes that change replicas in a move, and the member sets that each step of the move needs.
 *
 * Every call completed before the move reached a quorum of the old preference list. Members that intersect all these
 * quorums *seal* the list: they know of every such call, and prevent further ones from completing. Once a write quorum
 * of the new list has caught up from them, the old list is no longer needed.
 *
 * A fleet does not wait for a missed member that alone is a write quorum of an AP keyspace. It records what that member owes
 * (membership/owed-writes.ts).
 *
 * Nor does it wait for a missed acceptor that alone is a quorum of phase 1, as each of two is. No other acceptor knows what that one
 * has promised. So all others raise their recovery epochs at the seal, which ends every round that has counted such a promise.
 */
import type { ClusterLayout, Roles } from '../model/membership/layout.ts'
import { NO_MEMBERS, only, setOf, type MemberSet } from '../model/membership/member-set.ts'
import {
  PARTITIONS,
  partitionOf,
  placementOf,
  positionsOf,
  rezonedIn,
  settledIn,
  type PreferenceList,
} from '../model/membership/placement.ts'
import { meetsAllElections } from '../model/membership/voters.ts'
import {
  definitionFingerprint,
  requestFingerprint,
  type KeyspaceDefinition,
} from '../model/options/keyspace-definition.ts'
import { firstPositions } from '../model/quorum/quorum.ts'
import { intersects, quorumsOn, type ListQuorums, type Sessions } from './recovery-quorum.ts'
import type { OwedKeys } from '../model/membership/owed-writes.ts'

/** Keys of one keyspace that share both their old and their new replicas. */
interface MovingRange {
  readonly definition: KeyspaceDefinition
  readonly before: ListQuorums
  readonly after: ListQuorums
  readonly partitions: number[]
  /** The missed members that the seal does without. */
  readonly excused: MemberSet
  /** The missed acceptors whose promises no other acceptor may know. */
  readonly solePromisers: MemberSet
}

export interface CatchUpSources extends Sessions {
  /** The sources that vote in a CP keyspace. */
  readonly votersOf: (definition: KeyspaceDefinition) => MemberSet
}

/** Cache by layout and definitions. */
const KNOWN = new WeakMap<ClusterLayout, Map<string, MovingKeys>>()

/** Memoised, so that the partitions of each keyspace are ranked once per layout. */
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
  readonly #parts: readonly MovingRange[]
  /** By member: the first replicas of the keys with siblings for which it becomes the first. */
  readonly #orderersBefore = new Map<number, MemberSet>()
  readonly #now: Roles
  readonly #next: Roles
  readonly #isForced: boolean

  constructor(definitions: Iterable<KeyspaceDefinition>, layout: ClusterLayout) {
    const { now, next = now, isForced = false } = layout
    const parts = new Map<string, MovingRange>()
    const [missed, rezoned] = [missedIn(layout), rezonedIn(layout)]
    for (const definition of definitions) {
      const [former, later] = [
        placementOf(definition, settledIn(layout, now)),
        placementOf(definition, settledIn(layout, next)),
      ]
      for (let partition = 0; partition < PARTITIONS; partition++) {
        const [had, have] = [former.holdersOf(partition), later.holdersOf(partition)]
        if (had === have && !isForced && (had & rezoned) === NO_MEMBERS) continue
        if (definition.conflicts === 'siblings' && definition.type === undefined) {
          const [from = -1, to = -1] = [former.firstOf(partition), later.firstOf(partition)]
          if (from !== to) this.#orderersBefore.set(to, this.orderersBefore(to) | only(from))
        }
        const name = `${definition.name} ${had} ${have}`
        const on = (list: PreferenceList): ListQuorums => quorumsOn(list, definition, layout)
        const part = parts.get(name) ?? {
          definition,
          before: on(former.listAt(partition)),
          after: on(later.listAt(partition)),
          partitions: [],
          excused: setOf(missed.filter((member) => writesAlone(member, definition, on(former.listAt(partition))))),
          solePromisers: setOf(
            missed.filter((member) => promisesAlone(member, definition, on(former.listAt(partition)))),
          ),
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

  /** Explains what these members cannot seal; `undefined` if they can seal everything. */
  findOldQuorumGap(members: MemberSet): string | undefined {
    const lacking = this.#parts.filter((part) => !intersectsOldQuorums(part, members))
    if (lacking.length > 0)
      return `acknowledged writes of ${namesOf(lacking)} may be on none of the members that are left`
    return !this.#votersChange || meetsAllElections(this.#now, members) ? undefined : 'too few voters are left'
  }

  /** Explains where these members lack a quorum after the move; `undefined` if they have one everywhere. */
  findNewQuorumGap(members: MemberSet): string | undefined {
    const lacking = this.#parts.filter(({ after: { list, writes } }) => {
      return !writes.every((write) => write.met(positionsOf(list, members)))
    })
    if (lacking.length > 0) return `too few of the replicas that ${namesOf(lacking)} would have can be reached`
    return !this.#votersChange || meetsAllElections(this.#next, members)
      ? undefined
      : 'too few of the next voters can be reached'
  }

  /** Whether a member has every write acknowledged before the move, for the keys that it will hold. */
  hasCaughtUp(member: number, { inSync, all, votersOf }: CatchUpSources, givenUp: MemberSet): boolean {
    return this.#partsOf(member).every((part) => {
      const { list } = part.before
      const hasAll = positionsOf(list, all | givenUp) === firstPositions(list.replicas.length)
      if (this.#isForced) return hasAll
      if (part.definition.mode === 'cp') return intersectsOldQuorums(part, votersOf(part.definition) | givenUp)
      // After sessions with all old replicas, no more data exists.
      return hasAll || intersectsOldQuorums(part, inSync | givenUp)
    })
  }

  /** The CP keyspaces with moving keys of which this member alone may have accepted a value. */
  acceptedAloneBy(member: number): readonly KeyspaceDefinition[] {
    const parts = this.#parts.filter(({ definition, before }) => {
      return acceptsAlone(definition) && before.list.replicas.includes(member)
    })
    return [...new Set(parts.map(({ definition }) => definition))]
  }

  /** Whether this member has to end the rounds that began before the seal. */
  endsRoundsAt(member: number): boolean {
    return this.#parts.some(
      ({ before, solePromisers }) =>
        (solePromisers & ~only(member)) !== NO_MEMBERS && before.list.replicas.includes(member),
    )
  }

  /** The members that have ordered updates which this one will order. */
  orderersBefore(member: number): MemberSet {
    return this.#orderersBefore.get(member) ?? NO_MEMBERS
  }

  /** The members from which `member` catches up. */
  sourcesOf(member: number): MemberSet {
    return this.#partsOf(member).reduce((set, { before }) => set | setOf(before.list.replicas), NO_MEMBERS)
  }

  /** The partitions that this member will hold with other replicas than before. */
  changedFor(member: number): readonly number[] {
    return [...new Set(this.#partsOf(member).flatMap(({ partitions }) => partitions))]
  }

  /** The partitions that this member will hold and does not hold yet. */
  gainedBy(member: number): readonly number[] {
    return this.#partsOf(member).flatMap(({ before, partitions }) =>
      before.list.replicas.includes(member) ? [] : partitions,
    )
  }

  /** The share of the partitions that a member gains, of which one of the sources is an old replica; `undefined` if it gains none. */
  gainedFrom(member: number, sources: MemberSet): number | undefined {
    const gained = this.#partsOf(member).filter(({ before }) => !before.list.replicas.includes(member))
    const sizeOf = (parts: readonly MovingRange[]): number =>
      parts.reduce((sum, { partitions }) => sum + partitions.length, 0)
    const covered = gained.filter(({ before }) => positionsOf(before.list, sources) !== 0)
    return gained.length === 0 ? undefined : sizeOf(covered) / sizeOf(gained)
  }

  #partsOf(member: number): readonly MovingRange[] {
    return this.#parts.filter(({ after }) => after.list.replicas.includes(member))
  }

  get #votersChange(): boolean {
    return String(this.#now.voters) !== String(this.#next.voters)
  }
}

/** False where a single replica completes a write: there, a replica that lost its data never votes again. */
export function needsVotes({ mode, write }: KeyspaceDefinition): boolean {
  return mode === 'cp' && write !== '1'
}

/** @internal Whether one acceptor completes a write. If it abstains, a disk that the cluster cannot reach may have the only copy. */
export function acceptsAlone({ mode, write }: KeyspaceDefinition): boolean {
  return mode === 'cp' && write === '1'
}

/** @internal The missed members that the current move leaves out. */
export function missedIn({ members, now, next = now }: ClusterLayout): readonly number[] {
  return now.holders.filter((member) => {
    return members[member]?.isMissed === true && members[member].isGivenUp !== true && !next.holders.includes(member)
  })
}

/** @internal The keys of which a holder may have the only copy of a write at the keyspace's own level. */
export function owedBy(member: number, definitions: readonly KeyspaceDefinition[], layout: ClusterLayout): OwedKeys {
  const { intent, sync } = layout.members[member] ?? {}
  const owed = new Map<number, bigint>()
  for (const definition of definitions) {
    const placement = placementOf(definition, settledIn(layout, layout.now))
    const isOwed = (list: PreferenceList): boolean =>
      !(intent !== undefined && sync === 'done' && list.replicas.length > 1) &&
      writesAlone(member, definition, quorumsOn(list, definition, layout))
    const sets = new Set(placement.distinct.filter(isOwed).map(({ replicas }) => setOf(replicas)))
    if (sets.size === 0) continue
    let partitions = 0n
    for (let at = 0; at < PARTITIONS; at++) if (sets.has(placement.holdersOf(at))) partitions |= 1n << BigInt(at)
    owed.set(definitionFingerprint(definition), partitions)
  }
  return owed
}

function writesAlone(member: number, { mode }: KeyspaceDefinition, { list, writes }: ListQuorums): boolean {
  return mode === 'ap' && writes.some((write) => write.met(positionsOf(list, only(member))))
}

function promisesAlone(member: number, { mode }: KeyspaceDefinition, { list, reads }: ListQuorums): boolean {
  return mode === 'cp' && reads.some((read) => read.met(positionsOf(list, only(member))))
}

/** A register also needs the promises of phase 1, unless all acceptors that are left end the rounds which may rely on them. */
function intersectsOldQuorums(
  { definition, before, excused, solePromisers }: MovingRange,
  members: MemberSet,
): boolean {
  const { list, reads, writes } = before
  const positions = positionsOf(list, members | excused)
  const endsRounds =
    solePromisers !== NO_MEMBERS && positionsOf(list, members | solePromisers) === firstPositions(list.replicas.length)
  const needsPromises = definition.mode === 'cp' && !endsRounds
  return [...writes, ...(needsPromises ? reads : [])].every((quorum) => intersects(quorum, positions, list))
}

function namesOf(parts: readonly MovingRange[]): string {
  const names = [...new Set(parts.map(({ definition }) => definition.name))]
  return `${names.length === 1 ? 'keyspace' : 'keyspaces'} ${names.slice(0, NAMES_MAX).join(', ')}${names.length > NAMES_MAX ? ' and others' : ''}`
}

const NAMES_MAX = 3

/** A set of partitions with a fast lookup by key. */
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
