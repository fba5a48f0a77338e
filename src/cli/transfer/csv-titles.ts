/** What the header of a CSV file is recognized by. */
import { columnOf, KEY_COLUMN } from './csv-cells.ts'
import type { Row } from './csv-rows.ts'
import type { ReadOptions } from './incoming.ts'

/** The most rows before the header, unless its line is given. */
export const ROWS_ABOVE = 30

/** The columns that the header must contain, and its line if the user has given that. */
export class Titles {
  readonly key: readonly string[]
  readonly line: number | undefined
  readonly #names: readonly string[]

  constructor({ keyFields, headerLine }: ReadOptions) {
    this.key = keyFields.length > 0 ? keyFields : [KEY_COLUMN]
    this.line = headerLine
    this.#names = this.key.map(lower)
  }

  /** Whether the row names the key. It is asked of every row, so most cells are ruled out without being parsed. */
  areIn({ cells }: Row): boolean {
    return this.#names.every((name) => cells.some((cell) => lower(cell).startsWith(name) && nameOf(cell) === name))
  }

  canBeHeader(row: Row): boolean {
    return row.line === (this.line ?? row.line) && this.areIn(row)
  }

  /** The first cell that names a part of the key. */
  columnIn({ cells }: Row): number {
    return cells.findIndex((cell) => this.#names.includes(nameOf(cell)))
  }
}

export function nameOf(title: string): string {
  return lower(columnOf(title).name)
}

export function lower(name: string): string {
  return name.trim().toLowerCase()
}
