/** The quorum options of a keyspace: counts, levels, expressions, or a whole quorum system. */
import { invalid, type QuorateError } from '../../base/errors.ts'
import { checkObject, shown } from '../../base/shape.ts'
import { dualText, expressionText, isExpression, quorumText, type TextSetting } from '../quorum/quorum-text.ts'
import { plainLevel, type Level } from '../quorum/level.ts'
import { majorityOf, POSITIONS_MAX } from '../quorum/quorum.ts'
import { isCount } from './copies.ts'

/** Both sides of a quorum system, as expressions: a `QuorumSystem` of `quorate/quorum` is one. */
export interface QuorumTexts {
  readonly read: string
  readonly write: string
}

export interface QuorumOptions {
  /**
   * The number of replicas that store each key. If a quorum is an expression, and the cluster started with more than three
   * members and has at most 31, the default is the number that it started with. If the option is omitted and fewer members hold
   * keys than the default, each of them stores every key. 3 by default.
   */
  readonly n?: number | undefined
  /** Replicas that a read waits for. A majority by default. */
  readonly r?: number | undefined
  /** Replicas that a write waits for. A majority by default. */
  readonly w?: number | undefined
  /**
   * The read quorum as a level, or as an expression such as `2 of (a, b, c) or all of @eu`. Replaces `r`. If only
   * `write` is an expression, the read quorum is derived: the smallest sets that intersect every write quorum.
   */
  readonly read?: Level | undefined
  /** The write quorum as a level or an expression. Replaces `w`. Derived from `read` in the same way. */
  readonly write?: Level | undefined
  /**
   * The read and the write quorum together, for example a `QuorumSystem`. Replaces `r`, `w`, `read` and `write`. Quorums that do
   * not overlap are refused with `QUORATE_QUORUMS_DISJOINT`.
   */
  readonly quorums?: QuorumTexts | undefined
}

/** The members that quorums are made of. */
export interface ClusterShape extends Pick<TextSetting, 'members'> {
  /** The holders, voters and initial members. All members if omitted. */
  readonly layout?: {
    readonly founders: readonly unknown[]
    readonly now: { readonly holders: readonly unknown[]; readonly voters: readonly unknown[] }
    readonly next?: { readonly holders: readonly unknown[] }
  }
}

/** Copies of each key, unless the options say otherwise or there are fewer members. */
export const USUAL_COPIES = 3

/** The highest `n` in a wide cluster: while a key moves, its replicas before and after have to fit into one list. */
export const WIDE_COPIES_MAX: number = Math.floor(POSITIONS_MAX / 2)

/** Whether more members hold keys, before or after a move, than one list has positions. */
export function isWide({ members, layout }: ClusterShape): boolean {
  return new Set([...(layout?.now.holders ?? members), ...(layout?.next?.holders ?? [])]).size > POSITIONS_MAX
}

/**
 * A cluster as it will be with three members, or with enough for the `n` that a keyspace of a fleet names, for counting only. A
 * larger one as it is.
 */
export function withUsualMembers({ members, layout }: ClusterShape, n: number = USUAL_COPIES): ClusterShape {
  const { founders = members, now = { holders: members, voters: members } } = layout ?? {}
  const filled = (list: readonly unknown[], least = USUAL_COPIES): readonly unknown[] =>
    Array.from({ length: Math.max(list.length, USUAL_COPIES, least) }, (_, at) => list[at])
  const holders = filled(now.holders, Number.isInteger(n) && n <= WIDE_COPIES_MAX ? n : USUAL_COPIES)
  return { members, layout: { ...layout, founders, now: { holders, voters: filled(now.voters) } } }
}

/** The default `n` of a keyspace among these members. */
export function defaultCopies(cluster: ClusterShape, kind: 'counts' | 'expressions' | 'leader'): number {
  const { members, layout } = cluster
  const { founders = members, now = { holders: members, voters: members } } = layout ?? {}
  if (kind === 'leader') return now.voters.length
  if (kind === 'expressions' && founders.length > WIDE_COPIES_MAX && isWide(cluster)) return now.voters.length
  return Math.min(now.holders.length, kind === 'counts' ? USUAL_COPIES : Math.max(USUAL_COPIES, founders.length))
}

/** The highest `n` that options can have. A cluster that had three members may have them again, so 3 stays valid. */
export function copiesMax(cluster: ClusterShape): number {
  const { members, layout } = cluster
  const most = Math.max((layout?.now.holders ?? members).length, Math.min(USUAL_COPIES, members.length))
  return isWide(cluster) ? Math.min(most, WIDE_COPIES_MAX) : most
}

/** Explains why `n` cannot be higher in a cluster with this many replicas. */
export function whyNoMoreCopies(cluster: ClusterShape, replicas: number): string {
  return isWide(cluster) && replicas >= WIDE_COPIES_MAX
    ? `a key has at most ${WIDE_COPIES_MAX} copies among more than ${POSITIONS_MAX} replicas`
    : `there are ${replicas} replicas`
}

/** The error for a keyspace with a leader that has another `n`. */
export function notAllVoters(n: unknown, cluster: ClusterShape): QuorateError {
  const voters = defaultCopies(cluster, 'leader')
  const which = voters === copiesMax(cluster) ? `all ${voters} members` : `the ${voters} voters`
  return invalid(`n is ${shown(n)}: with a leader, ${which} store every key; leave n out`)
}

const LEVEL_FIELDS = ['r', 'w', 'read', 'write', 'phase1', 'phase2'] as const

/** The options with each level in its usual form. Returns the same object if all are. */
export function withPlainLevels<Options extends object>(options: Options, cluster: ClusterShape): Options {
  const { quorums, ...fields } = options as Readonly<Record<string, unknown>>
  const plain: Record<string, unknown> = {}
  for (const field of LEVEL_FIELDS) {
    const level = plainLevel(fields[field], cluster.members)
    if (!Object.is(level, fields[field])) plain[field] = level
  }
  // The `read` and `write` of a quorum system are always expressions.
  const phases =
    typeof quorums === 'object' && quorums !== null && !('read' in quorums)
      ? withPlainLevels(quorums, cluster)
      : quorums
  if (!Object.is(phases, quorums)) plain['quorums'] = phases
  return Object.keys(plain).length === 0 ? options : { ...options, ...plain }
}

export interface ResolvedQuorums {
  readonly n: number
  readonly read: string
  readonly write: string
}

/** Fills in defaults and checks each side. Whether both sides intersect is checked by `proveQuorums`. */
export function resolveQuorums(asked: QuorumOptions, cluster: ClusterShape): ResolvedQuorums {
  const options = withPlainLevels(asked, cluster)
  const { members } = cluster
  const { quorums } = options
  const given = quorums === undefined ? options : textsOf(quorums, options)
  const hasExpression = quorums !== undefined || isExpression(given.read) || isExpression(given.write)
  const n = options.n ?? defaultCopies(cluster, hasExpression ? 'expressions' : 'counts')
  const most = copiesMax(cluster)
  if (!Number.isInteger(n) || n < 1 || n > most) {
    throw invalid(`n is ${shown(n)}, and ${whyNoMoreCopies(cluster, most)}: use a whole number from 1 to ${most}`)
  }
  const setting = { n, members }
  const textOf = (level: Level): string =>
    quorums === undefined ? quorumText(level, setting) : expressionText(String(level), setting)
  const read = askedOf({ level: given.read, count: given.r, names: ['read', 'r'] })
  const write = askedOf({ level: given.write, count: given.w, names: ['write', 'w'] })
  const usual = majorityOf(n)
  const readText = textOf(read ?? (isExpression(write) ? write : usual))
  const writeText = textOf(write ?? (isExpression(read) ? read : usual))
  return {
    n,
    read: read === undefined && isExpression(write) ? dualText(readText) : readText,
    write: write === undefined && isExpression(read) ? dualText(writeText) : writeText,
  }
}

/** The quorums of both Paxos phases, in the options of a keyspace with mode `cp`. */
export interface PhaseOptions {
  /**
   * The number of replicas that store each key. If a quorum is an expression, and the cluster started with more than three
   * members and has at most 31, the default is the number that it started with. If the option is omitted and fewer members hold
   * keys than the default, each of them stores every key. 3 by default.
   */
  readonly n?: number | undefined
  /**
   * The quorum of Paxos phase 1, as a number, a level or an expression. A majority by default; if only the other phase
   * is given, the smallest quorum that intersects it. A smaller quorum in one phase requires a larger quorum in the
   * other phase.
   */
  readonly phase1?: Level | undefined
  /** The quorum of Paxos phase 2, which every write needs. A majority by default, or derived from `phase1`. */
  readonly phase2?: Level | undefined
  /** The quorums of both phases together. Replaces `phase1` and `phase2`. */
  readonly quorums?: { readonly phase1?: Level | undefined; readonly phase2?: Level | undefined } | undefined
}

/**
 * Like `resolveQuorums`, with phase 1 as reads and phase 2 as writes, since the condition is the same: they have to
 * intersect. If one phase is a count, the other becomes the smallest count that intersects it.
 */
export function resolvePhases(options: PhaseOptions, cluster: ClusterShape): ResolvedQuorums {
  const { quorums } = options
  if (quorums !== undefined) {
    checkObject(quorums, 'quorums')
    if (options.phase1 !== undefined || options.phase2 !== undefined) {
      throw invalid('give quorums, or phase1 and phase2, not both')
    }
  }
  const { phase1, phase2 } = quorums ?? options
  const given = {
    ...(options.n !== undefined && { n: options.n }),
    ...(phase1 !== undefined && { read: phase1 }),
    ...(phase2 !== undefined && { write: phase2 }),
  }
  const resolved = resolveQuorums(given, cluster)
  const { n, read, write } = resolved
  if (phase1 === undefined && isCount(write)) return { n, write, read: String(n + 1 - Number(write)) }
  if (phase2 === undefined && isCount(read)) return { n, read, write: String(n + 1 - Number(read)) }
  return resolved
}

function textsOf(quorums: unknown, options: QuorumOptions): { read: string; write: string; r?: never; w?: never } {
  for (const name of ['r', 'w', 'read', 'write'] as const) {
    if (options[name] !== undefined) throw invalid(`give quorums or ${name}, not both`)
  }
  const { read, write } = (quorums ?? {}) as Partial<QuorumTexts>
  if (typeof read === 'string' && typeof write === 'string') return { read, write }
  throw invalid(
    'quorums is not a quorum system: give { read, write } with two expressions, or give only read or write instead',
  )
}

function askedOf(given: {
  readonly level: Level | undefined
  readonly count: number | undefined
  readonly names: readonly [string, string]
}): Level | undefined {
  const [long, short] = given.names
  if (given.level !== undefined && given.count !== undefined) throw invalid(`give ${long} or ${short}, not both`)
  return given.level ?? given.count
}

/** The probability of using each quorum, as returned by `QuorumSystem.strategy`. */
export interface QuorumStrategy {
  readonly reads: readonly QuorumShare[]
  /** Not used: a write is sent to all replicas of the key, so that none has to be repaired later. */
  readonly writes?: readonly QuorumShare[]
}

export interface QuorumShare {
  /** Replica ids. */
  readonly quorum: readonly string[]
  /** From 0 to 1; all of them sum to 1. */
  readonly probability: number
}

/** The tolerated error of the sum, since linear programs are solved with rounding. */
const ROUNDING = 1e-3

/** Throws `QUORATE_INVALID_OPTION` unless the strategy is a distribution over sets of members. */
export function checkStrategy(strategy: unknown, { members }: Pick<TextSetting, 'members'>): QuorumStrategy {
  const { reads } = (strategy ?? {}) as Partial<QuorumStrategy>
  if (!Array.isArray(reads) || reads.length === 0) {
    throw invalid('strategy needs reads: a list of { quorum, probability }, as QuorumSystem.strategy gives it')
  }
  let sum = 0
  for (const share of reads as readonly unknown[]) {
    checkObject(share, 'a part of strategy.reads')
    const { quorum, probability } = share as Partial<QuorumShare>
    if (!Array.isArray(quorum)) throw invalid('each part of strategy.reads has a quorum: a list of replica ids')
    for (const id of quorum as readonly unknown[]) {
      if (members.some((member) => member.id === id)) continue
      const ids = members.map((member) => member.id)
      throw invalid(`strategy.reads names ${shown(id)}, which is not a replica: use ${ids.join(', ')}`)
    }
    if (typeof probability !== 'number' || !(probability >= 0 && probability <= 1)) {
      throw invalid(`a probability of strategy.reads is ${shown(probability)}: use a number from 0 to 1`)
    }
    sum += probability
  }
  if (Math.abs(sum - 1) > ROUNDING) throw invalid(`the probabilities of strategy.reads sum to ${sum}, not to 1`)
  return strategy as QuorumStrategy
}
