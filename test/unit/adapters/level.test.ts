/**
 * What the conformance tests of abstract-level do not cover: ranges of several pages.
 */
import { expect, test } from 'vitest'
import { QuorateLevel } from '../../../src/adapters/level.ts'
import { sharedCluster } from '../../support/clusters.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const cluster = sharedCluster()

test('bounds that are longer than a key may be: work in both directions', async () => {
  const level = new QuorateLevel(cluster().store.map('long'))
  const [longest, beyond] = ['a'.repeat(1_023), `${'a'.repeat(1_000)}b`]
  await level.batch(['a', longest, beyond].map((key) => ({ type: 'put', key, value: '' })))
  expect(await level.keys({ lte: longest }).all()).toEqual(['a', longest])
  expect(await level.keys({ lte: longest, reverse: true }).all()).toEqual([longest, 'a'])
  expect(await level.keys({ lt: `a${'\u00FF'.repeat(600)}` }).all()).toEqual(['a', longest, beyond])
})

test('ranges of many pages: are read in both directions', async () => {
  const level = new QuorateLevel(cluster().store.map('level'))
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
