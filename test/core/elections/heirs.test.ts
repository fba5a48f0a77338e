/** A voter leaves, and an added member takes its position: real replicas and candidates, with messages delivered by hand. */
import { expect, test } from 'vitest'
import { Random } from '../../../src/core/base/random.ts'
import { Additions, type Addition, type Progress } from '../../../src/core/model/membership/additions.ts'
import { departureAt } from '../../../src/core/model/membership/departure.ts'
import { membershipOf, type Membership } from '../../../src/core/model/membership/membership.ts'
import { placementOf } from '../../../src/core/model/membership/placement.ts'
import { heirFor, votersOf } from '../../../src/core/model/membership/voters.ts'
import { Seats, type Seat } from '../../../src/core/elections/campaigns.ts'
import type { Ruled } from '../../../src/core/protocol/election-message.ts'
import type { ToReplica } from '../../../src/core/protocol/message.ts'
import { resolveCore, resolveKeyspace } from '../../../src/core/model/options/options.ts'
import type { StoredRecord } from '../../../src/core/model/records/record.ts'
import { Step, type Now } from '../../../src/core/protocol/step.ts'
import { MovingKeys } from '../../../src/core/recovery/moving-keys.ts'
import { RecoveryQuorum } from '../../../src/core/recovery/recovery-quorum.ts'
import { Replica } from '../../../src/core/replica/replica.ts'
import { matching } from '../matching.ts'

const [A, B, C, D] = [0, 1, 2, 3]
const CLIENT = 1_024
const LEASE_MS = 6_000
const OPTIONS = resolveCore({ leaseMsMax: LEASE_MS })
const FIRST = ['a', 'b', 'c'].map((id) => ({ id, zone: '' }))
const ADDED: Addition = { id: 'd', zone: '', url: 'ws://d', stage: 'joined' }
const LED = resolveKeyspace('ledger', { mode: 'cp', leader: true }, membershipOf(FIRST)).definition

/** All processes learn of a stage at once. */
class World {
  readonly membership: Membership = membershipOf(FIRST)
  readonly additions = new Additions(this.membership, [ADDED])
  readonly disks = [A, B, C, D].map(() => new Map<string, StoredRecord>())
  readonly replicas = [A, B, C, D].map((index) => this.#replicaAt(index))
  readonly #candidates: {
    readonly seats: Seats
    readonly seat: Seat
    reaches: readonly number[]
    readonly step: Step
  }[] = []
  now: Now = { monoMs: 0, wallMs: 0 }

  constructor() {
    this.run(200)
  }

  #replicaAt(index: number): Replica {
    const records = { read: (keyspace: number, key: string) => this.disks[index]?.get(`${keyspace} ${key}`) }
    const antiEntropy = {
      random: new Random(index),
      usable: () => false,
      breaksOf: () => 0,
      asOf: () => 0,
      keepsChanges: false,
    }
    const life = { incarnation: index + 1, run: 1 }
    return new Replica({ index, life, membership: this.membership, records, own: [], options: OPTIONS, antiEntropy })
  }

  get heir(): Replica {
    return this.replicas[D] as Replica
  }

  leaves(stage: Progress): void {
    this.additions.learn(this.additions.advanced({ member: A, stage, heir: D }))
    for (const index of this.replicas.keys()) this.#act(index, (replica, step) => replica.membersChanged(step))
    for (const { seats } of this.#candidates) seats.membersChanged()
  }

  /** A candidate whose requests get to these replicas only. */
  campaign(reaches: readonly number[]): Seat {
    const random = new Random(this.#candidates.length + 10)
    const [seats, step] = [new Seats({ membership: this.membership, options: OPTIONS, random }), new Step()]
    const seat = seats.open(
      { tag: undefined, group: 'lock:x', holder: 'p', leaseMs: LEASE_MS, fences: false },
      this.now,
      step,
    )
    this.#candidates.push({ seats, seat, reaches, step })
    return seat
  }

  /** Calls `look` every 20 ms. */
  run(spanMs: number, look: () => void = () => {}): void {
    for (let leftMs = spanMs; leftMs > 0; leftMs -= 20) {
      this.now = { monoMs: this.now.monoMs + 20, wallMs: 0 }
      for (const index of this.replicas.keys()) this.#announce(index)
      for (const { seats, reaches, step } of this.#candidates) {
        seats.tick(this.now, step)
        for (const [to, request] of sentIn(step)) {
          if (!reaches.includes(to)) continue
          for (const [, answer] of this.ask(to, request, CLIENT))
            seats.receive(answer as unknown as Ruled, to, this.now, step)
        }
      }
      look()
    }
  }

  ask(index: number, request: ToReplica, from: number): readonly (readonly [number, ToReplica])[] {
    return this.#act(index, (replica, step) =>
      replica.receive(request, from, this.now, step, from < CLIENT ? from : -1),
    )
  }

  #announce(index: number): void {
    const isGone = (member: number): boolean => this.membership.members[member]?.isRemoved === true
    for (const [to, message] of this.#act(index, (replica, step) => replica.tick(this.now, step))) {
      if (message.kind !== 'announce' || isGone(to) || isGone(index)) continue
      for (const [, answer] of this.ask(to, message, index))
        if (answer.kind === 'acquainted') this.ask(index, answer, to)
    }
  }

  #act(index: number, act: (replica: Replica, step: Step) => void): readonly (readonly [number, ToReplica])[] {
    const step = new Step()
    act(this.replicas[index] as Replica, step)
    for (const { keyspace, key, record } of step.writes)
      if (record !== undefined) this.disks[index]?.set(`${keyspace} ${key}`, record)
    return sentIn(step)
  }
}

function sentIn(step: Step): readonly (readonly [number, ToReplica])[] {
  const sent = step.messages.map((message, at) => [step.to[at] as number, message as ToReplica] as const)
  step.clear()
  return sent
}

test('a lease that the voter that left has granted: the next leader begins after it, in a higher term', () => {
  const world = new World()
  const first = world.campaign([A, B])
  world.run(1_000)
  expect(first.candidate.leads(world.now.monoMs)).toBe(true)
  world.leaves('removed')
  const second = world.campaign([C, D])
  world.run(3 * LEASE_MS, () => {
    expect([first, second].filter(({ candidate }) => candidate.leads(world.now.monoMs)).length).toBeLessThan(2)
  })
  expect(second.candidate.leads(world.now.monoMs)).toBe(true)
  expect(second.candidate.generation).toBeGreaterThan(first.candidate.generation)
})

test('an heir: votes, registers keyspaces and accepts for leaders only a lease after its predecessor is removed', () => {
  const world = new World()
  const duties = (): readonly unknown[] => {
    const { votes, recovery } = world.heir
    return [votes, recovery?.mayRegister(LED), recovery?.mayVote(LED)]
  }
  world.leaves(departureAt('emptied'))
  world.run(3 * LEASE_MS)
  expect(duties()).toEqual([false, false, false])
  world.leaves('removed')
  world.run(LEASE_MS)
  expect(duties()).toEqual([false, false, false])
  world.run(LEASE_MS)
  expect(duties()).toEqual([true, true, true])
})

test('an heir that lacks a keyspace of another voter: does not vote until it has it', () => {
  const world = new World()
  const open = { kind: 'open', id: 0, round: 0, name: LED.name, definition: LED, confirmed: true } as const
  world.ask(B, open, CLIENT)
  world.leaves('removed')
  world.run(3 * LEASE_MS)
  expect(world.heir.votes).toBe(false)
  for (const index of [C, D]) world.ask(index, open, CLIENT)
  world.run(LEASE_MS)
  expect(world.heir.votes).toBe(true)
})

test('options that the voter that left and one other have registered: the heir registers no others', () => {
  const world = new World()
  for (const index of [A, B])
    world.ask(index, { kind: 'open', id: 1, round: 0, name: LED.name, definition: LED, confirmed: false }, CLIENT)
  world.leaves('removed')
  world.run(2 * LEASE_MS)
  expect([LED, { ...LED, read: '3' }].map((wanted) => world.heir.recovery?.mayRegister(wanted))).toEqual([true, false])
})

test('a vote of the voter that left: does not count beside later ones', () => {
  const world = new World()
  const step = new Step()
  const seats = new Seats({ membership: world.membership, options: OPTIONS, random: new Random(1) })
  const { candidate } = seats.open(
    { tag: undefined, group: 'lock:x', holder: 'p', leaseMs: LEASE_MS, fences: false },
    world.now,
    step,
  )
  const answer = (voter: number, requests: ReturnType<typeof sentIn>): void => {
    const [[, ruled] = []] = world.ask(voter, requests.find(([to]) => to === voter)?.[1] as ToReplica, CLIENT)
    seats.receive(ruled as unknown as Ruled, voter, world.now, step)
  }
  const preVotes = sentIn(step)
  for (const voter of [A, B]) answer(voter, preVotes)
  const votes = sentIn(step)
  answer(A, votes)
  world.leaves(departureAt('placed'))
  seats.membersChanged()
  answer(B, votes)
  expect(candidate.role).toBe('candidate')
  answer(C, votes)
  expect(candidate.role).toBe('elect')
})

test('keys of a keyspace with a leader: the heir has the position of the voter, and gathers from a quorum of the earlier ones', () => {
  const world = new World()
  const placement = placementOf(LED, world.membership)
  const before = placement.listAt(0).replicas
  world.leaves(departureAt('leaving'))
  expect(placement.listAt(0).replicas).toEqual(before)
  world.leaves(departureAt('gathering'))
  expect(placement.listAt(0)).toMatchObject({
    replicas: before.with(before.indexOf(A), D),
    opening: 1 << before.indexOf(A),
  })
  const moving = new MovingKeys([LED], world.membership)
  const hasGathered = (from: number): boolean =>
    moving.hasGathered(D, { inSync: from, all: from, votersOf: () => from })
  expect([1 << B, (1 << A) | (1 << B), (1 << B) | (1 << C)].map(hasGathered)).toEqual([false, true, true])
  world.leaves(departureAt('joined'))
  expect(placement.listAt(0).opening).toBeUndefined()
})

test('a voter that loses its disk after its keys have moved: is no source for the heir until it has recovered them', () => {
  const world = new World()
  world.leaves(departureAt('gathering'))
  for (const definition of [LED, resolveKeyspace('carts', { mode: 'ap' }, world.membership).definition]) {
    const quorum = new RecoveryQuorum(definition, world.membership, A)
    const recovers = (from: number): boolean[] => [
      quorum.isRecovered({ inSync: from, all: from }),
      quorum.isAcceptorQuorum(from),
    ]
    expect([(1 << C) | (1 << D), (1 << B) | (1 << C) | (1 << D)].map(recovers)).toEqual([
      [false, false],
      [true, true],
    ])
  }
})

test('a voter that has lost its votes: holds up the departure of another one', () => {
  const world = new World()
  world.leaves(departureAt('leaving'))
  const asked = world.replicas[A]?.recovery
  asked?.askAnew()
  world.run(200)
  expect(asked?.othersAreWhole).toBe(true)
  const voter = world.replicas[B] as Replica
  const receive = voter.receive.bind(voter)
  voter.receive = (...[message, from, now, step, peer]): void => {
    receive(message, from, now, step, peer)
    for (const answer of step.messages) if (answer.kind === 'acquainted') Object.assign(answer, { recalls: false })
  }
  asked?.askAnew()
  world.run(200)
  expect(asked?.othersAreWhole).toBe(false)
})

test('quorums that name replicas while a voter leaves: are refused, and stop no replica that has them already', () => {
  const world = new World()
  const { definition } = resolveKeyspace('named', { mode: 'cp', phase2: '2 of (a, b, c)' }, world.membership)
  const open = { kind: 'open', id: 1, round: 0, name: 'named', definition, confirmed: false } as const
  world.ask(B, open, CLIENT)
  world.leaves(departureAt('leaving'))
  expect(world.ask(C, open, CLIENT)).toMatchObject([
    [CLIENT, { code: 'bad-definition', detail: matching('a is being removed') }],
  ])
  world.leaves('removed')
  expect(new RecoveryQuorum(definition, world.membership, B).coversWrites(1 << C)).toBe(true)
})

test('heirs: are in the zone of the voter, and hand its position on when they leave', () => {
  const membership = membershipOf(FIRST.map(({ id }) => ({ id, zone: id === 'a' ? 'eu' : 'us' })))
  const added = ['us', 'eu', 'eu'].map((zone, at) => ({ ...ADDED, id: `new${at}`, zone }))
  const additions = new Additions(membership, added)
  for (const member of [A, 4]) {
    additions.learn(additions.advanced({ member, stage: 'removed', heir: heirFor(member, membership) }))
  }
  expect(votersOf(membership)).toEqual([5, B, C])
  expect([5, B, 3].map((member) => heirFor(member, membership))).toEqual([-1, 3, -1])
  const other = { ...membership, members: membership.members.slice(0, 3).map(({ id, zone }) => ({ id, zone })) }
  expect(new Additions(other, additions.all).all).toEqual(additions.all)
})
