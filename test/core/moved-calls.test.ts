/** Calls whose key gets another replica while they wait: they begin anew, as the same call. */
import { expect, test } from 'vitest'
import { Random } from '../../src/core/base/random.ts'
import { Additions, type Progress } from '../../src/core/model/membership/additions.ts'
import { membershipOf } from '../../src/core/model/membership/membership.ts'
import { Coordinator } from '../../src/core/coordinator/coordinator.ts'
import type { Read, Write } from '../../src/core/protocol/message.ts'
import { resolveCore, resolveKeyspace } from '../../src/core/model/options/options.ts'
import { Step } from '../../src/core/protocol/step.ts'
import type { Level } from '../../src/core/model/quorum/level.ts'
import type { Call } from '../../src/core/requests/coordinator-calls.ts'
import type { Keyspace } from '../../src/core/requests/keyspace.ts'

const ADDED = 3

/** A client of three replicas, to which a fourth is added. */
class Bench {
  readonly #coordinator: Coordinator
  readonly #keyspace: Keyspace
  readonly #registers: Keyspace
  readonly #additions: Additions
  #monoMs = 100

  constructor() {
    const membership = membershipOf(['a', 'b', 'c'].map((id) => ({ id, zone: '' })))
    const place = { name: 'client', membership, local: -1, life: undefined, zone: '' }
    const options = resolveCore({ heartbeatMs: 1_000 })
    this.#coordinator = new Coordinator({ ...place, options, random: new Random(1) })
    const carts = resolveKeyspace('carts', { mode: 'ap', conflicts: 'lww', n: 2, r: 2, w: 2 }, membership)
    this.#keyspace = this.#coordinator.keyspace(carts)
    this.#registers = this.#coordinator.keyspace(resolveKeyspace('accounts', { mode: 'cp' }, membership))
    this.#additions = new Additions(membership)
    this.step((step) => {
      for (const replica of [0, 1, 2]) this.#meet(replica, step)
    })
    const learnt = this.#additions.learn([{ id: 'd', zone: '', url: '', stage: 'known' }])
    this.step((step) => {
      for (const advance of learnt) this.#coordinator.advanced(advance, this.#now, step)
      this.#meet(ADDED, step)
    })
  }

  get #now(): { monoMs: number; wallMs: number } {
    return { monoMs: this.#monoMs, wallMs: Date.UTC(2026, 0, 1) + this.#monoMs }
  }

  #meet(replica: number, step: Step): void {
    const pong = { kind: 'pong', sentAt: this.#monoMs, clock: 0, incarnation: 100 + replica, run: 1 } as const
    this.#coordinator.linked(replica, true, this.#now, step)
    this.#coordinator.receive(pong, replica, this.#now, step)
  }

  step(run: (step: Step) => void): Step {
    this.#monoMs += 1
    const step = new Step()
    run(step)
    step.unfold()
    return step
  }

  call(call: { kind: 'get' | 'put'; key: string; level: Level | undefined }): { id: number; step: Step } {
    let id = 0
    const whole = { ...call, keyspace: this.#keyspace, tag: 'mine', value: Uint8Array.of(1) } as Call
    const step = this.step((effects) => (id = this.#coordinator.call(whole, this.#now, effects)))
    return { id, step }
  }

  advance(stage: Progress): Step {
    const learnt = this.#additions.learn(this.#additions.advanced({ member: ADDED, stage }))
    return this.step((step) => {
      for (const advance of learnt) this.#coordinator.advanced(advance, this.#now, step)
    })
  }

  replicasOf(key: string): readonly number[] {
    return this.#keyspace.listOf(key).replicas
  }

  answer({ kind, id, round }: Read | Write, from: number): Step {
    const about = { id, round }
    const read = { kind: 'read-answer', ...about, digest: 0, record: undefined } as const
    const answer = kind === 'read' ? read : ({ kind: 'written', ...about } as const)
    return this.step((step) => this.#coordinator.receive(answer, from, this.#now, step))
  }

  look(key: string, { stale }: { readonly stale: boolean }): void {
    const call = { kind: 'look', tag: 'mine', keyspace: this.#registers, key, stale } as const
    this.step((step) => this.#coordinator.call(call, this.#now, step))
  }

  watch(key: string): void {
    const plan = { keyspace: this.#keyspace, prefix: key, isKey: true }
    this.step((step) => this.#coordinator.listeners.open('mine', plan, this.#now, step))
  }

  cancel(id: number): Step {
    return this.step((step) => this.#coordinator.cancel(id, this.#now, step))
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
    KEYS.map((key) => [key, { before: bench.replicasOf(key), ...bench.call({ kind, key, level }) }]),
  )
  expect(sentIn(bench.advance('placed')).size).toBe(0)
  bench.advance('closed')
  const step = bench.advance('joined')
  const moved = [...calls].filter(([key]) => bench.replicasOf(key).includes(ADDED))
  expect(moved.length).toBeGreaterThan(10)
  const again = step.messages.filter((message) => message.kind === 'read' || message.kind === 'write')
  expect(new Set(again.map(({ key }) => key))).toEqual(new Set(moved.map(([key]) => key)))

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
  bench.advance('placed')
  return KEYS.find((key) => bench.replicasOf(key).includes(ADDED)) as string
}

test('a watcher of a key that moves: listens to its present replicas', () => {
  const [bench, key] = [new Bench(), movingKey()]
  bench.watch(key)
  bench.advance('placed')
  const { to, messages } = bench.advance('closed')
  expect(to.filter((_, at) => messages[at]?.kind === 'watch')).toEqual(bench.replicasOf(key))
})

test('a put that is acknowledged by a member without its key: does not count that one', () => {
  const bench = new Bench()
  const [write] = sentIn(bench.call({ kind: 'put', key: 'k', level: undefined }).step).values()
  const steps = [ADDED, ...bench.replicasOf('k')].map((from) => bench.answer(write as Write, from))
  expect(steps.map(({ replies }) => replies)).toMatchObject([[], [], [{ result: { receipt: { reached: 2 } } }]])
})

test.for([
  { stale: false, sends: ['prepare', 'prepare'] },
  { stale: true, sends: [] },
])('a read of a register with stale $stale, when keys have moved: sends $sends', ({ stale, sends }) => {
  const bench = new Bench()
  bench.look('k', { stale })
  bench.advance('placed')
  expect(bench.advance('closed').messages.map(({ kind }) => kind)).toEqual(sends)
})
