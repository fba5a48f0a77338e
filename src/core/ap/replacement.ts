/**
 * The writes of a map: a write that replaces every write which was acknowledged before it began.
 *
 * A put replaces what its context has seen, and its writer may have seen little. So a map's write also replaces what the
 * replica holds that assigns its dot, and ranks above that (records/rank.ts). The others tell what they hold beside it.
 * Those that took it include a read quorum, so whatever was acknowledged before is known after one round trip, and is
 * mostly replaced by then. If anything is left, a second copy with that context replaces it. The copy gets a dot of its
 * own: two maps that replace each other's writes at once leave two siblings, not nothing.
 *
 * The rank of the copy decides whether it can undo an update that has read the first one:
 *
 * | the first copy has ranked highest | so | the second copy |
 * | --- | --- | --- |
 * | at a write quorum | no acknowledged write from before ranks above it, and an update may have read it | has the same rank, and replaces only what ranks lower |
 * | at no write quorum | a write from before may rank above it, by a clock that is ahead. No update has read it, since an update reads again unless its value ranks highest at a write quorum | ranks above all that was reported |
 *
 * The put waits for further replicas while their answers can change which row holds (put.ts). If one is silent, the second
 * row is taken. A read of siblings can find the first copy in either case, and a put that follows it leaves the second one
 * beside its own. With `lww` the second write is one with a later time, after the first one has lost to a clock that is ahead.
 *
 * Where a write quorum holds no read quorum (w < r), and where a replica of the key is of the first release, the map reads
 * first: a read quorum meets every write. So it does after replicas took the write that are recovering, and cannot tell.
 * A sloppy quorum holds no read quorum, so a second write after one asks again, and a third may follow.
 * Writes at levels that reads need not meet promise nothing, and take one round trip.
 */
import { EMPTY_CONTEXT, joinContexts, type CausalContext } from '../model/records/causal-context.ts'
import { contextOf, versionsOf } from '../model/records/merge.ts'
import { highestRank, type Placement } from '../model/records/rank.ts'
import type { Replaces } from '../protocol/message.ts'
import type { GetResult } from './get.ts'
import type { Choice } from '../requests/keyspace.ts'
import type { PutResult } from './put.ts'

/** What to ask the coordinator next, or what came of it. */
export type ReplacementStep =
  | { readonly kind: 'get' }
  | {
      readonly kind: 'put'
      readonly context: CausalContext
      readonly replaces: Replaces
      readonly placement: Placement | undefined
    }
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
  #placement: Placement | undefined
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
    this.#placement = { kind: 'above', rank: highestRank(versionsOf(record)) }
    return this.#put('seen')
  }

  put(result: PutResult): ReplacementStep {
    const { beside, receipt, isTold = true, rank, outrankedBy } = result
    const isAlone = isTold && beside === undefined && receipt.superseded === undefined
    const isLast = this.#hasWritten && (this.#isInformed || receipt.sloppy)
    if (isAlone || isLast || !this.#plan.write.strict) return { kind: 'done', result }
    this.#hasWritten = true
    this.#isInformed = isTold && !receipt.sloppy
    this.#seen = joinContexts(result.context, beside ?? EMPTY_CONTEXT)
    if (outrankedBy !== undefined) this.#placement = { kind: 'above', rank: outrankedBy }
    else if (rank !== undefined) this.#placement = { kind: 'same', rank }
    if (!isTold) return { kind: 'get' }
    return this.#put(this.#isInformed ? 'seen' : 'held')
  }

  #put(replaces: Replaces): ReplacementStep {
    return { kind: 'put', context: this.#seen, replaces, placement: this.#placement }
  }
}
