/** Watchers that share a feed in one process, and watchers of replicas that start. */
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import type { ReplicatedMap } from '../../../src/index.ts'
import { runVirtual } from '../../../src/tools/virtual/world.ts'
import { Fleet, REPLICAS, type ReplicaId } from '../../search/programs/fleet.ts'
import { MAPS } from '../../search/programs/programs.ts'

const inFleet = (program: (fleet: Fleet) => Promise<void>): Promise<void> =>
  runVirtual({ seed: 1 }, async (world) => {
    world.network.setLatency({ minMs: 5, maxMs: 5 })
    await program(await Fleet.start(world))
  })

/** The values that a watcher of the map has been told so far. */
function told(map: ReplicatedMap<string>): readonly (string | undefined)[] {
  const values: (string | undefined)[] = []
  const follow = async (): Promise<void> => {
    for await (const { value } of map.watch()) values.push(value)
  }
  void follow()
  return values
}

async function restart(fleet: Fleet, ids: readonly ReplicaId[]): Promise<void> {
  for (const id of ids) fleet.world.machine(id).crash()
  await sleep(200)
  await Promise.all(ids.map((id) => fleet.open(id)))
}

test('1,000 new watchers of one key: all see a change within three round trips', () =>
  inFleet(async (fleet) => {
    const map = fleet.store('client').map<string>('flags')
    const until = async (wanted: string): Promise<void> => {
      for await (const { value } of map.watch({ key: 'mode' })) if (value === wanted) return
    }
    await map.set('mode', 'light', { level: 'all' })
    const first = until('dark')
    await sleep(500)
    const others = Array.from({ length: 1_000 }, () => until('dark'))
    await map.set('mode', 'dark')
    const setAtMs = performance.now()
    await Promise.all([first, ...others])
    expect(performance.now() - setAtMs).toBeLessThanOrEqual(3 * 10)
  }))

describe('two watchers of the same keys in one process', () => {
  test('after a gap: both get what was written in it', () =>
    inFleet(async (fleet) => {
      const map = fleet.store('client').map<string>('flags')
      await map.set('mode', 'light', { level: 'all' })
      const watchers = [told(map), told(map)]
      await sleep(500)
      fleet.world.network.partition(['client'], [...REPLICAS])
      await restart(fleet, REPLICAS)
      await fleet.node('a').map<string>('flags').set('mode', 'dark')
      fleet.world.network.heal()
      await fleet.whole()
      await sleep(1_000)
      for (const values of watchers) expect(values).toEqual(['light', 'dark'])
    }))

  test('after a gap: one that had fallen behind does not get what the other has read before it', () =>
    inFleet(async (fleet) => {
      const map = fleet.store('client').map<string>('flags')
      await map.set('mode', 'light', { level: 'all' })
      const [ahead, behind] = [map.watch()[Symbol.asyncIterator](), map.watch()[Symbol.asyncIterator]()]
      await Promise.all([ahead.next(), behind.next()])
      await map.set('mode', 'dim', { level: 'all' })
      await sleep(500)
      await ahead.next()
      fleet.world.network.partition(['client'], [...REPLICAS])
      await restart(fleet, REPLICAS)
      await fleet.node('a').map<string>('flags').set('mode', 'dark')
      fleet.world.network.heal()
      await fleet.whole()
      await sleep(1_000)
      expect((await behind.next()).value).toMatchObject({ value: 'dark' })
    }))

  test.for(Object.entries(MAPS))('of a value that expires in the map %s: both get the delete', ([name, options]) =>
    inFleet(async (fleet) => {
      const map = fleet.store('client').map<string>(name, options)
      await map.set('mode', 'light', { ttlMs: 2_000 })
      const watchers = [told(map), told(map)]
      await sleep(3_000)
      for (const values of watchers) expect(values).toEqual(['light', undefined])
    }),
  )

  test('if the second begins while the quorums of the keyspace change: it gets the state and its changes', () =>
    inFleet(async (fleet) => {
      const map = fleet.store('client').map<string>('flags')
      await map.set('mode', 'light')
      const watchers = [told(map)]
      await sleep(500)
      const altered = fleet.node('a').alterKeyspace('flags', { r: 1, w: 3 })
      for (let count = 0; count < 100; count++) watchers.push(await sleep(3, told(map)))
      await altered
      await sleep(500)
      await map.set('mode', 'dark')
      await sleep(500)
      for (const values of watchers) expect(values).toEqual(['light', 'dark'])
    }))
})

test('a watcher that asks replicas before they serve: gets changes as soon as they do', () =>
  inFleet(async (fleet) => {
    const map = fleet.store('client').map<string>('flags')
    await map.set('mode', 'light')
    const values = told(map)
    await sleep(500)
    // A replica that has restarted serves once another has confirmed its data.
    for (const from of REPLICAS) for (const to of REPLICAS) fleet.world.network.slow({ from, to, delayMs: 100 })
    await restart(fleet, REPLICAS)
    await fleet.whole()
    await map.set('mode', 'dark')
    await sleep(500)
    expect(values).toEqual(['light', 'dark'])
  }))
