/** The calls of one process on a key build on each other, and leave nothing behind. */
import { expect, test } from 'vitest'
import { UpdateChains } from '../../../../src/core/leader/update-chains.ts'
import type { Visible } from '../../../../src/core/model/paxos/change.ts'
import { packValues } from '../../../../src/core/model/paxos/joined-registers.ts'

const packed = (...values: readonly number[]): Uint8Array => packValues(values.map((value) => Uint8Array.of(value)))
const read = (...values: readonly number[]): Visible => ({ value: packed(...values), revision: 10 })

test('a transaction behind another on one key: expects its result there, and one more revision', () => {
  const chains = new UpdateChains(1_024)
  chains.join(0, { key: 'a', others: ['b'] }, read(1, 2))?.extend({ value: packed(3, 4), expires: undefined })
  expect(chains.join(0, { key: 'c', others: ['b'] }, read(5, 2))?.expected).toEqual({
    value: packed(5, 4),
    revision: 11,
  })
})

test('a transaction has lost: nothing is expected of the keys of those that built on it', () => {
  const chains = new UpdateChains(1_024)
  const first = chains.join(0, { key: 'a', others: ['b'] }, read(1, 2))
  first?.extend({ value: packed(3, 4), expires: undefined })
  chains.join(0, { key: 'b', others: ['c'] }, read(2, 5))?.extend({ value: packed(6, 7), expires: undefined })
  if (first !== undefined) chains.discard(first)
  expect(chains.join(0, { key: 'c', others: ['d'] }, read(5, 8))?.expected).toEqual(read(5, 8))
})

test('a call whose condition would be too large: leaves no chain on its other keys', () => {
  const chains = new UpdateChains(16)
  chains.join(0, { key: 'a', others: ['b'] }, read(1, 2))?.extend({ value: packed(3, 4), expires: undefined })
  const refused = read(5, 2)
  expect(chains.join(0, { key: 'c', others: ['b'] }, refused)).toBeUndefined()
  const [chain] = chains.join(0, { key: 'c', others: [] }, read(5))?.chains ?? []
  expect(chain?.from.value?.buffer).not.toBe(refused.value?.buffer)
})
