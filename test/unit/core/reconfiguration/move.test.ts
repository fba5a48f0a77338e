/** When a replica reports a step of a move as done. */
import { describe, expect, test } from 'vitest'
import type { ElectionVoter } from '../../../../src/core/elections/election-voter.ts'
import type { ClusterLayout } from '../../../../src/core/model/membership/layout.ts'
import { setOf } from '../../../../src/core/model/membership/member-set.ts'
import { membershipFor } from '../../../../src/core/model/membership/membership.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import { MoveStep } from '../../../../src/core/reconfiguration/move.ts'
import type { ReplicaStanding } from '../../../../src/core/recovery/standing.ts'
import type { Recovery } from '../../../../src/core/recovery/recovery.ts'
import { added, copying, bootstrapped, joint } from '../layouts.ts'
import { CARTS } from './planning.ts'

const LEASE_MS = 1_000
const FOUR = added(bootstrapped('abc'), 'd')
/** d takes the keys and the vote of a. */
const EXCHANGE = copying(FOUR, { holders: [1, 2, 3], voters: [1, 2, 3] })

/** A step whose surroundings have copied what the test says. */
class Bench {
  hasKeys = false
  hasVotes = false
  isTrusted = true
  skips = 0
  readonly sessions = new Map<number, { sequence: number; outcome: string }>()
  readonly move: MoveStep

  constructor(index: number, layout: ClusterLayout, definitions = [CARTS]) {
    this.move = new MoveStep({
      index,
      membership: membershipFor(layout),
      options: { heartbeatMs: 100, leaseMsMax: LEASE_MS, clockDriftMax: 0 },
      antiEntropy: {
        requestSessions: () => ({ peers: [0], from: 1 }),
        hasSessionsWith: () => true,
        lastSessions: this.sessions,
        definitionsHash: () => 0,
      },
      recovery: this as Partial<Recovery> as Recovery,
      standing: this as Partial<ReplicaStanding> as ReplicaStanding,
      voter: this as Partial<ElectionVoter> as ElectionVoter,
      definitions: new Map(definitions.map((definition, at) => [at, definition])),
    })
  }

  readonly catchUpOnMove = (): boolean => this.hasKeys
  readonly copies = (): boolean => this.hasVotes
  readonly skipLostTerms = (): void => void this.skips++

  isDoneAt(monoMs: number): boolean {
    this.move.tick(setOf([0, 1, 2, 3]), { monoMs, wallMs: 0 }, new Step())
    return this.move.isDone
  }
}

describe('before joint quorums', () => {
  test.for<readonly [string, number, ClusterLayout, boolean]>([
    ['a new member', 3, EXCHANGE, true],
    ['a member that keeps its keys', 1, EXCHANGE, false],
    ['a member that leaves', 0, EXCHANGE, false],
    ['a member without a role', 3, copying(FOUR, { voters: [0] }), false],
    ['a member that gains keys', 0, copying(bootstrapped('abcd'), { holders: [0, 1, 2], voters: [0, 1, 2] }), true],
  ])('%s: copies only if it needs keys, and has not caught up by that', ([, index, layout, copies]) => {
    const bench = new Bench(index, layout)
    expect([bench.isDoneAt(0), bench.isDoneAt(1)]).toEqual([!copies, !copies])
    bench.sessions.set(0, { sequence: 1, outcome: 'done' })
    expect([bench.isDoneAt(2), bench.move.hasCaughtUp]).toEqual([true, false])
  })

  test('a new member that knows no keyspace yet: copies', () => {
    expect(new Bench(3, EXCHANGE, []).isDoneAt(0)).toBe(false)
  })
})

describe('under joint quorums', () => {
  test.for([
    [false, true],
    [true, false],
    [true, true],
  ] as const)('a new voter with keys %s and votes %s: needs both', ([hasKeys, hasVotes]) => {
    const bench = Object.assign(new Bench(3, joint(EXCHANGE)), { hasKeys, hasVotes })
    expect([bench.isDoneAt(0), bench.move.hasCaughtUp, bench.skips]).toEqual([hasKeys && hasVotes, hasKeys, 0])
  })

  test.for<readonly [string, number, ClusterLayout, boolean]>([
    ['a voter that stays while others change', 1, EXCHANGE, true],
    ['a voter that leaves', 0, EXCHANGE, false],
    ['a voter among the same voters', 1, copying(FOUR, { holders: [0, 1, 2, 3] }), false],
  ])('%s: copies votes only if it needs them', ([, index, layout, copies]) => {
    expect(Object.assign(new Bench(index, joint(layout)), { hasKeys: true }).isDoneAt(0)).toBe(!copies)
  })

  test('a replica that refuses requests: does not catch up', () => {
    const bench = Object.assign(new Bench(3, joint(EXCHANGE)), { hasKeys: true, hasVotes: true, isTrusted: false })
    expect([bench.isDoneAt(0), bench.move.hasCaughtUp]).toEqual([false, false])
  })

  test('a forced move, even among the same voters: waits for the longest lease, and then skips lost terms once', () => {
    const layout = { ...joint(copying(FOUR, {})), isForced: true } as const
    const bench = Object.assign(new Bench(1, layout), { hasKeys: true, hasVotes: true })
    expect([bench.isDoneAt(50), bench.isDoneAt(49 + LEASE_MS), bench.skips]).toEqual([false, false, 0])
    expect([bench.isDoneAt(50 + LEASE_MS), bench.isDoneAt(9_000), bench.skips]).toEqual([true, true, 1])
  })
})
