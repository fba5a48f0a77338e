/** Whose answers tell a replica without its data which keyspaces it may have registered. */
import { expect, test } from 'vitest'
import { fingerprint } from '../../../../src/core/base/hash.ts'
import type { ClusterLayout } from '../../../../src/core/model/membership/layout.ts'
import { membershipFor } from '../../../../src/core/model/membership/membership.ts'
import {
  definitionFingerprint,
  type KeyspaceDefinition,
} from '../../../../src/core/model/options/keyspace-definition.ts'
import type { Announced } from '../../../../src/core/protocol/message.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import { LostRegistrations } from '../../../../src/core/recovery/lost-registrations.ts'
import { added, bootstrapped, copying, joint } from '../layouts.ts'

const SEATS: KeyspaceDefinition = { name: 'seats', mode: 'cp', n: 3, read: '2', write: '2', conflicts: 'registers' }
const FIVE = bootstrapped('abcde')
const NEXT = [0, 3, 4, 5, 6]
/** The members f and g take the votes of b and c. */
const MOVING = joint(copying(added(added(FIVE, 'f'), 'g'), { holders: NEXT, voters: NEXT }))
const GROWING = joint(copying(added(added(bootstrapped('a'), 'b'), 'c'), { holders: [0, 1, 2], voters: [0, 1, 2] }))

/** The majority a, b and c has registered `seats`. Then a has lost its disk, and these members answer it in turn. */
function afterAnswers(layout: ClusterLayout, letters: string): LostRegistrations {
  const keyspaces = { all: () => [], dropped: [] }
  const lost = new LostRegistrations({ index: 0, membership: membershipFor(layout), keyspaces })
  lost.askAfter(0)
  for (const letter of letters) {
    const registrations = 'bc'.includes(letter) ? [fingerprint(SEATS.name), 0, definitionFingerprint(SEATS)] : []
    const answer: Partial<Announced> = { id: 1, whole: true, registrations }
    lost.answered(answer as Announced, { member: 'abcdefg'.indexOf(letter), isRecovering: true }, new Step())
  }
  return lost
}

test.for([
  ['two of five voters', FIVE, 'de'],
  ['two of five voters, and two that are to become voters', MOVING, 'defg'],
  ['three of the old voters, and two of the next', MOVING, 'dec'],
  ['no answers for a lone voter that is getting company', GROWING, ''],
] as const)('%s: do not suffice, since they can miss a majority', ([, layout, letters]) => {
  expect(afterAnswers(layout, letters).isComplete).toBe(false)
})

test.for([
  ['three of five voters', FIVE, 'dec'],
  ['three of the old voters, and three of the next', MOVING, 'decf'],
  ['both next voters beside a lone one', GROWING, 'bc'],
  ['three of five voters, of which the last answers after the next voters', MOVING, 'defgc'],
] as const)('%s: suffice, and rule out other options', ([, layout, letters]) => {
  const lost = afterAnswers(layout, letters)
  expect([lost.isComplete, lost.mayHaveHad(SEATS), lost.allows(SEATS)]).toEqual([true, true, true])
  expect(lost.allows({ ...SEATS, n: 5 })).toBe(false)
})
