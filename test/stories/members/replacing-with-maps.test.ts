/** One map does not keep a fleet from replacing a member, and no strict read misses a write on that account. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inRack, KEYS, keysIn, settledFleet, type Rack } from '../../support/rack.ts'

const OWED = {
  code: 'QUORATE_UNAVAILABLE',
  message: expect.stringContaining('quorate recover --confirm former-') as string,
}
const ENTRIES = KEYS.map((key) => [key, 1] as const)

async function replace(rack: Rack, name: string): Promise<void> {
  await rack.fleet(name)
  await sleep(25_000)
  expect(rack.node(name).health().obstacles).toEqual([])
}

test.for([{}, { size: 3 }])('a lost member of a fleet with %j: is replaced beside a weak map', (settings) =>
  inRack(settings, async (rack) => {
    await settledFleet(rack, 'abc')
    const [a, lost] = [rack.node('a'), rack.node('c').id]
    const visits = a.map('visits', { r: 1, w: 1 })
    await Promise.all([visits.setMany(ENTRIES), a.map('carts').setMany(ENTRIES)])
    await sleep(1_000)
    rack.crash('c')
    await replace(rack, 'd')
    expect([await keysIn(a, 'visits'), await keysIn(a, 'carts')]).toEqual([KEYS, KEYS])
    expect(await a.map('carts').get('key-0', { level: 'all' })).toBe(1)
    await expect(visits.get('key-0', { level: 'all' })).rejects.toMatchObject(OWED)
    await expect(visits.keys({ level: 'all' }).next()).rejects.toMatchObject(OWED)
    expect(a.health().warnings.join()).toContain(`strict reads of keyspace visits fail: former-${lost}`)
    expect(await visits.set('key-0', 1, { level: 'all' })).toMatchObject({ strict: false })
    await a.removeMember(`former-${lost}`)
    expect(await visits.get('key-0', { level: 'all' })).toBe(1)
    expect(await visits.set('key-0', 1, { level: 'all' })).toMatchObject({ strict: true })
    expect(a.health().warnings.join()).not.toContain('former')
  }),
)

test.for([{}, { size: 3 }, { horizonMs: 8_000, hintAgeMsMax: 4_000 }])(
  'a member of a fleet with %j that writes behind a cut: strict reads wait for its data',
  (settings) =>
    inRack(settings, async (rack) => {
      await settledFleet(rack, 'abc')
      const events = rack.node('a').map('events', { r: 3, w: 1 })
      await events.set('deleted', 1)
      const behind = rack.node('c').map('events')
      await behind.get('deleted')
      rack.cutOff('c')
      await replace(rack, 'd')
      await behind.set('late', 2)
      await events.delete('deleted')
      await events.set('meanwhile', 3)
      await sleep(20_000)
      await expect(events.get('late')).rejects.toMatchObject(OWED)
      expect(rack.node('a').health()).toMatchObject({ ready: true, keyspaces: [{ margins: { read: -1, one: 2 } }] })
      rack.heal()
      await sleep(30_000)
      expect(await Promise.all(['deleted', 'late', 'meanwhile'].map((key) => events.get(key)))).toEqual([
        undefined,
        2,
        3,
      ])
    }),
)

test('a map with one copy: only the keys of the lost member fail, until its disk is back', () =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'abc')
    const single = rack.node('a').map('single', { n: 1 })
    await single.setMany(ENTRIES)
    const lost = rack.copiesOn('c', 'single')
    rack.crash('c')
    await replace(rack, 'd')
    const reads = await Promise.all(KEYS.map((key) => single.get(key).catch(() => 'fails')))
    expect(reads.filter((read) => read !== 1)).toEqual(Array.from({ length: lost }, () => 'fails'))
    expect(lost).toBeGreaterThan(0)
    await replace(rack, 'c')
    expect(await keysIn(rack.node('a'), 'single')).toEqual(KEYS)
  }))

test('a read of one replica: is not strict once the voters can have replaced that replica', () =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'abc')
    const [flags, behind] = [rack.node('a').map('flags', { r: 1, w: 3 }), rack.node('c').map('flags')]
    await flags.set('sale', 'old')
    expect(await behind.details('sale')).toMatchObject({ receipt: { strict: true } })
    rack.cutOff('c')
    await replace(rack, 'd')
    await flags.set('sale', 'new')
    await expect(behind.details('sale')).rejects.toMatchObject({ code: 'QUORATE_UNAVAILABLE' })
    expect(await behind.details('sale', { level: 'one' })).toMatchObject({ value: 'old', receipt: { strict: false } })
    await expect(behind.get('other', { maxStaleMs: 100 })).rejects.toMatchObject({ code: 'QUORATE_UNAVAILABLE' })
    expect(await flags.details('sale')).toMatchObject({ value: 'new', receipt: { strict: true } })
  }))

test('quorums that name replicas: a deploy goes through, and the fleet grows again once the map is dropped', () =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'abc')
    await rack.node('a').map('orders', { write: 'a and b or c' }).setMany(ENTRIES)
    for (const [successor = '', old = ''] of ['da', 'eb', 'fc']) {
      await rack.fleet(successor)
      expect(rack.node(successor).health().obstacles).toEqual([])
      await rack.stop(old)
      await sleep(20_000)
      expect(await keysIn(rack.node(successor), 'orders')).toEqual(KEYS)
    }
    expect(rack.node('d').health().warnings.join()).toContain('the fleet does not grow')
    await rack.node('d').dropKeyspace('orders')
    await replace(rack, 'a')
    expect(
      rack
        .node('d')
        .members()
        .filter(({ spare }) => spare !== true),
    ).toHaveLength(4)
  }))

test.for([20, 100])(
  'strict scans are under way for %i ms while a member is replaced: none misses its writes',
  (delayMs) =>
    inRack({ size: 3 }, async (rack) => {
      await settledFleet(rack, 'abc')
      const events = rack.node('a').map('events', { r: 3, w: 1 })
      await events.set('first', 1, { level: 'all' })
      await rack.node('c').map('events').get('first')
      rack.cutOff('c')
      await sleep(3_000)
      await rack.node('c').map('events').set('behind', 1)
      rack.delay('a', 'd', delayMs)
      const replacing = rack.fleet('d')
      await sleep(9_000)
      const scans: Promise<unknown>[] = []
      while (!rack.isOpen('d')) {
        scans.push(
          events
            .keys()
            .next()
            .then(
              ({ value }) => String(value),
              () => 'refused',
            ),
        )
        await sleep(20)
      }
      await replacing
      expect(new Set(await Promise.all(scans))).toEqual(new Set(['refused']))
    }),
)

test('strict reads are under way while the data of a replaced member returns: none misses its writes', () =>
  inRack({ size: 3 }, async (rack) => {
    await settledFleet(rack, 'abc')
    await rack.node('c').map('events', { r: 3, w: 1 }).set('first', 1, { level: 'all' })
    rack.cutOff('c')
    await sleep(3_000)
    await rack.node('c').map('events').set('behind', 1)
    await replace(rack, 'd')
    await replace(rack, 'e')
    const events = rack.node('e').map('events')
    await events.get('first', { level: 'one' })
    rack.heal()
    rack.delay('b', 'e', 1_500)
    const reads: Promise<unknown>[] = []
    while (reads.length < 400) {
      reads.push(events.get('behind').catch(() => 'refused'))
      await sleep(50)
    }
    expect(new Set(await Promise.all(reads))).toEqual(new Set(['refused', 1]))
  }))
