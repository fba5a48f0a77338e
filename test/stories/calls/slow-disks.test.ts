/** Disks that stall for less than a call's timeout fail no call, though requests are repeated meanwhile. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { connect, openNode } from '../../../src/index.ts'
import { runVirtual, type VirtualWorld } from '../../../src/tools/virtual/world.ts'

const URLS = { a: 'ws://127.0.0.1:7001', b: 'ws://127.0.0.1:7002', c: 'ws://127.0.0.1:7003' } as const
const IDS = ['a', 'b', 'c'] as const

async function startNodes(world: VirtualWorld): Promise<void> {
  await Promise.all(
    IDS.map((id) => {
      const { [id]: url, ...peers } = URLS
      const options = { id, peers, listen: { port: Number(new URL(url).port) }, dataDir: 'data' }
      return world.machine(id).run(() => openNode(options))
    }),
  )
}

test('an update that loses a race, and whose refusal waits for the flush of another key: is made again', () =>
  runVirtual({ seed: 1 }, async (world) => {
    await startNodes(world)
    const winner = (await connect({ replicas: URLS })).map<number>('prices')
    const loser = (await connect({ replicas: URLS })).map<number>('prices')
    await sleep(2_000)
    for (let n = 0; n < 100; n++) await Promise.all([winner.set('seat', 0), loser.get('seat')])

    const others: Promise<unknown>[] = []
    await loser.update('seat', async (euros = 0) => {
      if (others.length > 0) return euros + 1
      for (const id of IDS) world.machine(id).disk.flushMs = 200
      others.push(winner.update('seat', (its = 0) => its + 1))
      await sleep(20)
      for (let n = 0; n < 20; n++) others.push(winner.set(`other ${n}`, n))
      await sleep(20)
      return euros + 1
    })
    await Promise.all(others)
    expect(await winner.get('seat')).toBe(2)
  }))

test.for(['ap', 'cp'] as const)(
  '%s: the first call of a map with a long timeout waits that long for its keyspace',
  (mode) =>
    runVirtual({ seed: 1 }, async (world) => {
      await startNodes(world)
      const map = (await connect({ replicas: URLS })).map('prices', { mode, timeoutMs: 60_000 })
      await sleep(2_000)
      for (const id of IDS) world.machine(id).disk.flushMs = 6_000
      const written = map.set('seat', 40)
      await sleep(1_000)
      for (const id of IDS) world.machine(id).disk.flushMs = 1
      await written
      expect(await map.get('seat')).toBe(40)
    }),
)
