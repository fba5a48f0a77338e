import { expect, test } from 'vitest'
import { stampOf } from '../../../../../src/core/model/records/hybrid-time.ts'
import { lostUpdatesAmong } from '../../../../../src/core/model/records/lost-updates.ts'
import { LOWEST_RANK, placed, rankOf, withRank } from '../../../../../src/core/model/records/rank.ts'
import type { Sibling } from '../../../../../src/core/model/records/record.ts'

const START_MS = Date.UTC(2026, 0, 1)

function set(atMs: number): Sibling {
  return { actor: 7, counter: atMs, op: atMs + 1, at: stampOf(START_MS + atMs), by: 'a', value: new Uint8Array(1) }
}

function update(atMs: number, of?: Sibling): Sibling {
  const write = set(atMs)
  return { ...write, by: placed(write, { kind: 'update', rank: of === undefined ? LOWEST_RANK : rankOf(of) }) }
}

const FIRST = set(0)

test.for<[string, Sibling[], number[]]>([
  ['two updates of one version', [update(5_000, FIRST), update(5_001, FIRST)], [5_000]],
  ['two updates of an absent key', [update(5), update(6)], [5]],
  ['an update, and a set from long before it', [update(9_000, FIRST), set(5_000)], [9_000]],
  ['an update, and a chain on such a set', [update(9_000, FIRST), update(9_001, set(5_000))], [9_000]],
  ['an update, and a set at about the same time', [update(5_010, FIRST), set(5_000)], []],
  ['two sets', [FIRST, set(5_000)], []],
  ['a restored value, and a set', [{ ...FIRST, by: withRank(FIRST, LOWEST_RANK) }, set(5_000)], []],
])('%s', ([, siblings, lostAtMs]) => {
  expect(lostUpdatesAmong(siblings).map(({ counter }) => counter)).toEqual(lostAtMs)
})
