/** Finds the header of a CSV file, and with it the dialect. It is the first row that names the key, so other rows can precede it. */
import { shown } from '../../core/base/shape.ts'
import { faultAt, newlinesIn } from '../../runtime/system/text-file.ts'
import { columnOf, KEY_COLUMN, OWN_TITLE } from './csv-cells.ts'
import { isBlank, linesIn, rowsOf, type CsvForm, type Row } from './csv-rows.ts'
import type { ReadOptions } from './incoming.ts'
import { refuseDump } from './other-stores.ts'

const DELIMITERS = [',', ';', '\t', '|'] as const
/** The most rows before the header. */
const ROWS_ABOVE = 30

/** The columns that the header must contain. */
export class Titles {
  readonly key: readonly string[]

  constructor({ keyFields }: ReadOptions) {
    this.key = keyFields.length > 0 ? keyFields : [KEY_COLUMN]
  }

  areIn(cells: readonly string[]): boolean {
    const names = new Set(cells.map(nameOf))
    return this.key.every((name) => names.has(lower(name)))
  }

  /**
   * A caption such as `Sorted by,sku` names the key too. Throws if other titles that do so follow a blank line: as the next row, or
   * with the key's title where a key would be. Elsewhere such a cell is an ordinary value, as `ID` is for Idaho.
   */
  checkAreClear([header, ...rows]: readonly Row[]): void {
    if (header === undefined || header.cells.at(-1) === OWN_TITLE) return
    const names = header.cells.map(nameOf)
    const known = new Set(['', ...names])
    const keyAt = names.indexOf(lower(this.key[0] as string))
    const other = rows.find(({ line, cells }, at) => {
      const before = rows[at - 1] ?? header
      if (line === before.line + linesIn(before.cells) || !this.areIn(cells)) return false
      const isPlaced = before === header || nameOf(cells[keyAt] ?? '') === names[keyAt]
      return isPlaced && cells.some((cell) => !known.has(nameOf(cell)))
    })
    if (other === undefined) return
    const problem = `this row and line ${header.line} both name the key, and either can be the header`
    const remedy =
      'if this is an entry, remove the blank line before it; if it has the titles, remove the caption above'
    throw faultAt(other.line, `${problem}: ${remedy}`)
  }
}

function nameOf(title: string): string {
  return lower(columnOf(title).name)
}

export function lower(name: string): string {
  return name.trim().toLowerCase()
}

/** Chooses the delimiter that gives the header the most cells. */
export async function formOf(head: string, titles: Titles, isDump: boolean): Promise<CsvForm> {
  let best: { readonly form: CsvForm; readonly cells: number; readonly table: readonly Row[] } | undefined
  let widest: Row | undefined
  for (const delimiter of DELIMITERS) {
    const form = { delimiter, isSpaced: false, hasEscapes: isDump && !head.trimStart().startsWith('"'), width: 1 }
    const rows = await firstRows(head, form)
    const begin = rows.findIndex(({ cells }) => titles.areIn(cells))
    const table = begin < 0 ? [] : rows.slice(begin)
    const found = table[0]?.cells ?? []
    if (found.length > (best?.cells ?? 0)) {
      const isSpaced = found.length > 1 && found.slice(1).every((title) => title.startsWith(' '))
      best = { form: { ...form, isSpaced, width: medianWidthOf(table) }, cells: found.length, table }
    }
    for (const row of rows) if (row.cells.length > (widest?.cells.length ?? 0)) widest = row
  }
  if (best !== undefined) {
    titles.checkAreClear(best.table.filter((row) => !isBlank(row)))
    return best.form
  }
  refuseDump(head)
  const json = head.search(/^[[{]\s*["{]/m)
  if (json > 0)
    throw faultAt(
      1,
      `this is no JSON, which begins in line ${newlinesIn(head.slice(0, json)) + 1}: remove the lines above that`,
    )
  const there = widest?.cells.map((cell) => shown(cell)).join(', ') ?? 'nothing'
  const wanted = titles.key.map((name) => shown(name)).join(' and ')
  throw faultAt(
    widest?.line ?? 1,
    `no column has the title ${wanted}. Add a header if there is none, or name the column with the key by --key; found: ${there}`,
  )
}

function medianWidthOf(rows: readonly Row[]): number {
  return rows.map(({ cells }) => cells.length).toSorted((a, b) => a - b)[Math.floor(rows.length / 2)] ?? 1
}

async function firstRows(head: string, form: CsvForm): Promise<readonly Row[]> {
  const rows: Row[] = []
  const whole = head.slice(0, Math.max(head.lastIndexOf('\n'), head.lastIndexOf('\r')) + 1) || head
  try {
    for await (const batch of rowsOf([whole], form, Infinity)) {
      rows.push(...batch.slice(0, ROWS_ABOVE - rows.length))
      if (rows.length === ROWS_ABOVE) break
    }
  } catch {
    // With the wrong delimiter quotes can appear within cells, and the head can end within a cell.
  }
  return rows
}
