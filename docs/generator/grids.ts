/** The grids of R against W in the manual. Each block shows what the last `quorate bench` before it prints. */
import { percentileText, shareText, staleOf } from '../../src/tools/bench/matrix/figures.ts'
import type { CellResult } from '../../src/tools/bench/matrix/tally.ts'

export const GRID_PAGES = ['README.md', 'docs/reference/benchmarks.md'] as const

const BLOCK = /<!-- figures: grids -->\n[^]*?<!-- end -->/

interface Report {
  readonly sections: readonly { readonly title: string; readonly rows: readonly { readonly figures: CellResult }[] }[]
}

/** @param quorate runs the command line with these arguments, and returns what it prints. */
export async function withGrids(page: string, quorate: (args: readonly string[]) => Promise<string>): Promise<string> {
  const [, command = ''] = [...page.slice(0, page.search(BLOCK)).matchAll(/quorate (bench [^`\n]*)/g)].at(-1) ?? []
  const { sections } = JSON.parse(await quorate([...command.split(' '), '--json'])) as Report
  const tables = sections
    .filter(({ rows }) => rows[0]?.figures.setting !== undefined)
    .map(({ title, rows }) =>
      tableOf(
        title.replace(', nothing wrong, half reads', ''),
        rows.map(({ figures }) => figures),
      ),
    )
  return page.replace(BLOCK, () => ['<!-- figures: grids -->', ...tables, '<!-- end -->'].join('\n\n'))
}

function tableOf(title: string, results: readonly CellResult[]): string {
  const lineOf = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`
  const heads = [title, ...[...new Set(results.map(({ options }) => Number(options['w'])))].map((w) => `W = ${w}`)]
  const rows = [...new Set(results.map(({ options }) => Number(options['r'])))].map((r) => [
    `R = ${r}`,
    ...results.filter(({ options }) => options['r'] === r).map(cellOf),
  ])
  return [heads, heads.map(() => '---'), ...rows].map(lineOf).join('\n')
}

function cellOf(result: CellResult): string {
  const text = `${percentileText(result.read, 'p50Us')} / ${percentileText(result.write, 'p50Us')}, ${shareText(staleOf(result))}`
  return result.alwaysFresh ? `**${text}**` : text
}
