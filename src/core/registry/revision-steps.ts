/**
 * The definitions that a change of a keyspace's options passes through (options/revision.ts).
 *
 * Each follows from the one before it and from the wanted options. So any process can continue a change that another
 * one has begun.
 */
import {
  afterDrops,
  claimed,
  definitionFingerprint,
  definitionText,
  optionsFingerprint,
  requestFingerprint,
  wasNamed,
  type KeyspaceDefinition,
} from '../model/options/keyspace-definition.ts'
import { stepOf, type QuorumPair, type Revision } from '../model/options/revision.ts'
import { isCount, withCopies } from '../model/options/copies.ts'

/** With `former`, programs that name the options of that fingerprint keep working, as after a change from those. */
export type WantedOptions = KeyspaceDefinition & { readonly former?: number }

/** Whether two definitions have the same options, ignoring drops and revisions. */
export function hasSameOptions(one: KeyspaceDefinition, other: KeyspaceDefinition): boolean {
  return definitionText(afterDrops(one, 0)) === definitionText(afterDrops(other, 0))
}

/**
 * The definition to register next, once all replicas have `present`. `undefined` if the options are as wanted; `copy`
 * if all keys have to be copied first.
 *
 * A change in progress is finished first, whatever is wanted.
 */
export function stepAfter(
  present: KeyspaceDefinition,
  wanted: WantedOptions,
  isCopied: boolean,
): KeyspaceDefinition | 'copy' | undefined {
  const { revised } = present
  const step = stepOf(revised)
  if (revised === undefined || step === 0) {
    const hasFormer = wanted.former === undefined || wanted.former === revised?.former
    return hasSameOptions(withCopies(present, wanted.n), wanted) && hasFormer ? undefined : firstStep(present, wanted)
  }
  if (step === 2 && !isCopied && needsCopy(present)) return 'copy'
  const { before, ...rest } = revised
  const next: Revision = { ...rest, number: revised.number + 1, after: requestFingerprint(present) }
  return { ...present, revised: step === 1 && before !== undefined ? { ...next, before } : next }
}

/** The definition with which a change begins. */
export function firstStep(present: KeyspaceDefinition, { former, ...wanted }: WantedOptions): KeyspaceDefinition {
  // The keys already have the wanted number of copies before the definition says so.
  const counted = withCopies(present, wanted.n)
  const { read, write, drops, sloppy, revised } = counted
  const hadHints = sloppy === true || revised?.hadHints === true
  return {
    ...afterDrops(claimed(wanted), drops ?? 0),
    revised: {
      number: (revised?.number ?? 0) + 1,
      origin: definitionFingerprint(present),
      after: requestFingerprint(present),
      former: former ?? optionsFingerprint(counted),
      before: { read, write },
      ...(hadHints && { hadHints }),
      ...(wasNamed(present) && { wasNamed: true }),
    },
  }
}

/**
 * Whether records may be on too few replicas for the new quorums. With counts, no copy is needed if reads ask no fewer
 * replicas than before, and writes no more. Registers always need one: a value that only some replicas accepted could
 * appear chosen under a smaller quorum.
 */
function needsCopy({ mode, read, write, revised }: KeyspaceDefinition): boolean {
  const before = revised?.before as QuorumPair
  if (before.read === read && before.write === write) return false
  return (
    mode === 'cp' ||
    ![read, write, before.read, before.write].every(isCount) ||
    +read < +before.read ||
    +write > +before.write
  )
}
