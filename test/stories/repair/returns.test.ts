/** Data that was out of the cluster is offered to it, and brings no deleted key back. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inRack, KEYS, keysIn, settledFleet, type Rack } from '../../support/rack.ts'

const ENTRIES = KEYS.map((key) => [key, 1] as const)
const ASIDE = 'replica.older-copy-1'
const SHORT_GRACE = { horizonMs: 8_000, hintAgeMsMax: 4_000 }

/** Cuts c off, lets it write, and starts d, which takes its place. */
async function replaceBehindCut(rack: Rack, write: () => Promise<unknown>): Promise<void> {
  rack.cutOff('c')
  await sleep(5_000)
  await write()
  await rack.fleet('d')
  await sleep(5_000)
}

test.for([{}, { size: 3 }, { isInMemory: true }])(
  'a process that was replaced behind a cut, %j: its writes and deletes count',
  (settings) =>
    inRack(settings, async (rack) => {
      await settledFleet(rack, 'abc')
      const [near, far] = [rack.node('a').map('carts'), rack.node('c').map('carts')]
      for (const key of ['near', 'far']) await far.set(key, 1, { level: 'all' })
      await rack.node('c').map('seats', { mode: 'cp' }).set('1a', 'free')
      await replaceBehindCut(rack, () =>
        Promise.all([far.setMany(ENTRIES, { level: 'one' }), far.delete('far', { level: 'one' })]),
      )
      await near.delete('near')
      await rack.node('a').map('seats').set('1a', 'sold')
      rack.heal()
      await sleep(25_000)
      expect(await keysIn(rack.node('a'), 'carts')).toEqual(KEYS)
      expect([await far.get('near'), await near.get('far'), await rack.node('c').map('seats').get('1a')]).toEqual([
        undefined,
        undefined,
        'sold',
      ])
      expect([rack.has('c', ASIDE), rack.node('c').health().warnings]).toEqual([false, []])
      expect(rack.log.join()).toMatch(/33 records set aside.*33 records merged/)
    }),
)

test.for(['mergeSetAside', 'discardSetAside'] as const)(
  'a tombstone from a slow clock that was collected by replicas which have left: the key waits for %s',
  (order) =>
    inRack(SHORT_GRACE, async (rack) => {
      rack.machine('a').clock.setOffset(-20_000)
      await settledFleet(rack, 'abc')
      const far = rack.node('c')
      await far.map('bans').set('key-0', 1, { level: 'all' })
      await far.map('carts').set('first', 1)
      await replaceBehindCut(rack, () =>
        Promise.all([far.map('carts').setMany(ENTRIES, { level: 'one' }), rack.node('a').map('bans').delete('key-0')]),
      )
      await sleep(25_000)
      expect(rack.copiesOn('abd', 'bans')).toBe(0)
      await rack.fleet('ef')
      await Promise.all(['a', 'b', 'd'].map((name) => rack.stop(name)))
      rack.heal()
      await sleep(25_000)
      expect([await keysIn(far, 'carts'), await keysIn(far, 'bans')]).toEqual([KEYS, []])
      expect(far.health().ready).toBe(true)
      expect(far.health().warnings.join()).toMatch(/1 record is set aside: .*older-copy-1.*--set-aside merge/)
      const isMerged = order === 'mergeSetAside'
      expect(await rack.node('e')[order]()).toMatchObject({
        copies: [{ records: 32, left: isMerged ? 0 : 1, isErased: true }],
        unasked: [],
      })
      expect(await keysIn(far, 'bans')).toEqual(isMerged ? ['key-0'] : [])
      expect([rack.has('c', ASIDE), far.health().warnings]).toEqual([false, []])
    }),
)

test('volumes that are put back to snapshots of different instants: no key looks absent, and one order brings CP keys back', () =>
  inRack({ leaseMsMax: 5_000 }, async (rack) => {
    await rack.named('abcde')
    await rack.node('a').map('carts').setMany(ENTRIES, { level: 'all' })
    await rack.node('a').map('seats', { mode: 'cp' }).setMany(ENTRIES)
    const restores: (() => void)[] = []
    for (const name of 'abcde') {
      for (let second = 0; second < 4; second++)
        await Promise.all([rack.node('a').map('noise').setMany(ENTRIES), sleep(1_000)])
      restores.push(rack.snapshot(name))
    }
    rack.crash('abcde')
    for (const restore of restores) restore()
    await rack.named('abcde')
    for (let second = 0; second < 20; second++) {
      const reads = KEYS.map((key) =>
        rack
          .node('e')
          .map('carts')
          .get(key, { timeoutMs: 900 })
          .catch(() => 'failed'),
      )
      expect((await Promise.all([Promise.all(reads), sleep(1_000)]))[0]).not.toContain(undefined)
    }
    expect(await keysIn(rack.node('e'), 'carts')).toEqual(KEYS)
    expect(rack.node('a').health().warnings.join()).toContain('--set-aside merge')
    await rack.node('e').mergeSetAside({ timeoutMs: 60_000 })
    expect(await keysIn(rack.node('e'), 'seats')).toEqual(KEYS)
    expect(await rack.node('a').withLock('job', () => 'held')).toBe('held')
  }))

test('the only copy of keys in a snapshot from before a collection: reads fail until an operator has decided', () =>
  inRack(SHORT_GRACE, async (rack) => {
    await rack.named('abc')
    const carts = rack.node('a').map('carts', { n: 1 })
    await carts.setMany(ENTRIES)
    const own = KEYS.filter((key) => rack.node('c').copy('carts', key)?.values.length === 1)
    const restore = rack.snapshot('c')
    await carts.delete(own[0] as string)
    await sleep(30_000)
    rack.crash('c')
    restore()
    await rack.named('c', 'abc')
    await sleep(20_000)
    await expect(carts.get(own[1] as string)).rejects.toMatchObject({ code: 'QUORATE_UNAVAILABLE' })
    await rack.node('a').mergeSetAside({ timeoutMs: 60_000 })
    expect(await keysIn(rack.node('a'), 'carts')).toEqual(KEYS)
  }))

test('a directory that gets the name of a merged one, in a process that stops right after its return: is merged too', () =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'abc')
    await rack.node('a').map('carts').set('first', 1, { level: 'all' })
    const restore = rack.snapshot('c')
    await rack.node('a').map('carts').set('first', 2, { level: 'all' })
    await sleep(3_000)
    await rack.node('a').map('carts').set('first', 3, { level: 'all' })
    await sleep(3_000)
    rack.crash('c')
    restore()
    await rack.fleet('c')
    await sleep(5_000)
    expect(rack.log.join()).toContain('which can be deleted')
    rack.delete('c', ASIDE)
    await rack.node('c').map('carts').get('first')
    await replaceBehindCut(rack, () => rack.node('c').map('carts').setMany(ENTRIES, { level: 'one' }))
    rack.heal()
    while (rack.node('c').status().role === 'node') await sleep(100)
    await rack.stop('c')
    expect(await keysIn(rack.node('a'), 'carts')).toEqual(KEYS)
  }))

test('two lost disks: an order about data that was set aside does not give their CP keys up', () =>
  inRack({ leaseMsMax: 5_000 }, async (rack) => {
    await rack.named('abc')
    const seats = rack.node('a').map('seats', { mode: 'cp' })
    await seats.set('1a', 'sold')
    rack.crash('bc')
    for (const name of 'bc') rack.delete(name)
    await rack.named('bc', 'abc')
    await sleep(15_000)
    expect(await rack.node('a').mergeSetAside()).toEqual({ copies: [], unasked: [], hasRestoredVotes: false })
    await expect(seats.get('1a')).rejects.toMatchObject({ code: 'QUORATE_UNAVAILABLE' })
  }))

test('an older copy that has served alone before it was detected: the replicas agree, and what cannot be merged stays', () =>
  inRack({}, async (rack) => {
    const write = async (value: string, keys: readonly string[]): Promise<void> => {
      for (const key of keys) await rack.node('a').map('carts').set(key, value)
    }
    await rack.named('a')
    await write('first', ['once', 'twice'])
    await rack.node('a').map('seats', { mode: 'cp' }).set('1a', 'free')
    await rack.stop('a')
    const restore = rack.snapshot('a')
    await rack.named('a')
    await rack.named('bc', 'a')
    await rack.node('a').setMembers(['a', 'b', 'c'])
    await write('together', ['once', 'twice', 'twice'])
    await sleep(5_000)
    rack.crash('abc')
    restore()
    await rack.named('a')
    await write('alone', ['once', 'twice', 'new'])
    await rack.node('a').map('seats').set('2b', 'sold')
    await rack.named('bc', 'a')
    await sleep(30_000)
    for (const name of 'abc') {
      const values = ['once', 'twice', 'new'].flatMap((key) => rack.node(name).copy('carts', key)?.values)
      expect(values).toEqual(['together', 'together', 'alone'])
    }
    expect((await rack.node('b').mergeSetAside()).copies).toMatchObject([{ left: 3, isErased: false }])
    expect(rack.node('a').health().warnings.join()).toContain('has gone on without')
  }))

test('a process that returns as a spare, with 10 MB that the cluster has: sends only what differs', () =>
  inRack({ size: 3 }, async (rack) => {
    await settledFleet(rack, 'abc')
    const carts = rack.node('c').map('carts')
    const large = Array.from({ length: 1_000 }, (_, at) => [`large-${at}`, new Uint8Array(10_000)] as const)
    await carts.setMany(large, { level: 'all' })
    await replaceBehindCut(rack, () => carts.setMany(ENTRIES, { level: 'one' }))
    const before = rack.sentBytes
    rack.heal()
    await sleep(25_000)
    expect(rack.log.join()).toContain('1030 records merged')
    expect(rack.sentBytes - before).toBeLessThan(500_000)
  }))

test.for(['fleet', 'named'] as const)('a snapshot that is put back twice, %s: no key looks absent', (how) =>
  inRack({}, async (rack) => {
    const start = (names: string): Promise<void> => (how === 'fleet' ? rack.fleet(names) : rack.named(names, 'abc'))
    await start('abc')
    await sleep(3_000)
    const carts = rack.node('a').map('carts', { n: 1 })
    await carts.setMany(ENTRIES)
    const restore = rack.snapshot('c')
    for (let second = 0; second < 3; second++) await Promise.all([carts.setMany(ENTRIES), sleep(1_000)])
    for (let time = 0; time < 2; time++) {
      rack.crash('c')
      restore()
      await start('c')
      await sleep(15_000)
    }
    expect(await Promise.all(KEYS.map((key) => carts.get(key).catch(() => 'failed')))).not.toContain(undefined)
    // Nothing shows that the directory of a replica with an id is of this cluster, and not of another one with the same names.
    if (how === 'named') await rack.node('a').mergeSetAside({ timeoutMs: 60_000 })
    expect(await keysIn(rack.node('a'), 'carts')).toEqual(KEYS)
  }),
)

test.for(['keeps running', 'is restarted'] as const)(
  'an older copy whose member is replaced before it has recovered, and whose process %s: its writes count',
  (how) =>
    inRack({}, async (rack) => {
      await settledFleet(rack, 'abc')
      const carts = rack.node('a').map('carts')
      await carts.set('noise', 0, { level: 'all' })
      const restore = rack.snapshot('c')
      for (let second = 0; second < 3; second++) await Promise.all([carts.set('noise', second), sleep(1_000)])
      await carts.delete('noise')
      rack.crash('c')
      restore()
      rack.cutOff('c')
      await rack.fleet('c')
      await rack.node('c').map('carts').setMany(ENTRIES, { level: 'one' })
      rack.heal()
      while (!rack.log.join().includes('the data is an older copy')) await sleep(1)
      rack.cutOff('c')
      await sleep(5_000)
      await rack.fleet('d')
      await sleep(5_000)
      if (how === 'is restarted') rack.crash('c')
      rack.heal()
      if (how === 'is restarted') await rack.fleet('c')
      await sleep(25_000)
      expect(await keysIn(rack.node('a'), 'carts')).toEqual(KEYS)
      expect([rack.has('c', ASIDE), rack.node('c').health().warnings]).toEqual([false, []])
    }),
)

test.for(['stops', 'crashes'] as const)(
  'an older copy that was merged, and whose process %s after its keys were deleted: needs no order, and none returns',
  (how) =>
    inRack({ ...SHORT_GRACE, size: 3 }, async (rack) => {
      await settledFleet(rack, 'abc')
      const carts = rack.node('a').map('carts')
      await carts.setMany(ENTRIES, { level: 'all' })
      const restore = rack.snapshot('c')
      for (let second = 0; second < 3; second++) await Promise.all([carts.set('key-0', second), sleep(1_000)])
      rack.crash('c')
      restore()
      await rack.fleet('c')
      await sleep(15_000)
      await carts.deleteMany(KEYS)
      await rack.fleet('d')
      await sleep(30_000)
      expect([rack.has('c', ASIDE), rack.copiesOn('abc', 'carts')]).toEqual([true, 0])
      if (how === 'stops') await rack.stop('c')
      else rack.crash('c')
      await sleep(10_000)
      await rack.fleet('c')
      await sleep(25_000)
      expect([rack.has('c', ASIDE), rack.node('c').health().warnings]).toEqual([false, []])
      await rack.node('a').mergeSetAside()
      expect(await keysIn(rack.node('a'), 'carts')).toEqual([])
    }),
)

test('a merged snapshot that is put back in a later place of its folder, and takes writes there: they are not erased', () =>
  inRack(SHORT_GRACE, async (rack) => {
    await settledFleet(rack, 'abc')
    const carts = rack.node('a').map('carts')
    await carts.set('noise', 0, { level: 'all' })
    const restoreRecords = rack.snapshot('c', { hasPlace: false })
    for (let second = 0; second < 3; second++) await Promise.all([carts.set('noise', second), sleep(1_000)])
    rack.crash('c')
    restoreRecords()
    for (const name of 'cd') await Promise.all([rack.fleet(name), sleep(15_000)])
    await rack.stop('c')
    await sleep(20_000)
    await rack.fleet('c')
    expect(rack.has('c', ASIDE)).toBe(true)
    rack.crash('c')
    restoreRecords()
    rack.cutOff('c')
    await rack.fleet('c')
    await rack.node('c').map('carts').setMany(ENTRIES, { level: 'one' })
    await carts.delete('noise')
    await sleep(30_000)
    rack.heal()
    await sleep(30_000)
    await rack.node('a').mergeSetAside()
    expect(await keysIn(rack.node('a'), 'carts')).toEqual(KEYS)
  }))

test("the records of another fleet in a member's folder: its start fails, and no key of theirs arrives", () =>
  inRack({}, async (rack) => {
    const startInTurn = async (): Promise<void> => {
      for (const name of 'abc') await Promise.all([rack.fleet(name), sleep(3_000)])
      await sleep(32_000)
    }
    await startInTurn()
    await rack.node('a').map('carts').setMany(ENTRIES, { level: 'all' })
    const restoreRecords = rack.snapshot('c', { hasPlace: false })
    rack.crash('abc')
    for (const name of 'abc') rack.wipe(name)
    await startInTurn()
    for (let second = 0; second < 10; second++)
      await Promise.all([rack.node('a').map('noise').set('noise', second), sleep(1_000)])
    rack.crash('c')
    restoreRecords()
    await expect(rack.fleet('c')).rejects.toThrow('are those of another cluster')
    await sleep(10_000)
    expect([await keysIn(rack.node('a'), 'carts'), rack.has('c', 'replica')]).toEqual([[], true])
  }))

test('an older copy of the only holder, which a joining replica detects: no key looks absent', () =>
  inRack({ leaseMsMax: 5_000 }, async (rack) => {
    const maps = () => [rack.node('a').map('carts', { n: 1 }), rack.node('a').map('seats', { mode: 'cp', n: 1 })]
    await rack.named('a')
    await rack.named('b', 'a')
    await sleep(2_000)
    rack.cutOff('b')
    for (const map of maps()) await map.setMany(ENTRIES)
    const restore = rack.snapshot('a')
    rack.heal()
    for (let second = 0; second < 6; second++) await Promise.all([maps()[0]?.set('noise', second), sleep(1_000)])
    rack.crash('a')
    restore()
    await rack.named('a')
    while (!rack.log.join().includes('starts empty')) await sleep(1)
    rack.cutOff('b')
    for (const map of maps()) expect(await map.get('key-0').catch(() => 'failed')).toBeDefined()
    rack.heal()
    await sleep(15_000)
    await rack.node('a').mergeSetAside({ timeoutMs: 60_000 })
    expect([await keysIn(rack.node('a'), 'carts'), await keysIn(rack.node('a'), 'seats')]).toEqual([KEYS, KEYS])
  }))

test('an older copy of one of two holders, with the only copy of its keys: none looks absent while it starts empty', () =>
  inRack({}, async (rack) => {
    await rack.named('ab')
    await sleep(2_000)
    const carts = rack.node('b').map('carts', { n: 1 })
    await carts.setMany(ENTRIES)
    const restore = rack.snapshot('a')
    for (let second = 0; second < 3; second++) await Promise.all([carts.setMany(ENTRIES), sleep(1_000)])
    rack.crash('a')
    restore()
    const opening = rack.named('a', 'ab')
    const reads: Promise<unknown>[] = []
    for (let ms = 0; ms < 1_500; ms += 5) {
      for (const key of KEYS.slice(0, 6)) reads.push(carts.get(key).catch(() => 'failed'))
      await sleep(5)
    }
    await opening
    expect(rack.log.join()).toContain('starts empty')
    expect(await Promise.all(reads)).not.toContain(undefined)
  }))

test('a CP map with one copy: its keys do not move away from an older copy that has them', () =>
  inRack({ leaseMsMax: 4_000 }, async (rack) => {
    await settledFleet(rack, 'abc')
    const seats = rack.node('a').map('seats', { mode: 'cp', n: 1 })
    await seats.setMany(KEYS.map((key) => [key, 1] as const))
    const putBack = rack.snapshot('c')
    await rack.node('a').map('carts').set('later', 1)
    await sleep(5_000)
    rack.crash('c')
    putBack()
    await rack.fleet('cd')
    await sleep(20_000)
    expect(await Promise.all(KEYS.map((key) => seats.get(key).catch(() => 'fails')))).not.toContain(undefined)
    await rack.node('a').mergeSetAside()
    await sleep(10_000)
    expect(await keysIn(rack.node('a'), 'seats')).toEqual(KEYS)
  }))

test('a replaced process that returns 150 ms away with 20 MB of its own: offers them at more than 50 Mbit/s', () =>
  inRack({}, async (rack) => {
    rack.spread(150)
    for (const name of 'abcd') rack.machine(name).disk.isAudited = false
    await settledFleet(rack, 'abc')
    const pages = rack.node('c').map('pages')
    const keys = Array.from({ length: 400 }, (_, at) => `page-${at}`)
    await pages.set('first', 1, { level: 'all' })
    await replaceBehindCut(rack, async () => {
      for (const key of keys) await pages.set(key, new Uint8Array(50_000), { level: 'one' })
    })
    await sleep(10_000)
    // Nothing else may bring the writes: neither the bytes that wait at the cut, nor the log of missed writes.
    rack.forgetConnections('c')
    rack.crash('c')
    rack.heal()
    void rack.fleet('c')
    const hasArrived = (key: string): boolean =>
      ['a', 'b'].some((name) => rack.node(name).copy('pages', key)?.values.length === 1)
    for (let polls = 0; polls < 300 && !keys.some(hasArrived); polls++) await sleep(100)
    await sleep(3_100)
    expect(keys.filter(hasArrived).length).toBe(keys.length)
    await sleep(3_000)
    expect(rack.log.join()).toMatch(/401 records merged/)
  }))
