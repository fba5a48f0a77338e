/** Finds the header of a CSV file, and with it the dialect. It is the first row that names the key, so other rows can precede it. */
import { shown } from '../../core/base/shape.ts'
import { faultAt, newlinesIn } from '../../runtime/system/text-file.ts'
import { Body } from './csv-body.ts'
import { isBlank, namesDelimiter, rowsOf, type CsvForm, type Row } from './csv-rows.ts'
import { ROWS_ABOVE, type Titles } from './csv-titles.ts'
import { refuseDump } from './other-stores.ts'

const DELIMITERS = [',', ';', '\t', '|'] as const
/** More than any caption has. */
const ROWS_PREVIEWED = 1000

/** Chooses the delimiter that gives the header the most cells. */
export async function formOf(head: string, titles: Titles, isDump: boolean): Promise<CsvForm> {
  const readings: { readonly form: CsvForm; readonly cells: number }[] = []
  const failures: unknown[] = []
  let widest: Row | undefined
  for (const delimiter of DELIMITERS) {
    const form = { delimiter, isSpaced: false, hasEscapes: isDump && !head.trimStart().startsWith('"'), width: 1 }
    const { rows, failure } = await firstRows(head, form, Math.max(ROWS_ABOVE, titles.line ?? 0))
    if (failure !== undefined) failures.push(failure)
    const begin = rows.findIndex((row) => titles.canBeHeader(row))
    const found = rows[begin]?.cells
    if (found !== undefined) {
      const table = rows.slice(begin)
      const isSpaced = found.length > 1 && found.slice(1).every((title) => title.startsWith(' '))
      readings.push({ form: { ...form, isSpaced, width: medianWidthOf(table) }, cells: found.length })
    }
    for (const row of rows)
      if (row.line === (titles.line ?? row.line) && row.cells.length > (widest?.cells.length ?? 0)) widest = row
  }
  const [best] = readings.toSorted((a, b) => b.cells - a.cells)
  if (best !== undefined) {
    // A caption of one cell reads the same with each delimiter.
    const forms = readings.filter(({ cells }) => cells === best.cells).map(({ form }) => form)
    await checkHeaderIsClear(head, forms, titles)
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

/** Throws if the header is in doubt near the top, before any row is written as an entry. The first form is the chosen one. */
async function checkHeaderIsClear(head: string, forms: readonly CsvForm[], titles: Titles): Promise<void> {
  let inList: Row | undefined
  for (const form of forms) {
    const rows = (await firstRows(head, form, ROWS_PREVIEWED)).rows.filter((row) => !isBlank(row))
    const at = rows.findIndex((row) => titles.canBeHeader(row))
    const [above, header] = [rows[at - 1], rows[at]]
    if (header === undefined) continue
    const body = new Body({ caption: rows.slice(0, at), header, isPreview: true }, titles)
    for (const row of rows.slice(at + 1)) body.kindOf(row)
    if (form === forms[0] && above?.line === header.line - 1 && [above, header].every(isWord)) inList = header
  }
  if (inList === undefined || titles.line !== undefined) return
  throw faultAt(
    inList.line,
    `this row can be the header, or an entry of a list without one: give --header-line ${inList.line}, or add a header above the list`,
  )
}

function isWord(row: Row): boolean {
  return row.cells.length === 1 && !namesDelimiter(row)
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
