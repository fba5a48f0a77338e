/** A map that a read at a weak level has created, and the first program that names its options. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { MapOptions, QuorateError } from '../../../src/index.ts'
import { errorOf } from '../../support/clusters.ts'
import { inRack, type Rack } from '../../support/rack.ts'

function afterRead(story: (rack: Rack) => Promise<void>): Promise<void> {
  return inRack({ horizonMs: 8_000, hintAgeMsMax: 4_000 }, async (rack) => {
    await rack.named('abc')
    await sleep(3_000)
    await rack.node('a').map('flags', { level: 'one' }).get('sale')
    expect(await rack.node('b').registered('flags')).toEqual(DEFAULTS)
    await story(rack)
  })
}

const DEFAULTS = { name: 'flags', mode: 'ap', n: 3, read: '2', write: '2', conflicts: 'siblings' }

async function expectRefusal(call: Promise<unknown>, namesRead: boolean): Promise<void> {
  const { code, message } = await errorOf(call)
  expect([code, message.includes('A handle with a level such as')]).toEqual(['QUORATE_KEYSPACE_MISMATCH', namesRead])
}

test.for<[MapOptions, object]>([
  [
    { r: 1, w: 3 },
    { read: '1', write: '3' },
  ],
  [
    { r: 1, w: 1, sloppy: true },
    { read: '1', write: '1', sloppy: true },
  ],
  [{ write: 'a and (b or c)' }, { write: 'a and (b or c)' }],
])('an owner with %j: gets its options, and the reader sees its write', ([options, registered]) =>
  afterRead(async (rack) => {
    await rack.node('b').map('flags', options).set('sale', true, { level: 'all' })
    expect(await rack.node('c').registered('flags')).toMatchObject(registered)
    expect(await rack.node('a').map('flags', { level: 'one' }).get('sale')).toBe(true)
    await expectRefusal(rack.node('c').map('flags', { r: 2, w: 2 }).get('sale'), false)
  }),
)

test('all replicas restart before the owner comes: it still gets its quorums', () =>
  afterRead(async (rack) => {
    for (const name of 'abc') await rack.stop(name)
    await rack.named('abc')
    await sleep(3_000)
    await rack.node('b').map('flags', { r: 1, w: 3 }).set('sale', true)
    expect(await rack.node('c').registered('flags')).toMatchObject({ read: '1', write: '3' })
  }))

test('several processes of one owner start together: all are served', () =>
  afterRead(async (rack) => {
    await Promise.all(['a', 'b', 'c'].map((name) => rack.node(name).map('flags', { r: 1, w: 3 }).set(name, true)))
    expect((await rack.node('a').map('flags').getMany(['a', 'b', 'c'])).size).toBe(3)
  }))

test.for([0, 1, 2, 3, 5, 8])('two owners with different quorums, %d ms apart: one is refused', (gapMs) =>
  afterRead(async (rack) => {
    const write = (name: string, w: number): Promise<unknown> =>
      rack
        .node(name)
        .map('flags', { r: 1, w })
        .set(name, true)
        .then(
          () => `${w}`,
          (error: QuorateError) => error.code,
        )
    const results = await Promise.all([write('b', 3), sleep(gapMs).then(() => write('c', 1))])
    const registered = await rack.node('a').registered('flags')
    expect(results.toSorted((a, b) => String(a).localeCompare(String(b)))).toEqual([
      registered?.write,
      'QUORATE_KEYSPACE_MISMATCH',
    ])
  }),
)

test('a program has named the default quorums: they stay, although the map is empty', () =>
  afterRead(async (rack) => {
    await rack.node('b').map('flags', { r: 2, w: 2 }).get('sale')
    await expectRefusal(rack.node('b').map('flags', { r: 1, w: 1 }).set('sale', true), false)
    expect(await rack.node('c').registered('flags')).toEqual(DEFAULTS)
  }))

test.for<[string, (rack: Rack) => Promise<unknown>, MapOptions]>([
  ['the map has a key', (rack) => rack.node('a').map('flags', { level: 'one' }).set('old', 1), { r: 1, w: 1 }],
  ['the map has a tombstone', (rack) => rack.node('a').map('flags').delete('old'), { r: 1, w: 1 }],
  [
    'the map has had a key',
    async (rack) => {
      await rack.node('a').map('flags').delete('old')
      await sleep(40_000)
      expect(rack.node('a').status().reaping.erased).toBe(1)
    },
    { r: 1, w: 1 },
  ],
  ['the owner needs another mode', async () => {}, { mode: 'cp' }],
  ['the owner needs another n', async () => {}, { n: 1 }],
])('%s: the owner is refused, and told of the read', ([, prepare, options]) =>
  afterRead(async (rack) => {
    await prepare(rack)
    await expectRefusal(rack.node('b').map('flags', options).set('sale', true), true)
    expect(await rack.node('c').registered('flags')).toEqual(DEFAULTS)
  }),
)

test.for([false, true])('the reader is cut off, and has written: %s. Its write decides after the heal', (writes) =>
  afterRead(async (rack) => {
    rack.cutOff('a')
    const reader = rack.node('a').map('flags', { level: 'one' })
    if (writes) await reader.set('old', true)
    const owner = rack.node('b').map('flags', { r: 1, w: 3 })
    await expectRefusal(owner.set('sale', true), true)
    rack.heal()
    await sleep(5_000)
    await (writes ? expectRefusal(owner.set('sale', true), true) : owner.set('sale', true))
    expect([await reader.has('old'), await reader.has('sale')]).toEqual([writes, !writes])
  }),
)

test.for([{ type: 'counter' }, { conflicts: 'lww' }] as const)(
  'a reader that names only %j: leaves the quorums to the owner too',
  (kind) =>
    inRack({}, async (rack) => {
      await rack.named('abc')
      await sleep(3_000)
      await rack
        .node('a')
        .map('flags', { ...kind, level: 'one' } as MapOptions)
        .get('sale')
      await rack
        .node('b')
        .map('flags', { ...kind, r: 1, w: 3 } as MapOptions)
        .get('sale')
      expect(await rack.node('c').registered('flags')).toMatchObject({ ...kind, read: '1', write: '3' })
    }),
)
