/** Members get or change their zones in a running cluster. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inRack, KEYS, keysIn, type Rack } from '../../support/rack.ts'

const ZONES = { a: 'x', b: 'x', c: 'y', d: 'y', e: 'z', f: 'z' }
const PAIRS = KEYS.map((key) => [key, 1] as const)

type Start = (rack: Rack, names: string, zone?: string) => Promise<void>

const DEPLOYMENTS: Readonly<Record<string, Start>> = {
  'fixed ids': (rack, names, zone) => rack.named(names, 'abcdef', zone === undefined ? {} : { zone }),
  'a fleet with a size': (rack, names, zone) => rack.fleet(names, { size: 6, ...(zone && { zone }) }),
}

const zonesAt = (rack: Rack, name: string): string =>
  rack
    .node(name)
    .members()
    .map(({ zone }) => zone)
    .toSorted()
    .join('')

async function restart(rack: Rack, start: Start, name: string, zone: string): Promise<void> {
  await rack.stop(name)
  await start(rack, name, zone)
  await sleep(4_000)
}

test.for(Object.keys(DEPLOYMENTS))(
  '%s: keys move under load once all have zones, and then survive the loss of one',
  (kind) =>
    inRack({}, async (rack) => {
      const start = DEPLOYMENTS[kind] as Start
      await start(rack, 'abcdef')
      await sleep(35_000)
      for (const mode of ['ap', 'cp'] as const) await rack.node('a').map(mode, { mode }).setMany(PAIRS)
      for (const [name, zone] of Object.entries(ZONES).slice(0, 5)) await restart(rack, start, name, zone)
      expect(rack.node('a').health().warnings).toEqual([expect.stringMatching(/zones count once every member has one/)])
      expect(zonesAt(rack, 'a')).toBe('')

      const restarted = restart(rack, start, 'f', ZONES.f)
      let rounds = 1
      for (; zonesAt(rack, 'a') !== 'xxyyzz' && rounds < 2_000; rounds++) {
        const [writer, reader] = [rack.node('abcde'.charAt(rounds % 5)), rack.node('cdeab'.charAt(rounds % 5))]
        for (const map of ['ap', 'cp']) {
          await Promise.all(KEYS.map((key) => writer.map<number>(map).update(key, (count = 0) => count + 1)))
          expect(new Set((await reader.map(map).getMany(KEYS)).values())).toEqual(new Set([rounds + 1]))
        }
      }
      await restarted
      expect([zonesAt(rack, 'c'), rack.node('c').health().warnings]).toEqual(['xxyyzz', []])
      rack.crash('ab')
      await sleep(3_000)
      for (const map of ['ap', 'cp'])
        expect([...(await rack.node('c').map(map).getMany(KEYS)).values()]).toEqual(KEYS.map(() => rounds))
    }),
)

test('a member that changes its zone: gets the writes of its new zone before that counts on it', () =>
  inRack({ exchangeMs: 0 }, async (rack) => {
    const home = { n: 3, write: 'any of @eu' }
    const start: Start = (_, names, zone) => rack.fleet(names, { size: 3, zone })
    await Promise.all([start(rack, 'a', 'eu'), start(rack, 'bc', 'us')])
    await sleep(35_000)
    await rack.node('a').map('orders', home).get('opened')
    await rack.stop('b')
    await rack.node('a').map('orders', home).setMany(PAIRS)
    await start(rack, 'b', 'eu')
    await sleep(10_000)
    await restart(rack, start, 'a', 'us')
    await sleep(10_000)
    expect(rack.node('b').status().replicas[rack.node('a').id]?.zone).toBe('us')
    await rack.node('b').map('orders').get('opened')
    rack.crash('a')
    expect(await keysIn(rack.node('b'), 'orders')).toEqual(KEYS)
  }))

test('a change that would leave a set without its zone: waits, and says why', () =>
  inRack({}, async (rack) => {
    const start: Start = (_, names, zone) => rack.fleet(names, { zone })
    await Promise.all([start(rack, 'a', 'eu'), start(rack, 'bc', 'us')])
    await sleep(35_000)
    await rack.node('a').map('orders', { write: 'any of @eu and any of @us' }).setMany(PAIRS)
    await restart(rack, start, 'a', 'europe')
    expect(rack.node('b').health().warnings.join()).toMatch(/not yet placed by the new zones .* quorate alter orders/)
    await rack.node('b').alterKeyspace('orders', { read: 'quorum', write: 'quorum' })
    await sleep(10_000)
    expect([zonesAt(rack, 'b'), await keysIn(rack.node('b'), 'orders')]).toEqual(['europeusus', KEYS])
  }))
