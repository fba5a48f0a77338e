/** Reads of registers that meet trouble, and calls of a client that lacks a right: a replica reads for it, or refuses. */
import { expect, test } from 'vitest'
import { floorAt } from '../../../../src/core/base/ballot.ts'
import { QuorateError } from '../../../../src/core/base/errors.ts'
import type { LocalMessage } from '../../../../src/core/protocol/message.ts'
import type { AnyKeyspaceOptions } from '../../../../src/core/model/options/options.ts'
import type { Step } from '../../../../src/core/protocol/step.ts'
import type { Keyspace } from '../../../../src/core/requests/keyspace.ts'
import { HostedCoordinator, sentBy, WALL_MS, type Sent } from '../host.ts'
import { matching } from '../matching.ts'

const BALLOT = { counter: 5, proposer: 1, step: 0 }
const HIGHER = { ...BALLOT, counter: 6 }
const STATE = { revision: 3, forgottenAt: 0, token: 0, operations: [], proposers: [], value: Uint8Array.of(7) }
const FORBIDDEN = { kind: 'refused', code: 'forbidden', detail: 'client x lacks a right' } as const

/** What is sent, without heartbeats. */
const requestsIn = (step: Step): readonly Sent[] => sentBy(step).filter(({ message }) => message.kind !== 'ping')

class Client extends HostedCoordinator {
  readonly keyspace: Keyspace

  constructor(options: AnyKeyspaceOptions) {
    super({ name: 'x', wallMs: WALL_MS })
    this.keyspace = this.keyspaceOf('ks', options)
    for (const replica of [0, 1, 2]) this.meet(replica, { clock: 1 })
  }

  /** Answers each of these with what `answerTo` makes of it, and gives what is sent then. */
  answer(sent: readonly Sent[], answerTo: (message: LocalMessage) => object): readonly Sent[] {
    return sent.flatMap((request) => requestsIn(this.respond(request, answerTo(request.message))))
  }

  later(ms: number): readonly Sent[] {
    return requestsIn(this.tick(ms))
  }
}

const kindsOf = (sent: readonly Sent[]): readonly string[] => sent.map(({ message }) => message.kind)

/** A read of a register of which a higher ballot is promised: after a pause, it asks replicas to read. */
function delegated(): { readonly client: Client; readonly sent: readonly Sent[] } {
  const client = new Client({ mode: 'cp' })
  const { keyspace } = client
  const call = { kind: 'register-get', tag: 1, keyspace, key: 'k', stale: false, isReader: true } as const
  let sent = requestsIn(client.call(call))
  const seen = new Set<string>()
  while (sent.length === 0 || sent[0]?.message.kind === 'read-register') {
    for (const kind of kindsOf(sent)) seen.add(kind)
    const told = { kind: 'read-register-ok', promised: HIGHER, accepted: BALLOT, state: STATE }
    sent = sent.length === 0 ? client.later(20) : client.answer(sent, () => told)
  }
  expect([...seen]).toEqual(['read-register'])
  return { client, sent }
}

test('a change is under way: the reader proposes nothing, and one replica reads for it', () => {
  const { client, sent } = delegated()
  expect(kindsOf(sent)).toEqual(['submit'])
  const now = { value: STATE.value, revision: 3 }
  client.answer(sent, () => ({
    kind: 'submitted',
    result: { kind: 'verdict', by: 3, verdict: { kind: 'read', now } },
  }))
  expect(client.results).toEqual([expect.objectContaining({ kind: 'register', value: STATE.value, revision: 3 })])
})

test('a replica that cannot: the next one is asked, and without any the read fails', () => {
  const { client, sent } = delegated()
  const asked = new Set<number>()
  let next = sent
  while (next.length > 0) {
    expect(kindsOf(next)).toEqual(['submit'])
    asked.add(next[0]?.to ?? -1)
    next = client.answer(next, () => ({ kind: 'submitted', result: { kind: 'unavailable', mayLand: false } }))
  }
  expect([...asked].toSorted((a, b) => a - b)).toEqual([0, 1, 2])
  expect(client.results).toEqual([expect.objectContaining({ code: 'QUORATE_UNAVAILABLE', outcome: 'none' })])
})

test.for([
  // It ends when too few are left, and the last one could still accept it.
  ['a write of a value', { mode: 'ap', conflicts: 'lww' }, 'put', 'unknown'],
  ['a write of siblings', { mode: 'ap' }, 'put', 'none'],
  ['a read', { mode: 'ap' }, 'get', 'none'],
] as const)('%s that replicas refuse: fails at once, with the right that is missing', ([, options, kind, outcome]) => {
  const client = new Client(options)
  const { keyspace } = client
  const call = { kind, tag: 1, keyspace, key: 'k', value: Uint8Array.of(1) } as const
  let sent = requestsIn(client.call(call))
  while (sent.length > 0) sent = client.answer(sent, () => FORBIDDEN)
  expect(client.results).toHaveLength(1)
  const [error] = client.results as readonly QuorateError[]
  expect(error).toBeInstanceOf(QuorateError)
  expect(error).toMatchObject({ code: 'QUORATE_FORBIDDEN', outcome })
  expect(error).toMatchObject({ message: matching('client x lacks a right') })
})

test('no replica reads for it in time: the error says what it has waited for', () => {
  const { client } = delegated()
  client.later(client.keyspace.timeoutMs)
  const message = matching('no replica could complete the change that is under way')
  expect(client.results).toMatchObject([{ code: 'QUORATE_TIMEOUT', outcome: 'none', message }])
})

function look(client: Client, { stale = false } = {}): readonly Sent[] {
  const call = { kind: 'register-get', tag: 1, keyspace: client.keyspace, key: 'k', stale } as const
  return requestsIn(client.call(call))
}

test('a read that learns of a newer recovery epoch twice: joins a round, and later reads know the epoch', () => {
  const client = new Client({ mode: 'cp' })
  const again = client.answer(look(client), () => ({ kind: 'outdated', recoveryEpochs: [0, 5] }))
  expect(kindsOf(again)).toEqual(['read-register', 'read-register'])
  expect(kindsOf(client.answer(again, () => ({ kind: 'outdated', recoveryEpochs: [0, 6] })))).toEqual([
    'prepare',
    'prepare',
  ])
  expect(look(client, { stale: true })).toMatchObject([{ message: { kind: 'read-register', recoveryEpochs: [0, 6] } }])
})

const ballot = (counter: number): typeof BALLOT => ({ ...BALLOT, counter })

/** Answers the inquiries with these ballots, and gives what is sent then, or after the pause that follows. */
function tell(
  client: Client,
  sent: readonly Sent[],
  counters: { accepted: number; promised: number },
): readonly Sent[] {
  expect(kindsOf(sent)).toEqual(['read-register', 'read-register'])
  const told = {
    kind: 'read-register-ok',
    accepted: ballot(counters.accepted),
    promised: ballot(counters.promised),
    state: STATE,
  }
  const next = client.answer(sent, () => told)
  return next.length > 0 ? next : client.later(20)
}

test('the round that a read has waited for is over, and the next has begun: the read ends without a round', () => {
  const client = new Client({ mode: 'cp' })
  const again = tell(client, look(client), { accepted: 5, promised: 6 })
  expect(tell(client, again, { accepted: 6, promised: 7 })).toEqual([])
  expect(client.results).toMatchObject([{ kind: 'register', revision: 3 }])
})

test('others keep preempting each other: the read asks eight times before it competes', () => {
  const client = new Client({ mode: 'cp' })
  let sent = look(client)
  for (let attempt = 1; attempt <= 8; attempt++) sent = tell(client, sent, { accepted: 5, promised: 5 + attempt })
  expect(kindsOf(sent)).toEqual(['prepare', 'prepare'])
  expect(client.results).toEqual([])
})

test("a read whose round is preempted: asks again, and ends with the other process's round", () => {
  const client = new Client({ mode: 'cp' })
  const open = { accepted: 5, promised: 6 }
  let sent = tell(client, tell(client, look(client), open), open)
  expect(kindsOf(sent)).toEqual(['prepare', 'prepare'])
  const rival = 2 ** 47
  while (sent.length > 0) sent = client.answer(sent, () => ({ kind: 'preempted', promised: ballot(rival) }))
  expect(tell(client, client.later(100), { accepted: rival, promised: rival })).toEqual([])
  expect(client.results).toMatchObject([{ kind: 'register', revision: 3 }])
})

test('an acceptor has the state only by recovery: a later answer does not end the read, since the state may not be chosen', () => {
  const client = new Client({ mode: 'cp' })
  const again = tell(client, look(client), { accepted: 5, promised: 6 })
  const promises = [ballot(6), floorAt(9)]
  client.answer(again, () => ({
    kind: 'read-register-ok',
    accepted: ballot(6),
    promised: promises.shift(),
    state: STATE,
  }))
  expect(client.results).toEqual([])
})

test('a repair that is preempted again and again: ends after two rounds', () => {
  const client = new Client({ mode: 'cp' })
  const { definition } = client.keyspace
  let sent = requestsIn(client.receive({ kind: 'stuck', id: 0, round: 0, definition, key: 'k', promised: HIGHER }, 0))
  const rounds = new Set<number>()
  for (let turn = 0; turn < 20; turn++) {
    for (const { message } of sent) if (message.kind === 'prepare') rounds.add(message.ballot.counter)
    const promised = ballot(Math.max(...rounds) + 1)
    sent = sent.length > 0 ? client.answer(sent, () => ({ kind: 'preempted', promised })) : client.later(20)
  }
  expect([rounds.size, client.results]).toEqual([2, []])
})
