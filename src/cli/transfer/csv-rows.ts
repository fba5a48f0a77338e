/** Splits the text of a CSV file into rows, each with its line. */
import { Parser, type CsvError } from 'csv-parse'
import { QuorateError, withoutStack } from '../../core/base/errors.ts'
import { faultAt, newlinesIn, tooLong } from '../../runtime/system/text-file.ts'

/** The parser gets the text in small pieces, so that it stops soon after the last row that is wanted, or one that is refused. */
const PIECE = /.{1,4096}/gsu

export const IF_DUMP =
  "if PostgreSQL's COPY or MySQL has written the file as text, give --format dump, or export with COPY … (FORMAT csv, HEADER)"

export interface Row {
  readonly line: number
  readonly cells: readonly string[]
  readonly raw: string
}

/** The CSV dialect of a file. */
export interface CsvForm {
  readonly delimiter: string
  /** Whether a space follows each delimiter. */
  readonly isSpaced: boolean
  /** Whether it is the text of a database, without quoted titles. A quote is then an ordinary character. */
  readonly hasEscapes: boolean
  /** The number of cells that most rows are likely to have. It affects only the speed. */
  readonly width: number
}

export async function* rowsOf(
  text: AsyncIterable<string> | readonly string[],
  { delimiter, isSpaced, hasEscapes, width }: CsvForm,
  charsMax: number,
): AsyncGenerator<Row[]> {
  const parser = new Parser({
    delimiter,
    quote: !hasEscapes,
    ltrim: isSpaced,
    record_delimiter: ['\r\n', '\n', '\r'],
    relax_column_count: true,
    skip_empty_lines: true,
    raw: true,
    from: 2,
  })
  // The parser makes a costly error for each row of another width than its first, also where it accepts the row. So the first is
  // one of the usual width, which `from` leaves out, and not a line above the titles.
  parser.write(`-${delimiter.repeat(width - 1)}\n`)
  let rows: Row[] = []
  let line = 1
  /** Characters since the end of the last row. */
  let chars = 0
  parser.on('data', ({ record: cells, raw }: { readonly record: readonly string[]; readonly raw: string }) => {
    chars = 0
    const own = raw.replace(/^[\r\n]+/, '')
    line += raw.length - own.length
    rows.push({ line, cells, raw: own })
    line += linesIn(cells)
  })
  const ended = new Promise<void>((resolve, reject) => parser.once('end', resolve).once('error', reject))
  // The error also rejects the pending write of a piece.
  ended.catch(() => {})
  try {
    for await (const piece of inPieces(text)) {
      chars += piece.length
      await new Promise<void>((resolve, reject) => {
        withoutStack(() => parser.write(piece, (error) => (error ? reject(error) : resolve())))
      })
      if (chars > charsMax) throw tooLong(line, 'row', charsMax)
      const parsed = rows
      rows = []
      yield parsed
    }
    parser.end()
    await ended
  } catch (error) {
    yield rows
    if (error instanceof QuorateError) throw error
    const skipped = /^[\r\n]*/.exec(((error as CsvError)['raw'] as string | undefined) ?? '')?.[0].length ?? 0
    throw faultAt(line + skipped, problemOf(error as CsvError) + (delimiter === '\t' ? `; ${IF_DUMP}` : ''))
  }
  yield rows
}

async function* inPieces(text: AsyncIterable<string> | readonly string[]): AsyncGenerator<string> {
  for await (const part of text) yield* part.match(PIECE) ?? []
}

function problemOf({ code, message, raw }: CsvError): string {
  if (code === 'INVALID_OPENING_QUOTE' && /^[\r\n]*\uFEFF"/.test(String(raw)))
    return 'a byte-order mark precedes a quote, as where files were joined: import them one by one'
  if (code === 'CSV_QUOTE_NOT_CLOSED')
    return 'the file ends within a cell that has an opening quote, but no closing one'
  if (code === 'INVALID_OPENING_QUOTE') return 'an unquoted cell contains a quote: quote the cell, and double the quote'
  if (code === 'CSV_INVALID_CLOSING_QUOTE') return 'text follows the quote that ends a cell: write two quotes for one'
  return message.replaceAll(/\s+/g, ' ')
}

export function isBlank({ cells }: Row): boolean {
  return cells.every((cell) => cell.trim() === '')
}

/** The columns whose cells are not empty. */
export function filledIn({ cells }: Row): readonly number[] {
  return cells.map((_, at) => at).filter((at) => cells[at]?.trim() !== '')
}

/** Excel's line `sep=;`. */
export function namesDelimiter({ cells }: Row): boolean {
  return cells[0]?.startsWith('sep=') === true
}

export function linesIn(cells: readonly string[]): number {
  return cells.reduce((lines, cell) => lines + newlinesIn(cell), 1)
}
