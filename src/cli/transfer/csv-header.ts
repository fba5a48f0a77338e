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
    const names = new Set(cells.map((cell) => lower(columnOf(cell).name)))
    return this.key.every((name) => names.has(lower(name)))
  }

  /** A caption such as `Sorted by,sku` names the key too. Throws if a later block of rows begins with other titles that do. */
  checkAreClear(rows: readonly Row[]): void {
    const filled = rows.filter((row) => !isBlank(row))
    const header = filled.find(({ cells }) => this.areIn(cells))
    if (header === undefined || header.cells.at(-1) === OWN_TITLE) return
    const known = new Set(header.cells.map(lower))
    const other = filled.find(({ line, cells }, at) => {
      const beginsBlock = line > header.line && !follows(filled, at) && follows(filled, at + 1)
      return beginsBlock && this.areIn(cells) && cells.some((cell) => cell.trim() !== '' && !known.has(lower(cell)))
    })
    if (other === undefined) return
    const remedy = 'remove the lines above it if it has the titles, and otherwise the blank line before it'
    throw faultAt(
      other.line,
      `this row and line ${header.line} both name the key, and either can be the header: ${remedy}`,
    )
  }
}

/** Whether this row begins in the line after the one before it. */
function follows(rows: readonly Row[], at: number): boolean {
  const [before, row] = [rows[at - 1], rows[at]]
  return before !== undefined && row?.line === before.line + linesIn(before.cells)
}

export function lower(name: string): string {
  return name.trim().toLowerCase()
}

/** Chooses the delimiter that gives the header the most cells. */
export async function formOf(head: string, titles: Titles, isDump: boolean): Promise<CsvForm> {
  let best: { readonly form: CsvForm; readonly cells: number; readonly rows: readonly Row[] } | undefined
  let widest: Row | undefined
  for (const delimiter of DELIMITERS) {
    const form = { delimiter, isSpaced: false, hasEscapes: isDump && !head.trimStart().startsWith('"'), width: 1 }
    const rows = await firstRows(head, form)
    const found = rows.find(({ cells }) => titles.areIn(cells))?.cells ?? []
    if (found.length > (best?.cells ?? 0)) {
      const isSpaced = found.length > 1 && found.slice(1).every((title) => title.startsWith(' '))
      best = { form: { ...form, isSpaced, width: rows.at(-1)?.cells.length ?? 1 }, cells: found.length, rows }
    }
    for (const row of rows) if (row.cells.length > (widest?.cells.length ?? 0)) widest = row
  }
  if (best !== undefined) {
    titles.checkAreClear(best.rows)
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
