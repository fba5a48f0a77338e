/** The seats and observers of one process: whom they ask, what they report, and which answers count. */
import { expect, test } from 'vitest'
import { Random } from '../../../../src/core/base/random.ts'
import { Campaigns } from '../../../../src/core/elections/campaigns.ts'
import { membershipOf } from '../../../../src/core/model/membership/membership.ts'
import { resolveCore } from '../../../../src/core/model/options/options.ts'
import type { ElectionRequest, VoterResponse } from '../../../../src/core/protocol/election-message.ts'
import { Step } from '../../../../src/core/protocol/step.ts'

const NOW = { monoMs: 0, wallMs: 0 }
const GROUP = 'lock:x'
const PLAN = { tag: undefined, group: GROUP, holder: 'p', leaseMs: 1_000, fences: false }
const LEADER = { id: 'q', generation: 1 }
const LED = { granted: false, generation: 1, led: LEADER, leftMs: 1_000 }
const GRANTED = { granted: true, generation: 0, led: undefined, leftMs: 0 }

function newSeats(): Campaigns {
  const membership = membershipOf(['a', 'b', 'c'].map((id) => ({ id, zone: '' })))
  return new Campaigns({ membership, options: resolveCore({}), random: new Random(1) })
}

/** A voter answers what this step has asked it. Returns what follows. */
function answer(
  seats: Campaigns,
  asked: Step,
  voter: number,
  said: Omit<VoterResponse, 'kind' | 'id' | 'round'>,
): Step {
  const { id } = asked.messages[asked.to.indexOf(voter)] as ElectionRequest
  const step = new Step()
  seats.receive({ kind: 'voter-response', id, round: 0, ...said }, voter, NOW, step)
  return step
}

test('an observer: asks all voters at once, and reports the leader with the first answer', () => {
  const [seats, asked] = [newSeats(), new Step()]
  seats.watch({ tag: undefined, group: GROUP }, NOW, asked)
  expect(asked.messages.map(({ kind }) => kind)).toEqual(['ask-leader', 'ask-leader', 'ask-leader'])
  expect(answer(seats, asked, 1, LED).notices).toEqual([
    { kind: 'leader', group: GROUP, leader: LEADER, before: undefined },
  ])
  expect(answer(seats, asked, 2, LED).notices).toEqual([])
})

test.for([0, 1, 2])('an observer in a hurry: asks again only voter %i, which has answered', (voter) => {
  const [seats, asked, again] = [newSeats(), new Step(), new Step()]
  const { observer } = seats.watch({ tag: undefined, group: GROUP }, NOW, asked)
  answer(seats, asked, voter, LED)
  observer.hasten(20)
  seats.tick({ ...NOW, monoMs: 20 }, again)
  expect(again.to).toEqual([voter])
})

test.for([0, 1, 2])('a vote of voter %i, which is then replaced: does not count beside later ones', (replaced) => {
  const [seats, preVotes] = [newSeats(), new Step()]
  const { candidate } = seats.open(PLAN, NOW, preVotes)
  answer(seats, preVotes, 0, GRANTED)
  const votes = answer(seats, preVotes, 1, GRANTED)
  const vote = (voter: number): string => {
    answer(seats, votes, voter % 3, { ...GRANTED, generation: 1, leftMs: 1_000 })
    return candidate.role
  }
  vote(replaced)
  seats.processReplaced(replaced)
  expect([vote(replaced + 1), vote(replaced + 2)]).toEqual(['candidate', 'elect'])
})

test('an exception in one seat: what it had decided is not carried out for the next', () => {
  const [seats, step] = [newSeats(), new Step()]
  const { candidate } = seats.open(PLAN, NOW, new Step())
  seats.open({ ...PLAN, group: 'lock:y' }, NOW, new Step())
  candidate.tick = (_, agenda): void => {
    agenda.asks.push({ kind: 'resign', generation: 1, acts: false, attempt: 1 })
    throw new Error('unforeseen')
  }
  expect(() => seats.tick(NOW, step)).toThrow('unforeseen')
  expect(step.messages).toEqual([])
})
