/** What becomes of a call's end. */
import { expect, test } from 'vitest'
import { QuorateError } from '../../../../src/core/base/errors.ts'
import { ChangeFinisher } from '../../../../src/api/keyspaces/register.ts'
import { PassThrough } from '../../../../src/api/calls/tickets.ts'
import { surfaced } from '../../../support/surfaced.ts'
import { errorOf, ownClusters } from '../../../support/clusters.ts'
import { decodeValue } from '../../../../src/api/values/value-codec.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

const start = ownClusters({ replicas: 1 })

test.for([
  ['an error of ours', new QuorateError('QUORATE_TIMEOUT', 'too late')],
  ['a fault of the program', new TypeError('not a function')],
])('a call that ends with %s: is a rejection, never a result', async ([, error]) => {
  const ticket = new PassThrough<string>()
  const promise = ticket.caller.promise()
  ticket.done(error)
  await expect(promise).rejects.toBe(error)
})

test('those who are told of the end throw: the caller has the result', async () => {
  const ticket = new PassThrough<string>()
  const promise = ticket.caller.promise()
  ticket.caller.onEnd = () => {
    throw new Error('a bad listener')
  }
  const errors = await surfaced(async () => ticket.done('result'))
  expect([await promise, errors]).toMatchObject(['result', [{ message: 'a bad listener' }]])
})

test('a failed compare with a value that cannot be decoded: says so, with the revision', async () => {
  const value = Uint8Array.of(0xda, 0xff, 0xff)
  expect(() => decodeValue(value)).toThrow(Error)
  const finisher = new ChangeFinisher(undefined, () => expect.fail('there is nothing to settle'))
  const promise = finisher.caller.promise()
  const detail = { operation: 'o', current: { value, revision: 3 } }
  finisher.done(new QuorateError('QUORATE_CONDITION_FAILED', 'it has another revision', detail))
  await expect(promise).rejects.toMatchObject({
    code: 'QUORATE_CONDITION_FAILED',
    operation: 'o',
    current: { value: undefined, revision: 3 },
  })
})

test('a result that cannot be finished: is a rejection', async () => {
  class Broken extends PassThrough<string> {
    override finish(): string {
      throw new RangeError('no')
    }
  }
  const ticket = new Broken()
  const promise = ticket.caller.promise()
  ticket.done('result')
  await expect(promise).rejects.toBeInstanceOf(RangeError)
})

test('calls that fail at once, made in a loop: the process reads its sockets between them', async () => {
  const { store } = await start()
  const keyspace = store.keyspace('k')
  await keyspace.put('x', 1)
  await store.close()
  let turns = 0
  const count = (): void => {
    turns++
    timer = setImmediate(count)
  }
  let timer = setImmediate(count)
  const signal = AbortSignal.abort()
  const calls = [() => keyspace.get('x'), () => keyspace.put('x', 2), () => keyspace.get('x', { signal })]
  for (const call of calls) {
    const before = turns
    for (let i = 0; i < 10; i++) await errorOf(call())
    expect(turns - before).toBeGreaterThanOrEqual(9)
  }
  clearImmediate(timer)
})
