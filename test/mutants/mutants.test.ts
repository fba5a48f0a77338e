/** The table of mutants keeps up with the source. `npm run mutants` shows that tests catch them. */
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { parseSync } from 'oxc-parser'
import { expect, test } from 'vitest'
import { AREAS } from './areas.ts'
import { draw, placesOf } from './draw.ts'
import { EQUIVALENT } from './equivalent.ts'
import { mutated } from './mutant.ts'
import { MUTANTS } from './mutants.ts'

test('mutants: each has its place in the source, exactly once', () => {
  const tree = fileURLToPath(new URL('../..', import.meta.url))
  expect(MUTANTS.filter((mutant) => mutated(tree, mutant) === undefined).map(({ name }) => name)).toEqual([])
})

test('mutants: each can be parsed, since a syntax error would fail any test', () => {
  const tree = fileURLToPath(new URL('../..', import.meta.url))
  const broken = MUTANTS.filter((mutant) => parseSync(mutant.file, mutated(tree, mutant) ?? '').errors.length > 0)
  expect(broken.map(({ name }) => name)).toEqual([])
})

test('mutants: the tests that they name exist', () => {
  const named = new Set(MUTANTS.flatMap(({ tests }) => tests))
  expect([...named].filter((file) => !existsSync(new URL(`../${file}`, import.meta.url)))).toEqual([])
})

test('drawn mutants: the files of the areas have places for all 140', () => {
  const tree = fileURLToPath(new URL('../..', import.meta.url))
  const areas = Object.values(AREAS).filter(({ isLenient }) => isLenient !== true)
  expect(areas.flatMap((area) => draw(tree, area))).toHaveLength(140)
})

test('drawn mutants: every path of an area exists, and so does every place that is called equivalent', () => {
  const tree = fileURLToPath(new URL('../..', import.meta.url))
  const names = new Set(Object.values(AREAS).flatMap((area) => placesOf(tree, area).map(({ name }) => name)))
  expect(Object.keys(EQUIVALENT).filter((name) => !names.has(name))).toEqual([])
})
