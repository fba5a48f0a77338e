/**
 * Renames the actors in backup records that predate a drop of their keyspace.
 *
 * These actors may still run, and number the dots of the new keyspace above those of the dropped one. Each of their
 * writes would then appear to have seen the restored value. So the record gets other actors, as if another cluster had
 * written it. The renaming is deterministic, so a restore is idempotent. Where the keyspace was not dropped the
 * original actors are put back, so that backups from before and after a drop count each write once.
 */
import { renameActors, type Datatype } from '../model/datatypes/datatype.ts'
import { CLOCK_ACTOR, highestSeen, renamedPairs } from '../model/records/causal-context.ts'
import { byDot } from '../model/records/dotted-record.ts'
import type { DottedRecord } from '../model/records/record.ts'
import { DOTS_PER_KEYSPACE } from '../dots/dot-assigner.ts'

/** Above every incarnation. */
const RENAMED = 2 ** 52
/** Also above every incarnation. The bits between the two distinguish the dropped keyspaces of one name. */
const STRIDE = 2 ** 49

export function withoutDroppedDots(
  record: DottedRecord,
  { drops = 0, type }: { readonly drops?: number; readonly type?: Datatype },
): DottedRecord {
  const { context } = record
  const rename = (actor: number): number => {
    const dropsBefore = Math.floor(highestSeen(context, actor) / DOTS_PER_KEYSPACE)
    if (actor < RENAMED)
      return actor === CLOCK_ACTOR || dropsBefore >= drops
        ? actor
        : RENAMED + ((dropsBefore * STRIDE) % RENAMED) + actor
    const own = actor % STRIDE
    return dropsBefore >= drops && highestSeen(context, own) === 0 ? own : actor
  }
  const actors = [...context.vector, ...context.cloud].filter((_, i) => i % 2 === 0)
  if (actors.every((actor) => rename(actor) === actor)) return record
  const siblings = record.siblings.map((sibling) => {
    const { actor, value } = sibling
    return { ...sibling, actor: rename(actor), value: type && value ? renameActors(type, value, rename) : value }
  })
  return {
    ...record,
    context: { vector: renamedPairs(context.vector, rename), cloud: renamedPairs(context.cloud, rename) },
    siblings: siblings.toSorted(byDot),
  }
}
