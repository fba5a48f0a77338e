/**
 * Revokes the first attempt of a write that a map repeats, because its coordinating replica has stopped.
 *
 * That attempt can turn up at any time. As a stored copy it would be a sibling of later writes, and as a late request it would
 * replace them. Its dot is unknown, so the repetition cannot replace it in the usual way. Instead the context of the repetition has
 * a dot that no replica assigns, and that names the operation. Every later write inherits that dot. A merge drops the named copy, and
 * a replica refuses to give it a dot.
 */
import { seenUpTo, withDot, type CausalContext } from './causal-context.ts'
import type { Sibling } from './record.ts'

/** Revocations stay in a context for as long as the key does, so a key takes only about this many. */
const REVOCATIONS_MAX = 32

/** The actor whose first dot revokes an operation. Operations and incarnations are random numbers below 2^52, so no replica has it. */
export function revokerOf(op: number): number {
  return 2 ** 52 - op
}

export function withRevoked(context: CausalContext, op: number): CausalContext {
  return withDot(context, { actor: revokerOf(op), counter: 1 })
}

export function isRevoked(context: CausalContext, op: number): boolean {
  return seenUpTo(context, revokerOf(op)) > 0
}

/** An actor that has written the key once counts too, since it looks the same. */
export function hasRoomToRevoke({ vector }: CausalContext): boolean {
  return vector.filter((number, index) => index % 2 === 1 && number === 1).length < REVOCATIONS_MAX
}

/** The last version stays in any case: a replica of 0.7.0 may have let a late first request replace the repetition. */
export function withoutRevoked(siblings: readonly Sibling[], context: CausalContext): readonly Sibling[] {
  if (siblings.length <= 1) return siblings
  const kept = siblings.filter(({ op }) => !isRevoked(context, op))
  return kept.length > 0 ? kept : siblings
}
