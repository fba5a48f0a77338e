/** The list of operations in a register's state, and the changes that a proposer applies to a state. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { decide, type Attempt, type RegisterChange } from '../../../../../src/core/model/paxos/change.ts'
import {
  keptFrom,
  mayBeForgotten,
  proposedBy,
  PROPOSERS_MAX,
  REMEMBERED_MAX,
  REMEMBERED_MIN,
  REMEMBERED_STAMPS,
  revisionOf,
  UNWRITTEN,
  visibleRevision,
  withChange,
  withRound,
  withCancellation,
  withKept,
  withoutKept,
} from '../../../../../src/core/model/paxos/register-state.ts'
import type { Ballot } from '../../../../../src/core/base/ballot.ts'
import type { RegisterState } from '../../../../../src/core/model/records/record.ts'
import { holds } from '../../../../support/property.ts'

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)

function after(ats: readonly number[]): RegisterState {
  let state = UNWRITTEN
  for (const [i, at] of ats.entries()) state = withChange(state, bytes(String(i)), { op: i + 1, at })
  return state
}

describe('register state: operations', () => {
  test('operations far apart: the last sixteen are listed, and the newest of the others limits what may be forgotten', () => {
    const ats = Array.from({ length: 20 }, (_, i) => (i + 1) * REMEMBERED_STAMPS)
    const state = after(ats)
    expect(state.operations).toHaveLength(3 * REMEMBERED_MIN)
    expect(state.revision).toBe(20)
    expect([4, 5, 20].map((op) => revisionOf(state, op))).toEqual([undefined, 5, 20])
    expect(state.forgottenAt).toBe(ats[3])
    expect([ats[3], ats[4]].map((at) => mayBeForgotten(state, at as number))).toEqual([true, false])
  })

  test('operations in quick succession: up to 128 are listed', () => {
    const state = after(Array.from({ length: 200 }, (_, i) => 1_000 + i))
    expect(state.operations).toHaveLength(3 * REMEMBERED_MAX)
    expect(revisionOf(state, 200 - REMEMBERED_MAX + 1)).toBe(200 - REMEMBERED_MAX + 1)
    expect(state.forgottenAt).toBe(1_000 + 200 - REMEMBERED_MAX - 1)
  })

  test('any times: an operation is listed, may be forgotten, or was never applied', async () => {
    const at = fc.integer({ min: 1, max: 3 * REMEMBERED_STAMPS })
    await holds(
      fc.property(fc.array(at, { maxLength: 60 }), (ats) => {
        const state = after(ats)
        expect(state.operations.length).toBeGreaterThanOrEqual(3 * Math.min(ats.length, REMEMBERED_MIN))
        for (const [i, stamp] of ats.entries()) {
          if (revisionOf(state, i + 1) === undefined) expect(mayBeForgotten(state, stamp)).toBe(true)
          else expect(revisionOf(state, i + 1)).toBe(i + 1)
        }
      }),
    )
  })

  test('a cancellation: changes only the list', () => {
    const before = after([5])
    const fenced = withCancellation(before, { op: 9, at: 7 })
    expect(fenced).toEqual({ ...before, operations: [9, 7, 0, 1, 5, 1] })
    expect(revisionOf(fenced, 9)).toBe(0)
  })
})

function attempt(change: RegisterChange, more: Partial<Attempt> = {}): Attempt {
  return { op: 50, at: 50, isRetry: false, proposed: undefined, change, ...more }
}

const set = (value: string | null, ifRevision?: number): RegisterChange => {
  return { kind: 'set', value: value === null ? null : bytes(value), ifRevision }
}

describe('decide', () => {
  const two = after([1, 2])

  test('a put: increments the revision, and its operation is listed', () => {
    const { state, verdict } = decide(two, attempt(set('x')))
    expect(verdict).toEqual({ kind: 'applied', now: { value: bytes('x'), revision: 3 } })
    expect(decide(state, attempt(set('x'), { isRetry: true }))).toEqual({
      state,
      verdict: { kind: 'repeated', revision: 3 },
    })
  })

  test('a delete: increments the stored revision, and the key does not exist', () => {
    const { state, verdict } = decide(two, attempt(set(null)))
    expect(verdict).toEqual({ kind: 'applied', now: { value: null, revision: 0 } })
    expect([state.revision, visibleRevision(state)]).toEqual([3, 0])
    expect(decide(state, attempt(set('again', 0), { op: 51 })).state.revision).toBe(4)
  })

  test.for([
    [undefined, 'applied'],
    [2, 'applied'],
    [1, 'condition-failed'],
    [0, 'condition-failed'],
    [3, 'condition-failed'],
  ] as const)('a put if the revision is %s, of a key at revision 2: %s', ([ifRevision, kind]) => {
    const { state, verdict } = decide(two, attempt(set('x', ifRevision)))
    expect(verdict.kind).toBe(kind)
    if (kind === 'condition-failed') {
      expect(state).toBe(two)
      expect(verdict).toMatchObject({ now: { revision: 2 } })
    }
  })

  test('must not exist: holds for a key that was never written or was deleted', () => {
    expect(decide(UNWRITTEN, attempt(set('x', 0))).verdict.kind).toBe('applied')
    const deleted = decide(two, attempt(set(null), { op: 51 })).state
    expect(decide(deleted, attempt(set('x', 0))).verdict.kind).toBe('applied')
    expect(decide(deleted, attempt(set('x', 3))).verdict.kind).toBe('condition-failed')
  })

  test('a retry of a conditional change: is recognised before its condition is checked', () => {
    const first = decide(two, attempt(set('x', 2)))
    const later = decide(first.state, attempt(set('y'), { op: 51 })).state
    expect(decide(later, attempt(set('x', 2))).verdict).toEqual({ kind: 'repeated', revision: 3 })
  })

  test('a fencing token: passes from the highest one on, which changes without a token do not lower', () => {
    const first = decide(two, attempt(set('x'), { op: 51, token: 7 })).state
    const { state } = decide(first, attempt(set('y'), { op: 52 }))
    expect(decide(state, attempt(set('z'), { token: 6 }))).toEqual({
      state,
      verdict: { kind: 'stale-token', highest: 7 },
    })
    for (const token of [7, 8]) expect(decide(state, attempt(set('z'), { token })).verdict.kind).toBe('applied')
    expect(decide(state, attempt(set('z'), { token: 2 ** 40 })).verdict.kind).toBe('stale-token')
  })

  test('an update: gets the current value, and its errors end only this operation', () => {
    const seen: unknown[] = []
    const grow: RegisterChange = {
      kind: 'update',
      change: (current) => {
        seen.push(current)
        return bytes(`${new TextDecoder().decode(current.value ?? undefined)}+`)
      },
    }
    expect(decide(two, attempt(grow)).verdict).toEqual({ kind: 'applied', now: { value: bytes('1+'), revision: 3 } })
    expect(seen).toEqual([{ value: bytes('1'), revision: 2 }])
    const error = new Error('no')
    const bad: RegisterChange = {
      kind: 'update',
      change: () => {
        throw error
      },
    }
    expect(decide(two, attempt(bad))).toEqual({ state: two, verdict: { kind: 'threw', error } })
  })

  test('a cancellation: prevents an operation that was not applied, and reports one that was', () => {
    const cancel: RegisterChange = { kind: 'cancel' }
    const { state, verdict } = decide(two, attempt(cancel, { isRetry: true }))
    expect(verdict).toEqual({ kind: 'cancelled' })
    expect(decide(state, attempt(set('x'))).verdict).toEqual({ kind: 'cancelled' })
    expect(decide(state, attempt(cancel, { isRetry: true }))).toEqual({ state, verdict: { kind: 'cancelled' } })
    expect(decide(two, attempt(cancel, { op: 2, isRetry: true })).verdict).toEqual({ kind: 'repeated', revision: 2 })
  })

  test('too late: a retry that may have been forgotten is not applied, and a first attempt is', () => {
    const full = after(Array.from({ length: 30 }, (_, i) => (i + 1) * REMEMBERED_STAMPS))
    const late = { op: 99, at: full.forgottenAt, isRetry: true }
    expect(decide(full, attempt(set('x'), late)).verdict.kind).toBe('forgotten')
    expect(decide(full, attempt({ kind: 'cancel' }, late)).verdict.kind).toBe('forgotten')
    expect(decide(full, attempt(set('x'), { ...late, isRetry: false })).verdict.kind).toBe('applied')
    expect(decide(full, attempt(set('x'), { ...late, at: full.forgottenAt + 1 })).verdict.kind).toBe('applied')
  })

  test('an operation that this call proposed: the state tells whether it was applied, after any number of changes', () => {
    const ballot = (proposer: number, counter = 7): Ballot => ({ counter, proposer, step: 0 })
    const mine = { proposer: 1, rounds: [7, 3], since: 7 }
    const proposed = attempt(set('x'), { op: 99, at: 1, proposed: mine })
    const others = (from: RegisterState, count: number): RegisterState => {
      let state = from
      for (let i = 0; i < 50; i++)
        state = withChange(state, bytes('y'), { op: 100 + i, at: 100 + i * REMEMBERED_STAMPS })
      for (let i = 0; i < count; i++) state = proposedBy(state, ballot(2 + i))
      return state
    }
    const landed = proposedBy(decide(two, proposed).state, ballot(1))
    expect(decide(others(landed, PROPOSERS_MAX - 1), proposed).verdict).toEqual({ kind: 'repeated', revision: 3 })
    expect(decide(others(two, PROPOSERS_MAX - 1), proposed).verdict.kind).toBe('applied')
    expect(decide(others(proposedBy(two, ballot(1, 6)), 3), proposed).verdict.kind).toBe('applied')
    // An earlier round of this call may have proposed it, and another proposer found it and proposed it again.
    const again = attempt(set('x'), { op: 99, at: 1, proposed: { ...mine, since: 5 } })
    expect(decide(others(proposedBy(two, ballot(1, 6)), 3), again).verdict.kind).toBe('forgotten')
    expect(decide(others(proposedBy(two, ballot(1, 4)), 3), again).verdict.kind).toBe('applied')
    // A round that found the operation in the state counts as well.
    const found = attempt(set('x'), { op: 99, at: 1, proposed: withRound(ballot(1, 9), 3, mine) })
    expect(decide(others(proposedBy(two, ballot(1, 9)), 3), found).verdict).toEqual({ kind: 'repeated', revision: 3 })
    expect(decide(others(proposedBy(two, ballot(1, 8)), 3), found).verdict.kind).toBe('applied')
    // So many others have proposed since that the result is unknown, so it is not applied again.
    for (const before of [landed, two]) {
      expect(decide(others(before, PROPOSERS_MAX), proposed).verdict.kind).toBe('forgotten')
    }
  })

  test('a read: changes nothing', () => {
    const { state, verdict } = decide(two, attempt({ kind: 'read' }, { op: 0, at: 0 }))
    expect(state).toBe(two)
    expect(verdict).toEqual({ kind: 'read', now: { value: bytes('1'), revision: 2 } })
  })
})

describe('register state: told by what it adds', () => {
  const at = fc.integer({ min: 1, max: 2 * REMEMBERED_STAMPS })

  test('any later state: is the same again from the earlier one and what is new', async () => {
    await holds(
      fc.property(fc.array(at, { minLength: 1, maxLength: 40 }), fc.array(at, { maxLength: 20 }), (ats, laterAts) => {
        const before = after(ats)
        let state = before
        for (const [i, stamp] of laterAts.entries()) {
          const by = { op: 1_000 + i, at: stamp }
          state = i % 3 === 2 ? withCancellation(state, by) : withChange(state, bytes('new'), by)
        }
        const kept = keptFrom(before, state)
        // Nothing is kept once the latest of the operations has left the list.
        expect(kept === undefined).toBe(revisionOf(state, ats.length) === undefined)
        const told = withoutKept(state, kept ?? 0)
        expect(told.operations.length).toBe(state.operations.length - 3 * (kept ?? 0))
        expect(withKept(told, before, kept ?? 0)).toEqual(state)
      }),
    )
  })

  test('a state that does not follow the other one: is told whole', () => {
    expect(keptFrom(UNWRITTEN, after([1]))).toBeUndefined()
    expect(keptFrom(after([1, 2]), after([1]))).toBeUndefined()
    const others = after([1, 2, 3])
    expect(keptFrom({ ...others, operations: [2, 2, 2, 9, 9, 9] }, others)).toBeUndefined()
  })
})
