/** In batches and as operations, the same calls have the same results and send the same requests. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { ordererOf } from '../../../../src/core/ap/coordinating-replica.ts'
import { BATCH_IDS } from '../../../../src/core/protocol/request-ids.ts'
import { NO_BALLOT } from '../../../../src/core/base/ballot.ts'
import { QuorateError } from '../../../../src/core/base/errors.ts'
import { adopt, membershipFor } from '../../../../src/core/model/membership/membership.ts'
import { PARTITIONS } from '../../../../src/core/model/membership/placement.ts'
import { clockContext, EMPTY_CONTEXT, withDot } from '../../../../src/core/model/records/causal-context.ts'
import { deltaOf, EMPTY_RECORD, mergeDotted } from '../../../../src/core/model/records/dotted-record.ts'
import { digestLww } from '../../../../src/core/model/records/lww-record.ts'
import { ABSENT } from '../../../../src/core/model/records/merge.ts'
import { PendingGet } from '../../../../src/core/fast-path/get-batch.ts'
import { PendingPut } from '../../../../src/core/fast-path/put-batch.ts'
import { PendingRegisterRead } from '../../../../src/core/fast-path/register-batch.ts'
import type {
  Accept,
  Answer,
  ReadRegister,
  Message,
  Assign,
  Prepare,
  Read,
  Replaces,
  Write,
} from '../../../../src/core/protocol/message.ts'
import type { LwwRecord, RegisterState } from '../../../../src/core/model/records/record.ts'
import { UNWRITTEN } from '../../../../src/core/model/paxos/register-state.ts'
import type { Keyspace } from '../../../../src/core/requests/keyspace.ts'
import type { Now, Step } from '../../../../src/core/protocol/step.ts'
import { holds } from '../../../support/property.ts'
import { HostedCoordinator, membersNamed } from '../host.ts'

const IDS = ['a', 'b', 'c']
const WALL = 1_700_000_000_000
const KEYS = 6
const BATCHED = [PendingPut, PendingGet, PendingRegisterRead]
/** Answers are overdue in multiples of five milliseconds: so mostly those to one call in a tick. */
const TICK_MS = 6

/** What a replica says to a request. */
type Says = 'done' | 'newer' | 'absent' | 'refuses' | 'ahead' | 'twice' | 'unflushed'

/** The cluster and its keyspaces. By default n is 3, and nothing is special. */
interface Setting {
  readonly n?: number
  readonly sloppy?: boolean
  /** The replicas that are stopping, and have passed their writes on. */
  readonly stopping?: readonly number[]
  /** Whether a former member may have the only copy of writes to any key. */
  readonly hasDebt?: boolean
}

const SETTINGS: Readonly<Record<string, Setting>> = {
  'n = 3': {},
  'n = 1': { n: 1 },
  sloppy: { sloppy: true },
  'sloppy, and two replicas stop': { sloppy: true, stopping: [0, 1] },
  'a debt': { hasDebt: true },
}
const LEVELS = [undefined, undefined, undefined, 'one', 'all', 'a and (b or c)'] as const

type Event =
  | {
      readonly kind: 'put' | 'get' | 'assign' | 'register-get'
      readonly timeoutMs: number
      readonly level?: (typeof LEVELS)[number]
      readonly replaces?: Replaces | undefined
    }
  /** A replica answers its oldest request for the key of this call. */
  | { readonly kind: 'answer'; readonly call: number; readonly replica: number; readonly says: Says }
  /** A replica answers all its oldest writes with one message, where the coordinator has asked for that. */
  | { readonly kind: 'join'; readonly replica: number }
  | { readonly kind: 'wait'; readonly ms: number }
  | { readonly kind: 'lose' | 'find' | 'stall'; readonly replica: number }
  | { readonly kind: 'cancel'; readonly call: number }

const replica = fc.integer({ min: 0, max: IDS.length - 1 })
const call = fc.integer({ min: 0, max: KEYS - 1 })
const SAYS: readonly Says[] = ['done', 'newer', 'absent', 'refuses', 'ahead', 'twice', 'unflushed']
const says = fc.constantFrom<Says>('done', 'done', 'done', ...SAYS)
const anyEvent: fc.Arbitrary<Event> = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constantFrom('put' as const, 'get' as const),
      timeoutMs: fc.constantFrom(40, 5_000),
      level: fc.constantFrom(...LEVELS),
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant('assign' as const),
      timeoutMs: fc.constantFrom(40, 5_000),
      level: fc.constantFrom(...LEVELS),
      replaces: fc.constantFrom(undefined, 'held' as const, 'current' as const),
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({ kind: fc.constant('register-get' as const), timeoutMs: fc.constantFrom(40, 5_000) }),
  },
  { weight: 18, arbitrary: fc.record({ kind: fc.constant('answer' as const), call, replica, says }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('join' as const), replica }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('wait' as const), ms: fc.constantFrom(5, 60, 700) }) },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constantFrom('lose' as const, 'find' as const, 'stall' as const), replica }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('cancel' as const), call }) },
)

type Asked = Read | Write | Assign | ReadRegister | Prepare | Accept
const ASKED: ReadonlySet<string> = new Set<Asked['kind']>([
  'read',
  'write',
  'assign',
  'read-register',
  'prepare',
  'accept',
])

function isAsked(message: Message): message is Asked {
  return ASKED.has(message.kind)
}

class Bench extends HostedCoordinator {
  /** What the last event led to. */
  sent: string[] = []
  ended: string[] = []
  /** How many calls have ended without an operation. */
  quick = 0
  /** Whether several calls acted in one tick. They do so in an order of their own, which changes whom the next one asks. */
  isMixed = false
  readonly #values: Keyspace
  readonly #siblings: Keyspace
  readonly #registers: Keyspace
  /** By replica: requests without an answer. */
  readonly #asked: Asked[][] = IDS.map(() => [])
  readonly #ids: number[] = []
  /**
   * The replicas and keys whose dots have come before their flush. Only a batch asks for that, so an operation that has
   * asked by itself sends such a replica the record too.
   */
  readonly #unflushed = new Set<string>()

  constructor(batches: boolean, { n = IDS.length, sloppy = false, stopping = [], hasDebt = false }: Setting = {}) {
    const { layout } = membersNamed()
    const members = layout.members.map((member, at) =>
      stopping.includes(at) ? { ...member, sync: 'done' as const } : member,
    )
    super({ monoMs: 1_000, wallMs: WALL, batches, unbatches: true, membership: membershipFor({ ...layout, members }) })
    this.#values = this.keyspaceOf('lww', { mode: 'ap', conflicts: 'lww', n, sloppy })
    this.#siblings = this.keyspaceOf('siblings', { mode: 'ap', conflicts: 'siblings', n, sloppy })
    this.#registers = this.keyspaceOf('registers', { mode: 'cp' })
    if (hasDebt) {
      const keys = [
        {
          keyspaces: [this.#values.storageId, this.#siblings.storageId],
          partitions: `0x${'f'.repeat(PARTITIONS / 4)}`,
        },
      ]
      adopt(this.membership, {
        ...this.membership.layout,
        fleet: { createdAt: 0, debts: [{ name: 'former-d', at: WALL, keys }] },
      })
    }
    for (const index of IDS.keys()) this.meet(index, { clock: 7 })
  }

  run(event: Event): void {
    this.sent = []
    this.ended = []
    for (let left = event.kind === 'wait' ? event.ms : TICK_MS; left > 0; left -= TICK_MS) this.#pass(TICK_MS)
    if (event.kind === 'put' || event.kind === 'get' || event.kind === 'assign' || event.kind === 'register-get')
      this.#call(event)
    else if (event.kind === 'answer') this.#answer(event)
    else if (event.kind === 'join') this.#join(event.replica)
    else if (event.kind === 'lose') {
      this.#asked[event.replica] = []
      this.link(event.replica, false)
    } else if (event.kind === 'find') this.meet(event.replica, { clock: 7 })
    else if (event.kind === 'stall') this.coordinator.peers.stalls(event.replica, true, this.monoMs)
    else if (event.kind === 'cancel' && this.#ids[event.call] !== undefined) {
      this.cancel(this.#ids[event.call])
    }
  }

  /** Time passes without a tick, and then each replica answers the first call, and what that asks next. */
  answerAfter(ms: number, what: Says, first = 0): void {
    this.monoMs += ms
    for (let at = first; at < first + 2 * IDS.length; at++)
      this.#answer({ kind: 'answer', call: 0, replica: at % IDS.length, says: what })
  }

  #pass(ms: number): void {
    this.wallMs = this.now.wallMs + ms
    const before = this.sent.length
    this.tick(ms)
    const keys = this.sent.slice(before).flatMap((message) => /"key":"\w+"/.exec(message)?.[0] ?? [])
    this.isMixed ||= new Set(keys).size > 1
  }

  #call({ kind, timeoutMs, level, replaces }: Extract<Event, { readonly level?: unknown }>): void {
    if (this.#ids.length === KEYS) return
    const tag = this.#ids.length
    const keyspace = kind === 'assign' ? this.#siblings : kind === 'register-get' ? this.#registers : this.#values
    const about = { tag, keyspace, key: `k${tag}`, timeoutMs, level }
    const value = Uint8Array.of(tag)
    const orderer = replaces === 'current' ? ordererOf(keyspace.listOf(about.key)) : undefined
    const put = { ...about, kind: 'put', value, replaces, orderer, mustRankHighest: replaces === 'current' } as const
    const looked = { ...about, kind: 'register-get', stale: false } as const
    const asked = kind === 'get' ? { ...about, kind } : kind === 'register-get' ? looked : put
    this.call(asked)
    this.#ids.push(this.callId)
  }

  #answer({ call: number, replica: index, says: what }: Extract<Event, { kind: 'answer' }>): void {
    const asked = this.#asked[index] as Asked[]
    const at = asked.findIndex(({ key }) => key === `k${number}`)
    const [request] = at < 0 ? [] : asked.splice(at, 1)
    if (request === undefined) return
    // The flush that follows is answered like a write.
    if (request.kind === 'assign' && what === 'unflushed') {
      asked.unshift({ ...request, ...FLUSH })
      this.#unflushed.add(`${index} ${request.key}`)
    }
    for (const answer of answersTo(request, what)) this.receive(answer, index)
  }

  #join(index: number): void {
    const asked = this.#asked[index] as Asked[]
    while (asked[0]?.kind === 'write') {
      const { id, round } = asked.shift() as Write
      let count = 1
      if (id >= BATCH_IDS) {
        while (asked[0]?.id === id + count && asked[0].kind === 'write') {
          asked.shift()
          count++
        }
      }
      const answer: Answer = { kind: 'written', id, round, ...(count > 1 && { count }) }
      this.receive(answer, index)
    }
  }

  protected override endTurn(step: Step, now: Now): void {
    super.endTurn(step, now)
    for (const [i, message] of (step.messages as Message[]).entries()) {
      const to = step.to[i] as number
      if (message.kind === 'write' && this.#unflushed.has(`${to} ${message.key}`)) continue
      if (isAsked(message)) this.#asked[to]?.push(message)
      this.sent.push(`${to} ${JSON.stringify({ ...message, id: 0 })}`)
    }
    for (const { tag, result } of step.replies) this.ended.push(`${String(tag)} ${shownResult(result)}`)
    this.quick += step.replies.filter(({ result }) => BATCHED.some((kind) => result instanceof kind)).length
  }
}

const RECORD: LwwRecord = {
  kind: 'lww',
  op: 5,
  at: WALL * 2 ** 10,
  by: 'b',
  value: Uint8Array.of(9),
  expires: undefined,
}

const FLUSH = { kind: 'write', record: EMPTY_RECORD, asOf: 0, repairs: false } as const

const BALLOT = { counter: 4, proposer: 2, step: 0 }
const STATE: RegisterState = {
  value: Uint8Array.of(8),
  revision: 3,
  operations: [6, WALL, 3],
  forgottenAt: 0,
  proposers: [2, 4],
  token: 0,
}

/** Both ballots and the state, with a later proposal, a promise beyond it, or nothing at all. */
function answersOfAcceptor(request: ReadRegister | Prepare | Accept, what: Says): Answer[] {
  const head = { id: request.id, round: request.round }
  if (what === 'refuses') return [{ kind: 'refused', ...head, code: 'overloaded', detail: '' }]
  const accepted = what === 'newer' ? { ...BALLOT, counter: 5 } : what === 'absent' ? NO_BALLOT : BALLOT
  const promised = what === 'ahead' ? { ...BALLOT, counter: 6 } : accepted
  const state = what === 'absent' ? UNWRITTEN : STATE
  if (request.kind === 'accept') return [{ kind: 'accepted', ...head }]
  if (request.kind === 'prepare') return [{ kind: 'promised', ...head, accepted, state }]
  const isOmitted = request.digest || what === 'absent'
  const answer = {
    kind: 'read-register-ok',
    ...head,
    promised,
    accepted,
    state: isOmitted ? undefined : state,
  } as const
  return what === 'twice' ? [answer, answer] : [answer]
}

function answersTo(request: Asked, what: Says): Answer[] {
  if (request.kind === 'read-register' || request.kind === 'prepare' || request.kind === 'accept') {
    return answersOfAcceptor(request, what)
  }
  const head = { id: request.id, round: request.round }
  if (request.kind === 'assign') return answersToAssign(request, what)
  if (request.kind === 'write' && request.record.kind === 'dotted') return answersToSibling(request, what)
  const record = what === 'newer' ? { ...RECORD, at: RECORD.at + 1 } : RECORD
  const told = { kind: 'read-answer', ...head, digest: digestLww(record), record } as const
  if (what === 'refuses') return [{ kind: 'refused', ...head, code: 'overloaded', detail: '' }]
  if (request.kind === 'read') {
    if (what === 'absent') return [{ ...told, digest: ABSENT, record: undefined }]
    const answer = request.digest ? { ...told, record: undefined } : told
    return what === 'twice' ? [answer, answer] : [answer]
  }
  // A write that would lose to one of a clock that was ahead learns of that one.
  if (what === 'ahead') return [told, { kind: 'refused', ...head, code: 'clock-ahead', detail: '' }]
  const beside = what === 'newer' ? clockContext(record) : undefined
  const answer = { kind: 'written', ...head, beside } as const
  return what === 'twice' ? [answer, answer] : [answer]
}

/** Tells the dot alone, with the write and what it replaces, or with a later write as well. */
function answersToAssign({ id, round, op, at, context, value }: Assign, what: Says): Answer[] {
  const head = { id, round }
  if (what === 'refuses') return [{ kind: 'refused', ...head, code: 'not-current', detail: '' }]
  if (what === 'absent') return [{ kind: 'refused', ...head, code: 'storage-full', detail: '' }]
  const dot = { actor: 9, counter: 3 }
  const delta = deltaOf({ op, at, by: 'x', value, context: withDot(context, { actor: 8, counter: 1 }) }, dot)
  const later = deltaOf({ op: op + 1, at, value, context: EMPTY_CONTEXT }, { actor: 9, counter: 4 })
  const records = {
    newer: delta,
    ahead: mergeDotted(delta, later),
    done: undefined,
    twice: undefined,
    unflushed: undefined,
  }
  const answer = {
    kind: 'assigned',
    ...head,
    ...dot,
    floor: what === 'twice' ? 2 : 0,
    record: records[what],
    isUnflushed: what === 'unflushed',
  } as const
  return what === 'twice' ? [answer, answer] : [answer]
}

function answersToSibling({ id, round }: Write, what: Says): Answer[] {
  const head = { id, round }
  if (what === 'refuses') return [{ kind: 'refused', ...head, code: 'overloaded', detail: '' }]
  const besides = { newer: { vector: [8, 4], cloud: [] }, absent: EMPTY_CONTEXT } as const
  const beside = what === 'newer' || what === 'absent' ? besides[what] : undefined
  const answer = { kind: 'written', ...head, beside } as const
  return what === 'twice' ? [answer, answer] : [answer]
}

/** A result with all that can be asked of it, and an error with what it says. */
function shownResult(result: unknown): string {
  if (result instanceof QuorateError) return JSON.stringify([result.message, result])
  const { kind, receipt, record, context, beside, isReported, value, revision, expires } = result as Record<
    string,
    unknown
  >
  const text = JSON.stringify({ kind, receipt, record, context, beside, isReported, value, revision, expires })
  // Only an operation has timed the dot of a replica that has yet to flush.
  return text.replaceAll(/("state":"silent"),"ms":\d+/g, '$1')
}

test.for(Object.entries(SETTINGS))(
  'any calls, answers, silences, stalls and lost links, %s: both paths end alike',
  async ([, setting]) => {
    let ended = 0
    await holds(
      fc.property(fc.array(anyEvent, { minLength: 10, maxLength: 60 }), (events) => {
        const [quick, general] = [new Bench(true, setting), new Bench(false, setting)]
        for (const event of events) {
          for (const bench of [quick, general]) bench.run(event)
          if (quick.isMixed || general.isMixed) return
          expect(quick.sent.toSorted()).toEqual(general.sent.toSorted())
          expect(quick.ended.toSorted()).toEqual(general.ended.toSorted())
          expect(quick.coordinator.inFlight).toBe(general.coordinator.inFlight)
          ended += quick.ended.length
        }
      }),
      { numRuns: 400 },
    )
    expect(ended).toBeGreaterThan(300)
  },
)

test.for(Object.entries(SETTINGS))(
  'each single call, %s: both paths end alike, whoever answers first and however late',
  ([, setting]) => {
    const calls = [...new Set(LEVELS)].flatMap((level): Event[] => {
      const about = { timeoutMs: 5_000, level }
      const writes = [undefined, 'held' as const, 'current' as const].map((replaces) => ({
        ...about,
        kind: 'assign' as const,
        replaces,
      }))
      return [{ ...about, kind: 'get' }, { ...about, kind: 'put' }, ...writes]
    })
    for (const made of calls)
      for (const first of IDS.keys())
        for (const isLate of [false, true])
          for (const what of ['done', 'unflushed'] as const) {
            const [quick, general] = [new Bench(true, setting), new Bench(false, setting)]
            for (const bench of [quick, general]) {
              bench.run(made)
              bench.answerAfter(isLate ? bench.coordinator.peers.stallMsMin : 3, what, first)
            }
            expect([quick.sent, quick.ended], JSON.stringify(made)).toEqual([general.sent, general.ended])
          }
  },
)

test('a read of a register, whatever two acceptors answer, in either order: ends as the general one does', () => {
  const all: readonly Says[] = ['done', 'newer', 'absent', 'refuses', 'ahead', 'twice']
  const orders = [[0, 1, 2] as const, [1, 0, 2] as const, [0, 2, 1] as const, [2, 0, 1] as const, [1, 2, 0] as const]
  const answer = (of: number, what: Says): Event => ({ kind: 'answer', call: 0, replica: of, says: what })
  let quick = 0
  for (const [one, other, third] of orders) {
    for (const first of all) {
      for (const second of all) {
        const rest = [one, other, third, one, other, third].map((of) => answer(of, 'done'))
        const events: Event[] = [
          { kind: 'register-get', timeoutMs: 40 },
          answer(one, first),
          answer(other, second),
          ...rest,
        ]
        const benches = [new Bench(true), new Bench(false)] as const
        for (const event of [...events, { kind: 'wait', ms: 60 } as const]) {
          for (const bench of benches) bench.run(event)
          expect(benches[0].sent.toSorted()).toEqual(benches[1].sent.toSorted())
          expect(benches[0].ended).toEqual(benches[1].ended)
          quick += event === events[2] ? benches[0].ended.length : 0
        }
      }
    }
  }
  expect(quick).toBeGreaterThan(8)
})

test('a write of a key with one replica: ends on the fast path with its dot', () => {
  const bench = new Bench(true, { n: 1 })
  bench.run({ kind: 'assign', timeoutMs: 40 })
  bench.answerAfter(3, 'done')
  expect(bench.quick).toBe(1)
})

test.for([
  ['put', 'done'],
  ['assign', 'done'],
  ['get', 'done'],
  ['get', 'absent'],
  ['register-get', 'done'],
] as const)('a %s that all answer with %s: ends on the fast path, alike, and not after its time', ([kind, what]) => {
  const [quick, general, late] = [new Bench(true), new Bench(false), new Bench(true)]
  for (const bench of [quick, general, late]) {
    bench.run({ kind, timeoutMs: 40 })
    bench.answerAfter(bench === late ? 40 : 3, what)
  }
  expect([quick.quick, general.quick, late.ended]).toEqual([1, 0, []])
  expect([quick.sent, quick.ended]).toEqual([general.sent, general.ended])
})

test.for(['one', 'all'] as const)('calls at the level %s: end on the fast path, and send the same', (level) => {
  for (const kind of ['assign', 'get'] as const) {
    const [quick, general] = [new Bench(true), new Bench(false)]
    for (const bench of [quick, general]) {
      bench.run({ kind, timeoutMs: 40, level })
      bench.answerAfter(3, 'done')
    }
    expect([quick.quick, quick.sent, quick.ended]).toEqual([1, general.sent, general.ended])
  }
})
