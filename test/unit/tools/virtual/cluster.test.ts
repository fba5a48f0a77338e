/** Real nodes, each on a machine of its own in a virtual world. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { connect, openNode, type Node, type QuorateError } from '../../../../src/index.ts'
import { runVirtual, type VirtualWorld } from '../../../../src/tools/virtual/world.ts'

const URLS = { a: 'ws://127.0.0.1:7001', b: 'ws://127.0.0.1:7002', c: 'ws://127.0.0.1:7003' } as const
const IDS = ['a', 'b', 'c'] as const

function start(world: VirtualWorld, id: keyof typeof URLS): Promise<Node> {
  const { [id]: url, ...peers } = URLS
  const listen = { port: Number(new URL(url).port) }
  return world.machine(id).run(() => openNode({ id, peers, listen, dataDir: 'data' }))
}

/** A fault of every kind, one after the other. */
async function playFaults(world: VirtualWorld): Promise<void> {
  const { network } = world
  const faults = [
    () => network.partition(['a'], ['b', 'c', 'main']),
    () => network.cut({ from: 'b', to: 'main' }),
    () => network.slow({ from: 'c', to: 'main', delayMs: 300 }),
    () => world.machine('a').pause(),
    () => world.machine('b').clock.setOffset(200),
    () => world.machine('c').clock.setRate(1.001),
    () => {
      for (const id of IDS) world.machine(id).crash()
      for (const id of IDS) void start(world, id)
    },
  ]
  for (const fault of faults) {
    fault()
    await sleep(1_000 + Math.random() * 2_000)
    network.heal()
    world.machine('a').resume()
    await sleep(500)
  }
}

/** Counts in a register and in a counter while the faults are played. */
async function countUnderFaults(world: VirtualWorld): Promise<string> {
  world.network.setLatency({ minMs: 0.2, maxMs: 9 })
  await Promise.all(IDS.map((id) => start(world, id)))
  const client = await connect({ replicas: URLS })
  const register = client.map<number>('register', { mode: 'cp' })
  const counter = client.map('counter', { type: 'counter' })
  const calls = { isOver: false }
  const count = async (add: () => Promise<unknown>): Promise<{ acknowledged: number; inDoubt: number }> => {
    const counts = { acknowledged: 0, inDoubt: 0 }
    while (!calls.isOver) {
      const failed = ({ outcome }: QuorateError): number => (counts.inDoubt += outcome === 'none' ? 0 : 1)
      await add().then(() => counts.acknowledged++, failed)
      await sleep(100)
    }
    return counts
  }
  const counting = Promise.all([count(() => register.update('n', (n = 0) => n + 1)), count(() => counter.add('n', 1))])
  await playFaults(world)
  calls.isOver = true
  const counted = await counting
  await sleep(5_000)
  const values = [await register.get('n'), await counter.get('n', { level: 'all' })]
  for (const [at, { acknowledged, inDoubt }] of counted.entries()) {
    expect(acknowledged).toBeGreaterThan(50)
    expect(values[at]).toBeGreaterThanOrEqual(acknowledged)
    expect(values[at]).toBeLessThanOrEqual(acknowledged + inDoubt)
  }
  return `${world.network.traceHash} after ${world.elapsedMs} ms, counted ${values.join(' and ')}`
}

test('a cluster under faults of every kind: loses no count, and one seed gives the same bytes at the same times', async ({
  annotate,
}) => {
  const runs: string[] = []
  for (const seed of [1, 1, 2]) runs.push(await runVirtual({ seed }, countUnderFaults))
  await annotate(`seeds 1, 1 and 2: ${runs.join('; ')}`)
  expect(runs[1]).toBe(runs[0])
  expect(runs[2]?.slice(0, 16)).not.toBe(runs[0]?.slice(0, 16))
})

test('a node that is called from another machine: counts its lease on its own clock', () =>
  runVirtual({ seed: 1 }, async (world) => {
    const [a] = await Promise.all([start(world, 'a'), start(world, 'b'), start(world, 'c')])
    const seat = a.campaign('reports', { leaseMs: 3_000 })
    await sleep(10_000)
    expect(seat.isLeader).toBe(true)
    const { clock } = world.machine('a')
    clock.setRate(0)
    await sleep(10_000)
    // No process can notice that its clock stands still. This is why a resource checks fencing tokens.
    expect(seat.isLeader).toBe(true)
    world.machine('a').pause()
    clock.setRate(1)
    await sleep(3_000)
    expect(seat.isLeader).toBe(false)
  }))
