/** Only a replica that holds the key's earlier writes can show that a map's write ranks above them. */
import { expect, test } from 'vitest'
import type { PutResult } from '../../../../src/core/ap/put-plan.ts'
import { EMPTY_CONTEXT, hasDot } from '../../../../src/core/model/records/causal-context.ts'
import { deltaOf } from '../../../../src/core/model/records/dotted-record.ts'
import { HostedCoordinator, membersNamed, sentBy, WALL_MS, type Sent } from '../host.ts'

const EARLIER = { actor: 7, counter: 1 }
/** Acknowledged before the write began, with a timestamp from a clock that is ahead. */
const HELD = deltaOf({ op: 1, at: Number.MAX_SAFE_INTEGER, value: null, context: EMPTY_CONTEXT }, EARLIER)

type Reply = 'hint' | 'recovering' | 'holds a higher rank' | 'alone'

/** A write with n = 3 and w = 2 that has its dot. The other replicas then answer in this order. */
function write(replies: readonly Reply[]): PutResult | undefined {
  const membership = membersNamed('abcd')
  const host = new HostedCoordinator({ membership, wallMs: WALL_MS })
  for (const replica of membership.members.keys()) host.meet(replica, { incarnation: 100 + replica })
  const keyspace = host.keyspaceOf('carts', { mode: 'ap', sloppy: true })
  const [first = 0, second = 0, third = 0] = keyspace.listOf('k').replicas
  const fallback = [...membership.members.keys()].find((index) => ![first, second, third].includes(index)) ?? 0
  if (replies.includes('hint')) host.link(third, false)
  const value = new Uint8Array(1)
  const sent = sentBy(host.call({ kind: 'put', tag: 'put', keyspace, key: 'k', value, replaces: 'held' }))
  const answer = (from: number, fields: object): void => {
    const request = sent.findLast(({ to }) => to === from) as Sent
    sent.push(...sentBy(host.respond(request, { round: 0, ...fields })))
  }
  answer(first, { kind: 'assigned', actor: 100 + first, counter: 1, floor: 0 })
  for (const [index, reply] of replies.entries()) {
    const from = reply === 'hint' ? fallback : index === replies.length - 1 ? second : third
    if (reply === 'holds a higher rank') answer(from, { kind: 'read-answer', digest: 0, record: HELD })
    const beside = { hint: undefined, alone: undefined, recovering: EMPTY_CONTEXT, 'holds a higher rank': HELD.context }
    answer(from, { kind: 'written', beside: beside[reply] })
  }
  return host.results[0] as PutResult | undefined
}

test.for<Reply[]>([
  ['hint', 'holds a higher rank'],
  ['holds a higher rank', 'recovering'],
])('answers %j, %j: the earlier write is reported, with its rank', (replies) => {
  const result = write(replies)
  expect(hasDot(result?.beside ?? EMPTY_CONTEXT, EARLIER)).toBe(true)
  expect(result?.outrankedBy?.at).toBe(Number.MAX_SAFE_INTEGER)
})

test('a hint does not replace the report of a replica that is recovering', () => {
  expect(write(['hint', 'recovering'])).toMatchObject({ receipt: { strict: true }, isReported: false })
})

test('a write that ranks highest at a write quorum: a higher rank elsewhere was not acknowledged before it', () => {
  expect(write(['holds a higher rank', 'alone'])).toMatchObject({ beside: undefined, outrankedBy: undefined })
})
