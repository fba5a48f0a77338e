/** How many batches the replica in the caller's process gets in one turn. */
import { expect, test } from 'vitest'
import { EMPTY_RECORD } from '../../../../src/core/model/records/dotted-record.ts'
import { OwnRequests } from '../../../../src/runtime/links/own-requests.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

const entries = Array.from({ length: 128 }, () => ({ key: 'k', record: EMPTY_RECORD }))

test.for([
  ['quick batches: four in a turn', 0, 6, [4, 2]],
  ['slow batches: one in a turn', 10, 3, [1, 1]],
  ['a long queue of slow batches: a quarter of it in the next turn', 10, 40, [1, 10]],
] as const)('%s', ([, batchMs, count, expected]) => {
  let nowMs = 0
  const requests = new OwnRequests(() => nowMs)
  for (let id = 0; id < count; id++)
    requests.add({ kind: 'write-many', id, round: 0, keyspace: 1, asOf: 0, asksBeside: false, entries })
  const turn = (): number => {
    let served = 0
    for (; requests.next() !== undefined; served++) nowMs += batchMs
    requests.endTurn()
    return served
  }
  expect([turn(), turn()]).toEqual(expected)
})
