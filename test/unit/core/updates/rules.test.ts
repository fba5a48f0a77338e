/** The rules of updates that stories seldom reach: ballots, the lineage, forgotten keys, and the end of the orderer of 0.8.0. */
import { describe, expect, test } from 'vitest'
import { BALLOT_MAX, ballotAt, counterOf, UpdateBallots } from '../../../../src/core/model/paxos/update-ballots.ts'
import { EMPTY_CONTEXT, withAllUpTo } from '../../../../src/core/model/records/causal-context.ts'
import { deltaOf, EMPTY_RECORD, mergeDotted } from '../../../../src/core/model/records/dotted-record.ts'
import { committedOf, updateActorOf, withBallot } from '../../../../src/core/model/records/proposal.ts'
import type { DottedRecord, UpdateProposal } from '../../../../src/core/model/records/record.ts'
import { isDead } from '../../../../src/core/model/records/tombstone.ts'
import { isCovered } from '../../../../src/core/offers/verdicts.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import { KeyPromises } from '../../../../src/core/updates/key-promises.ts'
import { LinkLog, linksIn, NO_LINK, searchLineage } from '../../../../src/core/updates/lineage.ts'
import { UpdateTransition } from '../../../../src/core/upgrade/update-transition.ts'
import { withoutRounds } from '../../../../src/core/upgrade/without-rounds.ts'

const WALL_MS = Date.UTC(2027, 0, 31)

function proposal(
  ballot: number,
  {
    base = 0,
    cluster = 1,
    value = Uint8Array.of(1),
  }: { base?: number; cluster?: number; value?: Uint8Array | null } = {},
): UpdateProposal {
  const dot = { actor: updateActorOf([cluster]), counter: ballot }
  const record = deltaOf({ op: ballot, at: 1, value, context: withAllUpTo(EMPTY_CONTEXT, dot) }, dot)
  return { record, base, readOp: 0 }
}

const accepted = (one: UpdateProposal, record = EMPTY_RECORD): DottedRecord => ({ ...record, proposal: one })

describe('ballots', () => {
  test('rise for one key within a millisecond, and not for different keys', () => {
    const ballots = new UpdateBallots()
    const [first = 0, ...later] = ['a', 'b', 'a', 'b', 'b'].map((key) => ballots.next(key, WALL_MS))
    expect(later.map((ballot) => ballot - first)).toEqual([0, 1, 1, 2])
  })

  test('follow a faster clock once they have met it', () => {
    const ballots = new UpdateBallots()
    const ahead = new UpdateBallots().next('a', WALL_MS + 60_000)
    ballots.observe(ahead, WALL_MS)
    expect([ballots.next('a', WALL_MS), ballots.next('a', WALL_MS + 500)]).toEqual([ahead + 1, ahead + 500])
  })

  test.for([0, WALL_MS, 8e15])('of a clock at %d: are within the range, and the bound gives them back', (wallMs) => {
    const ballot = new UpdateBallots().next('a', wallMs)
    expect([ballot > 0, ballot < BALLOT_MAX, ballotAt(counterOf(ballot))]).toEqual([true, true, ballot])
  })
})

describe('a proposal in a record', () => {
  test.for([
    [4, 1, true],
    [5, 1, false],
    [6, 2, false],
  ] as const)('of ballot 5, beside a commit of ballot %i by actor %i: stays %s', ([ballot, cluster, stays]) => {
    const [open, committed] = [accepted(proposal(5)), proposal(ballot, { cluster }).record]
    const merged = [mergeDotted(open, committed), mergeDotted(committed, open)]
    expect(merged.map((record) => record.proposal !== undefined)).toEqual([stays, stays])
  })

  test('is not read, keeps a tombstone from collection, and is owed to a replica that lacks it', () => {
    const deleted = proposal(4, { value: null }).record
    const open = accepted(proposal(5, { base: 4 }), deleted)
    expect([committedOf(accepted(proposal(5))), committedOf(open)]).toEqual([undefined, deleted])
    expect([isDead(deleted, WALL_MS), isDead(open, WALL_MS)]).toEqual([true, false])
    expect([deleted, open].map((held) => isCovered({ offered: open, held }))).toEqual([false, true])
  })

  test('is not sent to a process of 0.8.0', () => {
    const { record } = proposal(4)
    const entries = [{ key: 'k', digest: 1, record: accepted(proposal(5, { base: 4 }), record) }]
    const offer = { kind: 'offer', id: 1, keyspace: 1, source: 'hints', seen: [], asOf: 0, entries } as const
    expect(withoutRounds(offer as never)).toEqual({ ...offer, entries: [{ key: 'k', digest: 1, record }] })
    expect(
      withoutRounds({ kind: 'withdraw-update', id: 0, round: 0, keyspace: 1, key: 'k', bidder: 1 }),
    ).toBeUndefined()
  })
})

describe('the lineage', () => {
  const logOf = (...proposals: UpdateProposal[]): ReturnType<LinkLog['lineageOf']> => {
    const log = new LinkLog()
    log.start(0)
    const last = proposals.reduce((place, one) => log.add(one, place, 1), NO_LINK)
    return log.lineageOf(last, { above: 0, nowMs: 100 })
  }
  const one = logOf(proposal(10), proposal(20, { base: 10 }), proposal(50, { base: 40 }))
  const other = logOf(withBallot(proposal(30, { base: 10 }), 40))

  test.for([
    ['a result that a later round has finished', 30, [one, other], 'found'],
    ['a proposal that was overtaken', 20, [one, other], 'absent'],
    ['the same without the links of one replica', 20, [one], 'gap'],
  ] as const)('%s', ([, ballot, lineages, verdict]) => {
    const range = { head: 50, above: ballot - 1 }
    expect(searchLineage(linksIn(lineages), range, ({ origin }) => origin === ballot)).toBe(verdict)
  })

  test('of a replica whose log has overflowed: says since when it is complete', () => {
    const log = new LinkLog()
    log.start(0)
    const last = log.add(proposal(10), NO_LINK, 30)
    expect(log.lineageOf(last, { above: 0, nowMs: 100 })).toEqual({ links: [10, 10, 0, 0], completeMs: 100 })
    const another = proposal(11)
    for (let left = 65_536; left > 0; left--) log.add(another, NO_LINK, 90)
    expect(log.lineageOf(last, { above: 0, nowMs: 100 })).toEqual({ links: [], completeMs: 70 })
  })
})

test('keys that an acceptor has forgotten: keep their promises as a floor, and a busy key is not forgotten', () => {
  const keys = new KeyPromises(() => {})
  const busy = keys.use(1, 'busy', 0)
  keys.use(1, 'idle', 0).promised = 7
  for (let at = 0; at < 40_000; at++) keys.use(1, at % 1_000 === 0 ? 'busy' : `key-${at}`, 0)
  expect([keys.find(1, 'idle'), keys.use(1, 'idle', 0).promised]).toEqual([undefined, 7])
  expect(keys.find(1, 'busy')).toBe(busy)
})

describe('beside processes of 0.8.0', () => {
  function transitionWith(earlier: { member: boolean; client: boolean }): UpdateTransition {
    const processes = { hasMember: () => earlier.member, isConnected: () => earlier.client }
    return new UpdateTransition(processes, { heartbeatMs: 1_000 })
  }
  const modeAt = (transition: UpdateTransition, nowMs: number): string =>
    [
      transition.ordersUpdates(nowMs) && 'orders',
      !transition.holdsRounds(nowMs) && nowMs >= transition.roundsBeginAtMs && 'rounds',
    ]
      .filter(Boolean)
      .join()

  test.for(['member', 'client'] as const)('rounds begin half a heartbeat after the last %s has gone', (kind) => {
    const earlier = { member: false, client: false, [kind]: true }
    const transition = transitionWith(earlier)
    const before = modeAt(transition, 100)
    earlier[kind] = false
    expect([before, modeAt(transition, 599), modeAt(transition, 600)]).toEqual(['orders', '', 'rounds'])
  })

  test('a client that connects after the first round: is refused, also after a restart', () => {
    const step = new Step()
    transitionWith({ member: false, client: false }).agreed(step)
    const restarted = transitionWith({ member: false, client: true })
    for (const write of step.writes) restarted.load(write as never)
    expect([modeAt(restarted, 0), restarted.refusalFor(1_024).detail]).toEqual([
      'rounds',
      expect.stringContaining('0.8.0'),
    ])
  })

  test('a member that goes back: brings the orderer back, and later clients are waited for again', () => {
    const earlier = { member: false, client: true }
    const transition = transitionWith(earlier)
    transition.agreed(new Step())
    earlier.member = true
    transition.tick(0, new Step())
    earlier.member = false
    expect(modeAt(transition, 5_000)).toBe('orders')
  })
})
