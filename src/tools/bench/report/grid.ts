/**
 * The grid of R against W, for a terminal and for the page. A line separates the pairs with R + W > N from the others.
 */
import { escaped } from './plot-svg.ts'
import type { Grid } from './section.ts'

export const GRID_STYLE: string = [
  '.grids{display:flex;flex-wrap:wrap;gap:.8em 2.5em}.grids figure{flex:1 1 18em;max-width:26em;margin:0}',
  '.grids figcaption{font-weight:600}h1+section h2{margin-top:.6em}',
  '.pairs{display:table;width:100%;border-collapse:collapse;font-variant-numeric:tabular-nums}.pairs>div{display:table-row}',
  '.pairs span{display:table-cell;padding:.55em .4em;text-align:center;white-space:pre}.pairs [role$=header]{color:var(--soft)}',
  '.pairs [role=cell]{background:color-mix(in srgb,var(--c1) var(--heat),var(--card))}',
  '.pairs .left{border-left:3px solid var(--ink)}.pairs .top{border-top:3px solid var(--ink)}',
].join('')

const NAME_WIDTH = 9
const TEXT_WIDTH_MIN = 7
const HEAT_PERCENT_MAX = 40

/** One pair in one panel, with the sides of it that the line touches. */
interface Square {
  readonly text: string
  readonly value: number
  readonly left: boolean
  readonly top: boolean
}

function countsOf({ cells }: Grid, side: 'r' | 'w'): number[] {
  return [...new Set(cells.map((cell) => cell[side]))].toSorted((a, b) => a - b)
}

/** A row for each R, and a column for each W. */
function squaresOf(grid: Grid, panel: number): Square[][] {
  const [rs, ws] = [countsOf(grid, 'r'), countsOf(grid, 'w')]
  const overlaps = (r = -Infinity, w = -Infinity): boolean => r + w > grid.n
  return rs.map((r, row) =>
    ws.map((w, column) => {
      const { text = '', value = 0 } = grid.cells.find((cell) => cell.r === r && cell.w === w)?.figures[panel] ?? {}
      const left = overlaps(r, w) && !overlaps(r, ws[column - 1])
      return { text, value: value || 0, left, top: row > 0 && overlaps(r, w) && !overlaps(rs[row - 1], w) }
    }),
  )
}

/** As many panels stand side by side as fit the width. */
export function gridLines(grid: Grid, width: number): string[] {
  const names = ['', '', ...countsOf(grid, 'r').map((r) => `  R = ${r}`)].map((name) => name.padEnd(NAME_WIDTH))
  const blocks: string[][] = []
  for (const panel of grid.panels.keys()) {
    const lines = panelLines(grid, panel)
    const beside = blocks.at(-1)?.map((line, at) => line + (lines[at] as string))
    if (beside?.every((line) => line.trimEnd().length <= width) === true) blocks[blocks.length - 1] = beside
    else blocks.push(names.map((name, at) => name + (lines[at] as string)))
  }
  return blocks.flat().map((line) => line.trimEnd())
}

/** The lines of one panel, all of one length. */
function panelLines(grid: Grid, panel: number): string[] {
  const squares = squaresOf(grid, panel)
  const textWidth = Math.max(TEXT_WIDTH_MIN, ...squares.flat().map(({ text }) => text.length))
  const lineOf = (row: readonly Pick<Square, 'text' | 'left'>[]): string =>
    `${row.map(({ text, left }) => `${left ? '│' : ' '}${text.padStart(textWidth)} `).join('')}   `
  const heads = lineOf(countsOf(grid, 'w').map((w) => ({ text: `W = ${w}`, left: false })))
  const lines = [`   ${grid.panels[panel]} `, heads, ...squares.map(lineOf)]
  return lines.map((line) => line.padEnd(Math.max(...lines.map(({ length }) => length))))
}

export function gridHtml(grid: Grid): string {
  const rs = countsOf(grid, 'r')
  const heads = ['', ...countsOf(grid, 'w').map((w) => `W = ${w}`)].map(
    (text) => `<span role="columnheader">${text}</span>`,
  )
  const panels = grid.panels.map((title, panel) => {
    const squares = squaresOf(grid, panel)
    const values = squares.flat().map(({ value }) => value)
    const [least, most] = [Math.min(...values), Math.max(...values) || 1]
    const squareHtml = ({ text, value, left, top }: Square): string => {
      const sides = [left && 'left', top && 'top'].filter(Boolean).join(' ')
      return `<span role="cell" class="${sides}" style="--heat:${Math.round((HEAT_PERCENT_MAX * (value - least)) / most)}%">${escaped(text).replace(' (', '\n(')}</span>`
    }
    const rows = [
      heads,
      ...squares.map((row, at) => [`<span role="rowheader">R = ${rs[at]}</span>`, ...row.map(squareHtml)]),
    ]
    const table = rows.map((row) => `<div role="row">${row.join('')}</div>`).join('')
    return `<figure><figcaption>${title}</figcaption><div class="pairs" role="table" aria-label="${title}">${table}</div></figure>`
  })
  const note = `<p class="note">${escaped(`${grid.legend} ${grid.about}`)}</p>`
  return `<section><h2>${escaped(grid.title)}</h2><div class="grids">${panels.join('')}</div>${note}</section>`
}
