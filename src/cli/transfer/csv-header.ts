/** Finds the header of a CSV file, and with it the dialect. It is the first row that names the key, so other rows can precede it. */
import { shown } from '../../core/base/shape.ts'
import { faultAt, newlinesIn } from '../../runtime/system/text-file.ts'
import { Body } from './csv-body.ts'
import { OWN_TITLE } from './csv-cells.ts'
import { entryAbove } from './csv-margins.ts'
import { isBlank, rowsOf, type CsvForm, type Row } from './csv-rows.ts'
import { ROWS_ABOVE, type Titles } from './csv-titles.ts'
import { refuseDump } from './other-stores.ts'

const DELIMITERS = [',', ';', '\t', '|'] as const
/** More than any caption has. */
const ROWS_PREVIEWED = 1000

/** The first rows of a file with one delimiter, from the header on. */
interface Reading {
  readonly form: CsvForm
  readonly header: Row
  readonly table: readonly Row[]
}

/** Throws if the file has no header, or one that is in doubt. */
export async function formOf(head: string, titles: Titles, isDump: boolean): Promise<CsvForm> {
  const readings: Reading[] = []
  const failures: unknown[] = []
  let widest: Row | undefined
  for (const delimiter of DELIMITERS) {
    const form = { delimiter, isSpaced: false, hasEscapes: isDump && !head.trimStart().startsWith('"'), width: 1 }
    const { rows, failure } = await firstRows(head, form, Math.max(ROWS_ABOVE, titles.line ?? 0))
    if (failure !== undefined) failures.push(failure)
    const begin = rows.findIndex((row) => titles.canBeHeader(row))
    const header = rows[begin]
    if (header !== undefined) {
      const table = rows.slice(begin)
      const isSpaced = header.cells.length > 1 && header.cells.slice(1).every((title) => title.startsWith(' '))
      readings.push({ form: { ...form, isSpaced, width: medianWidthOf(table) }, header, table })
    }
    for (const row of rows)
      if (row.line === (titles.line ?? row.line) && row.cells.length > (widest?.cells.length ?? 0)) widest = row
  }
  const best = bestOf(readings)
  if (best !== undefined) {
    // A caption of one cell reads the same with each delimiter.
    const forms = (best.header.cells.length === 1 ? readings : [best]).map(({ form }) => form)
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

/** Chooses the delimiter that gives the header the most cells. Throws if that header can be an entry such as `scopes,read|key|write`. */
function bestOf(readings: readonly Reading[]): Reading | undefined {
  const fromTop = readings.toSorted((a, b) => a.header.line - b.header.line)
  const own = fromTop.find(({ header }) => header.cells.includes(OWN_TITLE))
  const [best] = fromTop.toSorted((a, b) => b.header.cells.length - a.header.cells.length)
  if (own !== undefined || best === undefined) return own
  const { line } = best.header
  const rival = fromTop.find(
    ({ header, table }) =>
      header.line < line && table.some((row) => row.line === line && row.cells.length >= header.cells.length),
  )
  if (rival === undefined) return best
  throw faultAt(
    line,
    `this row and line ${rival.header.line} both name the key, with different separators. If this row is an entry, give --header-line ${rival.header.line}. If the rows above it are a caption, give --header-line ${line}`,
  )
}

/** Throws if the header is in doubt near the top, before any row is written as an entry. The first form is the chosen one. */
async function checkHeaderIsClear(head: string, forms: readonly CsvForm[], titles: Titles): Promise<void> {
  let doubt: Error | undefined
  for (const form of forms) {
    const rows = (await firstRows(head, form, ROWS_PREVIEWED)).rows.filter((row) => !isBlank(row))
    const at = rows.findIndex((row) => titles.canBeHeader(row))
    const header = rows[at]
    if (header === undefined) continue
    const [caption, below] = [rows.slice(0, at), rows.slice(at + 1)]
    const body = new Body({ caption, header }, titles)
    for (const row of below) body.kindOf(row)
    const entry =
      form === forms[0] && titles.line === undefined
        ? entryAbove({ caption, header, below }, titles.columnIn(header))
        : undefined
    if (entry !== undefined)
      doubt = faultAt(
        header.line,
        `this row names the key, but line ${entry.line} can be an entry. If the rows above it are a caption, give --header-line ${header.line}. Otherwise add a header in the first line, or move it there`,
      )
  }
  if (doubt !== undefined) throw doubt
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
