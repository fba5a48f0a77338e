/** Operations that a leader remembers after the state of their register has dropped them. */
import { describe, expect, test } from 'vitest'
import { AppliedHistory } from '../../../../src/core/leader/applied-history.ts'
import { decide, type Attempt } from '../../../../src/core/model/paxos/change.ts'
import { UNWRITTEN, withChange } from '../../../../src/core/model/paxos/register-state.ts'
import type { RegisterState } from '../../../../src/core/model/records/record.ts'

const value = new Uint8Array([1])

/** Applies the operations to a register, and has the leader remember them. */
function changed(history: AppliedHistory, from: RegisterState, ops: readonly number[]): RegisterState {
  let state = from
  for (const op of ops) {
    const by = { op, at: op }
    const next = withChange(state, value, by)
    history.changed(state, next, [{ ...by, revision: next.revision }])
    state = next
  }
  return state
}

function retry(op: number, history: Attempt['history']): Attempt {
  const change = { kind: 'set', value, ifRevision: undefined } as const
  return { op, at: op, isRetry: true, proposed: undefined, change, history }
}

const ops = (from: number, to: number): number[] => Array.from({ length: to - from + 1 }, (_, i) => from + i)

describe('history of applied operations', () => {
  test('a retry after hundreds of changes: is recognised, and so is an operation that was never applied', () => {
    const history = new AppliedHistory()
    const known = history.of(() => 0)
    const state = changed(history, UNWRITTEN, [...ops(1, 4), ...ops(6, 400)])
    expect(decide(state, retry(3, undefined)).verdict.kind).toBe('forgotten')
    expect(decide(state, retry(3, known)).verdict).toEqual({ kind: 'repeated', revision: 3 })
    expect(decide(state, retry(400, known)).verdict).toEqual({ kind: 'repeated', revision: 399 })
    expect(decide(state, retry(5, undefined)).verdict.kind).toBe('forgotten')
    expect(decide(state, retry(5, known)).verdict.kind).toBe('applied')
  })

  test('an operation that was applied after one that began later: its retry is recognised all the same', () => {
    const history = new AppliedHistory()
    const known = history.of(() => 0)
    const state = changed(history, UNWRITTEN, [2, 1, ...ops(3, 400)])
    expect(decide(state, retry(1, known)).verdict).toEqual({ kind: 'repeated', revision: 2 })
  })

  test("operations forgotten before this leader's term, or while the key's state is unknown: stay forgotten", () => {
    const history = new AppliedHistory()
    const before = changed(new AppliedHistory(), UNWRITTEN, ops(1, 200))
    const state = changed(history, before, ops(201, 400))
    expect(
      decide(
        state,
        retry(
          10,
          history.of(() => before.forgottenAt),
        ),
      ).verdict.kind,
    ).toBe('forgotten')
    expect(
      decide(
        state,
        retry(
          190,
          history.of(() => before.forgottenAt),
        ),
      ).verdict.kind,
    ).toBe('repeated')
    expect(
      decide(
        state,
        retry(
          10.5,
          history.of(() => undefined),
        ),
      ).verdict.kind,
    ).toBe('forgotten')
  })

  test('more operations than the limit: the oldest are forgotten, and reported as forgotten', () => {
    const history = new AppliedHistory()
    const known = history.of(() => 0)
    let state = UNWRITTEN
    state = changed(history, state, ops(1, 70_000))
    expect(known.completeFrom).toBeGreaterThan(0)
    expect(decide(state, retry(1, known)).verdict.kind).toBe('forgotten')
    expect(decide(state, retry(69_000, known)).verdict).toEqual({ kind: 'repeated', revision: 69_000 })
    history.clear()
    expect(known.revisionOf(69_000)).toBeUndefined()
  })
})
