/** `npm run docs:grids`: measures the grids of the manual again, with the built command line. */
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { GRID_PAGES, withGrids } from './grids.ts'

async function quorate(args: readonly string[]): Promise<string> {
  const options = { encoding: 'utf8', maxBuffer: Infinity } as const
  return execFileSync(process.execPath, ['dist/cli/main.js', ...args], {
    ...options,
    stdio: ['ignore', 'pipe', 'inherit'],
  })
}

for (const page of GRID_PAGES) writeFileSync(page, await withGrids(readFileSync(page, 'utf8'), quorate))
