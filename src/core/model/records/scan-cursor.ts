/**
 * The position of a scan over all records of several keyspaces, which are read page by page while the replica serves.
 * The owner numbers the pages, requests one at a time, and reports each result with `advance` or `retry`.
 */
import { compareKeys } from '../../base/key-order.ts'
import type { RecordWrite } from './record.ts'

export interface PageRequest {
  readonly id: number
  readonly keyspace: number
  readonly after: string
}

export interface RecordPage {
  readonly entries: readonly RecordWrite[]
  /** Keys in the same range whose records cannot be read, in key order. */
  readonly damaged?: readonly string[]
  /** Whether the keyspace has no further records. */
  readonly done: boolean
}

export class ScanCursor {
  /** Keyspaces that are not fully scanned. The last one is being scanned. */
  readonly #keyspaces: number[]
  #after = ''
  /** The id of the request for a page, which is never 0; 0 while none is under way. */
  #page = 0

  constructor(keyspaces: Iterable<number>) {
    this.#keyspaces = [...keyspaces]
  }

  /** The keyspace that is being scanned; `undefined` at the end of the scan. */
  get keyspace(): number | undefined {
    return this.#keyspaces.at(-1)
  }

  get isWaiting(): boolean {
    return this.#page !== 0
  }

  /** Whether this page was requested last and has not arrived. */
  expects(id: number): boolean {
    return this.#page === id && id !== 0
  }

  /** Requests the next page under this id. Returns `undefined` while one is requested, and at the end. */
  request(id: number): PageRequest | undefined {
    const { keyspace } = this
    if (keyspace === undefined || this.isWaiting) return undefined
    this.#page = id
    return { id, keyspace, after: this.#after }
  }

  /** The requested page has arrived. */
  advance(page: RecordPage): void {
    this.#page = 0
    this.#after = page.done ? '' : (lastKeyOf(page) ?? this.#after)
    if (page.done) this.#keyspaces.pop()
  }

  /** The requested page could not be read, so the next request is for the same one. */
  retry(): void {
    this.#page = 0
  }

  /** Whether the scan has passed a key. Keyspaces that it does not cover count as passed. */
  hasPassed(keyspace: number, key: string): boolean {
    const index = this.#keyspaces.indexOf(keyspace)
    if (index < 0) return true
    return index === this.#keyspaces.length - 1 && this.#after !== '' && compareKeys(key, this.#after) <= 0
  }
}

/** The last key that a page covers; `undefined` if it is empty. */
export function lastKeyOf({ entries, damaged = [] }: RecordPage): string | undefined {
  const read = entries.at(-1)?.key
  const unreadable = damaged.at(-1)
  if (read === undefined || unreadable === undefined) return read ?? unreadable
  return compareKeys(read, unreadable) > 0 ? read : unreadable
}
