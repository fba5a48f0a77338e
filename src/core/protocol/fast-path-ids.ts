/**
 * Ids of plain calls (fast-path/fast-calls.ts): they begin here, so that whoever gets a message can tell, and follow
 * each other.
 */
export const PLAIN_IDS: number = 2 ** 51
