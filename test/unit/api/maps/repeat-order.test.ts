/** The order in which writes are made again. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { RepeatOrder } from '../../../../src/api/maps/repeat-order.ts'

test('writes fail in any order: they and a new one start in the order of their calls, behind those that may still fail', async () => {
  const order = new RepeatOrder()
  const state = { isCurrent: true, isBound: false }
  const [bound, ending, slow, quick] = [
    { mayRepeat: () => !state.isBound },
    { mayRepeat: () => true },
    { mayRepeat: () => true },
    { mayRepeat: () => true },
  ]
  for (const trial of [bound, ending, slow, quick]) order.began(trial, { isCurrent: () => state.isCurrent })
  expect(order.holds).toBe(false)
  state.isCurrent = false
  expect(order.holds).toBe(true)
  const started: string[] = []
  for (const [name, trial] of Object.entries({ new: undefined, quick, slow }))
    void order.turnOf(trial).then(() => started.push(name))
  order.ended(ending)
  await nextTurn()
  expect(started).toEqual([])
  state.isBound = true
  order.advance()
  await nextTurn()
  expect([started, order.holds]).toEqual([['slow', 'quick', 'new'], false])
})
