/** The bytes of expired values go within minutes, and no wrong clock makes a live value go. */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { Node } from '../../../src/index.ts'
import { inRack, KEYS, type Rack } from '../../support/rack.ts'

const MINUTE = 60_000
const HOUR = 60 * MINUTE
const PAGE = 'x'.repeat(10_000)

const fill = (node: Node, options: object): Promise<unknown> =>
  node.map('cache', options).setMany(KEYS.map((key) => [key, PAGE] as const))

/** The states of all stored versions of `KEYS`, each once. */
async function statesIn(node: Node, map: string): Promise<readonly string[]> {
  const copies = await Promise.all(KEYS.map((key) => node.inspectKey(map, key)))
  return [
    ...new Set(copies.flatMap((found = []) => found.flatMap(({ versions }) => versions.map(({ state }) => state)))),
  ]
}

async function bytesOf(rack: Rack): Promise<number> {
  const { keyspaces } = await rack.node('a').keyspaceSizes('cache')
  return keyspaces[0]?.bytes ?? assert.fail('the map has no size')
}

test.for([
  [{}, {}],
  [{ conflicts: 'lww' }, {}],
  [{ mode: 'cp' }, {}],
  [{ mode: 'cp', leader: true }, {}],
  [{}, { horizonMs: 0 }],
  [{}, { isInMemory: true }],
] as const)('values of a minute in a map with %j, on replicas with %j: are freed in five', ([options, settings]) =>
  inRack(settings, async (rack) => {
    await rack.named('abc')
    await fill(rack.node('a'), { ...options, ttlMs: MINUTE })
    await sleep(MINUTE - 2_000)
    expect(await bytesOf(rack)).toBeGreaterThan(300_000)
    await sleep(4 * MINUTE)
    expect(await bytesOf(rack)).toBeLessThan(3_000)
    expect(await statesIn(rack.node('b'), 'cache')).toEqual(['deleted'])
  }),
)

test.for([
  ['a round trip of 300 ms', (rack: Rack) => rack.spread(300)],
  ['links of 1 Mbit/s', (rack: Rack) => rack.narrow(125)],
] as const)('with %s: values of a minute are freed in five', ([, wire]) =>
  inRack({}, async (rack) => {
    wire(rack)
    await rack.named('abc')
    const options = { ttlMs: MINUTE }
    const maps = [rack.node('a').map('cache', options), rack.node('a').map('seats', { ...options, mode: 'cp' })]
    for (const map of maps) await map.setMany(KEYS.map((key) => [key, PAGE] as const))
    await sleep(5 * MINUTE)
    const { keyspaces } = await rack.node('a').keyspaceSizes()
    expect(keyspaces.map(({ bytes }) => bytes < 3_000)).toEqual([true, true])
  }),
)

test('after a restart of all replicas: values are freed although the map gets no call', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await fill(rack.node('a'), { ttlMs: MINUTE })
    await sleep(2_000)
    rack.crash('abc')
    await rack.named('abc')
    await sleep(5 * MINUTE)
    expect(await bytesOf(rack)).toBeLessThan(3_000)
  }))

test('a freed value goes on hiding an older sibling, and an emptied set keeps its removal', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const [a, c] = [rack.node('a'), rack.node('c')]
    const tags = (node: Node) => node.map<string>('tags', { type: 'set' })
    await tags(a).add('post', 'draft', { level: 'all' })
    await Promise.all([a.map('offers').set('first', 0), tags(c).get('post')])
    await c.map('offers').get('first')
    rack.cutOff('c')
    await Promise.all([
      c.map('offers').set('tea', 'old', { level: 'one' }),
      tags(c).add('post', 'late', { level: 'one' }),
    ])
    await sleep(3_000)
    await Promise.all([a.map('offers').set('tea', 'new', { ttlMs: 10_000 }), tags(a).remove('post', 'draft')])
    await sleep(5 * MINUTE)
    rack.heal()
    await sleep(30_000)
    expect(await c.map('offers').get('tea', { level: 'all' })).toBeUndefined()
    const [copy] = (await c.inspectKey('offers', 'tea')) ?? []
    expect(copy?.versions?.map(({ state }) => state).toSorted()).toEqual(['deleted', 'live'])
    expect([...(await tags(c).get('post', { level: 'all' }))]).toEqual(['late'])
  }))

test.for([
  ['one is ahead', 'a', {}],
  ['one is ahead, and cut off', 'a', { isCut: true }],
  ['all are ahead', 'abc', {}],
  ['all are ahead, and restart', 'abc', { restarts: true }],
  ['all jump ahead', 'abc', { jumps: true }],
  ['one is ahead, and updates with keep', 'a', { keeps: true }],
] as const)('clocks of replicas are three hours wrong for ten minutes, %s: no live value goes', ([, fast, given]) =>
  inRack({}, async (rack) => {
    const { isCut, restarts, jumps, keeps }: Partial<Record<string, boolean>> = given
    const setClocks = (offsetMs: number): void => {
      for (const name of fast) rack.machine(name).clock.setOffset(offsetMs)
    }
    if (jumps !== true) setClocks(3 * HOUR)
    await rack.named('abc')
    const app = await rack.client('d', 'abc')
    const ttlMs = keeps === true ? 3 * HOUR + 5 * MINUTE : 2 * HOUR
    await rack.machine('d').run(() =>
      app.map('logins').setMany(
        KEYS.map((key) => [key, key] as const),
        { ttlMs },
      ),
    )
    const keep = (key: string) =>
      rack
        .node('a')
        .map('logins')
        .update(key, (value) => value, { ttlMs: 'keep' })
    if (keeps === true) await rack.machine('a').run(() => Promise.all(KEYS.map(keep)))
    await sleep(1_000)
    setClocks(3 * HOUR)
    if (isCut === true) rack.cutOff('a')
    if (restarts === true) {
      rack.crash('abc')
      await rack.named('abc')
    }
    await sleep(10 * MINUTE)
    setClocks(0)
    rack.heal()
    await sleep(MINUTE)
    expect(await statesIn(rack.node('b'), 'logins')).toEqual(['live'])
  }),
)
