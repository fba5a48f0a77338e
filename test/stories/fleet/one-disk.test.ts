/** With the default minimum, a fleet neither begins nor goes on with one disk, and smaller services can say that they are. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { minuteAt } from '../../../src/api/discovery/first-start.ts'
import { inRack, KEYS, keysIn, urlOf, type Rack } from '../../support/rack.ts'

const ENTRIES = KEYS.map((key) => [key, 1] as const)
const HOUR_MS = 3_600_000
const now = (): { firstStart: string } => ({ firstStart: minuteAt(Date.now()) })
const holdersAt = (rack: Rack, name: string): number => rack.node(name).membership.layout.now.holders.length

async function filled(rack: Rack, names: string, settings: Parameters<Rack['fleet']>[1]): Promise<void> {
  await rack.fleet(names, settings)
  await sleep(32_000)
  await rack.node('a').map('carts').setMany(ENTRIES)
}

test('one process at a first start: waits for two more, and names a peer whose clock is outside the window', () =>
  inRack({}, async (rack) => {
    const settings = now()
    rack.machine('b').clock.setOffset(7 * HOUR_MS)
    const early = rack.fleet('ab', settings)
    await sleep(30_000)
    expect([rack.isOpen('a'), rack.log.join()]).toEqual([
      false,
      expect.stringContaining(`Those at ${urlOf('b')} may create no`),
    ])
    await Promise.all([early, rack.fleet('cd', settings)])
    expect(holdersAt(rack, 'a')).toBeGreaterThanOrEqual(3)
  }))

test('machines that stop 40 s apart: the last takes no write alone, and any two have all keys', () =>
  inRack({}, async (rack) => {
    const settings = now()
    await filled(rack, 'abc', settings)
    await rack.stop('a')
    await sleep(40_000)
    expect((await rack.stop('b')).error?.message).toContain('QUORATE_MIN_PROCESSES')
    await sleep(15_000)
    await expect(rack.node('c').map('carts').set('late', 1)).rejects.toMatchObject({ code: 'QUORATE_UNAVAILABLE' })
    rack.crash('c')
    await rack.fleet('ab', settings)
    expect(await keysIn(rack.node('a'), 'carts')).toEqual(KEYS)
  }))

test('two of three stop, and their successor crashes as it copies: the last takes no write alone', () =>
  inRack({}, async (rack) => {
    const settings = now()
    await filled(rack, 'abc', settings)
    const stopping = Promise.all([rack.stop('b'), rack.stop('c')])
    await sleep(1_000)
    rack.fleet('d', settings).catch(() => {})
    while (rack.node('a').membership.layout.target.length !== 2) await sleep(1)
    rack.crash('d')
    await stopping
    await sleep(30_000)
    await expect(rack.node('a').map('carts').set('late', 1)).rejects.toMatchObject({ code: 'QUORATE_UNAVAILABLE' })
    await rack.fleet('bc', settings)
    await sleep(15_000)
    expect([holdersAt(rack, 'a'), await keysIn(rack.node('a'), 'carts')]).toEqual([3, KEYS])
  }))

test('two of three stop for good, and their successor crashes: a process without data brings the fleet back', () =>
  inRack({}, async (rack) => {
    const settings = now()
    await filled(rack, 'abc', settings)
    const stopping = Promise.all([rack.stop('b'), rack.stop('c')])
    await sleep(1_000)
    rack.fleet('d', settings).catch(() => {})
    while (rack.node('a').membership.layout.target.length !== 2) await sleep(1)
    rack.crash('d')
    await stopping
    await sleep(30_000)
    await rack.fleet('e', settings)
    await sleep(15_000)
    await rack.node('a').map('carts').set('key-0', 1)
    expect(await keysIn(rack.node('e'), 'carts')).toEqual(KEYS)
  }))

test('three stop for good beside two newer holders, of which one crashes: a process without data brings the fleet back', () =>
  inRack({}, async (rack) => {
    const settings = now()
    await filled(rack, 'abc', settings)
    await rack.fleet('de', settings)
    while (holdersAt(rack, 'e') < 5) await sleep(100)
    rack.crash('d')
    await Promise.all(['a', 'b', 'c'].map((name) => rack.stop(name)))
    await sleep(5_000)
    await rack.fleet('f', settings)
    await sleep(15_000)
    await rack.node('e').map('carts').set('key-0', 1)
    expect(await keysIn(rack.node('f'), 'carts')).toEqual(KEYS)
  }))

test('one of two stops, and its successor is cut off for 9 s: it serves until that one is back', () =>
  inRack({}, async (rack) => {
    const settings = now()
    await filled(rack, 'abc', settings)
    await rack.stop('c')
    await sleep(135_000)
    const stopping = rack.stop('b')
    await sleep(1_000)
    const starting = rack.fleet('d', settings)
    while (
      !rack
        .node('a')
        .membership.layout.members.some(({ intent, isLeaving }) => intent === 'stops' && isLeaving === true)
    )
      await sleep(1)
    rack.cutOff('d')
    for (let second = 0; second < 30; second++) {
      if (second === 9) rack.heal()
      await Promise.all([rack.node('a').map('carts').set('key-0', 1), sleep(1_000)])
    }
    await Promise.all([starting, stopping])
    expect([holdersAt(rack, 'a'), await keysIn(rack.node('d'), 'carts')]).toEqual([2, KEYS])
  }))

test('a service with a minimum of one: begins alone, grows to three, and serves alone again', () =>
  inRack({}, async (rack) => {
    const settings = { ...now(), minProcesses: 1 }
    await filled(rack, 'a', settings)
    await filled(rack, 'bc', settings)
    await Promise.all([rack.stop('b'), rack.stop('c')])
    expect([holdersAt(rack, 'a'), await keysIn(rack.node('a'), 'carts')]).toEqual([1, KEYS])
  }))

test('a fleet of one that gets the default minimum: goes on, and is told what to set', () =>
  inRack({}, async (rack) => {
    await filled(rack, 'a', {})
    await rack.stop('a')
    await rack.fleet('a', { firstStart: '2001-01-31' })
    await sleep(2_000)
    expect(rack.node('a').health().warnings.join()).toContain('QUORATE_MIN_PROCESSES=1')
    expect(await keysIn(rack.node('a'), 'carts')).toEqual(KEYS)
  }))

test('the data of one member that is older than the time: is not served, and the message names the time that opens it', () =>
  inRack({}, async (rack) => {
    await filled(rack, 'a', {})
    const created = minuteAt(rack.node('a').health().createdAt as number)
    rack.crash('a')
    const later = minuteAt(Date.now() + 7 * HOUR_MS)
    await expect(rack.fleet('a', { firstStart: later })).rejects.toThrow(`set QUORATE_FIRST_START=${created}`)
    await rack.fleet('a', { firstStart: created })
    expect(await keysIn(rack.node('a'), 'carts')).toEqual(KEYS)
  }))

test('a time that a script has computed anew: three serve their data, with a warning', () =>
  inRack({}, async (rack) => {
    await filled(rack, 'abc', now())
    rack.crash('abc')
    await rack.fleet('abc', { firstStart: minuteAt(Date.now() + 7 * HOUR_MS) })
    await sleep(2_000)
    expect(rack.node('a').health().warnings.join()).toContain('let no script compute it')
    expect(await keysIn(rack.node('a'), 'carts')).toEqual(KEYS)
  }))

test('two of three fixed ids restart on empty disks: they call no key absent, and say whom they wait for', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await rack.node('a').map('carts').setMany(ENTRIES, { level: 'all' })
    rack.crash('abc')
    for (const name of 'ab') rack.delete(name)
    await rack.named('ab', 'abc')
    await expect(rack.node('a').map('carts').get('key-0')).rejects.toMatchObject({ retry: 'safe' })
    expect(rack.node('a').health().warnings.join()).toContain('answered once. Start c')
    await rack.named('c', 'abc')
    await sleep(10_000)
    expect(await keysIn(rack.node('a'), 'carts')).toEqual(KEYS)
  }))

test.for([true, false])(
  'two of three fixed ids, in memory: %s; they serve, on disks once the third is removed',
  (isInMemory) =>
    inRack({ isInMemory }, async (rack) => {
      await rack.named('ab', 'abc')
      if (!isInMemory) await rack.node('a').removeMember('c', { timeoutMs: 60_000 })
      await rack.node('a').map('carts').setMany(ENTRIES)
      expect(await keysIn(rack.node('b'), 'carts')).toEqual(KEYS)
    }),
)
