/**
 * The ranges of request ids. An answer repeats the id of its request, so the range routes it within the coordinator.
 * Ids increase within each range, and operations use those below `BATCH_IDS`.
 */

/** Calls in batches (fast-path/batcher.ts). */
export const BATCH_IDS: number = 2 ** 51
/** The writes by which release 0.5.0 delivers hints. They name the records' keyspace, and are no new writes of a caller. */
export const HANDOFF_IDS: number = 2 ** 52
/** Calls that a voter passes on to a leader. */
export const RELAY_IDS: number = 2 ** 52 + 2 ** 50
/** Campaigns and observers of elections. */
export const ELECTION_IDS: number = 2 ** 52 + 2 ** 51
/** Watchers. */
export const LISTENER_IDS: number = 2 ** 52 + 2 ** 51 + 2 ** 50
/** The probes of samples (advice/sampler.ts). */
export const PROBE_IDS: number = 2 ** 52 + 2 ** 51 + 2 ** 50 + 2 ** 49

export function isBatchId(id: number): boolean {
  return id >= BATCH_IDS && id < HANDOFF_IDS
}
