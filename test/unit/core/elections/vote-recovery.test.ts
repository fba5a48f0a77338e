/** When a voter that may have lost its votes votes again, and above which term. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { Recollection } from '../../../../src/core/protocol/election-message.ts'
import { voterCount } from '../../../../src/core/model/membership/voters.ts'
import { ElectionVoter } from '../../../../src/core/elections/election-voter.ts'
import { membershipFor, membershipOf } from '../../../../src/core/model/membership/membership.ts'
import { resolveCore } from '../../../../src/core/model/options/options.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import { FLOOR_GAP, VoteRecovery } from '../../../../src/core/elections/vote-recovery.ts'
import { majorityOf } from '../../../../src/core/model/quorum/quorum.ts'
import { holds } from '../../../support/property.ts'
import { added, bootstrapped, moved } from '../layouts.ts'

const WAIT_MS = 1_000
const KNOWS: Recollection = { voted: 0, recalls: true, hadAnother: false }
const OTHER_LIFE: Recollection = { ...KNOWS, hadAnother: true }

interface Recalling extends Pick<VoteRecovery, 'noteRequest'> {
  readonly heard: (member: number, id: number, answer: Recollection) => number | undefined
}

/** The first of so many voters. */
function recall(members: number): Recalling {
  const { layout } = membershipOf(Array.from({ length: members }, (_, at) => ({ id: `r${at}`, zone: '' })))
  const recovery = new VoteRecovery({ index: 0, waitMs: WAIT_MS })
  return {
    noteRequest: (id, sinceStartMs) => recovery.noteRequest(id, sinceStartMs),
    heard: (member, id, answer) => recovery.heard(member, { ...answer, id }, layout),
  }
}

/** The wait is over, and requests from number 10 on count. */
function waited(members: number): Recalling {
  const one = recall(members)
  one.noteRequest(9, WAIT_MS - 1)
  one.noteRequest(10, WAIT_MS)
  return one
}

describe('a first incarnation', () => {
  test('no member knows an earlier incarnation: the voter votes immediately, from the first term on', () => {
    const one = recall(3)
    expect(one.heard(1, 1, { ...KNOWS, recalls: false })).toBeUndefined()
    expect(one.heard(2, 2, { ...KNOWS, voted: 7 })).toBe(0)
  })

  test('two answers of one member: count once', () => {
    const one = recall(3)
    one.heard(1, 1, KNOWS)
    expect(one.heard(1, 3, KNOWS)).toBeUndefined()
  })

  test('two members: the answer of the other is enough', () => {
    expect(recall(2).heard(1, 1, KNOWS)).toBe(0)
  })
})

describe('a later incarnation', () => {
  test('requests that were sent before the wait is over: their answers do not count', () => {
    const one = waited(3)
    one.heard(1, 9, OTHER_LIFE)
    expect(one.heard(2, 9, OTHER_LIFE)).toBeUndefined()
    one.heard(1, 10, OTHER_LIFE)
    expect(one.heard(2, 11, OTHER_LIFE)).toBe(FLOOR_GAP)
  })

  test('one member knows an earlier incarnation: the voter waits', () => {
    const one = recall(3)
    one.heard(1, 1, KNOWS)
    expect(one.heard(2, 2, OTHER_LIFE)).toBeUndefined()
    one.noteRequest(3, WAIT_MS)
    one.heard(1, 3, KNOWS)
    expect(one.heard(2, 4, OTHER_LIFE)).toBe(FLOOR_GAP)
  })

  test('the floor: lies above all terms that were reported, at any time', () => {
    const one = waited(3)
    one.heard(1, 1, { ...OTHER_LIFE, voted: 41 })
    one.heard(1, 12, { ...OTHER_LIFE, voted: 40 })
    expect(one.heard(2, 13, { ...KNOWS, voted: 5 })).toBe(41 + FLOOR_GAP)
  })

  test('five members, one with lost votes: its answer counts only once all others have answered', () => {
    const one = waited(5)
    for (const member of [1, 2]) one.heard(member, 10 + member, OTHER_LIFE)
    expect(one.heard(3, 13, { ...OTHER_LIFE, recalls: false })).toBeUndefined()
    expect(one.heard(4, 14, { ...OTHER_LIFE, recalls: false, voted: 3 })).toBe(3 + FLOOR_GAP)
  })

  test('five members, one unreachable: three with all their votes are enough', () => {
    const one = waited(5)
    for (const member of [1, 2]) expect(one.heard(member, 10 + member, OTHER_LIFE)).toBeUndefined()
    expect(one.heard(3, 13, OTHER_LIFE)).toBe(FLOOR_GAP)
  })

  test('a member that loses its disk after answering: its answer does not count any more', () => {
    const one = waited(5)
    for (const member of [1, 2]) one.heard(member, 10 + member, OTHER_LIFE)
    one.heard(2, 13, { ...OTHER_LIFE, recalls: false })
    expect(one.heard(3, 14, OTHER_LIFE)).toBeUndefined()
  })
})

test('a leader elected with the lost vote: at least one of its voters has answered', async () => {
  const any = (members: number): fc.Arbitrary<number[]> => {
    const others = Array.from({ length: members - 1 }, (_, at) => at + 1)
    return fc.shuffledSubarray(others, { minLength: others.length })
  }
  const drawn = fc
    .integer({ min: 3, max: 31 })
    .chain((members) => fc.record({ members: fc.constant(members), one: any(members), other: any(members) }))
  const property = fc.property(drawn, ({ members, one: electing, other: answering }) => {
    const voters = new Set(electing.slice(0, majorityOf(voterCount(members)) - 1))
    const one = waited(members)
    let floor: number | undefined
    for (const [at, member] of answering.entries()) {
      const voted = voters.has(member) ? 9 : 0
      floor ??= one.heard(member, 10 + at, { ...OTHER_LIFE, voted })
    }
    expect(floor).toBe(9 + FLOOR_GAP)
  })
  await holds(property, { numRuns: 300 })
})

describe('a voter of three that has lost its votes, beside an added member', () => {
  /** It has waited, and has then asked with id 2. */
  function asking(): { readonly voter: ElectionVoter; readonly hear: (member: number) => boolean } {
    const membership = membershipFor(moved(added(bootstrapped('abc'), 'd'), { holders: [0, 1, 2, 3] }))
    const storage = { read: () => undefined, isFull: () => false }
    const options = resolveCore({})
    const voter = new ElectionVoter({ index: 0, run: 1, membership, options, ...storage })
    voter.noteRequest(1, 0)
    voter.noteRequest(2, 2 * options.leaseMsMax)
    const hear = (member: number): boolean => {
      voter.heard(member, { ...OTHER_LIFE, voted: 7, id: 2 }, new Step())
      return voter.hasRecoveredVotes
    }
    return { voter, hear }
  }

  test('the answer of the member, which is no voter: does not count', () => {
    const { hear } = asking()
    expect([hear(3), hear(1), hear(2)]).toEqual([false, false, true])
  })

  test('its floor: is a promise in keyspaces with a leader, also in those that were used before', () => {
    const { voter, hear } = asking()
    expect(voter.floorOf('orders').counter).toBe(0)
    for (const member of [1, 2]) hear(member)
    expect(voter.floorOf('orders').counter).toBe(7 + FLOOR_GAP)
  })
})
