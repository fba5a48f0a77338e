/** Shared bandwidth, and connections that break on the way. */
import { once } from 'node:events'
import net from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Wire } from '../../../../src/tools/virtual/wire.ts'
import { runVirtual, type VirtualWorld } from '../../../../src/tools/virtual/world.ts'

/** Starts a server behind a wire of 100 ms and 1,000 bytes a millisecond. `events` has the errors of both ends and what it reads. */
function behindWire(world: VirtualWorld): { wire: Wire; events: unknown[]; dial: () => Promise<net.Socket> } {
  const wire = new Wire(world.scheduler, { delayMs: 99, bytesPerMs: 1_000 })
  world.network.wireOf = ({ to }) => (to === 'far' ? wire : undefined)
  const events: unknown[] = []
  const watched = (socket: net.Socket): net.Socket =>
    socket.on('error', ({ code }: NodeJS.ErrnoException) => events.push(code))
  const serve = (socket: net.Socket): unknown =>
    watched(socket).on('data', ({ length }) => events.push([length, Math.round(world.elapsedMs)]))
  world.machine('far').run(() => net.createServer(serve).listen(7_000))
  const dial = async (): Promise<net.Socket> => {
    const socket = watched(net.connect({ port: 7_000 }))
    await Promise.all([once(socket, 'connect'), sleep(500)])
    return socket
  }
  return { wire, events, dial }
}

test('a wire: connections share its bandwidth, and a change applies to waiting bytes', () =>
  runVirtual({ seed: 1 }, async (world) => {
    const { wire, events, dial } = behindWire(world)
    const [one, other] = [await dial(), await dial()]
    one.write(Buffer.alloc(60_000))
    other.write(Buffer.alloc(10_000))
    await sleep(40)
    wire.bytesPerMs = 100
    await sleep(1_000)
    expect(events).toEqual([
      [10_000, 1_120],
      [60_000, 1_440],
    ])
  }))

test.for([
  ['reset', ['ECONNRESET', 'ECONNRESET']],
  ['forget', []],
] as const)('%s: bytes in flight are lost, and a new connection works', ([fault, errors]) =>
  runVirtual({ seed: 1 }, async (world) => {
    const { events, dial } = behindWire(world)
    const old = await dial()
    old.write(Buffer.alloc(2_000_000))
    await sleep(100)
    world.network[fault](({ to }) => to === 'far')
    const fresh = await dial()
    fresh.write(Buffer.alloc(5_000))
    await sleep(5_000)
    expect(events).toEqual([...errors, [5_000, 1_205]])
  }),
)
