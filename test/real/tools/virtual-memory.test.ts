/** A search runs thousands of worlds in one process. */
import { createServer, get } from 'node:http'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { startLocalCluster } from '../../../src/index.ts'
import { runVirtual } from '../../../src/tools/virtual/world.ts'
import { collectGarbage } from '../../support/garbage.ts'

async function collect(): Promise<void> {
  await sleep(0)
  collectGarbage()
}

test('a world that ends while an HTTP server has a request open: is collected', async () => {
  const server = await runVirtual({ seed: 1 }, async () => {
    const listening = createServer().listen(8080)
    await once(listening, 'listening')
    get({ port: 8080, agent: false })
    await once(listening, 'request')
    return new WeakRef(listening)
  })
  await collect()
  expect(server.deref()).toBeUndefined()
})

test('a world that ends with open stores: is collected', async () => {
  const run = (): Promise<WeakRef<object>> =>
    runVirtual({ seed: 1 }, async ({ scheduler }) => {
      await (await startLocalCluster()).store.map('carts').set('alice', 1)
      return new WeakRef(scheduler)
    })
  // Node.js keeps what it has created lazily in the first world, and the last callbacks of the latest one.
  const [, second] = [await run(), await run(), await run()]
  await collect()
  expect(second.deref() === undefined).toBe(true)
})
