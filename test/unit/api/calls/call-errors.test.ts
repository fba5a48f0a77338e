/** The errors of calls that an overloaded process refuses. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { openNode, type QuorateError } from '../../../../src/index.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

test('a thousand refusals at once: all name their call, and only the first hundred have a stack', async () => {
  const store = await openNode({ id: 'a', listen: { port: 7_001 }, dataDir: 'refusals', inFlightMax: 1 })
  const carts = store.map('carts')
  await carts.set('first', 0)
  // The count of a second outlives the world of an earlier file in this thread, whose clock showed the same seconds.
  await Promise.allSettled([carts.set('one', 1), carts.set('refused', 1)])
  await sleep(1_000)
  const { stackTraceLimit } = Error
  const addToCart = async (at: number): Promise<unknown> => void (await carts.set(`cart-${at}`, at))
  const ended = await Promise.allSettled(Array.from({ length: 1_001 }, (_, at) => addToCart(at)))
  const errors = ended.flatMap((end) => (end.status === 'rejected' ? [end.reason as QuorateError] : []))
  expect(errors).toHaveLength(1_000)
  expect(errors.at(-1)).toMatchObject({
    code: 'QUORATE_OVERLOADED',
    keyspace: 'carts',
    key: 'cart-1000',
    retry: 'safe',
  })
  expect(errors.filter(({ message }) => !message.startsWith('set in carts: '))).toEqual([])
  expect(errors.filter(({ stack }) => stack?.includes('addToCart'))).toEqual(errors.slice(0, 100))
  expect(Error.stackTraceLimit).toBe(stackTraceLimit)
  await store.close()
})
