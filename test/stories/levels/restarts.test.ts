/** A process that restarts on its disk serves levels that are not strict, without DNS, a majority or a peer. */
import { mkdtempSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import os, { tmpdir, type NetworkInterfaceInfo } from 'node:os'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test, vi } from 'vitest'
import { connect, openNode, type FleetOptions, type Node } from '../../../src/index.ts'
import { runVirtual, type VirtualWorld } from '../../../src/tools/virtual/world.ts'
import { inRack, settledFleet, urlOf, type Rack } from '../../support/rack.ts'

const WEAK = { r: 1, w: 1 } as const
const ALL = { level: 'all' } as const
const UNAVAILABLE = { code: 'QUORATE_UNAVAILABLE' }

describe.each(['named', 'fleet'] as const)('a restart without peers, %s', (kind) => {
  const begin = (rack: Rack): Promise<void> => (kind === 'named' ? rack.named('abc') : settledFleet(rack, 'abc'))
  const start = (rack: Rack): Promise<void> => (kind === 'named' ? rack.named('a', 'abc') : rack.fleet('a'))

  test('an older copy that has served and restarted often: is detected, and no write is lost', () =>
    inRack({}, async (rack) => {
      await begin(rack)
      await rack.node('a').map('carts', WEAK).set('alice', 'first', ALL)
      await rack
        .node('a')
        .map('visits', { type: 'counter', ...WEAK })
        .add('home', 1, ALL)
      await sleep(12_000)
      const restore = rack.snapshot('a')
      await rack.node('a').map('carts').set('alice', 'after the snapshot', ALL)
      await rack.node('a').map('visits', { type: 'counter' }).add('home', 10, ALL)
      await sleep(2_000)
      rack.crash('a')
      restore()
      rack.cutOff('a')
      for (let run = 0; run < 4; run++) {
        rack.crash('a')
        await start(rack)
        for (let write = 0; write < 3; write++) {
          await rack.node('a').map('carts').set('alice', 'on the copy')
          await rack.node('a').map('visits', { type: 'counter' }).add('home', 100)
          await sleep(1_000)
        }
      }
      const { incarnation } = rack.node('a').status()
      rack.heal()
      await sleep(90_000)
      expect(rack.node('a').status().incarnation).not.toBe(incarnation)
      const { siblings } = await rack.node('b').keyspace<string>('carts').get('alice', ALL)
      expect(siblings.toSorted()).toEqual(['after the snapshot', 'on the copy'])
      expect(await rack.node('b').map('visits', { type: 'counter' }).get('home', ALL)).toBe(1_211)
    }))

  test.each(['siblings', 'lww'] as const)(
    'current data with %s: serves each weak call, and no strict one',
    (conflicts) =>
      inRack({}, async (rack) => {
        await begin(rack)
        await rack
          .node('a')
          .map('carts', { conflicts, ...WEAK })
          .set('alice', 1, ALL)
        await rack.node('a').map('prices', { r: 1, w: 3 }).set('tea', 1)
        await rack.node('a').map('seats', { mode: 'cp' }).set('one', 1)
        await sleep(1_000)
        const { incarnation } = rack.node('a').status()
        rack.crash('a')
        rack.cutOff('a')
        await start(rack)
        const carts = rack.node('a').map<number>('carts')
        expect(await carts.get('alice')).toBe(1)
        await carts.setMany([
          ['bob', 2],
          ['carol', 3],
        ])
        await carts.update('bob', (count = 0) => count + 1)
        await carts.delete('carol')
        const keys: string[] = []
        for await (const key of carts.keys()) keys.push(key)
        expect(keys).toEqual(['alice', 'bob'])
        const changes = carts.watch({ key: 'alice' })[Symbol.asyncIterator]()
        expect((await changes.next()).value).toMatchObject({ value: 1 })
        await carts.set('alice', 2)
        expect((await changes.next()).value).toMatchObject({ value: 2 })
        const seats = rack.node('a').keyspace('seats', { mode: 'cp' })
        expect(await seats.get('one', { level: 'stale' })).toMatchObject({ value: 1 })
        const why = kind === 'named' ? /no other replica has confirmed/ : /most of the fleet cannot be reached/
        await expect(rack.node('a').map('prices').get('tea')).rejects.toThrow(why)
        rack.heal()
        await sleep(60_000)
        expect(rack.node('a').status()).toMatchObject({ incarnation, standing: 'serving' })
        expect(await rack.node('b').map('carts').get('bob')).toBe(3)
      }),
  )
})

test('restarts whose announcements are stored but never answered: are no older copy', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await rack.node('a').map('carts').set('alice', 1)
    const { incarnation } = rack.node('a').status()
    for (const name of 'bc') rack.machine(name).disk.flushMs = 5_000
    for (let run = 0; run < 3; run++) {
      rack.crash('a')
      await rack.named('a', 'abc')
      await sleep(200)
    }
    for (const name of 'bc') rack.machine(name).disk.flushMs = 1
    await sleep(20_000)
    expect(rack.node('a').status()).toMatchObject({ incarnation, standing: 'serving' })
  }))

test('a client: uses unconfirmed data only while no other replica would do', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await rack.node('a').map('carts', WEAK).set('alice', 'old', ALL)
    rack.crash('a')
    rack.cutOff('a')
    await rack.node('b').map('carts').set('alice', 'new')
    await rack.named('a', 'abc')
    await sleep(3_000)
    const carts = (await connect({ replicas: { a: urlOf('a'), b: urlOf('b'), c: urlOf('c') } })).map('carts')
    for (let read = 0; read < 5; read++) expect(await carts.get('alice')).toBe('new')
    rack.crash('bc')
    await sleep(3_000)
    expect(await carts.get('alice')).toBe('old')
    await carts.set('bob', 1)
  }))

test('a strict read just after the second replica has returned: waits for the confirmation of the first', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await rack.node('a').map('carts').set('alice', 1, ALL)
    rack.crash('abc')
    await rack.named('a', 'abc')
    await sleep(10_000)
    rack.machine('b').disk.flushMs = 200
    await rack.named('b', 'abc')
    expect(await rack.node('b').map('carts').get('alice')).toBe(1)
  }))

test('each of six replicas restarts alone: opens its maps, although one is no voter', () =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'abcdef')
    await rack
      .node('a')
      .map('carts', { n: 6, ...WEAK })
      .set('alice', 1, ALL)
    rack.crash('abcdef')
    for (const name of 'abcdef') {
      await rack.fleet(name)
      expect(await rack.node(name).map('carts').get('alice')).toBe(1)
      rack.crash(name)
    }
  }))

describe('a restart without DNS', () => {
  type Restart = (pod: number, more?: Partial<FleetOptions>) => Promise<Node>

  function inOutage(count: number, story: (restart: Restart, world: VirtualWorld) => Promise<void>): Promise<void> {
    return runVirtual({ seed: 1 }, async (world) => {
      const folder = mkdtempSync(path.join(tmpdir(), 'quorate-dns-'))
      const ips = Array.from({ length: count }, (_, pod) => `127.7.0.${pod + 1}`)
      for (const [pod, ip] of ips.entries()) world.ports.assign(ip, world.machine(`${pod}`))
      const restart: Restart = (pod, more) => {
        const options = {
          discover: 'shop:7101',
          firstStart: 'always',
          secret: 'the secret of this test',
          dataDir: path.join(folder, `${pod}`),
        }
        world.machine(`${pod}`).crash()
        return world.machine(`${pod}`).run(() => openNode({ ...options, ...more }))
      }
      world.ports.resolve = () => ips
      const [first] = await Promise.all(ips.map((_, pod) => restart(pod)))
      await sleep(32_000)
      await first?.map('carts').set('alice', 1, ALL)
      world.ports.resolve = () => []
      await story(restart, world)
    })
  }

  test('of all three: they are ready within seconds', () =>
    inOutage(3, async (restart, world) => {
      const beganAtMs = world.elapsedMs
      for (const node of await Promise.all([0, 1, 2].map((pod) => restart(pod)))) {
        expect(await node.map('carts').get('alice')).toBe(1)
        expect(node.health().ready).toBe(true)
      }
      expect(world.elapsedMs - beganAtMs).toBeLessThan(6_000)
    }))

  test('at a new address: takes the one in the network of the members', () =>
    inOutage(3, async (restart, world) => {
      world.ports.assign('127.7.0.1', undefined)
      world.ports.assign('127.7.0.9', world.machine('0'))
      // A virtual machine has no interfaces of its own.
      const eth0 = ['127.0.0.1', '127.7.0.9'].map((address) => ({ address }) as NetworkInterfaceInfo)
      const interfaces = vi.spyOn(os, 'networkInterfaces').mockReturnValue({ eth0 })
      syncBuiltinESMExports()
      const node = await restart(0).finally(() => {
        interfaces.mockRestore()
        syncBuiltinESMExports()
      })
      expect(node.url).toBe('ws://127.7.0.9:7101')
      expect(await node.map('carts').get('alice', ALL)).toBe(1)
    }))

  test('of the only holder: waits, since another process may run on a copy of its folder', () =>
    inOutage(1, (restart) => expect(restart(0)).rejects.toMatchObject(UNAVAILABLE)))

  test('with a wrong secret: does not open', () =>
    inOutage(3, (restart) =>
      expect(restart(0, { secret: 'the secret of another test' })).rejects.toMatchObject(UNAVAILABLE),
    ))
})
