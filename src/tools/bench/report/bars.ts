/** Bar charts with a row for each setting, as SVG. Every bar has its figure beside it, so the charts need no axes. */
import { escaped } from './plot-svg.ts'

export interface Bars {
  readonly title: string
  /** The conditions of its figures. */
  readonly about: string
  /** Columns of one `unit` share a scale. */
  readonly columns: readonly { readonly title: string; readonly unit: 'ms' | 'share' }[]
  /** The heading of the last column, which has words. */
  readonly remarks: string
  readonly rows: readonly {
    readonly name: string
    readonly bars: readonly { readonly value: number; readonly text: string }[]
    readonly remark: string
    /** Whether the remark names a price. */
    readonly isPrice: boolean
  }[]
}

const WIDTH = 900
const [LEFT, BARS_FROM, BARS_TO] = [20, 208, 708]
/** The room for the figure after the longest bar. */
const TEXT_PX = 62
const [HEAD_PX, ROW_PX, BAR_PX, FOOT_PX] = [84, 28, 16, 16]

export const BARS_STYLE = '.plot .head{font-weight:600}.plot .price{fill:var(--bad)}'

/** The charts one below the other. They take the colours and rules of plot-svg.ts. */
export function barsSvg(charts: readonly Bars[]): string {
  let height = 0
  const groups = charts.map((chart) => {
    const group = `<g transform="translate(0 ${height})">${drawn(chart).join('')}</g>`
    height += HEAD_PX + ROW_PX * chart.rows.length + FOOT_PX
    return group
  })
  const label = escaped(charts.map(({ title }) => title).join('. '))
  return `<svg class="plot" xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" role="img" aria-label="${label}">${groups.join('')}</svg>`
}

function drawn({ title, about, columns, remarks, rows }: Bars): string[] {
  const columnPx = (BARS_TO - BARS_FROM) / columns.length
  const leftOf = (column: number): number => BARS_FROM + column * columnPx
  const longest = columns.map(({ unit }) => {
    const values = rows.flatMap(({ bars }) => bars.filter((_, at) => columns[at]?.unit === unit))
    return Math.max(Number.MIN_VALUE, ...values.map(({ value }) => value))
  })
  const lines = rows.flatMap(({ name, bars, remark, isPrice }, at) => {
    const top = HEAD_PX + ROW_PX * at
    const y = top + ROW_PX / 2 + 4
    const cells = bars.map(({ value, text }, column) => {
      const px = Math.round((value / (longest[column] as number)) * (columnPx - TEXT_PX))
      const colour = columns[column]?.unit === 'share' ? 'f1' : 'f0'
      const bar = `<rect class="${colour}" x="${leftOf(column)}" y="${top + (ROW_PX - BAR_PX) / 2}" width="${px}" height="${BAR_PX}"/>`
      return bar + textAt(text, leftOf(column) + (px > 0 ? px + 6 : 0), y)
    })
    const rule = `<path class="grid" d="M${LEFT} ${top}H${WIDTH - LEFT}"/>`
    return [rule, textAt(name, LEFT, y), ...cells, textAt(remark, BARS_TO, y, isPrice ? 'price' : undefined)]
  })
  return [
    textAt(title, LEFT, 28, 'title'),
    textAt(about, LEFT, 47, 'tick'),
    ...columns.map((column, at) => textAt(column.title, leftOf(at), HEAD_PX - 9, 'head')),
    textAt(remarks, BARS_TO, HEAD_PX - 9, 'head'),
    ...lines,
  ]
}

function textAt(text: string, x: number, y: number, style?: string): string {
  return `<text${style === undefined ? '' : ` class="${style}"`} x="${x}" y="${y}">${escaped(text)}</text>`
}
