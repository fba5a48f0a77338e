/** What a member answers to those that change the members. */
import { expect, test } from 'vitest'
import { Additions, type Addition, type Stage } from '../../src/core/model/membership/additions.ts'
import { membershipOf } from '../../src/core/model/membership/membership.ts'
import type { Admitted } from '../../src/runtime/codec/message-tables.ts'
import { MemberKeeper } from '../../src/runtime/membership/member-keeper.ts'

const LOCAL = 0

interface Change {
  readonly id: string
  readonly token: number
  readonly stage?: Stage
  readonly binds?: boolean
}

/** A member that answers itself: its disk takes no time, and there are no links. */
function member(): { readonly ask: (change: Change) => string; readonly known: Additions } {
  const membership = membershipOf(['a', 'b', 'c'].map((id) => ({ id, zone: '' })))
  const known = new Additions(membership)
  const keeper = new MemberKeeper({
    membership,
    known,
    outboxes: new Map(),
    definitions: () => [],
    local: LOCAL,
    flush: () => {},
    hasPlaces: false,
    obstacle: () => undefined,
    isReadyFor: () => true,
    keep: (_member, _addition, done) => done(),
    onAdvance: () => {},
  })
  const ask = ({ id, token, stage = 'known', binds = true }: Change): string => {
    const addition: Addition = { id, zone: '', url: `ws://${id}:1`, stage }
    const answers: Admitted[] = []
    keeper.ask(LOCAL, { kind: 'admit', id: 1, addition, member: 3, binds, token }, (answer) => answers.push(answer))
    expect(answers).toHaveLength(1)
    return answers[0]?.why ?? ''
  }
  return { ask, known }
}

test('two that add a member at one time: the one that lost the lock changes nothing any more', () => {
  const { ask, known } = member()
  expect(ask({ id: 'd', token: 1, binds: false })).toBe('')
  // The next holder of the lock asks whether it could, and what the first one still sends comes later.
  expect(ask({ id: 'e', token: 2, binds: false })).toBe('')
  expect(ask({ id: 'd', token: 1 })).toBe('another process changes the members since')
  expect(known.all).toEqual([])
  expect(ask({ id: 'e', token: 2 })).toBe('')
  expect(known.all.map(({ id }) => id)).toEqual(['e'])
  expect(ask({ id: 'd', token: 3 })).toMatch(/e is being added/)
})

test('a member that is removed: not before all refuse it its keys, and not once it has them', () => {
  const { ask, known } = member()
  ask({ id: 'd', token: 1 })
  expect(ask({ id: 'd', token: 2, stage: 'removed' })).toBe('it has yet to refuse it its keys')
  known.learn(known.advanced({ member: 3, stage: 'placed' }))
  expect(ask({ id: 'd', token: 2, stage: 'removing' })).toMatch(/keys were placed on d/)
  expect(known.stageOf(3)).toBe('placed')
})
