/** Sessions that compare busy keys by name. All keys lie in one partition, which gives the trees of a store 256 times as large. */
import { expect, test, vi } from 'vitest'
import { SESSION_LIMITS } from '../../../../src/core/anti-entropy/session-responder.ts'
import { SharedPartitions } from '../../../../src/core/anti-entropy/shared-partitions.ts'
import { Random } from '../../../../src/core/base/random.ts'
import { partitionOf } from '../../../../src/core/model/membership/placement.ts'
import type { RecordWrite } from '../../../../src/core/model/records/record.ts'
import { LWW, MEMBERSHIP, ModelReplica, sharedState, talk } from './model-replica.ts'

const PAIR = [1, 3] as const
const [PARTITION] = new SharedPartitions(MEMBERSHIP, PAIR[0]).of(2, { peer: PAIR[1] })
const KEYS: string[] = []
for (let at = 0; KEYS.length < 2_000; at++) if (partitionOf(`k${at}`) === PARTITION) KEYS.push(`k${at}`)

function written(key: string, at: number): RecordWrite {
  return { keyspace: LWW, key, record: { kind: 'lww', op: 1, at, value: new Uint8Array(30 * (at % 4)) } }
}

test.for([20, 200, 2_000])(
  'keys that always differ, among %d: are transferred both ways, and no range is listed',
  (count) => {
    const [asks, answers] = [new ModelReplica(), new ModelReplica()]
    for (const key of KEYS.slice(0, count)) for (const replica of [asks, answers]) replica.merge(written(key, 1))
    const [ours, theirs] = [written(KEYS[0] as string, 1), written(KEYS[1] as string, 1)]
    let at = 1
    const meanwhile = (): void => {
      asks.merge(written(ours.key, ++at))
      answers.merge(written(theirs.key, at))
    }
    const walks = [asks, answers].map((replica) => vi.spyOn(replica, 'walk'))
    const { outcome } = talk({ asks, answers, indexes: PAIR, limits: SESSION_LIMITS, meanwhile, busy: [ours, theirs] })
    expect([outcome, walks.flatMap(({ mock }) => mock.calls)]).toEqual(['done', []])
    expect(answers.read(ours)).not.toEqual(ours.record)
    expect(asks.read(theirs)).not.toEqual(theirs.record)
  },
)

test('any busy keys beside any differences, over a bad link: both replicas get the merge', () => {
  for (let seed = 0; seed < 60; seed++) {
    const random = new Random(seed)
    const replica = (): ModelReplica => new ModelReplica({ leafBits: random.pick([3, 9]) })
    const [asks, answers, joined] = [replica(), replica(), replica()]
    const keys = KEYS.slice(0, random.pick([12, 40, 150]))
    const [differing, busyShare] = [random.pick([0.05, 0.5]), random.pick([0.2, 1])]
    for (const key of keys) {
      for (const side of [asks, answers]) {
        const at = random.chance(differing) ? random.below(4) : 1
        if (at > 0) for (const one of [side, joined]) one.merge(written(key, at))
      }
    }
    const busy = keys.filter(() => random.chance(busyShare)).map((key) => ({ keyspace: LWW, key }))
    const limits = random.pick([SESSION_LIMITS, { sizeBytesMax: 150, entriesMax: 2 }])
    const { outcome } = talk({
      asks,
      answers,
      indexes: PAIR,
      limits,
      busy,
      network: { random, loss: 0.1, doubles: 0.1 },
    })
    const merge = sharedState(joined, PAIR)
    expect([seed, outcome, sharedState(asks, PAIR), sharedState(answers, PAIR)]).toEqual([seed, 'done', merge, merge])
  }
})
