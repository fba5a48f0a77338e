/** Rights as texts: what they allow, and which texts are none. */
import { expect, test } from 'vitest'
import { Rights } from '../../../../../src/core/model/options/rights.ts'
import { slotKey } from '../../../../../src/core/model/records/journal-key.ts'
import { matching } from '../../matching.ts'

test.for([
  ['read flags/*', 'flags', 'dark', 'read'],
  ['read flags/eu:*', 'flags', 'eu:dark', 'read'],
  ['read flags/eu:*', 'flags', 'us:dark', 'none'],
  ['read flags/dark', 'flags', 'dark', 'read'],
  ['read flags/dark', 'flags', 'darker', 'none'],
  ['read flags/*', 'flagship', 'dark', 'none'],
  ['read flag*/*', 'flagship', 'dark', 'read'],
  ['read flags/a/b', 'flags', 'a/b', 'read'],
  ['read eu%2Fflags/*', 'eu/flags', 'dark', 'read'],
  ['read f/*', 'f', 'dark', 'read'],
  ['read *', 'eu/flags', 'dark', 'read'],
  ['write carts/*', 'carts', 'alice', 'write'],
  ['write *', 'carts', 'alice', 'write'],
  ['lead carts', 'carts', 'carts', 'none'],
] as const)('%s: for %s/%s that is %s', ([right, keyspace, key, expected]) => {
  const rights = new Rights([right]).in(keyspace)
  expect(rights.toRead(key) === undefined).toBe(expected !== 'none')
  expect(rights.toWrite(key) === undefined).toBe(expected === 'write')
})

test('a prefix: the right has to be for all keys that can begin with it', () => {
  const rights = new Rights(['read flags/eu:*', 'read flags/us']).in('flags')
  expect(['eu:', 'eu:b', 'eu', '', 'us'].map((prefix) => rights.toReadFrom(prefix))).toEqual([
    undefined,
    undefined,
    'read flags/eu*',
    'read flags/*',
    'read flags/us*',
  ])
})

test('the journal of a leader: needs the right for all keys, whatever prefix it has', () => {
  const rights = new Rights([`write carts/${slotKey(0)}*`]).in('carts')
  expect([rights.toRead(slotKey(0)), rights.toWrite(slotKey(0))]).toEqual(['read carts/*', 'write carts/*'])
})

test('who may write a part of a keyspace cannot choose its options', () => {
  expect(new Rights(['write carts/eu:*']).in('carts').toRegister()).toBe('write carts/*')
  expect(new Rights(['write carts/*']).in('carts').toRegister()).toBeUndefined()
})

test('all of everything: only without exceptions', () => {
  const may = (right: string): readonly boolean[] => {
    const rights = new Rights([right])
    return [rights.hasAll('read'), rights.hasAll('write')]
  }
  expect(may('read *')).toEqual([true, false])
  expect(may('write *')).toEqual([true, true])
  expect(may('write carts/*')).toEqual([false, false])
  expect(may('write */a*')).toEqual([false, false])
})

test('leading: groups and locks by their names', () => {
  const rights = new Rights(['lead reports', 'lead jobs-*'])
  expect(['reports', 'reports2', 'jobs-1', 'jobs'].map((name) => rights.toLead(name))).toEqual([
    undefined,
    'lead reports2',
    undefined,
    'lead jobs',
  ])
})

test.for([
  ['Read flags/*', /use rights such as/],
  ['read', /use rights such as/],
  ['delete flags/*', /use rights such as/],
  [7, /may has 7/],
  ['read flags', /name the keys too, such as "read flags\/\*"/],
  ['write flags/', /name the keys too/],
  ['write /a', /name the keys too/],
] as const)('%s is no right', ([text, message]) => {
  const failure = { code: 'QUORATE_INVALID_OPTION', message: matching(message) }
  expect(() => new Rights([text])).toThrow(expect.objectContaining(failure) as Error)
})
