/** An exchange: both sides end with the join, whatever the link does, and what it must not be fooled by. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { Random } from '../../../../src/core/base/random.ts'
import { ABSENT } from '../../../../src/core/model/records/merge.ts'
import { hashPositionOf } from '../../../../src/core/model/hash-tree/hash-tree.ts'
import type { SessionLimits } from '../../../../src/core/anti-entropy/session-responder.ts'
import { SharedPartitions } from '../../../../src/core/anti-entropy/shared-partitions.ts'
import { holds } from '../../../support/property.ts'
import { drawStores } from './any-stores.ts'
import {
  LWW,
  MEMBERSHIP,
  ModelReplica,
  RIGHT,
  sharedState,
  SIBLINGS,
  talk,
  type TreeMaintenance,
} from './model-replica.ts'

const PAIR = [1, 3] as const
const WIDE: SessionLimits = { sizeBytesMax: 65_536, entriesMax: 4_096 }
/** So little room that every message is cut somewhere. */
const NARROW: SessionLimits = { sizeBytesMax: 150, entriesMax: 2 }

const anyCase = fc.record({
  seed: fc.nat(),
  count: fc.oneof(fc.nat({ max: 12 }), fc.nat({ max: 300 })),
  equal: fc.constantFrom(0, 0.5, 0.95, 1),
  limits: fc.constantFrom(WIDE, NARROW),
  leafBits: fc.constantFrom([3, 3], [9, 9], [3, 9], [9, 3], [6, 12]),
})

interface Case {
  readonly seed: number
  readonly count: number
  readonly equal: number
  readonly leafBits: readonly number[]
}

function replicasOf({ seed, count, equal, leafBits: [one = 9, other = 9] }: Case, upkeep: TreeMaintenance = RIGHT) {
  const random = new Random(seed)
  const stores = drawStores(random, { count, equal, generation: 0 })
  const asks = new ModelReplica({ leafBits: one, upkeep })
  const answers = new ModelReplica({ leafBits: other })
  const joined = new ModelReplica()
  for (const write of stores.one) asks.merge(write)
  for (const write of stores.other) answers.merge(write)
  for (const write of [...stores.one, ...stores.other]) joined.merge(write)
  return { random, asks, answers, joined }
}

describe('session: two replicas with any differences', () => {
  test('session: over a good link gives both replicas the merge', async () => {
    await holds(
      fc.property(anyCase, (of) => {
        const { asks, answers, joined } = replicasOf(of)
        const { outcome, exchange } = talk({ asks, answers, indexes: PAIR, limits: of.limits })
        expect(outcome).toBe('done')
        expect(sharedState(asks, PAIR)).toEqual(sharedState(joined, PAIR))
        expect(sharedState(answers, PAIR)).toEqual(sharedState(joined, PAIR))
        expect(exchange.progress.differing === 0).toBe(exchange.progress.rounds === 1)
        const again = talk({ asks, answers, indexes: PAIR, limits: of.limits })
        expect(again.exchange.progress.rounds).toBe(1)
      }),
    )
  })

  test('session: over a link that loses, duplicates and reorders gives both replicas the merge', async () => {
    await holds(
      fc.property(anyCase, fc.constantFrom(0, 0.1, 0.4), fc.constantFrom(0, 0.5), (of, loss, doubles) => {
        const { asks, answers, joined, random } = replicasOf(of)
        const network = { random, loss, doubles }
        const { outcome } = talk({ asks, answers, indexes: PAIR, limits: of.limits, network })
        expect(outcome).toBe('done')
        expect(sharedState(asks, PAIR)).toEqual(sharedState(joined, PAIR))
        expect(sharedState(answers, PAIR)).toEqual(sharedState(joined, PAIR))
      }),
    )
  })

  test('session: while both sides are written gives the merge with one more session after the last write', async () => {
    await holds(
      fc.property(anyCase, (of) => {
        const { asks, answers, joined, random } = replicasOf(of)
        const more = drawStores(random, { count: 40, equal: 0.5, generation: 1 })
        for (const write of [...more.one, ...more.other]) joined.merge(write)
        const late = { one: [...more.one], other: [...more.other] }
        const write = (): void => {
          const [mine, theirs] = [late.one.pop(), late.other.pop()]
          if (mine !== undefined) asks.merge(mine)
          if (theirs !== undefined) answers.merge(theirs)
        }
        const network = { random, loss: 0.1, doubles: 0.1 }
        const first = talk({ asks, answers, indexes: PAIR, limits: of.limits, network, meanwhile: write })
        expect(first.outcome).toBe('done')
        while (late.one.length + late.other.length > 0) write()
        talk({ asks, answers, indexes: PAIR, limits: of.limits })
        expect(sharedState(asks, PAIR)).toEqual(sharedState(joined, PAIR))
        expect(sharedState(answers, PAIR)).toEqual(sharedState(joined, PAIR))
      }),
    )
  })

  test('session: leaves partitions that are not shared unchanged', () => {
    const { asks, answers } = replicasOf({ seed: 7, count: 400, equal: 0, leafBits: [9, 9] })
    const held = new Set(answers.records.keys())
    talk({ asks, answers, indexes: PAIR, limits: WIDE })
    const shared = new Set(sharedState(answers, PAIR).map((text) => (JSON.parse(text) as unknown[])[1]))
    const fresh = [...answers.records].filter(([name]) => !held.has(name))
    expect(fresh.length).toBeGreaterThan(10)
    for (const [, { key }] of fresh) expect(shared).toContain(key)
    expect(shared.size).toBeLessThan(answers.records.size)
  })

  test('session: many records in one place are transferred in parts', () => {
    // Two keys whose hashes are equal stand in one place; their records differ in both directions.
    expect(hashPositionOf({ keyspace: LWW, key: ONE })).toEqual(hashPositionOf({ keyspace: LWW, key: OTHER }))
    const asks = new ModelReplica()
    const answers = new ModelReplica()
    const record = (op: number) => ({ kind: 'lww', op, at: op, value: new Uint8Array(200) }) as const
    asks.merge({ keyspace: LWW, key: ONE, record: record(1) })
    asks.merge({ keyspace: LWW, key: OTHER, record: record(2) })
    answers.merge({ keyspace: LWW, key: ONE, record: record(3) })
    answers.merge({ keyspace: LWW, key: OTHER, record: record(1) })
    const indexes = sharing(ONE)
    const said = talk({ asks, answers, indexes, limits: NARROW })
    expect(said.outcome).toBe('done')
    expect(sharedState(asks, indexes)).toEqual(sharedState(answers, indexes))
    expect(asks.records.get(`${LWW}/${ONE}`)?.record).toMatchObject({ op: 3 })
    expect(answers.records.get(`${LWW}/${OTHER}`)?.record).toMatchObject({ op: 2 })
  })
})

/** Two keys of `lww` that stand in one place, as was found by trying. */
const ONE = 'x1070520'
const OTHER = 'x1387150'

/** Two replicas that both hold a key of the keyspace with two copies. */
function sharing(key: string): readonly [number, number] {
  for (let i = 0; i < 5; i++) {
    for (let j = 0; j < 5; j++) {
      const replica = new ModelReplica()
      replica.merge({ keyspace: LWW, key, record: { kind: 'lww', op: 1, at: 1, value: null } })
      if (i !== j && sharedState(replica, [i, j]).length > 0) return [i, j]
    }
  }
  throw new Error('nobody holds it')
}

describe('session: errors in maintaining the hash trees are caught', () => {
  /** Whether both end with the join, in no more than one round when they are equal. */
  function converges(upkeep: TreeMaintenance): boolean {
    return [1, 2, 3, 4, 5].every((seed) => {
      const of = { seed, count: 60, equal: 0.5, leafBits: [9, 9] }
      const { asks, answers, joined, random } = replicasOf(of, upkeep)
      const more = drawStores(random, { count: 60, equal: 0, generation: 1 })
      for (const write of more.one) asks.merge(write)
      for (const write of more.one) joined.merge(write)
      talk({ asks, answers, indexes: PAIR, limits: WIDE })
      const equal = talk({ asks, answers, indexes: PAIR, limits: WIDE }).exchange.progress.rounds === 1
      const expected = sharedState(joined, PAIR).join()
      return equal && [asks, answers].every((replica) => sharedState(replica, PAIR).join() === expected)
    })
  }

  let count = 0
  const WRONG: Readonly<Record<string, TreeMaintenance>> = {
    'forgets every tenth write': (hashTrees, change) => {
      if (++count % 10 > 0) hashTrees.update(change)
    },
    'never takes the old digest out': (hashTrees, change) => hashTrees.update({ ...change, before: ABSENT }),
    'counts a write twice': (hashTrees, change) => {
      hashTrees.update(change)
      hashTrees.update(change)
    },
    'names another keyspace': (hashTrees, change) => hashTrees.update({ ...change, keyspace: SIBLINGS }),
    'sees only the first write of a key': (hashTrees, change) => {
      if (change.before === ABSENT) hashTrees.update(change)
    },
  }

  test.for(Object.keys(WRONG))('upkeep: one that %s does not converge', (name) => {
    expect(converges(RIGHT)).toBe(true)
    expect(converges(WRONG[name] as TreeMaintenance)).toBe(false)
  })
})

test('session: while clients are served it names fewer places at a time, and gives the same merge', () => {
  const shared = new Set(new SharedPartitions(MEMBERSHIP, PAIR[0]).of(3, { peer: PAIR[1] }).slice(0, 30))
  const { one: drawn } = drawStores(new Random(1), { count: 24_000, equal: 1, generation: 0 })
  const writes = drawn.filter((write) => write.keyspace === SIBLINGS && shared.has(hashPositionOf(write).partition))
  const [quiet, serving] = [false, true].map((isServing) => {
    const [asks, answers] = [new ModelReplica(), new ModelReplica()]
    for (const [i, write] of writes.entries()) (i % 2 === 0 ? answers : asks).merge(write)
    const limits = { ...WIDE, entriesMax: 16 }
    const { outcome, questions } = talk({ asks, answers, indexes: PAIR, limits, isServing })
    expect(outcome).toBe('done')
    expect(answers.records).toEqual(asks.records)
    expect(asks.records.size).toBe(writes.length)
    const ranges = questions.map((question) => (question.kind === 'list' ? question.ranges.length : 0))
    const nodes = questions.map((question) => (question.kind === 'descend' ? question.nodes.length : 0))
    return Math.max(...ranges, ...nodes)
  })
  expect(quiet).toBeGreaterThan(128)
  expect(serving).toBe(128)
})
