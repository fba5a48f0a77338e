/** Members that are added: their indexes, and which keys move. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import {
  Additions,
  readAdditions,
  writeAddition,
  type Addition,
} from '../../../../src/core/model/membership/additions.ts'
import { indexOf, membershipOf } from '../../../../src/core/model/membership/membership.ts'
import { DEPARTURES, departureStep, LOST_DEPARTURES } from '../../../../src/core/model/membership/departure.ts'
import { Placement, placementOf, type PreferenceList } from '../../../../src/core/model/membership/placement.ts'
import type { RecordWrite } from '../../../../src/core/model/records/record.ts'
import { holds } from '../../../property.ts'
import { resolveKeyspace } from '../../../../src/core/model/options/options.ts'
import { SEARCH } from '../../../effort.ts'

const FIRST = ['b', 'c', 'd'].map((id) => ({ id, zone: '' }))
/** Sorts before all others. */
const ADDED: Addition = { id: 'a', zone: '', url: 'ws://h:1', stage: 'known' }

test('a member that is added: the others keep their indexes, and keys move once it is placed, to it alone', () => {
  const membership = membershipOf(FIRST)
  const { epoch } = membership
  const placement = new Placement(membership, 2)
  const led = placementOf(resolveKeyspace('led', { mode: 'cp', leader: true }, membership).definition, membership)
  const before = placement.lists.map(({ replicas }) => replicas)
  const ledBefore = led.lists.map(({ replicas }) => replicas)
  const additions = new Additions(membership)
  expect(additions.learn([ADDED])).toEqual([{ member: 3, stage: 'known' }])
  expect(membership.members.map(({ id }) => indexOf(membership, id))).toEqual([0, 1, 2, 3])
  expect(placement.lists.map(({ replicas }) => replicas)).toEqual(before)

  expect(additions.learn(additions.advanced({ member: 3, stage: 'placed' }))).toEqual([{ member: 3, stage: 'placed' }])
  const after = placement.lists.map(({ replicas }) => replicas)
  const moved = after.filter((replicas, partition) => String(replicas) !== String(before[partition]))
  expect(moved.length).toBeGreaterThan(before.length / 3)
  expect(moved.every((replicas) => replicas.includes(3))).toBe(true)
  expect(led.lists.map(({ replicas }) => replicas)).toEqual(ledBefore)
  expect(membership.epoch).toBe(epoch)
})

test('news of members: later stages replace earlier ones, each stage is told once, and a restart knows them', () => {
  const additions = new Additions(membershipOf(FIRST), [ADDED])
  const joined = additions.advanced({ member: 3, stage: 'joined' })
  expect(additions.learn(joined).map(({ stage }) => stage)).toEqual(['placed', 'closed', 'joined'])
  expect(additions.learn([ADDED])).toEqual([])
  // Another one for the same index.
  expect(additions.learn([{ ...ADDED, id: 'e', stage: 'joined' }])).toEqual([])
  expect(additions.all).toEqual(joined)
  const step: { writes: RecordWrite[] } = { writes: [] }
  writeAddition(3, joined[0] as Addition, step)
  expect(readAdditions(step.writes)).toEqual(joined)
})

test(
  'a member that leaves: one heir for each key, which answers once it has joined, and at the end all is as before',
  SEARCH,
  () => {
    holds(
      fc.property(
        fc.record({
          founders: fc.integer({ min: 2, max: 6 }),
          n: fc.integer({ min: 1, max: 5 }),
          zones: fc.boolean(),
          isLost: fc.boolean(),
        }),
        ({ founders, n: copies, zones, isLost }) => {
          const zoneOf = (at: number): string => (zones ? `z${at % 3}` : '')
          const first = Array.from({ length: founders }, (_, at) => ({ id: `r${at}`, zone: zoneOf(at) }))
          const membership = membershipOf(first)
          const placement = new Placement(membership, Math.min(copies, founders))
          const listsNow = (): readonly PreferenceList[] => placement.lists
          const before = listsNow().map(({ replicas }) => [...replicas])
          const additions = new Additions(membership)
          additions.learn([{ id: 'x', zone: zoneOf(founders), url: '', stage: 'joined' }])
          const full = listsNow().map(({ replicas }) => replicas)
          for (const stage of isLost ? LOST_DEPARTURES : DEPARTURES.slice(0, -LOST_DEPARTURES.length)) {
            additions.learn(additions.advanced({ member: founders, stage }))
            const step = departureStep(stage)
            const isOpening = step === 'placed' || step === 'closed' || step === 'gathering'
            for (const [partition, { replicas, opening = 0 }] of listsNow().entries()) {
              const [old, last] = [full[partition] ?? [], before[partition] ?? []]
              const heirs = last.filter((replica) => !old.includes(replica))
              expect(heirs.length).toBe(old.includes(founders) ? 1 : 0)
              expect(replicas).toEqual(step === 'leaving' ? old : last)
              expect(opening).toBe(isOpening && heirs.length > 0 ? 1 << replicas.indexOf(heirs[0] as number) : 0)
            }
          }
          expect(listsNow().map(({ replicas }) => replicas)).toEqual(before)
        },
      ),
    )
  },
)
