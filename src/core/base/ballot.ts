/**
 * Ballots: the order of proposals for a register.
 *
 * A ballot is unique. It consists of a counter, the identity of the proposer, which is drawn at each start of its
 * process, and a step, with which a leader numbers its changes under one promise. Without a leader the step is 0, or
 * the claim of a far proposer (registers/retry.ts). Ballots are compared in this order of fields.
 */

export interface Ballot {
  readonly counter: number
  /** From 1 to 2^52 - 1. */
  readonly proposer: number
  readonly step: number
}

/** Lower than every ballot. Means no promise, or no accepted state. */
export const NO_BALLOT: Ballot = { counter: 0, proposer: 0, step: 0 }

/** Counters do not reach this in centuries. Higher ones would soon exceed the safe integers. */
export const BALLOT_COUNTER_MAX: number = 2 ** 50

/** A ballot below all ballots with this counter. No proposer uses it. */
export function floorAt(counter: number): Ballot {
  return counter === 0 ? NO_BALLOT : { counter, proposer: 0, step: 0 }
}

export function isFloor({ counter, proposer }: Ballot): boolean {
  return proposer === 0 && counter > 0
}

/** Negative if `a` is lower than `b`, 0 if they are equal, positive if `a` is higher. */
export function compareBallots(a: Ballot, b: Ballot): number {
  return a.counter - b.counter || a.proposer - b.proposer || a.step - b.step
}

export function isSameBallot(a: Ballot, b: Ballot): boolean {
  return a.counter === b.counter && a.proposer === b.proposer && a.step === b.step
}

export function higherBallot(a: Ballot, b: Ballot): Ballot {
  return compareBallots(a, b) < 0 ? b : a
}
