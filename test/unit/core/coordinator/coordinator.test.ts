/** The coordinator as a machine: times, identities and shares of work that scripts do not show. */
import { describe, expect, test } from 'vitest'
import type { GetCall, PutCall } from '../../../../src/core/requests/coordinator-calls.ts'
import type { Answer, LocalMessage, Assign, WatchRequest } from '../../../../src/core/protocol/message.ts'
import type { Keyspace } from '../../../../src/core/requests/keyspace.ts'
import type { OperationId } from '../../../../src/core/requests/operation-name.ts'
import { resolveCore, type CoreOptions, type KeyspaceOptions } from '../../../../src/core/model/options/options.ts'
import { requestFingerprint } from '../../../../src/core/model/options/keyspace-definition.ts'
import { deltaOf } from '../../../../src/core/model/records/dotted-record.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import { HostedCoordinator } from '../host.ts'

const HEARTBEAT = 1_000

class Bench extends HostedCoordinator {
  readonly keyspace: Keyspace

  constructor(options: Partial<KeyspaceOptions> = {}, core: CoreOptions = {}) {
    super({ options: resolveCore({ heartbeatMs: HEARTBEAT, ...core }), unbatches: true })
    this.keyspace = this.keyspaceOf('carts', { mode: 'ap', ...options })
    for (const replica of [0, 1, 2]) this.meet(replica, { incarnation: 100 + replica })
  }

  heartbeat(replica: number, clock = 0): void {
    this.pong(replica, { clock, incarnation: 100 + replica })
  }

  /** The identity of a write to this key. */
  operation(key: string): OperationId {
    return this.coordinator.newOperation(this.keyspace, key, this.now)
  }

  begin(call: Omit<GetCall, 'keyspace'> | Omit<PutCall, 'keyspace'>): { id: number; step: Step } {
    const step = this.call({ ...call, keyspace: this.keyspace })
    return { id: this.callId, step }
  }

  get(timeoutMs?: number): { id: number; step: Step } {
    return this.begin({ kind: 'get', tag: 'get', key: 'k', timeoutMs })
  }

  answer(from: number, answer: Answer): Step {
    return this.receive(answer, from)
  }
}

const questions = ({ messages }: Step): LocalMessage['kind'][] =>
  messages.map(({ kind }) => kind).filter((kind) => kind !== 'ping')

describe('when it wants to wake', () => {
  test('a call: no later than its deadline, and soon enough to ask others', () => {
    const bench = new Bench()
    const { step } = bench.get(3)
    expect(step.wakeAt).toBe(bench.monoMs + 3)
    const patient = bench.get(60_000).step.wakeAt
    expect(patient).toBeGreaterThan(bench.monoMs)
    expect(patient).toBeLessThan(bench.monoMs + 1_001)
  })

  test('a tick before anything is due: sends nothing and says when the next is', () => {
    const bench = new Bench()
    const dueAt = bench.get().step.wakeAt
    bench.monoMs = dueAt - 1
    const early = bench.tick()
    expect(questions(early)).toEqual([])
    expect(early.wakeAt).toBeLessThanOrEqual(dueAt)
    bench.monoMs = dueAt
    expect(questions(bench.tick()).length).toBeGreaterThan(0)
  })

  test('a late tick after the deadline: ends the call and asks nobody more', () => {
    const bench = new Bench()
    bench.get(50)
    bench.monoMs += 500
    const step = bench.tick()
    expect(questions(step)).toEqual([])
    expect(step.replies).toMatchObject([{ tag: 'get', result: { code: 'QUORATE_TIMEOUT' } }])
  })

  test('a watcher that no replica answers: fails at its deadline', () => {
    const bench = new Bench()
    const plan = { keyspace: bench.keyspace, prefix: '', isKey: false }
    bench.act((now, step) => bench.coordinator.listeners.open('watch', plan, now, step))
    bench.monoMs += bench.keyspace.timeoutMs - 1
    expect(bench.tick().replies).toEqual([])
    bench.monoMs += 1
    expect(bench.tick().replies).toMatchObject([{ tag: 'watch', result: { code: 'QUORATE_UNAVAILABLE' } }])
  })

  test('nothing in flight: only for the next ping', () => {
    const bench = new Bench()
    bench.monoMs += 10
    const step = bench.tick()
    expect(step.wakeAt).toBeGreaterThan(bench.monoMs)
    expect(step.wakeAt).toBeLessThanOrEqual(bench.monoMs + HEARTBEAT)
  })

  test('every wish obeyed: a call of many milliseconds needs few ticks', () => {
    const bench = new Bench()
    let wakeAt = bench.get(1_000).step.wakeAt
    let ticks = 0
    while (bench.coordinator.inFlight > 0) {
      bench.monoMs = wakeAt
      wakeAt = bench.tick().wakeAt
      if (++ticks > 1_000) expect.fail('it never ends')
    }
    expect(ticks).toBeLessThan(20)
    expect(bench.monoMs).toBe(1_100)
  })
})

describe('identities', () => {
  test('request ids: are new for each call, whole and above zero', () => {
    const bench = new Bench()
    const ids = Array.from({ length: 50 }, () => {
      const { id } = bench.get()
      if (id % 3 === 0) bench.cancel(id)
      return id
    })
    expect(new Set(ids).size).toBe(50)
    expect(ids.every((id) => Number.isSafeInteger(id) && id > 0)).toBe(true)
  })

  test('operations: have rising stamps and identities of their own', () => {
    const bench = new Bench()
    const drawn = Array.from({ length: 50 }, () => bench.operation('k'))
    expect(new Set(drawn.map(({ op }) => op)).size).toBe(50)
    expect(drawn.map(({ at }) => at)).toEqual(drawn.map(({ at }) => at).toSorted((a, b) => a - b))
    expect(new Set(drawn.map(({ at }) => at)).size).toBe(50)
  })

  test('operations: their home is the first replica of the key, and a put with them goes there', () => {
    const bench = new Bench()
    for (const key of ['k', 'l', 'm', 'n']) {
      const [first] = bench.keyspace.listOf(key).replicas
      const operation = bench.operation(key)
      expect(operation.coordinatingIncarnation).toBe(100 + (first as number))
      const { step } = bench.begin({ kind: 'put', tag: 't', key, value: null, operation })
      expect(step.to).toEqual([first])
      const { op, at } = operation
      expect(step.messages).toMatchObject([
        { kind: 'assign', op, at, incarnation: operation.coordinatingIncarnation, run: 1, again: true },
      ])
    }
  })

  test('operations of lww: have no home, and need nobody', () => {
    const bench = new Bench({ conflicts: 'lww' })
    for (const replica of [0, 1, 2]) bench.link(replica, false)
    expect(bench.operation('k').coordinatingIncarnation).toBe(0)
  })

  test('an operation while nobody can be reached to be its home: is refused', () => {
    const bench = new Bench()
    for (const replica of [0, 1, 2]) bench.link(replica, false)
    expect(() => bench.operation('k')).toThrow(
      expect.objectContaining({ code: 'QUORATE_UNAVAILABLE', outcome: 'none', retry: 'safe' }),
    )
  })

  test('a sibling whose operation names no home: is refused, or any replica might take it once more', () => {
    const bench = new Bench()
    const operation = { ...bench.operation('k'), coordinatingIncarnation: 0 }
    const { id, step } = bench.begin({ kind: 'put', tag: 't', key: 'k', value: null, operation })
    expect(id).toBe(0)
    expect(step.messages).toEqual([])
    expect(step.replies).toMatchObject([{ result: { code: 'QUORATE_INVALID_OPTION' } }])
  })

  test('a refused call: has no id, and its reply is in the same step', () => {
    const bench = new Bench()
    const { id, step } = bench.begin({ kind: 'get', tag: 't', key: 'k', level: 7 })
    expect(id).toBe(0)
    expect(step.replies).toMatchObject([{ tag: 't', result: { code: 'QUORATE_INVALID_OPTION' } }])
    expect(bench.coordinator.inFlight).toBe(0)
  })
})

describe('what is sent', () => {
  test('a replica that has answered a watcher: is asked again at once, from the position that it has told', () => {
    const bench = new Bench()
    const plan = { keyspace: bench.keyspace, prefix: '', isKey: false }
    const [first] = bench.act((now, step) => bench.coordinator.listeners.open('watch', plan, now, step)).messages
    const told = { kind: 'watched', round: 0, run: 1, since: 0, position: 7, isGap: true, changes: [] } as const
    const { to, messages } = bench.answer(1, { ...told, id: (first as WatchRequest).id })
    expect([to, messages]).toMatchObject([[1], [{ kind: 'watch', run: 1, since: 7, waits: true }]])
  })

  test('one record to many replicas: each is told its own clock, of before the operation began', () => {
    const bench = new Bench({ conflicts: 'lww' })
    for (const replica of [0, 1, 2]) bench.heartbeat(replica, 5_000 + replica)
    const { step } = bench.begin({ kind: 'put', tag: 't', key: 'k', value: Uint8Array.of(1) })
    const told = ({ to, messages }: Step): unknown =>
      messages.flatMap((message, i) => (message.kind === 'write' ? [message.asOf - (to[i] as number)] : []))
    expect(told(step)).toEqual([5_000, 5_000, 5_000])
    bench.monoMs += 600
    expect(told(bench.tick())).toEqual([4_400, 4_400, 4_400])
  })

  test('a write that was refused as too old: is sent again with what the clock tells by then', () => {
    const bench = new Bench({ conflicts: 'lww' })
    const { id } = bench.begin({ kind: 'put', tag: 't', key: 'k', value: Uint8Array.of(1) })
    const refused = bench.answer(0, { kind: 'refused', id, round: 0, code: 'too-old', detail: '' })
    expect(refused.messages).toMatchObject([{ kind: 'ping' }])
    bench.heartbeat(0, 9_000)
    bench.monoMs += 600
    const again = bench.tick()
    const at = again.messages.findIndex(({ kind }, i) => kind === 'write' && again.to[i] === 0)
    expect(again.messages[at]).toMatchObject({ asOf: 8_400 })
    bench.answer(0, { kind: 'written', id, round: 0 })
    expect(bench.answer(1, { kind: 'written', id, round: 0 }).replies).toMatchObject([{ result: { kind: 'put' } }])
  })

  test('a retry of a last write from before the horizon: is not sent', () => {
    const bench = new Bench({ conflicts: 'lww' })
    const operation = { op: 5, at: 1, coordinatingIncarnation: 0 }
    const { step } = bench.begin({ kind: 'put', tag: 't', key: 'k', value: Uint8Array.of(1), operation })
    expect(step.messages).toEqual([])
    expect(step.replies).toMatchObject([{ result: { code: 'QUORATE_LIMIT', outcome: 'unknown' } }])
  })

  test('the time that the host hands in: is not kept', () => {
    const bench = new Bench()
    const { id } = bench.get(100)
    bench.monoMs += 99
    expect(bench.tick().replies).toEqual([])
    bench.monoMs += 1
    expect(bench.tick().replies).toHaveLength(1)
    expect(id).toBeGreaterThan(0)
  })

  test('a keyspace limit: is taken where the call has none', () => {
    const bench = new Bench({ timeoutMs: 20 })
    bench.get()
    bench.monoMs += 20
    expect(bench.tick().replies).toMatchObject([{ result: { code: 'QUORATE_TIMEOUT' } }])
  })

  test('pings: go to every replica twice in a heartbeat', () => {
    const bench = new Bench()
    const pings: number[] = []
    for (let ms = 0; ms < 2 * HEARTBEAT; ms += 10) {
      bench.monoMs += 10
      for (const message of bench.tick().messages) if (message.kind === 'ping') pings.push(message.sentAt)
    }
    expect(pings).toHaveLength(3 * 4)
  })
})

describe('an exception that nobody foresaw', () => {
  test('in the turn of one operation: ends that one, with what may have become of it, and no other', () => {
    const bench = new Bench()
    const write = bench.begin({ kind: 'put', tag: 'put', key: 'k', value: Uint8Array.of(1) })
    const { id } = bench.get()
    const nonsense = { id: write.id, round: 0 }
    const fail = (): never => {
      throw new TypeError('no number')
    }
    const coordinatingIncarnation = write.step.to[0] as number
    const broken = Object.defineProperty({ kind: 'assigned', ...nonsense, counter: 1, floor: 0 }, 'actor', {
      get: fail,
    })
    const { replies, messages } = bench.answer(coordinatingIncarnation, broken as unknown as Answer)
    expect(messages).toEqual([])
    expect(replies).toMatchObject([
      { tag: 'put', result: { code: 'QUORATE_PROTOCOL', outcome: 'below-level', retry: 'same-operation' } },
    ])
    expect(replies.map(({ result }) => (result as Error).cause)).toEqual([new TypeError('no number')])
    const absent = { kind: 'read-answer', id, round: 0, digest: 0, record: undefined } as const
    const ends = [0, 1, 2].flatMap((replica) => bench.answer(replica, absent).replies)
    expect(ends).toMatchObject([{ tag: 'get', result: { kind: 'get' } }])
    expect(bench.coordinator.inFlight).toBe(0)
  })
})

test('step: cleared, it is as new', () => {
  const step = new Step()
  step.send(1, { kind: 'ping', sentAt: 1 })
  step.replies.push({ tag: 1, result: 1 })
  step.notices.push({ kind: 'keyspace', name: 'x', confirmed: true })
  step.wakeAt = 5
  step.clear()
  expect(step).toEqual(new Step())
})

test('closing: calls that wait for their turn are not sent any more', () => {
  const bench = new Bench()
  for (let i = 0; i < 1_000; i++) bench.get()
  const closed = bench.close()
  expect(closed.replies).toHaveLength(1_000)
  expect(questions(closed)).toEqual([])
})

test('a call that has left the queue, and waits while many others pass through it: can be aborted', () => {
  const bench = new Bench({}, { inFlightMax: 2_048 })
  const answerAll = ({ messages, to }: Step): Step[] =>
    messages.flatMap(({ kind, ...read }, at) => {
      if (kind !== 'read' || !('key' in read) || read.key === 'slow') return []
      const answer = { kind: 'read-answer', id: read.id, round: 0, digest: 0, record: undefined } as const
      return [bench.answer(to[at] as number, answer)]
    })
  const sent = Array.from({ length: 1_024 }, () => bench.get().step)
  const slow = bench.begin({ kind: 'get', tag: 'slow', key: 'slow' })
  expect(questions(slow.step)).toEqual([])
  for (let i = 0; i < 3_000; i++) {
    bench.get()
    sent.push(
      ...answerAll(sent.shift() as Step).filter(({ messages }) => messages.some((m) => 'key' in m && m.key === 'k')),
    )
    if (i === 0) sent.push(...answerAll(sent.shift() as Step).filter(({ messages }) => messages.length > 0))
  }
  const { replies } = bench.cancel(slow.id)
  expect(replies).toMatchObject([{ tag: 'slow', result: { code: 'QUORATE_ABORTED' } }])
})

test('opening a keyspace: answers count for two seconds, since a replica could lose what it has registered', () => {
  const bench = new Bench()
  const { definition } = bench.keyspace
  const { name } = definition
  let id = 0
  bench.act((now, step) => {
    id = bench.coordinator.call({ kind: 'open', tag: 'open', name, definition, timeoutMs: 60_000 }, now, step)
  })
  const opened = (from: number, round: number): Step => {
    return bench.answer(from, { kind: 'opened', id, round, definition, confirmed: false })
  }
  expect(opened(0, 0).replies).toEqual([])
  bench.monoMs += 2_001
  const late = opened(1, 0)
  expect(late.replies).toEqual([])
  expect(late.messages).toContainEqual(expect.objectContaining({ kind: 'open', round: 1, confirmed: false }))
  expect(opened(2, 0).replies).toEqual([])
  expect(opened(0, 1).replies).toEqual([])
  expect(opened(1, 1).replies).toMatchObject([{ tag: 'open', result: { definition } }])
})

test('a later keyspace of the same name: shows that this one was dropped, and ends its calls', () => {
  const bench = new Bench()
  bench.get()
  const definition = { ...bench.keyspace.definition, drops: 1 }
  const { replies } = bench.answer(0, { kind: 'opened', id: 0, round: 0, definition, confirmed: true })
  expect(replies).toMatchObject([{ tag: 'get', result: { code: 'QUORATE_KEYSPACE_DROPPED' } }])
})

test('a watcher that begins after a change of the quorums: names the present options', () => {
  const bench = new Bench()
  const { keyspace, coordinator } = bench
  const revised = { number: 2, origin: keyspace.fingerprint, after: 0, former: 0 }
  const definition = { ...keyspace.definition, read: '1', write: '3', revised }
  bench.answer(0, { kind: 'opened', id: 0, round: 0, definition, confirmed: true })
  const { messages } = bench.act((now, step) =>
    coordinator.listeners.open('watch', { keyspace, prefix: '', isKey: false }, now, step),
  )
  const named = messages.flatMap((message) => (message.kind === 'watch' ? [message.keyspace] : []))
  expect(new Set(named)).toEqual(new Set([requestFingerprint(definition)]))
})

test('a call that finds no leader: asks the replicas for its keyspace, and ends if that was dropped', () => {
  const bench = new Bench()
  const keyspace = bench.keyspaceOf('jobs', { mode: 'cp', leader: true })
  bench.call({ kind: 'register-get', tag: 'register-get', keyspace, key: 'k', stale: false })
  bench.monoMs += HEARTBEAT
  expect(bench.tick().messages).toContainEqual(expect.objectContaining({ kind: 'open', name: 'jobs' }))
  const { replies } = bench.answer(0, { kind: 'dropped', id: 0, round: 0, name: 'jobs', drops: 1 })
  expect(replies).toMatchObject([{ tag: 'register-get', result: { code: 'QUORATE_KEYSPACE_DROPPED' } }])
})

describe('a keyspace with a leader that the replica of the process has registered', () => {
  const definition = {
    name: 'jobs',
    mode: 'cp',
    n: 3,
    read: '2',
    write: '2',
    conflicts: 'registers',
    leader: true,
  } as const

  test.for([
    { drops: 0, isLookedFor: true },
    { drops: 1, isLookedFor: false },
  ])('after $drops drops that others have told of: its election is joined: $isLookedFor', ({ drops, isLookedFor }) => {
    const bench = new Bench()
    const { coordinator } = bench
    const { messages } = bench.act((now, step) => {
      coordinator.receive({ kind: 'dropped', id: 0, round: 0, name: 'jobs', drops }, 1, now, step)
      coordinator.receive({ kind: 'led', id: 0, round: 0, definition }, 0, now, step)
      coordinator.tick(now, step)
      coordinator.tick(now, step)
    })
    expect(messages.some((message) => 'group' in message)).toBe(isLookedFor)
  })
})

test('a removal whose request for a dot finds it merged into a later change: reports what that change has seen', () => {
  const bench = new Bench({ w: 1 })
  const { step } = bench.begin({ kind: 'put', tag: 'put', key: 'k', value: null, replaces: 'merges' })
  const [{ id }, to] = [step.messages[0] as Assign, step.to[0] as number]
  const context = { vector: [7, 1, 100 + to, 1], cloud: [] }
  const record = deltaOf({ op: 2, at: 2, value: null, context }, { actor: 100 + to, counter: 2 })
  const { replies } = bench.answer(to, {
    kind: 'assigned',
    id,
    round: 0,
    actor: 100 + to,
    counter: 1,
    floor: 0,
    record,
  })
  expect(replies).toMatchObject([{ result: { beside: record.context } }])
})

describe('a write that is refused', () => {
  const put = { kind: 'put', tag: 'put', key: 'k', value: Uint8Array.of(1), timeoutMs: 60_000 } as const

  /** All that were asked in this step say `forbidden`, and so do those that are asked next. Returns the result. */
  function forbid(bench: Bench, { messages, to }: Step): unknown {
    for (const [index, message] of messages.entries()) {
      if (message.kind !== 'assign' && message.kind !== 'write') continue
      const { id, round } = message
      const next = bench.answer(to[index] as number, { kind: 'refused', id, round, code: 'forbidden', detail: '' })
      const result = next.replies[0]?.result ?? forbid(bench, next)
      if (result !== undefined) return result
    }
    return undefined
  }

  test.for(['siblings', 'lww'] as const)('%s, forbidden: is in doubt only if it was sent before', (conflicts) => {
    const bench = new Bench({ conflicts, w: 1 })
    expect(forbid(bench, bench.begin(put).step)).toMatchObject({ code: 'QUORATE_FORBIDDEN', outcome: 'none' })
    bench.begin(put)
    bench.monoMs += HEARTBEAT
    for (const replica of [0, 1, 2]) bench.heartbeat(replica)
    expect(forbid(bench, bench.tick())).toMatchObject({ code: 'QUORATE_FORBIDDEN', outcome: 'unknown' })
  })

  test('when it restarts, after a change of the options or members: is in doubt', () => {
    const bench = new Bench()
    const { step } = bench.begin({ ...put, level: 4, operation: bench.operation('k'), wasSent: true })
    expect(step.replies).toMatchObject([{ result: { code: 'QUORATE_INVALID_OPTION', outcome: 'unknown' } }])
  })
})
