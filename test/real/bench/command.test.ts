/** `quorate bench` as its user runs it. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { GRID_PAGES, withGrids } from '../../../docs/generator/grids.ts'
import type { CellResult } from '../../../src/tools/bench/matrix/tally.ts'
import { sharedCli } from '../../support/built-cli.ts'
import { quorate } from '../../support/cli.ts'
import { until } from '../../support/patience.ts'

test.for(GRID_PAGES)(
  'the grids in %s: are what their command prints, and `npm run docs:grids` writes them',
  async (page) => {
    const text = readFileSync(new URL(`../../../${page}`, import.meta.url), 'utf8')
    expect(text).toContain('| R = 2 |')
    expect(await withGrids(text, async (args) => (await quorate(args)).stdout)).toBe(text)
  },
)

test('a long run: says how long it takes, shows each comparison when it is whole, and reports after Ctrl-C', async () => {
  const flags = ['--r', '1,2', '--keys', '20', '--runs', '1', '--profiles', 'all', '--workloads', 'all']
  const child = spawn(process.execPath, [sharedCli(), 'bench', ...flags], { detached: true })
  onTestFinished(() => void child.kill('SIGKILL'))
  let [printed, said] = ['', '']
  child.stdout.on('data', (chunk: Buffer) => (printed += chunk.toString()))
  child.stderr.on('data', (chunk: Buffer) => (said += chunk.toString()))
  await until(() => printed.includes('map-r2'))
  // A terminal sends the signal to the whole group.
  process.kill(-(child.pid as number), 'SIGINT')
  expect(await once(child, 'close')).toEqual([130, null])
  expect(said).toMatch(/^This takes about \d+ (s|min)\./)
  expect(printed).toMatch(/^R against W[^]*Which setting to choose[^]*ended early: SIGINT/)
  expect(printed + said).not.toContain('could not run')
})

test('real processes: the nodes make the calls, and their histories fit on one clock', async () => {
  const flags = ['--only', 'real', '--mode', 'cp', '--keys', '2', '--duration', '1', '--rate', '60', '--json']
  const { code, stdout, stderr } = await quorate(['bench', ...flags])
  expect(code, stderr).toBe(0)
  const { sections } = JSON.parse(stdout) as { sections: { rows: { figures: CellResult }[] }[] }
  expect(sections[0]?.rows[0]?.figures).toMatchObject({
    caller: 'node',
    callers: 3,
    calls: 60,
    staleReads: 0,
    linearizable: 'yes',
  })
})
