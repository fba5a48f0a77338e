/**
 * The writes of a map: a write that replaces every write which was acknowledged before it began.
 *
 * A put replaces what its context has seen, and its writer may have seen little. So a map's write also replaces what the
 * replica holds that assigns its dot, and the others tell what they hold beside it. Those who took it include a read
 * quorum, so whatever was acknowledged before is known after one round trip, and is mostly replaced by then. If
 * anything is left, a second write with that context replaces it. It gets a dot of its own: two maps that replace each
 * other's writes at once leave two siblings, not nothing. A read below a read quorum can still find the first copy, and a
 * put that follows it leaves the second one beside its own. With `lww` the second write is one with a later time, after the
 * first one has lost to a clock that is ahead.
 *
 * Where a write quorum holds no read quorum (w < r), and where a replica of the key is of the first release, the map reads
 * first: a read quorum meets every write. So it does after replicas took the write that are recovering, and cannot tell.
 * A sloppy quorum holds no read quorum, so a second write after one asks again, and a third may follow.
 * Writes at levels that reads need not meet promise nothing, and take one round trip.
 */
import { EMPTY_CONTEXT, joinContexts, type CausalContext } from '../model/records/causal-context.ts'
import { contextOf } from '../model/records/merge.ts'
import type { Replaces } from '../protocol/message.ts'
import type { GetResult } from './get.ts'
import type { Choice } from '../requests/keyspace.ts'
import type { PutResult } from './put.ts'

/** What to ask the coordinator next, or what came of it. */
export type ReplacementStep =
  | { readonly kind: 'get' }
  | { readonly kind: 'put'; readonly context: CausalContext; readonly replaces: Replaces }
  | { readonly kind: 'done'; readonly result: PutResult }

export interface ReplacementPlan {
  /** The write quorum, with what it promises. */
  readonly write: Pick<Choice, 'strict' | 'tellsAll'>
  /** What the map has seen of the key. */
  readonly seen: CausalContext | undefined
  /** Whether all replicas of the key understand `held` (features.ts). */
  readonly isUnderstood: boolean
}

export class Replacement {
  readonly #plan: ReplacementPlan
  #seen: CausalContext
  #hasWritten = false
  /** Whether a read quorum has reported what it holds, so that the next write misses nothing. */
  #isInformed = false

  constructor(plan: ReplacementPlan) {
    this.#plan = plan
    this.#seen = plan.seen ?? EMPTY_CONTEXT
  }

  begin(): ReplacementStep {
    const { write, isUnderstood } = this.#plan
    return write.strict && !(write.tellsAll && isUnderstood) ? { kind: 'get' } : this.#put('held')
  }

  /** The read that comes first ended. */
  got({ record }: Pick<GetResult, 'record'>): ReplacementStep {
    this.#seen = joinContexts(this.#seen, contextOf(record))
    this.#isInformed = true
    return this.#put('seen')
  }

  put(result: PutResult): ReplacementStep {
    const { beside, receipt, isTold = true } = result
    const isAlone = isTold && beside === undefined && receipt.superseded === undefined
    const isLast = this.#hasWritten && (this.#isInformed || receipt.sloppy)
    if (isAlone || isLast || !this.#plan.write.strict) return { kind: 'done', result }
    this.#hasWritten = true
    this.#isInformed = isTold && !receipt.sloppy
    this.#seen = joinContexts(result.context, beside ?? EMPTY_CONTEXT)
    if (!isTold) return { kind: 'get' }
    return this.#put(this.#isInformed ? 'seen' : 'held')
  }

  #put(replaces: Replaces): ReplacementStep {
    return { kind: 'put', context: this.#seen, replaces }
  }
}
