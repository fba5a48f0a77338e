/**
 * The journal of a keyspace's transactions, which the leader writes before it changes the registers.
 *
 * A transaction is committed when one record with all its changes is chosen, so it is found whole or not at all. The record
 * is the value of a register with a reserved key, a *slot*. Paxos decides it like any other register: a leader that
 * finds it on one acceptor completes it, and one that overwrites a slot without having seen it has made it void.
 *
 * The changes reach the registers of the keys afterwards. Until then a leader that reads one of these registers adds its
 * journaled changes (`rebuild`). The ballot of a change shows whether the register already includes it. A slot keeps its entry
 * until it is used again, so the registers of its keys must not be collected before that.
 */
import { compareBallots, type Ballot } from '../../base/ballot.ts'
import { slotKey } from '../records/journal-key.ts'
import type { RegisterState, StoredRecord } from '../records/record.ts'
import { packValues, unpackValues } from './joined-registers.ts'
import { withJournaled, type JournaledChange } from './register-state.ts'

/** Transactions that commit at the same time, or whose registers are still to be written, take a slot for each batch. */
export const SLOTS = 4

/** All changes of one batch of transactions. */
export interface JournalEntry {
  /** Above all ballots with which the keys were changed before, and below those of later changes. */
  readonly ballot: Ballot
  readonly changes: ReadonlyMap<string, JournaledChange>
}

type Head = readonly [ballot: readonly [number, number, number], keys: readonly (readonly [string, ...number[]])[]]

/** What an entry stores of a change beside its value, at most. JSON can take six characters for each one of a key. */
const CHANGE_BYTES = 160
const KEY_FACTOR = 6

/** The most bytes that one change takes in an entry. */
export function journaledBytes(key: string, value: Uint8Array | null): number {
  return CHANGE_BYTES + KEY_FACTOR * key.length + (value?.length ?? 0)
}

const encoder = new TextEncoder()
const decoder = new TextDecoder()

/** Encodes the fields of all changes as JSON, followed by the raw values. */
export function encodeEntry({ ballot: { counter, proposer, step }, changes }: JournalEntry): Uint8Array {
  const keys = [...changes].map(([key, { revision, token, expires = 0, applied }]) => {
    return [key, revision, token, expires, ...applied] as const
  })
  const head: Head = [[counter, proposer, step], keys]
  return packValues([encoder.encode(JSON.stringify(head)), ...[...changes.values()].map(({ value }) => value)])
}

export function decodeEntry(bytes: Uint8Array): JournalEntry {
  const [text, ...values] = unpackValues(bytes)
  const [[counter, proposer, step], keys] = JSON.parse(decoder.decode(text ?? undefined)) as Head
  const changes = keys.map(([key, revision = 0, token = 0, expires = 0, ...applied], i) => {
    const change = { value: values[i] ?? null, revision, token, expires: expires || undefined, applied }
    return [key, change] as const
  })
  return { ballot: { counter, proposer, step }, changes: new Map(changes) }
}

/** The entries in the slots that `read` returns, whether or not they were chosen. */
export function* storedEntries(
  read: (key: string) => StoredRecord | undefined,
): Generator<JournalEntry & { readonly slot: number }> {
  for (let slot = 0; slot < SLOTS; slot++) {
    const record = read(slotKey(slot))
    if (record?.kind === 'register' && record.state.value !== null) yield { slot, ...decodeEntry(record.state.value) }
  }
}

/** A change that may be missing in the register of its key. */
export interface Unwritten {
  readonly slot: number
  readonly ballot: Ballot
  readonly change: JournaledChange
}

/** The state of a register that was found with this ballot, with all journaled changes that it does not include. */
export function rebuild(found: RegisterState, accepted: Ballot, unwritten: readonly Unwritten[]): RegisterState {
  return unwritten
    .filter(({ ballot }) => compareBallots(ballot, accepted) > 0)
    .toSorted((a, b) => compareBallots(a.ballot, b.ballot))
    .reduce((state, { change }) => withJournaled(state, change), found)
}
