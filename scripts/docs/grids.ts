/** The figures of virtual time: README's tables with their picture, and the grids of R against W in the manual. */
import { headlineSection, type HeadlineResult } from '../../src/tools/bench/headline/part.ts'
import { homeSection, type HomeResult } from '../../src/tools/bench/headline/home-region.ts'
import type { Section } from '../../src/tools/bench/report/section.ts'
import { pictureFile } from '../../src/tools/bench/report/html.ts'
import { percentileText, shareText, staleOf } from '../../src/tools/bench/matrix/figures.ts'
import type { CellResult } from '../../src/tools/bench/matrix/tally.ts'

export const GRID_PAGE = 'docs/reference/benchmarks.md'
export const PICTURE = 'docs/trade-off.svg'

const BLOCK = /<!-- figures: grids -->\n[^]*?<!-- end -->/

/** Runs the command line with these arguments, and returns what it prints. */
type Quorate = (args: readonly string[]) => Promise<string>

interface Report<Figures> {
  readonly sections: readonly { readonly title: string; readonly rows: readonly { readonly figures: Figures }[] }[]
}

export async function withHeadline(page: string, quorate: Quorate): Promise<{ page: string; picture: string }> {
  const report = JSON.parse(await quorate(['bench', '--only', 'headline', '--json'])) as Report<
    HeadlineResult & HomeResult
  >
  const [first = [], second = []] = report.sections.map(({ rows }) => rows.map(({ figures }) => figures))
  const [settings, home] = [headlineSection(first), homeSection(second)]
  return {
    page: withBlock(withBlock(page, 'headline', settings), 'home region', home),
    picture: pictureFile([settings, home]),
  }
}

function withBlock(page: string, name: string, { lead = [], columns, rows, notes }: Section): string {
  const heads = columns.map((column) => column.replace('\n', '<br>'))
  const table = markdownOf(
    heads,
    rows.map((row) => [row.name, ...row.cells]),
  )
  const start = `<!-- figures: ${name} -->`
  const block = [start, ...lead, table, notes.map((note) => `* ${note}`).join('\n'), '<!-- end -->']
  return page.replace(new RegExp(`${start}\\n[^]*?<!-- end -->`), () => block.join('\n\n'))
}

/** The block shows what the last `quorate bench` before it prints. */
export async function withGrids(page: string, quorate: Quorate): Promise<string> {
  const [, command = ''] = [...page.slice(0, page.search(BLOCK)).matchAll(/quorate (bench [^`\n]*)/g)].at(-1) ?? []
  const { sections } = JSON.parse(await quorate([...command.split(' '), '--json'])) as Report<CellResult>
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
  const heads = [title, ...[...new Set(results.map(({ options }) => Number(options['w'])))].map((w) => `W = ${w}`)]
  const rows = [...new Set(results.map(({ options }) => Number(options['r'])))].map((r) => [
    `R = ${r}`,
    ...results.filter(({ options }) => options['r'] === r).map(cellOf),
  ])
  return markdownOf(heads, rows)
}

function markdownOf(heads: readonly string[], rows: readonly (readonly string[])[]): string {
  return [heads, heads.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n')
}

function cellOf(result: CellResult): string {
  const text = `${percentileText(result.read, 'p50Us')} / ${percentileText(result.write, 'p50Us')}, ${shareText(staleOf(result))}`
  return result.alwaysFresh ? `**${text}**` : text
}
