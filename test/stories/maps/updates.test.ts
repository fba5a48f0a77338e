/** Acknowledged updates add up through orderly restarts, and nothing that returns or is stale hides them. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { BackupKeyspace, type KeyCopy } from '../../../src/api/backup/backup.ts'
import { definitionFingerprint } from '../../../src/core/model/options/keyspace-definition.ts'
import type { KeyspaceDefinition, MapOptions, Node } from '../../../src/index.ts'
import { inRack, KEYS, keysIn, settledFleet, type Rack } from '../../support/rack.ts'

const SHORT_GRACE = { horizonMs: 8_000, hintAgeMsMax: 4_000 }
const COLLECTED_MS = 30_000
/** A fleet leaves a resting member out after two minutes. */
const LEFT_OUT_MS = 125_000

type Carts = MapOptions<string[]>

function add(node: Node, key: string, item: string, options: Carts = {}): Promise<string[]> {
  return node.map<string[]>('carts', options).update(key, (cart = []) => [...cart, item])
}

const forAll = <Result>(work: (key: string) => Promise<Result>): Promise<Result[]> => Promise.all(KEYS.map(work))
const cartsIn = (node: Node): Promise<unknown[]> => forAll((key) => node.map('carts').get(key, { level: 'all' }))
const ALL_MILK = KEYS.map(() => ['milk'])

test.for<[string, Carts, boolean]>([
  ['deleted', {}, false],
  ['deleted, in a map with r: 1', { r: 1, w: 2 }, false],
  ['expired', {}, true],
])('carts that were %s, and filled again while a pod was away: are there when it is back', ([, options, expires]) =>
  inRack(SHORT_GRACE, async (rack) => {
    await settledFleet(rack, 'abcd')
    const carts = rack.node('a').map('carts', options)
    await forAll((key) => carts.set(key, ['old'], expires ? { ttlMs: 500 } : {}))
    if (!expires) await forAll((key) => carts.delete(key))
    await rack.stop('d')
    await sleep(LEFT_OUT_MS + COLLECTED_MS)
    await forAll((key) => add(rack.node('a'), key, 'milk', options))
    await rack.fleet('d')
    await sleep(40_000)
    expect(await cartsIn(rack.node('b'))).toEqual(ALL_MILK)
  }),
)

test('a tombstone that one replica has failed to collect: hides no update of its key', () =>
  inRack(SHORT_GRACE, async (rack) => {
    await rack.named('abc')
    const carts = rack.node('a').map('carts')
    await forAll((key) => carts.set(key, ['old'], { level: 'all' }))
    await forAll((key) => carts.delete(key, { level: 'all' }))
    const definition = (await rack.node('a').registered('carts')) as KeyspaceDefinition
    const has = (name: string, key: string): boolean =>
      rack.node(name).host.storage.read(definitionFingerprint(definition), key) !== undefined
    const isHalfCollected = (key: string): boolean => !has('a', key) && has('c', key)
    while (!KEYS.some(isHalfCollected)) await sleep(0.2)
    rack.crash('c')
    await sleep(3_000)
    await forAll((key) => add(rack.node('a'), key, 'milk'))
    await rack.named('c', 'abc')
    await sleep(3_000)
    expect(await cartsIn(rack.node('b'))).toEqual(ALL_MILK)
  }))

test('an operator merges old values: later updates stay in front, and the values are their siblings', () =>
  inRack(SHORT_GRACE, async (rack) => {
    await settledFleet(rack, 'abc')
    const carts = rack.node('a').map('carts')
    await carts.set('other', 1)
    await carts.delete('other')
    rack.cutOff('c')
    await sleep(3_000)
    await forAll((key) => rack.node('c').map('carts').set(key, ['old'], { level: 'one' }))
    await forAll((key) => add(rack.node('a'), key, 'milk'))
    await rack.fleet('d')
    await sleep(COLLECTED_MS)
    rack.heal()
    await sleep(25_000)
    await rack.node('a').mergeSetAside({ timeoutMs: 60_000 })
    expect(await cartsIn(rack.node('b'))).toEqual(ALL_MILK)
    expect((await carts.details('key-0')).siblings.map(String).toSorted()).toEqual(['milk', 'old'])
    expect(rack.node('c').health().warnings).toEqual([])
  }))

test('a backup is restored into a cluster that has updated its keys: the updates stay in front, however often', async () => {
  const keyspaceOf = async (node: Node): Promise<BackupKeyspace> =>
    new BackupKeyspace(node, (await node.registered('carts')) as KeyspaceDefinition)
  await inRack({}, async (rack) => {
    await Promise.all([rack.named('a'), rack.named('bc')])
    await forAll((key) => rack.node('a').map('carts').set(key, ['old']))
    const copies: KeyCopy[] = []
    for await (const copy of (await keyspaceOf(rack.node('a'))).copies('')) copies.push(copy)
    await sleep(1_000)
    await forAll((key) => add(rack.node('b'), key, 'milk'))
    const target = await keyspaceOf(rack.node('c'))
    for (const copy of [...copies, ...copies]) await target.restore(copy)
    expect(await cartsIn(rack.node('b'))).toEqual(ALL_MILK)
    expect((await rack.node('b').map('carts').details('key-0')).siblings).toHaveLength(2)
  })
})

test.for<[string, Carts, Carts, number]>([
  ['one update at `one`', {}, { level: 'one' }, 1],
  ['forty updates at `one`', {}, { level: 'one' }, 40],
  ['one update in a map with r: 1, w: 2', { r: 1, w: 2 }, { r: 1, w: 2, level: 'one' }, 1],
])('%s behind a cut, later than thirty others: erases none of them', ([, options, weak, count]) =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await rack.node('a').map('carts', options).set('alice', [], { level: 'all' })
    await rack.node('c').map('carts', weak).get('alice')
    rack.cutOff('c')
    await sleep(3_000)
    const items = Array.from({ length: 30 }, (_, at) => `item ${at}`)
    for (const item of items) await add(rack.node('a'), 'alice', item, options)
    for (let made = 0; made < count; made++) await add(rack.node('c'), 'alice', 'late', weak)
    rack.heal()
    await sleep(10_000)
    expect(await rack.node('b').map('carts').get('alice', { level: 'all' })).toEqual(items)
  }),
)

test('a cut-off update at `one` that finds no cart: undoes no earlier set', () =>
  inRack(SHORT_GRACE, async (rack) => {
    await rack.named('abc')
    await rack.node('c').map('carts').set('other', 1, { level: 'all' })
    await rack.node('c').map('carts').delete('other', { level: 'all' })
    await sleep(COLLECTED_MS)
    rack.cutOff('c')
    await sleep(3_000)
    await rack.node('a').map('carts').set('alice', ['milk'])
    await sleep(COLLECTED_MS)
    await add(rack.node('c'), 'alice', 'late', { level: 'one' })
    rack.heal()
    await sleep(10_000)
    expect(await rack.node('b').map('carts').get('alice', { level: 'all' })).toEqual(['milk'])
  }))

interface Deploy {
  readonly isFleet?: boolean
  readonly hasZones?: boolean
  readonly roundTripMs?: number
  /** The time that the function of each update takes. */
  readonly thinksMs?: number
  /** The bandwidth of each link, which large writes then fill. */
  readonly bytesPerMs?: number
}

/** Keeps four writes of 20 kB open. */
async function fillLinks(rack: Rack, name: string, load: { readonly isOver: boolean }): Promise<void> {
  const write = (key: string): Promise<unknown> =>
    rack.node(name).map('images').set(`${name}-${key}`, new Uint8Array(20_000), { timeoutMs: 20_000 })
  while (!load.isOver) await rack.machine(name).run(() => Promise.all(KEYS.slice(0, 4).map(write)))
}

/** All processes but the one that restarts count on a few keys, so that each replica orders one. Returns the acknowledged counts. */
async function countThroughRestarts(
  rack: Rack,
  start: (name: string) => Promise<void>,
  { thinksMs = 0, bytesPerMs }: Deploy,
): Promise<number[]> {
  const keys = KEYS.slice(0, 5)
  const counts = keys.map(() => 0)
  const next = async (count = 0): Promise<number> => (await sleep(thinksMs * Math.random()), count + 1)
  for (const restarted of 'abc') {
    const load = { isOver: false }
    const count = async (name: string, at: number): Promise<void> => {
      for (; !load.isOver; await sleep(30 * Math.random())) {
        await rack.machine(name).run(() =>
          rack
            .node(name)
            .map<number>('stock')
            .update(keys[at] as string, next, { timeoutMs: 20_000 }),
        )
        counts[at] = (counts[at] as number) + 1
      }
    }
    const others = ['a', 'b', 'c'].filter((name) => name !== restarted)
    const loops = others.flatMap((name) => keys.map((_, at) => count(name, at)))
    if (bytesPerMs !== undefined) loops.push(...others.map((name) => fillLinks(rack, name, load)))
    await sleep(300)
    await rack.stop(restarted)
    await sleep(500)
    // One process reaches it sooner than the other, as their pauses between two attempts are random.
    rack.cutLink(restarted, others[0] as string)
    await Promise.all([start(restarted), sleep(600).then(() => rack.heal())])
    await sleep(1_200)
    load.isOver = true
    await Promise.all(loops)
  }
  return counts
}

test.for<Deploy>([
  {},
  { isFleet: true },
  { isFleet: true, hasZones: true },
  { roundTripMs: 300 },
  { roundTripMs: 300, isFleet: true },
  { bytesPerMs: 250 },
  { thinksMs: 200 },
])('a rolling restart under updates, %j: each acknowledged one counts', (deploy) =>
  inRack({}, async (rack) => {
    const { isFleet = false, hasZones = false, roundTripMs, bytesPerMs } = deploy
    if (bytesPerMs !== undefined) rack.narrow(bytesPerMs)
    const start = (name: string): Promise<void> =>
      isFleet ? rack.fleet(name, hasZones ? { zone: `zone-${name}` } : {}) : rack.named(name, 'abc')
    if (roundTripMs !== undefined) rack.spread(roundTripMs)
    await Promise.all(['a', 'b', 'c'].map(start))
    await sleep(isFleet ? 32_000 : 2_000)
    const counts = await countThroughRestarts(rack, start, deploy)
    expect(Math.min(...counts)).toBeGreaterThan(10)
    expect(await Promise.all(KEYS.slice(0, 5).map((key) => rack.node('a').map('stock').get(key)))).toEqual(counts)
  }),
)

test('a replica restarts while one caller cannot reach it: the updates of that caller still succeed', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await forAll((key) => add(rack.node('b'), key, 'milk'))
    await rack.stop('a')
    rack.cutLink('a', 'b')
    await rack.named('a', 'abc')
    await forAll((key) => add(rack.node('b'), key, 'tea'))
    expect(await keysIn(rack.node('c'), 'carts')).toEqual(KEYS)
  }))

test.for<MapOptions<number>>([{}, { conflicts: 'lww', level: 'one' }, { mode: 'cp' }])(
  'an update that keeps the expiry, %j, and runs while the value expires: does not make it endless',
  (options) =>
    inRack({}, async (rack) => {
      await rack.named('a')
      const logins = rack.node('a').map<number>('logins', options)
      await logins.set('alice', 0, { ttlMs: 1_000 })
      await sleep(970)
      const hit = async (hits: number | undefined): Promise<number> => {
        if (hits === undefined) throw new RangeError('logged out')
        await sleep(50)
        return hits + 1
      }
      await Promise.allSettled([1, 2].map(() => logins.update('alice', hit, { ttlMs: 'keep' })))
      expect(await logins.has('alice')).toBe(false)
    }),
)

test('connections are reset under updates of one key: each acknowledged one counts', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const callers = { acknowledged: [] as string[], areStopped: false }
    const calling = ['a', 'b', 'c'].map(async (name) => {
      for (let at = 0; !callers.areStopped; at++) {
        await add(rack.node(name), 'cart', name + at).then(
          () => callers.acknowledged.push(name + at),
          (error: unknown) => expect(error).toMatchObject({ outcome: 'unknown' }),
        )
        await sleep(10)
      }
    })
    for (const pair of ['ab', 'bc', 'ca', 'ab', 'bc', 'ca']) {
      await sleep(600)
      rack.resetConnections(pair.charAt(0), pair.charAt(1))
    }
    callers.areStopped = true
    await Promise.all(calling)
    const cart = await rack.node('a').map<string[]>('carts').get('cart')
    expect(callers.acknowledged.filter((item) => cart?.includes(item) !== true)).toEqual([])
  }))

test('a connection is reset, and the new one hangs: updates with a short timeout go to the next replica in time', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await forAll((key) => add(rack.node('a'), key, 'milk'))
    rack.resetConnections('a', 'b')
    rack.delay('a', 'b', 60_000)
    await sleep(20)
    const carts = rack.node('a').map<string[]>('carts')
    expect(await forAll((key) => carts.update(key, (cart = []) => cart, { timeoutMs: 60 }))).toEqual(ALL_MILK)
  }))

test.for([1, 2])('updates with r: 1 and w: %i, while one disk is full: read what the next replica has ordered', (w) =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await forAll((key) => add(rack.node('a'), key, 'milk', { r: 1, w }))
    await sleep(1_000)
    rack.machine('c').disk.isFull = true
    for (const name of 'abc') await forAll((key) => add(rack.node(name), key, name, { r: 1, w }))
    const carts = await forAll((key) => rack.node('a').map('carts').get(key, { r: 3, repair: 'off' }))
    expect(carts).toEqual(KEYS.map(() => ['milk', 'a', 'b', 'c']))
  }),
)
