/**
 * Compares the options that a handle names with those of the registered keyspace.
 *
 * A program keeps working while its keyspace changes under it. So its options may be those that were registered, those in
 * effect among the present members, or those from before the last `alterKeyspace`.
 */
import { QuorateError } from '../base/errors.ts'
import type { ClusterLayout } from '../model/membership/layout.ts'
import { inEffect, wantedCopies } from '../model/membership/placement.ts'
import { isCount, withCopies } from '../model/options/copies.ts'
import {
  afterDrops,
  definitionFingerprint,
  optionsFingerprint,
  type KeyspaceDefinition,
} from '../model/options/keyspace-definition.ts'
import type { NamedOptions } from '../model/options/named-options.ts'
import { USUAL_COPIES } from '../model/options/quorum-options.ts'
import { alterCommandText, handleOptionsText } from '../model/options/ways-to-tune.ts'
import { levelName, type Level } from '../model/quorum/level.ts'
import { dualText, isExpression } from '../model/quorum/quorum-text.ts'

const FIELDS = ['mode', 'n', 'read', 'write', 'conflicts', 'sloppy', 'leader', 'requireFence', 'type'] as const

type Field = (typeof FIELDS)[number]

/** The options that an unclaimed keyspace takes from its first owner. */
const CLAIMED: ReadonlySet<Field> = new Set(['read', 'write', 'sloppy'])

/** The error for a handle that cannot use the keyspace; `undefined` if it can. */
export function findMismatch(
  named: NamedOptions,
  registered: KeyspaceDefinition,
  layout: ClusterLayout,
): QuorateError | undefined {
  for (const definition of acceptedDefinitions(named, registered, layout)) {
    if (differences(named, definition).length === 0) return undefined
  }
  // Among fewer members than copies, the quorums in effect are not the ones that a program names.
  const present = inEffect(registered, layout)
  return mismatchError(named, named.n === present.n ? present : withAllCopies(registered, layout), registered)
}

/** The definitions that a handle may name, the likeliest first. The last ones take a search, so they are made only if they are needed. */
function* acceptedDefinitions(
  named: NamedOptions,
  registered: KeyspaceDefinition,
  layout: ClusterLayout,
): Generator<KeyspaceDefinition> {
  yield registered
  yield inEffect(registered, layout)
  yield withAllCopies(registered, layout)
  const unaltered = beforeLastAlter(registered, named)
  if (unaltered === undefined) return
  yield unaltered
  yield inEffect(unaltered, layout)
  // An `alter` that includes `n` records the earlier quorums as they are with the new `n`.
  const hasChangedCopies = definitionFingerprint(registered) in layout.now.copies
  if (hasChangedCopies) yield withCopies(unaltered, USUAL_COPIES)
}

/** The definition as it is once the cluster has enough members for its copies. A keyspace with a leader follows the voters. */
function withAllCopies(registered: KeyspaceDefinition, layout: ClusterLayout): KeyspaceDefinition {
  if (registered.leader === true) return inEffect(registered, layout)
  return withCopies(registered, wantedCopies(registered, layout.now))
}

function differences(named: NamedOptions, definition: KeyspaceDefinition): readonly Field[] {
  return FIELDS.filter((field) => {
    return named[field] !== undefined && namedValue(field, named, definition.n) !== (definition[field] ?? false)
  })
}

/** An option as a definition with `n` copies would have it. */
function namedValue(field: Field, named: NamedOptions, n: number): unknown {
  if (field !== 'read' && field !== 'write') return named[field]
  const level = named[field] as Level
  return typeof level === 'number' || isExpression(level) ? String(level) : levelName(level, n)
}

/**
 * The options before the last change. Only their fingerprint is registered, so they are searched for: among all counts, and
 * the other quorums that the handle or the keyspace has.
 */
function beforeLastAlter(registered: KeyspaceDefinition, named: NamedOptions): KeyspaceDefinition | undefined {
  const former = registered.revised?.former
  if (former === undefined) return undefined
  const { sloppy: _, requireFence: __, ...plain } = afterDrops(registered, 0)
  const flagged = { ...plain, [plain.mode === 'cp' ? 'requireFence' : 'sloppy']: true }
  const known = [registered.read, registered.write].filter((text) => !isCount(text))
  const texts = [named.read, named.write, ...known].flatMap((level) => {
    if (level === undefined || typeof level === 'number') return []
    return isExpression(level) ? [level, dualText(level)] : [levelName(level, 1)]
  })
  // A restore into a larger cluster records the options with the `n` of the backup.
  for (const n of new Set([registered.n, 1, 2, USUAL_COPIES])) {
    const quorums = [...new Set([...Array.from({ length: n }, (_count, at) => `${at + 1}`), ...texts])]
    const pairs = quorums.flatMap((read) => quorums.map((write) => ({ n, read, write })))
    const all = pairs.flatMap((pair) => [plain, flagged].map((flags) => ({ ...flags, ...pair })))
    const found = all.find((options) => optionsFingerprint(options) === former)
    if (found !== undefined) return found
  }
  return undefined
}

function mismatchError(
  named: NamedOptions,
  present: KeyspaceDefinition,
  { isUnclaimed }: KeyspaceDefinition,
): QuorateError {
  const { name, mode, type } = present
  const fields = differences(named, present)
  const list = fields.map((field) => {
    const here = namedValue(field, named, named.n ?? present.n)
    return `${field} is ${textOf(field, present[field])} in the cluster and ${textOf(field, here)} here`
  })
  let advice = waysOut(named, present, fields)
  if (type !== undefined && fields.includes('type'))
    advice = `Its values have the type ${type}: open it with { type: '${type}' }, or choose another name.`
  else if (fields.includes('mode') || (mode === 'cp' && fields.includes('conflicts')))
    advice = `Open it with { mode: '${mode}' }, or choose another name.`
  const message = `keyspace ${name} is registered with other options: ${list.join(', ')}. ${isUnclaimed === true ? `${causeOfDefaults(fields)} ` : ''}${advice}`
  return new QuorateError('QUORATE_KEYSPACE_MISMATCH', message)
}

/** The options that `quorate alter` can change. */
const ALTERED: ReadonlySet<Field> = new Set(['n', 'read', 'write', 'sloppy', 'requireFence'])

function waysOut(named: NamedOptions, present: KeyspaceDefinition, fields: readonly Field[]): string {
  const { name, mode, leader } = present
  if (leader === true || !fields.every((field) => ALTERED.has(field)))
    return 'Open it with the registered options, or leave the options out to adopt them, or choose another name.'
  const { n, read, write, sloppy, requireFence } = named
  const differing = <T>(field: Field, value: T): T | undefined => (fields.includes(field) ? value : undefined)
  const command = alterCommandText(name, {
    n: differing('n', n),
    ...(mode === 'cp' ? { phase1: read, phase2: write } : { read, write }),
    sloppy: differing('sloppy', sloppy),
    requireFence: differing('requireFence', requireFence),
  })
  const areQuorums = mode === 'ap' && fields.every((field) => field === 'read' || field === 'write')
  const levels = { read: differing('read', read), write: differing('write', write) }
  const price =
    present.sloppy === true && levels.write !== undefined ? ' Fallback replicas do not count for such writes.' : ''
  const here = areQuorums
    ? `To use these quorums in this program alone, pass ${handleOptionsText(levels)} to store.map in their place.${price}`
    : 'Leave the options out to adopt the registered ones.'
  return `${here} To change the keyspace for all programs, run: ${command}`
}

function causeOfDefaults(fields: readonly Field[]): string {
  const cause =
    "A handle with a level such as 'one' has created it with the default options, which even its first read does."
  return fields.every((field) => CLAIMED.has(field))
    ? `${cause} If it has never had a key, it takes your quorums once all replicas answer: try again then.`
    : `${cause} Name your options in that handle too, and drop the map if it is empty.`
}

/** A missing value stands for a flag that is off, or for no type. Users of a CP keyspace never see its `conflicts`. */
function textOf(field: Field, value: unknown = false): string {
  return (field === 'type' && value === false) || (field === 'conflicts' && value === 'registers')
    ? 'not set'
    : JSON.stringify(value)
}
