/** The table "Deleted or lost" of docs/reference/files.md, also for the cases in which 0.4.0 has run on the data. */
import { expect, test } from 'vitest'
import { AbsentKeys, type Absence, type RestoreFacts } from '../../../../src/api/backup/absent-keys.ts'
import { membershipOf } from '../../../../src/core/model/membership/membership.ts'
import type { CollectionProgress } from '../../../../src/core/protocol/message.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

const { layout } = membershipOf(['a', 'b'].map((id) => ({ id, zone: '' })))
const AFTER_REMOVAL = { ...layout, members: [...layout.members, { id: 'c', zone: '', removedIn: 7 }] }
const AFTER_DEPLOY = { ...layout, number: 8, members: layout.members.map((member) => ({ ...member, removedIn: 7 })) }
const STRANGERS = answering({ incarnation: 3, recorded: 1, unrecorded: 0, newest: 200 })
const ORIGIN = { incarnations: [1, 2], n: 2, layout: 5 }
const SAVED = { kind: 'lww', op: 1, at: 100, value: Uint8Array.of(1) } as const
const FIRST = { incarnation: 1, recorded: 9, unrecorded: 1, newest: 100 }
const SECOND = { ...FIRST, incarnation: 2, recorded: 3 }

function answering(...members: readonly CollectionProgress[]): Pick<RestoreFacts, 'now' | 'incarnations'> {
  return {
    now: { kind: 'collections', members },
    incarnations: members.map(({ incarnation }) => incarnation),
  }
}

const COLLECTED = answering(FIRST, { ...SECOND, recorded: 4 })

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
  ['successors of all members have collected', 'undecided', { ...STRANGERS, layout: AFTER_DEPLOY }],
  [
    'a cluster with all its initial members has collected',
    'lost',
    { ...STRANGERS, layout: { ...AFTER_REMOVAL, number: 8 } },
  ],
  ['a cluster with an earlier layout has collected', 'lost', { ...STRANGERS, layout: { ...AFTER_DEPLOY, number: 4 } }],
  [
    'a cluster with another id has collected',
    'lost',
    { ...STRANGERS, layout: AFTER_DEPLOY, origin: { ...ORIGIN, cluster: 'bank' } },
  ],
  [
    'another fleet has collected',
    'lost',
    { ...STRANGERS, layout: { ...AFTER_DEPLOY, fleet: { createdAt: 2 } }, origin: { ...ORIGIN, createdAt: 1 } },
  ],
  ['the file names no members', 'undecided', { ...STRANGERS, before: [], origin: { incarnations: [], n: undefined } }],
])('an absent key, if %s: is %s', ([, absence, facts]) => {
  const backup = { origin: ORIGIN, before: [FIRST, SECOND] }
  const absentKeys = new AbsentKeys({
    clusterId: 'shop',
    ...backup,
    ...answering(FIRST, SECOND),
    layout,
    wasDropped: false,
    ...facts,
  })
  expect(absentKeys.absenceOf(SAVED)).toBe(absence)
})
