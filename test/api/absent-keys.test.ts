/** The table "Deleted or lost" of docs/operate/backups.md, also for the cases that need replicas of 0.4.0. */
import { expect, test } from 'vitest'
import { AbsentKeys, type Absence, type RestoreFacts } from '../../src/api/backup/absent-keys.ts'
import { membershipOf } from '../../src/core/model/membership/membership.ts'
import type { CollectionProgress } from '../../src/core/protocol/message.ts'

const { layout } = membershipOf(['a', 'b'].map((id) => ({ id, zone: '' })))
const AFTER_REMOVAL = { ...layout, members: [...layout.members, { id: 'c', zone: '', removedIn: 7 }] }
const SAVED = { kind: 'lww', op: 1, at: 100, value: Uint8Array.of(1) } as const
const FIRST = { incarnation: 1, recorded: 9, unrecorded: 1, newest: 100 }
const SECOND = { ...FIRST, incarnation: 2, recorded: 3 }

function answering(...members: readonly CollectionProgress[]): Pick<RestoreFacts, 'now' | 'incarnations'> {
  return {
    now: { kind: 'collections', members, isPartial: false },
    incarnations: members.map(({ incarnation }) => incarnation),
  }
}

const COLLECTED = answering(FIRST, { ...SECOND, recorded: 4 })
const UNASKED = { now: { kind: 'collections', members: [], isPartial: true } } as const

test.for<[string, Absence, Partial<RestoreFacts>]>([
  ['nothing has changed', 'lost', {}],
  ['the member with the lower count has collected', 'deleted', COLLECTED],
  [
    'only older tombstones were collected',
    'lost',
    answering({ ...FIRST, newest: 99 }, { ...SECOND, recorded: 4, newest: 99 }),
  ],
  ['a successor has the count of another member', 'undecided', answering(FIRST, { ...FIRST, incarnation: 3 })],
  ['a member came and went after the backup', 'undecided', { ...COLLECTED, layout: AFTER_REMOVAL }],
  [
    'a member left before the backup',
    'deleted',
    { ...COLLECTED, layout: AFTER_REMOVAL, origin: { incarnations: [], n: 2, layout: 7 } },
  ],
  ['0.4.0 has run since', 'deleted', answering(FIRST, { ...SECOND, unrecorded: 3 })],
  ['the same members run 0.4.0', 'deleted', UNASKED],
  ['another cluster runs 0.4.0', 'lost', { ...UNASKED, incarnations: [3, 4] }],
  ['successors of all members run 0.4.0', 'undecided', { ...UNASKED, incarnations: [3, 4], layout: AFTER_REMOVAL }],
  ['the keyspace was dropped under 0.4.0', 'lost', { ...UNASKED, wasDropped: true }],
])('an absent key, if %s: is %s', ([, absence, facts]) => {
  const backup = { origin: { incarnations: [1, 2], n: 2, layout: 5 }, before: [FIRST, SECOND] }
  const absentKeys = new AbsentKeys({ ...backup, ...answering(FIRST, SECOND), layout, wasDropped: false, ...facts })
  expect(absentKeys.absenceOf(SAVED)).toBe(absence)
})
