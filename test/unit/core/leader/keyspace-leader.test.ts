/** The leader of a keyspace with one acceptor: its rounds, the order of calls, retries, and keys that have to make room. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { UpdateBallots } from '../../../../src/core/model/paxos/update-ballots.ts'
import { membershipOf } from '../../../../src/core/model/membership/membership.ts'
import { Peers } from '../../../../src/core/peers/peers.ts'
import type { Seat } from '../../../../src/core/elections/campaigns.ts'
import { KeyspaceLeader } from '../../../../src/core/leader/keyspace-leader.ts'
import type { LeaderCall } from '../../../../src/core/leader/leader-entry.ts'
import type { Accept, Prepare } from '../../../../src/core/protocol/message.ts'
import { resolveCore, resolveKeyspace } from '../../../../src/core/model/options/options.ts'
import { isJournalKey, slotKey } from '../../../../src/core/model/records/journal-key.ts'
import type { RegisterRecord } from '../../../../src/core/model/records/record.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import { accept, EMPTY_REGISTER, prepare } from '../../../../src/core/model/paxos/acceptor.ts'
import type { RegisterChange } from '../../../../src/core/model/paxos/change.ts'
import { packValues } from '../../../../src/core/model/paxos/joined-registers.ts'
import type { Proposal } from '../../../../src/core/registers/proposal.ts'
import { REMEMBERED_STAMPS } from '../../../../src/core/model/paxos/register-state.ts'
import { Keyspace } from '../../../../src/core/requests/keyspace.ts'
import { Turn } from '../../../../src/core/requests/turn.ts'
import { WriteClock } from '../../../../src/core/requests/write-clock.ts'
import { holds } from '../../../support/property.ts'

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
  readonly change?: RegisterChange
  readonly isRetry?: boolean
}

interface Result {
  /** What the leader has answered. */
  kind?: string
  /** Set when the caller no longer waits. */
  isOver?: boolean
}

class Bench {
  readonly records = new Map<string, RegisterRecord>()
  /** The requests that the acceptor has got. */
  readonly asked: string[] = []
  resignations = 0
  readonly #step = new Step()
  readonly #requests: { readonly proposal: Proposal; readonly request: Prepare | Accept }[] = []
  readonly #peers = new Peers({ membership, local: 0, boot: undefined, options })
  readonly #leader: KeyspaceLeader

  constructor(tables = new Set<KeyspaceLeader>()) {
    this.#leader = new KeyspaceLeader({
      keyspace: new Keyspace(resolveKeyspace('k', { mode: 'cp', leader: true }, membership), {
        membership,
        zone: '',
        timeoutMs: 1,
      }),
      seat: { proposer: 1, candidate: { leads: () => true, generation: 1 } } as unknown as Seat,
      valueBytesMax: options.valueBytesMax,
      local: 0,
      clockOffsets: { expiredUpToMs: ({ wallMs }) => wallMs },
      run: (proposal) => this.#turn(proposal, (turn) => proposal.begin(turn)),
      drop: () => {},
      resign: () => void this.resignations++,
      tables,
    })
  }

  call({ op, at = op, key = 'a', others, change = SET, isRetry = false }: Asked): Result {
    const result: Result = {}
    const attempt = { op, at, isRetry, change, proposed: undefined }
    const call: LeaderCall = {
      key,
      others,
      attempt,
      get isRetry() {
        return attempt.isRetry
      },
      set isRetry(is) {
        attempt.isRetry = is
      },
      get isOver() {
        return result.isOver === true
      },
      proposed: () => {},
      failed: (why) => void (result.kind = why),
      respond: ({ kind }) => void (result.kind = kind),
    }
    this.#leader.serve(call, NOW, this.#step)
    return result
  }

  /**
   * The acceptor answers until no request for these keys is left. With `isLost` it answers one, and that does not arrive.
   * With `isOutdated` it answers one, and the round has ended as `outdated` before.
   */
  answer(isAnswered: (key: string) => boolean = () => true, { isLost = false, isOutdated = false } = {}): void {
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
      const answer = { ...after.record, kind, id: 0, round: request.round } as const
      this.asked.push(`${request.kind} ${request.key}`)
      if (isOutdated) return proposal.ended({ kind: 'proposal', end: 'outdated' }, NOW, this.#step)
      this.#turn(proposal, (turn) => (isLost ? proposal.lost(0, turn) : proposal.receive(0, answer, turn)))
      if (isLost) return
    }
  }

  #turn(proposal: Proposal, take: (turn: Turn) => void): void {
    const [turn, step] = [
      new Turn({ ballots: new UpdateBallots(), peers: this.#peers, clock: new WriteClock(options) }),
      new Step(),
    ]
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
] as const)('%s of one key that began in any order, and their retries: each is applied once', async ([, what]) => {
  const step = fc.record({
    // Most are so far apart that the state lists only its last sixteen.
    at: fc.integer({ min: 1, max: 20 }),
    retriesBack: fc.nat(24),
    isAnswered: fc.nat(30).map((drawn) => drawn === 15),
  })
  await holds(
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

/** A leader that has written these keys once. */
function knowing(...keys: readonly string[]): Bench {
  const bench = new Bench()
  for (const [i, key] of keys.entries()) bench.call({ op: 100 + i, key })
  bench.answer()
  bench.asked.length = 0
  return bench
}

test('a change of a key that the leader knows: takes one round trip', () => {
  const bench = knowing('a')
  const change = bench.call({ op: 1 })
  bench.answer()
  expect([change.kind, bench.asked]).toEqual(['applied', ['accept a']])
})

test('a change that was stored, and whose answer was lost: the next one builds on it', () => {
  const bench = knowing('a')
  const lost = bench.call({ op: 1 })
  bench.answer(() => true, { isLost: true })
  const next = bench.call({ op: 2, change: { ...SET, ifRevision: 2 } })
  bench.answer()
  expect([lost.kind, next.kind]).toEqual(['unavailable', 'applied'])
})

test.for([undefined, 2])(
  'a change with ifRevision %s that an outdated round has stored, and no longer lists: is in doubt, and applied once',
  (ifRevision) => {
    const bench = knowing('a')
    // The round of this one is under way, so the others share the next.
    bench.call({ op: 50 })
    const first = bench.call({ op: 1, at: 200, change: { ...SET, ifRevision } })
    const later = Array.from({ length: 16 }, (_, i) => bench.call({ op: 2 + i, at: 201 + REMEMBERED_STAMPS }))
    bench.answer(() => bench.asked.length === 0)
    bench.answer(() => true, { isOutdated: true })
    bench.answer()
    expect([first.kind, ...new Set(later.map(({ kind }) => kind))]).toEqual(['forgotten', 'repeated'])
    expect(bench.records.get('a')?.state.revision).toBe(19)
  },
)

test('two attempts in one round, and a change between them that meets their condition: both fail', () => {
  const bench = knowing('a')
  const attempt = { op: 2, change: { ...SET, ifRevision: 3 } }
  const results = [{ op: 1 }, attempt, { op: 3 }, { ...attempt, isRetry: true }].map((asked) => bench.call(asked))
  bench.answer()
  expect(results.map(({ kind }) => kind)).toEqual(['applied', 'condition-failed', 'applied', 'condition-failed'])
  expect(bench.records.get('a')?.state.revision).toBe(3)
})

test('a further retry of a change whose condition has failed: learns of the condition too', () => {
  const bench = knowing('a')
  const kinds = [1, 2].map(() => {
    const result = bench.call({ op: 2, change: { ...SET, ifRevision: 0 }, isRetry: true })
    bench.answer()
    return result.kind
  })
  expect(kinds).toEqual(['condition-failed', 'condition-failed'])
})

test('an applied change, and more failed retries than the leader remembers: settling finds the change', () => {
  const bench = knowing('a')
  bench.call({ op: 1, at: 200 })
  bench.answer()
  for (let op = 2; op < 70_000; op++) bench.call({ op, at: 200 + op, change: { ...SET, ifRevision: 0 }, isRetry: true })
  bench.answer()
  const settled = bench.call({ op: 1, at: 200, change: { kind: 'cancel' }, isRetry: true })
  bench.answer()
  expect(settled.kind).toBe('repeated')
})

test('an attempt that arrives while its retry fails, after a change that meets its condition: is cancelled', () => {
  const bench = knowing('a')
  const attempt = { op: 2, change: { ...SET, ifRevision: 3 } }
  // The round of the first is under way, so the other two share the next.
  const results = [{ op: 1 }, { ...attempt, isRetry: true }, { op: 3 }].map((asked) => bench.call(asked))
  bench.answer(() => bench.asked.length === 0)
  results.push(bench.call(attempt))
  expect(results.map(({ kind }) => kind)).toEqual(['applied', undefined, undefined, undefined])
  bench.answer()
  expect(results.map(({ kind }) => kind)).toEqual(['applied', 'condition-failed', 'applied', 'cancelled'])
  expect(bench.records.get('a')?.state.revision).toBe(3)
})

test('a journal that cannot be decoded: the leader resigns, and tells the calls that wait', () => {
  const bench = new Bench()
  const state = { ...EMPTY_REGISTER.state, value: packValues([VALUE]), revision: 1 }
  bench.records.set(slotKey(0), { ...EMPTY_REGISTER, accepted: { counter: 0, proposer: 9, step: 1 }, state })
  const change = bench.call({ op: 1 })
  expect(() => bench.answer()).toThrow(SyntaxError)
  expect([bench.resignations, change.kind]).toEqual([1, 'not-leader'])
})

test('a read of the journal: is answered once the registers have all that was committed', () => {
  const bench = knowing('a', 'b')
  const transaction = bench.call({ ...TRANSACTION, op: 1 })
  bench.answer(isJournalKey)
  const read = bench.call({ op: 0, key: slotKey(0), change: { kind: 'read' } })
  bench.answer((key) => key !== 'b')
  expect([transaction.kind, read.kind]).toEqual(['applied', undefined])
  bench.answer()
  expect(read.kind).toBe('read')
})

test('a transaction that shares a key with one that waits: comes after it', () => {
  const bench = knowing('a', 'c')
  const results = [bench.call({ ...TRANSACTION, op: 1 }), bench.call({ ...TRANSACTION, op: 2, others: ['c'] })]
  bench.answer((key) => key !== 'b')
  expect(results).toEqual([{}, {}])
  bench.answer()
  expect(results).toEqual([{ kind: 'applied' }, { kind: 'applied' }])
})

test('transactions of a key that cannot be read, one of them given up: the one behind them goes on', () => {
  const bench = knowing('a')
  const first = bench.call({ ...TRANSACTION, op: 1 })
  bench.call({ ...TRANSACTION, op: 2 }).isOver = true
  const last = bench.call({ ...TRANSACTION, op: 3, others: ['c'] })
  bench.answer((key) => key === 'b', { isLost: true })
  bench.answer()
  expect([first.kind, last.kind]).toEqual(['unavailable', 'applied'])
})

test('large transactions: share no journal entry beyond valueBytesMax, and one that is larger by itself fails', () => {
  const bench = new Bench()
  const results = [0.4, 0.4, 0.4, 1].map((share, i) => {
    const value = packValues([new Uint8Array(Math.floor(share * options.valueBytesMax)), VALUE])
    return bench.call({ op: 1 + i, others: ['b'], change: { ...SET, value } })
  })
  bench.answer()
  expect(results.map(({ kind }) => kind)).toEqual(['applied', 'applied', 'applied', 'too-large'])
  const entries = [...bench.records].filter(([key, { state }]) => isJournalKey(key) && state.value !== null)
  expect(entries.reduce((sum, [, { state }]) => sum + state.revision, 0)).toBe(2)
})

test('two leaders of one process with 40 MB each: share one limit, so the first reads its oldest key again', () => {
  const tables = new Set<KeyspaceLeader>()
  const [first, second] = [new Bench(tables), new Bench(tables)]
  const change = { ...SET, value: new Uint8Array(1_000_000) }
  for (const bench of [first, second]) {
    for (let op = 1; op <= 40; op++) {
      bench.call({ op, key: `k${op}`, change })
      bench.answer()
    }
  }
  first.asked.length = 0
  first.call({ op: 41, key: 'k1' })
  first.answer()
  expect(first.asked).toEqual(['prepare k1', 'accept k1'])
})
