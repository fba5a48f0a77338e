/**
 * Tells the entries below the header of a CSV file from further headers, their captions, and a footer.
 *
 * The first row that names the key can be a caption such as `Sorted by,sku`, and files that were joined have a header each. But an
 * entry can name the key too, as `ID` for Idaho does. A wrong guess would store wrong keys, so the user is asked in doubt.
 */
import { faultAt } from '../../runtime/system/text-file.ts'
import { columnOf, KEY_COLUMN, OWN_TITLE } from './csv-cells.ts'
import { Footer } from './csv-margins.ts'
import { filledIn, namesDelimiter, type Row } from './csv-rows.ts'
import { lower, nameOf, ROWS_ABOVE, type Titles } from './csv-titles.ts'

const MAIL_ADDRESS = /[^\s@]@[^\s@.]+\.\p{L}/u
const DIGIT = /\d/
const LETTER = /\p{L}/u
const YEAR = /\b(?:19|20)\d\d\b/
const IF_JOINED = 'If files were joined, import them one by one'

export type RowKind = 'titles' | 'entry like the titles' | 'entry'

interface Top {
  /** The rows above the header that are not blank. */
  readonly caption: readonly Row[]
  readonly header: Row
}

export class Body {
  readonly #titles: Titles
  readonly #top: Top
  /** The titles of the first header that are words. */
  readonly #words: ReadonlySet<string>
  /** The latest row of titles. */
  #header: Row
  #above: Row
  #footer: Footer
  #entries = 0
  #hasRefused = false
  /** The columns in which an entry has had a digit. */
  readonly #withDigits = new Set<number>()

  constructor(top: Top, titles: Titles) {
    this.#titles = titles
    this.#top = top
    this.#words = new Set(top.header.cells.map(nameOf).filter((name) => LETTER.test(name)))
    this.#header = this.#above = top.header
    this.#footer = new Footer(top.header)
  }

  /** The line from which on the latest entries can be a footer or a caption, if the file is not read further. */
  get doubtfulFrom(): number {
    return this.#hasRefused ? 0 : (this.#footerStart()?.line ?? Infinity)
  }

  /** Call for each row that is not blank, in order. Throws if the row can be an entry as well as a header. */
  kindOf(row: Row): RowKind {
    const kind = this.#titles.areIn(row) || this.#isLikeHeader(row) ? this.#judge(row) : 'entry'
    if (kind === 'titles') {
      this.#checkHasNoCaption()
      this.checkHasNoFooter()
      this.#header = this.#above = row
      this.#footer = new Footer(row)
      return kind
    }
    this.#above = row
    this.#entries++
    this.#footer.add(row)
    row.cells.forEach((cell, at) => {
      if (!this.#withDigits.has(at) && DIGIT.test(cell)) this.#withDigits.add(at)
    })
    return kind
  }

  /** Call where a table ends. */
  checkHasNoFooter(): void {
    const start = this.#footerStart()
    if (start === undefined) return
    throw this.#doubt(start, `this row can begin a footer or a caption: if so, remove that. ${this.#ifEntry()}`)
  }

  /** `--header-line` below a caption was given for that, and says nothing about a footer. */
  #footerStart(): Row | undefined {
    const isSettled = this.#titles.line !== undefined && this.#top.caption.length === 0
    return isSettled || this.#header.cells.includes(OWN_TITLE) ? undefined : this.#footer.start
  }

  /** The header of a further file can have another title for the key. A byte-order mark begins a file. */
  #isLikeHeader({ cells }: Row): boolean {
    if (cells[0]?.startsWith('\uFEFF') === true) return true
    const other = cells.findIndex((cell) => !this.#words.has(lower(cell)))
    const hasTitles = cells.length > 2 && cells.every((cell, at) => at <= other || this.#words.has(lower(cell)))
    if (!hasTitles || namesOf(cells).size < cells.length) return false
    // A survey repeats the titles of the boxes that were ticked.
    return !DIGIT.test(cells[this.#titles.columnIn(this.#header)] ?? '')
  }

  #judge(row: Row): RowKind {
    const titles = this.#titles
    if (this.#repeatsTitles(row)) return 'titles'
    if (this.#header.cells.includes(OWN_TITLE) || row.cells.some((cell) => MAIL_ADDRESS.test(cell))) return 'entry'
    if (titles.line !== undefined || (!this.#hasOtherTitle(row) && this.#hasNumbers(row)))
      return 'entry like the titles'
    const { header } = this.#top
    const isNearTop = header === this.#header && this.#entries < ROWS_ABOVE
    const ifEntry = `If this row is an entry, give --header-line ${header.line}`
    if (!titles.areIn(row)) throw this.#doubt(row, `this row can be a further header. ${IF_JOINED}. ${ifEntry}`)
    const ifCaption = isNearTop ? `. If the rows above it are a caption, give --header-line ${row.line}` : ''
    throw this.#doubt(row, `this row and line ${header.line} both name the key. ${IF_JOINED}. ${ifEntry}${ifCaption}`)
  }

  /** A repeated header comes with its caption if files were joined, and without it on the next page of a report. */
  #checkHasNoCaption(): void {
    const last = this.#top.caption.at(-1)
    if (last === undefined) return
    const isAlike = namesDelimiter(last)
      ? namesDelimiter(this.#above)
      : filledIn(last).join() === filledIn(this.#above).join()
    if (isAlike)
      throw this.#doubt(
        this.#above,
        `this row can be a caption, like line ${last.line}. ${IF_JOINED}. ${this.#ifEntry()}`,
      )
  }

  #ifEntry(): string {
    const { caption, header } = this.#top
    const remedy =
      caption.length === 0
        ? `give --header-line ${header.line}`
        : `remove the lines above line ${header.line}, and give --header-line 1`
    return `If this row is an entry, ${remedy}`
  }

  #doubt({ line }: Row, problem: string): Error {
    this.#hasRefused = true
    return faultAt(line, problem)
  }

  /** Two exports can have different titles. A list of words can have its titles as an entry, so a narrow row has to be the very same. */
  #repeatsTitles({ cells }: Row): boolean {
    const header = this.#header.cells
    const [names, known] = [namesOf(cells), namesOf(header)]
    if (header.includes(OWN_TITLE) && columnOf(cells[0] ?? '').name === KEY_COLUMN && cells.at(-1) === OWN_TITLE)
      return true
    if (cells.length !== header.length || !known.isSubsetOf(names)) return false
    if (known.size > 2) return true
    return cells.length > 1 && cells.every((cell, at) => columnOf(cell).name === columnOf(header[at] ?? '').name)
  }

  #hasOtherTitle({ cells }: Row): boolean {
    const words = [...namesOf(cells).intersection(namesOf(this.#header.cells))].filter((name) => LETTER.test(name))
    return words.length > this.#titles.key.length
  }

  /**
   * Whether the row has the key's title in another column, and a number, or a key with digits like the others. A title can be a year,
   * so that counts only below other numbers. After the key's title it can be any number, so those count only far below the header.
   */
  #hasNumbers(row: Row): boolean {
    const [titleAt, keyAt] = [this.#titles.columnIn(row), this.#titles.columnIn(this.#header)]
    if (titleAt === keyAt || titleAt < 0) return false
    const isFarDown = this.#entries >= ROWS_ABOVE
    return row.cells.some((cell, at) => {
      if (!DIGIT.test(cell) || DIGIT.test(this.#header.cells[at] ?? '')) return false
      const isLikeOthers = this.#withDigits.has(at) && (at < titleAt || isFarDown)
      if (LETTER.test(cell)) return isLikeOthers && at === keyAt
      return isLikeOthers || (at < titleAt && !YEAR.test(cell))
    })
  }
}

function namesOf(cells: readonly string[]): ReadonlySet<string> {
  return new Set(cells.map(nameOf).filter((name) => name !== ''))
}
