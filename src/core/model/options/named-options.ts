/**
 * The registered options that a handle names, and the definition that it offers for a new keyspace.
 *
 * A handle asserts these options and no others (registry/mismatch.ts). Defaults fill in the rest only if the handle
 * registers the keyspace, and are then those of the cluster at that time.
 *
 * A default `n` is at least three, also among fewer members, where each key has one copy on each. So the keyspace gets its
 * copies from the ordinary placement as members are added. And processes that see a growing cluster at different sizes
 * offer the same definition, which matters because different ones can split the voters for good. A named `n` stays.
 */
import { QuorateError } from '../../base/errors.ts'
import type { Datatype } from '../datatypes/datatype.ts'
import type { Level } from '../quorum/level.ts'
import { isLevel } from '../quorum/quorum-text.ts'
import { hasDisjointPhases } from './copies.ts'
import { wasNamed, type KeyspaceDefinition } from './keyspace-definition.ts'
import {
  resolveKeyspace,
  resolveTyped,
  type CpKeyspaceOptions,
  type KeyspaceOptions,
  type ResolvedKeyspace,
  type TypedKeyspaceOptions,
} from './options.ts'
import { copiesMax, USUAL_COPIES, withUsualMembers, type ClusterShape } from './quorum-options.ts'

/** The options of any kind of handle. A map can omit `mode`. */
export type HandleOptions<V = never> =
  | (Omit<KeyspaceOptions<V>, 'mode'> & { readonly mode?: 'ap' | undefined })
  | CpKeyspaceOptions
  | TypedKeyspaceOptions

/** A field is `undefined` if the handle accepts any value of it. */
export interface NamedOptions {
  readonly mode?: KeyspaceDefinition['mode'] | undefined
  readonly n?: number | undefined
  /** A level, or the canonical text of an expression. In mode `cp` the phase-1 quorum. */
  readonly read?: Level | undefined
  /** In mode `cp` the phase-2 quorum. */
  readonly write?: Level | undefined
  readonly conflicts?: KeyspaceDefinition['conflicts'] | undefined
  readonly sloppy?: boolean | undefined
  readonly leader?: boolean | undefined
  readonly requireFence?: boolean | undefined
  /** False for a handle of opaque values. */
  readonly type?: Datatype | false | undefined
}

/** The options that are not registered. */
export type LocalOptions = Omit<ResolvedKeyspace, 'definition'>

/** An unknown type counts too, so that the error names the type and not an unknown option. */
export function isTyped(options: object | undefined): options is TypedKeyspaceOptions {
  return (Object(options) as { readonly type?: unknown }).type !== undefined
}

/** Checks the options of a handle, and separates those that it asserts from its own. Throws `QUORATE_INVALID_OPTION`. */
export function splitOptions<V>(
  name: string,
  options: HandleOptions<V>,
  cluster: ClusterShape,
): { readonly named: NamedOptions; readonly local: LocalOptions } {
  const { definition, ...local } = withSomeCopies(options, cluster, (counted) => resolve(name, counted, cluster))
  return { named: options.mode === 'cp' ? namedInCp(options, definition) : namedInAp(options, definition), local }
}

function namedInCp(options: CpKeyspaceOptions, definition: KeyspaceDefinition): NamedOptions {
  const { phase1, phase2 } = options.quorums ?? options
  return {
    mode: 'cp',
    // With a leader it can only be the number of voters, which changes.
    n: options.leader === true ? undefined : (options.n ?? undefined),
    read: namedQuorum(phase1, definition.read),
    write: namedQuorum(phase2, definition.write),
    leader: options.leader ?? undefined,
    requireFence: options.requireFence ?? undefined,
  }
}

/** An option that only AP keyspaces register implies that mode. */
function namedInAp(
  options: Omit<KeyspaceOptions<never>, 'mode' | 'resolve'>,
  definition: KeyspaceDefinition,
): NamedOptions {
  const { quorums, mode } = options as Partial<KeyspaceOptions>
  const ofAp = {
    read: quorums === undefined ? namedQuorum(options.read ?? options.r, definition.read) : definition.read,
    write: quorums === undefined ? namedQuorum(options.write ?? options.w, definition.write) : definition.write,
    conflicts: options.conflicts ?? undefined,
    sloppy: options.sloppy ?? undefined,
  }
  const isAp = [mode ?? undefined, definition.type, ...Object.values(ofAp)].some((value) => value !== undefined)
  return { mode: isAp ? 'ap' : undefined, n: options.n ?? undefined, ...ofAp, type: definition.type ?? false }
}

/** A level stays as it was given, since `all` and `quorum` are other counts with another `n`. */
function namedQuorum(given: Level | undefined, text: string): Level | undefined {
  if (given === undefined || given === null) return undefined
  return isLevel(text) ? given : text
}

/** The options of a definition, all named. */
export function allNamed(definition: KeyspaceDefinition): NamedOptions {
  const { n, read, write, sloppy = false, leader = false, requireFence = false } = definition
  const quorums = { read: Number(read) || read, write: Number(write) || write }
  return { ...kindOf(definition), n: leader ? undefined : n, ...quorums, sloppy, leader, requireFence }
}

/** The options that decide what the records of a keyspace are. */
export function kindOf({ mode, conflicts, type }: KeyspaceDefinition): NamedOptions {
  return { mode, conflicts, type: type ?? false }
}

/**
 * Runs a check of options. If they omit `n` and fail with the default one, the keyspace may be registered with more copies, so
 * the check is repeated with the most that it can have. Throws the first error.
 */
export function withSomeCopies<Options extends Pick<NamedOptions, 'n' | 'leader'>, Result>(
  options: Options,
  cluster: ClusterShape,
  check: (options: Options) => Result,
): Result {
  try {
    return check(options)
  } catch (error) {
    if (!(error instanceof QuorateError) || error.code === 'QUORATE_LIMIT') throw error
    if (options.n !== undefined || options.leader === true) throw error
    try {
      return check({ ...options, n: copiesMax(cluster) })
    } catch {
      throw error
    }
  }
}

/**
 * The definition of a new keyspace with these options. Throws `QUORATE_INVALID_OPTION` if they need more members, or
 * `QUORATE_QUORUMS_DISJOINT`. In a fleet, whose processes cannot know how many have joined yet, they may count on three,
 * or on the `n` that they name.
 */
export function definitionFor(
  name: string,
  named: NamedOptions,
  { cluster, isFleet }: { readonly cluster: ClusterShape; readonly isFleet: boolean },
): KeyspaceDefinition {
  const options = optionsOf(named)
  const among = (shape: ClusterShape): KeyspaceDefinition => resolve(name, options, shape).definition
  let definition: KeyspaceDefinition
  try {
    definition = among(cluster)
  } catch (error) {
    if (!isFleet) throw error
    definition = among(withUsualMembers(cluster, named.n))
  }
  // The proof of the quorums covers only the present members.
  if (definition.n > (cluster.layout?.now.holders ?? cluster.members).length && hasDisjointPhases(definition)) {
    const { read, write, n } = definition
    const message = `phase1 is ${read} and phase2 is ${write}, which do not meet among ${n} copies: two values could be chosen. Ask for more in one phase, or leave one out to have it derived.`
    throw new QuorateError('QUORATE_QUORUMS_DISJOINT', message)
  }
  // No move raises the `n` of named quorums, so a keyspace that the first process of a fleet creates would keep a single copy.
  const keepsNames = wasNamed(definition) && !(isFleet && definition.n === 1 && named.n === undefined)
  if (definition.n >= USUAL_COPIES || keepsNames) return definition
  if (named.n !== undefined) return { ...definition, keepsCopies: true }
  const grown = among(withUsualMembers(cluster))
  // Such counts are scaled when the members change (reconfiguration/roles.ts).
  return hasDisjointPhases(grown) ? definition : grown
}

function optionsOf({ mode, read, write, type, ...others }: NamedOptions): HandleOptions {
  const quorums = mode === 'cp' ? { phase1: read, phase2: write } : { read, write }
  const fields = Object.entries({ ...others, ...quorums, mode, type: type === false ? undefined : type })
  return Object.fromEntries(fields.filter(([, value]) => value !== undefined))
}

function resolve<V>(name: string, options: HandleOptions<V>, cluster: ClusterShape): ResolvedKeyspace {
  if (isTyped(options)) return resolveTyped(name, options, cluster)
  return resolveKeyspace(name, options.mode === 'cp' ? options : { ...options, mode: options.mode ?? 'ap' }, cluster)
}
