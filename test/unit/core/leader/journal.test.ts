/** The journal of transactions: what is read back, and registers that lack some of it. */
import { expect, test } from 'vitest'
import type { Ballot } from '../../../../src/core/base/ballot.ts'
import { decodeEntry, encodeEntry, rebuild, type Unwritten } from '../../../../src/core/model/paxos/journal.ts'
import { LeaderEntry, type LeaderCall } from '../../../../src/core/leader/leader-entry.ts'
import { TransactionBatch } from '../../../../src/core/leader/transaction-batch.ts'
import type { RegisterState } from '../../../../src/core/model/records/record.ts'
import { packValues, unpackValues } from '../../../../src/core/model/paxos/joined-registers.ts'
import { UNWRITTEN, withChange } from '../../../../src/core/model/paxos/register-state.ts'

const ballot = (step: number): Ballot => ({ counter: 3, proposer: 4, step })
const written = withChange(UNWRITTEN, Uint8Array.of(1), { op: 1, at: 1, expires: 99 })

function entryWith(key: string, state: RegisterState): LeaderEntry {
  return Object.assign(new LeaderEntry(key), { state })
}

/** Puts the byte `op` into the first key, and deletes the second. */
function callOf(op: number): LeaderCall {
  const value = packValues([Uint8Array.of(op), null])
  const change = { kind: 'set', value, ifRevision: undefined } as const
  const attempt = { op, at: op, isRetry: false, proposed: undefined, change }
  const [verdict, failed, proposed] = [(): void => {}, (): void => {}, (): void => {}]
  return { key: 'a', others: ['b'], attempt, isRetry: false, isOver: false, respond: verdict, failed, proposed }
}

test('a register without the changes of some batches: gets the state that the leader had, from the journal alone', () => {
  const entries = [entryWith('a', written), entryWith('b', UNWRITTEN)]
  const states: RegisterState[] = [written]
  const unwritten: Unwritten[] = []
  for (const [slot, ops] of [[2, 3], Array.from({ length: 30 }, (_, i) => 10 + i)].entries()) {
    const batch = new TransactionBatch(ballot(10 * (slot + 1)), 100_000)
    for (const op of ops) expect(batch.add(callOf(op), entries)).toBe(true)
    const { changes, ballot: order } = decodeEntry(batch.encode())
    expect(changes.get('b')?.value).toBeNull()
    unwritten.push({ slot, ballot: order, change: changes.get('a') as Unwritten['change'] })
    for (const [entry, { state }] of batch.changed) entry.state = state
    states.push(entries[0]?.state as RegisterState)
  }
  const last = states.at(-1) as RegisterState
  expect(last).toMatchObject({ value: Uint8Array.of(39), revision: 33, expires: 99 })
  // The register was written last before the first batch, after it, or after both.
  for (const [i, state] of states.entries()) {
    expect(rebuild(state, ballot(10 * i + 5), unwritten.toReversed())).toEqual(last)
  }
})

test('an entry and packed values: are read back, empty values and deletes among them', () => {
  const values = [null, new Uint8Array(), Uint8Array.of(1, 2), null]
  expect(unpackValues(packValues(values))).toEqual(values)
  const change = { value: null, expires: undefined, revision: 5, token: 6, applied: [7, 8, 5] }
  const entry = { ballot: ballot(1), changes: new Map([['kü"\n', change]]) }
  expect(decodeEntry(encodeEntry(entry))).toEqual(entry)
})
