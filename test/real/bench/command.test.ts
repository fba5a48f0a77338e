/** `quorate bench` as its user runs it. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { PassThrough } from 'node:stream'
import { expect, onTestFinished, test } from 'vitest'
import { GRID_PAGE, PICTURE, withGrids, withHeadline } from '../../../scripts/docs/grids.ts'
import { headline } from '../../../src/tools/bench/headline/part.ts'
import { openLab } from '../../../src/tools/bench/matrix/lab.ts'
import { play } from '../../../src/tools/bench/matrix/run.ts'
import { cellNamed } from '../../../src/tools/bench/matrix/selection.ts'
import type { CellResult } from '../../../src/tools/bench/matrix/tally.ts'
import { worstCase } from '../../../src/tools/bench/matrix/worst-case.ts'
import { BenchProgress } from '../../../src/tools/bench/report/progress.ts'
import { runVirtual } from '../../../src/tools/virtual/world.ts'
import { sharedCli } from '../../support/built-cli.ts'
import { quorate } from '../../support/cli.ts'
import { until } from '../../support/patience.ts'

const textOf = (file: string): string => readFileSync(new URL(`../../../${file}`, import.meta.url), 'utf8')
const printedBy = async (args: readonly string[]): Promise<string> => (await quorate(args)).stdout

test(`the grids in ${GRID_PAGE}: are what their command prints, and \`npm run docs:grids\` writes them`, async () => {
  const text = textOf(GRID_PAGE)
  expect(text).toContain('| R = 2 |')
  expect(await withGrids(text, printedBy)).toBe(text)
})

test("README's table and picture: are what their command prints, and `npm run docs:grids` writes them", async () => {
  const page = textOf('README.md')
  expect(page).toMatch(/^\| R = 1, W = 2 \|.*\| [1-9]\d % \| works \| writes fail \|$/m)
  expect(await withHeadline(page, printedBy)).toEqual({ page, picture: textOf(PICTURE) })
})

test('the headline, interrupted at once: has the medians of its first setting, and says how few requests they rest on', async () => {
  const scale = { only: ['headline'], quick: false, seed: 1, matrix: {} }
  const progress = new BenchProgress(new PassThrough() as never)
  const [section] = await headline.run(scale, progress, { signal: AbortSignal.abort(), show() {} })
  expect(section?.rows.map(({ name, cells }) => [name, cells[0]])).toEqual([['R = 1, W = 1', '<1 / ? ms']])
  expect(section?.notes[0]).toBe('The row "R = 1, W = 1" is unfinished: it has 30 of 1200 requests.')
})

test('a cell that is interrupted in its first run: has the calls so far, and breaks no guarantee', async () => {
  const stop = new AbortController()
  const cell = cellNamed('map-r2-w2/LAN/healthy/ycsb-a', [], { load: { keys: 20, durationMs: 60_000 } })
  const result = await worstCase(cell, { firstSeed: 1, runs: 3, signal: stop.signal }, (seed) =>
    runVirtual({ seed }, async (world) => {
      const lab = await openLab(world, cell)
      void lab.sleep(1_200).then(() => stop.abort())
      return play(cell, { ...lab, signal: stop.signal }, seed)
    }),
  )
  expect([result.runs, Math.round(result.calls / 200), Math.round((result.pace.durationMs ?? 0) / 1_000)]).toEqual([
    1, 1, 1,
  ])
  expect(result.breaches.filter(({ promised }) => promised)).toEqual([])
})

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
  expect(printed).toMatch(/^One machine[^]*\nR against W[^]*Which setting to choose[^]*ended early: SIGINT/)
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
