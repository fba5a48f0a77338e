/**
 * Tells the rows at the margins of a table, its caption and its footer, from its entries.
 *
 * Three signs speak for such a row: it has few cells, an empty row sets it off, and it begins with a label where the entries do not.
 * Entries show one of them often enough, so it takes two.
 */
import { isRowOfTotals } from '../../core/base/totals.ts'
import { filledIn, linesIn, namesDelimiter, type Row } from './csv-rows.ts'
import { ROWS_ABOVE } from './csv-titles.ts'

const LABEL = /\S\s+\S|:\s*$/
/** A label and its value. */
const MARGIN_CELLS = 2
/** Up to this many rows, a footer can go on with rows that are merely not full. */
const PLAIN_ROWS = 4
/** How `sort` orders lines, without a locale and with one. */
const ORDERS: readonly ((a: string, b: string) => boolean)[] = [
  (a, b) => a <= b,
  (a, b) => a.localeCompare(b, 'en') <= 0,
]

interface FirstRows {
  /** The rows above the header that are not blank. */
  readonly caption: readonly Row[]
  readonly header: Row
  readonly below: readonly Row[]
}

/** A row above the header that can be an entry, as in a file that has no header, or was sorted with it. */
export function entryAbove({ caption, header, below }: FirstRows, keyAt: number): Row | undefined {
  const spacing = Math.min(...below.map((row, at) => linesBetween(below[at - 1] ?? header, row)))
  const lastSetOff = caption.findLastIndex((row, at) => linesBetween(row, caption[at + 1] ?? header) > spacing)
  const width = filledIn(header).length
  const hasLoneKeys = [header, ...below].some((row) => filledIn(row).length === 1)
  const hasLabels = below.length === 0 || below.some((row) => isFull(row, width) && hasLabel(row))
  const orders = ORDERS.filter((isBefore) => below.every((row) => isBefore(header.raw, row.raw)))
  return caption.find((row, at) => {
    const filled = filledIn(row)
    if (!filled.includes(keyAt) || namesDelimiter(row)) return false
    const [isSetOff, isLabelled] = [at <= lastSetOff, hasLabel(row) && !hasLabels]
    const isSorted = row.cells.length > 1 && orders.some((isBefore) => isBefore(row.raw, header.raw))
    if (isSorted && !isSetOff && (!isLabelled || filled.length > 1)) return true
    if (row.cells.length !== header.cells.length || (filled.length === 1 && !hasLoneKeys)) return false
    // All rows of a list have a single cell, so that is no sign for them or against them.
    return width === 1 ? !isSetOff : !areTwo(!isFull(row, width), isSetOff, isLabelled)
  })
}

/** Follows the entries below one header, and knows whether the latest ones can be a footer. */
export class Footer {
  readonly #width: number
  #above: Row
  /** The empty lines above the latest row. Some programs write one after each row. */
  #spacing = Infinity
  #hasLabels = false
  #open: { readonly start: Row; readonly rows: number; readonly isSetOff: boolean } | undefined

  constructor(header: Row) {
    this.#width = filledIn(header).length
    this.#above = header
  }

  /** The first row of the footer, if the table ended here. */
  get start(): Row | undefined {
    return this.#width > 1 ? this.#open?.start : undefined
  }

  add(row: Row): void {
    const spacing = linesBetween(this.#above, row)
    const isFirst = this.#spacing === Infinity
    const isSetOff = spacing > this.#spacing || this.#open?.isSetOff === true
    this.#above = row
    this.#spacing = Math.min(spacing, this.#spacing)
    const cells = filledIn(row).length
    const isLabelled = !this.#hasLabels && hasLabel(row)
    const isLikely = isRowOfTotals(row.cells) || (cells <= MARGIN_CELLS && areTwo(cells === 1, isSetOff, isLabelled))
    const { start = row, rows = 0 } = this.#open ?? {}
    const isPart = isLikely ? !isFirst && rows < ROWS_ABOVE : rows > 0 && rows < PLAIN_ROWS && !isFull(row, this.#width)
    this.#open = isPart ? { start, rows: rows + 1, isSetOff } : undefined
    this.#hasLabels ||= isLabelled && !isPart
  }
}

function areTwo(...signs: readonly boolean[]): boolean {
  return signs.filter(Boolean).length >= 2
}

function isFull(row: Row, width: number): boolean {
  return filledIn(row).length >= Math.min(width, MARGIN_CELLS + 1)
}

function hasLabel({ cells }: Row): boolean {
  return LABEL.test(cells.find((cell) => cell.trim() !== '') ?? '')
}

function linesBetween(above: Row, below: Row): number {
  return below.line - above.line - linesIn(above.cells)
}
