/** A record leaves a replica only once others have stored it. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inRack, KEYS, keysIn, settledFleet } from '../../support/rack.ts'

const ENTRIES = KEYS.map((key) => [key, 1] as const)

test('a move to full disks: waits, and ends with all keys once there is room', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await rack.node('a').map('carts').setMany(ENTRIES, { level: 'all' })
    for (const name of 'def') rack.machine(name).disk.isFull = true
    await rack.named('def', 'abc')
    const moving = rack.node('d').setMembers(['d', 'e', 'f'], { timeoutMs: 5_000 })
    await expect(moving).rejects.toThrow('cannot store its keys: storage-full')
    for (const name of 'def') rack.machine(name).disk.isFull = false
    await sleep(10_000)
    expect(rack.node('d').members()).toHaveLength(3)
    expect(await keysIn(rack.node('d'), 'carts')).toEqual(KEYS)
  }))

test('a move to one full disk: ends, and only the erasing waits', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await rack.node('a').map('carts').setMany(ENTRIES, { level: 'all' })
    rack.machine('d').disk.isFull = true
    await rack.named('d', 'abc')
    await rack.node('a').setMembers(['a', 'b', 'c', 'd'], { timeoutMs: 10_000 })
    await sleep(20_000)
    expect(rack.copiesOn('abc', 'carts')).toBe(3 * KEYS.length)
    expect(rack.log.join()).toMatch(/\d+ records kept: .* d refuses them: storage-full/)
    rack.machine('d').disk.isFull = false
    await sleep(20_000)
    expect(rack.copiesOn('d', 'carts')).toBeGreaterThan(0)
    expect(rack.copiesOn('abcd', 'carts')).toBe(3 * KEYS.length)
  }))

test('a handover to a clock that is an hour behind: keeps the keys of an lww map', () =>
  inRack({}, async (rack) => {
    await rack.fleet('a')
    await rack.node('a').map('carts', { conflicts: 'lww' }).setMany(ENTRIES)
    rack.machine('b').clock.setOffset(-3_600_000)
    await rack.fleet('b')
    expect(await rack.stop('a')).not.toHaveProperty('error')
    expect(await keysIn(rack.node('b'), 'carts')).toEqual(KEYS)
  }))

test.for([false, true])(
  'a handover to a process in memory: %s. The directory goes only if the keys are on disks',
  (isInMemory) =>
    inRack({}, async (rack) => {
      await settledFleet(rack, 'abc')
      await rack.node('a').map('carts').setMany(ENTRIES, { level: 'all' })
      await rack.fleet('d', { isInMemory })
      await rack.stop('a')
      expect(rack.has('a', 'replica')).toBe(isInMemory)
      expect(rack.log.at(-1)).toMatch(isInMemory ? /\d+ records kept: .* only in memory/ : /\d+ records erased/)
    }),
)

test('writes at level one on a replica that is cut off while its keys move away: reach the new replicas', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await rack.node('c').map('carts').set('first', 1, { level: 'all' })
    rack.cutOff('c')
    await sleep(5_000)
    await rack.node('c').map('carts').setMany(ENTRIES, { level: 'one' })
    await rack.named('de', 'ab')
    await rack.node('a').setMembers(['a', 'b', 'c', 'd', 'e'])
    rack.heal()
    await sleep(25_000)
    expect(await keysIn(rack.node('a'), 'carts')).toEqual(KEYS)
    expect(rack.copiesOn('abcde', 'carts')).toBe(3 * KEYS.length)
  }))

test('a write that only an expired hint has: reaches its replica when that returns', () =>
  inRack({ hintAgeMsMax: 5_000 }, async (rack) => {
    await rack.named('abc')
    const carts = rack.node('a').map('carts', { n: 1, sloppy: true, conflicts: 'lww' })
    await carts.set('first', 1)
    rack.cutOff('a')
    await sleep(5_000)
    await carts.setMany(ENTRIES, { level: 'any' })
    await sleep(30_000)
    expect(rack.node('a').health().hintBytes).toEqual({ b: 0, c: 0 })
    rack.heal()
    await sleep(15_000)
    expect(await keysIn(rack.node('b'), 'carts')).toEqual(KEYS)
    expect(rack.copiesOn('abc', 'carts')).toBe(KEYS.length)
  }))

test('a fleet that shrinks to one process: says so, and the others keep their copies', () =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'abc')
    await rack.node('a').map('carts').setMany(ENTRIES, { level: 'all' })
    await Promise.all([rack.stop('a'), rack.stop('b')])
    expect([rack.has('a', 'replica'), rack.has('b', 'replica')]).toEqual([true, true])
    expect(rack.node('c').health().warnings.join()).toContain('has shrunk to one member')
    await rack.fleet('ab')
    await sleep(25_000)
    expect([rack.has('a', 'replica.older-copy-1'), rack.node('a').health().warnings]).toEqual([false, []])
  }))

test('a move that needs a holder whose disk is full: waits before its seal, so writes go on', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const carts = rack.node('a').map('carts')
    await carts.set('first', 1)
    rack.machine('b').disk.isFull = true
    await carts.set('missed', 1)
    await expect(rack.node('a').setMembers(['a', 'b'], { timeoutMs: 5_000 })).rejects.toThrow('b cannot store its keys')
    for (const key of KEYS) await Promise.all([carts.set(key, 1), sleep(100)])
  }))

test('a replica with an id whose successor runs in memory: says that its directory is still needed', () =>
  inRack({}, async (rack) => {
    await rack.named('a')
    await rack.node('a').map('carts').setMany(ENTRIES)
    await rack.named('b', 'a', { isInMemory: true })
    await rack.node('b').setMembers(['b'])
    await sleep(1_000)
    expect(rack.log.join()).toMatch(/30 records kept: .* b has them only in memory/)
  }))

test('a move to replicas that have collected tombstones of a CP map: they take its older values', () =>
  inRack({ horizonMs: 8_000, hintAgeMsMax: 4_000 }, async (rack) => {
    await rack.named('abcdef')
    const seats = rack.node('a').map('seats', { mode: 'cp' })
    const sold = Array.from({ length: 600 }, (_, at) => `seat-${at}`)
    await seats.setMany(sold.map((seat) => [seat, 1] as const))
    await sleep(3_000)
    await seats.setMany(ENTRIES)
    await Promise.all(KEYS.map((key) => seats.delete(key)))
    await sleep(25_000)
    await rack.node('a').setMembers(['a', 'b', 'c'])
    const values = await Promise.all(sold.map((seat) => seats.get(seat)))
    expect(values.filter((value) => value !== 1)).toHaveLength(0)
  }))
