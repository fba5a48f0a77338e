/**
 * The order of a key's versions. A map reads the one with the highest rank.
 *
 * A write ranks by its timestamp. An update ranks directly above the version that it read, so every write that it did not
 * see wins over it. These are the carstamps of Burke, Cheng and Lloyd, "Gryff: Unifying Consensus and Shared Registers"
 * (NSDI 2020).
 *
 * A rank that differs from the timestamp is stored behind the author (author.ts), where earlier releases keep it and pass
 * it on. Versions without one rank as they did in those releases.
 */
import { AUTHOR_LENGTH_MAX, RANK_MARK, withoutRank } from './author.ts'
import type { Sibling, Version } from './record.ts'

/** Compared field by field. */
export interface Rank {
  /** The timestamp of the write on which a chain of updates builds. */
  readonly at: number
  /** Decides between writes with one timestamp. */
  readonly actor: number
  /** 0 for that write, and rising with each update. */
  readonly step: number
}

/** The rank that a write has to get. */
export interface RequiredRank {
  /** `update`: directly above the rank. `above`: anywhere above it. `same`: at it, as a second copy of one write. */
  readonly kind: 'update' | 'above' | 'same'
  readonly rank: Rank
}

/** The rank of a key without versions. */
const NO_RANK: Rank = { at: 0, actor: 0, step: 0 }

/** The last character of a stored rank that lies above the version's timestamp. The fast path checks only this. */
export const AHEAD_MARK = '^'

const RADIX = 36
const STORED = /^([\da-z]{1,11})\.([\da-z]{1,11})\.([\da-z]{1,11})\^?$/

export function rankOf(version: Version): Rank {
  const { by = '', at, actor = 0 } = version as Version & Partial<Sibling>
  const markAt = by.indexOf(RANK_MARK)
  const stored = markAt < 0 ? null : STORED.exec(by.slice(markAt + 1))
  if (stored === null) return { at, actor, step: 0 }
  const field = (index: number): number => Number.parseInt(stored[index] as string, RADIX)
  return { at: field(1), actor: field(2), step: field(3) }
}

export function compareRanks(a: Rank, b: Rank): number {
  return a.at - b.at || a.actor - b.actor || a.step - b.step
}

/** The version with the highest rank; of equal ones the last. */
export function highestOf<V extends Version>(versions: readonly V[]): V | undefined {
  if (versions.length <= 1) return versions[0]
  return versions.reduce((a, b) => (compareRanks(rankOf(b), rankOf(a)) >= 0 ? b : a))
}

export function highestRank(versions: readonly Version[]): Rank {
  const highest = highestOf(versions)
  return highest === undefined ? NO_RANK : rankOf(highest)
}

/** Omits second copies of writes that an update among the versions has replaced. */
export function withoutSpentCopies<V extends Version>(versions: readonly V[]): readonly V[] {
  if (versions.length <= 1) return versions
  const ranks = versions.map(rankOf)
  const isSpent = ({ at, actor, step }: Rank): boolean => {
    return step === 0 && ranks.some((other) => other.step > 0 && other.at === at && other.actor === actor)
  }
  return versions.filter((_, index) => !isSpent(ranks[index] as Rank))
}

/** The `by` of a write with this placement. */
export function placed(
  { by = '', at, op }: Pick<Version, 'by' | 'at' | 'op'>,
  { kind, rank: other }: RequiredRank,
): string | undefined {
  if (kind === 'above' && at > other.at) return by === '' ? undefined : by
  const rank = {
    at: kind === 'above' ? other.at + 1 : other.at,
    actor: kind === 'above' ? op : other.actor,
    // Of two updates that read the same version, on two sides of a partition, the later one wins.
    step: kind === 'update' ? Math.max(at, other.step + 1) : 0,
  }
  const fields = `${digitsOf(rank.at)}.${digitsOf(rank.actor)}.${digitsOf(rank.step)}`
  const text = `${RANK_MARK}${fields}${rank.at > at ? AHEAD_MARK : ''}`
  // The rank follows a slash, so earlier releases still parse the coordinator's id.
  const author = withoutRank(by)
  return (author.includes('/') ? author : `${author}/`).slice(0, AUTHOR_LENGTH_MAX - text.length) + text
}

/** The largest power of the radix below 2^30. */
const GROUP = RADIX ** 5

/** `number.toString(RADIX)`, in groups of five digits: V8 is several times slower for numbers beyond its small integers. */
function digitsOf(number: number): string {
  if (number < GROUP) return (number | 0).toString(RADIX)
  const low = number % GROUP
  return digitsOf((number - low) / GROUP) + ((low + GROUP) | 0).toString(RADIX).slice(1)
}
