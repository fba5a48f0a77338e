/** Whether the marks of earlier data show that tombstones were collected since. */
import { expect, test } from 'vitest'
import { writeLayout } from '../../../../src/core/model/membership/layout.ts'
import { numbersRecord, writeOwn } from '../../../../src/core/model/records/own-records.ts'
import type { RecordWrite } from '../../../../src/core/model/records/record.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import { CollectionHistory } from '../../../../src/core/tombstones/collection-history.ts'
import { bootstrapped } from '../layouts.ts'

const [CARTS, BANS] = [7, 8]
const CONFIRMED = { isTrusted: true }
const ROUND = { keyspace: CARTS, newest: 50, isSuccessor: false }

/** A replica that starts under this layout, over the writes of a step. */
function startedIn(number: number, { writes } = new Step()): CollectionHistory {
  const own = new Map(writes.map((write) => [write.key, write as RecordWrite]))
  return new CollectionHistory({ layout: { ...bootstrapped('abc'), number } }, [...own.values()])
}

test('a round: shows in its keyspace alone, after a restart and at a peer', () => {
  const [history, peer, disk] = [startedIn(3), startedIn(3), new Step()]
  history.raise(ROUND, disk)
  const seen = history.marks
  expect(history.collectedSince(CARTS, seen)).toBeUndefined()
  history.raise(ROUND, disk)
  peer.learn(startedIn(3, disk).marks, new Step())
  expect([CARTS, BANS].map((keyspace) => peer.collectedSince(keyspace, seen))).toEqual([50, undefined])
})

test.for([
  ['under a later layout', 4, false],
  ['of a successor that no layout records', 3, true],
] as const)('a round %s: shows although the earlier data has counted more rounds', ([, number, isSuccessor]) => {
  const [earlier, history] = [startedIn(3), startedIn(number)]
  for (let round = 0; round < 3; round++) earlier.raise(ROUND, new Step())
  history.raise({ ...ROUND, isSuccessor }, new Step())
  expect(history.collectedSince(CARTS, earlier.marks)).toBe(50)
})

test('a peer of 0.4.0: may have collected anything', () => {
  const history = startedIn(3)
  history.learn(undefined, new Step())
  expect([[], history.marks].map((seen) => history.collectedSince(BANS, seen))).toEqual([Infinity, undefined])
})

test('data on which 0.4.0 has run: gets a mark once it is confirmed, and other data gets none', () => {
  const disk = new Step()
  startedIn(0).followLayout(CONFIRMED, disk)
  writeOwn('carts', numbersRecord(1, []), disk)
  const restarted = startedIn(0, disk)
  restarted.followLayout(CONFIRMED, disk)
  writeLayout({ ...bootstrapped('abc'), number: 2 }, disk)
  const upgraded = startedIn(2, disk)
  upgraded.followLayout({ isTrusted: false }, disk)
  expect([restarted.marks, upgraded.marks]).toEqual([[], []])
  upgraded.followLayout(CONFIRMED, disk)
  expect(upgraded.collectedSince(CARTS, [])).toBe(Infinity)
})
