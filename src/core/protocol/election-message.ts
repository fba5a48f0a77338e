/**
 * Messages between candidates, observers and voters.
 *
 * All requests have the same answer: whether the request was granted, and what the voter knows of the group. Messages
 * contain durations, never points in time. A voter answers a pre-vote twice if the lease for which it was refused ends
 * early.
 */
import type { Candidacy, Renewal } from '../model/leases/voter.ts'
import type { CandidateIdentity } from '../model/leases/group.ts'
import type { VoterStatus } from '../model/leases/observer.ts'

interface Numbered {
  /** The sender's request id, which it uses once. */
  readonly id: number
  readonly round: number
  readonly group: string
}

/** An election status request: asks what the voter knows of the group. */
export interface StatusRequest extends Numbered {
  readonly kind: 'ask-leader'
}

/** Asks whether the voter would vote for the sender. */
export interface PreVote extends Numbered, Pick<CandidateIdentity, 'proposer'> {
  readonly kind: 'pre-vote'
}

/** Asks for a vote in this term (`generation`), and for a lease. */
export interface Vote extends Numbered, Candidacy {
  readonly kind: 'vote'
}

/** Asks for another lease from now on. */
export interface Renew extends Numbered, Renewal {
  readonly kind: 'renew'
}

/** The sender gives up its term. There is no answer. */
export interface Resign extends Numbered, Pick<Candidacy, 'generation' | 'proposer'> {
  readonly kind: 'resign'
}

export interface VoterResponse extends VoterStatus {
  readonly kind: 'voter-response'
  readonly id: number
  readonly round: number
  readonly granted: boolean
}

/** A member's report to another one that may have lost its votes. */
export interface Recollection {
  /** The highest term in which it voted, in any group, or the floor above which it votes. */
  readonly voted: number
  /** Whether it has all its own votes, or has recovered them. */
  readonly recalls: boolean
  /** Whether it knows an earlier incarnation of the member that asks. */
  readonly hadAnother: boolean
}

export type ElectionRequest = StatusRequest | PreVote | Vote | Renew | Resign
