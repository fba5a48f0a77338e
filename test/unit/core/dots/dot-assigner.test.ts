/** What a write replaces and how it ranks when it gets its dot, and which copies of a request get none. */
import { describe, expect, test } from 'vitest'
import { ordererOf } from '../../../../src/core/ap/coordinating-replica.ts'
import { placementOf } from '../../../../src/core/model/membership/placement.ts'
import { definitionFingerprint } from '../../../../src/core/model/options/keyspace-definition.ts'
import { resolveCore } from '../../../../src/core/model/options/options.ts'
import { EMPTY_CONTEXT, hasDot } from '../../../../src/core/model/records/causal-context.ts'
import { deltaOf, EMPTY_RECORD, assign, REPLACED_MAX } from '../../../../src/core/model/records/dotted-record.ts'
import { numbersRecord, OWN_KEYSPACE } from '../../../../src/core/model/records/own-records.ts'
import { LOWEST_RANK, rankOf, withRank } from '../../../../src/core/model/records/rank.ts'
import type { DottedRecord, Sibling } from '../../../../src/core/model/records/record.ts'
import { UNFLUSHED } from '../../../../src/core/requests/operation-name.ts'
import { CLIENT } from '../host.ts'
import { bootstrapped } from '../layouts.ts'
import { Bench, CARTS, HITS } from './assigning.ts'

/** A write through another replica. */
function other(at: number, context = EMPTY_CONTEXT): DottedRecord {
  return assign(EMPTY_RECORD, 5, { op: 900, at, value: null, context })
}

function stored({ step }: Bench): DottedRecord {
  return step.writes.at(-1)?.record as DottedRecord
}

test.for([
  ['a set from a slow clock', { replaces: 'held' }],
  ['an update without a round', { replaces: 'current', by: withRank({ at: 1 }, LOWEST_RANK) }],
] as const)('%s, of a key whose tombstone was collected: ranks above that tombstone', ([, write]) => {
  const mark = { keyspace: OWN_KEYSPACE, key: `/collected/${definitionFingerprint(CARTS)}` }
  const bench = new Bench((disk) => disk.stage({ ...mark, record: numbersRecord(1, [0, 1, 500]) }))
  bench.assign('k', write)
  expect(rankOf(stored(bench).siblings[0] as Sibling).at).toBeGreaterThan(500)
})

describe('a write beside a version from a fast clock that it has not seen', () => {
  test.for([
    [undefined, 2, 1],
    ['seen', 2, 1],
    ['held', 1, 501],
  ] as const)('that replaces %s: leaves %d versions, and ranks at %d', ([replaces, versions, at]) => {
    const bench = new Bench()
    bench.write('k', other(500))
    bench.assign('k', { replaces })
    const { siblings } = stored(bench)
    expect([siblings.length, rankOf(siblings.find(({ op }) => op === 1) as Sibling).at]).toEqual([versions, at])
  })

  test('that replaces only the current one: is refused, until it has seen that', () => {
    const bench = new Bench()
    bench.write('k', other(500))
    expect(bench.assign('k', { replaces: 'current' })).toMatchObject({ kind: 'refused', code: 'not-current' })
    expect(bench.assign('k', { replaces: 'current', context: other(500).context }).kind).toBe('assigned')
  })
})

test.for([
  [500, true],
  [0, false],
] as const)('a write that has seen a version of time %d: is sent back only if its rank has changed', ([at, isSent]) => {
  const bench = new Bench()
  bench.write('k', other(at))
  expect(bench.assign('k', { context: other(at).context }).record !== undefined).toBe(isSent)
})

test('a key whose own write another replica has replaced: gets a dot above the floor, with a context that has no gap', () => {
  const bench = new Bench()
  bench.assign('k', {}, CLIENT)
  bench.write('k', other(5, stored(bench).context))
  expect(bench.erasedUpTo(0, 40).assign('k', { replaces: undefined })).toMatchObject({ counter: 41 })
  expect(stored(bench).context).toEqual({ vector: [5, 1, bench.actor(0), 41], cloud: [] })
})

test('a key with a version of its own: gets a sibling that does not replace it, whatever the floor', () => {
  const bench = new Bench()
  const first = bench.assign('k', {}, CLIENT)
  bench.erasedUpTo(0, 40).assign('k', { replaces: undefined })
  expect([stored(bench).siblings.length, hasDot(stored(bench).context, first)]).toEqual([2, true])
})

test('a first request that arrives after its retry was applied and forgotten: gets no second dot', () => {
  const bench = new Bench()
  const first = { id: 5, op: 100, at: 1 }
  bench.assign('k', { ...first, id: 6, again: true }, CLIENT)
  for (let more = 0; more <= REPLACED_MAX; more++) bench.assign('k')
  expect(bench.replica.isNewAssignment(first, CLIENT + 1)).toBe(false)
  expect(bench.assign('k', first, CLIENT + 2)).toMatchObject({ kind: 'refused', code: 'too-late' })
})

test('a request on the fast path: is new once', () => {
  const { replica } = new Bench()
  expect([5, 5, 6].map((id) => replica.isNewAssignment({ id, op: id, at: 1 }, CLIENT))).toEqual([true, false, true])
})

test('an addition beyond the exact numbers: is refused', () => {
  const bench = new Bench()
  bench.add(Number.MAX_SAFE_INTEGER)
  expect([bench.add(1), bench.step.writes]).toMatchObject([{ kind: 'refused', code: 'too-large' }, []])
})

test('a retry of an addition that the record no longer lists: is not counted again', () => {
  const bench = new Bench()
  const { counter } = bench.add(1, { op: 100 })
  for (let more = 0; more <= REPLACED_MAX; more++) bench.add(1)
  expect(bench.add(1, { op: 100, at: 1, again: true })).toMatchObject({ kind: 'assigned', counter })
  expect(bench.step.writes).toEqual([])
})

test('a deletion of a counter: gets a dot, and is not read as a change', () => {
  const bench = new Bench()
  bench.add(1)
  expect(() => bench.add(null)).not.toThrow()
  expect(stored(bench).siblings).toMatchObject([{ counter: 2, value: null }])
})

test('a change of a counter that claims to replace what is held: is refused', () => {
  const bench = new Bench()
  bench.write('k', other(500), HITS)
  expect(bench.add(1, { replaces: 'held' })).toMatchObject({ kind: 'refused', code: 'wrong-kind' })
})

test('a key with as many siblings as it may have: takes no further one, but a write that replaces them', () => {
  const bench = new Bench()
  for (let left = resolveCore({}).siblingsMax; left > 0; left--) bench.assign('k', { replaces: undefined })
  expect(bench.assign('k', { replaces: undefined })).toMatchObject({ code: 'too-many-siblings' })
  expect([bench.assign('k', { replaces: 'held' }).kind, stored(bench).siblings.length]).toEqual(['assigned', 1])
})

test('an update for the orderer of a key: is taken by no other replica', () => {
  const bench = new Bench()
  const placement = placementOf(CARTS, { layout: bootstrapped('abc') })
  const keys = 'abcdefghijkl'.split('')
  const taken = keys.filter((key) => bench.assign(key, { replaces: 'ordered' }).kind === 'assigned')
  expect(taken).toEqual(keys.filter((key) => ordererOf(placement.listOf(key)) === 0))
  expect(taken.length % keys.length).toBeGreaterThan(0)
})

test('a write that may have left a replica before its crash: is recognised, and gets no new dot', () => {
  const bench = new Bench()
  const { counter } = bench.assign('k', { op: 100 })
  expect(bench.assign('k', { op: 100 + UNFLUSHED })).toMatchObject({ kind: 'assigned', counter })
  expect(bench.assign('k', { op: 101 + UNFLUSHED })).toMatchObject({ kind: 'refused', code: 'too-late' })
})

describe('a repeated request of an update', () => {
  const update = { op: 100, replaces: 'current' } as const

  test('learns the dot of the first one', () => {
    const bench = new Bench()
    const { counter } = bench.assign('k', update)
    expect(bench.assign('k', { ...update, again: true })).toMatchObject({ kind: 'assigned', counter })
  })

  test('that overtakes the first one: is refused, and so is the first', () => {
    const bench = new Bench()
    const answers = [bench.assign('k', { ...update, again: true }, CLIENT), bench.assign('k', update)]
    expect(answers).toMatchObject([{ code: 'not-current' }, { kind: 'refused' }])
  })
})

describe('after a record with dot 40 and time 50 has left', () => {
  const own = ({ disk }: Bench, counter: number): DottedRecord =>
    deltaOf({ op: 800 + counter, at: 50, value: null, context: EMPTY_CONTEXT }, { actor: disk.incarnation, counter })
  const after = (cause: 'collected' | 'moved', bench = new Bench()): Bench => bench.removed('k', own(bench, 40), cause)

  test.for(['collected', 'moved'] as const)('%s: only a retry up to that time is in doubt', (cause) => {
    const bench = after(cause)
    const attempts = [{ at: 50, again: true }, { at: 51, again: true }, { at: 50 }]
    const answers = attempts.map((more) => bench.assign('k', { replaces: 'current', ...more }, CLIENT))
    expect(answers).toMatchObject([{ code: 'too-late' }, { code: 'not-current' }, { counter: 41 }])
  })

  test('moved: only updates get a dot, and their context has no dot that may be alive elsewhere', () => {
    const bench = after('moved')
    expect(bench.assign('k', {}, CLIENT)).toMatchObject({ kind: 'refused', code: 'catching-up' })
    expect(bench.assign('k', { replaces: 'current' }, CLIENT)).toMatchObject({ counter: 41, floor: 0 })
    expect(stored(bench).context).toEqual(own(bench, 41).context)
  })

  test('collected: the counters that a first write skips are reported as a number', () => {
    expect(after('collected').assign('k', {}, CLIENT)).toMatchObject({ counter: 41, floor: 40, record: undefined })
  })

  test.for([
    [20, [false, false, true, true]],
    [40, [false, false, false, false]],
    [45, [true, true, true, true]],
  ] as const)(
    'collected: a blind write beside its own dot %d keeps that, and skips only what is dead',
    ([live, skips]) => {
      const bench = after('collected')
      bench.write('k', own(bench, live))
      const { floor, record } = bench.assign('k', { replaces: undefined }, CLIENT)
      const context = (record as DottedRecord | undefined)?.context ?? { vector: [bench.actor(0), floor], cloud: [] }
      expect(stored(bench).siblings).toHaveLength(2)
      expect([19, 20, 21, 40].map((counter) => hasDot(context, { actor: bench.actor(0), counter }))).toEqual(skips)
    },
  )
})
