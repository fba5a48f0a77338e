/** The leader of a keyspace with one acceptor: retries among many other changes, and keys that have to make room. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { membershipOf } from '../../../src/core/model/membership/membership.ts'
import { Peers } from '../../../src/core/peers/peers.ts'
import type { Seat } from '../../../src/core/elections/campaigns.ts'
import { KeyspaceLeader } from '../../../src/core/leader/keyspace-leader.ts'
import type { Accept, Prepare } from '../../../src/core/protocol/message.ts'
import { resolveCore, resolveKeyspace } from '../../../src/core/model/options/options.ts'
import type { RegisterRecord } from '../../../src/core/model/records/record.ts'
import { Step } from '../../../src/core/protocol/step.ts'
import { accept, EMPTY_REGISTER, prepare } from '../../../src/core/model/paxos/acceptor.ts'
import type { Change } from '../../../src/core/model/paxos/change.ts'
import { packValues } from '../../../src/core/model/paxos/joined-registers.ts'
import type { Proposal } from '../../../src/core/registers/proposal.ts'
import { REMEMBERED_STAMPS } from '../../../src/core/model/paxos/register-state.ts'
import { Keyspace } from '../../../src/core/requests/keyspace.ts'
import { Turn } from '../../../src/core/requests/turn.ts'
import { WriteClock } from '../../../src/core/requests/write-clock.ts'
import { holds } from '../../property.ts'

const NOW = { monoMs: 0, wallMs: 0 }
const membership = membershipOf([{ id: 'a', zone: '' }])
const options = resolveCore({})
const VALUE = Uint8Array.of(1)
const SET = { kind: 'set', value: VALUE, ifRevision: undefined } as const
const TRANSACTION = { others: ['b'], change: { ...SET, value: packValues([VALUE, VALUE]) } }

interface Asked {
  readonly op: number
  readonly at?: number
  readonly key?: string
  readonly others?: readonly string[]
  readonly change?: Change
  readonly isRetry?: boolean
}

class Bench {
  readonly records = new Map<string, RegisterRecord>()
  readonly #step = new Step()
  readonly #requests: { readonly proposal: Proposal; readonly request: Prepare | Accept }[] = []
  readonly #peers = new Peers({ membership, local: 0, life: undefined, options })
  readonly #leader = new KeyspaceLeader({
    keyspace: new Keyspace(resolveKeyspace('k', { mode: 'cp', leader: true }, membership), {
      membership,
      zone: '',
      timeoutMs: 1,
    }),
    seat: { proposer: 1, candidate: { leads: () => true, generation: 1 } } as unknown as Seat,
    valueBytesMax: options.valueBytesMax,
    local: 0,
    run: (proposal) => this.#turn(proposal, (turn) => proposal.begin(turn)),
    drop: () => {},
    resign: () => {},
  })

  /** The result gets its `kind` when the leader has answered. */
  call({ op, at = op, key = 'a', others, change = SET, isRetry = false }: Asked): { kind?: string } {
    const result: { kind?: string } = {}
    const attempt = { op, at, isRetry, change, proposed: undefined }
    const failed = (why: string): void => void (result.kind = why)
    const call = { key, others, attempt, isRetry, isOver: false, proposed: () => {}, failed }
    this.#leader.serve({ ...call, told: ({ kind }) => void (result.kind = kind) }, NOW, this.#step)
    return result
  }

  /** The acceptor answers until no request for these keys is left. */
  answer(isAnswered: (key: string) => boolean = () => true): void {
    for (;;) {
      const at = this.#requests.findIndex(({ request }) => isAnswered(request.key))
      const [next] = at < 0 ? [] : this.#requests.splice(at, 1)
      if (next === undefined) return
      const { proposal, request } = next
      const before = this.records.get(request.key) ?? EMPTY_REGISTER
      const after = request.kind === 'prepare' ? prepare(before, request.ballot) : accept(before, request)
      if (after.kind === 'preempted') throw new Error('the leader has preempted itself')
      this.records.set(request.key, after.record)
      const kind = request.kind === 'prepare' ? 'promised' : 'accepted'
      this.#turn(proposal, (turn) => proposal.receive(0, { ...after.record, kind, id: 0, round: request.round }, turn))
    }
  }

  #turn(proposal: Proposal, take: (turn: Turn) => void): void {
    const [turn, step] = [new Turn({ peers: this.#peers, clock: new WriteClock(options) }), new Step()]
    turn.start(proposal, NOW, step)
    take(turn)
    for (const request of step.messages) this.#requests.push({ proposal, request: request as Prepare | Accept })
    if (turn.result !== undefined) proposal.ended(turn.result, NOW, this.#step)
  }
}

test.for([
  ['puts', {}],
  ['deletes', { change: { ...SET, value: null } }],
  ['transactions', TRANSACTION],
] as const)('%s of one key that began in any order, and their retries: each is applied once', ([, what]) => {
  const step = fc.record({
    // Most are so far apart that the state lists only its last sixteen.
    at: fc.integer({ min: 1, max: 20 }),
    retriesBack: fc.nat(24),
    isAnswered: fc.nat(30).map((drawn) => drawn === 15),
  })
  holds(
    fc.property(fc.array(step, { minLength: 80, maxLength: 80 }), fc.nat(4), (steps, gap) => {
      const bench = new Bench()
      bench.call({ ...what, op: 1_000 })
      bench.answer()
      const calls = steps.map(({ at }, i) => ({ ...what, op: 1 + i, at: (i + at) * REMEMBERED_STAMPS }))
      const retries = steps.flatMap(({ retriesBack, isAnswered }, i) => {
        bench.call(calls[i] as Asked)
        if (isAnswered) bench.answer()
        return i % (1 + gap) === 0
          ? [bench.call({ ...(calls[Math.max(0, i - retriesBack)] as Asked), isRetry: true })]
          : []
      })
      bench.answer()
      expect(new Set(retries.map(({ kind }) => kind))).toEqual(new Set(['repeated']))
      expect(bench.records.get('a')?.state.revision).toBe(1 + steps.length)
    }),
    { numRuns: 30 },
  )
})

test('a retry in the same round as a restore before it: its outcome is unknown', () => {
  const bench = new Bench()
  bench.call({ op: 1 })
  bench.answer()
  bench.call({ op: 2 })
  bench.call({ op: 10, change: { kind: 'restore', value: VALUE, revision: 50 } })
  const retry = bench.call({ op: 5, isRetry: true })
  bench.answer()
  expect(retry.kind).toBe('forgotten')
})

test('a transaction that waits while other keys fill the memory: a change of one of its keys comes after it', () => {
  const bench = new Bench()
  bench.call({ op: 1 })
  bench.answer()
  const transaction = bench.call({ ...TRANSACTION, op: 2 })
  const large = { ...SET, value: new Uint8Array(1_000_000) }
  for (let op = 10; op < 110; op++) {
    bench.call({ op, key: `large-${op}`, change: large })
    bench.answer((key) => key !== 'b')
  }
  bench.answer((key) => key === 'b')
  const change = bench.call({ op: 200, change: { ...SET, ifRevision: 1 } })
  bench.answer()
  expect([transaction.kind, change.kind]).toEqual(['applied', 'condition-failed'])
  // The first of the others has made room, and is read again.
  const read = bench.call({ op: 0, key: 'large-10', change: { kind: 'read' } })
  expect(read.kind).toBeUndefined()
  bench.answer()
  expect(read.kind).toBe('read')
})
