/** Calls that begin in one turn: which share a message, in which order they leave, and which answers end them. */
import { describe, expect, test, vi } from 'vitest'
import { NO_BALLOT } from '../../../../src/core/base/ballot.ts'
import { BATCH_BYTES } from '../../../../src/core/fast-path/batch.ts'
import { Batcher } from '../../../../src/core/fast-path/batcher.ts'
import { PutBatch } from '../../../../src/core/fast-path/put-batch.ts'
import { UNWRITTEN } from '../../../../src/core/model/paxos/register-state.ts'
import { EMPTY_CONTEXT } from '../../../../src/core/model/records/causal-context.ts'
import { deltaOf, mergeDotted } from '../../../../src/core/model/records/dotted-record.ts'
import { stampOf } from '../../../../src/core/model/records/hybrid-time.ts'
import { digestOf } from '../../../../src/core/model/records/merge.ts'
import type { DottedRecord, LwwRecord } from '../../../../src/core/model/records/record.ts'
import { BATCH_KEYS_MAX } from '../../../../src/core/protocol/batch-message.ts'
import type { Answer, LocalMessage, Assigned, Write } from '../../../../src/core/protocol/message.ts'
import { BATCH_IDS } from '../../../../src/core/protocol/request-ids.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import type { Call, GetCall, PutCall } from '../../../../src/core/requests/coordinator-calls.ts'
import type { Operation } from '../../../../src/core/requests/operation.ts'
import { HostedCoordinator, WALL_MS } from '../host.ts'

const [A, B, C] = [0, 1, 2]
const VALUE = Uint8Array.of(1)

function recordOf(counter: number, value = VALUE, actor = 1): DottedRecord {
  return deltaOf({ op: counter, at: counter, value, context: EMPTY_CONTEXT }, { actor, counter })
}

/** The coordinator in the process of replica a. Inputs share one step, which is flushed when the test ends the turn. */
class Turn extends HostedCoordinator {
  readonly step = new Step()
  readonly #siblings = this.keyspaceOf('siblings', { mode: 'ap' })
  readonly #registers = this.keyspaceOf('registers', { mode: 'cp' })
  readonly #stamps = this.keyspaceOf('stamps', { mode: 'ap', conflicts: 'lww' })

  constructor() {
    super({ name: 'a', local: A, boot: { incarnation: 1, run: 1 }, monoMs: 1_000, wallMs: WALL_MS })
    for (const replica of [B, C]) this.meet(replica, { sentAt: 1_000 - replica })
  }

  put(key: string, more: Partial<PutCall> = {}): number {
    return this.#call({ kind: 'put', tag: key, keyspace: this.#siblings, key, value: VALUE, ...more })
  }

  get(key: string, more: Partial<GetCall> = {}): number {
    return this.#call({ kind: 'get', tag: key, keyspace: this.#siblings, key, ...more })
  }

  /** Options for a call in the keyspace without siblings. */
  get lww(): Pick<GetCall, 'keyspace'> {
    return { keyspace: this.#stamps }
  }

  /** Returns the requests to a replica that the time causes. */
  wait(ms: number, replica: number): string[] {
    this.monoMs += ms
    this.coordinator.tick(this.now, this.step)
    return this.end(replica)
  }

  registerGet(key: string): number {
    return this.#call({ kind: 'register-get', tag: key, keyspace: this.#registers, key, stale: false })
  }

  restore(key: string, record: DottedRecord): number {
    return this.#call({ kind: 'restore', tag: key, keyspace: this.#siblings, key, record })
  }

  #call(call: Call): number {
    return this.coordinator.call(call, this.now, this.step)
  }

  answer(from: number, answer: Answer): this {
    this.coordinator.receive(answer, from, this.now, this.step)
    return this
  }

  assigned(id: number, more: Partial<Assigned> = {}, from = A): this {
    const answer = { kind: 'assigned', id, round: 0, actor: 1, counter: 1, floor: 0, record: undefined } as const
    return this.answer(from, { ...answer, ...more })
  }

  written(id: number, ...replicas: number[]): this {
    for (const from of replicas) this.answer(from, { kind: 'written', id, round: 0 })
    return this
  }

  /** The requests to a replica so far. */
  sentTo(replica: number): string[] {
    return this.step.messages.filter((_, at) => this.step.to[at] === replica).map(shown)
  }

  /** Ends the turn, and begins the next. Returns the requests to a replica. */
  end(replica = A): string[] {
    this.coordinator.flush(this.now, this.step)
    const sent = this.sentTo(replica)
    this.step.clearSends()
    return sent
  }

  get ended(): unknown[] {
    return this.step.replies.map(({ tag }) => tag)
  }
}

function shown(message: LocalMessage): string {
  const { kind, key = '', entries = [{ key }] } = message as { kind: string; key?: string; entries?: { key: string }[] }
  return `${kind} ${entries.map((entry) => entry.key).join(',')}`
}

describe('the order of requests', () => {
  test('calls of one kind: share a message, and those with other options get their own', () => {
    const turn = new Turn()
    for (const key of 'pqrs') turn.put(key, { replaces: key === 'r' ? 'held' : undefined })
    turn.get('t')
    expect([turn.sentTo(A), turn.coordinator.hasUnsent]).toEqual([[], true])
    expect(turn.end()).toEqual(['assign-many p,q,s', 'assign-many r', 'read-many t'])
    expect(turn.coordinator.hasUnsent).toBe(false)
  })

  test('calls for one key: leave in their order, and the local record is not read past them', () => {
    const turn = new Turn()
    turn.put('k')
    turn.coordinator.readLocal = () => undefined
    turn.get('k')
    turn.put('k')
    expect(turn.end()).toEqual(['assign-many k', 'read-many k', 'assign-many k'])
  })

  test('calls for one key that nothing has to part: share their messages', () => {
    const turn = new Turn()
    turn.get('p')
    turn.put('k')
    turn.get('k', turn.lww)
    turn.get('q')
    turn.put('k')
    expect(turn.end()).toEqual(['read-many p,q', 'assign-many k,k', 'read-many k'])
  })

  test('an operation in another keyspace: does not make a batch leave early', () => {
    const turn = new Turn()
    turn.get('p', turn.lww)
    turn.put('k', { operation: { op: 5, at: 5, coordinatingIncarnation: 1 } })
    expect(turn.sentTo(A)).toEqual(['assign k'])
  })

  test.for<readonly [string, Partial<PutCall>]>([
    ['a run of dots', { context: { vector: [], cloud: [1, 3, 1, -9] } }],
    ['an orderer that is no longer the first replica', { replaces: 'current', orderer: 7 }],
  ])('a write with %s: is an operation', ([, more]) => {
    expect(new Turn().put('k', more)).toBeLessThan(BATCH_IDS)
  })

  test('a retry: is an operation, and leaves after the batch before it', () => {
    const turn = new Turn()
    turn.put('k')
    turn.put('k', { operation: { op: 5, at: 5, coordinatingIncarnation: 1 } })
    expect(turn.step.messages).toMatchObject([{ kind: 'assign-many' }, { kind: 'assign', op: 5, again: true }])
  })

  test('a call that is cancelled before its batch leaves: does not keep the others back', () => {
    const turn = new Turn()
    const id = turn.put('p')
    turn.put('q')
    turn.coordinator.cancel(id, turn.now, turn.step)
    expect([turn.ended, turn.end()]).toEqual([['p'], ['assign-many p,q']])
  })
})

describe('the size of messages', () => {
  test('more calls than a batch holds: begin another, with other ids', () => {
    const turn = new Turn()
    const ids = Array.from({ length: BATCH_KEYS_MAX + 2 }, () => turn.put('k'))
    expect(turn.end().map((sent) => sent.split(',').length)).toEqual([BATCH_KEYS_MAX, 2])
    expect(new Set(ids).size).toBe(ids.length)
  })

  // An entry counts for 64 bytes, and three for each character of its key.
  test.for([
    [BATCH_BYTES - 68, []],
    [BATCH_BYTES - 67, ['assign-many k']],
  ] as const)('a batch with a value of %d bytes: leaves at once if that fills it', ([bytes, sent]) => {
    const turn = new Turn()
    turn.put('k', { value: new Uint8Array(bytes) })
    expect(turn.sentTo(A)).toEqual(sent)
  })

  test('a large value: travels alone', () => {
    const turn = new Turn()
    for (const key of 'pqr') turn.put(key, key === 'q' ? { value: new Uint8Array(BATCH_BYTES) } : {})
    expect(turn.end()).toEqual(['assign-many p', 'assign-many q', 'assign-many r'])
  })

  test('small changes that lead to large records: leave in several messages', () => {
    const turn = new Turn()
    const ids = ['p', 'q', 'r'].map((key) => turn.put(key, { replaces: 'held' }))
    turn.end()
    for (const id of ids) turn.assigned(id, { record: recordOf(1, new Uint8Array(BATCH_BYTES)) })
    expect(turn.step.messages).toEqual([])
    expect(turn.end(B)).toEqual(['write-many p,q', 'write-many r'])
  })

  test('a large record from a backup: is restored outside a batch', () => {
    const turn = new Turn()
    const ids = [VALUE, new Uint8Array(BATCH_BYTES)].map((value) => turn.restore('k', recordOf(1, value, 99)))
    expect(ids.map((id) => id >= BATCH_IDS)).toEqual([true, false])
  })
})

describe('a write', () => {
  test('with a dot that is not on disk yet: ends once a quorum of others has it', () => {
    const turn = new Turn()
    const id = turn.put('k')
    turn.end()
    expect(turn.assigned(id, { isUnflushed: true }).end(B)).toEqual(['write-many k'])
    expect(turn.written(id, B).ended).not.toContain('k')
    expect(turn.written(id, C).ended).toContain('k')
  })

  test('of an update, with a dot that is not on disk yet: waits for its orderer, though a quorum has it', () => {
    const turn = new Turn()
    const ordered = 'pqrstu'.split('').filter((key) => {
      const id = turn.put(key, { replaces: 'current' })
      if (!turn.end(A).includes(`assign-many ${key}`)) return false
      expect(turn.assigned(id, { isUnflushed: true }).end(B)).toEqual([`write-many ${key}`])
      expect(turn.written(id, B, C).ended).not.toContain(key)
      return turn.written(id, A).ended.includes(key)
    })
    expect(ordered).not.toEqual([])
  })

  test('with a dot from another replica than the coordinating one: is not sent on', () => {
    const turn = new Turn()
    const id = turn.put('k')
    turn.end()
    expect(turn.assigned(id, {}, B).end(C)).not.toContain('write-many k')
  })

  test('with a dot that comes twice: is sent on once', () => {
    const turn = new Turn()
    const id = turn.put('k')
    turn.end()
    expect(turn.assigned(id).assigned(id).end(B)).toEqual(['write-many k'])
  })

  test('whose answer has a concurrent version: does not claim to have seen that', () => {
    const turn = new Turn()
    const id = turn.put('k')
    turn.end()
    turn.assigned(id, { record: mergeDotted(recordOf(1), recordOf(1, VALUE, 2)) }).end()
    expect(turn.written(id, B).step.replies).toMatchObject([{ result: { context: { vector: [1, 1] } } }])
  })

  test('that a replica reports as stored before it has a dot: does not end', () => {
    const turn = new Turn()
    const id = turn.put('k')
    turn.end()
    turn.written(id, A, B)
    expect(turn.step.replies.filter(({ result }) => !(result instanceof Error))).toEqual([])
  })

  test.for([
    [undefined, false],
    ['held', true],
    ['merges', true],
  ] as const)('that replaces %s: asks the others what they hold beside it, %s', ([replaces, asksBeside]) => {
    const turn = new Turn()
    const id = turn.put('k', { replaces })
    turn.end()
    turn.assigned(id).coordinator.flush(turn.now, turn.step)
    expect(turn.step.messages).toMatchObject([{ asksBeside }, { asksBeside }])
  })

  test('that an operation takes over: counts the wait for its batch apart from that for the replicas', () => {
    const handOver = vi.spyOn(PutBatch.prototype, 'handOver')
    const turn = new Turn()
    const id = turn.put('k')
    turn.monoMs += 7
    turn.end()
    turn.coordinator.cancel(id, turn.now, turn.step)
    expect((handOver.mock.results[0]?.value as Operation | undefined)?.waitedMs).toBe(7)
    handOver.mockRestore()
  })

  test('that a replica stores beside another version: reports that version', () => {
    const turn = new Turn()
    const id = turn.put('k', { replaces: 'held' })
    turn.end()
    turn.assigned(id).end()
    const beside = recordOf(1, VALUE, 2).context
    turn.answer(B, { kind: 'written', id, round: 0, beside })
    expect(turn.step.replies).toMatchObject([{ result: { beside } }])
  })

  test('that an operation takes over with its dot: counts the copies so far', () => {
    const turn = new Turn()
    const id = turn.put('k')
    turn.end()
    turn.assigned(id).end()
    turn.answer(C, { kind: 'refused', id, round: 0, code: 'storage-full', detail: '' })
    expect(turn.written(id, B).step.replies).toMatchObject([{ result: { context: recordOf(1).context } }])
  })

  test('that has ended: leaves no batch behind', () => {
    const [begin, answering] = [vi.spyOn(Batcher.prototype, 'begin'), vi.spyOn(PutBatch.prototype, 'answering')]
    const turn = new Turn()
    const id = turn.put('k')
    turn.end()
    turn.assigned(id).end()
    turn.written(id, B, C)
    expect([turn.ended, answering.mock.calls.map(([from]) => from)]).toEqual([['k'], [A, B]])
    expect((begin.mock.contexts[0] as Batcher).size).toBe(0)
    vi.restoreAllMocks()
  })
})

describe('a read', () => {
  const record = recordOf(1)

  test.for([
    ['the same record', record, ['k']],
    ['another record', recordOf(2), []],
    ['no record', undefined, []],
  ] as const)('of the local record, while the other replica has %s: ends only if they agree', ([, other, ended]) => {
    const turn = new Turn()
    turn.coordinator.readLocal = () => record
    const id = turn.get('k')
    turn.coordinator.flush(turn.now, turn.step)
    expect([turn.sentTo(A), turn.sentTo(B)]).toEqual([[], ['read-many k']])
    turn.answer(B, { kind: 'read-answers', id, round: 0, digests: [digestOf(other)], records: [undefined] } as never)
    expect(turn.ended).toEqual(ended)
  })

  test.for<readonly [string, Partial<GetCall>, boolean]>([
    ['needs nothing more', {}, true],
    ['has seen it', { atLeast: record.context }, true],
    ['has seen a later one', { atLeast: recordOf(2).context }, false],
    ['has to repair it first', { repair: 'blocking' }, false],
  ])('of the local record alone, that %s', ([, more, isOver]) => {
    const turn = new Turn()
    turn.coordinator.readLocal = () => record
    turn.get('k', { level: 'one', ...more })
    expect([turn.ended, turn.end()]).toEqual(isOver ? [['k'], []] : [[], ['read-many k']])
  })

  test('that gets two equal digests and no record: does not report the key as absent', () => {
    const turn = new Turn()
    const id = turn.get('k')
    turn.end()
    const answer = { kind: 'read-answer', id, round: 0, digest: digestOf(record), record: undefined } as const
    expect(turn.answer(A, answer).answer(B, answer).ended).toEqual([])
  })

  test('that a replica answers which was not asked: does not count that answer', () => {
    const turn = new Turn()
    const id = turn.get('k')
    turn.end()
    const answer = { kind: 'read-answer', id, round: 0, digest: digestOf(record), record } as const
    expect(turn.answer(A, answer).answer(C, answer).ended).toEqual([])
    expect(turn.answer(B, answer).ended).toEqual(['k'])
  })

  test('that one replica answers twice: still waits for the other', () => {
    const turn = new Turn()
    const answer = { kind: 'read-answer', id: turn.get('k'), round: 0, digest: digestOf(record), record } as const
    turn.end()
    expect(turn.answer(A, answer).answer(A, answer).ended).toEqual([])
    expect(turn.answer(B, answer).ended).toEqual(['k'])
  })

  test.for([
    [record, []],
    [mergeDotted(record, recordOf(1, VALUE, 2)), [{ kind: 'siblings', key: 'k', count: 2 }]],
  ] as const)('case %#: reports siblings if there are several', ([held, notices]) => {
    const turn = new Turn()
    turn.coordinator.readLocal = () => held
    turn.get('k', { level: 'one' })
    expect(turn.step.notices).toMatchObject(notices)
  })

  test('of a value from a fast clock: makes the next write newer', () => {
    const turn = new Turn()
    const at = stampOf(turn.now.wallMs + 100)
    turn.coordinator.readLocal = () => ({ kind: 'lww', op: 1, at, value: VALUE })
    turn.get('k', { ...turn.lww, level: 'one' })
    turn.put('k', turn.lww)
    turn.coordinator.flush(turn.now, turn.step)
    turn.step.unbatch()
    expect(((turn.step.messages[0] as Write).record as LwwRecord).at).toBeGreaterThan(at)
  })

  test.for(['get', 'registerGet'] as const)(
    '%s, with one answer missing: asks a further replica when that is overdue',
    (kind) => {
      const turn = new Turn()
      turn[kind]('k')
      turn.end()
      const dueInMs = turn.step.wakeAt - turn.monoMs
      expect(turn.wait(dueInMs - 1, C)).toEqual([])
      expect(turn.wait(1, C)).toContain(kind === 'get' ? 'read k' : 'read-register k')
    },
  )

  const accepted = { counter: 4, proposer: 2, step: 0 }
  const state = { ...UNWRITTEN, value: VALUE, revision: 1 }

  test.for([
    ['agree', {}, ['k']],
    ['agree on an expired value', { state: { ...state, expires: 1 } }, []],
    ['agree, and send no state', { state: undefined }, []],
    ['have promised more', { promised: { ...accepted, counter: 5 } }, []],
    ['answer another round', { round: 1 }, []],
    ['have never heard of it', { promised: NO_BALLOT, accepted: NO_BALLOT, state: undefined }, ['k']],
  ] as const)('of a register whose acceptors %s: ends only with a chosen value', ([, more, ended]) => {
    const turn = new Turn()
    const answer = {
      kind: 'read-register-ok',
      id: turn.registerGet('k'),
      round: 0,
      promised: accepted,
      accepted,
      state,
      ...more,
    } as const
    turn.end()
    expect(turn.answer(A, answer).answer(B, answer).ended).toEqual(ended)
  })
})
