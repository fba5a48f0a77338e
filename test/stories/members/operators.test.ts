/** Changes of the members that an operator makes while some of them are away. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { openNode, type Node } from '../../../src/index.ts'
import { runVirtual, type VirtualWorld } from '../../../src/tools/virtual/world.ts'
import { Fleet, URLS } from '../../search/programs/fleet.ts'

function start(world: VirtualWorld, id: keyof typeof URLS): Promise<Node> {
  const peers = Object.fromEntries(Object.entries(URLS).filter(([other]) => other !== id))
  return world.machine(id).run(() => openNode({ id, peers, listen: { port: Number(new URL(URLS[id]).port) } }))
}

test('a founder that met one other and died: can be left out, and locks are granted', () =>
  runVirtual({ seed: 1 }, async (world) => {
    const [a] = await Promise.all([start(world, 'a'), start(world, 'c')])
    await a.map('carts').set('alice', 'milk')
    await sleep(2_000)
    world.machine('c').crash()
    const b = await start(world, 'b')
    await a.setMembers(['a', 'b'], { timeoutMs: 20_000 })
    expect(await b.withLock('nightly', () => b.map('carts').get('alice'))).toBe('milk')
  }))

test('a removal that waits in a paused member: is cancelled by adding the member again', () =>
  runVirtual({ seed: 1 }, async (world) => {
    const fleet = await Fleet.start(world)
    const [b, url] = [fleet.node('b'), 'ws://127.0.0.1:7004']
    await fleet.open('d')
    await b.setMembers(['a', 'b', 'c', 'd'])
    world.machine('a').pause()
    await expect(b.removeMember('d', { timeoutMs: 300 })).rejects.toMatchObject({ outcome: 'unknown' })
    await sleep(3_000)
    await b.addMember('d', { url })
    world.machine('a').resume()
    await sleep(10_000)
    expect(b.members().map(({ id, joins }) => joins ?? id)).toEqual(['a', 'b', 'c', 'd'])
  }))

test('a removal that has begun and cannot go on: is cancelled by adding the member again', () =>
  runVirtual({ seed: 1 }, async (world) => {
    const fleet = await Fleet.start(world)
    const b = fleet.node('b')
    await b.map('carts').set('alice', 'milk')
    world.machine('a').pause()
    await sleep(3_000)
    await expect(b.removeMember('c', { timeoutMs: 2_000 })).rejects.toMatchObject({ code: 'QUORATE_TIMEOUT' })
    await b.addMember('c', { url: URLS.c })
    world.machine('a').resume()
    await sleep(10_000)
    expect(b.members().map(({ id, joins }) => joins ?? id)).toEqual(['a', 'b', 'c'])
  }))
