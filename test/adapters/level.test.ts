/**
 * The conformance tests of abstract-level, on a real cluster, and what they do not cover: ranges of several pages.
 */
import { createRequire } from 'node:module'
import { afterAll, describe, expect, test } from 'vitest'
import { middleOf, textBefore } from '../../src/adapters/key-range.ts'
import { QuorateLevel } from '../../src/adapters/level.ts'
import { startLocalCluster } from '../../src/index.ts'
import { PATIENT_CALLS } from '../patience.ts'
import { tape } from './tape.ts'

const suite = createRequire(import.meta.url)('abstract-level/test') as (options: object) => void

/** Here, since the suite opens a database before the first test. */
const cluster = await startLocalCluster({ replicas: 3, keyspacesMax: 4_096, ...PATIENT_CALLS })
let databases = 0

afterAll(() => cluster.close())

const factory = (options?: object): QuorateLevel => new QuorateLevel(cluster.store.map(`level-${databases++}`), options)

describe('abstract-level', () => {
  suite({ test: tape, factory })
})

test('ranges of many pages: are read in both directions', async () => {
  const level = factory()
  const keys = Array.from(
    { length: 1_500 },
    (_, at) => `${at % 3 === 0 ? 'user-' : 'ü'}${String(at).padStart(5, '0')}`,
  ).toSorted()
  await level.batch(keys.map((key) => ({ type: 'put', key, value: '' })))
  expect(await level.keys().all()).toEqual(keys)
  expect(await level.keys({ reverse: true }).all()).toEqual(keys.toReversed())
  expect(await level.keys({ reverse: true, limit: 1 }).all()).toEqual(keys.slice(-1))
  const range = { gt: keys[10] as string, lte: keys[900] as string }
  expect(await level.keys({ ...range, reverse: true }).all()).toEqual(keys.slice(11, 901).toReversed())
  await level.clear({ reverse: true, limit: 600 })
  expect(await level.keys().all()).toEqual(keys.slice(0, 900))
})

test.each([
  ['/a', '/c'],
  ['/a', '/b'],
  ['/a', '/b5'],
  ['/a', '/a\0\0'],
  ['/aÿ', '/b'],
  ['/aÿÿ', '/b\0'],
  ['/', '/\u0100'],
])('the middle of %j and %j: lies between them', (from, end) => {
  const middle = middleOf({ from, end }) ?? ''
  expect(middle > from && middle < end).toBe(true)
  expect(textBefore(end) < end).toBe(true)
})
