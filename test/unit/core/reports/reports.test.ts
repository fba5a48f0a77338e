/** The rules behind an operator's questions, on layouts made by hand. test/stories/status/questions.test.ts asks real nodes. */
import { expect, test } from 'vitest'
import type { ClusterLayout } from '../../../../src/core/model/membership/layout.ts'
import { setOf } from '../../../../src/core/model/membership/member-set.ts'
import {
  definitionFingerprint,
  type KeyspaceDefinition,
} from '../../../../src/core/model/options/keyspace-definition.ts'
import type { ReplicaState } from '../../../../src/core/protocol/report-message.ts'
import { KeyRequestCounts } from '../../../../src/core/reports/key-traffic.ts'
import { missingCopies } from '../../../../src/core/reports/missing-copies.ts'
import { moveStatusOf } from '../../../../src/core/reports/move-status.ts'
import { RecordTally } from '../../../../src/core/reports/record-tally.ts'
import { objectionsToStop, unspreadWrites, type StopFacts } from '../../../../src/core/reports/safe-stop.ts'
import { added, bootstrapped, copying, joint, moved } from '../layouts.ts'

const CARTS: KeyspaceDefinition = { name: 'carts', mode: 'ap', n: 3, read: '2', write: '2', conflicts: 'lww' }

type Changes = Record<number, Partial<ReplicaState> | string>

function factsOf(layout: ClusterLayout, stopping: number, changes: Changes): StopFacts {
  const healthy: ReplicaState = {
    host: 'h',
    layout: layout.number,
    disk: { freeBytes: 1, sizeBytes: 2, flushP50Ms: 1, flushP99Ms: 1, flushingMs: 0, isStalled: false },
    refusesReads: false,
    refusesWrites: false,
    refusesRegisters: false,
    refusesElections: false,
    isClosing: false,
    reaches: setOf([...layout.members.keys()]),
    synced: setOf([]),
    peers: [],
    hasUnplaced: false,
    copied: undefined,
    waitsFor: '',
  }
  const stateOf = (change: Partial<ReplicaState> | string = {}): ReplicaState | string =>
    typeof change === 'string' ? change : { ...healthy, ...change }
  const states = new Map(layout.members.map((_, member) => [member, stateOf(changes[member])]))
  return { layout, definitions: [], stopping: [stopping], states }
}

function objections(layout: ClusterLayout, stopping: number, changes: Changes = {}): string[] {
  return objectionsToStop(factsOf(layout, stopping, changes)).map(
    ({ code, message }) => `${code}: ${message.split(': ').at(-1)}`,
  )
}

test.for([
  [{}, []],
  [{ 1: 'does not answer' }, ['no-voters: b does not answer']],
  [{ 1: { refusesElections: true } }, ['no-voters: b does not vote yet']],
  [{ 1: { isClosing: true } }, ['no-voters: b is stopping']],
  [{ 1: { layout: 7 } }, ['no-voters: b knows other members at the moment']],
  [{ 0: { hasUnplaced: true } }, ['only-copy: a has records that no other replica has confirmed yet']],
] as const)('stopping a of three with the states %j: gives %j', ([changes, expected]) => {
  expect(objections(bootstrapped('abc'), 0, changes)).toEqual(expected)
})

const STALLED = { refusesReads: true, refusesWrites: true, refusesRegisters: true, refusesElections: true }

test.for([
  ['abc', {}, []],
  ['abc', { 1: 'does not answer' }, ['only-copy']],
  ['abc', { 1: STALLED, 2: STALLED }, ['only-copy']],
] as const)('stopping a stalled member of %s beside %j: gives %j in both modes', ([letters, others, codes]) => {
  for (const definition of [CARTS, { name: 'seats', mode: 'cp', n: 3, read: '2', write: '2' } as KeyspaceDefinition]) {
    const facts = { ...factsOf(bootstrapped(letters), 0, { ...others, 0: STALLED }), definitions: [definition] }
    expect([...objectionsToStop(facts), ...unspreadWrites(facts)].map(({ code }) => code)).toEqual(codes)
  }
})

test('stopping: needs the voters of every lock, and no member that does not vote', () => {
  const seven = bootstrapped('abcdefg')
  // Four of seven are a majority, but some lock has the three others among its five voters.
  expect(objections(seven, 0, { 1: 'does not answer' })).toEqual([])
  expect(objections(seven, 0, { 1: 'does not answer', 2: 'does not answer' })).toEqual([
    'no-voters: b does not answer; c does not answer',
  ])
  const grown = moved(added(bootstrapped('abc'), 'd'), { holders: [0, 1, 2, 3] })
  expect(objections(grown, 3, { 1: 'does not answer' })).toEqual([])
  expect(objections(bootstrapped('a'), 0)).toEqual(['no-voters: the quorum cannot be formed without a'])
})

test('stopping beside a member of a fleet that has said it stops: no', () => {
  const layout = bootstrapped('abc')
  const members = layout.members.map((member, at) => (at === 2 ? ({ ...member, intent: 'stops' } as const) : member))
  expect(objections({ ...layout, members }, 0)).toEqual(['no-voters: c is stopping'])
})

test.for([
  ['abc', undefined, 3, 0],
  ['abcdef', {}, 4, 2],
  ['a', undefined, 1, 0],
  ['a', {}, 1, 0],
  ['a', { hasShrunk: true }, 1, 2],
  ['ab', {}, 2, 1],
  ['ab', { size: 2, hasShrunk: true }, 2, 0],
  ['abc', { size: 5 }, 2, 3],
] as const)('members %s in the fleet %j with %i reached: lack %i', ([letters, fleet, reached, missing]) => {
  const layout = { ...bootstrapped(letters), ...(fleet && { fleet: { createdAt: 1, ...fleet } }) }
  expect(missingCopies(layout, [CARTS], setOf([...Array(reached).keys()]))).toBe(missing)
})

test('a change of n: names the keyspace, and goes through its steps', () => {
  const copies = { [definitionFingerprint(CARTS)]: 5 }
  const asked = { ...bootstrapped('abcde'), copies }
  const layouts = [bootstrapped('abcde'), asked, copying(asked, { copies }), joint(copying(asked, { copies }))]
  expect(layouts.map((layout) => moveStatusOf(layout, [CARTS])?.step)).toEqual([
    undefined,
    'waiting',
    'copying',
    'catching-up',
  ])
  expect(moveStatusOf(asked, [CARTS])).toMatchObject({
    joining: [],
    leaving: [],
    copies: [{ keyspace: 'carts', from: 3, to: 5 }],
  })
})

test('requests for 50,000 keys: keep the table small, and the count of a busy key exact', () => {
  const traffic = new KeyRequestCounts((named) => named)
  for (let at = 0; at < 50_000; at++) {
    traffic.add(1, `once ${at}`, false)
    if (at % 100 === 0) traffic.add(2, 'busy', true)
  }
  expect(traffic.counts.length).toBeLessThanOrEqual(4_096)
  expect(traffic.counts.find(({ key }) => key === 'busy')).toEqual({ keyspace: 2, key: 'busy', reads: 0, writes: 500 })
})

test('the bytes of a key: are those of UTF-8', () => {
  const tally = new RecordTally(CARTS, bootstrapped('abc'), 0)
  const key = 'aé€😀'
  tally.add([{ keyspace: 1, key, record: { kind: 'lww', op: 1, at: 1, value: new Uint8Array(7) } }], 0)
  expect(tally.large).toEqual([{ keyspace: 'carts', key, bytes: Buffer.byteLength(key) + 7 }])
})
