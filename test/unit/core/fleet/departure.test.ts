/** When a stopping process closes: rule 6 of docs/internals/discovery.md. */
import { expect, test } from 'vitest'
import { Departure, type DeparturePlan } from '../../../../src/core/fleet/departure.ts'
import { HEARTBEAT_MS, viewOf, type Seen } from './fleets.ts'

const PLAN = { isFleet: true, heartbeatMs: HEARTBEAT_MS, withinMs: 25_000, overtimeMs: 2_000, awaitsOthers: true }

interface Case extends Seen {
  readonly plan?: Partial<DeparturePlan>
  /** What the process sees at a later second. */
  readonly later?: (second: number) => Seen
}

function endOf(given: Case): string {
  const departure = new Departure({ ...PLAN, ...given.plan }, 0)
  for (let second = 0; second < 60; second++) {
    const end = departure.next(viewOf({ stops: 'a', ...given, ...given.later?.(second) }), 1_000 * second)
    if (end === undefined) continue
    const how = end.isLoss === true ? 'fails' : end.isOut ? (end.data ?? 'out') : 'keeps'
    return `${second} s ${how}${end.problem === undefined ? '' : `: ${end.problem}`}`
  }
  return 'never'
}

const OUT = { self: 'd', spares: 'd', leaving: 'd' }
const offered = (left: number, unplaced = 0) => ({ handover: { safe: 9, left, unplaced, why: 'full' } })
const ONLY = { holders: 'a', spares: 'b', next: 'b', leaving: 'a' }
const NO_OTHER = 'no other process is there to take its keys'
const COPYING = 'the others are still copying its keys'

test.for<[string, Case, string]>([
  ['an id, and no wait for others', { plan: { isFleet: false, awaitsOthers: false } }, '0 s keeps'],
  ['an id, and the others serve', { plan: { isFleet: false } }, '2 s keeps'],
  ['an id, and another recovers', { plan: { isFleet: false }, refusing: 'b' }, '25 s keeps'],
  ['it was removed', { view: { index: -1 } }, '0 s out'],
  ['its offers do not end in time', OUT, '25 s out'],
  ['the members stop before its offers end', { ...OUT, closed: 'a b c' }, '2 s out'],
  ['it has all receipts', { ...OUT, view: offered(0) }, '0 s needless'],
  ['it has all receipts of two members', { ...OUT, holders: 'a b', spares: 'c d', view: offered(0) }, '0 s reserve'],
  [
    'it has them in a fleet of size 2',
    { ...OUT, holders: 'a b', spares: 'c d', size: 2, view: offered(0) },
    '0 s needless',
  ],
  ['one receipt is missing', { ...OUT, view: offered(1) }, '0 s out'],
  [
    'no replica takes a record',
    { ...OUT, view: offered(1, 1) },
    '25 s fails: no replica has confirmed 1 of its records: full',
  ],
  ['its successor has a full disk', { ...ONLY, view: { refusal: 'b is full' } }, '25 s fails: b is full'],
  ['it is alone', { holders: 'a' }, '0 s keeps'],
  ['it may rest', { rests: 'a' }, '0 s keeps'],
  ['the voters do not decide', {}, '25 s keeps: the time was too short for b, c to take over'],
  ['the voters have said goodbye', { closed: 'b c' }, '2 s keeps: b, c do not respond'],
  ['the voters are silent', { away: 'b c' }, '25 s fails: b, c do not respond'],
  ['no move is possible', { view: { impasse: 'n is 5' } }, '25 s keeps: n is 5'],
  ['a slow copy that the others can finish', { spares: 'd', next: 'b c d', leaving: 'a' }, `25 s keeps: ${COPYING}`],
  ['a slow copy from the only holder', ONLY, `25 s fails: ${COPYING}`],
  ['a handover that takes steps', { ...ONLY, later: (number) => ({ layout: { number } }) }, `27 s fails: ${COPYING}`],
  [
    'the only successor stalls, and is left out',
    { holders: 'a', later: (second) => (second < 3 ? { spares: 'b', away: 'b' } : {}) },
    '3 s fails: b does not respond',
  ],
  ['a size, and it may rest', { size: 3, rests: 'a' }, '2 s keeps'],
  ['a size, and another recovers', { size: 3, rests: 'a', refusing: 'b' }, `25 s keeps: ${NO_OTHER}`],
  ['a size, and all rest', { size: 3, rests: 'a b c' }, '0 s keeps'],
  [
    'a size, and all rest in memory',
    { size: 3, rests: 'a b c', view: { isDurable: false } },
    `25 s keeps: ${NO_OTHER}`,
  ],
  ['a size, and no wait for others', { size: 3, plan: { awaitsOthers: false } }, '0 s keeps'],
  ['a size, no wait, and a spare', { size: 3, spares: 'd', plan: { awaitsOthers: false } }, `25 s keeps: ${NO_OTHER}`],
])('a stopping process: %s', ([, given, end]) => {
  expect(endOf(given)).toBe(end)
})
