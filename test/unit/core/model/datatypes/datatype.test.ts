/** Values that merge, against sets of events: random changes, lost and repeated messages, lost disks, collected tombstones. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { digestDotted, EMPTY_RECORD, mergeDotted } from '../../../../../src/core/model/records/dotted-record.ts'
import {
  readCounter,
  readFields,
  type Change,
  type Datatype,
} from '../../../../../src/core/model/datatypes/datatype.ts'
import type { DottedRecord } from '../../../../../src/core/model/records/record.ts'
import { holds } from '../../../../support/property.ts'
import { ReplicaOfKey } from './assignments.ts'
import { anyMoves, bytes, Play, text } from './play.ts'

function fieldsIn({ siblings }: DottedRecord): Record<string, string> {
  return Object.fromEntries(readFields(siblings).map(({ name, content }) => [text(name), text(content)]))
}

describe('values that merge', () => {
  test.each(['counter', 'map'] as const)(
    '%s: each copy shows what the changes that reached it come to',
    async (type) => {
      const total = { retries: 0, collected: 0, concurrent: 0, reads: 0 }
      await holds(
        fc.property(anyMoves, (given) => {
          const play = new Play(type)
          for (const move of given) {
            play.make(move)
            for (const {
              replica: { record = EMPTY_RECORD },
              known,
            } of play.copies) {
              if (type === 'counter') expect(readCounter(record.siblings)).toBe(play.oracle.counter(known))
              else expect(fieldsIn(record)).toEqual(play.oracle.fields(known))
            }
          }
          const records = play.copies.map((copy) => copy.replica.record ?? EMPTY_RECORD)
          const merged = records.reduce(mergeDotted)
          expect(digestDotted(records.toReversed().reduce(mergeDotted))).toBe(digestDotted(merged))
          expect(new Set(merged.siblings.map(({ actor }) => actor)).size).toBe(merged.siblings.length)
          for (const name of ['retries', 'collected', 'concurrent', 'reads'] as const) total[name] += play.seen[name]
        }),
        { numRuns: 200 },
      )
      for (const count of Object.values(total)) expect(count).toBeGreaterThan(50)
    },
  )
})

test('a change that is repeated after a hundred newer ones: has its dot, and counts once', () => {
  const counter = new ReplicaOfKey(100, 'counter')
  const add = { kind: 'add', amount: 1 } as const
  for (let op = 1; op <= 100; op++) counter.change(add, { op })
  const { record } = counter
  expect(counter.change(add, { op: 1, again: true })).toBe(record)
  expect(counter.record).toBe(record)
  expect(readCounter(record?.siblings ?? [])).toBe(100)
})

test('what is no change of the type: is refused as damaged, and nothing is written', () => {
  const counter = new ReplicaOfKey(100, 'counter')
  expect(() => counter.change({ kind: 'remove', name: bytes('a') }, { op: 1 })).toThrow('the stored state is damaged')
  expect(counter.record).toBeUndefined()
})

describe('known bytes: a change here makes the stored values unreadable', () => {
  test.for<[Datatype, Change, string]>([
    [
      'counter',
      { kind: 'add', amount: -2 },
      'c600000028 4059000000000000 3ff0000000000000 c000000000000000 3ff0000000000000 0000000000000000',
    ],
    [
      'map',
      { kind: 'put', name: bytes('f'), content: bytes('v') },
      'c600000036 00000002 4059000000000000 3ff0000000000000 4059000000000000 3ff0000000000000 4014000000000000 00000001 66 00000001 76',
    ],
    ['set', { kind: 'clear' }, 'c600000014 00000002 4059000000000000 3ff0000000000000'],
  ])('%s', ([type, change, known]) => {
    const only = new ReplicaOfKey(100, type)
    only.change(change, { op: 5 })
    const value = only.record?.siblings[0]?.value as Uint8Array
    expect(Buffer.from(value).toString('hex')).toBe(known.replaceAll(' ', ''))
  })
})
