/**
 * Erases the records of dropped keyspaces, page by page, while the replica serves.
 *
 * The pending keyspaces are stored, so a restarted replica resumes. The caller must keep other writes away from these
 * records meanwhile (`isErasing`).
 */
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import { writeOwn } from '../model/records/own-records.ts'
import type { RecordWrite } from '../model/records/record.ts'
import { ScanCursor, type RecordPage } from '../model/records/scan-cursor.ts'
import type { Address, Now, Step } from '../protocol/step.ts'

export interface RecordEraserConfig {
  readonly erase: (records: readonly RecordWrite[], step: Step) => void
  /** Removes a record that cannot be read. */
  readonly eraseDamaged: (name: Pick<RecordWrite, 'keyspace' | 'key'>, step: Step) => void
  /** Called when no record of the keyspace is left. */
  readonly erased: (keyspace: number, step: Step) => void
}

/** The address to which pages of the scan are returned. */
export const ERASER_SCAN: Address = -4

const PREFIX = '/dropped/'
const SCAN_RECORDS = 1_024
/** The pause between two pages, and the delay before a page that could not be read is requested again. */
const PAUSE_MS = 5
const RETRY_MS = 5_000

export class RecordEraser {
  readonly #config: RecordEraserConfig
  /** The names of dropped keyspaces that still have records, by fingerprint. */
  readonly #keyspaces = new Map<number, string>()
  #scan: ScanCursor | undefined
  #scanAtMs = -Infinity
  #pages = 0

  constructor(config: RecordEraserConfig) {
    this.#config = config
  }

  /** Loads one of the replica's own records at start. Returns false if it is about something else. */
  load({ key, record }: RecordWrite): boolean {
    if (!key.startsWith(PREFIX) || record.kind !== 'lww' || record.value === null) return false
    this.#keyspaces.set(Number(key.slice(PREFIX.length)), new TextDecoder().decode(record.value))
    return true
  }

  /** All records are loaded. After a crash in the middle of a drop, the keyspace can still be registered. */
  loaded(definitions: ReadonlyMap<number, KeyspaceDefinition>): void {
    for (const keyspace of this.#keyspaces.keys()) if (definitions.has(keyspace)) this.#keyspaces.delete(keyspace)
  }

  /** The names of the dropped keyspaces that still have records here. */
  get names(): readonly string[] {
    return [...new Set(this.#keyspaces.values())]
  }

  isErasing(keyspace: number): boolean {
    return this.#keyspaces.size > 0 && this.#keyspaces.has(keyspace)
  }

  /** Begins with the next `tick`. */
  add(keyspace: number, { name }: KeyspaceDefinition, step: Step): void {
    this.#keyspaces.set(keyspace, name)
    writeOwn(PREFIX + keyspace, { kind: 'lww', op: 1, at: 0, value: new TextEncoder().encode(name) }, step)
  }

  tick({ monoMs }: Now, step: Step): void {
    const [keyspace] = this.#keyspaces.keys()
    if (keyspace === undefined || this.#scan?.isWaiting === true) return
    if (monoMs < this.#scanAtMs) {
      step.wakeAt = Math.min(step.wakeAt, this.#scanAtMs)
      return
    }
    this.#scan ??= new ScanCursor([keyspace])
    const page = this.#scan.request(++this.#pages)
    if (page === undefined) return
    step.scans.push({ to: ERASER_SCAN, request: { kind: 'scan', round: 0, prefix: '', limit: SCAN_RECORDS, ...page } })
  }

  /** The host has read a page; `undefined` if it could not be read. */
  paged(id: number, page: RecordPage | undefined, now: Now, step: Step): void {
    const scan = this.#scan
    const keyspace = scan?.keyspace
    if (scan === undefined || keyspace === undefined || !scan.expects(id)) return
    this.#scanAtMs = now.monoMs + (page === undefined ? RETRY_MS : PAUSE_MS)
    step.wakeAt = Math.min(step.wakeAt, this.#scanAtMs)
    if (page === undefined) return scan.retry()
    this.#config.erase(page.entries, step)
    for (const key of page.damaged ?? []) this.#config.eraseDamaged({ keyspace, key }, step)
    scan.advance(page)
    if (scan.keyspace !== undefined) return
    this.#scan = undefined
    this.#keyspaces.delete(keyspace)
    writeOwn(PREFIX + keyspace, undefined, step)
    this.#config.erased(keyspace, step)
  }
}
