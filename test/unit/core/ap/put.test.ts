/** What a write does with the dot that it was assigned. */
import { expect, test } from 'vitest'
import type { PutCall } from '../../../../src/core/requests/coordinator-calls.ts'
import { HostedCoordinator, membersNamed, sentBy, WALL_MS, type Sent } from '../host.ts'

const ACTOR = 77

/** A write with n = 3 and w = 2, whose coordinating replica has answered with these fields. */
function assigned(
  fields: object,
  call: Partial<PutCall> = {},
): { host: HostedCoordinator; assign: Sent; writes: readonly Sent[] } {
  const membership = membersNamed('abc')
  const host = new HostedCoordinator({ membership, wallMs: WALL_MS, batches: false })
  for (const replica of membership.members.keys()) host.meet(replica, { incarnation: 100 + replica })
  const keyspace = host.keyspaceOf('carts', { mode: 'ap', sloppy: true })
  const [assign] = sentBy(
    host.call({ kind: 'put', tag: 'put', keyspace, key: 'k', value: new Uint8Array(1), ...call }),
  ) as [Sent]
  const writes = sentBy(host.respond(assign, { kind: 'assigned', round: 0, actor: ACTOR, ...fields }))
  return { host, assign, writes }
}

test('a dot above removed ones: tells the other replicas that those are over', () => {
  const { writes } = assigned({ counter: 41, floor: 40 })
  expect(writes[0]?.message).toMatchObject({ record: { context: { vector: [ACTOR, 41], cloud: [] } } })
})

test('a dot that was sent before its flush: a set is acknowledged once a quorum of others has it', () => {
  const { host, assign, writes } = assigned({ counter: 1, floor: 0, isUnflushed: true })
  for (const write of writes) if (write.to !== assign.to) host.respond(write, { kind: 'written', round: 0 })
  expect(host.results).toMatchObject([{ receipt: { reached: 2 } }])
})

test.for<[string, Partial<PutCall>]>([
  ['an update', { replaces: 'current' }],
  ['a write at one', { level: 'one' }],
])('a dot that was sent before its flush: %s is acknowledged only after that flush', ([, call]) => {
  const { host, assign, writes } = assigned({ counter: 1, floor: 0, isUnflushed: true }, call)
  const others = writes.filter(({ to }) => to !== assign.to)
  expect(others).toHaveLength(2)
  for (const write of others) host.respond(write, { kind: 'written', round: 0 })
  expect(host.results).toEqual([])
  host.respond(assign, { kind: 'written', round: 0 })
  expect(host.results).toMatchObject([{ receipt: { reached: 3 } }])
})

test.for([
  [0, 'none'],
  [1_000, 'unknown'],
] as const)(
  'a change that is refused after %d ms because the value is too large: has the outcome %s',
  ([ms, outcome]) => {
    const host = new HostedCoordinator({ membership: membersNamed('abc'), wallMs: WALL_MS })
    for (const replica of [0, 1, 2]) host.meet(replica, { incarnation: 100 + replica })
    const keyspace = host.keyspaceOf('tags', { mode: 'ap', sloppy: true })
    const call = { kind: 'put', tag: 'put', keyspace, key: 'k', value: new Uint8Array(1), replaces: 'merges' } as const
    const [assign] = sentBy(host.call(call)) as [Sent]
    const repeats = sentBy(host.tick(ms)).filter(({ message }) => message.kind === 'assign')
    expect(repeats).toHaveLength(outcome === 'none' ? 0 : 1)
    host.respond(assign, { kind: 'refused', round: 0, code: 'too-large', detail: '' })
    expect(host.results).toMatchObject([{ code: 'QUORATE_LIMIT', outcome }])
  },
)

test('a replica that has just started refuses a write for its keyspace, and then for its recovery: another one is asked', () => {
  const membership = membersNamed('abc')
  const host = new HostedCoordinator({ membership, wallMs: WALL_MS, batches: false })
  for (const replica of membership.members.keys()) host.meet(replica, { incarnation: 100 + replica })
  const keyspace = host.keyspaceOf('carts', { mode: 'ap' })
  const refuse = (sent: Sent, code: string): Sent =>
    sentBy(host.respond(sent, { kind: 'refused', round: 0, code, detail: '' })).at(-1) as Sent
  const [first] = sentBy(host.call({ kind: 'put', tag: 'put', keyspace, key: 'k', value: new Uint8Array(1) })) as [Sent]
  const second = refuse(first, 'unknown-keyspace')
  expect(second).toMatchObject({ to: first.to, message: { kind: 'assign', again: false } })
  const third = refuse(second, 'catching-up')
  expect([third.to === first.to, third.message.kind, host.results]).toEqual([false, 'assign', []])
})
