/** Other members become the voters: what the earlier ones have granted, promised and registered still holds. */
import { expect, test } from 'vitest'
import { Random } from '../../../../src/core/base/random.ts'
import { Campaigns } from '../../../../src/core/elections/campaigns.ts'
import { setOf } from '../../../../src/core/model/membership/layout.ts'
import { adopt, membershipFor } from '../../../../src/core/model/membership/membership.ts'
import { placementOf } from '../../../../src/core/model/membership/placement.ts'
import { votersOf } from '../../../../src/core/model/membership/voters.ts'
import { definitionFingerprint } from '../../../../src/core/model/options/keyspace-definition.ts'
import { resolveKeyspace } from '../../../../src/core/model/options/options.ts'
import { UNWRITTEN } from '../../../../src/core/model/paxos/register-state.ts'
import type { VoterResponse } from '../../../../src/core/protocol/election-message.ts'
import type { ToReplica } from '../../../../src/core/protocol/message.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import { MovingKeys } from '../../../../src/core/recovery/moving-keys.ts'
import { RecoveryQuorum } from '../../../../src/core/recovery/recovery-quorum.ts'
import { added, copying, bootstrapped, joint, switched } from '../layouts.ts'
import { matching } from '../matching.ts'
import { LEASE_MS, OPTIONS, Replicas, sentIn } from '../reconfiguration/replicas.ts'

const [A, B, C, D, E, F] = [0, 1, 2, 3, 4, 5]
const ALL = [A, B, C, D, E, F]
const FIRST = membershipFor(bootstrapped('abc'))
const LED = resolveKeyspace('ledger', { mode: 'cp', leader: true }, FIRST).definition
const ACCOUNTS = resolveKeyspace('accounts', { mode: 'cp' }, FIRST).definition
const CARTS = resolveKeyspace('carts', { mode: 'ap' }, FIRST).definition
/** The member d takes the place of a. */
const COPYING = copying(added(FIRST.layout, 'd'), { holders: [B, C, D], voters: [D, B, C] })

test.for([
  { target: 'bcd', reaches: [C, D] },
  { target: 'def', reaches: [D, E, F] },
])('a lease from before the voters are $target: the next leader begins right after it, in the next term', (after) => {
  const world = new Replicas().add('def')
  const first = world.campaign([A, B])
  world.until(() => world.leads(first))
  const { generation } = first.seat.candidate
  first.reaches = []
  world.aim(after.target).settle()
  expect(world.leads(first)).toBe(true)
  const second = world.campaign(after.reaches)
  world.check = () => expect(world.leads(first) && world.leads(second)).toBe(false)
  world.run(1.5 * LEASE_MS)
  expect([world.leads(second), second.seat.candidate.generation]).toEqual([true, generation + 1])
})

test('a leader while all voters are replaced, and become one: leads without a break, in the same term', () => {
  const world = new Replicas().add('def')
  const leader = world.campaign(ALL)
  world.until(() => world.leads(leader))
  const { generation } = leader.seat.candidate
  const rival = world.campaign(ALL)
  world.check = () => expect([world.leads(leader), world.leads(rival)]).toEqual([true, false])
  for (const target of ['def', 'e']) {
    world.aim(target).until(() => world.layout.jointSince !== undefined)
    world.settle()
    world.run(2 * LEASE_MS)
  }
  expect(leader.seat.candidate.generation).toBe(generation)
})

test('new voters that have the votes of too few: the earlier ones stay in every quorum', () => {
  const world = new Replicas().add('def')
  world.loses = ({ kind }, from) => kind === 'recalled' && from !== C
  world.aim('def').run(2 * LEASE_MS)
  expect(votersOf(world.layout)).toEqual(ALL)
  world.loses = ({ kind }, from) => kind === 'recalled' && from === A
  world.settle()
  expect(world.layout.now.voters).toEqual([D, E, F])
})

test('a keyspace that two of the earlier voters have confirmed: the new ones have it when they take over', () => {
  const world = new Replicas().add('def')
  world.open(LED, [A, B])
  world.aim('def').until(() => world.layout.now.voters.includes(D))
  expect([D, E, F].map((voter) => world.at(voter).replica.registered(LED.name))).toEqual([LED, LED, LED])
})

test('options that the voter that left and one other have registered: the new voter registers no others', () => {
  const world = new Replicas().add('d')
  world.open(LED, [A, B], false)
  world.aim('bcd').settle()
  const { recovery } = world.at(D).replica
  expect(
    [LED, { ...LED, read: '3' }].map(
      (wanted) => recovery.standing.mayRegister && recovery.agreesWithPredecessor(wanted),
    ),
  ).toEqual([true, false])
})

test('a ballot that the earlier replicas have promised: the new ones accept none below it', () => {
  const world = new Replicas().add('def')
  world.open(ACCOUNTS, [A, B, C])
  const about = { id: 1, round: 0, keyspace: definitionFingerprint(ACCOUNTS), key: 'k', recoveryEpochs: [] }
  const ballot = { counter: 5_000, proposer: 1, step: 0 }
  for (const acceptor of [A, B])
    expect(world.ask(acceptor, { kind: 'prepare', ...about, ballot })).toMatchObject([{ kind: 'promised' }])
  world.aim('def').settle()
  const lower = { kind: 'accept', ...about, ballot: { ...ballot, counter: 4_999 }, state: UNWRITTEN } as const
  expect([D, E, F].flatMap((acceptor) => world.ask(acceptor, lower)).map(({ kind }) => kind)).toEqual(
    Array(3).fill('preempted'),
  )
})

test('the term of the leader of a keyspace: the new voters accept no ballot of an earlier one', () => {
  const world = new Replicas().add('def')
  world.open(LED, [A, B, C])
  const head = { id: 1, round: 0 }
  const vote = { kind: 'vote', ...head, group: 'keyspace:ledger', proposer: 1, holder: 'a', leaseMs: 100 } as const
  for (const voter of [A, B]) expect(world.ask(voter, { ...vote, generation: 9 })).toMatchObject([{ granted: true }])
  world.aim('def').settle()
  const prepare = {
    kind: 'prepare',
    ...head,
    keyspace: definitionFingerprint(LED),
    key: 'k',
    recoveryEpochs: [],
  } as const
  const answerTo = (counter: number): unknown =>
    world.ask(D, { ...prepare, ballot: { counter, proposer: 1, step: 1 } })[0]?.kind
  expect([8, 9].map(answerTo)).toEqual(['preempted', 'promised'])
})

test('a vote from before the voters changed: does not count beside later ones', () => {
  const world = new Replicas()
  const [membership, step] = [membershipFor(COPYING), new Step()]
  const seats = new Campaigns({ membership, options: OPTIONS, random: new Random(1) })
  const plan = { tag: undefined, group: 'lock:x', holder: 'p', leaseMs: LEASE_MS, fences: false }
  const { candidate } = seats.open(plan, world.now, step)
  const answer = (voters: readonly number[], requests = sentIn(step), now = world.now): void => {
    for (const [voter, request] of requests.filter(([to]) => voters.includes(to))) {
      for (const response of world.ask(voter, request as ToReplica))
        seats.receive(response as VoterResponse, voter, now, step)
    }
  }
  answer([A, B])
  const votes = sentIn(step)
  answer([B], votes)
  expect(candidate.role).toBe('candidate')
  adopt(membership, joint(COPYING))
  seats.reconfigured(world.now, step)
  answer([C], votes)
  expect(candidate.role).toBe('follower')
  const later = { monoMs: world.now.monoMs + LEASE_MS, wallMs: 0 }
  seats.tick(later, step)
  for (let phase = 0; phase < 2; phase++) answer([B, C], sentIn(step), later)
  expect(candidate.role).toBe('elect')
})

test('keys of a keyspace with a leader: the new voter has the position of the earlier one, and gathers from a quorum', () => {
  const listIn = (layout: typeof COPYING): readonly number[] => placementOf(LED, { layout }).listAt(0).replicas
  const before = listIn(FIRST.layout)
  expect([COPYING, joint(COPYING), switched(COPYING)].map(listIn)).toEqual([
    before,
    [...before, D],
    before.with(before.indexOf(A), D),
  ])
  const moving = new MovingKeys([LED], joint(COPYING))
  const hasCaughtUp = (members: readonly number[]): boolean => {
    const from = setOf(members)
    return moving.hasCaughtUp(D, { inSync: from, all: from, votersOf: () => from }, setOf([]))
  }
  expect([[B], [A, B], [B, C]].map(hasCaughtUp)).toEqual([false, true, true])
})

test('acceptors that have lost their promises: are no source of registers, although they have the records', () => {
  const all = setOf([A, B, C])
  const hasCaughtUp = (voting: readonly number[]): boolean =>
    new MovingKeys([ACCOUNTS], joint(COPYING)).hasCaughtUp(
      D,
      { inSync: all, all, votersOf: () => setOf(voting) },
      setOf([]),
    )
  expect([[B], [B, C]].map(hasCaughtUp)).toEqual([false, true])
})

test('a voter that loses its disk while its keys move: is no source for the new one until it has recovered them', () => {
  for (const definition of [LED, CARTS]) {
    const quorum = new RecoveryQuorum(definition, membershipFor(joint(COPYING)), A)
    const recovers = (members: readonly number[]): boolean[] => {
      const from = setOf(members)
      return [quorum.isRecovered({ inSync: from, all: from }), quorum.isAcceptorQuorum(from)]
    }
    expect([recovers([C, D]), recovers([B, C, D])]).toEqual([
      [false, false],
      [true, true],
    ])
  }
})

test('voters that have lost their votes: are no source of them', () => {
  const world = new Replicas().add('d')
  world.loses = (message, from) => {
    if (message.kind === 'recalled' && from !== A) Object.assign(message, { recalls: false })
    return false
  }
  world.aim('d').run(2 * LEASE_MS)
  expect(world.layout.now.voters).toEqual([A, B, C])
  world.loses = () => false
  world.settle()
})

test('quorums that name replicas while a voter leaves: are refused, and stop no replica that has them already', () => {
  const world = new Replicas().add('d')
  const { definition } = resolveKeyspace('named', { mode: 'cp', phase2: '2 of (a, b, c)' }, FIRST)
  world.aim('bcd').until(() => world.layout.next !== undefined)
  expect(world.open(definition, [C], false)).toMatchObject([
    { code: 'bad-definition', detail: matching('2 of (a, b, c)') },
  ])
  const membership = membershipFor(switched(COPYING))
  const rules = new RecoveryQuorum(definition, membership, B)
  expect([rules.coversWrites(setOf([C])), rules.coversWrites(setOf([C, D]))]).toEqual([false, true])
})
