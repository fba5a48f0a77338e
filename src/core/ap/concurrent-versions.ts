/**
 * Finds the versions that a replacing write (overwrite.ts) may have missed, which the replica reports in its answer.
 * Reporting too much costs a second write; reporting too little leaves an old value in place.
 */
import { covers, highestSeen, withAllUpTo, withDot, type CausalContext } from '../model/records/causal-context.ts'
import { isSameDot, type Dot } from '../model/records/dotted-record.ts'
import type { DottedRecord, Sibling } from '../model/records/record.ts'

/**
 * The replica's context, or `undefined` if the write has missed none of it. The context includes versions that the
 * siblings have replaced, since other replicas may still have them.
 *
 * @param held the record of the replica after it has merged the write
 */
export function besideValue(write: DottedRecord, held: DottedRecord): CausalContext | undefined {
  const [written] = write.siblings
  if (written === undefined) return undefined
  // After a repeated dot request, a write arrives with its siblings, and may be any of them.
  if (write.siblings.length > 1) return held.context
  const isComplete = holds(held, written) ? held.siblings.length === 1 : addsOnlyLater(write, written, held)
  return isComplete ? undefined : held.context
}

/**
 * Whether everything that the record adds to a replaced write got its dot after that write, and so was not acknowledged
 * before it began. Timestamps cannot show this, since clocks differ. It is certain for higher dots of the same replica,
 * and for a sole sibling, which must be the one that replaced the write.
 */
function addsOnlyLater({ context }: DottedRecord, { actor, counter }: Dot, held: DottedRecord): boolean {
  const [only, second] = held.siblings
  const known = withAllUpTo(context, { actor, counter: highestSeen(held.context, actor) })
  if (only !== undefined && second === undefined) return covers(withDot(known, only), held.context)
  return held.siblings.every((other) => other.actor === actor && other.counter > counter) && covers(known, held.context)
}

/**
 * `besideValue` for a change in a keyspace with a type. A later change keeps what it has merged, so it is reported if
 * it has seen anything that this one has not: a removal may have missed an addition that the later change includes.
 */
export function besideChange(change: DottedRecord, held: DottedRecord): CausalContext | undefined {
  const [written] = change.siblings
  const isAlone = written === undefined || (held.siblings.length === 1 && holds(held, written))
  return isAlone || covers(change.context, held.context) ? undefined : held.context
}

function holds({ siblings }: DottedRecord, written: Sibling): boolean {
  return siblings.some((sibling) => isSameDot(sibling, written))
}
