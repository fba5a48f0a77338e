/** A search runs thousands of worlds in one process. */
import { createServer, get } from 'node:http'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { runVirtual } from '../../../src/tools/virtual/world.ts'

test('a world that ends while an HTTP server has a request open: is collected', async () => {
  const server = await runVirtual({ seed: 1 }, async () => {
    const listening = createServer().listen(8080)
    await once(listening, 'listening')
    get({ port: 8080, agent: false })
    await once(listening, 'request')
    return new WeakRef(listening)
  })
  await sleep(0)
  setFlagsFromString('--expose-gc')
  ;(runInNewContext('gc') as () => void)()
  expect(server.deref()).toBeUndefined()
})
