/** The states of a process's folder, and the changes between them. The table is that of the README of core/fleet. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import {
  claimedSlot,
  folderOf,
  givenUpSlot,
  localSlot,
  predatesSlot,
  returned,
  settled,
  vacated,
  withoutData,
  type Folder,
  type FolderState,
  type Slot,
} from '../../../../src/core/fleet/folder-state.ts'
import { initialLayout } from '../../../../src/core/fleet/slot-choice.ts'

const PLACE = { id: 'b', bootstrapNumber: 1, size: 3, processName: 'b', peers: {}, chosenIn: 0 }
const LOCAL = localSlot(1)
const ARRIVING = claimedSlot(PLACE)
const REPLACING = claimedSlot({ ...PLACE, processName: 'x7' })
const MEMBER = settled(ARRIVING)

const EXAMPLES: Readonly<Record<FolderState, Folder>> = {
  new: folderOf(undefined),
  local: folderOf(LOCAL),
  arriving: folderOf(ARRIVING),
  replacing: folderOf(REPLACING),
  member: folderOf(MEMBER),
  resting: folderOf(MEMBER, true),
  emptied: folderOf(withoutData(MEMBER)),
  out: folderOf(givenUpSlot(MEMBER)),
  'handed-over': folderOf(vacated(MEMBER, { isHandedOver: true })),
  disowned: folderOf(givenUpSlot(LOCAL)),
}

test('the README: draws every state, and its table says what a process does with each', () => {
  const text = readFileSync('src/core/fleet/README.md', 'utf8')
  const picture = text.split('```').at(-2) ?? ''
  const rows = [...text.matchAll(/^\| `([a-z-]+)` \| .* \| `(\w+)` \| `(\w+)` \|$/gm)]
  expect(Object.values(EXAMPLES).map(({ state }) => state)).toEqual(Object.keys(EXAMPLES))
  expect(rows.map(([, state, atStart, writes]) => ({ state, atStart, writes }))).toEqual(Object.values(EXAMPLES))
  expect(picture.match(/[a-z-]+/g)).toEqual(expect.arrayContaining(Object.keys(EXAMPLES)))
})

test.for<[string, Slot, FolderState]>([
  ['a local folder starts with discovery', returned(LOCAL, {}), 'member'],
  ['a successor reaches a majority', settled(REPLACING), 'member'],
  ['a local folder loses its data', withoutData(LOCAL), 'local'],
  ['a founder has no data yet', withoutData(ARRIVING), 'arriving'],
  ['a folder that is out has no data', withoutData(givenUpSlot(MEMBER)), 'out'],
  ['an emptied member restarts', returned(withoutData(MEMBER), {}), 'emptied'],
  ['a member leaves without all receipts', vacated(MEMBER, { isHandedOver: false }), 'out'],
  ['a successor leaves before it has reached a majority', vacated(REPLACING, { isHandedOver: false }), 'out'],
  ['0.5.0 has stored the same', { ...REPLACING, isOut: true }, 'out'],
])('%s', ([, slot, state]) => {
  expect(folderOf(slot).state).toBe(state)
})

test('a member that was replaced while it rested: has handed over', () => {
  expect(folderOf(givenUpSlot(MEMBER), true).state).toBe('handed-over')
})

test("the founders' layout: is assumed only by a founder with its data", () => {
  const slots = [MEMBER, withoutData(MEMBER), { ...MEMBER, chosenIn: 4 }]
  expect(slots.map((slot) => predatesSlot(initialLayout(3), slot))).toEqual([false, true, true])
  expect(slots.some((slot) => predatesSlot({ ...initialLayout(3), number: 5 }, slot))).toBe(false)
})
