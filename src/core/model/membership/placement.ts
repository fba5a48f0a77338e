/**
 * Placement of keys: which replicas hold a key, in order of preference.
 *
 * Keys are hashed into a fixed number of partitions. Each partition ranks the members by rendezvous hashing (Thaler
 * and Ravishankar, 1998) and takes the first n, spread over the zones: a zone gets a second copy only after every
 * zone has one. The other members are its fallback replicas, in the same order. Lists are created on first use; after
 * that a look-up costs one hash and one array access.
 */
import { hashString } from '../../base/hash.ts'
import { wasNamed, type KeyspaceDefinition } from '../options/keyspace-definition.ts'
import { hasReached } from './departure.ts'
import { placedIn, type Member, type Membership } from './membership.ts'
import { isOpeningVoter, votersOf } from './voters.ts'

export const PARTITIONS = 256

/** The replicas for the keys of one partition. */
export interface PreferenceList {
  readonly partition: number
  /**
   * Indexes of members in order of preference. Quorums refer to positions in this list. Lists of a placement that have the
   * same order have the same array.
   */
  readonly replicas: readonly number[]
  /** The zone at each position. */
  readonly zones: readonly string[]
  /** The other members, in the order in which they serve as fallback replicas. */
  readonly fallbacks: readonly number[]
  /** Positions of replicas that take these keys over and do not answer yet, as a set. */
  readonly opening?: number
}

/** The partition of a key, which is the same in every keyspace. */
export function partitionOf(key: string): number {
  return hashString(key) % PARTITIONS
}

/**
 * Whether the keys of a keyspace stay on the voters, whichever members are added. Those elect a leader, and quorums that name
 * them would not fit keys on other members.
 */
export function staysOnVoters(definition: KeyspaceDefinition, { founders }: Membership): boolean {
  return definition.leader === true || (definition.n <= founders && wasNamed(definition))
}

/** Which members hold the keys of a keyspace. */
export function placementOf(definition: KeyspaceDefinition, membership: Membership): Placement {
  return new Placement(membership, definition.n, staysOnVoters(definition, membership) ? 'voters' : 'members')
}

export class Placement {
  readonly #membership: Membership
  readonly #n: number
  /** If only voters hold keys: the members that the cluster began with, which are ranked in their place. */
  readonly #founders: readonly Member[] | undefined
  /** Of which members the lists are. */
  #members: readonly Member[]
  #lists: (PreferenceList | undefined)[] = []
  readonly #orders = new Map<string, readonly number[]>()

  constructor(membership: Membership, n: number, among: 'members' | 'voters' = 'members') {
    this.#membership = membership
    this.#members = membership.members
    this.#n = n
    if (among === 'members') return
    this.#founders = membership.members.slice(0, membership.founders).map(({ id, zone }) => ({ id, zone }))
  }

  /** The lists of all partitions. */
  get lists(): readonly PreferenceList[] {
    return Array.from({ length: PARTITIONS }, (_, partition) => this.listAt(partition))
  }

  /** One list for each distinct set of replicas. */
  get distinct(): readonly PreferenceList[] {
    if (this.#n >= (this.#founders ?? placedIn(this.#membership)).length) return [this.listAt(0)]
    const seen = new Map<string, PreferenceList>()
    for (const list of this.lists) {
      const { replicas, opening = 0 } = list
      const set = replicas.reduce((all, replica) => all | (1 << replica), 0)
      const name = `${set} ${opening === 0 ? '' : replicas.find((_, position) => opening & (1 << position))}`
      if (!seen.has(name)) seen.set(name, list)
    }
    return [...seen.values()]
  }

  /** The members that hold a partition, as a set. It takes less work than the list. */
  holdersOf(partition: number): number {
    const ranked = this.#rankingNow(partition)
    let holders = 0
    for (let position = 0; position < Math.min(this.#n, ranked.length); position++) {
      holders |= 1 << (ranked[position] as number)
    }
    return holders
  }

  listOf(key: string): PreferenceList {
    return this.listAt(partitionOf(key))
  }

  listAt(partition: number): PreferenceList {
    const { members } = this.#membership
    if (members !== this.#members) {
      this.#members = members
      this.#lists = []
    }
    return (this.#lists[partition] ??= this.#rank(partition))
  }

  #rank(partition: number): PreferenceList {
    const { members } = this.#membership
    const ranked = this.#rankingNow(partition)
    const opening = this.#openingOf(ranked, partition)
    const replicas = this.#shared(ranked.slice(0, this.#n), opening)
    const zones = replicas.map((index) => members[index]?.zone ?? '')
    const fallbacks = ranked.slice(this.#n)
    return opening === 0
      ? { partition, replicas, zones, fallbacks }
      : { partition, replicas, zones, fallbacks, opening }
  }

  /** Without a member that leaves, once others take its keys over. */
  #rankingNow(partition: number): readonly number[] {
    const { members } = this.#membership
    if (this.#founders !== undefined) {
      const voters = votersOf(this.#membership)
      return rankingOf(this.#founders, partition).map((position) => voters[position] as number)
    }
    const hasMoved = members.some(({ leaves }) => leaves !== undefined && hasReached(leaves, 'placed'))
    return rankingOf(hasMoved ? withoutLeaving(members) : members, partition)
  }

  /** The position of the replica that takes the partition over now, as a set. */
  #openingOf(ranked: readonly number[], partition: number): number {
    const { members } = this.#membership
    const isOfVoters = this.#founders !== undefined
    const opening = ranked.findIndex((index) =>
      isOfVoters ? isOpeningVoter(index, members) : members[index]?.isOpening === true,
    )
    if (opening >= 0) return opening < this.#n ? 1 << opening : 0
    if (isOfVoters) return 0
    const leaving = members.find(({ leaves = 0 }) => hasReached(leaves, 'placed'))
    if (leaving === undefined || hasReached(leaving.leaves as number, 'joined')) return 0
    const before = new Set(rankingOf(members, partition).slice(0, this.#n))
    const heir = ranked.slice(0, this.#n).findIndex((index) => !before.has(index))
    return heir < 0 ? 0 : 1 << heir
  }

  #shared(order: readonly number[], opening: number): readonly number[] {
    const name = String.fromCharCode(Math.clz32(opening), ...order)
    const shared = this.#orders.get(name) ?? order
    this.#orders.set(name, shared)
    return shared
  }
}

const STAYING = new WeakMap<readonly Member[], readonly Member[]>()

/** The members as they will be, with the same indexes. */
export function withoutLeaving(members: readonly Member[]): readonly Member[] {
  let staying = STAYING.get(members)
  if (staying === undefined) {
    staying = members.map(({ id, zone, leaves, ...rest }) => {
      return leaves === undefined ? { id, zone, ...rest } : { id, zone, ...rest, isJoining: true, isRemoved: true }
    })
    STAYING.set(members, staying)
  }
  return staying
}

/** The members as they are to keys that have not moved. */
export function earlierMembers(members: readonly Member[]): readonly Member[] {
  return members.map(({ isOpening, leaves, ...member }) => {
    if (isOpening === true) return { ...member, isJoining: true }
    return leaves === undefined ? member : { ...member, leaves: 0 }
  })
}

type Rankings = (readonly number[] | undefined)[]

/** By partition. They are the same for every keyspace, and in all stages of a change in which the same members have keys. */
const RANKINGS = new WeakMap<readonly Member[], Rankings>()
const RANKINGS_BY_TEXT = new Map<string, Rankings>()
const RANKINGS_MAX = 64

function rankingOf(members: readonly Member[], partition: number): readonly number[] {
  const rankings = RANKINGS.get(members) ?? rankingsOf(members)
  return (rankings[partition] ??= rank(members, partition))
}

function rankingsOf(members: readonly Member[]): Rankings {
  const text = JSON.stringify(members.map(({ id, zone, isJoining }) => (isJoining === true ? [] : [id, zone])))
  const rankings = RANKINGS_BY_TEXT.get(text) ?? []
  if (RANKINGS_BY_TEXT.size >= RANKINGS_MAX) RANKINGS_BY_TEXT.clear()
  RANKINGS_BY_TEXT.set(text, rankings)
  RANKINGS.set(members, rankings)
  return rankings
}

/** Ranks all members with keys. For any n, the first n are the replicas. */
function rank(members: readonly Member[], partition: number): readonly number[] {
  const scores = members.map(({ id }) => hashString(id, partition + 1))
  // By member: how many of its zone are ranked. `Infinity` for one that is ranked itself, or has no keys.
  const copies = members.map(({ isJoining }): number => (isJoining === true ? Infinity : 0))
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
