/** The choice of the next layout: one for each number, whatever proposers, links and restarts do. */
import { describe, expect, test } from 'vitest'
import { Random } from '../../../../src/core/base/random.ts'
import { MEMBERS_MAX } from '../../../../src/core/model/membership/member-set.ts'
import type { ClusterLayout } from '../../../../src/core/model/membership/layout.ts'
import type { RecordWrite } from '../../../../src/core/model/records/record.ts'
import type { Propose, Proposed } from '../../../../src/core/protocol/layout-message.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import {
  acceptorsOf,
  ballotAbove,
  LayoutAcceptor,
  LayoutRound,
} from '../../../../src/core/reconfiguration/layout-consensus.ts'
import { effort } from '../../../support/effort.ts'
import { added, copying, bootstrapped, joint } from '../layouts.ts'

const FIRST = bootstrapped('abc')
const [WITH_D, WITH_E] = [added(FIRST, 'd'), added(FIRST, 'e')]
const VOTERS = [0, 1, 2]

function asking(ballot: number, layout?: ClusterLayout, number = 0): Propose {
  return { kind: 'propose', id: 0, number, ballot, layout, isForced: false }
}

class Acceptor {
  #own: readonly RecordWrite[] = []
  running = new LayoutAcceptor([])

  answer(request: Propose): Proposed {
    const step = new Step()
    const answer = this.running.answer(request, step)
    if (step.writes.length > 0) this.#own = step.writes as RecordWrite[]
    return answer
  }

  restart(keepsDisk = true): void {
    this.running = new LayoutAcceptor(keepsDisk ? this.#own : [])
  }
}

/** The ids that were chosen to be added. Messages come in any order, any number of times, or never. */
function compete(seed: number, { voters, keepsDisks }: { voters: number; keepsDisks: boolean }): ReadonlySet<unknown> {
  const random = new Random(seed)
  const acceptors = Array.from({ length: voters }, () => new Acceptor())
  const proposers = [0, 1, 2].map((index) => ({ index, highest: 0, round: undefined as LayoutRound | undefined }))
  const chosen = new Set<unknown>()
  const link: (() => void)[] = []
  const ask = (proposer: (typeof proposers)[0], { request }: LayoutRound): void => {
    const hear = (answer: Proposed, at: number): void => {
      const { round } = proposer
      proposer.highest = Math.max(proposer.highest, answer.promised)
      if (round === undefined || round.chosen !== undefined) return
      if (round.answered(answer, at)) ask(proposer, round)
      const { chosen: layout } = proposer.round ?? {}
      if (layout !== undefined) chosen.add(layout.target.at(-1))
    }
    for (const [at, acceptor] of acceptors.entries()) {
      link.push(() => {
        const answer = acceptor.answer(request)
        link.push(() => hear(answer, at))
      })
    }
  }
  for (let turn = 0; turn < 200; turn++) {
    if (random.chance(0.1)) random.pick(acceptors).restart(keepsDisks)
    if (link.length === 0 || random.chance(0.05)) {
      const proposer = random.pick(proposers)
      // One that was restarted uses its ballots again.
      proposer.highest = ballotAbove(random.chance(0.3) ? 0 : proposer.highest, proposer.index)
      const first = { ...asking(proposer.highest), id: 2 * turn }
      proposer.round = new LayoutRound(first, added(FIRST, `m${turn}`), [...acceptors.keys()])
      ask(proposer, proposer.round)
    }
    const at = random.below(link.length)
    const deliver = random.chance(0.2) ? link[at] : link.splice(at, 1)[0]
    if (random.chance(0.9)) deliver?.()
  }
  return chosen
}

describe('proposers that compete', () => {
  const seeds = Array.from({ length: effort({ quick: 150, long: 10_000 }) }, (_, at) => at + 1)

  test.for([1, 2, 3, 5])('among %i voters that are restarted: choose one layout', (voters) => {
    const sizes = seeds.map((seed) => compete(seed, { voters, keepsDisks: true }).size)
    expect(Math.max(...sizes)).toBe(1)
    expect(sizes.filter((size) => size === 1).length).toBeGreaterThan(seeds.length / 2)
  })

  test('among voters that forget: choose two', () => {
    expect(seeds.some((seed) => compete(seed, { voters: 3, keepsDisks: false }).size > 1)).toBe(true)
  })

  test('ballots: are above the one that is known, and no two members have the same', () => {
    const members = Array.from({ length: MEMBERS_MAX }, (_, member) => member)
    const ballots = members.map((member) => ballotAbove(ballotAbove(0, MEMBERS_MAX - 1), member))
    expect(Math.min(...ballots)).toBeGreaterThan(ballotAbove(0, MEMBERS_MAX - 1))
    expect(new Set([...ballots, ...members.map((member) => ballotAbove(0, member))]).size).toBe(2 * MEMBERS_MAX)
  })
})

describe('an acceptor', () => {
  test('promises a ballot once, and accepts nothing below it, also after a restart', () => {
    const acceptor = new Acceptor()
    expect(acceptor.answer(asking(5)).isGranted).toBe(true)
    acceptor.restart()
    const granted = [asking(5), asking(4, WITH_D), asking(5, WITH_E)].map((one) => acceptor.answer(one).isGranted)
    expect(granted).toEqual([false, false, true])
  })

  test('tells what it has accepted, also after a restart, until the next number begins', () => {
    const acceptor = new Acceptor()
    acceptor.answer(asking(5, WITH_D))
    acceptor.restart()
    expect([FIRST, WITH_D].map((layout) => acceptor.running.pendingAfter(layout))).toEqual([WITH_D, undefined])
    expect(acceptor.answer(asking(6))).toMatchObject({ isGranted: true, accepted: 5, layout: WITH_D })
    expect(acceptor.answer(asking(1, undefined, 1))).toMatchObject({ isGranted: true, accepted: 0, layout: undefined })
  })

  test('is a voter from before the move, and none that is given up', () => {
    expect(acceptorsOf(joint(copying(WITH_D, { holders: [3], voters: [3] })))).toEqual(VOTERS)
    const members = FIRST.members.with(1, { id: 'b', zone: '', isGivenUp: true })
    expect(acceptorsOf({ ...FIRST, members })).toEqual([0, 2])
  })
})

describe('a round', () => {
  const YES: Proposed = {
    kind: 'proposed',
    id: 0,
    isGranted: true,
    promised: 9,
    accepted: 0,
    layout: undefined,
    why: '',
  }
  const NO = { ...YES, isGranted: false }

  test('proposes the layout that was accepted with the highest ballot, in place of its own', () => {
    const round = new LayoutRound(asking(9), added(FIRST, 'f'), VOTERS)
    round.answered({ ...YES, accepted: 7, layout: WITH_D }, 0)
    expect(round.answered({ ...YES, accepted: 3, layout: WITH_E }, 1)).toBe(true)
    expect(round.request).toEqual({ ...asking(9, WITH_D), id: 1 })
  })

  test('counts no acceptor twice, nobody else, and no promise as an acceptance', () => {
    const round = new LayoutRound(asking(9), WITH_D, VOTERS)
    expect([0, 0, 3, 1].map((member) => round.answered(YES, member))).toEqual([false, false, false, true])
    round.answered(YES, 2)
    round.answered({ ...YES, id: 1 }, 0)
    expect(round.chosen).toBeUndefined()
    round.answered({ ...YES, id: 1 }, 2)
    expect(round.chosen).toBe(WITH_D)
  })

  test('is lost once no majority is left, but not by the refusal of a request that came twice', () => {
    const round = new LayoutRound(asking(9), WITH_D, VOTERS)
    round.answered(YES, 0)
    const isLostAfter = (member: number): boolean => !round.answered(NO, member) && round.isLost
    expect([0, 1, 2].map(isLostAfter)).toEqual([false, false, true])
  })
})
