/** Layouts: what is taken for one, what a later one means, and the lists of keys that move. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  parseLayout,
  readLayout,
  setOf,
  stageOf,
  writeLayout,
  type ClusterLayout,
} from '../../../../../src/core/model/membership/layout.ts'
import { adopt, indexOf, membershipFor } from '../../../../../src/core/model/membership/membership.ts'
import { majorityIn, Placement, positionsOf } from '../../../../../src/core/model/membership/placement.ts'
import type { RecordWrite } from '../../../../../src/core/model/records/record.ts'
import { holds } from '../../../../support/property.ts'
import { added, copying, bootstrapped, joint, moved, removed, switched } from '../../layouts.ts'

const FIRST = bootstrapped('bcd')
/** The new member sorts before all others. */
const KNOWN = added(FIRST, 'a')
const COPYING = copying(KNOWN, { holders: [0, 1, 2, 3] })
const JOINT = joint(COPYING)
const GROWN = switched(JOINT)
const { now } = JOINT

describe('parsing', () => {
  test('a layout that was stored: comes back as it was', () => {
    for (const layout of [FIRST, JOINT, removed(moved(GROWN, { holders: [0, 1, 2] }), 3)]) {
      const step: { writes: RecordWrite[] } = { writes: [] }
      writeLayout(layout, step)
      expect(readLayout(step.writes)).toEqual(layout)
    }
    expect(readLayout([])).toBeUndefined()
  })

  test.for(['', '{', 'null', '7', '"a"', '[]', '{}'])('the text %j: is none', (text) => {
    expect(parseLayout(text)).toBeUndefined()
  })

  test.for<readonly [string, object]>([
    ['a negative number', { number: -1 }],
    ['a number as text', { number: '1' }],
    ['a fraction as the beginning of both quorums', { jointSince: 1.5 }],
    ['no founders', { founders: [] }],
    ['a member that is nothing', { members: [...JOINT.members, null] }],
    ['a member without a zone', { members: [...JOINT.members, { id: 'e' }] }],
    ['an incarnation that is none', { members: [...JOINT.members, { id: 'e', zone: '', incarnation: -1 }] }],
    ['too many members', { members: Array.from({ length: 1_000 }, (_, at) => ({ id: `m${at}`, zone: '' })) }],
    ['a target that is a text', { target: 'abc' }],
    ['a target of numbers', { target: [1] }],
    ['no roles', { now: undefined }],
    ['no voters', { now: { ...now, voters: [] } }],
    ['a voter without keys', { now: { ...now, voters: [3] } }],
    ['a voter twice', { now: { ...now, voters: [0, 0, 1] } }],
    ['a holder twice', { now: { ...now, holders: [0, 1, 2, 2] } }],
    ['a holder that is no member', { next: { ...now, holders: [0, 1, 2, 4] } }],
    ['a holder that was removed', { members: removed(JOINT, 3).members }],
    ['next roles that are nothing', { next: null }],
    ['no copies of a key', { copies: { 7: 0 } }],
    ['more copies than there can be', { now: { ...now, copies: { 7: 1_000 } } }],
    ['former members that are no text', { former: [] }],
  ])('one with %s: is none', ([, fields]) => {
    expect(parseLayout(JSON.stringify({ ...JOINT, ...fields }))).toBeUndefined()
  })

  test('any value in any field: is none, or one in which keys can be placed', async () => {
    const property = fc.property(
      fc.constantFrom(...Object.keys(JOINT)),
      fc.jsonValue({ maxDepth: 2 }),
      (field, value) => {
        const layout = parseLayout(JSON.stringify({ ...JOINT, [field]: value })) ?? JOINT
        expect(new Placement(membershipFor(layout), 3).listAt(0).replicas.length).toBeGreaterThanOrEqual(3)
      },
    )
    await holds(property, { numRuns: 500 })
  })
})

describe('a later layout', () => {
  const changeOf = (before: ClusterLayout, layout: ClusterLayout): unknown => {
    const { hasMoved, hasOtherQuorums } = adopt(membershipFor(before), layout)
    return [hasMoved, hasOtherQuorums]
  }

  test('step by step: calls have other quorums when both begin to count, and at the end', () => {
    expect([
      changeOf(FIRST, KNOWN),
      changeOf(KNOWN, COPYING),
      changeOf(COPYING, JOINT),
      changeOf(JOINT, GROWN),
    ]).toEqual([
      [false, false],
      [true, false],
      [true, true],
      [true, true],
    ])
    expect([KNOWN, COPYING, JOINT, GROWN].map((layout) => stageOf(layout, 3))).toEqual([
      'known',
      'known',
      'closed',
      'joined',
    ])
  })

  test('after moves there and back that were slept through: nothing from before counts', () => {
    expect(changeOf(KNOWN, moved(GROWN, KNOWN.now))).toEqual([true, true])
  })

  test('names the members that were removed, and those with other data', () => {
    const members = removed(KNOWN, 3).members.with(1, { id: 'c', zone: '', incarnation: 5 })
    expect(adopt(membershipFor(KNOWN), { ...KNOWN, number: 2, members })).toMatchObject({ gone: [3], renewed: [1] })
  })
})

describe('lists', () => {
  const listsIn = (layout: ClusterLayout): (readonly number[])[] =>
    new Placement({ layout }, 2).lists.map(({ replicas }) => replicas)

  test('a member that is added: the others keep their indexes, and keys move once it has copied, to it alone', () => {
    const before = listsIn(FIRST)
    expect(['b', 'c', 'd', 'a'].map((id) => indexOf(KNOWN, id))).toEqual([0, 1, 2, 3])
    expect(listsIn(COPYING)).toEqual(before)
    const others = listsIn(GROWN).filter((replicas, partition) => String(replicas) !== String(before[partition]))
    expect(others.length).toBeGreaterThan(before.length / 3)
    expect(others.every((replicas) => replicas.includes(3))).toBe(true)
    expect(membershipFor(GROWN).epoch).toBe(membershipFor(FIRST).epoch)
  })

  test('a member that leaves: one other takes each of its keys, and at the end all is as before', () => {
    const leaving = joint(copying(GROWN, FIRST.now))
    const [full, before] = [listsIn(GROWN), listsIn(FIRST)]
    const sizes = full.map((replicas) => (replicas.includes(3) ? 3 : 2))
    expect(listsIn(leaving).map(({ length }) => length)).toEqual(sizes)
    expect(listsIn(removed(switched(leaving), 3))).toEqual(before)
  })

  test('in the middle of a move: a majority is one of each list', () => {
    const list = new Placement({ layout: joint(copying(KNOWN, { holders: [1, 2, 3], voters: [1, 2, 3] })) }, 3).listAt(
      0,
    )
    const isMet = (members: readonly number[]): boolean => majorityIn(list).met(positionsOf(list, setOf(members)))
    expect(
      [
        [0, 1],
        [2, 3],
        [0, 3],
        [1, 2],
        [0, 1, 3],
      ].map(isMet),
    ).toEqual([false, false, false, true, true])
  })
})
