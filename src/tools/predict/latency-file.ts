/** Latencies from the text of a file: a profile in JSON, or what was measured, in JSON or as columns. */
import { parse } from 'csv-parse/sync'
import { invalid, withoutStack } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import { isLatency, millisecondsOf } from './latency-cell.ts'
import { latenciesOfRows, type Row, type TableOptions } from './latency-table.ts'
import type { Latencies, ReplicaLatencies } from './latencies.ts'
import { parseProfile } from './profile-file.ts'
import { ROW_CHARS_MAX, ROWS_MAX } from './file-limits.ts'

/** The first rows decide the column separator. */
const SAMPLE_ROWS = 1_000
const LENIENT = { record_delimiter: '\n', trim: true, relax_quotes: true, relax_column_count: true } as const
const FILLED = /[^\s;,]/
const SEPARATORS = [';', '\t', ','] as const
/** As in the title `Latency, ms`. */
const UNIT_BEHIND = /,\s*[nuµμm]?s(?:ec)?$/i

/**
 * Latencies from a text in one of these forms:
 *
 * - JSON that `parseProfile` takes; `name` picks a profile;
 * - a JSON list of measured latencies, or of objects with a field for each;
 * - a column of measured latencies, or several with titles, separated by commas, semicolons or tabs.
 *
 * Numbers without a unit are milliseconds. One column is taken for round trips to a replica, and so is one with the title
 * `latency`. `write` and `read` are the round trips of writes and reads, and `w`, `a`, `r` and `s` are legs. A summary or a histogram
 * is refused.
 *
 * @throws QuorateError `QUORATE_INVALID_OPTION` with the line or the field, and the reason.
 */
export function parseLatencies(text: string, name?: string): Latencies | readonly ReplicaLatencies[] {
  return readLatencies(text, name, {})
}

/** @internal As `parseLatencies`, with what flags say about a table. */
export function readLatencies(
  text: string,
  name: string | undefined,
  options: TableOptions,
): Latencies | readonly ReplicaLatencies[] {
  const isJson = /^\s*[[{]/.test(text)
  const given = isJson ? jsonOf(text) : undefined
  if (isJson && !isMeasured(given)) return parseProfile(given, name)
  if (name !== undefined) throw invalid(`the file has no profiles by name, and ${JSON.stringify(name)} is asked for`)
  return latenciesOfRows(isJson ? rowsOfList(given as readonly unknown[]) : rowsOfText(text, options), options)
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
  return typeof cell === 'string' ? cell.trim() : shown(cell)
}

function isObject(item: unknown): item is Readonly<Record<string, unknown>> {
  return typeof item === 'object' && item !== null && !Array.isArray(item)
}

function rowsOfText(text: string, { decimal }: TableOptions): Row[] {
  const lines = text.split(/\r\n?|\n/, ROWS_MAX + 3)
  if (lines.length > ROWS_MAX + 2)
    throw invalid(`the file has more than ${ROWS_MAX} rows, which is the limit: keep a sample`)
  const long = lines.findIndex((row) => row.length > ROW_CHARS_MAX)
  if (long >= 0)
    throw invalid(`line ${long + 1}: the row has more than ${ROW_CHARS_MAX} characters, which is the limit`)
  // Spreadsheets may name the separator in a first line of its own.
  const declared = /^"?sep=(.)"?$/.exec(lines[0]?.trim() ?? '')?.[1]
  const delimiter = declared ?? separatorIn(lines, decimal !== undefined) ?? '\0'
  const rows: Row[] = []
  const take = (cells: string[], { lines: line }: { readonly lines: number }): null => {
    const isFilled = cells.some((cell) => FILLED.test(cell)) && (line > 1 || declared === undefined)
    if (isFilled) rows.push({ place: `line ${line}`, cells })
    return null
  }
  try {
    // The parser makes an error for each row of another width than the first, also where it accepts the row.
    withoutStack(() =>
      parse(lines.map((row) => (FILLED.test(row) ? row : '')).join('\n'), {
        ...LENIENT,
        skip_empty_lines: true,
        delimiter,
        on_record: take,
      }),
    )
  } catch (error) {
    throw invalid(
      `after ${rows.at(-1)?.place ?? 'line 0'}: ${(error as Error).message.replace(/:.*/s, '').toLowerCase()}`,
    )
  }
  return rows
}

/**
 * The column separator, if there are several columns. Throws if a comma or a space could be one, or part of a number.
 *
 * @param areNumbers whether a flag has said how the file writes its numbers
 */
function separatorIn(lines: readonly string[], areNumbers: boolean): string | undefined {
  const sample = lines.filter((row) => FILLED.test(row)).slice(0, SAMPLE_ROWS)
  // What stands above the title of a single column says nothing about it.
  const begin = sample.findIndex((row) => isLatency(row.trim()))
  const isTitled = begin > 0 && !/[;\t,]/.test((sample[begin - 1] as string).replace(UNIT_BEHIND, ''))
  const rows = isTitled ? sample.slice(begin) : sample
  const bare = rows.map((row) =>
    row
      .replaceAll(/"[^"]*"/g, '')
      .replace(UNIT_BEHIND, '')
      .trim(),
  )
  const separator = SEPARATORS.find((one) => bare.some((row) => row.includes(one)))
  const isOneNumber = (row: string): boolean =>
    !/^\d{10}/.test(row) && (millisecondsOf(row, ',') !== undefined || ((areNumbers || isTitled) && isLatency(row)))
  if (separator !== undefined && (separator !== ',' || !bare.every((row) => !row.includes(',') || isOneNumber(row))))
    return separator
  const doubtful =
    !isTitled && rows.every((row) => /^\s*\d+,\d+\s*$/.test(row))
      ? rows[0]
      : rows.find((row) => /\d +\d/.test(row) && !/[^\s\d.,:+-]/.test(row))
  if (doubtful === undefined || (areNumbers && isLatency(doubtful.trim()))) return undefined
  const [mark, remedy] = doubtful.trim().includes(' ')
    ? ['a space', 'separate them by commas, semicolons or tabs']
    : ['a comma', 'give them titles']
  const or = isLatency(doubtful.trim()) ? '. If each row is one number, name its decimal mark with --decimal' : ''
  throw invalid(
    `line ${lines.indexOf(doubtful) + 1}: ${shown(doubtful)} has ${mark} between digits. If those are columns, ${remedy}${or}`,
  )
}
