/**
 * Records of a backup from before their keyspace was dropped.
 *
 * Their actors may still run, and number the dots of the new keyspace above those of the dropped one. Each of their writes
 * would then pass for having seen the restored value. So the record gets other actors, as if another cluster had written it:
 * the same ones at each restore, so that it can be repeated. Where the keyspace was not dropped they get their own back, so that
 * backups from before and after a drop count each write once.
 */
import { renameActors, type Datatype } from '../model/datatypes/datatype.ts'
import { CLOCK_ACTOR, highestSeen, renamedPairs } from '../model/records/causal-context.ts'
import { byDot } from '../model/records/dotted-record.ts'
import type { DottedRecord } from '../model/records/record.ts'
import { DOTS_PER_KEYSPACE } from './dot-assigner.ts'

/** No incarnation is as high. */
const RENAMED = 2 ** 52
/** Above every incarnation too. The bits between the two tell the dropped keyspaces of one name apart. */
const STRIDE = 2 ** 49

export function withoutDroppedDots(
  record: DottedRecord,
  { drops = 0, type }: { readonly drops?: number; readonly type?: Datatype },
): DottedRecord {
  const { context } = record
  const rename = (actor: number): number => {
    const life = Math.floor(highestSeen(context, actor) / DOTS_PER_KEYSPACE)
    if (actor < RENAMED)
      return actor === CLOCK_ACTOR || life >= drops ? actor : RENAMED + ((life * STRIDE) % RENAMED) + actor
    const own = actor % STRIDE
    return life >= drops && highestSeen(context, own) === 0 ? own : actor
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
