/**
 * The ranges of request ids. An answer repeats the id of its request, so the range routes it within the coordinator.
 * Ids increase within each range, and operations use those below `BATCH_IDS`.
 */

/** Calls in batches (fast-path/batcher.ts). */
export const BATCH_IDS: number = 2 ** 51
/** The first id after those of batches. */
export const BATCH_IDS_END: number = 2 ** 52
/** Calls that a voter passes on to a leader. */
export const RELAY_IDS: number = 2 ** 52 + 2 ** 50
/** Campaigns and observers of elections. */
export const ELECTION_IDS: number = 2 ** 52 + 2 ** 51
/** Watchers. */
export const LISTENER_IDS: number = 2 ** 52 + 2 ** 51 + 2 ** 50
/** The probes of samples (advice/sampler.ts). */
export const PROBE_IDS: number = 2 ** 52 + 2 ** 51 + 2 ** 50 + 2 ** 49

export function isBatchId(id: number): boolean {
  return id >= BATCH_IDS && id < BATCH_IDS_END
}
