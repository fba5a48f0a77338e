/** What a replica reports beside a map's write, also when later writes have replaced it before it arrives. */
import { expect, test } from 'vitest'
import { besideValue } from '../../../../src/core/ap/concurrent-versions.ts'
import { EMPTY_CONTEXT, joinContexts } from '../../../../src/core/model/records/causal-context.ts'
import { deltaOf, mergeDotted } from '../../../../src/core/model/records/dotted-record.ts'
import type { DottedRecord } from '../../../../src/core/model/records/record.ts'

const [A, B, C] = [1, 2, 3]

function write([actor, counter]: readonly [number, number], at: number, ...seen: DottedRecord[]): DottedRecord {
  const context = seen.reduce((all, record) => joinContexts(all, record.context), EMPTY_CONTEXT)
  return deltaOf({ op: 10 * actor + counter, at, value: new Uint8Array(1), context }, { actor, counter })
}

const set = write([A, 1], 100)
/** Both were acknowledged before the set began, and its coordinating replica has missed them. */
const old = write([B, 1], 50)
const oldFromFastClock = write([B, 1], 150)
const next = write([A, 2], 200, set)

test.each<[string, DottedRecord[]]>([
  ['nothing else', []],
  ['later writes of the same coordinating replica', [next, write([A, 3], 300, next)]],
  ['a later write from a slow clock', [write([A, 2], 10, set)]],
  ['two later siblings of the same coordinating replica', [next, write([A, 3], 300, set)]],
  ['one write of another replica that has seen it', [write([C, 1], 200, set)]],
])('beside a write: a replica with %s reports nothing', (_, others) => {
  expect(besideValue(set, others.reduce(mergeDotted, set))).toBeUndefined()
})

test.each<[string, DottedRecord[]]>([
  ['an old write', [old]],
  ['an old write and a later one', [old, next]],
  ['an old write from a fast clock and a later one', [oldFromFastClock, next]],
  ['a later write that has replaced an old one, which others may still have', [write([A, 2], 200, set, old)]],
  ['the same from another coordinating replica', [write([B, 2], 200, set, old)]],
  ['a write that has replaced an old one, beside a later one', [write([C, 1], 60, old), next]],
])('beside a write: a replica with %s reports all that it has seen', (_, others) => {
  const held = others.reduce(mergeDotted, set)
  expect(besideValue(set, held)).toEqual(held.context)
})

test('beside a write: one that comes with its siblings, after a repeated request for its dot, is told of them', () => {
  const sent = mergeDotted(old, write([C, 1], 100))
  const held = mergeDotted(sent, write([B, 2], 60, old))
  expect(besideValue(sent, held)).toEqual(held.context)
})
