/** Rounds of a register, run by a coordinator: when they end, and what the next one does. */
import { expect, test } from 'vitest'
import { NO_BALLOT, type Ballot } from '../../../../src/core/base/ballot.ts'
import type { Accept, Prepare } from '../../../../src/core/protocol/message.ts'
import { erasedState, proposedBy, UNWRITTEN, withChange } from '../../../../src/core/model/paxos/register-state.ts'
import type { RegisterState } from '../../../../src/core/model/records/record.ts'
import type { Step } from '../../../../src/core/protocol/step.ts'
import { Proposal } from '../../../../src/core/registers/proposal.ts'
import type { Turn } from '../../../../src/core/requests/turn.ts'
import type { RegisterChange } from '../../../../src/core/model/paxos/change.ts'
import { HostedCoordinator, sentBy } from '../host.ts'

/** A coordinator of three reachable replicas, with answers written by hand. */
class Bench extends HostedCoordinator {
  readonly keyspace = this.keyspaceOf('accounts', { mode: 'cp' })

  constructor() {
    super()
    for (const replica of [0, 1, 2]) this.meet(replica, { sentAt: 99 })
  }

  put(change: RegisterChange = { kind: 'set', value: new Uint8Array(1), ifRevision: undefined }): Step {
    const call = { kind: 'change', tag: 1, keyspace: this.keyspace, key: 'k', change } as const
    return this.call(call)
  }

  /** The replica of the process has promised this for the key, and cannot take over what others have accepted. */
  stuck(promised: Ballot): Step {
    const stuck = { kind: 'stuck', id: 0, round: 0, definition: this.keyspace.definition, key: 'k', promised } as const
    return this.receive(stuck, 0)
  }

  /** Both phases of the round that this step begins. Returns what it has proposed, and the replies. */
  play(begun: Step, state: RegisterState, kind: 'accepted' | 'preempted') {
    const asked = preparesIn(begun)
    const { id, ballot } = (asked[0] as (typeof asked)[0]).message
    const accepted = { ...ballot, counter: ballot.counter - 1 }
    const sent = asked.map(({ to }) => this.receive({ kind: 'promised', id, round: 0, accepted, state }, to))
    const { state: proposed } = (sent.at(-1) as Step).messages[0] as Accept
    const promised = { ...ballot, counter: ballot.counter + 1 }
    const replies = [0, 1].flatMap((to) => this.receive({ kind, id, round: 1, promised }, to).replies)
    return { ballot, proposed, replies }
  }

  /** Ticks until the next `prepare`. Returns it with its receivers. */
  nextRound(): { readonly ballot: Ballot; readonly afterMs: number; readonly step: Step } {
    const sinceMs = this.monoMs
    while (this.monoMs < sinceMs + 60_000) {
      const step = this.tick(5)
      const [round] = preparesIn(step)
      if (round !== undefined) return { ballot: round.message.ballot, afterMs: this.monoMs - sinceMs, step }
    }
    throw new Error('there was no other round within a minute')
  }
}

function preparesIn(step: Step): { readonly to: number; readonly message: Prepare }[] {
  return sentBy(step).flatMap(({ to, message }) => (message.kind === 'prepare' ? [{ to, message }] : []))
}

test('one replica promised a higher ballot and another is silent: the next round soon has a higher one', () => {
  const bench = new Bench()
  const [first, second, third] = preparesIn(bench.put())
  if (first === undefined || second === undefined) throw new Error('two of three are asked')
  expect(third).toBeUndefined()
  const { ballot, id, round } = first.message
  const promised = { counter: ballot.counter + 7, proposer: ballot.proposer + 1, step: 0 }
  // The third replica is asked instead, and promises. The silent one decides whether the round succeeds.
  const [other] = preparesIn(bench.receive({ kind: 'preempted', id, round, promised }, first.to))
  if (other === undefined) throw new Error('the third is asked')
  bench.receive({ kind: 'promised', id, round, accepted: NO_BALLOT, state: UNWRITTEN }, other.to)
  const next = bench.nextRound()
  expect(next.ballot.counter).toBeGreaterThan(promised.counter)
  expect(next.afterMs).toBeLessThan(1_000)
})

test('a change of what most acceptors hold: goes to them without its earlier operations, and whole to one that lacks it', () => {
  const bench = new Bench()
  const held = withChange(UNWRITTEN, new Uint8Array(9), { op: 5, at: 5 })
  const accepted = { counter: 1, proposer: 9, step: 0 }
  /** By replica: the message, and how many operations it has. */
  const accepts = (step: Step): Record<number, string> => {
    const told: Record<number, string> = {}
    for (const [i, message] of step.messages.entries()) {
      if (message.kind !== 'accept' && message.kind !== 'amend') continue
      told[step.to[i] as number] = `${message.kind} ${message.state.operations.length / 3}`
    }
    return told
  }
  const round = (): readonly [head: { readonly id: number; readonly round: number }, sent: Step] => {
    const asked = preparesIn(bench.put())
    const head = { id: asked[0]?.message.id ?? 0, round: 0 }
    const sent = asked.map(({ to }) => bench.receive({ kind: 'promised', ...head, accepted, state: held }, to))
    return [head, sent.at(-1) as Step]
  }
  const [head, sent] = round()
  expect(accepts(sent)).toEqual({ 0: 'amend 1', 1: 'amend 1', 2: 'amend 1' })
  const refused = { kind: 'refused', id: head.id, round: 1, code: 'other-state', detail: '' } as const
  expect(accepts(bench.receive(refused, 2))).toEqual({ 2: 'accept 2' })
  for (const replica of [0, 2]) bench.receive({ kind: 'accepted', id: head.id, round: 1 }, replica)
  // It may lack other states as well.
  expect(accepts(round()[1])).toEqual({ 0: 'amend 1', 1: 'amend 1', 2: 'accept 2' })
})

test('a register that is stuck behind a promise: its first round has a higher ballot', () => {
  const [first] = preparesIn(new Bench().stuck({ counter: 70, proposer: 9, step: 0 }))
  expect(first?.message.ballot.counter).toBeGreaterThan(70)
})

test.for([
  ['finds it applied', true, { kind: 'register', revision: 1 }],
  ['cannot tell', false, { code: 'QUORATE_UNAVAILABLE', outcome: 'unknown' }],
] as const)(
  'a change whose second round %s, and whose third finds it in no list: is not applied again',
  ([, isListed, result]) => {
    const bench = new Bench()
    // So many changes have followed that it names neither their operations nor all of their proposers.
    const later = { ...erasedState(200, Number.MAX_SAFE_INTEGER), value: new Uint8Array(1) }
    const first = bench.play(bench.put(), UNWRITTEN, 'preempted')
    const second = bench.play(bench.nextRound().step, isListed ? first.proposed : later, 'preempted')
    const third = bench.play(bench.nextRound().step, proposedBy(later, second.ballot), 'accepted')
    expect([third.proposed.revision, third.replies]).toMatchObject([200, [{ result }]])
  },
)

test.for([
  ['first', 0],
  ['second', 1],
] as const)(
  'an update that was computed twice, and whose %s proposal is chosen: returns the value of that one',
  ([, chosen]) => {
    const bench = new Bench()
    let calls = 0
    const rounds = [
      bench.play(bench.put({ kind: 'update', change: () => Uint8Array.of(++calls) }), UNWRITTEN, 'preempted'),
    ]
    rounds.push(bench.play(bench.nextRound().step, UNWRITTEN, 'preempted'))
    const found = bench.play(bench.nextRound().step, rounds[chosen]?.proposed ?? UNWRITTEN, 'preempted')
    const last = bench.play(bench.nextRound().step, { ...found.proposed, operations: [] }, 'accepted')
    const value = Uint8Array.of(chosen + 1)
    expect([last.proposed.value, last.replies]).toMatchObject([value, [{ result: { value, revision: 1 } }]])
  },
)

test('a change that was proposed, and whose condition fails in a later round that is lost: stays in doubt', () => {
  const bench = new Bench()
  bench.play(bench.put({ kind: 'set', value: new Uint8Array(1), ifRevision: 0 }), UNWRITTEN, 'preempted')
  const other = withChange(UNWRITTEN, new Uint8Array(9), { op: 5, at: 5 })
  expect(bench.play(bench.nextRound().step, other, 'preempted').proposed.value).toEqual(other.value)
  expect(bench.close().replies).toMatchObject([{ result: { outcome: 'unknown' } }])
})

test('a change that was proposed twice, in a state that builds on the first proposal and lists nothing: is not applied again', () => {
  const bench = new Bench()
  const first = bench.play(bench.put(), UNWRITTEN, 'preempted')
  bench.play(bench.nextRound().step, UNWRITTEN, 'preempted')
  const later = { ...first.proposed, revision: 200, operations: [] }
  const { proposed, replies } = bench.play(bench.nextRound().step, later, 'accepted')
  expect([proposed.revision, replies]).toMatchObject([200, [{ result: { revision: 1 } }]])
})

test('an update that was computed twice, in a state that names neither proposal: does not guess the value', () => {
  const bench = new Bench()
  let calls = 0
  bench.play(bench.put({ kind: 'update', change: () => Uint8Array.of(++calls) }), UNWRITTEN, 'preempted')
  const { proposed } = bench.play(bench.nextRound().step, UNWRITTEN, 'preempted')
  const { proposers } = erasedState(0, 0)
  const found = bench.play(bench.nextRound().step, { ...proposed, proposers }, 'preempted')
  const { replies } = bench.play(bench.nextRound().step, found.proposed, 'accepted')
  expect(replies).toMatchObject([{ result: { code: 'QUORATE_UNAVAILABLE', outcome: 'unknown' } }])
})

test.for([
  ['a leader that knows the state', {}, 1, 'won'],
  ['a leader whose register may lack a transaction', { rebuild: (found: RegisterState) => found }, 1, 'accept'],
  ['a proposer with a reservation', undefined, 1, 'accept'],
  ['a proposer for which nothing waits any more', undefined, 0, 'won'],
] as const)('a round of %s that changes nothing: has a phase 2 only if it needs one', ([, led, reads, first]) => {
  const { coordinator, keyspace } = new Bench()
  const read = { change: { kind: 'read' }, op: 1, at: 1, isRetry: false, proposed: undefined } as const
  const waiting = () => Array.from({ length: reads }, () => ({ attempt: read, proposed: () => {} }))
  const [list, times] = [keyspace.listOf('k'), { nowMs: 100, timeoutMs: 1_000 }]
  const round = { ballot: { counter: 5, proposer: 1, step: 0 }, prepared: { accepted: NO_BALLOT, state: UNWRITTEN } }
  const done: string[] = []
  const turn: Partial<Turn> = {
    view: coordinator.peers.view(list, 100),
    send: (_, { kind }) => void done.push(kind),
    end: (result) => void done.push((result as { readonly end: string }).end),
    restartHedgeTimer: () => {},
  }
  new Proposal({ keyspace, key: 'k', list, times, ...round, waiting, led, runner: { ended: () => {} } }).begin(
    turn as Turn,
  )
  expect(done).toEqual([first])
})
