/**
 * Keeps a read from returning less than its session has seen, which is how a session reads its own writes.
 *
 * If a quorum's answers lack that state, there are three explanations. Another replica has it. Or it was deleted, and
 * its tombstone was collected. Or it lies on a disk that is out of the cluster. The read goes on without the state only
 * in the second case, for which it needs three pieces of evidence: no replica has a trace of it, no loss can have taken
 * all its copies, and the keyspace has had a collection or a drop. Having no trace is enough if the read has the same
 * result with and without the state.
 */
import { covers, hasDot, stampIn, type CausalContext } from '../model/records/causal-context.ts'
import { wallOf } from '../model/records/hybrid-time.ts'
import { contextOf, versionsOf } from '../model/records/merge.ts'
import type { StoredRecord } from '../model/records/record.ts'
import type { CollectionProgress } from '../protocol/message.ts'
import type { Exposure } from '../requests/coordinator-calls.ts'
import type { Keyspace } from '../requests/keyspace.ts'

export interface SessionState {
  readonly keyspace: Pick<Keyspace, 'definition' | 'hasLossSince'>
  /** What the session has read or written of the key. */
  readonly seen: CausalContext
  /** Set if that state may have been on too few replicas to survive a loss. */
  readonly exposedIn: Exposure | undefined
}

/**
 * `ask-replicas`: the read asks all other replicas. `ask-collections`: it also asks which tombstones they have
 * collected.
 */
export type SessionVerdict = 'return' | 'ask-replicas' | 'ask-collections'

export class SessionCheck {
  readonly #state: SessionState
  #isUnmet = false
  /** Whether tombstones were collected that can have replaced the state. */
  #collection: 'unknown' | 'asked' | 'possible' = 'unknown'

  constructor(state: SessionState) {
    this.#state = state
  }

  /** Whether a quorum has answered without what the session has seen, and the read waits for it. */
  get isUnmet(): boolean {
    return this.#isUnmet
  }

  /** @param isOfAll whether `merged` is known to cover the copies of all replicas */
  judge(merged: StoredRecord | undefined, { isOfAll }: { readonly isOfAll: boolean }): SessionVerdict {
    const { keyspace, seen, exposedIn } = this.#state
    this.#isUnmet = false
    if (covers(contextOf(merged), seen)) return 'return'
    // A tombstone would have removed every older version too.
    const hasTrace = merged?.kind === 'dotted' ? merged.siblings.some((one) => hasDot(seen, one)) : merged !== undefined
    const isNowhere = isOfAll && !hasTrace
    const isGone = isNowhere && !(exposedIn !== undefined && keyspace.hasLossSince(exposedIn.layoutNumber))
    const mayBeCollected = this.#collection === 'possible' || (keyspace.definition.drops ?? 0) > 0
    if ((isGone && mayBeCollected) || (isNowhere && hidesNothing(exposedIn, merged))) return 'return'
    this.#isUnmet = true
    if (!isGone || this.#collection === 'asked') return 'ask-replicas'
    this.#collection = 'asked'
    return 'ask-collections'
  }

  /** A replica has said which tombstones it has collected. Returns whether the read is to be judged again. */
  learn({ recorded, unrecorded, newest }: CollectionProgress): boolean {
    const { keyspace, seen } = this.#state
    // Only in an `lww` keyspace do timestamps say what a tombstone has covered.
    const isCovered = keyspace.definition.conflicts === 'lww' ? stampIn(seen).at <= newest : recorded > 0
    if (!this.#isUnmet || (!isCovered && unrecorded === 0)) return false
    this.#collection = 'possible'
    return true
  }

  /** Answers are overdue, so the question about collections may be asked again. */
  onOverdue(): void {
    if (this.#collection === 'asked') this.#collection = 'unknown'
  }
}

/** Whether the state has no value any more, and the record has none that it could have outranked. */
function hidesNothing(exposure: Exposure | undefined, record: StoredRecord | undefined): boolean {
  const { endedAtMs } = exposure ?? {}
  return (
    endedAtMs !== undefined && versionsOf(record).every(({ value, at }) => value === null || wallOf(at) > endedAtMs)
  )
}
