/**
 * Calls that a coordinator sends to the leader of a keyspace, and the leader's answers.
 *
 * A request names the leader's term (`generation`). A process that does not lead in this term does nothing.
 */
import type { RestoreChange, Verdict, Visible } from '../model/paxos/change.ts'
import type { Leader } from '../model/leases/group.ts'
import type { OperationStamp } from '../model/paxos/register-state.ts'

/** The most keys in one transaction. */
export const TRANSACTION_KEYS_MAX = 64

/**
 * The operation for the leader. `others` are the further keys of a transaction: the value and the revision are then
 * those of the joined register (paxos/joined-registers.ts).
 */
export type LeaderOperation = SingleKeyOperation & { readonly others?: readonly string[] | undefined }

type SingleKeyOperation =
  /** `isFresh`: in a round, even if the leader knows the state. */
  | { readonly kind: 'read'; readonly isFresh: boolean }
  /** `isUpdate`: the value was computed from this revision, and is computed again if the revision has changed. */
  | {
      readonly kind: 'set'
      readonly value: Uint8Array | null
      readonly ifRevision: number | undefined
      /** When the value expires, in Unix milliseconds. */
      readonly expires?: number | undefined
      readonly isUpdate: boolean
      /** As in `RegisterChange`. It needs the capability `chained-updates`. */
      readonly ifContent?: Omit<Visible, 'revision'>
      /** As in `Change`. */
      readonly renews?: boolean
    }
  | { readonly kind: 'cancel' }
  /** Not for transactions. */
  | RestoreChange

export interface Submit extends OperationStamp {
  readonly kind: 'submit'
  readonly id: number
  readonly round: number
  readonly keyspace: number
  readonly key: string
  readonly generation: number
  /** Each number is used once by its sender, and they increase. The leader ignores copies of a request. */
  readonly serial: number
  /** Whether the operation may have been sent before, to any leader. */
  readonly isRetry: boolean
  /** The fencing token, or 0 for none. */
  readonly token: number
  readonly operation: LeaderOperation
}

/** `applied` omits the value, which the sender knows. */
export type LeaderVerdict =
  | { readonly kind: 'applied'; readonly now: Pick<Visible, 'revision'> }
  | Exclude<Verdict, { readonly kind: 'applied' | 'threw' }>

export type SubmitResult =
  /** `by`: positions of the replicas that accepted the state. 0 for a read under the lease. */
  | { readonly kind: 'verdict'; readonly verdict: LeaderVerdict; readonly by: number }
  /**
   * `isOver`: the process will not lead in this term any more. `mayLand`: the change is in doubt, since it may already
   * have been sent to replicas. `leader`: the current leader, if known.
   */
  | {
      readonly kind: 'not-leader'
      readonly isOver: boolean
      readonly mayLand: boolean
      readonly leader: Leader | undefined
    }
  /** The leader reaches too few replicas. */
  | { readonly kind: 'unavailable'; readonly mayLand: boolean }
  | { readonly kind: 'overloaded' }

export interface Submitted {
  readonly kind: 'submitted'
  readonly id: number
  readonly round: number
  readonly result: SubmitResult
}

/** A voter in the home region asks a leader abroad to resign, since it could lead itself. It has no answer. */
export interface MakeWay {
  readonly kind: 'make-way'
  readonly id: number
  readonly round: number
  readonly keyspace: number
  readonly generation: number
}
