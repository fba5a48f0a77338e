/**
 * Keeps the hash trees consistent with the stored records.
 *
 * A write updates the trees at once, with two hashes and two additions. After a start the trees are empty, so the
 * stored records are scanned once, page by page, while the replica serves. Writes during the scan are handled by key:
 *
 * - a key that the scan has passed updates the trees
 * - a key after the current page is left to a later page
 * - a key that the current page may contain is remembered, and replaces what the page says
 *
 * The scan can be deferred. Until it begins the trees stay empty, and writes are left to it.
 *
 * Trees that were saved at the last stop need no scan. Their record is erased ahead of the first change, and writes
 * become durable in order, so no crash leaves it beside other records than those that it covers.
 *
 * The caller calls `eraseSaved` before each write and reports it with `note`. It requests a page only after earlier
 * writes are visible to it.
 */
import { digestLww, type Stamp } from '../model/records/lww-record.ts'
import { ABSENT, digestOf } from '../model/records/merge.ts'
import type { RecordChange, StoredRecord } from '../model/records/record.ts'
import { ScanCursor, type PageRequest, type RecordPage } from '../model/records/scan-cursor.ts'
import type { HashedKey, HashTrees } from '../model/hash-tree/hash-tree.ts'
import { writeOwn, type Writes } from '../model/records/own-records.ts'
import { fillTrees, recordOfTrees, SAVED_TREES_KEY } from './saved-trees.ts'

export class TreeMaintenance {
  readonly #hashTrees: HashTrees
  /** The scan of stored records; `undefined` when it is complete or deferred. */
  #scan: ScanCursor | undefined
  #isDeferred = false
  /** Whether the storage has a record of the trees. */
  #isSaved = false
  #pages = 0
  /** Digests of keys that were written since the current page was requested. */
  readonly #written = new Map<string, number>()

  constructor(hashTrees: HashTrees) {
    this.#hashTrees = hashTrees
  }

  /** Whether the trees cover every stored record. Before that they must not be compared. */
  get complete(): boolean {
    return this.#scan === undefined && !this.#isDeferred
  }

  /** Whether `noteHashed` is enough for a write. */
  get allowsFastPath(): boolean {
    return this.#scan === undefined && !this.#isSaved
  }

  get isDeferred(): boolean {
    return this.#isDeferred
  }

  /** Clears the trees, and leaves them empty until `begin`. */
  defer(): void {
    this.begin([])
    this.#isDeferred = true
  }

  /** Clears the trees and begins a scan of these keyspaces. */
  begin(keyspaces: readonly number[]): void {
    this.#hashTrees.clear()
    this.#written.clear()
    this.#isDeferred = false
    this.#scan = keyspaces.length > 0 ? new ScanCursor(keyspaces) : undefined
  }

  /** Takes the saved trees in place of the scan of these keyspaces, if they fit. Call it before any write or page. */
  load(saved: StoredRecord, keyspaces: readonly number[]): void {
    this.#isSaved = true
    if (this.#scan !== undefined && fillTrees(this.#hashTrees, keyspaces, saved)) this.#scan = undefined
  }

  /** Stores the trees, which have to be complete. */
  save(keyspaces: readonly number[], step: Writes): void {
    this.#isSaved = true
    writeOwn(SAVED_TREES_KEY, recordOfTrees(this.#hashTrees, keyspaces), step)
  }

  eraseSaved(step: Writes): void {
    if (!this.#isSaved) return
    this.#isSaved = false
    writeOwn(SAVED_TREES_KEY, undefined, step)
  }

  /** A record was written. `before` is the record or the stamp that it replaced. */
  note({ keyspace, key, record }: RecordChange, before: StoredRecord | Stamp | undefined): void {
    if (this.#isDeferred) return
    const after = digestOf(record)
    const scan = this.#scan
    if (scan !== undefined && !scan.hasPassed(keyspace, key)) {
      if (scan.isWaiting && scan.keyspace === keyspace) this.#written.set(key, after)
      return
    }
    this.#hashTrees.update({ keyspace, key, before: digestBefore(before), after })
  }

  /** `note` for a key whose hashes are known, given both digests. Only while `allowsFastPath`. */
  noteHashed(key: HashedKey, before: number, after: number): void {
    if (!this.#isDeferred) this.#hashTrees.updateAt(key, before, after)
  }

  /** The next page to request; `undefined` while one is requested and when the scan is complete. */
  nextPage(): PageRequest | undefined {
    return this.#scan?.request(++this.#pages)
  }

  /** Adds the records of a page. Damaged records count as absent. */
  paged(id: number, page: RecordPage): void {
    const scan = this.#scan
    const keyspace = scan?.keyspace
    if (scan === undefined || keyspace === undefined || !scan.expects(id)) return
    for (const { key, record } of page.entries) {
      const after = this.#written.get(key) ?? digestOf(record)
      this.#written.delete(key)
      this.#hashTrees.update({ keyspace, key, before: ABSENT, after })
    }
    scan.advance(page)
    for (const [key, after] of this.#written) {
      if (scan.hasPassed(keyspace, key)) this.#hashTrees.update({ keyspace, key, before: ABSENT, after })
    }
    this.#written.clear()
    if (scan.keyspace === undefined) this.#scan = undefined
  }

  /** The page could not be read. `nextPage` returns it again. */
  pageFailed(id: number): void {
    if (this.#scan?.expects(id) !== true) return
    this.#scan.retry()
    this.#written.clear()
  }
}

function digestBefore(before: StoredRecord | Stamp | undefined): number {
  if (before === undefined) return ABSENT
  return 'kind' in before ? digestOf(before) : digestLww(before)
}
