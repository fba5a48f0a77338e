/** Sets of members on the wire. */
import { expect, test } from 'vitest'
import { setOf, type MemberSet } from '../../../../src/core/model/membership/member-set.ts'
import { ByteReader, ByteWriter, Malformed } from '../../../../src/runtime/codec/bytes.ts'
import { memberSet } from '../../../../src/runtime/codec/protocol-fields.ts'

const LIMITS = { keyBytesMax: 0, pageEntriesMax: 0, valueBytesMax: 0, entriesMax: 0 }
const MORE = 2 ** 31

function bytesOf(words: readonly number[]): Uint8Array {
  const writer = new ByteWriter()
  for (const word of words) writer.uint32(word)
  return writer.view()
}

function read(words: readonly number[]): MemberSet {
  return memberSet.read(new ByteReader(bytesOf(words)), LIMITS, {})
}

test.each([
  { members: [], words: [0] },
  { members: [0, 30], words: [2 ** 30 + 1] },
  { members: [1, 31], words: [MORE + 2, 1] },
  { members: [127], words: [MORE, MORE, MORE, MORE, 8] },
])('members $members: a word for each 31', ({ members, words }) => {
  const writer = new ByteWriter()
  memberSet.write(writer, setOf(members))
  expect([...writer.view()]).toEqual([...bytesOf(words)])
  expect(read(words)).toBe(setOf(members))
})

test.each([
  { words: [MORE, 0] },
  { words: [MORE, MORE, MORE, MORE, 16] },
  { words: [MORE, MORE, MORE, MORE, MORE, 1] },
])('words $words: an empty last one, and members beyond the limit, are malformed', ({ words }) => {
  expect(() => read(words)).toThrow(Malformed)
})
