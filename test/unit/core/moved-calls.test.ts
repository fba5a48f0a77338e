/** Calls whose key gets another replica while they wait: they begin anew, as the same call. */
import { expect, test } from 'vitest'
import type { ClusterLayout } from '../../../src/core/model/membership/layout.ts'
import { adopt } from '../../../src/core/model/membership/membership.ts'
import type { Assign, Read, Write } from '../../../src/core/protocol/message.ts'
import type { RefusalCode } from '../../../src/core/protocol/refusal.ts'
import { resolveCore } from '../../../src/core/model/options/options.ts'
import type { Step } from '../../../src/core/protocol/step.ts'
import type { Level } from '../../../src/core/model/quorum/level.ts'
import { HostedCoordinator, type Input } from './host.ts'
import { added, copying, bootstrapped, joint, switched } from './layouts.ts'

const ADDED = 3
const KNOWN = added(bootstrapped('abc'), 'd')
const COPYING = copying(KNOWN, { holders: [0, 1, 2, ADDED] })
const JOINT = joint(COPYING)
const SWITCHED = switched(JOINT)

/** A client of three replicas, to which a fourth is added. */
class Bench extends HostedCoordinator {
  readonly #keyspace = this.keyspaceOf('carts', { mode: 'ap', conflicts: 'lww', n: 2, r: 2, w: 2 })
  readonly #registers = this.keyspaceOf('accounts', { mode: 'cp' })

  constructor() {
    super({ options: resolveCore({ heartbeatMs: 1_000 }), unbatches: true })
    this.#meetInOneTurn([0, 1, 2])
    this.learn(KNOWN)
    this.#meetInOneTurn([ADDED])
  }

  #meetInOneTurn(replicas: readonly number[]): void {
    this.act((now, step) => {
      for (const replica of replicas) {
        const pong = { kind: 'pong', sentAt: now.monoMs, clock: 0, incarnation: 100 + replica, run: 1 } as const
        this.coordinator.linked(replica, true, now, step)
        this.coordinator.receive(pong, replica, now, step)
      }
    })
  }

  /** Each turn takes a millisecond. */
  override act(input: Input): Step {
    this.monoMs += 1
    return super.act(input)
  }

  begin(call: { kind: 'get' | 'put'; key: string; level: Level | undefined }): { id: number; step: Step } {
    const step = this.call({ ...call, keyspace: this.#keyspace, tag: 'mine', value: Uint8Array.of(1) })
    return { id: this.callId, step }
  }

  learn(layout: ClusterLayout): Step {
    return this.act((now, step) => this.coordinator.reconfigured(adopt(this.membership, layout), now, step))
  }

  replicasOf(key: string): readonly number[] {
    return this.#keyspace.listOf(key).replicas
  }

  answer({ kind, id, round }: Read | Write, from: number): Step {
    const about = { id, round }
    const read = { kind: 'read-answer', ...about, digest: 0, record: undefined } as const
    const answer = kind === 'read' ? read : ({ kind: 'written', ...about } as const)
    return this.receive(answer, from)
  }

  /** A write of a keyspace with siblings that fails if the key has changed. */
  update(key: string): void {
    const keyspace = this.keyspaceOf('notes', { mode: 'ap' })
    const call = { kind: 'put', tag: 'mine', keyspace, key, value: null, replaces: 'current' } as const
    this.call(call)
  }

  refuse({ id, round }: Assign, from: number, code: RefusalCode): Step {
    return this.receive({ kind: 'refused', id, round, code, detail: '' }, from)
  }

  look(key: string, { stale }: { readonly stale: boolean }): void {
    const call = { kind: 'register-get', tag: 'mine', keyspace: this.#registers, key, stale } as const
    this.call(call)
  }

  watch(key: string): void {
    const plan = { keyspace: this.#keyspace, prefix: key, isKey: true }
    this.act((now, step) => this.coordinator.listeners.open('mine', plan, now, step))
  }
}

/** What was sent, by replica. */
function sentIn({ to, messages }: Step): Map<number, Read | Write> {
  const pairs = messages.flatMap((message, at) => {
    return message.kind === 'read' || message.kind === 'write' ? [[to[at] as number, message] as const] : []
  })
  return new Map(pairs)
}

const KEYS = Array.from({ length: 60 }, (_, at) => `k${at}`)

test.for<readonly ['get' | 'put', Level | undefined]>([
  ['get', undefined],
  ['get', 'all'],
  ['put', undefined],
  ['put', 2],
])('a %s at level %s: asks the present replicas as the same call', ([kind, level]) => {
  const bench = new Bench()
  const calls = new Map(
    KEYS.map((key) => [key, { before: bench.replicasOf(key), ...bench.begin({ kind, key, level }) }]),
  )
  expect(sentIn(bench.learn(COPYING)).size).toBe(0)
  // It has slept through the step with both quorums.
  const step = bench.learn(SWITCHED)
  const moved = [...calls].filter(([key]) => bench.replicasOf(key).includes(ADDED))
  expect(moved.length).toBeGreaterThan(10)
  const again = step.messages.filter((message) => message.kind === 'read' || message.kind === 'write')
  expect(new Set(again.map(({ key }) => key))).toEqual(new Set(KEYS))

  const [[key, { step: first, id }]] = moved as [(typeof moved)[0]]
  const mine = again.filter((message) => message.key === key)
  expect(mine).toHaveLength(2)
  const [earlier] = sentIn(first).values()
  if (kind === 'put') expect((mine[0] as Write).record).toEqual((earlier as Write).record)
  const [one, other] = bench.replicasOf(key) as [number, number]
  expect(bench.answer(mine[0] as Read | Write, one).replies).toEqual([])
  expect(bench.answer(mine[1] as Read | Write, other).replies).toMatchObject([{ tag: 'mine', result: { kind } }])
  expect(bench.cancel(id).replies).toEqual([])
  const second = (moved[1] as (typeof moved)[0])[1]
  expect(bench.cancel(second.id).replies).toMatchObject([{ tag: 'mine', result: { code: 'QUORATE_ABORTED' } }])
})

/** A key of which the added member becomes a replica. */
function movingKey(): string {
  const bench = new Bench()
  bench.learn(JOINT)
  return KEYS.find((key) => bench.replicasOf(key).includes(ADDED)) as string
}

test('calls when both quorums begin to count: only those of keys that move begin anew', () => {
  const bench = new Bench()
  for (const key of KEYS) bench.begin({ kind: 'put', key, level: undefined })
  bench.learn(COPYING)
  const again = bench.learn(JOINT).messages.flatMap((message) => (message.kind === 'write' ? [message.key] : []))
  expect(new Set(again)).toEqual(new Set(KEYS.filter((key) => bench.replicasOf(key).includes(ADDED))))
})

test('a put while its key moves: needs its quorum before and after, and goes on when the move is over', () => {
  const [bench, key] = [new Bench(), movingKey()]
  bench.learn(COPYING)
  const before = bench.replicasOf(key)
  bench.learn(JOINT)
  const [write] = sentIn(bench.begin({ kind: 'put', key, level: undefined }).step).values()
  expect(before.flatMap((from) => bench.answer(write as Write, from).replies)).toEqual([])
  expect(sentIn(bench.learn(SWITCHED)).size).toBe(0)
  expect(bench.answer(write as Write, ADDED).replies).toMatchObject([{ result: { kind: 'put' } }])
})

/** The replicas answer a later ping, so the answers that a write waits for before it begins anew will not come. */
function afterLostAnswers(host: HostedCoordinator, replicas: readonly number[], firstIncarnation = 1): Step {
  host.monoMs += 800
  for (const replica of replicas) host.pong(replica, { incarnation: firstIncarnation + replica })
  return host.tick(1)
}

test('an update that is begun anew because its key moves, and finds the key changed: has no effect', () => {
  const bench = new Bench()
  bench.update(movingKey())
  bench.learn(COPYING)
  expect(bench.learn(JOINT).messages).toEqual([])
  const { messages, to } = afterLostAnswers(bench, [0, 1, 2, ADDED], 100)
  expect(messages.filter(({ kind }) => kind !== 'ping')).toMatchObject([{ kind: 'assign', again: true }])
  const { replies } = bench.refuse(messages.at(-1) as Assign, to.at(-1) as number, 'not-current')
  expect(replies).toMatchObject([{ result: { code: 'QUORATE_CONDITION_FAILED', outcome: 'none' } }])
})

test('a watcher of a key that moves: listens to its present replicas', () => {
  const [bench, key] = [new Bench(), movingKey()]
  bench.watch(key)
  bench.learn(COPYING)
  const { to, messages } = bench.learn(JOINT)
  expect(to.filter((_, at) => messages[at]?.kind === 'watch')).toEqual(bench.replicasOf(key))
})

test('a put that is acknowledged by a member without its key: does not count that one', () => {
  const bench = new Bench()
  const [write] = sentIn(bench.begin({ kind: 'put', key: 'k', level: undefined }).step).values()
  const steps = [ADDED, ...bench.replicasOf('k')].map((from) => bench.answer(write as Write, from))
  expect(steps.map(({ replies }) => replies)).toMatchObject([[], [], [{ result: { receipt: { reached: 2 } } }]])
})

test.for([
  { stale: false, sends: ['prepare', 'prepare'] },
  { stale: true, sends: [] },
])('a read of a register with stale $stale, when keys have moved: sends $sends', ({ stale, sends }) => {
  const bench = new Bench()
  bench.look(movingKey(), { stale })
  bench.learn(COPYING)
  expect(bench.learn(JOINT).messages.map(({ kind }) => kind)).toEqual(sends)
})

test('a write that the replica of this process has not answered: may still get its dot there after a move', () => {
  const host = new HostedCoordinator({ name: 'a', local: 0, boot: { incarnation: 1, run: 1 }, unbatches: true })
  const learn = (layout: ClusterLayout): Step =>
    host.act((now, step) => host.coordinator.reconfigured(adopt(host.membership, layout), now, step))
  learn(KNOWN)
  for (const replica of [1, 2, ADDED]) host.meet(replica)
  const keyspace = host.keyspaceOf('notes', { mode: 'ap' })
  const assignsIn = ({ messages }: Step): Assign[] => messages.filter((message) => message.kind === 'assign')
  const first = KEYS.flatMap((key) => assignsIn(host.call({ kind: 'put', tag: key, keyspace, key, value: null })))
  learn(COPYING)
  learn(JOINT)
  const again = assignsIn(afterLostAnswers(host, [1, 2, ADDED]))
  expect(again.length).toBeGreaterThan(0)
  // A mark for a dot that may be lost would make the replica refuse a write that it does not know.
  for (const { key, op } of again) expect(op).toBe(first.find((one) => one.key === key)?.op)
})
