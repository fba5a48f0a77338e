/** What a process does that its fleet may have replaced or left out, and what the fleet does without it. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { listOf } from '../../support/clusters.ts'
import { inRack, KEYS, keysIn, settledFleet, type Rack } from '../../support/rack.ts'

const ENTRIES = KEYS.map((key) => [key, 1] as const)
const ASIDE = 'replica.older-copy-1'
const SHORT_GRACE = { horizonMs: 8_000, hintAgeMsMax: 4_000 }
const UNAVAILABLE = { code: 'QUORATE_UNAVAILABLE', outcome: 'none' }

test('a map with r: 1, w: 3, behind a cut: its reads fail unless they name a level, and the pod is not ready', () =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'abc')
    const flags = rack.node('c').map('flags', { r: 1, w: 3 })
    await flags.set('sale', true)
    rack.cutOff('c')
    await rack.fleet('d')
    await sleep(15_000)
    await rack.node('a').map('flags').set('sale', false)
    await expect(flags.get('sale')).rejects.toMatchObject(UNAVAILABLE)
    await expect(flags.has('sale', { maxStaleMs: 100 })).rejects.toMatchObject(UNAVAILABLE)
    await expect(listOf(flags.values())).rejects.toMatchObject(UNAVAILABLE)
    await expect(flags.watch({ key: 'sale' }).next()).rejects.toMatchObject(UNAVAILABLE)
    expect([...(await flags.getMany(['sale'])).errors.keys()]).toEqual(['sale'])
    expect(await flags.details('sale', { level: 'one' })).toMatchObject({ value: true, receipt: { strict: false } })
    expect(rack.node('c').health().ready).toBe(false)
  }))

test('a map with r: 1, w: 3, after a pause of its own process: the read waits for the voters, and is strict', () =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'abc')
    const flags = rack.node('c').map('flags', { r: 1, w: 3 })
    await flags.set('sale', true)
    const read = rack.machine('c').run(() => sleep(100).then(() => flags.details('sale')))
    rack.machine('c').pause()
    await sleep(2_500)
    rack.machine('c').resume()
    expect(await read).toMatchObject({ value: true, receipt: { strict: true } })
  }))

async function writeAndBeReplaced(rack: Rack): Promise<void> {
  await settledFleet(rack, 'abc')
  await rack.node('c').map('carts').set('other', 1)
  rack.cutOff('c')
  await sleep(3_000)
  await rack.node('c').map('carts').setMany(ENTRIES, { level: 'one' })
  await rack.fleet('d')
  await sleep(15_000)
}

test.for([0, 500, 5_000])(
  'a replaced pod is told to stop %i ms before the network heals: the fleet gets its writes',
  (beforeMs) =>
    inRack({}, async (rack) => {
      await writeAndBeReplaced(rack)
      const stopped = rack.stop('c')
      await sleep(beforeMs)
      rack.heal()
      expect((await stopped).error).toBeUndefined()
      expect(await keysIn(rack.node('a'), 'carts')).toEqual(KEYS)
    }),
)

test('a pod has seen the others stop, is paused and replaced, and is told to stop as it wakes: the fleet gets its writes', () =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'abc')
    await rack.node('c').map('carts').set('other', 1)
    rack.crash('ab')
    await sleep(3_000)
    await rack.node('c').map('carts').setMany(ENTRIES, { level: 'one' })
    rack.machine('c').pause()
    await rack.fleet('ab')
    await rack.fleet('d')
    await sleep(15_000)
    const stopped = rack.stop('c')
    rack.machine('c').resume()
    expect((await stopped).error).toBeUndefined()
    expect(await keysIn(rack.node('a'), 'carts')).toEqual(KEYS)
  }))

test.for([22_000, 24_000, 60_000])(
  'a replaced pod is told to stop %i ms before the network heals: it says so if writes stay behind',
  (beforeMs) =>
    inRack({}, async (rack) => {
      await writeAndBeReplaced(rack)
      const stopped = rack.stop('c')
      await sleep(beforeMs)
      rack.heal()
      const { error } = await stopped
      const isWhole = (await keysIn(rack.node('a'), 'carts')).length === KEYS.length
      expect(isWhole || error?.code).toBeOneOf([true, 'QUORATE_UNAVAILABLE'])
    }),
)

test('a pod rests beside writes, and returns after their keys were deleted and collected: nothing is left to decide', () =>
  inRack(SHORT_GRACE, async (rack) => {
    await settledFleet(rack, 'abcd')
    const load = { isOver: false }
    const write = async (carts = rack.node('d').map('carts')): Promise<void> => {
      while (!load.isOver) await Promise.allSettled([carts.setMany(ENTRIES, { level: 'one' }), sleep(20)])
    }
    const writing = [write(), write(rack.node('a').map('carts'))]
    await sleep(200)
    await rack.stop('d')
    load.isOver = true
    await Promise.all(writing)
    await sleep(1_000)
    await rack.node('a').map('carts').clear()
    await sleep(160_000)
    await rack.fleet('d')
    await sleep(40_000)
    expect([await keysIn(rack.node('a'), 'carts'), rack.has('d', ASIDE), rack.node('d').health().warnings]).toEqual([
      [],
      false,
      [],
    ])
  }))

test('a pod rests, takes writes on its own, and returns after a collection: those writes stay on its disk', () =>
  inRack(SHORT_GRACE, async (rack) => {
    await settledFleet(rack, 'abcd')
    await rack.node('a').map('carts', { n: 4 }).set('other', 1)
    await rack.stop('d')
    rack.cutOff('d')
    await rack.fleet('d')
    await rack.node('d').map('carts').setMany(ENTRIES, { level: 'one' })
    rack.crash('d')
    await rack.node('a').map('carts').delete('other')
    await rack.fleet('e')
    await sleep(60_000)
    rack.heal()
    await rack.fleet('d')
    await sleep(40_000)
    expect(rack.has('d', ASIDE)).toBe(true)
    await rack.node('a').mergeSetAside({ timeoutMs: 60_000 })
    expect(await keysIn(rack.node('a'), 'carts')).toEqual(KEYS)
  }))

test.for(['a', 'b', 'c'])(
  '%s has lost its directory `replica`, and starts first: it waits for the others, also at a second attempt',
  (name) =>
    inRack({}, async (rack) => {
      await settledFleet(rack, 'abc')
      const seats = { mode: 'cp' } as const
      await rack.node('a').map('seats', seats).set('1a', 'alice')
      await Promise.all(['a', 'b', 'c'].map((one) => rack.stop(one)))
      rack.delete(name, 'replica')
      void rack.fleet(name)
      await sleep(20_000)
      rack.crash(name)
      const opened = rack.fleet(name)
      await sleep(20_000)
      expect(rack.isOpen(name)).toBe(false)
      await Promise.all([opened, rack.fleet('abc'.replace(name, ''))])
      expect(await rack.node(name).map('seats', seats).setIfAbsent('1a', 'bob')).toBe(false)
    }),
)

test.for([{}, { size: 3 }])(
  'a pod is lost beside a CP map with n: 2, %j: another takes its place, and every key is served',
  (settings) =>
    inRack(settings, async (rack) => {
      await settledFleet(rack, 'abc')
      const seats = rack.node('a').map<number>('seats', { mode: 'cp', n: 2 })
      await seats.setMany(ENTRIES)
      rack.crash('c')
      await rack.fleet('d')
      await sleep(30_000)
      expect(rack.node('d').health().ready).toBe(true)
      expect(await Promise.all(KEYS.map((key) => seats.update(key, (count = 0) => count + 1)))).toEqual(
        KEYS.map(() => 2),
      )
      // The rounds that only the lost acceptor has promised are refused, since they do not know this epoch.
      if (!('size' in settings)) expect(rack.node('b').wiring.replica?.recoveryEpochs).toHaveLength(4)
    }),
)
