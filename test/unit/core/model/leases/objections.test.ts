/** A leader and three voters, of which the last is in a term that no other candidate has won. */
import { expect, test } from 'vitest'
import { Random } from '../../../../../src/core/base/random.ts'
import { CampaignAgenda, Candidate } from '../../../../../src/core/model/leases/candidate.ts'
import type { GroupRecord } from '../../../../../src/core/model/leases/group.ts'
import { Voter } from '../../../../../src/core/model/leases/voter.ts'
import { CountQuorum } from '../../../../../src/core/model/quorum/quorum.ts'

const WINNER = { proposer: 1, holder: 'winner', leaseMs: 300 }
const LOSER = { proposer: 2, holder: 'loser', leaseMs: 300 }
const newVoter = (): Voter => new Voter({ drift: 0, nowMs: 0, waitMs: 0 })

/** Returns the term in which the winner leads after it has reached each of these sets of voters for a second. */
function termAfter(loserTerm: number, ...phases: readonly (readonly number[])[]): number | undefined {
  const quorum = new CountQuorum(2, 0b111)
  const settings = { voters: 3, electing: quorum, granting: quorum, drift: 0, fences: false, random: new Random(1) }
  const candidate = new Candidate({ ...WINNER, ...settings })
  const [agenda, voters] = [new CampaignAgenda(), [newVoter(), newVoter(), newVoter()]]
  const records = [undefined, undefined, voters[2]?.vote({ ...LOSER, generation: loserTerm }, undefined, 0).write]
  voters[2]?.resign({ ...LOSER, generation: loserTerm }, records[2], 0)
  for (let nowMs = 0; nowMs < 1_000 * phases.length; nowMs++) {
    candidate.tick(nowMs, agenda)
    for (const { kind, attempt, ...ask } of agenda.asks.splice(0)) {
      for (const position of phases[Math.floor(nowMs / 1_000)] ?? []) {
        const asked = { ...WINNER, ...ask, despite: candidate.refutedTerm(position) ?? -1 }
        const ruling =
          kind === 'vote' || kind === 'renew' ? voters[position]?.[kind](asked, records[position], nowMs) : undefined
        const { generation = 0, led } = (records[position] = ruling?.write ?? records[position]) ?? {}
        candidate.answered(
          position,
          attempt,
          { granted: ruling?.granted ?? true, generation, led, leftMs: 0 },
          { nowMs, agenda },
        )
      }
    }
  }
  return candidate.leader(1_000 * phases.length)?.generation
}

test.each([1, 5])(
  'a vote for a loser in term %i: counts for the winner once a quorum has renewed after its refusal',
  (term) => {
    expect(termAfter(term, [0, 1], [0, 1, 2], [0, 2])).toBe(1)
    expect(termAfter(term, [0, 1], [0, 2])).not.toBe(1)
  },
)

test('a renewal despite a term: keeps that term, and is refused after a later vote or leader', () => {
  const record: GroupRecord = { ...LOSER, generation: 5, led: undefined }
  const asked = { ...WINNER, generation: 1, acts: true, despite: 5 }
  expect(newVoter().renew(asked, record, 0).write).toEqual({
    ...WINNER,
    generation: 5,
    led: { id: 'winner', generation: 1 },
  })
  expect(newVoter().renew(asked, { ...record, generation: 6 }, 0).granted).toBe(false)
  expect(newVoter().renew(asked, { ...record, led: { id: 'loser', generation: 5 } }, 0).granted).toBe(false)
})

test('a late resignation from such a lease: does not end that of the next term', () => {
  const voter = newVoter()
  const upheld = voter.renew(
    { ...WINNER, generation: 1, acts: true, despite: 5 },
    { ...LOSER, generation: 5, led: undefined },
    0,
  )
  const next = voter.vote({ ...WINNER, generation: 6 }, upheld.write, 0)
  expect(voter.resign({ ...WINNER, generation: 1 }, next.write, 0)).toBe(false)
})
