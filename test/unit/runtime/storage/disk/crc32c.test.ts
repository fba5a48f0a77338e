import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { crc32c, isOneByteOff, unmask } from '../../../../../src/runtime/storage/disk/crc32c.ts'
import { holds } from '../../../../support/property.ts'

/** Bit by bit, from the definition. */
function slowly(bytes: Uint8Array): number {
  let crc = 0xffffffff
  for (const byte of bytes) {
    crc ^= byte
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0x82f63b78 : crc >>> 1
  }
  return ~crc >>> 0
}

describe('crc32c', () => {
  it.each([
    ['the check value of the catalogue', Buffer.from('123456789'), 0xe3069283],
    ['32 zeros, from RFC 3720', Buffer.alloc(32), 0x8a9136aa],
    ['32 ones, from RFC 3720', Buffer.alloc(32, 0xff), 0x62a8ab43],
    ['32 rising bytes, from RFC 3720', Buffer.from(Array.from({ length: 32 }, (_, i) => i)), 0x46dd794e],
    ['nothing', Buffer.alloc(0), 0],
  ])('%s: is as published', (_, bytes, crc) => {
    expect(crc32c(bytes, { start: 0, end: bytes.length })).toBe(crc)
  })

  it('any part of any bytes: is what the definition gives', async () => {
    const cut = fc.tuple(fc.uint8Array({ maxLength: 100 }), fc.nat(100), fc.nat(100))
    await holds(
      fc.property(cut, ([bytes, a, b]) => {
        const start = Math.min(a, b, bytes.length)
        const end = Math.min(Math.max(a, b), bytes.length)
        expect(crc32c(bytes, { start, end })).toBe(slowly(bytes.subarray(start, end)))
      }),
    )
  })

  it('unmask: undoes what LevelDB does to a checksum it stores', async () => {
    await holds(
      fc.property(fc.nat(0xffffffff), (crc) => {
        const stored = (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0
        expect(unmask(stored)).toBe(crc)
      }),
    )
  })
})

describe('one byte off', () => {
  const bytes = fc.uint8Array({ minLength: 1, maxLength: 200 })
  const masked = (crc: number): number => (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0
  const checkOf = (all: Uint8Array): number => masked(crc32c(all, { start: 0, end: all.length }))

  it('any byte that changed, or any of the checksum: is recognised', async () => {
    await holds(
      fc.property(bytes, fc.nat(), fc.integer({ min: 1, max: 255 }), (all, place, change) => {
        const stored = checkOf(all)
        const at = place % all.length
        const [start, end] = [0, all.length]
        expect(isOneByteOff(all, { start, end, stored: (stored ^ (change << (8 * (place % 4)))) >>> 0 })).toBe(true)
        all[at] = (all[at] as number) ^ change
        expect(isOneByteOff(all, { start, end, stored })).toBe(true)
      }),
    )
  })

  it('sectors that were never written: are something else', () => {
    const all = Uint8Array.from({ length: 4_096 }, (_, i) => (i * 7 + 1) % 251)
    const stored = checkOf(all)
    for (const at of [0, 512, 3_584]) {
      const torn = Uint8Array.from(all).fill(0, at, at + 512)
      expect(isOneByteOff(torn, { start: 0, end: torn.length, stored })).toBe(false)
    }
  })
})
