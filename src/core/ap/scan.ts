/**
 * One page of a scan: replicas walk their keys, and the pages are merged in key order.
 *
 * Every key of the page is covered by a read quorum of its replicas, so a scan at a strict level shows every write that
 * was acknowledged before it began. It does not repair, and two scans are not monotonic.
 */
import { compareKeys } from '../base/key-order.ts'
import { mergeRecords } from '../model/records/merge.ts'
import { isJournalKey } from '../model/records/journal-key.ts'
import type { RecordWrite, StoredRecord } from '../model/records/record.ts'
import type { OperationAnswer } from '../requests/operation.ts'
import type { Turn } from '../requests/turn.ts'
import { CoveringScan } from './covering-scan.ts'

export interface ScanResult {
  readonly kind: 'scan'
  /** In key order, tombstones included. */
  readonly entries: readonly { readonly key: string; readonly record: StoredRecord }[]
  /** The next page begins after this key; `undefined` at the end. */
  readonly next: string | undefined
}

interface Page {
  readonly entries: readonly RecordWrite[]
  readonly done: boolean
}

export class ScanOperation extends CoveringScan {
  readonly #pages = new Map<number, Page>()

  override receive(position: number, answer: OperationAnswer, turn: Turn): void {
    if (answer.kind !== 'scan-page') return
    this.members.answered |= this.at(position)
    this.#pages.set(position, answer)
    if (this.needs.met(this.members.answered)) turn.end(this.#merge())
  }

  protected override ask(position: number, turn: Turn): void {
    const { id, round, keyspaceFingerprint: keyspace } = this
    const { prefix, after, limit } = this.plan
    this.requestPage(position, { kind: 'scan', id, round, keyspace, prefix, after, limit }, turn)
  }

  /** Whether the key belongs to the leader of the keyspace. */
  #isHidden(key: string): boolean {
    return this.plan.keyspace.isLed && isJournalKey(key)
  }

  /** Merges up to the end of the shortest page, which all pages cover. The next call returns the rest. */
  #merge(): ScanResult {
    let bound: string | undefined
    for (const { entries, done } of this.#pages.values()) {
      const last = entries.at(-1)?.key
      if (!done && last !== undefined && (bound === undefined || compareKeys(last, bound) < 0)) bound = last
    }
    const merged = new Map<string, StoredRecord>()
    for (const [position, { entries }] of this.#pages) {
      for (const { key, record } of entries) {
        if (bound !== undefined && compareKeys(key, bound) > 0) break
        if (!this.plan.keyspace.listOf(key).replicas.includes(this.memberAt(position)) || this.#isHidden(key)) continue
        merged.set(key, mergeRecords(merged.get(key), record) as StoredRecord)
      }
    }
    const sorted = [...merged].toSorted((a, b) => compareKeys(a[0], b[0])).map(([key, record]) => ({ key, record }))
    const entries = sorted.slice(0, this.plan.limit)
    const next = entries.length < sorted.length ? entries.at(-1)?.key : bound
    return { kind: 'scan', entries, next }
  }
}
