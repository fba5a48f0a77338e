/** A program that asks for a new handle in every call. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { connect, type MapOptions, type ReplicatedMap, type Store } from '../../../src/index.ts'
import { errorOf, listOf } from '../../support/clusters.ts'
import { inRack, urlOf, type Rack } from '../../support/rack.ts'

const ROUND_TRIP_MS = 80

/** Three replicas, and a client that is a round trip away from each. */
function withClient(story: (client: Store, rack: Rack) => Promise<void>): Promise<void> {
  return inRack({}, async (rack) => {
    rack.spread(ROUND_TRIP_MS)
    await rack.named('abc')
    const client = await rack.machine('f').run(() => connect({ replicas: { a: urlOf('a') } }))
    await sleep(3_000)
    await story(client, rack)
  })
}

async function roundTripsOf(call: () => Promise<unknown>): Promise<number> {
  const beganAtMs = performance.now()
  await call()
  return Math.round((performance.now() - beganAtMs) / ROUND_TRIP_MS)
}

let counted = 0

test.for<[string, () => MapOptions<number> | undefined]>([
  ['no options', () => undefined],
  ['a level', () => ({ level: 'quorum' })],
  ['quorums', () => ({ r: 2, w: 2 })],
  ['a mode', () => ({ mode: 'cp' })],
  ['a new function', () => ({ resolve: (siblings) => Math.max(...siblings) })],
  ['a computed ttlMs', () => ({ ttlMs: 60_000 + ++counted })],
  ['a computed timeoutMs', () => ({ timeoutMs: 2_000 + ++counted })],
])('a client reads through a new handle with %s: takes one round trip', ([, optionsOf]) =>
  withClient(async (client) => {
    await client.map('stock', optionsOf()).set('tea', 4)
    await sleep(500)
    expect(await roundTripsOf(() => client.map('stock', optionsOf()).get('tea'))).toBe(1)
    expect(await roundTripsOf(() => listOf(client.map('stock', optionsOf()).keys()))).toBeLessThanOrEqual(2)
  }),
)

type Carts = ReplicatedMap<string[]>

async function firstEvent(carts: Carts): Promise<unknown> {
  for await (const { kind } of carts.watch({ key: 'old' })) return kind
  return undefined
}

const FIRST_CALLS: readonly [string, (carts: Carts) => Promise<unknown>, unknown, unknown[]][] = [
  ['get', (carts) => carts.get('old'), undefined, []],
  ['getMany', async (carts) => [...(await carts.getMany(['old']))], [], []],
  ['entries', (carts) => listOf(carts.entries()), [], []],
  ['watch', firstEvent, 'delete', []],
  ['update', (carts) => carts.update('old', (cart = []) => [...cart, 'tea']), ['tea'], [['old', ['tea']]]],
  [
    'set of a value that changes after the call',
    async (carts) => {
      const cart = ['tea']
      const written = carts.set('new', cart)
      cart.push('changed')
      await written
    },
    undefined,
    [['new', ['tea']]],
  ],
  [
    'setMany from an iterator',
    async (carts) => void (await carts.setMany(new Map([['new', ['tea']]]).entries())),
    undefined,
    [['new', ['tea']]],
  ],
]

test.for(FIRST_CALLS)(
  'a client has not heard of a drop: %s through a new handle finds a new map, and the old handle ends',
  ([, call, result, entries]) =>
    withClient(async (client, rack) => {
      const old = client.map<string[]>('carts')
      await old.set('old', ['milk'])
      await rack.node('a').dropKeyspace('carts')
      expect(await call(client.map('carts'))).toEqual(result)
      expect(await listOf(rack.node('b').map('carts').entries())).toEqual(entries)
      expect((await errorOf(old.get('old'))).code).toBe('QUORATE_KEYSPACE_DROPPED')
    }),
)

test('a client has not heard that a map has another mode now: writes through new handles keep their order', () =>
  withClient(async (client, rack) => {
    await client.map('seats').set('1a', 0)
    await rack.node('a').dropKeyspace('seats')
    await rack.node('a').map('seats', { mode: 'cp' }).set('1b', 0)
    await Promise.all([1, 2, 3, 4].map((value) => client.map('seats').set('1a', value)))
    expect(await rack.node('b').map('seats', { mode: 'cp' }).get('1a')).toBe(4)
  }))

test('a handle that was used only through a session: ends with the drop too', () =>
  withClient(async (client, rack) => {
    const carts = client.map('carts')
    await carts.with(client.session()).set('alice', 1)
    await rack.node('a').dropKeyspace('carts')
    expect((await errorOf(carts.set('alice', 2))).code).toBe('QUORATE_KEYSPACE_DROPPED')
    expect(await rack.node('a').registered('carts')).toBeUndefined()
  }))

test('handles with the same options but another function: each resolves with its own', () =>
  inRack({}, async (rack) => {
    await rack.named('a')
    const store = rack.node('a')
    await Promise.all([store.keyspace('scores').put('alice', 1), store.keyspace('scores').put('alice', 2)])
    const read = (pick: (...scores: number[]) => number): Promise<unknown> =>
      store.map<number>('scores', { resolve: (scores) => pick(...scores) }).get('alice')
    expect([await read(Math.min), await read(Math.max), await read(Math.min)]).toEqual([1, 2, 1])
  }))

test('one object of options that changes between handles: each handle has the options of its time', () =>
  inRack({}, async (rack) => {
    await rack.named('a')
    const options = { ttlMs: 1_000 }
    const brief = rack.node('a').map('codes', options)
    await brief.set('brief', 1)
    options.ttlMs = 60_000
    await rack.node('a').map('codes', options).set('long', 1)
    await brief.set('later', 1)
    await sleep(2_000)
    expect(await listOf(brief.keys())).toEqual(['long'])
  }))

test.for<[string, MapOptions, MapOptions]>([
  ['resolve', { mode: 'cp' }, { resolve: ([first]) => first }],
  ['readFirst', { mode: 'cp' }, { readFirst: true }],
  ['resolve', { conflicts: 'lww' }, { resolve: ([first]) => first }],
])('%s for a map with %j: is served, with one warning', ([option, registered, given]) =>
  inRack({}, async (rack) => {
    await rack.named('a')
    await rack.node('a').map('seats', registered).set('1a', 1)
    for (const _ of [1, 2]) expect(await rack.node('a').map('seats', given).get('1a')).toBe(1)
    expect(rack.log.filter((line) => line.includes(`option ${option} of map seats has no effect`))).toHaveLength(1)
  }),
)

test('a client has not heard of a drop: a set behind a large setMany stays behind it', () =>
  withClient(async (client, rack) => {
    await client.map('rows').set('row-0', 'dropped')
    await rack.node('a').dropKeyspace('rows')
    const rows = Array.from({ length: 5_000 }, (_, at) => [`row-${at}`, 'old'] as const)
    await Promise.all([client.map('rows').setMany(rows), client.map('rows').set('row-4999', 'new')])
    expect(await rack.node('b').map('rows').get('row-4999')).toBe('new')
  }))

test.for<[string, (rows: ReplicatedMap) => Promise<unknown>]>([
  ['a slow update', (rows) => rows.update('row', () => sleep(2_000, 1))],
  ['a long setMany', (rows) => rows.setMany(Array.from({ length: 40_000 }, (_, at) => [`row-${at}`, at] as const))],
])('a drop during %s through a new handle: ends it, and the map stays dropped', ([, call]) =>
  withClient(async (client, rack) => {
    await client.map('rows').set('first', 1)
    const failed = errorOf(call(client.map('rows')))
    await sleep(3 * ROUND_TRIP_MS)
    await rack.node('a').dropKeyspace('rows')
    expect([(await failed).code, await rack.node('a').registered('rows')]).toEqual([
      'QUORATE_KEYSPACE_DROPPED',
      undefined,
    ])
  }),
)

test('a handle that has only watched: ends with the drop', () =>
  withClient(async (client, rack) => {
    const carts = client.map<string[]>('carts', { r: 2, w: 2 })
    await firstEvent(carts)
    await rack.node('a').dropKeyspace('carts')
    expect((await errorOf(carts.get('alice'))).code).toBe('QUORATE_KEYSPACE_DROPPED')
  }))

test('calls without keys through a new handle: do not bind it to a dropped map', () =>
  withClient(async (client, rack) => {
    await client.map('carts').set('alice', 1)
    await rack.node('a').dropKeyspace('carts')
    const carts = client.map('carts')
    await Promise.all([carts.getMany([]), carts.setMany([])])
    expect(await carts.get('alice')).toBeUndefined()
  }))
