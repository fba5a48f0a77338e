/** The request for a dot: what becomes of a write whose coordinating replica stops, abstains or is silent. */
import { expect, test } from 'vitest'
import type { QuorateError } from '../../../../src/core/base/errors.ts'
import type { Now, Step } from '../../../../src/core/protocol/step.ts'
import { HostedCoordinator, sentBy, WALL_MS, type Sent } from '../host.ts'

const at = (monoMs: number): Now => ({ monoMs, wallMs: WALL_MS + monoMs })

function stopped(replaces: 'held' | undefined): Step {
  const host = new HostedCoordinator()
  const { coordinator } = host
  for (const replica of [0, 1, 2]) host.meet(replica, { incarnation: 100 + replica })
  const keyspace = host.keyspaceOf('carts', { mode: 'ap' })
  const step = host.call({ kind: 'put', tag: 'put', keyspace, key: 'k', value: new Uint8Array(1), replaces })
  const [coordinating = -1] = step.to
  coordinator.linked(coordinating, false, at(101), step)
  coordinator.absent(coordinating, { reason: 'refused', isRefusal: false }, at(102), step)
  return step
}

test.for([
  { who: 'a put', replaces: undefined },
  { who: "a map's write", replaces: 'held' },
] as const)('$who: ends at once, in doubt', ({ replaces }) => {
  expect(stopped(replaces).replies).toMatchObject([{ result: { outcome: 'unknown' } }])
})

/** An update whose orderer is the first replica of its key. */
function updating(options: { readonly w?: number } = {}): {
  host: HostedCoordinator
  orderer: number
  call: () => Step
} {
  const host = new HostedCoordinator()
  for (const replica of [0, 1, 2]) host.meet(replica, { incarnation: 100 + replica })
  const keyspace = host.keyspaceOf('carts', { mode: 'ap', ...options })
  const orderer = keyspace.listOf('k').replicas[0] as number
  const value = new Uint8Array(1)
  const call = (): Step =>
    host.call({ kind: 'put', tag: 'put', keyspace, key: 'k', value, replaces: 'current', orderer })
  return { host, orderer, call }
}

test('an orderer that abstains: the update asks the next replica', () => {
  const { host, orderer, call } = updating()
  const [request] = sentBy(call()) as [Sent]
  const next = sentBy(host.respond(request, { kind: 'refused', round: 0, code: 'abstains', detail: '' }))
  expect(next).toMatchObject([{ message: { kind: 'assign', again: false } }])
  expect([request.to, next[0]?.to === orderer, host.results]).toEqual([orderer, false, []])
})

/** The orderer has abstained from an update at W = 3, and the next replica has given it a dot. Both others are asked to store it. */
function stoodIn(): { host: HostedCoordinator; request: Sent; atOrderer: Sent; atThird: Sent } {
  const { host, orderer, call } = updating({ w: 3 })
  const [request] = sentBy(call()) as [Sent]
  const [next] = sentBy(host.respond(request, { kind: 'refused', code: 'abstains', detail: '' })) as [Sent]
  const writes = sentBy(host.respond(next, { kind: 'assigned', actor: 100 + next.to, counter: 1, floor: 0 }))
  const [atOrderer, atThird] = writes[0]?.to === orderer ? writes : writes.toReversed()
  return { host, request, atOrderer: atOrderer as Sent, atThird: atThird as Sent }
}

test('an orderer that has abstained refuses a copy of that request too: it still counts for the write', () => {
  const { host, request, atOrderer, atThird } = stoodIn()
  host.respond(request, { kind: 'refused', code: 'not-current', detail: '' })
  for (const write of [atOrderer, atThird]) host.respond(write, { kind: 'written' })
  expect(host.results).toMatchObject([{ receipt: { reached: 3 } }])
})

test('an orderer that has abstained stores a write that fails: the error says that it has answered', () => {
  const { host, atOrderer, atThird } = stoodIn()
  host.respond(atOrderer, { kind: 'written' })
  host.respond(atThird, { kind: 'refused', code: 'storage-full', detail: '' })
  const [{ replicas }] = host.results as [QuorateError]
  expect(Object.values(replicas ?? {})).toEqual(['answered', 'answered', 'refused: storage-full'])
})

test('a retry asks the replicas in turn for its write, and one refuses twice: it still counts for the write', () => {
  const host = new HostedCoordinator()
  for (const replica of [0, 1, 2]) host.meet(replica, { incarnation: 100 + replica })
  const keyspace = host.keyspaceOf('carts', { mode: 'ap', w: 3 })
  const operation = { at: 1, op: 1, coordinatingIncarnation: 99 }
  const call = { kind: 'put', tag: 'put', keyspace, key: 'k', value: new Uint8Array(1), operation } as const
  const refusal = { kind: 'refused', code: 'too-late', detail: '' }
  const [request] = sentBy(host.call(call)) as [Sent]
  const [next] = sentBy(host.respond(request, refusal)) as [Sent]
  const writes = sentBy(host.respond(next, { kind: 'assigned', actor: 99, counter: 1, floor: 0 }))
  host.respond(request, refusal)
  for (const write of writes) host.respond(write, { kind: 'written' })
  expect(host.results).toMatchObject([{ receipt: { reached: 3 } }])
})

test('an orderer that has another version: the update fails without an effect, and asks no other replica', () => {
  const { host, call } = updating()
  const [request] = sentBy(call()) as [Sent]
  expect(sentBy(host.respond(request, { kind: 'refused', round: 0, code: 'not-current', detail: '' }))).toEqual([])
  expect(host.results).toMatchObject([{ code: 'QUORATE_CONDITION_FAILED', outcome: 'none' }])
})

test('an orderer that has left a read unanswered: is asked only once it is heard again', () => {
  const { host, orderer, call } = updating()
  host.coordinator.peers.fellSilent(orderer)
  expect(sentBy(call())).toEqual([])
  const step = host.act((now, next) => host.coordinator.heard(orderer, now, next))
  expect(sentBy(step)).toMatchObject([{ to: orderer, message: { kind: 'assign' } }])
})

test('a request of a client is the first input after a stall: the other replicas still count as reachable', () => {
  const { host } = updating()
  host.tick(0)
  host.monoMs += 3_000
  host.act((now, step) => host.coordinator.heard(-1, now, step))
  expect([0, 1, 2].filter((replica) => !host.coordinator.peers.usable(replica, host.monoMs))).toEqual([])
})
