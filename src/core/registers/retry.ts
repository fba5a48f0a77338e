/**
 * The waits, retry limits and backoff of operations on registers, with and without a leader.
 */

/** Phase 1 asks one more replica after this time. A promise is a disk write, so this is longer than for a read. */
export const PREPARE_HEDGE_MS = 50
/** A preempted round that cannot be won ends this soon at the earliest, so that the other acceptors can answer. */
export const PREEMPTED_MS_MIN = 10
/** Among healthy replicas a round is won or lost within this time, also across regions. */
export const ROUND_MS_MAX = 1_000

/** A repair ends after this many preempted rounds in a row. Any round that succeeds repairs the register as well. */
export const REPAIR_LOSSES_MAX = 2

/** The most times that a read asks for ballots. A linearizable read then stays in the queue of its key. */
export const READ_ATTEMPTS_MAX = 8
/** The limit for a linearizable read whose acceptors report newer recovery epochs. */
export const OUTDATED_READ_ATTEMPTS_MAX = 2
/** The shortest time that a read gives a change under way before it asks again. */
export const READ_PAUSE_MS_MIN = 1

/** A request to the leader is sent again after this time. While the link works, the leader has it. */
export const LEADER_RETRY_MS = 1_000
/** The interval at which voters are asked for the leader while operations wait for one. */
export const LEADER_POLL_MS = 20

/** A leader keeps a busy key for the next attempt of an update for twice the time that the last one took, within these limits. */
export const UPDATE_TURN_MS_MIN = 20
export const UPDATE_TURN_MS_MAX = 1_000
/** The attempt of an update may wait for the turns of others, so it is sent again only after this time. */
export const UPDATE_WAIT_MS_MAX: number = 4 * UPDATE_TURN_MS_MAX

const BACKOFF_MS_MIN = 1
const BACKOFF_MS_MAX = 1_000
const DOUBLINGS_MAX = 5

/**
 * The longest time that a proposer waits after a preempted round: twice as long after each, so that competing proposers
 * get out of step. The proposer draws a random share of it.
 * @param roundMs the duration of a round
 * @param losses preempted rounds in a row before this one
 */
export function backoffMs(roundMs: number, losses: number): number {
  return Math.min(BACKOFF_MS_MAX, Math.max(BACKOFF_MS_MIN, roundMs) * 2 ** Math.min(losses, DOUBLINGS_MAX))
}

/** A proposer claims a key after so many preempted rounds in a row, if its quorum is at least this far away. */
const CLAIM_LOSSES = 2
const CLAIM_DISTANCE_MS = 20
export const CLAIM_MS_MAX = 2_000

/**
 * The time for which a proposer asks those that it preempts to pause, or 0. Near proposers would otherwise always come between the
 * two phases of a far one. The claim travels as the step of the ballot, and safety does not depend on it.
 */
export function claimMs({
  losses,
  leastMs,
  latencyMs,
}: Readonly<Record<'losses' | 'leastMs' | 'latencyMs', number>>): number {
  if (losses < CLAIM_LOSSES || leastMs < CLAIM_DISTANCE_MS) return 0
  return Math.min(CLAIM_MS_MAX, Math.ceil(1.25 * latencyMs) + CLAIM_DISTANCE_MS)
}
