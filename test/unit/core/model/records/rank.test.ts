/** The order of a key's versions, and how a write gets its place in it. */
import { describe, expect, test } from 'vitest'
import { AUTHOR_LENGTH_MAX, parseAuthor } from '../../../../../src/core/model/records/author.ts'
import {
  AHEAD_MARK,
  compareRanks,
  highestOf,
  highestRank,
  placed,
  rankOf,
  withoutSpentCopies,
  type RequiredRank,
  type Rank,
} from '../../../../../src/core/model/records/rank.ts'
import type { Sibling } from '../../../../../src/core/model/records/record.ts'

const READ: Rank = { at: 100, actor: 7, step: 0 }

function version(at: number, actor: number, placement?: RequiredRank): Sibling {
  const write = { op: 9, at, by: 'a' }
  return { ...write, actor, counter: 1, value: null, by: placement === undefined ? 'a' : placed(write, placement) }
}

describe('the order', () => {
  test.for([undefined, 'a', 'a/s', '1.2.3', 'a/~1.2'])('a version by %s: ranks by timestamp and actor', (by) => {
    expect(rankOf({ ...version(5, 3), by })).toEqual({ at: 5, actor: 3, step: 0 })
  })

  test('a rank without an author before it: is read', () => {
    expect(rankOf({ ...version(5, 3), by: '~1.2.z' })).toEqual({ at: 1, actor: 2, step: 35 })
  })

  test('any text of up to seven characters behind the mark: is a rank exactly if it has the stored form', () => {
    const stored = /^([\da-z]+)\.([\da-z]+)\.([\da-z]+)\^?$/
    const plain = version(5, 3)
    const misread: string[] = []
    const extend = (text: string): void => {
      const fields = stored.exec(text)?.slice(1)
      const [at = 5, actor = 3, step = 0] = fields?.map((field) => Number.parseInt(field, 36)) ?? []
      if (compareRanks(rankOf({ ...plain, by: `a.b/~${text}` }), { at, actor, step }) !== 0) misread.push(text)
      if (text.length < 7) for (const character of '7z.^Z') extend(text + character)
    }
    extend('')
    expect(misread).toEqual([])
  })

  test('the largest number: is read exactly, and one of twelve digits is no rank', () => {
    const by = `a/~1.${Number.MAX_SAFE_INTEGER.toString(36)}.0`
    expect(rankOf({ ...version(5, 3), by })).toEqual({ at: 1, actor: Number.MAX_SAFE_INTEGER, step: 0 })
    expect(rankOf({ ...version(5, 3), by: 'a/~1.000000000002.0' })).toEqual({ at: 5, actor: 3, step: 0 })
  })

  test('ranks: compare by timestamp, then by actor, then by step', () => {
    const rising = [
      { at: 1, actor: 9, step: 9 },
      { at: 2, actor: 1, step: 9 },
      { at: 2, actor: 2, step: 0 },
      { at: 2, actor: 2, step: 1 },
    ]
    expect(rising.toReversed().toSorted(compareRanks)).toEqual(rising)
  })

  test('the highest version: is found at any position, and is the last of equal ones', () => {
    const [low, high, equal] = [version(1, 5), version(2, 1), version(2, 1)]
    expect(highestOf([low, high])).toBe(high)
    expect(highestOf([high, low])).toBe(high)
    expect(highestOf([high, equal, low])).toBe(equal)
    expect(highestRank([high, low])).toEqual({ at: 2, actor: 1, step: 0 })
    expect(highestRank([])).toEqual({ at: 0, actor: 0, step: 1 })
  })
})

describe('a placement', () => {
  test.for<readonly [RequiredRank['kind'], at: number, read: Rank, Rank, isAhead: boolean]>([
    ['above', 101, READ, { at: 101, actor: 3, step: 0 }, false],
    ['above', 100, READ, { at: 101, actor: 9, step: 0 }, true],
    ['above', 50, READ, { at: 101, actor: 9, step: 0 }, true],
    ['same', 200, READ, READ, false],
    ['same', 100, READ, READ, false],
    ['same', 50, READ, READ, true],
    ['update', 200, READ, { ...READ, step: 200 }, false],
    ['update', 50, { ...READ, step: 300 }, { ...READ, step: 301 }, true],
  ])('%s, at %d, of %j: gives %j', ([kind, at, rank, expected, isAhead]) => {
    const written = version(at, 3, { kind, rank })
    expect(rankOf(written)).toEqual(expected)
    expect(written.by?.endsWith(AHEAD_MARK)).toBe(isAhead)
  })

  test('an update: ranks above what it read, and below every later write, whatever its own clock says', () => {
    const [read, unseen] = [version(100, 7), version(101, 1)]
    const update = version(9_000, 8, { kind: 'update', rank: rankOf(read) })
    expect(highestOf([update, read])).toBe(update)
    expect(highestOf([unseen, update])).toBe(unseen)
  })

  test('a write that is above by its timestamp: stores no rank', () => {
    const by = (author?: string): unknown => placed({ op: 1, at: 101, by: author }, { kind: 'above', rank: READ })
    expect([by('a/s'), by()]).toEqual(['a/s', undefined])
  })

  test.for([
    ['a', 'a/~2s.7.0'],
    ['a/s', 'a/s~2s.7.0'],
    ['a/s~1.1.1^', 'a/s~2s.7.0'],
  ])('the author %s: is stored as %s', ([by, stored]) => {
    expect(placed({ op: 1, at: 100, by }, { kind: 'same', rank: READ })).toBe(stored)
  })

  test.for([0, 36 ** 5 - 1, 36 ** 5, 36 ** 5 + 1, 36 ** 10, 2 ** 53 - 1])(
    '%d in each field: is stored whole',
    (all) => {
      const [rank, coordinator] = [{ at: all, actor: all, step: 0 }, 'c'.repeat(64)]
      const by = placed({ op: 1, at: 1, by: `${coordinator}/${'s'.repeat(64)}` }, { kind: 'same', rank }) as string
      expect(rankOf({ op: 1, at: 1, by, value: null })).toEqual(rank)
      expect(by).toContain(`~${all.toString(36)}.`)
      expect([by.length, parseAuthor(by).coordinator]).toEqual([AUTHOR_LENGTH_MAX, coordinator])
    },
  )
})

test('second copies: are omitted only beside an update of the same write', () => {
  const copy = version(150, 2, { kind: 'same', rank: READ })
  const update = version(160, 3, { kind: 'update', rank: READ })
  const [ofOtherActor, ofOtherTime] = [version(100, 8), version(101, 7)]
  expect(withoutSpentCopies([copy, update, ofOtherActor, ofOtherTime])).toEqual([update, ofOtherActor, ofOtherTime])
  expect(withoutSpentCopies([copy, version(100, 7)])).toHaveLength(2)
})
