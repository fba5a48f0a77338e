/**
 * Placement of keys: which replicas hold a key, in order of preference.
 *
 * Keys are hashed into a fixed number of partitions. Each partition ranks the members by rendezvous hashing (Thaler and
 * Ravishankar, 1998) and takes the first n, spread over the zones: a zone gets a second copy only after every zone has
 * one. The other members are its fallback replicas, in the same order. Lists are created on first use; after that a
 * lookup costs one hash and one array access.
 *
 * In the middle of a move a key has two lists, and calls need their quorum in each.
 */
import { namedAfterMove } from './places.ts'
import { hashString } from '../../base/hash.ts'
import { isIn, NO_MEMBERS, setOf, type MemberSet } from './member-set.ts'
import { withCopies } from '../options/copies.ts'
import {
  definitionFingerprint,
  wasNamed,
  withoutMarks,
  type KeyspaceDefinition,
} from '../options/keyspace-definition.ts'
import { BothQuorums, PartQuorum } from '../quorum/both-quorums.ts'
import {
  CountQuorum,
  firstPositions,
  majorityOf,
  POSITIONS_MAX,
  type ListQuorum,
  type PositionSet,
} from '../quorum/quorum.ts'
import { rolesInUse, type ClusterLayout, type Member, type Roles } from './layout.ts'
import type { Membership } from './membership.ts'
import { withZonesOf } from './zones.ts'

export const PARTITIONS = 256

/** The replicas for the keys of one partition. */
export interface PreferenceList {
  readonly partition: number
  /**
   * Indexes of members in order of preference. Quorums refer to positions in this list. Lists of one placement with the
   * same order share the array.
   */
  readonly replicas: readonly number[]
  /** The zone at each position. */
  readonly zones: readonly string[]
  /** The other members, in the order in which they serve as fallback replicas. */
  readonly fallbacks: readonly number[]
  /** During a move: the old and the new list. `replicas` then has the old replicas, followed by the new ones. */
  readonly joint?: readonly [now: PreferenceList, next: PreferenceList]
  /** The number of the layout from which the list of a key follows. */
  readonly layoutNumber?: number
  /**
   * The positions of members that have begun their last sync (`Member.sync`). The fleet can replace them without a debt,
   * whatever they store afterwards.
   */
  readonly synced?: PositionSet
}

/** The sync of a member that hands its keys over never ends, so its loss is recorded like any other. */
function hasLastSync(member: Member | undefined): boolean {
  return member?.sync === 'done' || (member?.sync === 'pending' && member.isLeaving !== true)
}

/** The partition of a key, which is the same in every keyspace. */
export function partitionOf(key: string): number {
  return hashString(key) % PARTITIONS
}

/** The lists in which calls need a quorum. */
export function partsOf(list: PreferenceList): readonly PreferenceList[] {
  return list.joint ?? [list]
}

/** Met by replicas that hold this quorum in each part of the list. */
export function inEachPart(list: PreferenceList, quorumIn: (part: PreferenceList) => ListQuorum): ListQuorum {
  if (list.joint === undefined) return quorumIn(list)
  const [now, next] = list.joint.map((part) => new PartQuorum(quorumIn(part), part.replicas, list.replicas))
  return new BothQuorums(now as ListQuorum, next as ListQuorum)
}

/** Majorities of a list. */
export function majorityIn(list: PreferenceList): ListQuorum {
  return inEachPart(list, ({ replicas: { length } }) => new CountQuorum(majorityOf(length), firstPositions(length)))
}

/** Whether both lists have the same replicas in the same order, outside a move. */
export function isSameList(one: PreferenceList, other: PreferenceList): boolean {
  return one.joint === undefined && other.joint === undefined && String(one.replicas) === String(other.replicas)
}

/** A set of member indexes as a set of positions in a list. */
export function positionsOf({ replicas }: Pick<PreferenceList, 'replicas'>, members: MemberSet): PositionSet {
  let positions = 0
  for (let i = 0; i < replicas.length; i++) if (isIn(members, replicas[i] as number)) positions |= 1 << i
  return positions
}

/**
 * Whether the keys of a keyspace are on the voters. Those elect a leader, and quorums that name them would not fit keys on other
 * members.
 */
export function staysOnVoters(definition: KeyspaceDefinition, { founders }: ClusterLayout): boolean {
  return definition.leader === true || (definition.n <= founders.length && wasNamed(definition))
}

/** The wanted copies of each key, given enough members. With a leader, one on each voter. */
export function wantedCopies(definition: KeyspaceDefinition, { copies }: Roles): number {
  if (definition.leader === true) return POSITIONS_MAX
  return copies[definitionFingerprint(definition)] ?? definition.n
}

/** Whether the number of copies was chosen, at registration or by a later change, and so does not grow with the cluster. */
export function hasChosenCopies(definition: KeyspaceDefinition, { copies }: Roles): boolean {
  return definition.keepsCopies === true || definitionFingerprint(definition) in copies
}

/** The keyspace with the `n` and the quorums that are in effect now. */
export function inEffect(definition: KeyspaceDefinition, layout: ClusterLayout): KeyspaceDefinition {
  const { length } = staysOnVoters(definition, layout) ? layout.now.voters : layout.now.holders
  return withCopies(withoutMarks(definition), Math.min(length, wantedCopies(definition, layout.now)))
}

export function placementOf(definition: KeyspaceDefinition, membership: Pick<Membership, 'layout'>): Placement {
  const among = staysOnVoters(definition, membership.layout) ? 'voters' : 'holders'
  return new Placement(membership, (roles) => wantedCopies(definition, roles), among)
}

/** The placement of each keyspace, made once. */
export class Placements {
  readonly #membership: Pick<Membership, 'layout'>
  readonly #known = new WeakMap<KeyspaceDefinition, Placement>()

  constructor(membership: Pick<Membership, 'layout'>) {
    this.#membership = membership
  }

  of(definition: KeyspaceDefinition): Placement {
    let placement = this.#known.get(definition)
    if (placement === undefined) this.#known.set(definition, (placement = placementOf(definition, this.#membership)))
    return placement
  }
}

/** A cluster in which these roles are the only ones. */
export function settledIn(layout: ClusterLayout, now: Roles): Pick<Membership, 'layout' | 'members'> {
  const { next: _, jointSince: __, ...rest } = layout
  const members = withZonesOf(now, layout, namedAfterMove(layout, now.holders))
  return { layout: { ...rest, members, now }, members }
}

/** The holders that get another zone in the current move. Their keys get other quorums, even if they stay on the same replicas. */
export function rezonedIn({ next }: ClusterLayout): MemberSet {
  return setOf(Object.keys(next?.zones ?? {}).map(Number))
}

/** Whether a holder is the only replica of some keys. No successor could recover those from the others. */
export function hasOnlyCopy(
  holder: number,
  definitions: readonly KeyspaceDefinition[],
  layout: ClusterLayout,
): boolean {
  const settled = settledIn(layout, layout.now)
  return definitions.some((definition) =>
    placementOf(definition, settled).distinct.some(({ replicas }) => replicas.length === 1 && replicas[0] === holder),
  )
}

export class Placement {
  readonly #membership: Pick<Membership, 'layout'>
  readonly #copiesIn: (roles: Roles) => number
  readonly #among: 'holders' | 'voters'
  /** The layout for which the lists are valid. */
  #layout: ClusterLayout
  #lists: (PreferenceList | undefined)[] = []
  readonly #sets = new WeakMap<Roles, readonly MemberSet[]>()
  readonly #orders = new Map<string, readonly number[]>()

  constructor(
    membership: Pick<Membership, 'layout'>,
    n: number | ((roles: Roles) => number),
    among: 'holders' | 'voters' = 'holders',
  ) {
    this.#membership = membership
    this.#layout = membership.layout
    this.#copiesIn = typeof n === 'number' ? () => n : n
    this.#among = among
  }

  /** The lists of all partitions. */
  get lists(): readonly PreferenceList[] {
    return Array.from({ length: PARTITIONS }, (_, partition) => this.listAt(partition))
  }

  /** One list for each distinct set of replicas. */
  get distinct(): readonly PreferenceList[] {
    const areAll = (roles: Roles): boolean => this.#copiesIn(roles) >= roles[this.#among].length
    const inUse = rolesInUse(this.#membership.layout)
    if (inUse.every(areAll)) return [this.listAt(0)]
    const [now = [], next = now] = inUse.map((roles) => this.#setsIn(roles))
    const seen = new Map<MemberSet, Set<MemberSet>>()
    const lists: PreferenceList[] = []
    now.forEach((before, partition) => {
      const afters = seen.get(before) ?? new Set()
      if (afters.has(next[partition] as MemberSet)) return
      seen.set(before, afters.add(next[partition] as MemberSet))
      lists.push(this.listAt(partition))
    })
    return lists
  }

  /** The members that hold a partition or are copying it. Cheaper than building the list. */
  holdersOf(partition: number): MemberSet {
    const { now, next = now } = this.#membership.layout
    return (this.#setsIn(now)[partition] as MemberSet) | (this.#setsIn(next)[partition] as MemberSet)
  }

  /** The members that hold a partition before the current move, and those that will hold it afterwards. */
  moveOf(partition: number): readonly [now: MemberSet, next: MemberSet] {
    const { now, next = now } = this.#membership.layout
    return [this.#setsIn(now)[partition] as MemberSet, this.#setsIn(next)[partition] as MemberSet]
  }

  /** The first replica of a partition before any move. Cheaper than building the list. */
  firstOf(partition: number): number | undefined {
    return this.#ranking(this.#membership.layout.now, partition)[0]
  }

  /** The replicas of each partition. A deploy has many layouts with the same roles. */
  #setsIn(roles: Roles): readonly MemberSet[] {
    let sets = this.#sets.get(roles)
    if (sets !== undefined) return sets
    const n = this.#copiesIn(roles)
    const ranked = this.#among === 'holders' ? this.#holdersIn(roles) : this.#membership.layout.founders
    const text = `${n} of ${this.#among} ${String(roles[this.#among])} ${textOf(ranked)}`
    sets =
      SETS_BY_TEXT.get(text) ??
      Array.from({ length: PARTITIONS }, (_, partition) => setOf(this.#ranking(roles, partition).slice(0, n)))
    if (SETS_BY_TEXT.size >= RANKINGS_MAX) SETS_BY_TEXT.clear()
    SETS_BY_TEXT.set(text, sets)
    this.#sets.set(roles, sets)
    return sets
  }

  listOf(key: string): PreferenceList {
    return this.listAt(partitionOf(key))
  }

  listAt(partition: number): PreferenceList {
    const { layout } = this.#membership
    if (layout !== this.#layout) {
      this.#layout = layout
      this.#lists = []
    }
    return (this.#lists[partition] ??= this.#rank(partition))
  }

  #rank(partition: number): PreferenceList {
    const [now, next] = rolesInUse(this.#layout).map((roles) => {
      const [ranked, n] = [this.#ranking(roles, partition), this.#copiesIn(roles)]
      return this.#list(partition, ranked.slice(0, n), ranked.slice(n), withZonesOf(roles, this.#layout))
    }) as [PreferenceList, PreferenceList?]
    if (next === undefined) return now
    if (setOf(next.replicas) === setOf(now.replicas) && (rezonedIn(this.#layout) & setOf(now.replicas)) === NO_MEMBERS)
      return now
    const replicas = [...new Set([...now.replicas, ...next.replicas])]
    const fallbacks = next.fallbacks.filter((member) => !replicas.includes(member))
    return { ...this.#list(partition, replicas, fallbacks, this.#layout.members), joint: [now, next] }
  }

  #list(
    partition: number,
    order: readonly number[],
    fallbacks: readonly number[],
    members: readonly Member[],
  ): PreferenceList {
    const name = String.fromCharCode(...order)
    const replicas = this.#orders.get(name) ?? order
    this.#orders.set(name, replicas)
    const { number: layoutNumber } = this.#layout
    const zones = replicas.map((index) => members[index]?.zone ?? '')
    const synced = replicas.reduce((mask, index, at) => (hasLastSync(members[index]) ? mask | (1 << at) : mask), 0)
    return { partition, replicas, zones, fallbacks, layoutNumber, synced }
  }

  #holdersIn(roles: Roles): readonly Member[] {
    const members = withZonesOf(roles, this.#membership.layout)
    return roles.holders.map((holder) => members[holder] as Member)
  }

  /**
   * Voters are ranked by position, under the names of the initial members. So a successor voter takes over exactly the
   * keys of its position.
   */
  #ranking(roles: Roles, partition: number): readonly number[] {
    const { founders } = this.#membership.layout
    const { holders, voters } = roles
    if (this.#among === 'holders') {
      const rankings = rankingsOf(roles, () => this.#holdersIn(roles))
      return rankings(partition).map((at) => holders[at] as number)
    }
    const positions = rankingsOf(founders, () => founders)(partition)
    return [...positions.flatMap((at) => voters[at] ?? []), ...voters.slice(founders.length)]
  }
}

type Rankings = (partition: number) => readonly number[]

/** Rankings are the same for every keyspace, and for all layouts with the same holders. */
const RANKINGS = new WeakMap<object, Rankings>()
const RANKINGS_BY_TEXT = new Map<string, Rankings>()
const SETS_BY_TEXT = new Map<string, readonly MemberSet[]>()
const RANKINGS_MAX = 64

/** All that a ranking depends on. */
function textOf(members: readonly Member[]): string {
  return JSON.stringify(members.map(({ id, zone }) => [id, zone]))
}

function rankingsOf(owner: object, membersOf: () => readonly Member[]): Rankings {
  let rankings = RANKINGS.get(owner)
  if (rankings !== undefined) return rankings
  const members = membersOf()
  const text = textOf(members)
  const known: (readonly number[] | undefined)[] = []
  rankings = RANKINGS_BY_TEXT.get(text) ?? ((partition) => (known[partition] ??= rank(members, partition)))
  if (RANKINGS_BY_TEXT.size >= RANKINGS_MAX) RANKINGS_BY_TEXT.clear()
  RANKINGS_BY_TEXT.set(text, rankings)
  RANKINGS.set(owner, rankings)
  return rankings
}

/** Ranks the members, by their positions in this list. For any n, the first n are the replicas. */
function rank(members: readonly Member[], partition: number): readonly number[] {
  const scores = members.map(({ id }) => hashString(id, partition + 1))
  // By member: the number of ranked members in its zone; `Infinity` once it is ranked itself.
  const copies = members.map(() => 0)
  const ranked: number[] = []
  for (;;) {
    let best = 0
    for (let index = 1; index < members.length; index++) {
      const fewer = (copies[best] as number) - (copies[index] as number)
      if (fewer > 0 || (fewer === 0 && (scores[index] as number) > (scores[best] as number))) best = index
    }
    if (!Number.isFinite(copies[best])) return ranked
    ranked.push(best)
    copies[best] = Infinity
    for (let index = 0; index < members.length; index++) {
      if (members[index]?.zone === members[best]?.zone) (copies[index] as number)++
    }
  }
}
