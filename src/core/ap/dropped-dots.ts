/**
 * Records of a backup from before their keyspace was dropped.
 *
 * Their actors may still run, and number the dots of the new keyspace above those of the dropped one. Each of their writes
 * would then pass for having seen the restored value. So the record gets other actors, as if another cluster had written it:
 * the same ones at each restore, so that it can be repeated.
 */
import { renameActors, type Datatype } from '../model/datatypes/datatype.ts'
import { CLOCK_ACTOR, highestSeen, renamedPairs } from '../model/records/causal-context.ts'
import { byDot } from '../model/records/dotted-record.ts'
import { fingerprint } from '../base/hash.ts'
import type { DottedRecord } from '../model/records/record.ts'
import { DOTS_PER_KEYSPACE } from './dot-assigner.ts'

/** No incarnation is as high. */
const RENAMED = 2 ** 52

export function withoutDroppedDots(
  record: DottedRecord,
  { drops = 0, type }: { readonly drops?: number; readonly type?: Datatype },
): DottedRecord {
  if (drops === 0) return record
  const { context } = record
  const rename = (actor: number): number => {
    const life = Math.floor(highestSeen(context, actor) / DOTS_PER_KEYSPACE)
    const stays = actor === CLOCK_ACTOR || actor >= RENAMED || life >= drops
    return stays ? actor : RENAMED + (fingerprint(`${actor} ${life}`) % RENAMED)
  }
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
