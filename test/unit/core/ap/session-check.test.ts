import { expect, test } from 'vitest'
import { SessionCheck, type SessionState } from '../../../../src/core/ap/session-check.ts'
import { EMPTY_CONTEXT } from '../../../../src/core/model/records/causal-context.ts'
import { deltaOf } from '../../../../src/core/model/records/dotted-record.ts'
import type { CollectionProgress } from '../../../../src/core/protocol/message.ts'

const WRITTEN = deltaOf({ op: 1, at: 1, value: new Uint8Array(1), context: EMPTY_CONTEXT }, { actor: 1, counter: 1 })
const [ALL, SOME] = [{ isOfAll: true }, { isOfAll: false }]
const collected = (recorded: number) => ({ recorded, unrecorded: 0, newest: 0 }) as CollectionProgress

/** The session has seen `WRITTEN`. With `exposedIn`, a member has been lost since. */
function checkOf(exposedIn?: SessionState['exposedIn']): SessionCheck {
  const keyspace = { definition: { conflicts: 'siblings' }, hasLossSince: () => true }
  return new SessionCheck({ keyspace: keyspace as never, seen: WRITTEN.context, exposedIn })
}

test('answers without the write: the read asks on, until a replica has it', () => {
  const check = checkOf()
  expect([check.judge(undefined, SOME), check.isUnmet]).toEqual(['ask-replicas', true])
  expect([check.judge(WRITTEN, SOME), check.isUnmet]).toEqual(['return', false])
})

test('no replica has a trace of the write: the read returns only once a tombstone is known to be collected', () => {
  const check = checkOf()
  expect([check.judge(undefined, ALL), check.judge(undefined, ALL)]).toEqual(['ask-collections', 'ask-replicas'])
  expect([check.learn(collected(0)), check.learn(collected(1))]).toEqual([false, true])
  expect(check.judge(undefined, ALL)).toBe('return')
})

test.for([
  ['may still be live', undefined, 'ask-replicas'],
  ['has expired', 5, 'return'],
] as const)('the only copy may be lost, and the value %s', ([, endedAtMs, verdict]) => {
  expect(checkOf({ layoutNumber: 1, endedAtMs }).judge(undefined, ALL)).toBe(verdict)
})
