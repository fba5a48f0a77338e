/**
 * What restoring a backup makes of the state of a register.
 */
import { expect, test } from 'vitest'
import { decide, type Attempt, type RestoreChange } from '../../../../src/core/model/paxos/change.ts'
import {
  erasedState,
  proposedBy,
  UNWRITTEN,
  withCancellation,
  withChange,
} from '../../../../src/core/model/paxos/register-state.ts'
import type { RegisterState } from '../../../../src/core/model/records/record.ts'

const [OLD, NEW] = [new Uint8Array([1]), new Uint8Array([2])]
const BACKUP: RestoreChange = { kind: 'restore', value: OLD, revision: 5 }
const DELETED: RestoreChange = { ...BACKUP, value: null }

function attempt(change: Attempt['change'], at: number, more: Partial<Attempt> = {}): Attempt {
  return { change, op: at, at, isRetry: false, proposed: undefined, ...more }
}

const restored = (state: RegisterState, change = BACKUP): RegisterState => {
  return decide(state, attempt(change, 100, { token: 7 })).state
}

const written = withChange({ ...UNWRITTEN, revision: 5 }, NEW, { op: 1, at: 50 })
const behind = withChange({ ...UNWRITTEN, token: 9 }, NEW, { op: 1, at: 50 })
const rewritten = withChange(UNWRITTEN, NEW, { op: 1, at: 101 })
const read = proposedBy(erasedState(30, 40), { proposer: 8, counter: 1, step: 0 })

test.each<readonly [string, RegisterState, RestoreChange, Partial<RegisterState>]>([
  ['never written: has value, revision and token', UNWRITTEN, BACKUP, { value: OLD, revision: 5, token: 7 }],
  ['never written: a delete keeps its revision', UNWRITTEN, DELETED, { value: null, revision: 5, token: 7 }],
  ['lower revision: is replaced, and keeps a higher token', behind, BACKUP, { value: OLD, revision: 5, token: 9 }],
  [
    'lower revision, and written after the saved state, as when all copies were lost: stays',
    rewritten,
    BACKUP,
    rewritten,
  ],
  ['higher revision: stays', written, BACKUP, written],
  ['deleted with the same revision: stays', { ...written, value: null, revision: 5 }, BACKUP, { value: null }],
  ['garbage-collected: comes back above all revisions', erasedState(30, 40), BACKUP, { value: OLD, revision: 31 }],
  ['missing, and read since: comes back', read, BACKUP, { value: OLD, revision: 31 }],
  [
    'missing, with a refused write since: comes back',
    withCancellation(read, { op: 1, at: 50 }),
    BACKUP,
    { value: OLD },
  ],
  ['missing, and deleted since: stays', withChange(read, null, { op: 1, at: 50 }), BACKUP, { value: null }],
  ['another cluster, later here: stays, with its lower revision', behind, { ...BACKUP, writtenAt: 49 }, behind],
  [
    'another cluster, later there: gets the next revision',
    written,
    { ...BACKUP, writtenAt: 51 },
    { value: OLD, revision: 7 },
  ],
  ['a backup without times: what was written here stays', behind, { ...BACKUP, writtenAt: 0 }, behind],
  [
    'a backup without times: replaces an older one',
    restored(UNWRITTEN, { ...DELETED, revision: 2, writtenAt: 0 }),
    { ...BACKUP, writtenAt: 0 },
    { value: OLD },
  ],
  [
    'a backup without times: leaves what one with times has brought',
    restored(UNWRITTEN, { ...DELETED, revision: 2, writtenAt: 9 }),
    { ...BACKUP, writtenAt: 0 },
    { value: null },
  ],
  ['garbage-collected: a delete changes nothing', erasedState(30, 40), DELETED, { value: null, revision: 30 }],
])('%s', (_, state, change, expected) => {
  const once = restored(state, change)
  expect(once).toMatchObject(expected)
  expect(restored(once, change)).toBe(once)
})

test('a retry of an operation that the backup may include: its outcome is unknown, and a new one is applied', () => {
  const state = restored(UNWRITTEN)
  const set = { kind: 'set', value: NEW, ifRevision: undefined } as const
  expect(decide(state, attempt(set, 60, { isRetry: true })).verdict).toEqual({ kind: 'forgotten' })
  expect(decide(state, attempt(set, 60)).verdict).toMatchObject({ kind: 'applied', now: { revision: 6 } })
})

test('a retry of a replaced operation whose clock was ahead of all later ones: its outcome is unknown', () => {
  const ahead = attempt({ kind: 'set', value: NEW, ifRevision: undefined }, 900)
  // A state that builds on the operation has its time at least.
  const { state } = decide(
    withChange(decide(UNWRITTEN, ahead).state, NEW, { op: 2, at: 60 }),
    attempt(BACKUP, 900, { op: 3 }),
  )
  expect(decide(state, { ...ahead, isRetry: true }).verdict).toEqual({ kind: 'forgotten' })
})
