/**
 * The order of a key's versions. A map reads the one with the highest rank.
 *
 * A write ranks by its timestamp. An update ranks directly above the version that it read, so every write that it did
 * not see wins over it. These are the carstamps of Burke, Cheng and Lloyd, "Gryff: Unifying Consensus and Shared
 * Registers" (NSDI 2020).
 *
 * A key without versions ranks above the tombstones that were collected in its keyspace. A copy of one of them can
 * still turn up, and must not hide what was written since.
 *
 * A rank that differs from the timestamp is stored behind the author (author.ts), where earlier releases keep it and
 * pass it on. Versions without one rank as they did in those releases.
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
  /** For an update: true if its read was not strict. */
  readonly mayBeStale?: boolean
}

/** Lies below every write. Its step is not 0, which would make it the first copy of a write (`withoutSpentCopies`). */
export const LOWEST_RANK: Rank = { at: 0, actor: 0, step: 1 }

/** The rank of a key without versions, given the newest timestamp that was collected in its keyspace, or 0. */
export function rankOfAbsent(collectedUpTo: number): Rank {
  return collectedUpTo === 0 ? LOWEST_RANK : { at: collectedUpTo + 1, actor: 0, step: 1 }
}

/** The last character of a stored rank that lies above the version's timestamp. The fast path checks only this. */
export const AHEAD_MARK = '^'

const RADIX = 36
const DIGITS_MAX = 11
/** The value of each digit, by the code of its character; -1 for other characters. */
const DIGIT_VALUES: readonly number[] = Array.from({ length: 128 }, (_, code) =>
  '0123456789abcdefghijklmnopqrstuvwxyz'.indexOf(String.fromCharCode(code)),
)

export function rankOf(version: Version): Rank {
  const { by = '', at, actor = 0 } = version as Version & Partial<Sibling>
  return rankIn(by) ?? { at, actor, step: 0 }
}

/** The rank behind an author: three numbers with full stops between them, and perhaps `AHEAD_MARK`. */
function rankIn(by: string): Rank | undefined {
  const start = by.indexOf(RANK_MARK) + 1
  if (start === 0) return undefined
  const firstStop = by.indexOf('.', start)
  const secondStop = by.indexOf('.', firstStop + 1)
  const at = numberIn(by, start, firstStop)
  const actor = numberIn(by, firstStop + 1, secondStop)
  const step = numberIn(by, secondStop + 1, by.at(-1) === AHEAD_MARK ? by.length - 1 : by.length)
  return at < 0 || actor < 0 || step < 0 ? undefined : { at, actor, step }
}

/** -1 unless the part is a number. Every update reads a rank, and a regular expression with `parseInt` is slower. */
function numberIn(text: string, start: number, end: number): number {
  if (end <= start || end - start > DIGITS_MAX) return -1
  let number = 0
  for (let at = start; at < end; at++) {
    const digit = DIGIT_VALUES[text.charCodeAt(at)] ?? -1
    if (digit < 0) return -1
    number = number * RADIX + digit
  }
  return number
}

export function compareRanks(a: Rank, b: Rank): number {
  return a.at - b.at || a.actor - b.actor || a.step - b.step
}

/** Whether a version with this rank is the result of an update. Chains that build on no write have the actor 0. */
export function isOfUpdate({ actor, step }: Rank): boolean {
  return step > (actor === 0 ? LOWEST_RANK.step : 0)
}

/** Whether both build on the same write, or both on the absence of the key. */
export function isSameChain(a: Rank, b: Rank): boolean {
  return a.actor === b.actor && (a.at === b.at || a.actor === 0)
}

/** The version with the highest rank; of equal ones the last. */
export function highestOf<V extends Version>(versions: readonly V[]): V | undefined {
  if (versions.length <= 1) return versions[0]
  return versions.reduce((a, b) => (compareRanks(rankOf(b), rankOf(a)) >= 0 ? b : a))
}

export function highestRank(versions: readonly Version[]): Rank {
  const highest = highestOf(versions)
  return highest === undefined ? LOWEST_RANK : rankOf(highest)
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

/**
 * The `by` of a write with this placement.
 *
 * Of two concurrent chains of updates, the one that has read strictly at the later time wins: a strict read has seen
 * every update that was acknowledged. The time of any other read says nothing about what it has missed, so such an
 * update counts one step.
 */
export function placed(write: Pick<Version, 'by' | 'at' | 'op'>, placement: RequiredRank): string | undefined {
  const { by = '', at, op } = write
  const { kind, rank: other, mayBeStale = false } = placement
  if (kind === 'above' && at > other.at) return by === '' ? undefined : by
  return withRank(write, {
    at: kind === 'above' ? other.at + 1 : other.at,
    actor: kind === 'above' ? op : other.actor,
    step: kind === 'update' ? Math.max(mayBeStale ? 0 : at, other.step + 1) : 0,
  })
}

/** The `by` of a version that has exactly this rank. */
export function withRank({ by = '', at }: Pick<Version, 'by' | 'at'>, rank: Rank): string {
  const fields = `${digitsOf(rank.at)}.${digitsOf(rank.actor)}.${digitsOf(rank.step)}`
  const text = `${RANK_MARK}${fields}${rank.at > at ? AHEAD_MARK : ''}`
  // The rank follows a slash, so earlier releases still parse the coordinator's id.
  const author = withoutRank(by)
  return (author.includes('/') ? author : `${author}/`).slice(0, AUTHOR_LENGTH_MAX - text.length) + text
}

/** The largest power of the radix below 2^30. */
const GROUP = RADIX ** 5

/**
 * `number.toString(RADIX)`, in groups of five digits: V8 is several times slower for numbers beyond its small integers.
 */
function digitsOf(number: number): string {
  if (number < GROUP) return (number | 0).toString(RADIX)
  const low = number % GROUP
  return digitsOf((number - low) / GROUP) + ((low + GROUP) | 0).toString(RADIX).slice(1)
}
