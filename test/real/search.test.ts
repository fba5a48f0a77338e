/** Twenty drawn runs of all styles, and the command that makes more. */
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { withWorlds } from '../../src/tools/virtual/world.ts'
import { drawPlan } from '../search/draw.ts'
import { examine } from '../search/search.ts'

const MAIN = fileURLToPath(new URL('../search/main.ts', import.meta.url))
const search = (...given: string[]): { readonly status: number | null; readonly stdout: string } =>
  spawnSync(process.execPath, ['--import', 'tsx', MAIN, ...given], { encoding: 'utf8' })

test.for(Array.from({ length: 20 }, (_, at) => at + 1))('the run of seed %i: breaks no law', async (seed) => {
  const { story } = await withWorlds((runWorld) => examine(drawPlan(seed), runWorld))
  expect(story).toBeUndefined()
})

test('the command: replays a plan, and reports it as JSON', () => {
  const { status, stdout } = search('--json', '--plan', JSON.stringify(drawPlan(1_799)))
  expect([status, JSON.parse(stdout)]).toMatchObject([
    0,
    { seed: 1_799, runs: 1, findings: [], pairs: { 'set + set': 1 } },
  ])
})

test('the command: refuses an unknown kind', () => {
  expect(search('--with', 'cut+flood').status).toBe(2)
})
