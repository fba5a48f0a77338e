/** Calls on a keyspace with a leader, in one coordinator: where they go and when, and what the leader tells other processes. */
import { describe, expect, test } from 'vitest'
import { NO_BALLOT } from '../../../../src/core/base/ballot.ts'
import type { Leader } from '../../../../src/core/model/leases/group.ts'
import { adopt, membershipFor } from '../../../../src/core/model/membership/membership.ts'
import { resolveCore, type CoreOptions } from '../../../../src/core/model/options/options.ts'
import { UNWRITTEN, withChange } from '../../../../src/core/model/paxos/register-state.ts'
import type { RegisterState } from '../../../../src/core/model/records/record.ts'
import type { LocalMessage } from '../../../../src/core/protocol/message.ts'
import type { Step, Now } from '../../../../src/core/protocol/step.ts'
import type { Submit, SubmitResult } from '../../../../src/core/protocol/submit-message.ts'
import { LEADER_POLL_MS } from '../../../../src/core/registers/retry.ts'
import type { Keyspace } from '../../../../src/core/requests/keyspace.ts'
import { CLIENT, HostedCoordinator, sentBy, WALL_MS, type Sent } from '../host.ts'
import { added, copying, bootstrapped, joint, moved, removed, switched } from '../layouts.ts'

const [A, B, C, D] = [0, 1, 2, 3]
const NONE = -1
const SET = { kind: 'set', value: Uint8Array.of(1), ifRevision: undefined, isUpdate: false } as const
const FIRST: Leader = { id: 'a', generation: 1 }
const SECOND: Leader = { id: 'b', generation: 2 }

/** The coordinator of a client or of a member. The voters are a, b and c, and d can take the place of a. */
class Bench extends HostedCoordinator {
  /** What was sent, and has no answer yet. */
  #sent: Sent[] = []
  readonly #keyspace: Keyspace
  #serial = 0

  constructor(local: number, core: CoreOptions = {}) {
    const membership = membershipFor(moved(added(bootstrapped('abc'), 'd'), { holders: [A, B, C, D] }))
    const boot = local === NONE ? undefined : { incarnation: local + 1, run: 1 }
    super({ name: 'abcd'[local] ?? 'client', membership, local, boot, options: resolveCore(core), wallMs: WALL_MS })
    this.#keyspace = this.keyspaceOf('orders', { mode: 'cp', leader: true })
    this.meetAll()
  }

  protected override endTurn(step: Step, now: Now): void {
    super.endTurn(step, now)
    this.#sent.push(...sentBy(step))
  }

  meetAll(): void {
    for (const replica of [A, B, C, D]) this.meet(replica, { clock: 1 })
  }

  put(timeoutMs?: number): void {
    const call = { kind: 'change', tag: 1, keyspace: this.#keyspace, key: 'k', change: SET, timeoutMs } as const
    this.call(call)
  }

  take(kind: LocalMessage['kind']): readonly Sent[] {
    const taken = this.#sent.filter(({ message }) => message.kind === kind)
    this.#sent = this.#sent.filter((sent) => !taken.includes(sent))
    return taken
  }

  /** Answers all requests of this kind, and returns who was asked. */
  answer(kind: LocalMessage['kind'], answerTo: (request: LocalMessage) => object): readonly number[] {
    return this.take(kind).map((sent) => {
      this.respond(sent, answerTo(sent.message))
      return sent.to
    })
  }

  /** The voters tell who leads. */
  follow(led: Leader): void {
    this.answer('ask-leader', () => ({
      kind: 'voter-response',
      granted: false,
      generation: led.generation,
      led,
      leftMs: 3_000,
    }))
  }

  /** The leader answers the calls that it was sent. Returns who that is, for each of them. */
  submitted(result: SubmitResult): readonly number[] {
    return this.answer('submit', () => ({ kind: 'submitted', result }))
  }

  /** The voters elect this process in the first term. */
  elect(): this {
    this.answer('pre-vote', () => ({ kind: 'voter-response', granted: true, generation: 0, led: undefined, leftMs: 0 }))
    this.answer('vote', () => ({ kind: 'voter-response', granted: true, generation: 1, led: undefined, leftMs: 3_000 }))
    this.answer('renew', () => ({ kind: 'voter-response', granted: true, generation: 1, led: FIRST, leftMs: 3_000 }))
    return this
  }

  /** A call of another process. */
  submit(more: Partial<Submit> = {}): void {
    const serial = ++this.#serial
    const head = { kind: 'submit', id: serial, round: 0, keyspace: this.#keyspace.fingerprint, serial } as const
    const call = { key: 'k', generation: 1, op: serial, at: 5, isRetry: false, token: 0, operation: SET }
    this.receive({ ...head, ...call, ...more }, CLIENT)
  }

  /** What such calls were told. */
  verdict(): readonly unknown[] {
    return this.take('submitted').map(({ message }) => (message.kind === 'submitted' ? message.result : undefined))
  }

  promise(state: RegisterState = UNWRITTEN): void {
    const accepted = state === UNWRITTEN ? NO_BALLOT : { counter: 0, proposer: 9, step: 1 }
    this.answer('prepare', () => ({ kind: 'promised', accepted, state }))
  }

  accept(): void {
    this.answer('accept', () => ({ kind: 'accepted' }))
  }

  /** A new leader reads the journal before it serves a key. */
  readJournal(): void {
    this.promise()
    this.accept()
  }

  removeFirstVoter(): void {
    const begun = copying(this.membership.layout, { holders: [B, C, D], voters: [D, B, C] })
    const over = switched(joint(begun))
    for (const layout of [begun, joint(begun), over, removed(over, A)])
      this.act((now, step) => this.coordinator.reconfigured(adopt(this.membership, layout), now, step))
  }

  /** Who was sent a call. */
  submits(): readonly number[] {
    return this.take('submit').map(({ to }) => to)
  }
}

describe('a call of a client', () => {
  test('while no leader is known: waits, and is sent as soon as a voter names one', () => {
    const bench = new Bench(NONE)
    bench.put()
    expect(bench.submits()).toEqual([])
    bench.follow(FIRST)
    expect(bench.submits()).toEqual([A])
  })

  test('while links are being established: waits for them, and fails at once without any', () => {
    const [linking, alone] = [new Bench(NONE), new Bench(NONE)]
    for (const replica of [A, B, C]) {
      for (const bench of [linking, alone]) bench.link(replica, false)
      linking.act((now, step) => linking.coordinator.linking(replica, now, step))
    }
    for (const bench of [linking, alone]) bench.put()
    expect(alone.results).toMatchObject([{ code: 'QUORATE_UNAVAILABLE', outcome: 'none' }])
    linking.meetAll()
    linking.follow(FIRST)
    expect([linking.results, linking.submits()]).toEqual([[], [A]])
  })

  test('to a leader that has stepped down: goes to its successor at once, and not again when the link to the first is lost', () => {
    const bench = new Bench(NONE)
    bench.follow(FIRST)
    bench.put()
    expect(bench.submitted({ kind: 'not-leader', isOver: true, mayLand: false, leader: SECOND })).toEqual([A])
    expect(bench.submits()).toEqual([B])
    bench.link(A, false)
    expect(bench.submits()).toEqual([])
  })

  test('to a leader that does not lead yet: is sent again after a pause', () => {
    const bench = new Bench(NONE)
    bench.follow(FIRST)
    bench.put()
    bench.submitted({ kind: 'not-leader', isOver: false, mayLand: false, leader: undefined })
    bench.tick(LEADER_POLL_MS - 1)
    expect(bench.submits()).toEqual([])
    bench.tick(1)
    expect(bench.submits()).toEqual([A])
  })

  test('to a leader that is removed: waits for the next one, and is in doubt if there is none', () => {
    const bench = new Bench(NONE)
    bench.follow(FIRST)
    bench.put(200)
    bench.removeFirstVoter()
    bench.tick(200)
    expect(bench.results).toMatchObject([{ code: 'QUORATE_NOT_LEADER', outcome: 'unknown' }])
  })
})

describe('the leader', () => {
  test('its own call from before the election: is served afterwards', () => {
    const bench = new Bench(A)
    bench.put()
    bench.elect().readJournal()
    bench.promise()
    bench.accept()
    expect(bench.results).toMatchObject([{ kind: 'register', revision: 1 }])
  })

  test('more calls of others than inFlightMax: are refused until earlier ones have ended', () => {
    const bench = new Bench(A, { inFlightMax: 2 }).elect()
    for (let calls = 0; calls < 3; calls++) bench.submit()
    expect(bench.verdict()).toEqual([{ kind: 'overloaded' }])
    bench.readJournal()
    bench.promise()
    bench.accept()
    expect(bench.verdict()).toMatchObject([{ kind: 'verdict' }, { kind: 'verdict' }])
    bench.submit()
    expect(bench.verdict()).toEqual([])
  })

  test.for<readonly [string, boolean, Partial<Submit>, RegisterState]>([
    ['that it has applied', true, {}, UNWRITTEN],
    ['that was applied before', true, { op: 7, isRetry: true }, withChange(UNWRITTEN, SET.value, { op: 7, at: 5 })],
    ['that may be forgotten', true, { isRetry: true }, { ...UNWRITTEN, revision: 9, forgottenAt: 6 }],
    ['whose condition has failed', false, { operation: { ...SET, ifRevision: 4 } }, UNWRITTEN],
  ])('too few replicas store a call %s: it may take effect: %s', ([, mayLand, call, found]) => {
    const bench = new Bench(A).elect()
    bench.submit(call)
    bench.readJournal()
    bench.promise(found)
    for (const replica of [B, C]) bench.link(replica, false)
    expect(bench.verdict()).toEqual([{ kind: 'unavailable', mayLand }])
  })

  test('a call that an outdated round has stored: is told that it was applied, and not that another attempt was', () => {
    const bench = new Bench(A).elect()
    bench.submit({ op: 7 })
    bench.readJournal()
    bench.promise()
    bench.answer('accept', () => ({ kind: 'outdated', recoveryEpochs: [B, 1] }))
    bench.promise(withChange(UNWRITTEN, SET.value, { op: 7, at: 5 }))
    bench.accept()
    bench.answer('amend', () => ({ kind: 'accepted' }))
    expect(bench.verdict()).toMatchObject([{ verdict: { kind: 'applied', now: { revision: 1 } } }])
  })

  test('that is removed: resigns, and tells the calls that wait', () => {
    const bench = new Bench(A).elect()
    bench.submit()
    bench.removeFirstVoter()
    expect(bench.take('resign')).toHaveLength(3)
    expect(bench.verdict()).toMatchObject([{ kind: 'not-leader', isOver: true, mayLand: false }])
  })
})

test.for([
  { seatsMax: 2, campaigns: true },
  { seatsMax: 1, campaigns: false },
])('a new voter with seatsMax $seatsMax: sends calls on, and campaigns: $campaigns', ({ seatsMax, campaigns }) => {
  const bench = new Bench(D, { seatsMax })
  bench.follow(SECOND)
  bench.removeFirstVoter()
  bench.put()
  expect([bench.take('pre-vote').length > 0, bench.submits()]).toEqual([campaigns, [B]])
})
