/** Finds the header of a CSV file, and with it the dialect. It is the first row that names the key, so other rows can precede it. */
import { shown } from '../../core/base/shape.ts'
import { faultAt, newlinesIn } from '../../runtime/system/text-file.ts'
import { columnOf, KEY_COLUMN, OWN_TITLE, VALUE_COLUMN } from './csv-cells.ts'
import { isBlank, linesIn, rowsOf, type CsvForm, type Row } from './csv-rows.ts'
import type { ReadOptions } from './incoming.ts'
import { refuseDump } from './other-stores.ts'

const DELIMITERS = [',', ';', '\t', '|'] as const
/** The most rows before the header, unless its line is given. */
const ROWS_ABOVE = 30

/** The columns that the header must contain, and its line if the user has given that. */
export class Titles {
  readonly key: readonly string[]
  readonly line: number | undefined

  constructor({ keyFields, headerLine }: ReadOptions) {
    this.key = keyFields.length > 0 ? keyFields : [KEY_COLUMN]
    this.line = headerLine
  }

  /** Whether the row can be the header. */
  areIn({ line, cells }: Row): boolean {
    if (line !== (this.line ?? line)) return false
    const names = new Set(cells.map(nameOf))
    return this.key.every((name) => names.has(lower(name)))
  }

  /**
   * A caption such as `Sorted by,sku` names the key too, and so does an entry with a value such as `ID` for Idaho. Throws if the
   * first row can be such a caption, with the header below it.
   */
  checkAreClear([first, ...rows]: readonly Row[]): void {
    if (first === undefined || first.cells.at(-1) === OWN_TITLE) return
    const known = new Set(['', ...first.cells.map(nameOf)])
    const rivals = rows.filter((row) => this.areIn(row) && row.cells.some((cell) => !known.has(nameOf(cell))))
    const other = rivals.find(
      (rival) => this.#isSetApart(rival, [first, ...rows]) || this.#mayBeCaption(first.cells, rival.cells),
    )
    if (other === undefined) return
    const problem = `this row and line ${first.line} both name the key, and either can be the header`
    throw faultAt(other.line, `${problem}: give --header-line ${first.line} or --header-line ${other.line}`)
  }

  /** Whether the rival follows a blank line: as the second row, or with the key's title where a key would be. */
  #isSetApart(rival: Row, rows: readonly Row[]): boolean {
    const [first, before] = [rows[0] as Row, rows[rows.indexOf(rival) - 1] as Row]
    if (rival.line === before.line + linesIn(before.cells)) return false
    const isTitle = (cell = ''): boolean => nameOf(cell) === lower(this.key[0] as string)
    return before === first || isTitle(rival.cells[first.cells.findIndex((cell) => isTitle(cell))])
  }

  /** Whether the cells of the first row can be a caption above those of the rival. */
  #mayBeCaption(first: readonly string[], rival: readonly string[]): boolean {
    const title = this.key[0] as string
    const names = first.map(nameOf).filter((name) => name !== '')
    const isShort = names.length <= 2
    if (isShort && names.includes(KEY_COLUMN) && names.includes(VALUE_COLUMN)) return false
    const leads = names[0] === lower(title)
    // The title by itself, or as the value of a label above a row that begins with it.
    if (names.length === 1 || (!leads && nameOf(rival[0] ?? '') === lower(title))) return true
    if (hasData(rival)) return false
    if (hasData(first) || !leads) return true
    // The title as a label. If only this row has the user's spelling, it is the header.
    return isShort && (first[0] !== title || rival.some((cell) => columnOf(cell).name.trim() === title))
  }
}

/** Whether a cell is a number, a date or a mail address, which a title seldom is. */
export function hasData(cells: readonly string[]): boolean {
  return cells.some((cell) => /\S@\S/.test(cell) || (/\d/.test(cell) && !/\p{L}/u.test(cell)))
}

function nameOf(title: string): string {
  return lower(columnOf(title).name)
}

export function lower(name: string): string {
  return name.trim().toLowerCase()
}

/** Chooses the delimiter that gives the header the most cells. */
export async function formOf(head: string, titles: Titles, isDump: boolean): Promise<CsvForm> {
  const readings: { readonly form: CsvForm; readonly cells: number; readonly table: readonly Row[] }[] = []
  const failures: unknown[] = []
  let widest: Row | undefined
  for (const delimiter of DELIMITERS) {
    const form = { delimiter, isSpaced: false, hasEscapes: isDump && !head.trimStart().startsWith('"'), width: 1 }
    const { rows, failure } = await firstRows(head, form, Math.max(ROWS_ABOVE, titles.line ?? 0))
    if (failure !== undefined) failures.push(failure)
    const begin = rows.findIndex((row) => titles.areIn(row))
    const found = rows[begin]?.cells
    if (found !== undefined) {
      const table = rows.slice(begin)
      const isSpaced = found.length > 1 && found.slice(1).every((title) => title.startsWith(' '))
      readings.push({ form: { ...form, isSpaced, width: medianWidthOf(table) }, cells: found.length, table })
    }
    for (const row of rows)
      if (row.line === (titles.line ?? row.line) && row.cells.length > (widest?.cells.length ?? 0)) widest = row
  }
  const [best] = readings.toSorted((a, b) => b.cells - a.cells)
  if (best !== undefined) {
    // A caption of one cell reads the same with each delimiter.
    for (const { cells, table } of readings)
      if (cells === best.cells) titles.checkAreClear(table.filter((row) => !isBlank(row)))
    return best.form
  }
  refuseDump(head)
  const json = head.search(/^[[{]\s*["{]/m)
  if (json > 0)
    throw faultAt(
      1,
      `this is no JSON, which begins in line ${newlinesIn(head.slice(0, json)) + 1}: remove the lines above that`,
    )
  if (widest === undefined && failures.length === DELIMITERS.length) throw failures[0]
  const there = widest?.cells.map((cell) => shown(cell)).join(', ') ?? 'nothing'
  const wanted = titles.key.map((name) => shown(name)).join(' and ')
  const remedy = titles.line === undefined ? 'Add a header if there is none' : 'Check --header-line'
  throw faultAt(
    widest?.line ?? titles.line ?? 1,
    `no column has the title ${wanted}. ${remedy}, or name the column with the key by --key; found: ${there}`,
  )
}

function medianWidthOf(rows: readonly Row[]): number {
  return rows.map(({ cells }) => cells.length).toSorted((a, b) => a - b)[Math.floor(rows.length / 2)] ?? 1
}

async function firstRows(
  head: string,
  form: CsvForm,
  count: number,
): Promise<{ readonly rows: readonly Row[]; readonly failure?: unknown }> {
  const rows: Row[] = []
  const whole = head.slice(0, Math.max(head.lastIndexOf('\n'), head.lastIndexOf('\r')) + 1) || head
  try {
    for await (const batch of rowsOf([whole], form, Infinity)) {
      rows.push(...batch.slice(0, count - rows.length))
      if (rows.length === count) break
    }
  } catch (failure) {
    // With the wrong delimiter quotes can appear within cells, and the head can end within a cell.
    return { rows, failure }
  }
  return { rows }
}
