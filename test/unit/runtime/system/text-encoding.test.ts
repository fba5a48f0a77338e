/** Bytes as text: UTF-8, and UTF-16 with a byte-order mark. */
import { expect, test } from 'vitest'
import { decodeText } from '../../../../src/runtime/system/text-encoding.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

const TEXT = '{"größe": "µs 漢"}'
const little = Buffer.from(TEXT, 'utf16le')
const big = Buffer.from(little).swap16()

test.for([
  ['UTF-8', Buffer.from(TEXT)],
  ['UTF-8 with a mark', Buffer.from(`\ufeff${TEXT}`)],
  ['UTF-16 of Windows', Buffer.concat([Buffer.of(0xff, 0xfe), little])],
  ['UTF-16 in the other order', Buffer.concat([Buffer.of(0xfe, 0xff), big])],
] as const)('%s: is read', ([, bytes]) => {
  expect(decodeText(bytes)).toBe(TEXT)
})

test('nothing, and one character: are read', () => {
  expect(decodeText(Buffer.alloc(0))).toBe('')
  expect(decodeText(Buffer.from('1'))).toBe('1')
})

test.for([
  ['a byte that never occurs in UTF-8', [0x22, 0xff, 0x22]],
  ['half a character of UTF-16', [0xff, 0xfe, 0x22]],
] as const)('%s: is refused', ([, bytes]) => {
  expect(() => decodeText(Uint8Array.from(bytes))).toThrow(TypeError)
})
