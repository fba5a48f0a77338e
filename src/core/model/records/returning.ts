/**
 * Keeps data that returns from a backup, or from a replica that was out of the cluster, from hiding what was written meanwhile.
 *
 * An update ranks directly above what it has read, so a version that it could not see outranks it, however old that is. Such a
 * version returns as a copy with the lowest rank, and stays a sibling. The copy replaces the original under a dot that follows from
 * the original's. So replicas that decide on their own make the same copy, and those that have taken the original end up with it too.
 */
import { actorDerivedFrom } from './actor.ts'
import { hasDot, withDot } from './causal-context.ts'
import { byDot } from './dotted-record.ts'
import { compareRanks, highestOf, LOWEST_RANK, rankOf, withRank } from './rank.ts'
import type { Sibling, StoredRecord } from './record.ts'

/** The record to merge in place of `returning`. It is the same object unless it would hide a later write of `held`. */
export function belowLaterWrites(copies: {
  readonly returning: StoredRecord
  readonly held: StoredRecord | undefined
}): StoredRecord {
  const { returning, held } = copies
  if (returning.kind !== 'dotted' || held?.kind !== 'dotted') return returning
  const visible = highestOf(held.siblings.filter((sibling) => !hasDot(returning.context, sibling)))
  if (visible === undefined) return returning
  const hides = (sibling: Sibling): boolean =>
    !hasDot(held.context, sibling) && sibling.at < visible.at && compareRanks(rankOf(sibling), rankOf(visible)) > 0
  if (!returning.siblings.some(hides)) return returning
  const siblings = returning.siblings.map((sibling) => (hides(sibling) ? lowestCopyOf(sibling) : sibling))
  const context = siblings.reduce((seen, sibling) => withDot(seen, sibling), returning.context)
  return { ...returning, context, siblings: siblings.toSorted(byDot) }
}

function lowestCopyOf(sibling: Sibling): Sibling {
  const actor = actorDerivedFrom([sibling.actor, sibling.counter, sibling.op])
  return { ...sibling, actor, counter: 1, by: withRank(sibling, LOWEST_RANK) }
}
