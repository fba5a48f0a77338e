/** The options of a keyspace that can be changed while it is in use. */
import { invalid } from '../../base/errors.ts'
import { checkObject, shown } from '../../base/shape.ts'
import type { Level } from '../quorum/level.ts'
import { isExpression } from '../quorum/quorum-text.ts'
import { hasDisjointPhases, withCopies } from './copies.ts'
import { afterDrops, wasNamed, type KeyspaceDefinition } from './keyspace-definition.ts'
import {
  copiesMax,
  resolvePhases,
  resolveQuorums,
  withPlainLevels,
  USUAL_COPIES,
  withUsualMembers,
  type ClusterShape,
  type PhaseOptions,
  type QuorumTexts,
} from './quorum-options.ts'

/**
 * New options of a keyspace. Omitted options keep their values, except that an omitted quorum is scaled when `n` changes. It is
 * derived from the other quorum if that is given as an expression or as a Paxos phase.
 */
export interface AlterOptions {
  /** Replicas of each key. Omitted quorums are scaled: a majority stays a majority. */
  readonly n?: number | undefined
  /** Replicas that a read waits for. */
  readonly r?: number | undefined
  /** Replicas that a write waits for. */
  readonly w?: number | undefined
  /** The read quorum as a level or an expression. Replaces `r`. */
  readonly read?: Level | undefined
  /** The write quorum as a level or an expression. Replaces `w`. */
  readonly write?: Level | undefined
  /** Both sides at once; with `mode: 'cp'` both phases. */
  readonly quorums?: QuorumTexts | NonNullable<PhaseOptions['quorums']> | undefined
  /** With `mode: 'cp'`: the quorum of Paxos phase 1. If only one phase is given, the other one is derived. */
  readonly phase1?: Level | undefined
  /** With `mode: 'cp'`: the quorum of Paxos phase 2. */
  readonly phase2?: Level | undefined
  /** Whether other members store writes for replicas that cannot be reached. Not with `mode: 'cp'`. */
  readonly sloppy?: boolean | undefined
  /** With `mode: 'cp'`: whether a change without a fencing token is refused. */
  readonly requireFence?: boolean | undefined
}

const AP_FIELDS = ['n', 'r', 'w', 'read', 'write', 'quorums', 'sloppy']
const CP_FIELDS = ['n', 'phase1', 'phase2', 'quorums', 'requireFence']
/** Options that every key depends on. */
const FIXED = ['mode', 'conflicts', 'type', 'leader'] as const
/** Options that belong to a process and are not registered. */
const LOCAL: ReadonlySet<string> = new Set(['ttlMs', 'timeoutMs', 'repair', 'resolve', 'strategy'])

/**
 * The definition of the keyspace with these changes. Throws `QUORATE_INVALID_OPTION`, with advice, for options that
 * cannot be changed. `proveQuorums` checks that the quorums intersect.
 */
export function alteredDefinition(
  before: KeyspaceDefinition,
  asked: AlterOptions,
  cluster: ClusterShape,
  { isFleet = false }: { readonly isFleet?: boolean } = {},
): KeyspaceDefinition {
  checkObject(asked, 'the argument with the new options')
  const options = withPlainLevels(asked, cluster)
  const { length } = cluster.layout?.now.holders ?? cluster.members
  // A fleet may have fewer members than the lower `n` too.
  if (before.n > USUAL_COPIES && (options.n ?? before.n) < before.n && before.n > length)
    return withChanges(before, options, withUsualMembers(cluster, before.n))
  if (isFleet && (options.n ?? 0) > Math.max(length, before.n))
    return withChanges(before, options, withUsualMembers(cluster, options.n))
  if (before.n <= length || (options.n ?? before.n) !== before.n) return withChanges(before, options, cluster)
  // The keyspace has more copies than there are members. With fixed ids the options have to work now, too.
  const forPresentMembers = (): KeyspaceDefinition => withChanges(withCopies(before, length), options, cluster)
  if (!isFleet && before.n > copiesMax(cluster)) forPresentMembers()
  const grown = withChanges(before, options, withUsualMembers(cluster, before.n))
  return hasDisjointPhases(grown) ? forPresentMembers() : grown
}

function withChanges(before: KeyspaceDefinition, options: AlterOptions, cluster: ClusterShape): KeyspaceDefinition {
  const { name, mode, leader } = before
  const { n = before.n, ...others } = options
  if (n !== before.n && (leader === true || wasNamed(before))) {
    const why = leader === true ? 'with a leader, the voters store every key' : `its quorums named replicas: ${COPY}`
    throw invalid(`n of keyspace ${name} is ${before.n} and cannot be changed: ${why}`)
  }
  const present = n === before.n ? before : withCopies(before, resolveQuorums({ n }, cluster).n)
  const allowed = mode === 'cp' ? CP_FIELDS : AP_FIELDS
  for (const [field, value] of Object.entries(options as Readonly<Record<string, unknown>>)) {
    if (!allowed.includes(field) && value !== undefined) checkUnchanged(present, field, value, allowed)
  }
  const wanted = afterDrops(present, 0)
  if (leader === true) {
    if (allowed.every((field) => others[field as keyof typeof others] === undefined)) return wanted
    throw invalid(`keyspace ${name} has a leader, and keeps its options: ${RECREATE}`)
  }
  if (mode === 'cp') return withPhases(wanted, options, cluster)
  return withFlag({ ...wanted, ...quorumsOf(present, options, cluster) }, 'sloppy', options.sloppy)
}

const COPY = 'create another keyspace with the new ones, and copy the keys with quorate export and quorate import'
const RECREATE =
  'for others, such as a home region, stop its writers, save it with quorate backup, drop it, create it with the new options, and run quorate restore'

function checkUnchanged(present: KeyspaceDefinition, field: string, value: unknown, allowed: readonly string[]): void {
  const { name, mode } = present
  const fixed = FIXED.find((other) => other === field)
  if (fixed !== undefined) {
    const now = fixed === 'leader' ? present.leader === true : present[fixed]
    if (value === now) return
    throw invalid(`${field} of keyspace ${name} is ${shown(now)} and cannot be changed: ${COPY}`)
  }
  if (LOCAL.has(field)) {
    throw invalid(`${field} is not registered: each program gives its own where it opens the keyspace`)
  }
  throw invalid(
    `${shown(field)} is not an option of a keyspace with mode '${mode}' that can be changed: use ${allowed.join(', ')}`,
  )
}

/** An omitted side is kept, unless the other one is an expression: then it is derived, as in a new keyspace. */
function quorumsOf(
  { n, read, write }: KeyspaceDefinition,
  options: AlterOptions,
  cluster: ClusterShape,
): Pick<KeyspaceDefinition, 'read' | 'write'> {
  const { r, w, quorums } = options
  const given = {
    n,
    ...(r !== undefined && { r }),
    ...(w !== undefined && { w }),
    ...(options.read !== undefined && { read: options.read }),
    ...(options.write !== undefined && { write: options.write }),
    ...(quorums !== undefined && { quorums: quorums as QuorumTexts }),
  }
  const resolved = resolveQuorums(given, cluster)
  const hasRead = quorums !== undefined || (r ?? options.read) !== undefined
  const hasWrite = quorums !== undefined || (w ?? options.write) !== undefined
  return {
    read: hasRead || isExpression(options.write) ? resolved.read : read,
    write: hasWrite || isExpression(options.read) ? resolved.write : write,
  }
}

function withPhases(wanted: KeyspaceDefinition, options: AlterOptions, cluster: ClusterShape): KeyspaceDefinition {
  const { phase1, phase2, quorums, requireFence } = options
  const isSame = phase1 === undefined && phase2 === undefined && quorums === undefined
  const given = {
    n: wanted.n,
    ...(phase1 !== undefined && { phase1 }),
    ...(phase2 !== undefined && { phase2 }),
    ...(quorums !== undefined && { quorums: quorums as NonNullable<PhaseOptions['quorums']> }),
  }
  const phases = isSame ? {} : resolvePhases(given, cluster)
  return withFlag({ ...wanted, ...phases }, 'requireFence', requireFence)
}

function withFlag(
  definition: KeyspaceDefinition,
  flag: 'sloppy' | 'requireFence',
  value: boolean | undefined,
): KeyspaceDefinition {
  if (value === undefined) return definition
  if (typeof value !== 'boolean') throw invalid(`${flag} is ${shown(value)}: use true, false`)
  const { [flag]: _, ...others } = definition
  return value ? { ...others, [flag]: true } : others
}
