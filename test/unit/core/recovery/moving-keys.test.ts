/** Which members seal the old replicas of moving keys, and when a new replica has caught up. */
import { describe, expect, test } from 'vitest'
import { setOf, type ClusterLayout } from '../../../../src/core/model/membership/layout.ts'
import { NO_MEMBERS, type MemberSet } from '../../../../src/core/model/membership/member-set.ts'
import { PARTITIONS, partitionOf } from '../../../../src/core/model/membership/placement.ts'
import type { KeyspaceDefinition } from '../../../../src/core/model/options/keyspace-definition.ts'
import { MovingKeys, movingKeysOf, PartitionSet } from '../../../../src/core/recovery/moving-keys.ts'
import { added, copying, bootstrapped } from '../layouts.ts'

const AP: KeyspaceDefinition = { name: 'ap', mode: 'ap', n: 3, read: '2', write: '2', conflicts: 'lww' }
const CP: KeyspaceDefinition = { ...AP, name: 'cp', mode: 'cp', conflicts: 'registers' }
/** d takes the keys of a, and in `VOTES` also its vote. */
const KEYS = copying(
  { ...added(bootstrapped('abc'), 'd'), now: { holders: [0, 1, 2], voters: [1], copies: {} } },
  { holders: [1, 2, 3] },
)
const VOTES = copying(added(bootstrapped('abc'), 'd'), { holders: [1, 2, 3], voters: [1, 2, 3] })

const members = (letters: string): MemberSet => setOf(letters.split('').map((letter) => 'abcd'.indexOf(letter)))

test('a new first replica: knows who has ordered updates so far, which only keys with siblings need', () => {
  const before = (conflicts: 'siblings' | 'lww'): MemberSet =>
    new MovingKeys([{ ...AP, conflicts }], KEYS).orderersBefore(3)
  expect([before('siblings'), before('lww')]).toEqual([members('abc'), NO_MEMBERS])
})

describe('the seal', () => {
  test.for<readonly [string, Partial<KeyspaceDefinition>, by: string, isSealed: boolean]>([
    ['majorities', AP, 'ab', true],
    ['majorities', AP, 'bd', false],
    ['writes to all', { read: '1', write: '3' }, 'a', true],
    ['writes to one', { read: '3', write: '1' }, 'abd', false],
    ['registers whose phase 1 needs one', { ...CP, read: '1', write: '3' }, 'ab', false],
    ['registers whose phase 1 needs one', { ...CP, read: '1', write: '3' }, 'abc', true],
  ])('%s, case %#', ([, options, by, isSealed]) => {
    const gap = new MovingKeys([{ ...AP, ...options }], KEYS).findOldQuorumGap(members(by))
    expect(gap === undefined).toBe(isSealed)
  })

  test('voters: count only if they change', () => {
    const [same, other] = [new MovingKeys([], KEYS), new MovingKeys([], VOTES)]
    expect([same.findOldQuorumGap(NO_MEMBERS), same.findNewQuorumGap(NO_MEMBERS)]).toEqual([undefined, undefined])
    expect(['ad', 'ab'].map((by) => other.findOldQuorumGap(members(by)))).toEqual([
      'too few voters are left',
      undefined,
    ])
    const tooFew = 'too few of the next voters can be reached'
    expect(['ab', 'bd'].map((by) => other.findNewQuorumGap(members(by)))).toEqual([tooFew, undefined])
  })

  test.for([
    ['p', 'keyspace p'],
    ['pqr', 'keyspaces p, q, r'],
    ['pqrs', 'keyspaces p, q, r and others'],
  ])('new replicas without a write quorum in %s: name %s', ([names = '', text]) => {
    const definitions = names.split('').map((name) => ({ ...AP, name }))
    const moving = new MovingKeys(definitions, KEYS)
    expect(moving.findNewQuorumGap(members('ab'))).toBe(
      `too few of the replicas that ${text} would have can be reached`,
    )
    expect(moving.findNewQuorumGap(members('bd'))).toBeUndefined()
  })
})

interface Sources {
  readonly inSync?: string
  readonly all?: string
  readonly voting?: string
  readonly givenUp?: string
  readonly isForced?: true
}

test.for<readonly [string, KeyspaceDefinition, Sources, boolean]>([
  ['two replicas in sync', AP, { inSync: 'ab', all: 'ab' }, true],
  ['two replicas, of which one recovers', AP, { inSync: 'a', all: 'ab', voting: 'ab' }, false],
  ['all replicas, none in sync', AP, { all: 'abc' }, true],
  ['one in sync, and one given up', AP, { inSync: 'a', all: 'a', givenUp: 'b' }, true],
  ['all that are not given up', AP, { all: 'ab', givenUp: 'c' }, true],
  ['two in sync, in a forced move', AP, { inSync: 'ab', all: 'ab', isForced: true }, false],
  ['two acceptors that vote', CP, { all: 'ab', voting: 'ab' }, true],
  ['all acceptors, of which one votes', CP, { inSync: 'abc', all: 'abc', voting: 'a' }, false],
  ['one that votes, and one given up', CP, { all: 'a', voting: 'a', givenUp: 'b' }, true],
  ['all acceptors, none voting, in a forced move', CP, { all: 'abc', isForced: true }, true],
  ['all voting, where one is a quorum of phase 1', { ...CP, read: '1', write: '3' }, { voting: 'abc' }, true],
  ['none voting, where one is a quorum of phase 1', { ...CP, read: '1', write: '3' }, { all: 'abc' }, false],
  ['all voting, where one is a quorum of phase 2', { ...CP, read: '3', write: '1' }, { voting: 'abc' }, true],
  [
    'all but one voting, where one is a quorum of phase 2',
    { ...CP, read: '3', write: '1' },
    { all: 'abc', voting: 'ab' },
    false,
  ],
])('catching up from %s', ([, definition, sources, isEnough]) => {
  const { inSync = '', all = '', voting = '', givenUp = '', isForced } = sources
  const moving = new MovingKeys([definition], { ...KEYS, ...(isForced && { isForced }) })
  const sessions = { inSync: members(inSync), all: members(all), votersOf: () => members(voting) }
  expect(moving.hasCaughtUp(3, sessions, members(givenUp))).toBe(isEnough)
})

describe('the keys that move', () => {
  test('an exchange: changes all partitions for those that stay, and only the new member gains them', () => {
    const moving = new MovingKeys([AP], KEYS)
    const of = (member: number): number[] => [moving.changedFor(member).length, moving.gainedBy(member).length]
    expect([of(0), of(1), of(3)]).toEqual([
      [0, 0],
      [PARTITIONS, 0],
      [PARTITIONS, PARTITIONS],
    ])
    expect([moving.sourcesOf(0), moving.sourcesOf(3)]).toEqual([NO_MEMBERS, members('abc')])
  })

  test('keys that stay where they are: move only in a forced move', () => {
    const layout: ClusterLayout = copying(bootstrapped('abc'), {})
    expect(new MovingKeys([AP], layout).changedFor(0)).toEqual([])
    expect(new MovingKeys([AP], { ...layout, isForced: true }).changedFor(0)).toHaveLength(PARTITIONS)
  })

  test('the same layout and keyspaces: are worked out once, and only the last few are kept', () => {
    const layout = { ...KEYS }
    const first = movingKeysOf([AP], layout)
    const other = (name: number): MovingKeys => movingKeysOf([{ ...AP, name: `k${name}` }], layout)
    for (let name = 0; name < 6; name++) expect(other(name)).not.toBe(first)
    expect(movingKeysOf([AP], layout)).toBe(first)
    for (let name = 6; name < 8; name++) other(name)
    expect(movingKeysOf([AP], layout)).not.toBe(first)
  })

  test('a set of partitions: has the keys of these alone', () => {
    const set = new PartitionSet([partitionOf('k')])
    expect([set.hasKey('k'), set.hasKey('other'), new PartitionSet([]).hasKey('k')]).toEqual([true, false, false])
  })
})

test.for<readonly [string, Partial<KeyspaceDefinition>, boolean]>([
  ['with siblings', { conflicts: 'siblings' }, true],
  ['of counters', { conflicts: 'siblings', type: 'counter' }, false],
  ['without siblings', {}, false],
])('a keyspace %s: has orderers to take over from only if it has updates', ([, options, hasUpdates]) => {
  const moving = new MovingKeys([{ ...AP, ...options }], KEYS)
  const before = [0, 1, 3].map((member) => moving.orderersBefore(member))
  expect(before).toEqual((hasUpdates ? ['', 'a', 'abc'] : ['', '', '']).map(members))
})
