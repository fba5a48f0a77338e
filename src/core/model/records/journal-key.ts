/**
 * The reserved keys of a keyspace with a leader, in which its journal of transactions is kept (paxos/journal.ts).
 */
const PREFIX = '\u{10ffff}tx'
const FIRST_UNIT = PREFIX.charCodeAt(0)

export function slotKey(slot: number): string {
  return PREFIX + String(slot)
}

/** Whether the key is reserved for the journal, in keyspaces with a leader. */
export function isJournalKey(key: string): boolean {
  return key.charCodeAt(0) === FIRST_UNIT && key.startsWith(PREFIX)
}
