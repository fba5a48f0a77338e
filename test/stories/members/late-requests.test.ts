/** Requests for a change of the members that reach a replica after their call has ended. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { runVirtual } from '../../../src/tools/virtual/world.ts'
import { errorOf } from '../../support/clusters.ts'
import { Fleet, REPLICAS } from '../../search/programs/fleet.ts'

/** Replica a is asked first, and is paused until `calls` have ended. Resolves with the members some time after that. */
function membersAfter(calls: (fleet: Fleet) => Promise<void>): Promise<readonly string[]> {
  return runVirtual({ seed: 1 }, async (world) => {
    const fleet = await Fleet.start(world)
    await fleet.open('d')
    await fleet.store('client').setMembers([...REPLICAS, 'd'])
    await sleep(1_000)
    world.machine('a').pause()
    await calls(fleet)
    world.machine('a').resume()
    await sleep(10_000)
    return fleet
      .node('b')
      .members()
      .map(({ id }) => id)
  })
}

test('setMembers that has failed, and is undone by setting the old list: stays undone', async () => {
  const members = await membersAfter(async (fleet) => {
    const client = fleet.store('client')
    expect(await errorOf(client.setMembers(REPLICAS, { timeoutMs: 100 }))).toMatchObject({
      code: 'QUORATE_UNAVAILABLE',
    })
    await client.setMembers([...REPLICAS, 'd'])
  })
  expect(members).toEqual([...REPLICAS, 'd'])
})

test('removeMember that another replica has granted: does not remove the member again after it has returned', async () => {
  const members = await membersAfter(async (fleet) => {
    const client = fleet.store('client')
    await client.removeMember('d')
    await sleep(1_000)
    fleet.world.machine('d').crash()
    fleet.forget('d')
    await fleet.open('d')
    await client.setMembers([...REPLICAS, 'd'])
  })
  expect(members).toEqual([...REPLICAS, 'd'])
})

test('setMembers that is repeated five times a second: does not hold up its own change', async () => {
  const tookMs = await runVirtual({ seed: 1 }, async (world) => {
    const fleet = await Fleet.start(world)
    await fleet.open('d')
    const client = fleet.store('client')
    await client.map('m').set('k', 1)
    await client.setMembers([...REPLICAS, 'd'])
    const beganMs = performance.now()
    const calls: Promise<unknown>[] = []
    while (fleet.node('b').members().length > REPLICAS.length && calls.length < 100) {
      calls.push(client.setMembers(REPLICAS))
      await sleep(200)
    }
    await Promise.all(calls)
    return performance.now() - beganMs
  })
  expect(tookMs).toBeLessThan(10_000)
})
