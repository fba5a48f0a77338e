/** The table of mutants keeps up with the source. `npm run mutants` shows that tests catch them. */
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { mutated } from './mutant.ts'
import { MUTANTS } from './mutants.ts'

test('mutants: each has its place in the source, exactly once', () => {
  const tree = fileURLToPath(new URL('../..', import.meta.url))
  expect(MUTANTS.filter((mutant) => mutated(tree, mutant) === undefined).map(({ name }) => name)).toEqual([])
})
