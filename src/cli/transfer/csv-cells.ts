/**
 * The encoding of values in CSV cells, for export and import.
 *
 * Cells are strings, unless the column's title ends with `:number` or `:json`. The column `*` holds, as JSON, whatever
 * has no cell of its own: an object with further fields, or a whole value.
 */

export type CellKind = 'text' | 'number' | 'json'

export interface Column {
  readonly name: string
  readonly kind: CellKind
}

export const KEY_COLUMN = 'key'
/** If this is the only column beside the key, its cells are the values, and not fields of objects. */
export const VALUE_COLUMN = 'value'
export const REST_COLUMN = '*'
/** The last title of a file that `quorate export` has written. */
export const OWN_TITLE: string = `${REST_COLUMN}:json`
/** As in spreadsheets. */
export const COLUMNS_MAX = 16_384

export function titleOf({ name, kind }: Column): string {
  return kind === 'text' ? name : `${name}:${kind}`
}

export function columnOf(title: string): Column {
  const [, name = title, kind = 'text'] = /^(.*):(text|number|json)$/.exec(title) ?? []
  return { name: name.trim(), kind: kind as CellKind }
}

/**
 * Spreadsheets read a cell that begins with one of these as a formula, and some skip white space first. A leading apostrophe
 * escapes it, and is itself escaped by another.
 */
const FORMULA = /^'*(?:\t|\s*[=+\-@])/

export function guarded(text: string): string {
  return FORMULA.test(text) ? `'${text}` : text
}

export function unguarded(cell: string): string {
  return cell.startsWith("'") && FORMULA.test(cell) ? cell.slice(1) : cell
}
