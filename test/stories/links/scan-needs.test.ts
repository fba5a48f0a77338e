/** A scan shows a client with rights of its own no key that it may not read. */
import { expect, test } from 'vitest'
import { missingFor, type Holder } from '../../../src/runtime/access/required-rights.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

/** May read the keys below `mine/`, and nothing else. */
const holder = {
  reads: (_, key) => (key.startsWith('mine/') ? undefined : `read ${key}`),
  readsFrom: (_, prefix) => (prefix.startsWith('mine/') ? undefined : `read ${prefix}*`),
} as Partial<Holder> as Holder

const HEAD = { id: 1, round: 0, keyspace: 2 }

test.each([
  ['mine/', undefined],
  ['', 'read *'],
])('a scan for live keys with the prefix %j: needs %j', (prefix, missing) => {
  expect(missingFor(holder, { kind: 'scan-live', ...HEAD, prefix, after: '', limit: 1, wallMs: 0 })).toBe(missing)
})

test('a question for keys: needs the right to each of them', () => {
  expect(missingFor(holder, { kind: 'read-keys', ...HEAD, keys: ['mine/a', 'mine/b'] })).toBeUndefined()
  expect(missingFor(holder, { kind: 'read-keys', ...HEAD, keys: ['mine/a', 'other'] })).toBe('read other')
})
