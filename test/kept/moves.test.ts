/** A record leaves a replica only once others have stored it. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inRack, KEYS, keysIn } from './rack.ts'

const ENTRIES = KEYS.map((key) => [key, 1] as const)

test('a move to full disks: waits, and ends with all keys once there is room', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await rack.node('a').map('carts').setMany(ENTRIES, { level: 'all' })
    for (const name of 'def') rack.machine(name).disk.isFull = true
    await rack.named('def', 'abc')
    const moving = rack.node('d').setMembers(['d', 'e', 'f'], { timeoutMs: 5_000 })
    await expect(moving).rejects.toMatchObject({ code: 'QUORATE_TIMEOUT' })
    for (const name of 'def') rack.machine(name).disk.isFull = false
    await sleep(10_000)
    expect(rack.node('d').members()).toHaveLength(3)
    expect(await keysIn(rack.node('d'), 'carts')).toEqual(KEYS)
  }))
