/** What a round of agreement makes of the answers. */
import { describe, expect, test } from 'vitest'
import { COLLECTED_MAX } from '../../../../src/core/protocol/tombstone-message.ts'
import { CollectionRound, type CollectionCandidate } from '../../../../src/core/tombstones/collection-round.ts'

const K = { keyspace: 1, key: 'k', digest: 7 }

describe('a round of agreement', () => {
  const candidate = (key: string, more: Partial<CollectionCandidate> = {}): CollectionCandidate => {
    return { ...K, key, replicas: [1, 2], others: [], heldMs: 100, ...more }
  }

  test('each member is asked once about all of its keys, and the shortest time counts', () => {
    const round = new CollectionRound(9, 50)
    round.add(candidate('a'))
    round.add(candidate('b', { replicas: [1], others: [3] }))
    expect(round.questions()).toEqual([
      {
        peer: 1,
        entries: [
          { ...K, key: 'a' },
          { ...K, key: 'b' },
        ],
      },
      { peer: 2, entries: [{ ...K, key: 'a' }] },
      { peer: 3, entries: [{ ...K, key: 'b', digest: 0 }] },
    ])
    round.answered(1, [90, 80])
    round.answered(2, [-1])
    expect(round.isOver).toBe(false)
    expect(round.results().map(({ heldMs }) => heldMs)).toEqual([-1, -1])
    round.answered(3, [70])
    expect(round.isOver).toBe(true)
    expect(round.results().map(({ heldMs }) => heldMs)).toEqual([-1, 70])
  })

  test('a second answer, one from a peer that was not asked, and one of another length: are ignored', () => {
    const round = new CollectionRound(9, 50)
    round.add(candidate('a'))
    round.answered(1, [90])
    round.answered(1, [10])
    round.answered(4, [10])
    round.answered(2, [90, 90])
    expect(round.isOver).toBe(false)
    round.answered(2, [95])
    expect(round.results().map(({ heldMs }) => heldMs)).toEqual([90])
  })

  test('what this replica holds for less time than the others: counts as well', () => {
    const round = new CollectionRound(9, 50)
    round.add(candidate('a', { heldMs: 3, replicas: [] }))
    expect(round.isOver).toBe(true)
    expect(round.results().map(({ heldMs }) => heldMs)).toEqual([3])
  })

  test('a round is full by keys and by bytes', () => {
    const many = new CollectionRound(9, 50)
    for (let i = 0; i < COLLECTED_MAX; i++) {
      expect(many.isFull).toBe(false)
      many.add(candidate(`k${i}`))
    }
    expect(many.isFull).toBe(true)
    const large = new CollectionRound(9, 50)
    for (let i = 0; i < 70; i++) large.add(candidate('x'.repeat(1_000)))
    expect(large.isFull).toBe(true)
  })
})
