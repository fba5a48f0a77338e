/** A client that discovers its replicas can say in which zone it runs. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { connect, openNode } from '../../../src/index.ts'
import { runVirtual } from '../../../src/tools/virtual/world.ts'
import { urlOf } from '../../support/rack.ts'

test('a discovered client with a zone: is served at local-quorum while the other zones are cut off', () =>
  runVirtual({ seed: 1 }, async (world) => {
    const discover = ['a', 'b', 'c'].map(urlOf)
    await Promise.all(
      ['eu', 'us', 'as'].map((zone, at) =>
        world.machine(zone).run(() => openNode({ discover, size: 3, zone, listen: { port: 7_100 + at } })),
      ),
    )
    const client = await world.machine('us').run(() => connect({ discover, zone: 'us' }))
    const carts = client.map('carts', { level: 'local-quorum' })
    await carts.set('alice', 1)
    world.network.partition(['us'], ['eu', 'as'])
    await sleep(5_000)
    await carts.set('alice', 2)
    expect(await carts.get('alice')).toBe(2)
  }))
