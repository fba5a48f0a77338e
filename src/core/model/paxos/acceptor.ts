/**
 * The rules of a Paxos acceptor for one register: promises, acceptances, and copies from other acceptors.
 *
 * These are pure transitions. The caller stores the new record durably before it answers, and never loses a record that
 * was promised or accepted. An acceptor that lost its disk stays silent until it has recovered.
 *
 * `floor` is a promise for all registers of a keyspace at once, made to the leader or during recovery. It is
 * `NO_BALLOT` if there is none.
 */
import { compareBallots, floorAt, higherBallot, isSameBallot, NO_BALLOT, type Ballot } from '../../base/ballot.ts'
import { invariant } from '../../base/invariant.ts'
import type { RegisterRecord, RegisterState } from '../records/record.ts'
import { UNWRITTEN } from './register-state.ts'

/** The record of a register that this acceptor has never stored. */
export const EMPTY_REGISTER: RegisterRecord = {
  kind: 'register',
  promised: NO_BALLOT,
  accepted: NO_BALLOT,
  state: UNWRITTEN,
}

/** The result of a request: `changed` has a new record, `same` means that the request had been carried out before. */
export type Transition =
  | { readonly kind: 'changed' | 'same'; readonly record: RegisterRecord }
  /** The acceptor has promised a higher ballot. */
  | { readonly kind: 'preempted'; readonly promised: Ballot }

/** A proposal as the acceptor receives it. */
export interface ProposedState {
  readonly ballot: Ballot
  readonly state: RegisterState
  /** A higher ballot to promise in the same transition. */
  readonly next?: Ballot | undefined
}

type Ballots = Pick<RegisterRecord, 'promised' | 'accepted'>

/** Asserts what Paxos needs of every change of an acceptor's record. */
export function checkBallots(before: Ballots, { promised, accepted }: Ballots): void {
  invariant(compareBallots(promised, before.promised) >= 0, 'a promise never falls')
  invariant(compareBallots(accepted, promised) <= 0, 'the accepted ballot is never above the promised one')
  if (isSameBallot(accepted, before.accepted)) return
  invariant(compareBallots(accepted, before.promised) >= 0, 'nothing is accepted below a promise')
}

/** The highest promise that applies to the register. */
export function promisedBy({ promised }: RegisterRecord, floor: Ballot = NO_BALLOT): Ballot {
  return higherBallot(promised, floor)
}

/** Phase 1: promises to accept nothing below the ballot. Idempotent. */
export function prepare(record: RegisterRecord, ballot: Ballot, floor: Ballot = NO_BALLOT): Transition {
  const promised = promisedBy(record, floor)
  if (compareBallots(ballot, promised) < 0) return { kind: 'preempted', promised }
  if (isSameBallot(ballot, record.promised)) return { kind: 'same', record }
  const { accepted, state } = record
  return { kind: 'changed', record: { kind: 'register', promised: ballot, accepted, state } }
}

/** Phase 2: accepts the proposal unless a higher ballot was promised. Accepting a ballot also promises it. */
export function accept(record: RegisterRecord, proposed: ProposedState, floor: Ballot = NO_BALLOT): Transition {
  const { ballot, state, next = ballot } = proposed
  const promised = promisedBy(record, floor)
  if (compareBallots(ballot, promised) < 0) return { kind: 'preempted', promised }
  if (isSameBallot(ballot, record.accepted) && isSameBallot(next, ballot)) return { kind: 'same', record }
  return {
    kind: 'changed',
    record: { kind: 'register', promised: higherBallot(ballot, next), accepted: ballot, state },
  }
}

/**
 * Copies the proposal that another acceptor has accepted. Anti-entropy repairs registers this way, without a proposer.
 *
 * If an acceptor has accepted state s at ballot b, the proposer of b proposed s and nothing else. Copying (b, s) is
 * therefore the same as a late, repeated delivery of the proposer's own accept request, which Paxos allows at any time.
 * The rule of `accept` applies: nothing below the promise is accepted. Otherwise b could become chosen after the
 * proposer of the higher promise had learned that nothing was accepted here, and two values would be chosen. An
 * acceptor that must refuse stays behind until the next round of the register; `isStuck` detects this.
 *
 * The floor does not apply here. It stops other proposers from changing registers, so that a deposed leader learns of
 * its successor. The successor got this promise without the registers' states: it runs phase 1 for each
 * register before it uses it, and that promise is in the register's own record.
 *
 * A copied state does not count as chosen, and the promise of the other acceptor is not copied.
 */
export function takeOver(record: RegisterRecord, from: RegisterRecord): RegisterRecord {
  if (compareBallots(from.accepted, record.accepted) <= 0) return record
  const taken = accept(record, { ballot: from.accepted, state: from.state })
  return taken.kind === 'preempted' ? record : taken.record
}

/**
 * The record for a register that this acceptor has never stored, once it learns that another one has promised a ballot for it
 * and accepted nothing.
 *
 * The round may have stored a first write at a replica that is away. A read finds out by the promises of phase 1, and then
 * discards that write in a round of its own. So the promise has to outlive moves and lost disks, as an accepted state does.
 * Its ballot does not matter, since an acceptor that takes over for others has their ballot floor.
 */
export function withOpenPromise({ promised, accepted, state }: RegisterRecord): RegisterRecord {
  return { kind: 'register', promised: higherBallot(promised, floorAt(1)), accepted, state }
}

/** Whether the other acceptor has accepted something newer that this one must refuse because of its promise. */
export function isStuck(record: RegisterRecord, from: RegisterRecord): boolean {
  const isBehind = compareBallots(record.accepted, from.accepted) < 0
  return isBehind && compareBallots(from.accepted, record.promised) < 0
}
