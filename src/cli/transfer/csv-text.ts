/** Writes entries as CSV rows for spreadsheets, with one column for each field of the first entries. */
import { valueText } from '../../http/json/json-text.ts'
import {
  COLUMNS_MAX,
  guarded,
  KEY_COLUMN,
  OWN_TITLE,
  titleOf,
  VALUE_COLUMN,
  type CellKind,
  type Column,
} from './csv-cells.ts'
import { isJson } from './json-lines.ts'
import type { Form, OutgoingVersion } from './outgoing.ts'
import { entryCount } from '../terminal/progress.ts'

type Fields = Readonly<Record<string, unknown>>

/** Other names would be read as something else, or be changed by a spreadsheet. */
const TITLE = /^[\p{L}_](?:[\p{L}\p{N}_ .-]*[\p{L}\p{N}_])?$/u

/** The number of entries that determine the columns. */
const SAMPLE_ENTRIES = 200
/** The key and the rest have a column too. */
const FIELD_COLUMNS_MAX = COLUMNS_MAX - 2

export class CsvText implements Form {
  #sample: { readonly key: string; readonly value: unknown }[] = []
  #rows: Rows | undefined
  #simplified = 0

  get remark(): string | undefined {
    if (this.#simplified === 0) return undefined
    const what = `siblings, expiry times, or types that CSV cannot hold, of ${entryCount(this.#simplified)}`
    return `Not in the file: ${what}. Lines of JSON (--format jsonl) hold everything.`
  }

  /** Of siblings it writes the one with the highest rank, as a map reads it. */
  add(key: string, versions: readonly OutgoingVersion[]): string {
    const { value, expiresAt } = versions.at(-1) as OutgoingVersion
    if (versions.length > 1 || expiresAt !== undefined || !isJson(value)) this.#simplified++
    if (this.#rows !== undefined) return this.#rows.row(key, value)
    this.#sample.push({ key, value })
    return this.#sample.length < SAMPLE_ENTRIES ? '' : this.#begin()
  }

  end(): string {
    return this.#rows === undefined ? this.#begin() : ''
  }

  #begin(): string {
    const rows = new Rows(this.#sample.map(({ value }) => value))
    this.#rows = rows
    const text = rows.titles + this.#sample.map(({ key, value }) => rows.row(key, value)).join('')
    this.#sample = []
    return text
  }
}

class Rows {
  readonly #columns: readonly Column[]
  /** Whether the column holds whole values instead of their fields. */
  readonly #isBare: boolean

  constructor(sample: readonly unknown[]) {
    this.#isBare = sample.length > 0 && !sample.some(isObject)
    this.#columns = this.#isBare ? [{ name: VALUE_COLUMN, kind: kindOf(sample) }] : columnsOf(sample.filter(isObject))
  }

  /** Begins with a byte-order mark: without one, Excel takes UTF-8 for a code page. */
  get titles(): string {
    return `\uFEFF${rowOf([KEY_COLUMN, ...this.#columns.map(titleOf), OWN_TITLE])}`
  }

  row(key: string, value: unknown): string {
    const fields = this.#isBare ? { [VALUE_COLUMN]: value } : isObject(value) ? value : undefined
    const cells = this.#columns.map(({ name, kind }) => {
      return fields !== undefined && Object.hasOwn(fields, name) ? cellOf(fields[name], kind) : ''
    })
    return rowOf([guarded(key), ...cells, this.#restOf(value, fields, cells)])
  }

  /** The cell of the `*` column. */
  #restOf(value: unknown, fields: Fields | undefined, cells: readonly string[]): string {
    if (fields === undefined) return valueText(value)
    if (this.#isBare) return cells[0] === '' ? valueText(value) : ''
    const placed = new Set(this.#columns.filter((_, at) => cells[at] !== '').map(({ name }) => name))
    const rest = Object.entries(fields).filter(([name]) => !placed.has(name))
    return rest.length === 0 ? '' : valueText(Object.fromEntries(rest))
  }
}

function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype
}

function columnsOf(objects: readonly Fields[]): readonly Column[] {
  const names = new Map<string, string>()
  for (const object of objects) {
    for (const name of Object.keys(object)) {
      const lower = name.toLowerCase()
      if (TITLE.test(name) && lower !== KEY_COLUMN && !names.has(lower)) names.set(lower, name)
    }
  }
  const columns = [...names.values()].slice(0, FIELD_COLUMNS_MAX).map((name): Column => {
    return { name, kind: kindOf(objects.filter((object) => Object.hasOwn(object, name)).map((object) => object[name])) }
  })
  return columns.length === 1 && columns[0]?.name === VALUE_COLUMN ? [] : columns
}

function kindOf(values: readonly unknown[]): CellKind {
  if (values.every((value) => typeof value === 'string')) return 'text'
  return values.every((value) => typeof value === 'number') ? 'number' : 'json'
}

/** Empty for a value that the column cannot hold. */
function cellOf(value: unknown, kind: CellKind): string {
  if (kind === 'json') return valueText(value)
  if (kind === 'number') return typeof value === 'number' && Number.isFinite(value) ? String(value) : ''
  // Spreadsheets turn other line ends into `\n`. Those that expect semicolons begin a row at each, in spite of the quotes.
  return typeof value === 'string' && !/\r|\n *(?:[=+@]|-\S)/.test(value) ? guarded(value) : ''
}

function rowOf(cells: readonly string[]): string {
  return `${cells.map((cell) => (/[",;\n\r\t]|^\s|\s$/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell)).join(',')}\n`
}
