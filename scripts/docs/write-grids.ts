/** `npm run docs:grids`: measures README's table and the grids of the manual again, with the built command line. */
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { GRID_PAGE, PICTURE, withGrids, withHeadline } from './grids.ts'

async function quorate(args: readonly string[]): Promise<string> {
  const options = { encoding: 'utf8', maxBuffer: Infinity } as const
  return execFileSync(process.execPath, ['dist/cli/main.js', ...args], {
    ...options,
    stdio: ['ignore', 'pipe', 'inherit'],
  })
}

const { page, picture } = await withHeadline(readFileSync('README.md', 'utf8'), quorate)
writeFileSync('README.md', page)
writeFileSync(PICTURE, picture)
writeFileSync(GRID_PAGE, await withGrids(readFileSync(GRID_PAGE, 'utf8'), quorate))
