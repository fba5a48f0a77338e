/** Copying the votes of other voters: when a copy is whole, and what is kept of two votes. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { mergeVotes, VoteTransfer, type TransferredVote } from '../../../../src/core/elections/vote-transfer.ts'
import { setOf } from '../../../../src/core/model/membership/layout.ts'
import type { Recall, Recalled } from '../../../../src/core/protocol/layout-message.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import { holds } from '../../../support/property.ts'

const REPEAT_MS = 100
const VOTE: TransferredVote = { generation: 3, proposer: 1, holder: 'p', leaseMs: 50, led: undefined, leftMs: 0 }
const PAGE = [
  { group: 'lock:x', ...VOTE },
  { group: 'lock:y', ...VOTE },
]

describe('a transfer from one voter', () => {
  const SOURCE = 2

  class Bench {
    readonly asked: Recall[] = []
    #lastId = 0
    readonly transfer = new VoteTransfer(() => ++this.#lastId, REPEAT_MS)

    constructor() {
      this.tick(0)
    }

    get state(): string {
      const { heard, recalling } = this.transfer
      return recalling === setOf([SOURCE])
        ? 'whole'
        : heard === setOf([SOURCE])
          ? 'heard'
          : `at ${this.asked.at(-1)?.from}`
    }

    tick(nowMs: number): number {
      const step = new Step()
      this.transfer.tick([SOURCE], nowMs, step)
      this.asked.push(...(step.messages as Recall[]))
      return step.messages.length
    }

    answer(other: Partial<Recalled> = {}, from = SOURCE): boolean {
      const [step, id] = [new Step(), this.asked.at(-1)?.id ?? 0]
      const usual = { kind: 'recalled', id, run: 5, recalls: true, floor: 0, votes: PAGE, isLast: false } as const
      const isTaken = this.transfer.answered({ ...usual, ...other }, from, 0, step)
      this.asked.push(...(step.messages as Recall[]))
      return isTaken
    }

    statesAfter(...answers: readonly Partial<Recalled>[]): readonly string[] {
      return answers.map((answer) => (this.answer(answer) ? this.state : 'ignored'))
    }
  }

  test('asks page by page, repeats what has no answer, and ends with the last page', () => {
    const bench = new Bench()
    expect([bench.tick(REPEAT_MS - 1), bench.tick(REPEAT_MS)]).toEqual([0, 1])
    expect(bench.statesAfter({}, {}, { isLast: true })).toEqual(['at 2', 'at 4', 'whole'])
    expect(bench.tick(10 * REPEAT_MS)).toBe(0)
  })

  test('an answer that comes twice, or from another voter: is ignored', () => {
    const bench = new Bench()
    expect(bench.answer({}, 1)).toBe(false)
    expect(bench.statesAfter({}, { id: 1, isLast: true })).toEqual(['at 2', 'ignored'])
  })

  test('a voter that is restarted, or gets its votes back, between two pages: is asked from the beginning', () => {
    const last = { run: 6, isLast: true }
    expect(new Bench().statesAfter({}, last, last)).toEqual(['at 2', 'at 0', 'whole'])
    expect(new Bench().statesAfter({ recalls: false }, { isLast: true })).toEqual(['at 2', 'at 0'])
  })

  test('a voter that lacks votes: is heard, and asked until it has them', () => {
    const bench = new Bench()
    expect(bench.statesAfter({ recalls: false, isLast: true })).toEqual(['heard'])
    expect(bench.tick(REPEAT_MS)).toBe(1)
    expect(bench.statesAfter({ isLast: true })).toEqual(['whole'])
  })
})

describe('two votes', () => {
  const LEADER: TransferredVote = { ...VOTE, led: { id: 'p', generation: 3 }, leftMs: 40 }
  const RIVAL: TransferredVote = { ...VOTE, proposer: 2, holder: 'q' }
  const bothWays = (one: TransferredVote, other: TransferredVote): readonly TransferredVote[] => [
    mergeVotes(one, other),
    mergeVotes(other, one),
  ]

  test('in one term: that for the winner is kept, with the longer lease', () => {
    expect(bothWays(LEADER, RIVAL)).toEqual([LEADER, LEADER])
    expect(bothWays(LEADER, { ...LEADER, leftMs: 45 })).toMatchObject([{ leftMs: 45 }, { leftMs: 45 }])
  })

  test('a later candidate beside a lease that lasts: nobody can be elected until its end', () => {
    const merged = { ...LEADER, generation: 4, proposer: 0, holder: '' }
    expect(bothWays(LEADER, { ...RIVAL, generation: 4 })).toEqual([merged, merged])
  })

  test('a later leader: ends the earlier lease', () => {
    const later = { ...RIVAL, generation: 4, led: { id: 'q', generation: 4 }, leftMs: 5 }
    expect(bothWays(LEADER, later)).toEqual([later, later])
  })

  test('any two: no term and no leader is forgotten, and a lease is cut short only by a later leader', async () => {
    const anyVote = fc
      .record({
        generation: fc.integer({ min: 1, max: 3 }),
        proposer: fc.integer({ min: 1, max: 2 }),
        back: fc.nat(3),
        leftMs: fc.nat(3),
      })
      .map(({ back, ...vote }): TransferredVote => {
        const generation = vote.generation - back
        return { ...VOTE, ...vote, led: generation > 0 ? { id: 'p', generation } : undefined }
      })
    const property = fc.property(anyVote, anyVote, (one, other) => {
      const merged = mergeVotes(one, other)
      const ledIn = merged.led?.generation ?? 0
      expect(merged.generation).toBe(Math.max(one.generation, other.generation))
      expect(ledIn).toBe(Math.max(one.led?.generation ?? 0, other.led?.generation ?? 0))
      for (const { leftMs } of [one, other].filter(({ generation }) => generation >= ledIn))
        expect(merged.leftMs).toBeGreaterThanOrEqual(leftMs)
    })
    await holds(property, { numRuns: 500 })
  })
})
