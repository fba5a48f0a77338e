/** An update of a keyspace with a leader, in the process that made it: which value it returns, and when it is in doubt. */
import { expect, test } from 'vitest'
import { UpdateBallots } from '../../../../src/core/model/paxos/update-ballots.ts'
import { ForwardedOperation, type LeaderSearch } from '../../../../src/core/leader/forwarded-operation.ts'
import { OwnChanges } from '../../../../src/core/leader/own-changes.ts'
import { UpdateChains } from '../../../../src/core/leader/update-chains.ts'
import { resolveCore } from '../../../../src/core/model/options/options.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import type { SubmitResult, LeaderVerdict } from '../../../../src/core/protocol/submit-message.ts'
import { Turn } from '../../../../src/core/requests/turn.ts'
import { WriteClock } from '../../../../src/core/requests/write-clock.ts'
import { HostedCoordinator } from '../host.ts'
import { matching } from '../matching.ts'

const NO_SEARCH: LeaderSearch = {
  chains: new UpdateChains(1_024),
  changes: new OwnChanges(),
  enqueue: () => {},
  left: () => true,
  answered: () => {},
}

const TO = 0

interface Update {
  readonly operation: ForwardedOperation
  readonly turn: Turn
  /** What the operation asks the leader for. */
  readonly submitted: () => unknown
  readonly answer: (result: SubmitResult) => void
}

function addOne({ value }: { readonly value: Uint8Array | null }): Uint8Array {
  return Uint8Array.of((value?.[0] ?? 0) + 1)
}

function claim({ value }: { readonly value: Uint8Array | null }): Uint8Array {
  if (value !== null) throw new Error('taken')
  return Uint8Array.of(1)
}

function updateOf(change = addOne, isRetry = false): Update {
  const host = new HostedCoordinator()
  const keyspace = host.keyspaceOf('orders', { mode: 'cp', leader: true })
  const plan = {
    keyspace,
    key: 'k',
    list: keyspace.listOf('k'),
    times: { nowMs: 0, timeoutMs: 5_000 },
    change: { kind: 'update', change },
    op: 7,
    at: 1,
    isRetry,
  } as const
  const operation = new ForwardedOperation(plan, NO_SEARCH)
  const turn = new Turn({
    ballots: new UpdateBallots(),
    peers: host.coordinator.peers,
    clock: new WriteClock(resolveCore({})),
  })
  const step = new Step()
  const to = plan.list.replicas[TO] as number
  return {
    operation,
    turn,
    submitted: () => {
      operation.submit({ leader: { id: 'a', generation: 1 }, to, via: to, serial: 1 }, step)
      const message = step.messages.at(-1)
      return message?.kind === 'submit' ? message.operation : undefined
    },
    answer: (result) => {
      const { id, round } = operation
      turn.start(operation, { monoMs: 0, wallMs: 0 }, step)
      operation.receive(TO, { kind: 'submitted', id, round, result }, turn)
    },
  }
}

function resultOf(what: LeaderVerdict): SubmitResult {
  return { kind: 'verdict', verdict: what, by: 0 }
}

function now(value: number): { readonly value: Uint8Array; readonly revision: number } {
  return { value: Uint8Array.of(value), revision: value }
}

test('an update whose first answer was lost: returns the value that was written, not one computed after it', () => {
  const { turn, submitted, answer } = updateOf()
  expect(submitted()).toMatchObject({ kind: 'read' })
  answer(resultOf({ kind: 'read', now: now(5) }))
  expect(submitted()).toMatchObject({ kind: 'set', value: Uint8Array.of(6), ifRevision: 5 })
  // The leader applied it, and its answer was lost. A copy of the request finds the revision that it has made.
  answer(resultOf({ kind: 'condition-failed', now: now(6) }))
  expect(submitted()).toMatchObject({ kind: 'set', value: Uint8Array.of(7), ifRevision: 6 })
  answer(resultOf({ kind: 'repeated', revision: 6 }))
  expect(turn.result).toMatchObject({ value: Uint8Array.of(6), revision: 6 })
})

test('an update that this process has proposed as the leader: is in doubt, though the next leader refuses to read for it', () => {
  const { operation, turn, submitted, answer } = updateOf()
  operation.proposed({ kind: 'applied', now: now(6) }, undefined)
  operation.awaitLeader()
  expect(submitted()).toMatchObject({ kind: 'set', ifRevision: Number.MAX_SAFE_INTEGER, isUpdate: true })
  answer({ kind: 'unavailable', mayLand: false })
  expect(turn.result).toMatchObject({ code: 'QUORATE_UNAVAILABLE', outcome: 'unknown', retry: 'same-operation' })
})

test.for([
  { mayLand: false, outcome: 'none' },
  { mayLand: true, outcome: 'unknown' },
])(
  'a second attempt of an update that fails with mayLand $mayLand: has the outcome $outcome',
  ({ mayLand, outcome }) => {
    const { turn, submitted, answer } = updateOf()
    for (const kind of ['read', 'condition-failed'] as const) {
      submitted()
      answer(resultOf({ kind, now: now(5) }))
    }
    submitted()
    answer({ kind: 'unavailable', mayLand })
    expect(turn.result).toMatchObject({
      code: 'QUORATE_UNAVAILABLE',
      outcome,
      message: matching(/^update in orders: /),
    })
  },
)

test.for([
  [{ kind: 'cancelled' }, { message: 'taken' }],
  [
    { kind: 'repeated', revision: 7 },
    { value: Uint8Array.of(1), revision: 7 },
  ],
] as const)(
  'a function throws while its attempt on an absent key has no answer: that is settled, as %o',
  ([end, result]) => {
    const { turn, submitted, answer } = updateOf(claim)
    submitted()
    answer(resultOf({ kind: 'read', now: { value: null, revision: 0 } }))
    submitted()
    submitted()
    answer(resultOf({ kind: 'condition-failed', now: now(5) }))
    expect(submitted()).toEqual({ kind: 'cancel' })
    answer(resultOf(end))
    expect(turn.result).toMatchObject(result)
  },
)

test('the function of a named operation throws while its attempt on an absent key has no answer: the call is in doubt', () => {
  const { turn, submitted, answer } = updateOf(claim, true)
  submitted()
  answer(resultOf({ kind: 'condition-failed', now: { value: null, revision: 0 } }))
  submitted()
  submitted()
  answer(resultOf({ kind: 'condition-failed', now: now(5) }))
  expect(turn.result).toMatchObject({ code: 'QUORATE_UNAVAILABLE', outcome: 'unknown', cause: { message: 'taken' } })
})

test('an attempt without an answer, and one that is turned down twice: the first can still take effect', () => {
  const { operation, turn, submitted, answer } = updateOf()
  submitted()
  answer(resultOf({ kind: 'read', now: now(5) }))
  submitted()
  submitted()
  answer({ kind: 'not-leader', isOver: true, mayLand: false, leader: undefined })
  operation.refused(TO, 'forbidden', turn)
  expect(turn.result).toMatchObject({ outcome: 'unknown' })
})

test.for([
  [{ kind: 'repeated', revision: 6 }, 'unknown'],
  [{ kind: 'forgotten' }, 'unknown'],
  [{ kind: 'cancelled' }, 'none'],
] as const)(
  'an update that this process finds %o as the leader: has the outcome %s until that is chosen',
  ([verdict, outcome]) => {
    const { operation } = updateOf()
    operation.proposed(verdict, undefined)
    expect(operation.outcome()).toBe(outcome)
  },
)

test('a repeated attempt of which the leader cannot tell whether it was applied: is in doubt', () => {
  const { turn, submitted, answer } = updateOf()
  submitted()
  answer(resultOf({ kind: 'read', now: now(5) }))
  submitted()
  submitted()
  answer(resultOf({ kind: 'forgotten' }))
  expect(turn.result).toMatchObject({ code: 'QUORATE_UNAVAILABLE', outcome: 'unknown', retry: 'no' })
})

const MISSING = { value: null, revision: 0 }

/** The result of an update that finds the key missing twice, and then learns that one of its attempts was applied. */
function createdTwice({ turn, submitted, answer }: Update): unknown {
  submitted()
  answer(resultOf({ kind: 'read', now: MISSING }))
  for (const found of [now(5), MISSING]) {
    submitted()
    answer(resultOf({ kind: 'condition-failed', now: found }))
  }
  submitted()
  answer(resultOf({ kind: 'repeated', revision: 8 }))
  return turn.result
}

test('an update with two attempts that can have made the revision: returns their value if it is the same', () => {
  expect(createdTwice(updateOf())).toMatchObject({ value: Uint8Array.of(1), revision: 8 })
})

test('an update with two attempts that can have made the revision: does not guess between their values', () => {
  let calls = 0
  expect(createdTwice(updateOf(() => Uint8Array.of(++calls)))).toMatchObject({
    code: 'QUORATE_UNAVAILABLE',
    outcome: 'unknown',
    retry: 'same-operation',
  })
})

test('a retried update that an earlier call may have applied: returns the revision, and no value of its own', () => {
  expect(createdTwice(updateOf(addOne, true))).toMatchObject({ value: undefined, revision: 8 })
})

test('a retried update whose own attempt has no answer, and was applied: returns its value', () => {
  const { turn, submitted, answer } = updateOf(addOne, true)
  submitted()
  answer(resultOf({ kind: 'condition-failed', now: now(5) }))
  submitted()
  submitted()
  answer(resultOf({ kind: 'repeated', revision: 6 }))
  expect(turn.result).toMatchObject({ value: Uint8Array.of(6), revision: 6 })
})
