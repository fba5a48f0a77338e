/** Reads entries from a CSV file. */
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import { parseValue } from '../../http/json/json-value.ts'
import { ambiguityOf, decimalMarkOf, plainNumber } from '../../core/base/number-text.ts'
import { Body } from './csv-body.ts'
import {
  columnOf,
  COLUMNS_MAX,
  KEY_COLUMN,
  OWN_TITLE,
  REST_COLUMN,
  unguarded,
  VALUE_COLUMN,
  type Column,
} from './csv-cells.ts'
import { formOf } from './csv-header.ts'
import { IF_DUMP, isBlank, namesDelimiter, rowsOf, type CsvForm, type Row } from './csv-rows.ts'
import { lower, ROWS_ABOVE, Titles } from './csv-titles.ts'
import { entriesOf, keyFrom, type Incoming, type ReadOptions } from './incoming.ts'
import { faultAt } from '../../runtime/system/text-file.ts'
import { isRowOfTotals } from '../../core/base/totals.ts'
import { checkJsonSize } from './json-size.ts'

/** More than a row of a caption has. */
const CAPTION_CHARS = 4096
const NULL_CELL = '\\N'
const LIKE_TITLES = 'rows that resemble the titles are imported as entries'
const ESCAPE = /\\([\\bfnrtv0])/g
const ESCAPED: Readonly<Record<string, string>> = { b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v', 0: '\0' }

/** @param head the beginning of the text. */
export async function* csvEntries(
  head: string,
  text: AsyncIterable<string>,
  options: ReadOptions,
): AsyncGenerator<readonly Incoming[]> {
  const titles = new Titles(options)
  const form = await formOf(head, titles, options.format === 'dump')
  let table: Table | undefined
  let body: Body | undefined
  const caption: Row[] = []
  const entries = entriesOf(rowsOf(text, form, options.entryCharsMax), (row) => {
    // An export is read whole, however wide it is, and a key in it can be white space.
    const isOwn = table?.isOwn ?? row.cells.includes(OWN_TITLE)
    if (!isOwn && row.cells.length > COLUMNS_MAX)
      throw faultAt(row.line, `the row has more than ${COLUMNS_MAX} cells, which is the limit`)
    if (isBlank(row) && !(isOwn && row.cells.length > 1 && row.cells[0] !== '')) return undefined
    const kind = body?.kindOf(row)
    if (kind === 'entry like the titles') options.omissions.note(LIKE_TITLES, row.line)
    if (table !== undefined && kind !== 'titles') {
      if (isRowOfTotals(row.cells))
        options.omissions.note('rows that resemble totals are imported as entries', row.line)
      return table.entryOf(row)
    }
    if (table !== undefined) options.omissions.note('rows that repeat the titles are left out', row.line)
    if (table !== undefined || titles.canBeHeader(row)) {
      table = new Table(row, titles, { ...options, ...form })
      body ??= new Body({ caption, header: row }, titles)
      return undefined
    }
    caption.push(row)
    if (!namesDelimiter(row)) options.omissions.note('rows above the titles are left out', row.line)
    return undefined
  })
  /** The latest entries, which can still turn out to be a footer, or the caption of a further header. */
  const held: Incoming[] = []
  try {
    for await (const batch of entries) {
      held.push(...batch)
      const afterLarge = held.findLastIndex(({ chars }) => chars > CAPTION_CHARS) + 1
      yield held.splice(0, Math.max(afterLarge, held.length - ROWS_ABOVE))
    }
    body?.checkHasNoFooter()
  } catch (error) {
    const doubtfulFrom = body?.doubtfulFrom ?? Infinity
    yield held.filter(({ line }) => line < doubtfulFrom)
    throw error
  }
  yield held
}

type TableOptions = ReadOptions & CsvForm

class Table {
  readonly #columns: readonly Column[]
  readonly #options: TableOptions
  /** The column of each part of the key. */
  readonly #key: ReadonlyMap<string, number>
  /** Whether the key has its own column, and is not a field of the value. */
  readonly #isKeyApart: boolean
  /** The title of the key's first column, as `lower` gives it. */
  readonly #keyTitle: string
  readonly #isBare: boolean
  /** Whether `quorate export` has written the table, which guards against formulas and keeps the case of its titles. */
  readonly isOwn: boolean
  /** Whether the file could also be the text of a database. */
  readonly #mayBeDump: boolean

  constructor({ line, cells, raw }: Row, titles: Titles, options: TableOptions) {
    const numbers = new Set(options.numberColumns.map(lower))
    this.#columns = cells.map((cell) => {
      const column = columnOf(cell)
      return numbers.delete(lower(column.name)) ? { ...column, kind: 'number' } : column
    })
    const names = this.#columns.map(({ name }) => name)
    const seen = new Set<string>()
    const twice = names.find((name) => name !== '' && seen.size === seen.add(name).size)
    if (twice !== undefined) throw faultAt(line, `two columns have the title ${shown(twice)}`)
    const [missing] = numbers
    if (missing !== undefined) throw faultAt(line, `no column has the title ${shown(missing)} that --number names`)
    this.#key = new Map(titles.key.map((key) => [key, names.findIndex((name) => lower(name) === lower(key))]))
    this.#keyTitle = lower(cells[this.#key.get(titles.key[0] as string) as number] ?? '')
    this.#isKeyApart = options.keyFields.length === 0
    const keyAt = this.#isKeyApart ? this.#key.get(KEY_COLUMN) : undefined
    const others = names.filter((name, at) => at !== keyAt && name !== '' && name !== REST_COLUMN)
    this.isOwn = this.#columns.some(({ name, kind }) => name === REST_COLUMN && kind === 'json')
    this.#mayBeDump = options.format === undefined && !this.isOwn && !(options.delimiter === '\t' && raw.includes('"'))
    const [only = ''] = others.length === 1 ? others : []
    this.#isBare = (this.isOwn ? only : lower(only)) === VALUE_COLUMN
    this.#options = options
  }

  entryOf(row: Row): Incoming {
    const { line } = row
    if (this.#mayBeDump) this.#checkIsNoDump(row)
    const cells = this.#options.format === 'dump' ? row.cells.map((cell) => this.#unescaped(cell, line)) : row.cells
    const columns = this.#columns
    if (cells.length < columns.length) {
      const problem = `the row has ${cells.length} of ${columns.length} cells: it is a footer, the file is cut off, or cells are missing`
      const mayBeHeader = row.raw.split(/[,;\t|"]/).some((cell) => lower(cell) === this.#keyTitle)
      const ifHeader = `. If files were joined, import them one by one. If the rows above it are a caption, give --header-line ${line}`
      throw faultAt(line, mayBeHeader ? problem + ifHeader : problem)
    }
    const keyAt = this.#isKeyApart ? this.#key.get(KEY_COLUMN) : undefined
    const fields: [string, unknown][] = []
    let rest: unknown
    let chars = 0
    for (const [at, cell] of cells.entries()) {
      chars += cell.length
      if (cell === '' || at === keyAt) continue
      const column = columns[at]
      if (column === undefined || column.name === '')
        throw faultAt(line, `${shown(cell)} is in a column without a title: give it one, or remove it`)
      if (column.name === REST_COLUMN) rest = this.#valueOf(cell, { ...column, kind: 'json' }, line)
      else fields.push([column.name, this.#valueOf(cell, column, line)])
    }
    const key = keyFrom(
      this.#keyParts(cells),
      { keyFields: [...this.#key.keys()], keySeparator: this.#options.keySeparator },
      line,
    )
    return { line, key, versions: [{ value: this.#put(fields, rest) }], chars }
  }

  /** Throws if the row would give other values as the text of a database, which has `\N` for NULL, and escapes in place of quotes. */
  #checkIsNoDump({ line, cells, raw }: Row): void {
    const twoWays = (what: string): Error =>
      faultAt(line, `${what} can be read in two ways: if the file is CSV, give --format csv; ${IF_DUMP}`)
    if (
      cells.includes(NULL_CELL) &&
      cells.filter((cell) => cell === NULL_CELL).length >= raw.split(`"${NULL_CELL}"`).length
    )
      throw twoWays(NULL_CELL)
    if (this.#options.delimiter !== '\t') return
    if (raw.search(ESCAPE) >= 0 || cells.some((cell) => cell.endsWith('\\'))) throw twoWays('a backslash')
    // Doubled quotes, and tabs or line ends that would not make whole rows, come only from a writer of CSV.
    const isRow = (text: string): boolean => text === '' || text.split('\t').length === this.#columns.length
    if (raw.includes('"') && !raw.includes('""') && raw.split(/[\r\n]/).every(isRow)) throw twoWays('a quote')
  }

  #unescaped(cell: string, line: number): string {
    if (cell === NULL_CELL) return ''
    const isUnreadable = this.#options.hasEscapes ? cell.replaceAll(ESCAPE, '').endsWith('\\') : cell.includes('\\')
    if (isUnreadable)
      throw faultAt(
        line,
        'a backslash escapes a separator, a line end or a part of a quoted cell: export the table as CSV, or with mysql --batch',
      )
    return cell.replaceAll(ESCAPE, (_, char: string) => ESCAPED[char] ?? char)
  }

  #textOf(cell: string): string {
    return this.isOwn ? unguarded(cell) : cell
  }

  /** Commas between the cells come with decimal points. */
  #numberOf(cell: string): unknown {
    const proven = this.#options.decimal ?? decimalMarkOf(cell) ?? '.'
    const hasPoint = this.#options.delimiter === ',' && cell.includes('.')
    if (proven === 'ambiguous' && !hasPoint) throw invalid(ambiguityOf(cell))
    const number = plainNumber(cell, proven === 'ambiguous' ? '.' : proven)
    if (number === undefined) throw invalid(`${shown(cell)} is not a number`)
    return parseValue(number)
  }

  #keyParts(cells: readonly string[]): ReadonlyMap<string, string> {
    return new Map([...this.#key].map(([name, at]) => [name, this.#textOf(cells[at] ?? '')]))
  }

  /** Builds the value of a row from its fields and the `*` column. */
  #put(fields: readonly [string, unknown][], rest: unknown): unknown {
    if (this.#isBare) return rest === undefined ? (fields[0] ?? ['', ''])[1] : rest
    const isObject = typeof rest === 'object' && rest !== null && !Array.isArray(rest)
    if (rest !== undefined && !isObject) return rest
    return Object.fromEntries(isObject ? [...fields, ...Object.entries(rest)] : fields)
  }

  #valueOf(cell: string, { name, kind }: Column, line: number): unknown {
    if (kind === 'text') return this.#textOf(cell)
    try {
      checkJsonSize(cell)
      return kind === 'number' ? this.#numberOf(cell) : parseValue(cell)
    } catch (error) {
      const problem = error instanceof QuorateError ? error.message : `${shown(cell)} is not valid JSON`
      throw faultAt(line, `column ${shown(name)}: ${problem}`)
    }
  }
}
