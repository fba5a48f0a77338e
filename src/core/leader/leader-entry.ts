/**
 * A leader's entry for each key that it has used: the calls that wait, the round under way, and the last chosen state.
 */
import type { Ballot } from '../base/ballot.ts'
import type { Address, Now, Step } from '../protocol/step.ts'
import type { RegisterState } from '../model/records/record.ts'
import type { Attempt, OperationHistory, Verdict } from '../model/paxos/change.ts'
import { KeyQueue, type Queued } from '../registers/key-queue.ts'
import type { Proposal } from '../registers/proposal.ts'

/** A call as the leader serves it, from this process or another. */
export interface LeaderCall extends Queued {
  readonly key: string
  /** The sender, if it is another process. */
  readonly from?: Address
  /**
   * The other keys of a transaction. Its value and revision are those of the joined register
   * (paxos/joined-registers.ts).
   */
  readonly others?: readonly string[] | undefined
  readonly attempt: Attempt & { history?: OperationHistory | undefined; isRefused?: boolean }
  /** Whether it may have been sent before. */
  isRetry: boolean
  /** The result. `round` served the call, and is omitted for a read under the lease. */
  respond(verdict: Verdict, round: Proposal | undefined, now: Now, step: Step): void
  failed(why: 'not-leader' | 'unavailable', now: Now, step: Step): void
}

export class LeaderEntry extends KeyQueue<LeaderCall> {
  /** The last chosen state, if it is known. */
  state: RegisterState | undefined = undefined
  /** The ballot with which the registers hold it. `undefined` while transactions have changed it only in the journal. */
  accepted: Ballot | undefined = undefined
  /** The `forgottenAt` of the state that this leader read first: it knows every operation that began later. */
  forgottenAt: number | undefined = undefined
  /** Whether it was used since the last eviction examined it. */
  isUsed = true
  /** Whether a transaction that changes the key is being written. */
  isLocked = false
  bytes = 0

  get isBusy(): boolean {
    return this.round !== undefined || this.isLocked
  }

  /**
   * Whether the round under way proposes a tombstone in place of a tombstone. Reads wait for it, so that a backup does not take
   * the scanned revision for a chosen one (api/backup/backup.ts).
   */
  get isDeletedAgain(): boolean {
    return this.state?.value === null && this.round?.isAccepting === true && this.round.state.value === null
  }
}
