/** Dots beyond a vector, packed: runs of them, and lists that nobody writes. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { EMPTY_CONTEXT, withDot } from '../../../../../src/core/model/records/causal-context.ts'
import { isCloud } from '../../../../../src/core/model/records/dot-cloud.ts'
import { holds } from '../../../../support/property.ts'
import { anyContext } from './dot-sets.ts'

test('a writer that overwrites its own versions beside an unseen one: the context does not grow', () => {
  let context = EMPTY_CONTEXT
  for (let counter = 2; counter <= 100_000; counter++) context = withDot(context, { actor: 7, counter })
  expect(context).toEqual({ vector: [], cloud: [7, 2, 7, -100_000] })
  expect(withDot(context, { actor: 7, counter: 1 })).toEqual({ vector: [7, 100_000], cloud: [] })
})

test.each([
  ['the end of a run without its beginning', [1, -5]],
  ['the end of a run of another actor', [1, 2, 2, -5]],
  ['a run that ends before it begins', [1, 7, 1, -5]],
  ['a run that ends where it begins', [1, 5, 1, -5]],
  ['two ends', [1, 2, 1, -5, 1, -9]],
  ['an actor below zero', [-1, 2]],
])('%s: is no list of dots', (_, cloud) => {
  expect(isCloud(cloud)).toBe(false)
})

test('a list that is made here: is one', async () => {
  await holds(
    fc.property(anyContext, ({ cloud }) => {
      expect(isCloud(cloud)).toBe(true)
    }),
  )
})
