/** An empty process starts at an address that a member has dialed in vain for a minute, and a firewall rejects its own connections. */
import { createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { openNode, type FleetOptions, type Node } from '../../../src/index.ts'
import { runVirtual, type VirtualWorld } from '../../../src/tools/virtual/world.ts'

type Settings = Pick<FleetOptions, 'size' | 'heartbeatMs' | 'transport'>

const HOSTS = { a: '127.0.0.2', b: '127.0.0.3' }
const discover = Object.values(HOSTS).map((host) => `ws://${host}:7101`)
const logger = { info() {}, warn() {}, error() {} }

function start(world: VirtualWorld, name: keyof typeof HOSTS, settings: Settings): Promise<Node> {
  const machine = world.machine(name)
  world.ports.assign(HOSTS[name], machine)
  return machine.run(() => openNode({ discover, listen: { host: HOSTS[name], port: 7101 }, logger, ...settings }))
}

describe.for<Settings>([{}, { size: 1 }, { heartbeatMs: 200 }, { transport: { backoffMsMax: 30_000 } }])(
  'with %j',
  (settings) => {
    test.for([1, 2, 3])('seed %d: it waits until it can join', (seed) =>
      runVirtual({ seed }, async (world) => {
        const b = await start(world, 'b', settings)
        await b.map('seats', { mode: 'cp' }).set('1a', 'ada')
        await sleep(60_000)
        world.ports.refused.add('a')
        const starting = start(world, 'a', settings)
        expect(await Promise.race([starting.then(() => 'opened'), sleep(10_000, 'waits')])).toBe('waits')
        world.ports.refused.delete('a')
        expect(await (await starting).map('seats', { mode: 'cp' }).get('1a')).toBe('ada')
      }),
    )
  },
)

test('its port is in use at first: it waits for the members from the moment at which it listens', () =>
  runVirtual({ seed: 1 }, async (world) => {
    await start(world, 'b', {})
    world.ports.assign(HOSTS.a, world.machine('a'))
    const other = world.machine('a').run(() => createServer((socket) => socket.destroy()).listen(7101, HOSTS.a))
    await sleep(60_000)
    world.ports.refused.add('a')
    const starting = world.machine('a').run(() => openNode({ discover, logger }))
    await sleep(10_000)
    world.machine('a').run(() => other.close())
    expect(await Promise.race([starting.then(() => 'opened'), sleep(10_000, 'waits')])).toBe('waits')
  }))
