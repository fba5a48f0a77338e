/**
 * Tells the entries below the header of a CSV file from further headers.
 *
 * The first row that names the key can be a caption such as `Sorted by,sku`, and files that were joined have a header each. But an
 * entry can name the key too, as `ID` for Idaho does. A wrong guess would store wrong keys, so the user is asked in doubt.
 */
import { faultAt } from '../../runtime/system/text-file.ts'
import { columnOf, KEY_COLUMN, OWN_TITLE, VALUE_COLUMN } from './csv-cells.ts'
import { linesIn, type Row } from './csv-rows.ts'
import { nameOf, ROWS_ABOVE, type Titles } from './csv-titles.ts'

const MAIL_ADDRESS = /[^\s@]@[^\s@.]+\.\p{L}/u
const DIGIT = /\d/
const LETTER = /\p{L}/u

export type RowKind = 'titles' | 'entry like the titles' | 'entry'

export class Body {
  readonly #header: Row
  readonly #titles: Titles
  readonly #keyAt: number
  #above: Row
  #rows = 0

  constructor(header: Row, titles: Titles) {
    this.#header = this.#above = header
    this.#titles = titles
    this.#keyAt = titles.columnIn(header)
  }

  /** Call for each row that is not blank, in order. Throws if the row can be an entry as well as a header. */
  kindOf(row: Row): RowKind {
    const kind = this.#titles.areIn(row) ? this.#judge(row) : 'entry'
    this.#above = row
    this.#rows++
    return kind
  }

  #judge(row: Row): RowKind {
    if (this.#repeatsTitles(row)) return 'titles'
    if (this.#header.cells.includes(OWN_TITLE) || this.#continuesPairs(row)) return 'entry'
    if (this.#hasValues(row)) return this.#titles.columnIn(row) === this.#keyAt ? 'entry like the titles' : 'entry'
    if (this.#titles.line !== undefined) return 'entry like the titles'
    const { line } = this.#header
    throw faultAt(
      row.line,
      `this row and line ${line} both name the key, and either can be the header: give --header-line ${line} or ` +
        `--header-line ${row.line}. If files were joined, import them one by one`,
    )
  }

  /** Two exports can have different titles. A list of words can have its titles as an entry, so a narrow row has to be the very same. */
  #repeatsTitles({ cells }: Row): boolean {
    const header = this.#header.cells
    if (header.includes(OWN_TITLE) && columnOf(cells[0] ?? '').name === KEY_COLUMN && cells.at(-1) === OWN_TITLE)
      return true
    if (cells.length > 2) return haveSameNames(cells, header)
    return cells.length === 2 && header.length === 2 && cells.every((cell, at) => isSameTitle(cell, header[at]))
  }

  /** The titles `key` and `value` are no caption, so only a blank line or those two titles can begin another table. */
  #continuesPairs({ line, cells }: Row): boolean {
    const pair = [KEY_COLUMN, VALUE_COLUMN]
    const isAdjacent = line === this.#above.line + linesIn(this.#above.cells)
    return isAdjacent && haveSameNames(this.#header.cells, pair) && !haveSameNames(cells, pair)
  }

  /**
   * Whether the row has a mail address, or like the entry above it a number, or a key with digits. Titles after that of the key can
   * be years or sizes, so numbers count there only in a row that is too far down for the header.
   */
  #hasValues(row: Row): boolean {
    const titleAt = this.#titles.columnIn(row)
    const hasDigit = ({ cells }: Row, at: number): boolean => DIGIT.test(cells[at] ?? '')
    return row.cells.some((cell, at) => {
      if (MAIL_ADDRESS.test(cell)) return true
      if (!hasDigit(row, at) || !hasDigit(this.#above, at) || hasDigit(this.#header, at)) return false
      if (LETTER.test(cell)) return at === this.#keyAt && at < titleAt
      return at < titleAt || this.#rows >= ROWS_ABOVE
    })
  }
}

function isSameTitle(one: string, other = ''): boolean {
  return columnOf(one).name === columnOf(other).name
}

function haveSameNames(cells: readonly string[], others: readonly string[]): boolean {
  if (cells.length !== others.length) return false
  const names = new Set(cells.map(nameOf))
  return others.every((other) => names.has(nameOf(other)))
}
