/** From how many replicas a replica has to hear before it relies on its data again. */
import { describe, expect, test } from 'vitest'
import type { KeyspaceDefinition } from '../../../../src/core/model/options/keyspace-definition.ts'
import { setOf } from '../../../../src/core/model/membership/member-set.ts'
import { dualText, isLevel } from '../../../../src/core/model/quorum/quorum-text.ts'
import { RecoveryQuorum } from '../../../../src/core/recovery/recovery-quorum.ts'
import { membershipOf } from '../../../../src/core/model/membership/membership.ts'

function cluster(ids: string, zones: readonly string[] = []): ReturnType<typeof membershipOf> {
  return membershipOf(Array.from(ids, (id, i) => ({ id, zone: zones[i] ?? '' })))
}

function definition(n: number, write: string): KeyspaceDefinition {
  return { name: 'k', mode: 'ap', n, read: isLevel(write) ? '1' : dualText(write), write, conflicts: 'siblings' }
}

/** Whether replica a has recovered after sessions with replicas that are in sync, and with others that are recovering. */
function isRecovered(n: number, write: string, inSync: readonly number[], others: readonly number[] = []): boolean {
  const membership = cluster('abcde'.slice(0, Math.max(n, 3)))
  return new RecoveryQuorum(definition(n, write), membership, 0).isRecovered({
    inSync: setOf(inSync),
    all: setOf([...inSync, ...others]),
  })
}

describe('recovery', () => {
  test.for<{ n: number; write: string; inSync: number[]; others?: number[]; over: boolean; why: string }>([
    { n: 3, write: '2', inSync: [], over: false, why: 'no replica' },
    { n: 3, write: '2', inSync: [1], over: false, why: 'a write may be on a and c' },
    { n: 3, write: '2', inSync: [1, 2], over: true, why: 'both others' },
    { n: 3, write: '3', inSync: [1], over: true, why: 'every write is on b' },
    { n: 3, write: '3', inSync: [], others: [1], over: false, why: 'b may have lost it as well' },
    { n: 3, write: '2', inSync: [1], others: [2], over: true, why: 'no other replica is left to ask' },
    { n: 5, write: '3', inSync: [1, 2], over: false, why: 'a write may be on a, d and e' },
    { n: 5, write: '3', inSync: [1, 2, 3], over: true, why: 'two copies cannot hide behind one' },
    { n: 5, write: '3', inSync: [1, 2], others: [3], over: false, why: 'd may have lost what is on e' },
    { n: 3, write: '1', inSync: [], over: false, why: 'a alone was a quorum; another replica should still be asked' },
    { n: 3, write: '1', inSync: [2], over: true, why: 'what only a had is gone' },
    { n: 3, write: 'a and (b or c)', inSync: [1], over: false, why: 'a write may be on a and c' },
    { n: 3, write: 'a and b', inSync: [1], over: true, why: 'every write is on b' },
    { n: 1, write: '1', inSync: [], over: true, why: 'the keys of a are on no other' },
  ])(
    'n = $n, w = $write after sessions with $inSync and $others: $over, $why',
    ({ n, write, inSync, others, over }) => {
      expect(isRecovered(n, write, inSync, others)).toBe(over)
    },
  )

  test('lists of fewer replicas than members: each counts for itself', () => {
    const quorum = new RecoveryQuorum(definition(3, '2'), cluster('abcde'), 0)
    expect(quorum.isRecovered({ inSync: setOf([1, 2]), all: setOf([1, 2]) })).toBe(false)
    expect(quorum.isRecovered({ inSync: setOf([1, 2, 3, 4]), all: setOf([1, 2, 3, 4]) })).toBe(true)
  })

  test('levels of zones: whatever the zone of the coordinator was', () => {
    const zones = ['eu', 'us', 'eu', 'us', 'eu']
    const local = new RecoveryQuorum(definition(5, 'local-quorum'), cluster('abcde', zones), 0)
    expect(local.isRecovered({ inSync: setOf([2]), all: setOf([2]) })).toBe(false)
    expect(local.isRecovered({ inSync: setOf([1, 2, 4]), all: setOf([1, 2, 4]) })).toBe(true)
  })
})

describe('replicas that know of no earlier incarnation', () => {
  test.for([
    { n: 3, write: '2', told: [1], sure: true },
    { n: 3, write: '2', told: [], sure: false },
    { n: 3, write: '3', told: [1], sure: false },
    { n: 3, write: '3', told: [1, 2], sure: true },
    { n: 5, write: '3', told: [3, 4], sure: true },
    { n: 3, write: '1', told: [], sure: true },
  ])('n = $n, w = $write and $told: $sure', ({ n, write, told, sure }) => {
    const quorum = new RecoveryQuorum(definition(n, write), cluster('abcde'.slice(0, Math.max(n, 3))), 0)
    expect(quorum.coversWrites(setOf(told))).toBe(sure)
  })
})

test('an acceptor: any two of its recovery quorums have a member in common, also where one other is in all quorums', () => {
  const all = { ...definition(3, '3'), mode: 'cp', read: '3', conflicts: 'registers' } as const
  const quorum = new RecoveryQuorum(all, cluster('abc'), 0)
  expect([setOf([1]), setOf([2]), setOf([1, 2])].map((members) => quorum.isAcceptorQuorum(members))).toEqual([
    false,
    false,
    true,
  ])
})
