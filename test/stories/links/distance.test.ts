/** Connecting, joining and leaving with default options, where all machines are far apart and links are encrypted. */
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { connectAt } from '../../../src/api/discovery/bare-addresses.ts'
import { connect, openNode, type Client } from '../../../src/index.ts'
import { inRack, urlOf, type Rack } from '../../support/rack.ts'

const LINKS = { secret: 'the secret of these distant machines', encrypt: true }
const ONE_ADDRESS = { ...LINKS, replicas: { a: urlOf('a') } }

describe.for([300, 600, 1_200])('a round trip of %i ms', (roundTripMs) => {
  /** Runs a story on three replicas that have one key. */
  const apart = (kind: 'named' | 'fleet', story: (rack: Rack) => Promise<void>, names = 'abc'): Promise<void> =>
    inRack(LINKS, async (rack) => {
      rack.spread(roundTripMs)
      await rack[kind](names)
      for (const name of names) await ready(rack, name)
      await rack.node('a').map('carts').set('alice', 'milk', { timeoutMs: 20_000 })
      await story(rack)
    })

  async function ready(rack: Rack, name: string): Promise<void> {
    for (let trips = 0; trips < 200 && !rack.node(name).health().ready; trips++) await sleep(roundTripMs)
    expect(rack.node(name).health().obstacles).toEqual([])
  }

  async function reads(rack: Rack, open: () => Promise<Client>): Promise<void> {
    const client = await rack.machine('f').run(open)
    expect(await client.map('carts').get('alice')).toBe('milk')
    await client.close()
  }

  test('a client: connects by one address, with or without its id, and learns of a wrong secret', () =>
    apart('named', async (rack) => {
      await reads(rack, () => connect(ONE_ADDRESS))
      await reads(rack, () => connectAt([urlOf('b')], { ...LINKS, replicas: {} }))
      const wrong = reads(rack, () => connect({ ...ONE_ADDRESS, secret: 'a secret that was mistyped' }))
      await expect(wrong).rejects.toMatchObject({ code: 'QUORATE_UNAUTHORIZED' })
    }))

  test('a client that is cut off at any step: is not told that it is unauthorized', () =>
    apart('named', async (rack) => {
      for (const trips of [1, 4, 7, 10, 14]) {
        setTimeout(() => rack.cutOff('f'), trips * roundTripMs)
        await expect(reads(rack, () => connect(ONE_ADDRESS))).rejects.toMatchObject({ code: 'QUORATE_UNAVAILABLE' })
        rack.heal()
      }
    }))

  test('a replica: joins, takes the place of another, and has met its peers when it reopens', () =>
    apart('named', async (rack) => {
      await rack.named('d', 'abc')
      await rack.node('b').setMembers(['a', 'b', 'd'], { timeoutMs: 100 * roundTripMs })
      await rack.node('d').drain()
      await rack.named('d', 'abc')
      expect(await rack.node('d').map('carts').get('alice', { level: 'all' })).toBe('milk')
    }))

  test('a new process: is refused under an id in use, and replaces one that has crashed', () =>
    apart('named', async (rack) => {
      const peers = { a: urlOf('a'), b: urlOf('b') }
      const options = { ...LINKS, id: 'c', peers, listen: { port: 7_103 }, advertise: urlOf('d') }
      await expect(rack.machine('d').run(() => openNode(options))).rejects.toThrow('another process runs')
      rack.crash('c')
      const node = await rack.machine('d').run(() => openNode({ ...options, process: 'c2' }))
      expect(await node.map('carts').get('alice')).toBe('milk')
    }))

  test('a drain: lets a call of several rounds end', () =>
    apart('named', async (rack) => {
      const seats = rack.node('a').map('seats', { mode: 'cp' })
      await seats.get('first', { timeoutMs: 20_000 })
      const sold = seats.set('12', 'alice')
      await sleep(10)
      expect(await rack.node('a').drain()).toMatchObject({ calls: 0 })
      await sold
    }))

  test('a fleet: forms, is found by a client, and lets a member restart', () =>
    apart('fleet', async (rack) => {
      await reads(rack, () => connect({ ...LINKS, discover: [urlOf('b')] }))
      expect((await rack.stop('c')).error).toBeUndefined()
      await rack.fleet('c')
      await ready(rack, 'c')
      expect(rack.log.filter((line) => line.includes('closes before'))).toEqual([])
    }))

  test('the only member of a fleet: hands its keys to a newcomer', () =>
    apart(
      'fleet',
      async (rack) => {
        await rack.fleet('b')
        await ready(rack, 'b')
        expect((await rack.node('a').drain()).error).toBeUndefined()
        expect(await rack.node('b').map('carts').get('alice')).toBe('milk')
      },
      'a',
    ))
})
