/** Latencies from the text of a file: a profile in JSON, or what was measured, in JSON or as columns. */
import { parse } from 'csv-parse/sync'
import { invalid, withoutStack } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import { latenciesOfRows, type OnColumn, type Row } from './latency-table.ts'
import type { Latencies, ReplicaLatencies } from './latencies.ts'
import { parseProfile } from './profile-file.ts'
import { ROW_CHARS_MAX, ROWS_MAX } from './file-limits.ts'

/** The first rows decide the column separator. */
const SAMPLE_ROWS = 1_000
const LENIENT = { record_delimiter: '\n', trim: true, relax_quotes: true, relax_column_count: true } as const
const SEPARATORS = [';', '\t', ','] as const
/** More digits in front are seconds since 1970, in a column of their own. */
const DECIMAL_COMMA = /^"?[+-]?(?:\d{1,8}|\d{1,3}(?:[.'’ \u00a0\u202f]\d{3})+),\d+(?:e[+-]?\d+)?\s*[a-zµμ]*"?$/i
/** As in the title `Latency, ms`. */
const UNIT_BEHIND = /,\s*[nuµμm]?s(?:ec)?$/i

/**
 * Latencies from a text in one of these forms:
 *
 * - JSON that `parseProfile` takes; `name` picks a profile;
 * - a JSON list of measured latencies, or of objects with a field for each;
 * - a column of measured latencies, or several with titles, separated by commas, semicolons or tabs.
 *
 * Numbers without a unit are milliseconds. One column is taken for round trips to a replica, `write` and `read` for
 * those of writes and reads; `w`, `a`, `r` and `s` are legs.
 *
 * @throws QuorateError `QUORATE_INVALID_OPTION` with the line or the field, and the reason.
 */
export function parseLatencies(text: string, name?: string): Latencies | readonly ReplicaLatencies[] {
  return readLatencies(text, name, () => {})
}

/** @internal As `parseLatencies`, and reports the columns that it takes. */
export function readLatencies(
  text: string,
  name: string | undefined,
  onColumn: OnColumn,
): Latencies | readonly ReplicaLatencies[] {
  const isJson = /^\s*[[{]/.test(text)
  const given = isJson ? jsonOf(text) : undefined
  if (isJson && !isMeasured(given)) return parseProfile(given, name)
  if (name !== undefined) throw invalid(`the file has no profiles by name, and ${JSON.stringify(name)} is asked for`)
  return latenciesOfRows(isJson ? rowsOfList(given as readonly unknown[]) : rowsOfText(text), onColumn)
}

function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch (error) {
    throw invalid(`the text is not valid JSON: ${(error as Error).message.replaceAll(/\s+/g, ' ')}`)
  }
}

/** Profiles of replicas are a list too, of objects that have distributions in them. */
function isMeasured(given: unknown): boolean {
  if (!Array.isArray(given) || given.length === 0) return false
  const [first] = given as readonly unknown[]
  if (typeof first !== 'object' || first === null) return true
  return !Object.values(first).some((field) => typeof field === 'object' && field !== null)
}

/** Each item gets a cell for every field of any item, which is quadratic if they share none. */
const CELLS_PER_FIELD_MAX = 32

function rowsOfList(list: readonly unknown[]): Row[] {
  if (list.length > ROWS_MAX)
    throw invalid(`the list has more than ${ROWS_MAX} items, which is the limit: keep a sample`)
  const fields = list.flatMap((item) => (isObject(item) ? Object.keys(item) : []))
  const titles = [...new Set(fields)]
  if (titles.length * list.length > CELLS_PER_FIELD_MAX * (fields.length + list.length))
    throw invalid(`the items of the list have ${titles.length} different fields: give them the same ones`)
  const rows = list.map((item, at): Row => {
    const cells = isObject(item) ? titles.map((title) => item[title]) : Array.isArray(item) ? item : [item]
    return { place: `item ${at + 1}`, cells: cells.map(cellText) }
  })
  return titles.length === 0 ? rows : [{ place: 'the names', cells: titles }, ...rows]
}

function cellText(cell: unknown): string {
  if (cell === undefined || cell === null) return ''
  return typeof cell === 'string' ? cell : shown(cell)
}

function isObject(item: unknown): item is Readonly<Record<string, unknown>> {
  return typeof item === 'object' && item !== null && !Array.isArray(item)
}

function rowsOfText(text: string): Row[] {
  const filled: { readonly place: string; readonly row: string }[] = []
  let [line, declared] = [0, undefined as string | undefined]
  for (const [, row = ''] of text.matchAll(/([^\r\n]*)(?:\r\n?|\n|$)/g)) {
    const place = `line ${++line}`
    if (row.length > ROW_CHARS_MAX)
      throw invalid(`${place}: the row has more than ${ROW_CHARS_MAX} characters, which is the limit`)
    if (line > ROWS_MAX + 1)
      throw invalid(`${place}: the file has more than ${ROWS_MAX} rows, which is the limit: keep a sample`)
    // Spreadsheets may name the separator in a first line of its own.
    if (line === 1) declared = /^"?sep=(.)"?$/.exec(row.trim())?.[1]
    if (/[^\s;,]/.test(row) && (line > 1 || declared === undefined)) filled.push({ place, row })
  }
  const separator = declared ?? separatorIn(filled.slice(0, SAMPLE_ROWS).map(({ row }) => row)) ?? '\0'
  const places = filled.map(({ place }) => place)
  const table = filled.map(({ row }) => row).join('\n')
  const rows: Row[] = []
  const take = (cells: string[]): null => {
    rows.push({ place: places[line] as string, cells })
    line += cells.join().split('\n').length
    return null
  }
  line = 0
  try {
    // The parser makes an error for each row of another width than the first, also where it accepts the row.
    withoutStack(() => parse(table, { ...LENIENT, delimiter: separator, on_record: take }))
  } catch (error) {
    throw invalid(`${places[line]}: ${(error as Error).message.replace(/:.*/s, '').toLowerCase()}`)
  }
  return rows
}

/**
 * The column separator, if there are several columns. Commas are decimals where each row has at most one, between
 * digits, unless the titles have one too or the rows begin with times.
 */
function separatorIn(rows: readonly string[]): string | undefined {
  const separator = SEPARATORS.find((one) => rows.some((row) => widthOf(row, one) > 1))
  if (separator !== ',') return separator
  const others = rows.filter((row) => row.replace(UNIT_BEHIND, '').includes(',') && !DECIMAL_COMMA.test(row.trim()))
  return others.length === 0 ? undefined : ','
}

function widthOf(row: string, delimiter: string): number {
  try {
    return row.includes(delimiter) ? (parse(row, { ...LENIENT, delimiter })[0]?.length ?? 0) : 1
  } catch {
    return 1
  }
}
