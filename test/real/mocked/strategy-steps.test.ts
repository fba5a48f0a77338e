/** The work of finding a strategy, counted in the steps of the solver. */
import { expect, test, vi } from 'vitest'
import { grid } from '../../../src/tools/quorum-systems/index.ts'

const solver = vi.hoisted(() => ({ pivotsMax: 0, programs: 0 }))

vi.mock(import('yalps'), async (original) => {
  const yalps = await original()
  const solve: typeof yalps.solve = (model, options) => {
    solver.programs++
    return yalps.solve(model, { ...options, maxPivots: solver.pivotsMax })
  }
  return { ...yalps, solve }
})

function solveGrid(pivotsMax: number): void {
  Object.assign(solver, { pivotsMax, programs: 0 })
  grid([
    ['a', 'b', 'c'],
    ['d', 'e', 'f'],
    ['g', 'h', 'i'],
  ]).strategy()
}

test('strategy: that of a grid of 3 by 3 takes two linear programs of at most 100 pivots', () => {
  expect(() => solveGrid(1)).toThrow('the solver finds no valid answer to the linear program')
  solveGrid(100)
  expect(solver.programs).toBe(2)
})
