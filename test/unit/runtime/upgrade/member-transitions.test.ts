/** The first layout of a cluster of 0.2.0: it follows from what its replicas have stored, and no key moves. */
import { createHash } from 'node:crypto'
import { expect, test } from 'vitest'
import { treeNumberOf } from '../../../../src/core/anti-entropy/shared-partitions.ts'
import { Voters } from '../../../../src/core/model/leases/group.ts'
import { parseLayout, presentIn, type ClusterLayout } from '../../../../src/core/model/membership/layout.ts'
import { membershipFor, membershipOf } from '../../../../src/core/model/membership/membership.ts'
import { placementOf, settledIn } from '../../../../src/core/model/membership/placement.ts'
import type { KeyspaceDefinition } from '../../../../src/core/model/options/keyspace-definition.ts'
import { OWN_KEYSPACE } from '../../../../src/core/model/records/own-records.ts'
import {
  transitionsIn,
  readTransitions,
  withTransitions,
  type MemberTransition,
} from '../../../../src/runtime/upgrade/member-transitions.ts'
import { added, bootstrapped } from '../../core/layouts.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

/** The index of a member, the number of its stage, and the lines of its record. */
type Stored = readonly [member: number, stage: number, text: string]

const PLAIN: KeyspaceDefinition = { name: 'k', mode: 'ap', n: 3, read: '1', write: '1', conflicts: 'lww' }
const LED: KeyspaceDefinition = { ...PLAIN, mode: 'cp', conflicts: 'registers', leader: true }
const D: MemberTransition = { id: 'd', zone: '', url: 'ws://d', stage: 'known' }
const JOINED: Stored = [3, 4, 'd\n\nws://d']

function upgraded(founders: string, stored: readonly Stored[]): ClusterLayout {
  const members = founders.split(' ').map((text) => ({ id: text.slice(0, 1), zone: text.slice(2) }))
  const own = stored.map(([member, at, text]) => {
    const record = { kind: 'lww', op: 1, at, value: new TextEncoder().encode(text) } as const
    return { keyspace: OWN_KEYSPACE, key: `/member/${member}`, record }
  })
  return withTransitions(membershipOf(members).layout, readTransitions(own))
}

/** Of all lists with 1, 2 and 3 copies and with a leader, and of the voters of 50 locks. In a move 0.2.0 had only the later ones. */
function digestOf(layout: ClusterLayout): string {
  const membership = membershipFor(settledIn(layout, layout.next ?? layout.now).layout)
  const listsOf = (n: number): unknown =>
    placementOf({ ...PLAIN, n }, membership).lists.map(({ replicas, fallbacks }) => [replicas, fallbacks])
  const led = placementOf({ ...LED, n: membership.founders }, membership).lists.map(({ replicas }) => replicas)
  const voters = Array.from({ length: 50 }, (_, at) => new Voters(membership).listOf(`lock:${at}`).replicas)
  return createHash('sha256')
    .update(JSON.stringify([[1, 2, 3].map(listsOf), led, voters]))
    .digest('hex')
    .slice(0, 12)
}

/** The records were written, and the digests computed, by the build of 0.2.0. */
test.for<readonly [string, founders: string, digest: string, ...Stored[]]>([
  ['one member', 'a', '5346e473650f'],
  ['three', 'a b c', '57c92ad2276c'],
  ['seven', 'a b c d e f g', '7525abf669fa'],
  ['one that has grown to three', 'a', '713570b77031', [1, 4, 'd\n\nws://d'], [2, 4, 'e\n\nws://e']],
  [
    'one added, one taken back, one copying',
    'b c x',
    '55c8503b2b01',
    [3, 4, '0\n\nws://0'],
    [4, 5, 'e\n\nws://e'],
    [5, 0, 'f\n\nws://f'],
  ],
  ['zones', 'a@eu b@us c@us', '2d3edf8d787a', [3, 4, 'd\nus\nws://d'], [4, 4, 'e\neu\nws://e']],
  [
    'a voter whose heir has left as well',
    'a b c',
    '33b343770880',
    [3, 5, 'd\n\nws://d\n4'],
    [4, 4, 'e\n\nws://e'],
    [0, 5, 'a\n\n\n3'],
  ],
  ['a member that is placed', 'a b c', 'fc61295b415d', [3, 2, 'd\n\nws://d']],
  ['a voter that begins to leave', 'a b c', 'fc61295b415d', JOINED, [1, 6, 'b\n\n\n3']],
  ['a voter whose keys move', 'a b c', '8542e2f53c30', JOINED, [1, 8, 'b\n\n\n3']],
])('%s: all lists are those of 0.2.0', ([, founders, digest, ...stored]) => {
  const layout = upgraded(founders, stored)
  expect([layout.number, digestOf(layout)]).toEqual([0, digest])
  expect(parseLayout(JSON.stringify(layout))).toEqual(layout)
})

test('the epoch and the numbers of hash trees: are those that processes of 0.3.0 use', () => {
  const [first, grown] = [upgraded('a b c', []), upgraded('a b c', [JOINED])]
  expect(membershipFor(grown).epoch).toBe(3_279_784_590_056_907)
  expect([first, grown].flatMap((layout) => [PLAIN, LED].map((one) => treeNumberOf(one, { layout })))).toEqual([
    3, 3, 3, 35,
  ])
})

test('a change that was under way: goes on as a move with both quorums', () => {
  expect(upgraded('a b c', [JOINED, [1, 8, 'b\n\n\n3']])).toMatchObject({
    target: ['a', 'c', 'd'],
    now: { holders: [0, 1, 2, 3], voters: [0, 1, 2] },
    next: { holders: [0, 2, 3], voters: [0, 3, 2] },
    jointSince: 0,
  })
  expect(presentIn(upgraded('a b c', [JOINED, [1, 5, 'b\n\n\n3']]))).toEqual([0, 2, 3])
})

test('news of members: later stages replace earlier ones, and nothing else is taken', () => {
  const joined = withTransitions(withTransitions(bootstrapped('abc'), [D]), [{ ...D, stage: 'joined' }])
  expect(transitionsIn(joined)).toEqual([{ ...D, stage: 'joined' }])
  // An earlier stage, another member for the same index, and a voter that leaves without an heir.
  for (const told of [D, { ...D, id: 'e', stage: 'removed' }, { ...D, id: 'a', stage: 'leaving' }] as const)
    expect(withTransitions(joined, [told])).toBe(joined)
  const chosen = added(bootstrapped('abc'), 'e')
  expect(withTransitions(chosen, [D])).toBe(chosen)
})
